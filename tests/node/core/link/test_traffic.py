"""The counts in `traffic` records."""

from types import SimpleNamespace

import pytest

from roamcast.extensions.papers import wire
from roamcast.node import filters, schema
from roamcast.node.config import NodeConfig
from roamcast.node.core.link.traffic import Counters, Traffic
from roamcast.node.types import LinkId
from tests.node.support.lossy_air import LoneHost, event


def test_filters_are_counted_where_messages_carry_any():
    found = []

    def record(kind: str, **fields: object) -> None:
        found.append({"t": 0.0, "node": 1, "kind": kind, **fields})

    traffic = Traffic(NodeConfig(), SimpleNamespace(record=record))
    some = tuple(filters.parse(text) for text in ("a = 1", "b = 2", "c = 3"))
    rec = wire.Rec(LinkId(1, 2, 7), some[:2], (some[2].hash,))
    traffic.sent.count(
        (
            wire.Data(((2, 7, 0),), wire.Sub(some, None)),
            wire.Data(((2, 7, 1),), wire.Sub(some[:1], None)),
            wire.Data(((2, 7, 2),), rec),
        ),
        900,
    )
    traffic.sent.count(
        (wire.Data(((2, 7, 3),), wire.Unsub((some[0].hash,))), wire.Data(((2, 7, 4),), wire.RecAck(LinkId(1, 2, 7)))),
        200,
    )
    traffic.report()
    rows = {row["type"]: row for row in found[0]["sent"]}
    assert {name: (row["messages"], row.get("filters")) for name, row in rows.items()} == {
        "SUB": (2, 4),
        "REC": (1, 3),
        "UNSUB": (1, 1),
        "REC_ACK": (1, None),
    }
    assert sum(row["bytes"] for row in rows.values()) == 1100
    assert schema.record_errors(found[0]) == []


def test_no_message_with_filters_is_missed():
    holding = {
        message.name
        for message in schema.messages().values()
        if any(field.type.contains("filter") for field in message.fields)
    }
    assert holding <= {message.name for message in schema.messages().values() if message.filters}


def test_each_interval_with_traffic_gets_its_own_record():
    host = LoneHost()
    traffic = Traffic(host.config, host)
    traffic.start()
    for _ in range(2):
        traffic.received.count((wire.Beat(1, 2), wire.Reset(7)), 50)
        host.wait(2)
    traffic.dropped("stale")
    traffic.dropped("stale", 2)
    assert traffic.unreported() == (0, 0, {"stale": 3})
    host.wait(2)
    rows = [{"type": "BEAT", "messages": 1, "bytes": 47}, {"type": "RESET", "messages": 1, "bytes": 3}]
    assert [(r["t"], r["datagrams_received"], r["received"], r["dropped"]) for r in host.records] == [
        (1, 1, rows, []),
        (3, 1, rows, []),
        (5, 0, [], [{"reason": "stale", "datagrams": 3}]),
    ]


def test_a_datagram_is_one_control_packet_unless_it_carries_an_event():
    control = wire.Data(((2, 7, 0),), wire.RecAck(LinkId(1, 2, 7)))
    event = wire.Data(((2, 7, 1),), wire.Event(1, 1, 1, 0.0, 1, {"x": 1}, b""))
    counters = Counters()
    for messages in [(control, control), (control, event), (event, control)]:
        counters.count(messages, 200)
    assert (counters.datagrams, counters.control_datagrams) == (3, 1)


def test_a_strategys_messages_count_by_class_up_to_a_limit():
    counters = Counters()
    for name in ("Ping", "Ping", "no name", *(f"Forged{number}" for number in range(100))):
        counters.count((wire.Relay(1, wire.Routed((1, 2), wire.StrategyControl(name, b"\x80"))),), 50)
    rows = {row["type"]: row["messages"] for row in counters.take_rows()}
    assert (rows["STRATEGY_CONTROL:Ping"], rows["STRATEGY_CONTROL"], len(rows)) == (2, 1 + 100 - 63, 65)


FILTERS = tuple(filters.parse(f"x = {number}") for number in range(3))
HASHES = tuple(one.hash for one in FILTERS)


def counted(message):
    """Return the rows for a datagram of 100 bytes, and whether it is a control packet."""
    counters = Counters()
    counters.count((message,), 100)
    is_control = bool(counters.control_datagrams)
    return counters.take_rows(), is_control


def test_every_envelope_counts_as_the_message_that_it_carries():
    message = wire.Unsub(HASHES)
    envelopes = [
        wire.Once((), message),
        wire.Relay(1, wire.Routed((1, 2), message)),
        wire.Owned((), message),
        wire.ForTable(1, message),
        wire.Gray(7, message),
        wire.InColor(1, message),
        wire.StopFlood(message, False),
    ]
    rows = [{"type": "UNSUB", "messages": 1, "bytes": 100, "filters": 3}]
    assert list(map(counted, envelopes)) == [(rows, True)] * len(envelopes)


@pytest.mark.parametrize(
    "message",
    [
        wire.Late(5, event(0)),
        wire.GossipAnswer(5, event(0)),
        wire.RoutedFragment(1, 0, 2, b""),
        wire.Publish(event(0)),
        wire.HandOut(1, False, event(0)),
        wire.Handed(1, 2, "", 3, True, (event(0),), ()),
        wire.LogReply(1, 9, 1, None, (), (1, 0), True, (1, 0), False, 0),
        wire.Carried(5, 1, event(0)),
    ],
    ids=lambda message: message.name,
)
def test_a_message_that_brings_events_late_or_to_a_device_is_no_control_packet(message):
    assert counted(wire.Data((), message)) == ([{"type": message.name, "messages": 1, "bytes": 100}], False)


@pytest.mark.parametrize(
    "message",
    [
        wire.InformedActivate((1, 2, 7), 0, 1, HASHES),
        wire.Unadv(HASHES),
        wire.Unwant(HASHES),
        wire.Dreq(1, (), FILTERS[:1], FILTERS[1:], 0.5, False),
        wire.Prep(1, (), FILTERS, ()),
    ],
    ids=lambda message: message.name,
)
def test_hashes_and_the_zones_of_a_discovery_count_as_filters(message):
    (row,), _ = counted(message)
    assert row["filters"] == 3


def test_each_record_has_the_sorted_counts_of_its_own_interval():
    host = LoneHost(traffic_interval=2.0)
    traffic = Traffic(host.config, host)
    traffic.start()
    for _ in range(2):
        for message, size in [(wire.Unsub(HASHES), 70), (event(0), 200), (wire.Unsub(HASHES[:1]), 40)]:
            traffic.sent.count((wire.Data((), message),), size)
        traffic.received.count((wire.Reset(7),), 20)
        traffic.dropped("stale")
        traffic.dropped("forged", 4)
        assert traffic.unreported() == (3, 1, {"stale": 1, "forged": 4})
        host.wait(2)
    expected = {
        "kind": "traffic",
        "sent": [
            {"type": "EVENT", "messages": 1, "bytes": 200},
            {"type": "UNSUB", "messages": 2, "bytes": 110, "filters": 4},
        ],
        "received": [{"type": "RESET", "messages": 1, "bytes": 20}],
        "dropped": [{"reason": "forged", "datagrams": 4}, {"reason": "stale", "datagrams": 1}],
        "datagrams_sent": 3,
        "datagrams_received": 1,
        "control_datagrams_sent": 2,
    }
    assert host.records == [{"t": 2, **expected}, {"t": 4, **expected}]
