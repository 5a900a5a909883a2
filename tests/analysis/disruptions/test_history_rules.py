"""The episodes of a run in which some hosts left no records, or the radio links are unknown."""

import pytest

from roamcast.analysis.disruptions.history import run_episodes
from roamcast.analysis.network.intervals import build_intervals
from roamcast.analysis.network.outsiders import Outsiders
from tests.analysis.support.in_memory import run_of, summary_of
from tests.analysis.support.rundirs import Log


@pytest.fixture(scope="module")
def recorded():
    """Host 0 loses contact with 1 at 20 s, and with 2, which has no records, at 30 s. Host 3 runs no node."""
    log = Log(4, 60.0)
    log.up(0, 1)
    log.add(-1, 4.0, "host_up", host=2, epoch=1)
    log.add(-1, 15.0, "host_up", host=3, epoch=1)
    log.contact(0, 1, 0.0, 20.0)
    log.contact(0, 2, 0.0, 30.0)
    log.contact(0, 3, 0.0, 40.0)
    log.link(0, 1, 1.0, 23.0)
    log.add(0, 5.0, "link_gained", link="0-2.00000001", neighbor=2)
    tables = summary_of(log).tables
    return tables, build_intervals(tables, 60.0)


@pytest.mark.parametrize(
    ("changes", "breaks"),
    [
        ({}, [("link", "radio", 20), ("link", "radio", 30)]),
        ({"has_world_records": False}, [("link", "closed", 23)]),
        ({"scenario": {"node": {"tree": "none"}}}, [("partition", "radio", 20), ("partition", "radio", 30)]),
    ],
)
def test_a_broker_without_records_has_episodes_and_a_host_without_a_node_has_none(recorded, changes, breaks):
    tables, spans = recorded
    if "scenario" in changes:
        spans = spans._replace(tree_links=spans.tree_links[:0], tree_ends=spans.tree_ends[:0])
    outsiders = Outsiders(frozenset([3]), frozenset([2]), frozenset())
    found = run_episodes(run_of(Log(4, 60.0), **changes), tables, spans, None, (), outsiders)
    assert [(one.kind, one.cause, one.broke) for one in found] == [("startup", "start", 0), *breaks]
