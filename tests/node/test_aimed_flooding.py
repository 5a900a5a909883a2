"""A modest stream of flooded events survives a neighbor with many ids, and a program that never stops."""

from __future__ import annotations

from collections import Counter
from itertools import count

import pytest

from roamcast.node import wire
from roamcast.node.filters import parse
from roamcast.node.ids import Peer
from roamcast.node.roaming.session import Session
from roamcast.node.routing import flooding
from tests.node.attacked_chain import Field
from tests.node.intruder import Intruder


def chain() -> Field:
    field = Field(5, strategy="flood", tree="none")
    field.stream(0.5)
    return field


def crowd(field: Field, node: int, ids: int, source) -> Intruder:
    """1,000 events a second for 6 s, of which the first two have passed. `source(name, i)` is their publisher."""
    intruder, names, numbers = Intruder(field, node), range(100, 100 + ids), count(1)

    def flood(i: int) -> None:
        name = names[i % ids]
        intruder.say(name, wire.Flood(wire.Event(source(name, i), 1, next(numbers), 0.0, 1, {}, b"")))

    for name in names:
        intruder.meet(name)
    field.every(1.0, 6.0, lambda _: [intruder.beacon(name) for name in names])
    field.every(0.001, 6.0, flood)
    field.run(2.0)
    return intruder


SOURCES = {"their own": lambda name, i: name, "ever new": lambda name, i: 1000 + i, "many": lambda _, i: 1000 + i % 97}


@pytest.mark.parametrize(("node", "ids", "sources"), [(1, 10, "their own"), (0, 10, "ever new"), (1, 50, "many")])
def test_events_get_past_a_flood_under_many_ids(node, ids, sources):
    field = chain()
    crowd(field, node, ids, SOURCES[sources])
    assert field.stream(4.0) == 1


def test_the_first_events_of_a_publisher_get_past_it_too():
    field = Field(5, strategy="flood", tree="none")
    crowd(field, 1, 10, SOURCES["many"])
    assert field.stream(4.0) == 1


def test_many_ids_make_a_node_send_no_more_than_one():
    sent = []
    for ids in (1, 10):
        field = Field(2, strategy="flood", tree="none")
        crowd(field, 0, ids, SOURCES["their own"])
        sent.append(field.sent("FLOOD"))
    assert sent[1] <= sent[0] + 2


def test_a_neighbor_that_has_used_up_his_share_stops_no_event_by_bringing_it_first():
    field = chain()
    intruder = crowd(field, 2, 1, SOURCES["their own"])
    field.brokers[0].attach("ear", lambda event: intruder.say(100, wire.Flood(event)))
    field.brokers[0].subscribe("ear", "x exists")
    field.every(0.001, 4.0, lambda i: intruder.say(100, wire.Flood(wire.Event(0, 7, 1 + i, 0.0, 1, {}, b""))))
    assert field.stream(4.0) == 1


def test_a_program_that_never_stops_does_not_crowd_out_what_its_broker_repeats():
    field = chain()
    field.brokers[1].attach("busy", print)
    field.every(0.001, 5.0, lambda _: field.brokers[1].publish("busy", {}))
    field.run(2.0)
    assert field.stream(3.0) == 1


def test_two_busy_streams_that_cross_are_not_limited():
    field = chain()
    field.every(1 / 95, 10.0, lambda _: [field.brokers[end].publish("c", {}) for end in (0, 4)])
    field.run(11.0)
    assert not field.of_kind("refused")


def test_deliveries_to_a_crowd_of_devices_have_a_rate_that_spares_programs_and_the_first_devices(monkeypatch):
    field, got = Field(2, strategy="flood", tree="none"), Counter()
    broker = field.brokers[0]
    broker.attach("program", lambda event: got.update(["program"]))
    for name in (500, *range(100, 200)):
        broker.routing.subscribe(broker.sessions._begin(Peer(name, 1), b"").hop, parse("z exists"))
    broker.subscribe("program", "z exists")
    monkeypatch.setattr(Session, "deliver", lambda session, *_: got.update([session.device]))
    events = [wire.Flood(wire.Event(9, 1, number, 0.0, 1, {"z": 0}, b"")) for number in range(200)]
    field.every(0.005, 1.0, lambda i: field.brokers[1].station.broadcast(events[i]))
    field.run(1.1)
    assert got["program"] == got[500] == 200
    assert got.total() <= 200 * (1 + flooding.FEW_DEVICES) + sum(flooding.TO_DEVICES)
    assert [record["limit"] for record in field.of_kind("refused", 0)] == [flooding.TO_DEVICES[1]]
