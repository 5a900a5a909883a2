"""Scenarios with the carrier-sense range and the first ring of ns-2."""

import tomllib
from statistics import mean

import pytest

from roamcast import topologies
from roamcast.emulation import runner
from roamcast.experiments.studies.backends import measure_scenario
from roamcast.topologies.scenario.summary import derived_values
from tests.support import runs
from tests.support.inputs.scenarios import SCENARIOS

TEXTBOOK = runs.LIBRARY / "ns2-defaults.toml"
# These are the means of ns-2.35 with its defaults, from `bench_ns2.py fixed-files --seeds 601 602 603 604 605`.
NS2_RATIO, NS2_ROUTING_LOAD = 0.991, 0.30


def numbers(name, overrides):
    return measure_scenario(topologies.load(SCENARIOS / f"{name}.toml", overrides))["numbers"]


@pytest.mark.extended
def test_aodv_delivers_as_much_as_in_ns2_with_a_similar_routing_load():
    results = [numbers("carrier-sense", {"run.seed": seed}) for seed in range(601, 606)]
    assert mean(result["ratio"] for result in results) == pytest.approx(NS2_RATIO, abs=0.015)
    assert 1 / 1.5 < mean(result["routing_load"] for result in results) / NS2_ROUTING_LOAD < 1.5


@pytest.mark.extended
def test_a_first_ring_of_five_hops_avoids_the_backlog_that_breaks_a_route():
    measured = numbers("aodv-backlog", {"node.aodv_ttl_start": 5})
    assert (measured["ratio"], measured["counter_link_breaks"]) == (1, 0)
    assert measured["latency_mean"] < 0.01


def test_check_shows_the_range_and_a_saved_scenario_keeps_it():
    scenario = topologies.load(TEXTBOOK)
    assert any("carrier sense reaches 550 m in the open (-101.7 dBm)" in line for line in derived_values(scenario))
    assert topologies.build(tomllib.loads(scenario.to_toml())) == scenario


def test_another_path_loss_model_keeps_the_range():
    assert topologies.load(TEXTBOOK, {"radio.model": "log_distance"}).radio.carrier_sense_range == 550


def test_a_range_below_that_of_reception_is_refused():
    assert topologies.load(TEXTBOOK, {"radio.carrier_sense_range": 250})
    with pytest.raises(topologies.ScenarioError, match="found 249 m, but frames are received up to 250 m"):
        topologies.load(TEXTBOOK, {"radio.carrier_sense_range": 249})


def test_the_unit_disk_refuses_the_key_and_names_the_models_that_have_it():
    with pytest.raises(topologies.ScenarioError, match="radio.carrier_sense_range.*two_ray_ground"):
        topologies.load(runs.LIBRARY / "park-12.toml", {"radio.carrier_sense_range": 550})


@pytest.mark.parametrize(
    ("overrides", "applies"),
    [
        ({"run.world": "netns"}, True),
        ({"run.world": "hwsim"}, True),
        ({"run.world": "mininet"}, True),
        ({"radio.carrier_sense": False}, False),
    ],
)
def test_a_range_without_effect_gets_a_warning_in_place_of_a_summary(overrides, applies):
    scenario = topologies.load(TEXTBOOK, overrides)
    unused = [warning for warning in runner.warnings(scenario) if warning.code == "unused-key"]
    assert any("radio.carrier_sense_range" in str(warning) for warning in unused) != applies
    assert any("carrier sense reaches" in line for line in derived_values(scenario)) == applies
