"""A radio works as far as it says, or else the scenario is refused with a remedy that works."""

import re
import tomllib

import pytest

from roamcast import topologies
from roamcast.emulation import runner
from roamcast.experiments.studies.backends import measure_scenario

STEADY = {"model": "log_distance", "shadowing": 0, "fading": 0, "adaptive_rate": False}
FRIIS = STEADY | {"standard": "802.11b", "exponent": 2, "reference_loss": 46.68, "tx_power": 16, "sensitivity": -82}


def pair(radio, **keys):
    tables = {
        "run": {"duration": 8, "warm_up": 1, "deadline": 2, "grace": 0},
        "mobility": {"positions": [[0, 0], [350, 0]]},
        "node": {"strategy": "aodv"},
        "workload": {"flows": [{"pairs": [[0, 1]], "every": 0.5}]},
    }
    return topologies.build(tables | {"radio": dict(radio)} | keys)


def radio_warnings(scenario):
    return [warning.code for warning in runner.warnings(scenario) if warning.key == "radio.data_rate"]


@pytest.mark.extended
@pytest.mark.parametrize(
    ("radio", "finding"),
    [
        (FRIIS, "11 Mbit/s reach only 328 m of the radio's range of 368 m"),
        (STEADY | {"range": 360}, "189 m of .* 360 m"),
    ],
)
def test_a_fixed_rate_that_falls_short_of_the_stated_range_is_refused_and_both_remedies_work(radio, finding):
    with pytest.raises(topologies.ScenarioError, match=finding) as refusal:
        pair(radio)
    remedies = re.search(r"data_sensitivity = (\S+) for the whole range.* or (\S+) to keep", str(refusal.value))
    whole, gray = (pair(radio | {"data_sensitivity": float(value)}) for value in remedies.groups())
    assert [measure_scenario(one)["numbers"]["ratio"] for one in (whole, gray)] == [1, 0]
    assert radio_warnings(whole) == radio_warnings(gray) == []


@pytest.mark.parametrize("keys", [{"adaptive_rate": True}, {"data_rate": 5.5e6}, {"base_rate": 11e6}])
def test_unicasts_that_reach_as_far_as_broadcasts_are_accepted(keys):
    assert radio_warnings(pair(FRIIS | keys)) == []


def test_without_a_stated_range_there_is_a_warning():
    assert radio_warnings(pair(STEADY)) == ["unusable-radio"]


def test_the_scenario_of_a_stored_run_still_opens_with_a_warning():
    stored = tomllib.loads(pair(FRIIS | {"data_sensitivity": -81}).to_toml())
    del stored["radio"]["data_sensitivity"]
    assert radio_warnings(topologies.build(stored)) == ["unusable-radio"]
