"""Crowds of made-up ids keep nobody out, and route requests and flooded events have rates (docs/security.md)."""

from __future__ import annotations

import pytest

from roamcast.node import passing, wire
from roamcast.node.ids import Peer
from roamcast.node.routing import flooding, repeats
from roamcast.node.trees import search
from tests.node.attacked_chain import Field, hello
from tests.node.intruder import Intruder

KEYS = pytest.mark.parametrize("secret", ["", "emulated"], ids=["keyless", "member"])


@pytest.mark.parametrize("listing", [(), ((1, 1),)], ids=["list nobody", "list the victim"])
def test_a_newcomer_is_in_at_once_among_300_strangers(listing):
    field = Field(2)

    def stranger(i):
        turn = 1 + i // 300
        field.forge(1, Peer(1000 + i % 300, 1), turn, hello(turn, *listing, interval=2000))

    field.every(1 / 85, 12.0, stranger)
    field.run(8.0)
    field.hears[2], field.addresses[2] = set(), b"host 2"
    field.boot(2)
    field.link(1, 2)
    field.run(2.5)  # three beacons, and one that lists them
    assert 2 in field.brokers[1].neighbors.two_way and 1 in field.brokers[2].neighbors.two_way
    field.run(1.5)
    assert not field.of_kind("neighbor_down")
    assert [r["what"] for r in field.of_kind("refused")] == ["neighbors"]


@KEYS
@pytest.mark.parametrize("made_up", [False, True], ids=["its own", "of made-up seekers"])
def test_route_requests_of_the_root_have_a_rate(secret, made_up):
    field = Field(4, secret=secret)
    (root,) = field.leaders()

    def request(i):
        hops = (1000 + i, root) if made_up else (root,)
        field.brokers[root].station.broadcast(wire.Rreq(None, i, 2, 0, (), hops, None))

    field.every(0.01, 4.0, request)
    assert field.stream(4.0) == 1
    most, a_second = search.OF_NEIGHBOR if made_up else search.OF_SEEKER
    assert 3 * most <= field.sent("RREQ") - 400 <= 3 * (most + 4 * a_second)
    assert {r["limit"] for r in field.of_kind("refused")} == {a_second}


def flood(sequence):
    return wire.Flood(wire.Event(9, 1, sequence, 0.0, 1, {"x": sequence}, b""))


def test_what_a_stranger_floods_is_neither_delivered_nor_repeated():
    field = Field(strategy="flood", tree="none")
    field.every(0.005, 2.0, lambda i: field.forge(1, Peer(9, 1), 1 + i, flood(i)))
    field.run(8.0)
    assert not field.got and field.sent("FLOOD") == 0
    dropped = [row for r in field.of_kind("traffic") for row in r["dropped"] if row["reason"] == "not_neighbor"]
    assert sum(row["datagrams"] for row in dropped) == 400


def test_what_a_host_floods_as_it_comes_into_range_is_not_lost():
    field = Field(strategy="flood", tree="none")
    field.unlink(0, 1)
    field.run(10.0)
    field.link(0, 1)
    assert field.stream(2.0) == 1


@KEYS
def test_what_a_neighbor_floods_is_repeated_at_a_rate(secret):
    field = Field(2, strategy="flood", tree="none", secret=secret)
    field.every(0.001, 1.0, lambda i: field.brokers[0].station.broadcast(flood(i)))
    field.run(2.0)
    most, a_second = repeats.REPEATS
    assert len(field.got) == 1000
    assert [r["limit"] for r in field.of_kind("refused", 1)] == [a_second]
    field.brokers[1].flush_records()
    repeated = sum(w["messages"] for r in field.of_kind("traffic", 1) for w in r["sent"] if w["type"] == "FLOOD")
    assert most <= repeated <= most + a_second + repeats.QUEUED + 1


@pytest.mark.parametrize(("events", "recorded"), [(600, 0), (680, 1)])
def test_a_node_says_so_if_the_rate_only_delays_flooded_events(events, recorded):
    field = Field(2, strategy="flood", tree="none")
    field.every(0.001, events / 1000, lambda i: field.brokers[0].station.broadcast(flood(i)))
    field.run(2.0)
    assert len(field.of_kind("refused", 1)) == recorded
    field.brokers[1].flush_records()
    assert not any(record["dropped"] for record in field.of_kind("traffic", 1))


def test_devices_do_not_use_up_the_rate_of_their_broker_at_its_neighbors():
    field = Field(strategy="flood", tree="none")
    intruder = Intruder(field, 0)
    for name in range(100, 104):
        intruder.tell(link := intruder.attach(name, 7), wire.MoveIn(0))
        events = [wire.Publish(wire.Event(name, 1, i, 0.0, 0, {}, b"")) for i in range(300)]
        field.every(0.1, 1.0, lambda i, link=link, events=events: intruder.tell(link, *events[30 * i : 30 * i + 30]))
    assert field.stream(1.0) == 1
    most, a_second = flooding.OF_DEVICES
    assert [(r["node"], r["limit"]) for r in field.of_kind("refused")] == [(0, a_second)]
    assert 3 * most <= field.sent("FLOOD") - 3 * 10 <= 3 * (most + a_second)


ALONG_A_ROUTE = {
    "ROUTED": lambda route: wire.Routed(route, wire.Resync(0)),
    "REPLACED": lambda route: wire.Replaced((route[-1], route[0], 1), (0, 1, 1), route),
    "RREP": lambda route: wire.Rrep(1, route[::-1], 1, 0, route[:1], False),
    "REFUSE": lambda route: wire.Refuse(1, route[::-1], (), "busy"),
}


@pytest.mark.parametrize("kind", ALONG_A_ROUTE)
def test_a_route_that_leaves_the_tree_has_a_rate_and_spoils_none_along_it(kind):
    field = Field()
    intruder, asked = Intruder(field, 1), []
    for name in (100, 99):
        intruder.meet(name)
    field.brokers[1].relay._try = lambda flight: asked.append(flight.to)
    for to in [99] * 100 + [2]:
        intruder.relay(100, ALONG_A_ROUTE[kind]((100, 1, to)))
    most, a_second = passing.OFF_THE_TREE
    assert asked == [99] * most + [2]
    assert [r["limit"] for r in field.of_kind("refused")] == [a_second]
