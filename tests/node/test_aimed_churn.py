"""A member whose links come and go, or are many: what each leaves behind, and what one input does for all of them."""

from __future__ import annotations

from collections import Counter
from random import Random

import pytest

from roamcast.node import wire
from roamcast.node.filters import parse
from roamcast.node.ids import LinkId
from roamcast.node.reconcile import OTHERS, path
from roamcast.node.recovery import adverts, cache, lost
from roamcast.node.roaming import sessions, shares
from roamcast.node.routing import reviews, table
from roamcast.node.routing.backlog import STEPS
from tests.node.heavy import SHAPES
from tests.node.intruder import Intruder
from tests.node.radio_world import RadioWorld
from tests.node.test_aimed_filters import lines

FILTERS = tuple(parse(f"x = {number}") for number in range(64))


def crowd(ids: int, **config) -> tuple[Intruder, list[LinkId]]:
    intruder = Intruder(RadioWorld(1, **config), 0)
    for name in range(1, ids + 1):
        intruder.meet(name)
    return intruder, [intruder.join(name) for name in range(1, ids + 1)]


def keep_up(intruder: Intruder, seconds: float) -> None:
    for turn in range(round(seconds / 0.05)):
        intruder.world.run(0.05)
        for link in list(intruder.broker.routing.links):
            if turn % 10 == 0:
                intruder.beacon(link.far_end(0))
            intruder.acknowledge(link)


@pytest.mark.parametrize("forwarding", ["identity", "covering"])
def test_links_that_are_lost_faster_than_their_filters_are_withdrawn_leave_few_jobs(forwarding):
    intruder, links = crowd(20, forwarding=forwarding, unsubscription_timer=1.0)
    routing = intruder.broker.routing
    intruder.tell(links[2], wire.Sub(FILTERS[:3], None))
    intruder.tell(links[0], wire.Sub(tuple(parse(f"y = {number}") for number in range(64)), None))
    keep_up(intruder, 1.0)
    assert len(routing.links[links[-1]].filters) == 67
    for _ in range(3 * reviews.WAITING):
        intruder.tell(intruder.join(2), wire.Sub(FILTERS, None))
        intruder.world.run(0.002)
    for name in (2, 1):  # the last to go gets no job of its own
        intruder.join(name)
    keep_up(intruder, 1.0)
    assert len(routing._removals) <= reviews.WAITING + 1
    keep_up(intruder, 1.0)
    assert all(set(routing.links[link].whole().values()) == set(FILTERS[:3]) for link in links[3:])


@pytest.mark.parametrize("strategy", ["subscription", "leased", "wrapped"])
def test_recent_events_do_not_remember_the_links_that_have_ended(strategy):
    intruder, (publisher, _) = crowd(2, strategy=strategy)
    intruder.tell(publisher, *(wire.Event(9, 1, number, 0.0, 1, {}, b"") for number in range(3)))
    asking = wire.Sub((parse("*"),), 1000)
    for _ in range(5):
        intruder.tell(last := intruder.join(2), wire.ForTable(1, asking) if strategy == "wrapped" else asking)
    assert [one.links for one in intruder.broker.routing._recent._events] == [{publisher, last}] * 3


def counters(source: int) -> wire.Counters:
    return wire.Counters(((FILTERS[0].hash, tuple((source, 1 + number, 5) for number in range(64))),))


def test_counters_for_a_crowd_of_links_have_a_limit_per_input():
    intruder, links = crowd(100, recovery="subscriber_pull")
    for link in links:
        intruder.tell(link, wire.Sub(FILTERS[:1], None))
    intruder.tell(links[0], counters(1000), counters(1001))
    assert STEPS < sum(map(len, intruder.broker.recovery._adverts._due.values())) < 1.2 * STEPS
    assert any("counters" in one["what"] for one in intruder.world.of_kind("refused"))


def test_counters_that_are_due_on_many_links_leave_in_several_inputs(monkeypatch):
    monkeypatch.setattr(adverts, "SENT", 128)
    intruder, links = crowd(12, recovery="subscriber_pull")
    intruder.tell(links[0], counters(1000))
    for link in links[1:]:
        intruder.tell(link, wire.Sub(FILTERS[:1], None))
    due, told = intruder.broker.recovery._adverts, Counter()
    monkeypatch.setattr(due, "_send_some", lambda link, left: told.update({link: len(left)}) or [])
    due._send()
    assert len(told) == 2
    intruder.world.run(0.0)
    assert told == dict.fromkeys(links[1:], 65)  # with the broker's own


def test_filters_that_each_match_the_whole_cache_are_not_all_remembered(monkeypatch):
    monkeypatch.setattr(cache, "FOUND", 100)
    held = cache.Cache(1 << 20, 100.0, "fifo", float, Random(1))
    for number in range(30):
        held.add(wire.Event(9, 1, number, 0.0, 1, {"x": -1}, b""), True)
    for number in (*range(10), 0):
        assert len(held.matching(parse(f"x != {number}"))) == 30
    assert sum(len(found) for _, found in held._scans.values()) == 90


def test_a_message_about_zones_does_not_look_at_all_links_whose_messages_wait():
    intruder, (link,) = crowd(1, optimize="associativity")
    intruder.broker.optimizer._waiting.update(LinkId(0, 2, nonce) for nonce in range(5000))
    assert lines(lambda: intruder.tell(link, wire.Zone(()))) < 5000
    assert link not in intruder.broker.optimizer._waiting


def test_few_recs_wait_for_their_acknowledgement():
    intruder, (onward, *links) = crowd(6, reconcile="path")
    for number in range(path.OUTSTANDING + 6):
        link = links[number % len(links)]
        rid, way = LinkId(link.high, 99, number), (link.high, 0, 1, 99)
        intruder.tell(link, wire.Reserve(rid, LinkId(1, 99, 1), way), wire.Rec(rid, FILTERS[:1], ()))
        intruder.tell(link, wire.Broken(rid, False))
        intruder.world.run(0.011)
        intruder.acknowledge(onward)
    assumed = intruder.broker.routing.holding.assumed[onward]
    assert [rid.nonce for rid in assumed] == list(range(6, path.OUTSTANDING + 6))


def test_the_leases_of_a_device_that_leaves_are_withdrawn_from_many_links_in_slices():
    intruder, links = crowd(40, strategy="leased")
    routing, device = intruder.broker.routing, intruder.attach(900, 5)
    intruder.tell(device, wire.Want(FILTERS))
    intruder.say(900, wire.MoveOut(5, True))
    assert len(FILTERS) // 2 < len(routing.links[links[0]].filters) < len(FILTERS)
    keep_up(intruder, 0.2)
    assert not len(routing.table) and not any(routing.links[link].filters for link in links)


@pytest.mark.parametrize("strategy", ["subscription", "leased"])
def test_the_filters_that_devices_have_given_up_do_not_pile_up(strategy, monkeypatch):
    """No time passes, as if other work took all slices. One out for one in would trade light filters for heavy ones."""
    assert table.MAX_DEVICES_FOOTPRINT > sessions.MAX_SESSIONS * shares.OWN_FOOTPRINT + shares.POOL_FOOTPRINT
    monkeypatch.setattr(table, "MAX_DEVICES_FOOTPRINT", most := 2 << 20)
    intruder, links = crowd(2, strategy=strategy)
    routing, light = intruder.broker.routing, [parse(f"x = {number}") for number in range(320)]
    for name, filters in enumerate([light, *([SHAPES["16 sets"](number)] for number in range(12))], 900):
        device = intruder.attach(name, 5)
        for part in table.parts(filters):
            intruder.broker.link_message(device, wire.Want(part))
        assert len(routing.table.filters_of(intruder.broker.sessions.links[device].hop)) == len(filters)
        intruder.say(name, wire.MoveOut(5, True))
    assert most / 2 < routing.table.footprint <= most
    keep_up(intruder, 0.2)
    assert not routing.table.footprint_of_devices and not any(routing.links[link].filters for link in links)


def test_a_filter_that_goes_does_not_look_through_the_losses_of_others():
    losses = lost.Lost(30.0, float)
    for number in range(1000):
        losses.add((FILTERS[number % 64].hash, 9, 1, number))
    assert lines(lambda: losses.forget(FILTERS[0].hash)) < 500
    assert len(losses) == 984 and not losses.of_pattern(FILTERS[0].hash)
    losses.found([(FILTERS[number % 64].hash, 9, 1, number) for number in range(1000)])
    assert not losses._of


def renewal(intruder: Intruder, links: list[LinkId]) -> None:
    """Each link asks whether any other has renewed the cover, and none has."""
    intruder.tell(links[0], wire.Sub((parse("x = 0 and y = 0"),), None))


def held_back(intruder: Intruder, links: list[LinkId]) -> None:
    """Each link asks whether a client wants the filter, and that is the last of its hops."""
    for link in links:
        intruder.broker.routing.holding.hold(link, OTHERS)
    intruder.broker.routing.subscribe("program", FILTERS[0])


def counted(intruder: Intruder, links: list[LinkId]) -> None:
    for _ in links:
        assert not intruder.broker.recovery.subscribed(FILTERS[0].hash)


@pytest.mark.parametrize(
    ("attack", "config"),
    [
        (renewal, {"strategy": "leased", "forwarding": "covering"}),
        (renewal, {"strategy": "leased", "forwarding": "merging"}),
        (held_back, {}),
        (counted, {"recovery": "subscriber_pull"}),
    ],
)
def test_the_work_for_a_filter_that_all_links_hold_does_not_grow_with_their_square(attack, config):
    def work(ids: int) -> int:
        intruder, links = crowd(ids, **config)
        for link in links:
            intruder.tell(link, wire.Sub(FILTERS[:1], None))
            intruder.world.run(0.001)
        if attack is renewal:
            attack(intruder, links)
            keep_up(intruder, 0.1)
            intruder.broker.routing._overrun()
        return lines(lambda: attack(intruder, links))

    assert work(48) < 4.2 * work(12)
