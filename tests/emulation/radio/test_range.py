"""A range with a path loss model sets the transmit power."""

import tomllib

import pytest

from roamcast import topologies
from roamcast.emulation.radio.medium import propagation_of
from roamcast.experiments.studies.backends import measure_scenario
from tests.support.command import here
from tests.support.inputs.scenarios import SCENARIOS

RANGE = SCENARIOS / "two-ray-range.toml"


def reception(scenario, sender, receiver):
    propagation = propagation_of(scenario.radio, scenario.movement(), 1, scenario.radio_overrides)
    return propagation.probability(sender, receiver, 0.0)


@pytest.mark.extended
def test_half_of_the_events_arrive_and_check_prints_the_power(tmp_path):
    numbers = measure_scenario(topologies.load(RANGE))["numbers"]
    assert (numbers["expected"], numbers["ratio"], numbers["bound"]) == (40, 0.5, 0.5)
    # Free space up to the crossover: -88 dBm + 46.7 dB + 20 log10(250).
    assert "a range of 250 m needs radio.tx_power = 6.66 dBm" in here("check", RANGE, cwd=tmp_path).stdout


@pytest.mark.parametrize(
    ("radio", "at_the_edge"),
    [
        ({}, 1),
        ({"antenna_height": 0.5, "standard": "802.11b"}, 1),
        ({"nakagami_m": 1}, 0.5),
        ({"model": "log_distance", "shadowing": 0, "base_rate": 24e6, "reference_distance": 10}, 0.5),
    ],
)
def test_reception_falls_below_one_half_at_the_range(radio, at_the_edge):
    scenario = topologies.load(RANGE, {"radio": radio, "mobility.positions": [[0, 0], [250, 0], [-250.1, 0]]})
    assert reception(scenario, 0, 1) == pytest.approx(at_the_edge, abs=1e-4)
    assert reception(scenario, 0, 2) < 0.5


def test_hosts_and_groups_can_have_their_own_range():
    scenario = topologies.load(RANGE, {"groups.far": {"hosts": [0, 1], "range": 260}, "hosts.1.tx_power": 0})
    assert [reception(scenario, *link) for link in [(0, 2), (2, 0), (1, 0)]] == [1, 0, 0]


def test_a_range_and_a_power_replace_each_other_but_are_refused_together():
    assert topologies.load(RANGE, {"radio.tx_power": 3}).radio.range is None
    with pytest.raises(topologies.ScenarioError, match="radio.tx_power: found radio.range as well"):
        topologies.load(RANGE, {"radio.tx_power": 3, "radio.range": 99})


def test_a_saved_scenario_and_another_model_keep_the_range():
    scenario = topologies.load(RANGE)
    assert topologies.build(tomllib.loads(scenario.to_toml())) == scenario
    assert topologies.load(RANGE, {"radio.model": "unit_disk"}).radio.range == 250
