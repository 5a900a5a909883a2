"""Misrouted event messages."""

import pytest

from roamcast import topologies
from roamcast.analysis.delivery.event import Event, PublishedEvent
from roamcast.analysis.delivery.misrouting import count_messages, interested_brokers
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.pipeline.streaming import MetricsCollector
from roamcast.emulation import runner
from roamcast.emulation.observe import observe
from tests.analysis.support.chain import associations, chain, delivery

A = "0-1.00000001"
B = "1-2.00000002"
C = "1-3.00000003"
D = "3-4.00000004"
SHORTCUT = "0-2.00000005"


@pytest.mark.parametrize(
    "forwarded, dropped, duplicates, interested, expected",
    [
        pytest.param([], [], [], [1], (1, 0), id="one hop"),
        pytest.param([(1, A, [B, C])], [], [], [2], (3, 1), id="one useless branch"),
        pytest.param([(1, A, [B, C]), (3, C, [D])], [], [], [0], (4, 4), id="only a local subscriber"),
        pytest.param([(1, A, [C]), (3, C, [D])], [(3, D)], [], [], (3, 0), id="lost"),
        pytest.param([(1, None, [A])], [], [], [1], (2, 1), id="sent back"),
        pytest.param([(1, A, [B, C])], [(0, A)], [], [], (3, 3), id="dropped but arrived"),
        pytest.param([(1, A, [B]), (0, None, [SHORTCUT])], [], [(2, SHORTCUT)], [2], (3, 1), id="late shortcut"),
        pytest.param([(1, None, [B])], [], [], [2], (2, 0), id="replayed"),
        pytest.param([(1, None, [B])], [(0, A)], [], [2], (2, 0), id="replayed without acknowledgement"),
    ],
)
def test_counts_after_the_source_sent_over_link_a(forwarded, dropped, duplicates, interested, expected):
    records = {
        "forwarded": [(1.0, *record, None) for record in [(0, None, [A]), *forwarded]],
        "event_dropped": [(2.0, *record, "link_lost") for record in dropped],
        "duplicate": [(2.0, *record) for record in duplicates],
    }
    assert count_messages(Event("0.1.1", records), interested) == expected


def test_the_copies_of_backfill_are_not_counted_but_make_the_messages_before_them_useful():
    forwarded = [(1.0, 0, None, [A], None), (2.0, 1, None, [B, C], True), (2.1, 3, C, [D], True)]
    assert count_messages(Event("0.1.1", {"forwarded": forwarded}), [2]) == (1, 0)


def test_backfill_to_a_restarted_relay_leaves_the_first_messages_useful():
    routed = [(1.0, 0, None, [A], None), (1.1, 1, A, [B], None)]
    backfill = [(9.0, 2, None, [B], True), (9.1, 1, B, [A], True)]
    event = Event("0.1.1", {"forwarded": routed + backfill, "duplicate": [(9.2, 0, A)]})
    assert count_messages(event, [1, 2]) == (2, 0)


@pytest.mark.expensive
def test_events_buffered_for_a_detached_client_are_not_misrouted(tmp_path):
    scenario = topologies.build(
        {
            "run": {"duration": 12, "warm_up": 5, "grace": 1, "deadline": 1, "capture": False},
            "mobility": {"model": "static", "positions": [[0, 0], [100, 0], [200, 0]]},
            "node": {"strategy": "event"},
            "faults": [{"at": 6, "link": [1, 2], "action": "cut"}],
            "workload": {
                "roam": [2],
                "subscribe": [{"hosts": [2], "filter": "a = 1"}],
                "publish": [
                    {"hosts": [0], "at": 7, "every": 1, "until": 9.5, "event": {"a": 1}},
                    {"hosts": [0], "at": 10, "event": {"a": 2}},
                ],
            },
        }
    )
    result = analyse_run(runner.run(scenario, tmp_path / "run"))
    assert (result.totals["sent"], result.totals["misrouted"]) == (4, 1)
    assert result.numbers["delivered"] == 0
    collector = MetricsCollector(scenario)
    observe(scenario, collector.record)
    assert collector.metrics()["misrouted_share"] == 0.25


def test_every_broker_that_served_or_buffered_for_a_roaming_subscriber_is_interested():
    state, records = chain(
        subscribed=[(1, 0, 99)],
        delivered=[delivery(12, host=2), delivery(12, host=3)],
        attachments=associations((2, 4, 11, 13)),
        sessions=associations((2, 5, 0, 11), (1, 6, 0, 11), (2, 9, 0, 9)),
        buffer_dropped=[(12, 7, 2, "age")],
        unrecorded_nodes=frozenset({8}),
    )
    subscribers = state.subscriptions.subscribers(frozenset({"all"}))
    assert interested_brokers(state, PublishedEvent("0.1.1", records), subscribers) == {3, 4, 5, 6, 7, 8}
