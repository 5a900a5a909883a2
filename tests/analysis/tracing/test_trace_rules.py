"""The rules of a trace, on a few records. Host 0 publishes the event at 10 s."""

import pytest

from roamcast.analysis.tracing.trace import read_traces
from tests.analysis.support.memory_tables import MemoryTables

EVENT = "0.1.1"


def row(t, node, event=EVENT, **fields):
    return {"event": event, "t": float(t), "node": node, **fields}


def frame(start, sender, received=(), to=None, attempt=None, collided=(), faded=()):
    hosts = {"received": received, "collided": collided, "interferers": dict(collided).values(), "faded": faded}
    times = {"start": float(start), "end": start + 0.5}
    return times | {"sender": sender, "recipients": to, "attempt": attempt} | {k: list(v) for k, v in hosts.items()}


def trace(*frames, message="EVENT", **records):
    transmissions = [{"event": EVENT, "message": message, "frames": [one]} for one in frames]
    published = [row(9, 5, "5.1.1", client="other"), row(10, 0, client="app")]
    tables = MemoryTables(published=published, radio_transmissions=transmissions, **records)
    traces = read_traces(tables, [EVENT, "7.1.1"])
    assert list(traces) == [EVENT]
    return traces[EVENT]


def actions(trace, outcome):
    return [(action.t, action.host, action.detail) for action in trace.actions if action.outcome == outcome]


def test_only_the_earliest_copy_that_was_meant_for_a_host_is_its_first():
    found = trace(frame(13, 2, [0, 1, 3]), frame(11, 0, [1, 2], to=[1]), frame(12, 1, [0, 2]), frame(14, 1, [3]))
    assert [(sent.start, sent.receivers) for sent in found.transmissions] == [
        (11, {"received": [1], "overheard": [2]}),
        (12, {"duplicate": [0], "received": [2]}),
        (13, {"duplicate": [0, 1], "received": [3]}),
        (14, {"duplicate": [3]}),
    ]
    assert actions(found, "not_forwarded") == [(13.5, 3, None)]
    assert (found.source, found.published, found.basis) == (0, 10, "medium")


def test_a_recipient_that_misses_a_frame_is_down_only_between_its_incarnations():
    uptime = [{"node": 1, "up": 0.0, "down": 12.0}, {"node": 1, "up": 14.0, "down": 99.0}]
    uptime.append({"node": 2, "up": 0.0, "down": 99.0})
    found = trace(*(frame(t, 0, to=[1], attempt=1) for t in (11, 12, 13, 14)), uptime=uptime)
    assert [sent.outcome_at(1) for sent in found.transmissions] == ["out_of_range", "down", "down", "out_of_range"]


def test_a_table_has_a_row_for_each_receiver_and_action_in_order_of_time():
    frames = frame(11, 0, [2, 1], collided={4: 7, 3: 6}, faded=[5]), frame(13, 1, to=[2], attempt=2, faded=[2])
    table = trace(*frames, frame(14, 2), delivered=[row(12, 2, client="app")]).to_frame().astype(object)
    columns = ["t", "transmission", "sender", "outcome", "host", "interferer", "broadcast", "attempt"]
    assert list(table.where(table.notna(), None)[columns].itertuples(index=False, name=None)) == [
        (10, None, None, "published", 0, None, None, None),
        (11, 1, 0, "received", 1, None, True, None),
        (11, 1, 0, "received", 2, None, True, None),
        (11, 1, 0, "collided", 3, 6, True, None),
        (11, 1, 0, "collided", 4, 7, True, None),
        (11, 1, 0, "faded", 5, None, True, None),
        (12, None, None, "delivered", 2, None, None, None),
        (13, 2, 1, "faded", 2, None, False, 2),
        (14, 3, 2, None, None, None, True, None),
    ]


@pytest.mark.parametrize(
    ("kind", "fields", "detail"),
    [
        ("event_dropped", {"link": "1-2.0a", "reason": "overflow"}, "the queue for host 2 was full"),
        ("event_dropped", {"link": "0-1.0a", "reason": "hops"}, "it came from host 0 with too many hops"),
        ("radio_dropped", {"host": 1, "node": -1, "reason": "overflow"}, "the radio's queue was full"),
        ("buffer_dropped", {"device": 8, "reason": "full"}, "from the buffer for host 8 (full)"),
        ("publication_dropped", {"reason": "full"}, "before a broker had it (full)"),
        ("event_rejected", {"reason": "forged"}, "no valid signature (forged)"),
        ("event_evicted", {}, "the event store was full"),
        ("event_withheld", {}, "the host is selfish"),
        ("undelivered", {"client": "app"}, "the queue of the client app was full"),
        ("delivery_withheld", {"client": "a", "precedes": "b"}, "withheld from the client a, as older than the b"),
    ],
)
def test_a_drop_is_the_only_reason_why_its_host_sent_nothing(kind, fields, detail):
    drops = [row(12, 1) | fields, row(13, 1, "5.1.1") | fields]
    found = trace(frame(11, 0, [1]), event_sent=[row(11.6, 1, recipient=None)], **{kind: drops})
    assert found.actions[1:] == [(12, 1, "dropped", detail)]


def test_a_queued_copy_is_not_sent_unless_a_frame_of_its_host_was_for_its_recipient():
    queued = [row(10, 0, recipient=None), row(12, 1, recipient=2), row(13, 1, recipient=3), row(14, 2, recipient=None)]
    forwarded = [row(t, host, to=["0-4.0a"]) | {"from": None} for t, host in ((10, 0), (15, 4))]
    found = trace(frame(11, 0, [1, 4]), frame(12, 1, [2], to=[2], attempt=1), event_sent=queued, forwarded=forwarded)
    assert found.actions[1:] == [
        (13, 1, "not_sent", "for host 3"),
        (14, 2, "not_sent", None),
        (15, 4, "not_sent", None),
    ]


def test_a_host_has_a_fragmented_event_only_if_a_record_or_its_own_frame_shows_it():
    frames = frame(11, 0, [1, 2, 3, 4]), frame(12, 0, [1, 2, 3]), frame(13, 3)
    records = {"event_received": [row(12.5, 1, sender=0)], "delivered": [row(12.75, 2, client="app")]}
    found = trace(*frames, message="STRATEGY_FRAGMENT", **records)
    assert [sent.receivers for sent in found.transmissions[:2]] == [
        {"received": [1, 2, 3], "partly_received": [4]},
        {"received": [1, 2, 3]},
    ]
    assert actions(found, "not_forwarded") == [(12.5, 1, None), (12.75, 2, None)]


def test_a_host_that_sends_twice_is_heard_from_its_latest_copy_before_the_reception():
    sent = [row(t, 0, recipient=None) for t in (10, 12, 14)]
    found = trace(event_sent=sent, event_received=[row(10.5, 1, sender=0), row(12.5, 2, sender=0), row(9, 3, sender=0)])
    assert [(one.start, one.end, one.receivers) for one in found.transmissions] == [
        (9, 9, {"received": [3]}),  # by a clock that is behind
        (10, 10.5, {"received": [1]}),
        (12, 12.5, {"received": [2]}),
        (14, 14, {}),
    ]


def test_a_relay_that_forwards_again_got_the_event_when_it_forwarded_first():
    forwarded = [row(t, 1, to=["1-2.0b"]) | {"from": "0-1.0a"} for t in (13, 11, 15)]
    forwarded.append(row(10, 0, to=["0-1.0a"]) | {"from": None})
    found = trace(forwarded=forwarded, delivered=[row(14, 2, client="late"), row(11.5, 2, client="app")])
    assert [(sent.start, sent.end) for sent in found.transmissions] == [(10, 11), (11, 11.5), (13, 13), (15, 15)]


def test_the_records_of_nodes_do_not_tell_whether_a_frame_for_one_host_was_a_broadcast():
    found = trace(event_sent=[row(10, 0, recipient=1), row(11, 0, recipient=None)])
    assert found.to_frame().dropna(subset="sender")["broadcast"].isna().tolist() == [True, False]


def test_a_carried_event_comes_from_its_carrier_and_a_full_queue_shows_an_arrival():
    forwarded = [row(10, 0, to=["0-1.0a", "0-2.0b"]) | {"from": None}]
    records = {"event_carried": [row(20, 2, received_from=7)], "undelivered": [row(10.5, 1, client="app")]}
    found = trace(forwarded=forwarded, delivered=[row(20, 2, client="app")], **records)
    assert [(sent.sender, sent.end, sent.receivers) for sent in found.transmissions] == [
        (0, 10.5, {"received": [1]}),
        (0, 10, {"unconfirmed": [2]}),
        (7, 20, {"received": [2]}),
    ]
