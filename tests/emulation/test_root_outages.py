"""Faults with `root = true` in the simulator."""

import pytest

from roamcast import topologies
from roamcast.emulation.observe import observe
from roamcast.emulation.root_outages import largest_root


def changes(faults, **node):
    """Return (time, host, cause or "up") after the start. Host 0 is alone, and hosts 1 to 4 hear each other."""
    positions = [[5000, 0], [0, 0], [10, 0], [20, 0], [30, 0]]
    tables = {"run": {"duration": 40}, "mobility": {"positions": positions}, "faults": faults, "node": node}
    records = []
    observe(topologies.build(tables), lambda *record: records.append(record))
    return [
        (round(t), fields["host"], fields.get("cause", "up"))
        for t, _, kind, fields in records
        if kind in ("host_up", "host_down") and t > 0
    ]


def test_each_fault_hits_the_root_of_its_time():
    faults = [{"at": 10, "action": "crash", "root": True, "duration": 15}, {"at": 20, "action": "stop", "root": True}]
    assert changes(faults) == [(10, 1, "crash"), (20, 2, "stop"), (25, 1, "up")]


def test_without_a_tree_the_first_broker_stands_in():
    assert changes([{"at": 10, "action": "crash", "root": True}], strategy="flood") == [(10, 0, "crash")]


@pytest.mark.parametrize(("start", "back"), [(15, 20), (30, 30)])
def test_the_root_returns_when_no_fault_has_it_down(start, back):
    own = [{"at": 12, "action": "crash", "host": 1}, {"at": start, "action": "start", "host": 1}]
    root = {"at": 10, "action": "crash", "root": True, "duration": 10}
    assert changes([root, *own]) == [(10, 1, "crash"), (back, 1, "up")]


@pytest.mark.parametrize(("leaders", "root"), [({}, None), ({1: 0, 2: 0}, None), ({1: 1, 2: 7, 7: 7}, 7)])
def test_only_a_running_leader_is_a_root(leaders, root):
    assert largest_root(leaders) == root


def test_the_fault_of_a_single_host_may_have_a_duration_too():
    faults = [{"at": 10, "action": "crash", "host": 2, "duration": 4}, {"at": 20, "action": "stop", "host": 2}]
    assert changes(faults) == [(10, 2, "crash"), (14, 2, "up"), (20, 2, "stop")]
