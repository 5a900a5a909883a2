"""The counts in `traffic` records."""

from __future__ import annotations

from types import SimpleNamespace

from roamcast.node import filters, schema, wire
from roamcast.node.config import NodeConfig
from roamcast.node.link.traffic import Counters, Traffic
from roamcast.node.types import LinkId
from tests.node.support.lossy_air import LoneHost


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
    from roamcast.node.link.traffic import _FILTERS

    holding = {
        message.name
        for message in schema.messages().values()
        if any(field.type.contains("filter") for field in message.fields)
    }
    assert holding <= {kind.name for kind in _FILTERS}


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
