"""The evidence for loss causes, where records repeat."""

import math

import pytest

from roamcast.analysis.delivery.event import Event
from roamcast.analysis.delivery.evidence import EventTrace, LinkProgress, collect_evidence
from roamcast.analysis.network.intervals import build_intervals
from tests.analysis.support.chain import EVENT, A, B
from tests.analysis.support.in_memory import run_of, summary_of
from tests.analysis.support.memory_tables import frame
from tests.analysis.support.rundirs import Log

C = "1-3.00000001"
NONE_TRUNCATED = frame("node")


def test_the_earliest_record_counts_and_a_delivery_after_recovery_is_no_sighting():
    records = {
        "forwarded": [(3.0, 1, A, [B], None), (2.0, 1, A, [B, C], None), (4.0, 1, A, [B], None)],
        "event_dropped": [(6.0, 1, B, "closed"), (5.0, 1, B, "overflow"), (7.0, 1, B, "closed")],
        "buffer_dropped": [(6.0, 1, 9, "expired"), (5.0, 1, 9, "full"), (7.0, 1, 9, "expired")],
        "delivered": [(8.0, host, "app", 1, False, 1.0) for host in (1, 2, 3, 4, 5)],
        "undelivered": [(9.0, 6, "slow")],
        "event_recovered": [(2,)],
        "event_carried": [(3,)],
    }
    trace = EventTrace(Event(EVENT, records), fetched_by=[4])
    assert trace.seen == {1: 2, 5: 8, 6: 9}
    assert trace.queued == {(1, B): 2, (1, C): 2}
    assert (trace.dropped, trace.evicted) == ({(1, B): (5, "overflow")}, {9: "full"})
    assert trace.slow_clients == {(6, "slow")}


@pytest.mark.parametrize(
    ("reason", "forwards", "first"), [("congestion", False, 0), ("congestion", True, 1), ("closed", False, 1)]
)
def test_a_host_that_only_overheard_a_dropped_event_did_not_get_it_over_the_link(reason, forwards, first):
    forwarded = [(1.0, 0, None, [A], None), *[(2.0, 1, A, [B], None)] * forwards]
    records = {"forwarded": forwarded, "event_dropped": [(2.0, 0, A, reason)], "event_received": [(2.0, 1)]}
    path = [(0, 1, A), (1, 2, B)]
    assert EventTrace(Event(EVENT, records)).remaining(path) == path[first:]


@pytest.mark.parametrize(("queued", "arrived", "backlogged"), [(4, True, False), (5, False, True), (9, False, False)])
def test_an_event_arrived_if_a_later_one_did_and_waited_if_only_older_ones_did(queued, arrived, backlogged):
    progress = LinkProgress(last_forwarded=9.0, newest_publication=5.0)
    assert (progress.arrived(queued), progress.backlogged(queued)) == (arrived, backlogged)


@pytest.fixture(scope="module")
def recorded():
    log = Log(5, 20.0)
    log.up(0, 1, 2, 3)
    log.link(0, 1, 1.0, 8.0)
    log.link(1, 2, 2.0, 9.0)
    log.link(1, 3, 3.0)
    log.add(0, 8.5, "link_lost", link=A, neighbor=1)
    for host, link, held in [(0, A, 0), (1, A, 2), (1, B, 2), (1, C, 2)]:
        log.add(host, 4.0, "link_activated", link=link, held_filters=held)
    for t in (5.0, 6.0):
        log.add(1, t, "subscriptions_released", link=A)
    for t, published, to in [(5.0, 4.5, [B, C]), (7.0, 2.0, [B])]:
        log.add(1, t, "forwarded", event=EVENT, to=to, published=published, **{"from": A})
    for t, event, sender in [(6.0, "0.1.1", 1), (7.0, "0.1.2", 1), (7.5, "0.1.3", 3)]:
        log.add(2, t, "event_rejected", event=event, received_from=sender)
    log.add(3, 19.5, "event_withheld", event=EVENT)
    log.add(-1, 11.0, "radio_overflow", host=2, frames=1)
    records = summary_of(log)
    return records, build_intervals(records.tables, 20.0)


def evidence_of(recorded, **sections):
    log = Log(5, 20.0)
    log.scenario |= sections
    return collect_evidence(run_of(log, missing_hosts=(4,)), *recorded, NONE_TRUNCATED, None)


def test_each_link_end_and_host_has_its_own_evidence(recorded):
    evidence = evidence_of(recorded)
    assert evidence.opened == {A: 1, B: 2, C: 3}
    assert evidence.closed == {(0, A): 8, (1, A): 8, (1, B): 9, (2, B): 9}
    assert evidence.withheld == {(0, A): (1, 4), (1, A): (1, 5), (1, B): (2, 9), (1, C): (3, math.inf)}
    assert evidence.progress == {(1, A): (7, 4.5)}
    assert evidence.onward_progress == {(1, A, B): (7, 4.5), (1, A, C): (5, 4.5)}
    assert evidence.rejections == {(2, 1): ({"0.1.1", "0.1.2"}, [6, 7]), (2, 3): ({"0.1.3"}, [7.5])}
    assert evidence.log_ends == {0: 8.5, 1: 9, 2: 9, 4: -math.inf}
    assert (evidence.radio_overflows, evidence.selfish_hosts) == ({2: [11]}, {3})
    assert (evidence.carries, evidence.uses_tables) == (False, True)
    assert [evidence.is_durable(client) for client in ("app", "resuming-app")] == [False, True]


def test_the_scenario_decides_which_causes_are_possible(recorded):
    node = {"tree": "none", "strategy": "flood", "carry": "epidemic"}
    evidence = evidence_of(recorded, node=node, workload={"catch_up": True})
    assert (evidence.carries, evidence.uses_tables, evidence.is_durable("app")) == (True, False, True)
    assert evidence.log_ends == {}
