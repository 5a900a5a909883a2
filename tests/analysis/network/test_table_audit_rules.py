"""The errors that the records of two brokers show. Host 0 is the root of a hierarchy."""

import pytest

from roamcast.analysis.network.intervals import build_intervals
from roamcast.analysis.network.routing import Routing, TableHop
from roamcast.analysis.network.table_audit import find_errors
from roamcast.analysis.stabilization.recovery_time import audit_tables
from roamcast.node.schema import config
from tests.analysis.support.in_memory import run_of, summary_of
from tests.analysis.support.memory_tables import frame
from tests.analysis.support.rundirs import Log

LINK = "0-1.00000001"


@pytest.fixture(scope="module")
def recorded():
    """A session at host 1 wants x from 2 to 10 s, and host 0 keeps its route until 14 s."""
    log = Log(2, 60.0)
    log.up(0, 1)
    log.link(0, 1, 0.0)
    for host, parent in [(0, None), (1, 0)]:
        log.add(host, 0.0, "tree_state", parent=parent)
        log.add(host, 1.0, "table_watched")
    added = {"added": [{"hash": "x", "constraints": []}], "removed": []}
    removed = {"added": [], "removed": ["x"]}
    session, route = {"client": "@9"}, {"link": LINK}
    for host, t, change in [
        (1, 2, session | added),
        (0, 2, route | added),
        (1, 10, session | removed),
        (0, 14, route | removed),
    ]:
        log.add(host, t, "table_changed", advertised=False, injected=False, **change)
    for t, present in [(2.0, True), (10.0, False)]:
        log.add(1, t, "source_changed", advertised=False, present=present, hash="x", constraints=[], **session)
    records = summary_of(log)
    return records, build_intervals(records.tables, 60.0)


def corrupted(records, t=5.0, node=0, what="entries", changes=1):
    return records.tables | {"corrupted": frame("t node what changes", (t, node, what, changes))}


@pytest.mark.parametrize(
    ("fault", "lag", "blamed"),
    [
        ({}, 5.0, False),
        ({}, 3.0, True),
        ({"t": 20.0}, 3.0, False),
        ({"t": 12.0, "what": "messages"}, 5.0, True),
        ({"t": 12.0, "what": "messages", "changes": 0}, 5.0, False),
        ({"t": 12.0, "what": "messages", "node": 1}, 5.0, False),
    ],
)
def test_a_late_route_is_blamed_on_an_earlier_fault_or_on_its_hosts_corrupted_message(recorded, fault, lag, blamed):
    records, spans = recorded
    routing = Routing(config.defaults() | {"strategy": "hierarchical", "advertisements": "off"}, {"x": 1})
    errors = find_errors(corrupted(records, **fault), spans, routing, lag, 60.0)
    assert errors == [(TableHop(0, LINK), 1, False, 10, 14, blamed)]


@pytest.mark.parametrize(
    ("watched", "damage", "outcome", "reason"),
    [
        (2, {}, "complete", None),
        (0, {}, "complete", "the tables of hosts 0, 1 were not recorded"),
        (2, {"malformed": {"0.jsonl": 1}}, "complete", "records are damaged or missing"),
        (2, {"counts": {"records_lost": 1}}, "complete", "records are damaged or missing"),
        (2, {}, "killed", "records are damaged or missing"),
    ],
)
def test_tables_are_replayed_only_from_complete_records(recorded, watched, damage, outcome, reason):
    records, spans = recorded
    tables = corrupted(records) | {"table_watched": records.tables["table_watched"][:watched]}
    run = run_of(Log(2, 60.0), manifest={"outcome": outcome})
    assert audit_tables(run, records._replace(tables=tables, **damage), spans).skip_reason == reason
