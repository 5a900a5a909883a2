"""The parts of the network state that only a recorded run has."""

import pytest

from roamcast.analysis.delivery.state import build_state
from roamcast.analysis.network.intervals import build_intervals
from roamcast.analysis.network.outsiders import Outsiders
from tests.analysis.support.in_memory import run_of, summary_of
from tests.analysis.support.memory_tables import frame
from tests.analysis.support.rundirs import Log


@pytest.fixture(scope="module")
def state():
    """Host 1 runs no node, and is the only way from host 0 to 2."""
    log = Log(6, 60.0)
    log.up(0, 1, 2, 3)
    for i, j in [(0, 1), (1, 2), (0, 3)]:
        log.contact(i, j, 0.0)
    log.link(0, 3, 1.0, 30.0)
    log.link(2, 3, 1.0, 20.0)
    log.add(3, 50.0, "node_stopped", epoch=1)
    records = summary_of(log)
    records.sums["sequences"] = frame("incarnation first number", ("0.1", 5, 7), ("0.1", 3, 9), ("0.1", 4, 8))
    outsiders = Outsiders(frozenset([1]), frozenset([4]), frozenset([5]))
    truncated = frame("node t unknown_until", (2, 55.0, 58.0))
    spans = build_intervals(records.tables, 60.0)
    return build_state(run_of(log, missing_hosts=(4,)), records, spans, truncated, 6, None, 60.0, outsiders, None, None)


def test_a_host_without_a_node_relays_nothing(state):
    arrivals = state.radio.earliest_arrivals(0, 10.0, 20.0, frozenset())
    assert (arrivals.time <= 20).nonzero()[0].tolist() == [0, 3]


def test_the_state_knows_which_records_may_be_missing(state):
    assert state.publications == ((4,), {"3.1"}, {"0.1": 3}, {"0.1": 9})
    assert state.unrecorded_nodes == {4, 5}
    assert state.unknown_periods.hosts(56.0, 57.0) == {2}


def test_the_tree_changes_are_the_ends_of_its_links_in_order_of_time(state):
    assert state.tree_changes.tolist() == [20, 30]
