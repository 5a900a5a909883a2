"""A host that hears its neighbors, but is not heard, is named in the summary."""

import pytest

from roamcast import topologies
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.experiments.studies.backends import measure_scenario
from tests.support.inputs.scenarios import SCENARIOS
from tests.support.runs import run

LISTENER = SCENARIOS / "unheard-listener.toml"
pytestmark = pytest.mark.extended


def measure(overrides):
    """Return the delivery ratio, and the warnings about one-way links."""
    result = measure_scenario(topologies.load(LISTENER, overrides))
    return result["numbers"]["ratio"], [one for one in result["diagnostics"] if one["code"] == "one-way-links"]


@pytest.mark.expensive
def test_the_summary_names_the_listener_and_a_strategy_that_works(tmp_path):
    ratio, [warning] = measure({})
    assert ratio == 0
    assert warning["message"].startswith("host 2 (hears hosts 0, 1) missed events")
    assert '"flood"' in warning["hint"]
    assert warning in [one.to_dict() for one in analyse_run(run(LISTENER, tmp_path / "run")).diagnostics]
    assert measure({"node.strategy": "flood"}) == (1, [])


def test_the_listener_is_also_named_without_a_tree():
    assert len(measure({"node.strategy": "shortest_path"})[1]) == 1


def test_a_listener_that_misses_nothing_causes_no_warning():
    assert measure({"workload.flows.pairs": [[0, 1]]}) == (1, [])


def test_a_host_that_is_unheard_only_briefly_causes_no_warning():
    faults = [{"at": at, "host": 2, "action": action} for at, action in [(1, "crash"), (50, "start"), (60, "crash")]]
    assert measure({"faults": faults})[1] == []
