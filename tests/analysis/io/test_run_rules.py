"""What a run's description says about its settings, its clocks and its end."""

import math

import pytest

from roamcast.analysis.io.run import with_end
from tests.analysis.support.in_memory import run_of
from tests.analysis.support.rundirs import Log


def run_with(**changes):
    return run_of(Log(3, 60.0, warm_up=5.0), **changes)


@pytest.mark.parametrize(
    ("scenario", "name", "value"),
    [
        ({"middleware": {"system": "mqtt"}}, "mesh_routing", True),
        ({"node": {"tree": "none"}}, "mesh_routing", True),
        ({"node": {"order": "causal"}}, "order", "causal"),
        ({"node": {"order": "none"}}, "order", None),
        ({"node": {"order": "fifo"}, "middleware": {"system": "mqtt"}}, "order", None),
        ({"node": {"make_before_break": "on"}}, "exchanges", True),
        ({"node": {"optimize": "cost"}}, "exchanges", True),
        ({"node": {"make_before_break": "off"}}, "exchanges", False),
        ({"node": {"handoff": False}}, "hands_off", False),
        ({"node": {"retransmission": False}}, "retransmits", False),
        ({"mobility": {"format": "contacts"}}, "contacts_only", True),
        ({"mobility": {"model": "none"}}, "contacts_only", True),
        ({"mininet": {}}, "radio_known", False),
    ],
)
def test_a_setting_decides_a_property(scenario, name, value):
    assert getattr(run_with(scenario=scenario), name) == value


def test_a_hosts_own_value_overrides_that_of_its_group():
    groups = {"cars": {"hosts": [0, 1], "range": 50, "mobility": {}}, "others": {"hosts": [2]}}
    run = run_with(scenario={"groups": groups, "hosts": {"count": 4, "1": {"range": 70}, "3": {"position": [0, 0]}}})
    assert (run.per_host("range"), run.placed_hosts) == ({0: 50, 1: 70}, {0, 1, 3})


def test_a_clock_has_its_worst_error_and_the_run_that_of_its_two_worst_bounded_clocks():
    errors = [(0, 2.0), (0, 1.0), (1, 4.0), (2, 0.5), (3, None), (3, 0.1)]
    clocks = [{"node": node, "error": error} for node, error in errors] + [{"node": 4, "error": 9, "method": "one way"}]
    config = run_with(manifest={"clocks": clocks}).measurement
    assert config.clocks == {0: 2, 1: 4, 2: 0.5, 3: math.inf, 4: math.inf}
    assert config.clock_error == 6
    assert [config.max_clock_offset(0, other) for other in (0, 2, 7)] == [None, 2.5, math.inf]
    assert [config.due(since) for since in (20, 55)] == [30, 60]


@pytest.mark.parametrize(
    ("ended", "last", "result"),
    [
        (60.0, 30.0, (60, (5, 55))),
        (40.0, 45.0, (40, (5, 30))),
        (math.nan, 70.0, (60, (5, 55))),
        (math.nan, 8.0, (8, (5, 5))),
    ],
)
def test_only_a_run_that_was_cut_short_loses_the_end_of_its_window(ended, last, result):
    run = with_end(run_with(ended=ended, window=(5.0, 55.0)), last)
    assert (run.ended, run.window) == result


def test_the_measurement_has_each_setting_in_its_place():
    run = run_with(grace=2.0, scenario={"node": {"tree": "none", "retransmission": False}}, has_world_records=False)
    assert run.measurement == ((5, 50), 2, 10, False, True, False, {}, 60, frozenset())
    assert math.isnan(run_with(manifest={"clocks": [{"node": 0, "error": 1.0}]}).measurement.clock_error)


@pytest.mark.parametrize(
    ("manifest", "name", "value"),
    [
        ({"epoch": 0.0, "started": "1970-01-01T02:01:00+02:00"}, "epoch", 0),
        ({"started": "1970-01-01T02:01:00+02:00"}, "epoch", 60),
        ({}, "epoch", None),
        ({"outcome": "interrupted"}, "ended_cleanly", True),
        ({"outcome": "disk_full"}, "ended_cleanly", False),
        ({"fidelity": {"invalid_because": ["too slow"]}}, "invalid_because", ["too slow"]),
        ({"fidelity": {"links": {"known": True, "reason": "checked"}}}, "links_unknown", None),
        ({"fidelity": {"links": {"known": False, "reason": "two channels"}}}, "links_unknown", "two channels"),
    ],
)
def test_the_manifest_decides_a_property(manifest, name, value):
    assert getattr(run_with(scenario={"mininet": {}}, manifest=manifest), name) == value


def test_field_nodes_have_positions_and_observe_their_own_links():
    runs = [run_with(world=world, scenario={"mobility": {"model": "none"}}) for world in ("field", "netns")]
    assert [(run.contacts_only, run.links_observed) for run in runs] == [(False, True), (True, False)]
    assert run_with(scenario={"hosts": {"2": {"location": [48.1, 11.5]}}}).placed_hosts == {2}
