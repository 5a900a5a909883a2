"""A broker's memory for others' filters has a limit as a whole, and no event is lost to it (node/routing/room.py)."""

from __future__ import annotations

import gc
import random
import tracemalloc
import weakref

import cbor2
import pytest

from roamcast.node import wire
from roamcast.node.filters import Filter, candidates, overlaps, parse
from roamcast.node.filters.caching import Cached
from roamcast.node.ids import LinkId
from roamcast.node.recovery import counters
from roamcast.node.roaming import shares
from roamcast.node.routing import room
from roamcast.node.routing.advertised import AdvertisedForwarding
from roamcast.node.routing.forwarding import SubscriptionForwarding
from roamcast.node.routing.table import SubscriptionTable
from roamcast.node.routing.told import UMBRELLA, Told
from tests.node.heavy import SHAPES, Member
from tests.node.radio_world import RadioWorld
from tests.node.tree_world import TreeWorld

ONE = parse("x = 10").footprint
WIDE = SHAPES["16 sets"]


@pytest.mark.parametrize("shape", SHAPES)
def test_a_footprint_is_about_the_truth(shape):
    keys = [SHAPES[shape](number).key for number in range(5)]
    table, told = SubscriptionTable(), Told(covering=True)
    table.cover = candidates.Candidates()
    table.by_filter()

    def used():
        candidates._sketch.clear()
        return tracemalloc.get_traced_memory()[0]

    tracemalloc.start()
    try:
        for key in keys:
            table.add(LinkId(0, 1, 1), Filter.from_wire(cbor2.loads(key)))
        of_table = used()
        for key, wanted in table:
            told.tell(key, wanted, 0.0, None)
        of_link = used() - of_table
    finally:
        tracemalloc.stop()
    assert of_table < 1.5 * table.footprint + 10_000 and of_link < 0.75 * table.footprint + 10_000


def wanting(core, attributes):
    return core.routing.table.match(attributes)[0]


def star(**config):
    world = TreeWorld(4, edges=[(0, 1), (0, 2), (0, 3)], **config)
    return world.cores[0], list(world.links.values())


def test_many_ids_share_one_room_and_what_was_admitted_stays(monkeypatch):
    monkeypatch.setattr(room, "HEARD", 10 * WIDE(0).footprint)
    member = Member(20, forwarding="covering")
    routing, honest = member.broker.routing, member.links[0]
    routing.subscribed(honest, [parse("x = 10")], None)
    for number, link in enumerate(member.links[1:]):
        routing.subscribed(link, [WIDE(number)], None)
    assert routing.table.footprint_of_links <= room.HEARD + 20 * UMBRELLA.footprint
    assert list(routing.table.filters_of(honest).values()) == [parse("x = 10")]
    assert routing.table.match({"y": 1})[0] == member.links[10:]
    assert sum("gets all events" in one["what"] for one in member.world.of_kind("refused")) == 10


def test_only_a_whole_snapshot_that_fits_ends_the_umbrella_of_a_crowded_link(monkeypatch):
    monkeypatch.setattr(room, "HEARD", 3 * ONE)
    monkeypatch.setattr("roamcast.node.routing.resync.GATHERED", 0)
    core, (link, other, _) = star()
    filters = tuple(parse(f"x = {n}") for n in range(10, 13))
    core.receive(other, wire.Sub((parse("y = 10"), parse("y = 11")), None))
    core.receive(link, wire.Sub(filters, None))
    core.receive(link, wire.Unsub((UMBRELLA.hash,)))
    assert wanting(core, {"x": 12}) == [link]
    core.receive(link, wire.Snapshot(0, False, filters))
    core.receive(link, wire.Snapshot(1, True, ()))
    assert wanting(core, {"x": 12}) == [link] and not core.env.of_kind("table_healed")
    core.routing.remove_link(other)
    core.receive(link, wire.Snapshot(0, True, filters))
    assert wanting(core, {"x": 12}) == [link] and wanting(core, {"x": 13}) == []


def test_what_is_kept_of_lost_links_takes_room(monkeypatch):
    monkeypatch.setattr(room, "HEARD", WIDE(0).footprint + ONE)
    core, (first, second, third) = star()
    core.receive(first, wire.Sub((WIDE(0),), None))
    core.routing.remove_link(first, keep=True)
    core.receive(second, wire.Sub((WIDE(1),), None))
    core.routing.let_go(first)
    core.receive(third, wire.Sub((WIDE(2),), None))
    assert core.routing.table.distinct() == [UMBRELLA, WIDE(2)]


def test_one_link_cannot_take_all_room_and_an_honest_teller_does_not_try(monkeypatch):
    monkeypatch.setattr("roamcast.node.routing.told.MAX_TOLD_FOOTPRINT", 2 * WIDE(0).footprint)
    monkeypatch.setattr(room, "OF_LINK", 4 * WIDE(0).footprint)
    core, (link, other, _) = star()
    core.receive(link, wire.Sub(tuple(map(WIDE, range(6))), None))
    assert core.routing.table.distinct() == [*map(WIDE, range(4)), UMBRELLA]
    assert set(core.routing.links[other].whole().values()) == {WIDE(0), WIDE(1), UMBRELLA}


SETTINGS = [
    {},
    {"forwarding": "simple"},
    {"forwarding": "covering"},
    {"forwarding": "merging"},
    {"advertisements": "on"},
    {"strategy": "leased"},
    {"strategy": "leased", "forwarding": "merging"},
    {"strategy": "wrapped", "forwarding": "covering"},
]


@pytest.mark.parametrize("config", SETTINGS, ids=lambda config: " ".join(config.values()))
@pytest.mark.parametrize("part", ["HEARD", "TOLD"])
def test_no_event_is_lost_without_room(monkeypatch, config, part):
    monkeypatch.setattr(room, part, 1000 if part == "TOLD" else 3 * ONE)
    world = RadioWorld(3, **config)
    world.link(0, 1, 2)
    got, last = [], world.brokers[2]
    world.brokers[0].attach("p", lambda event: None)
    if "advertisements" in config:
        world.brokers[0].advertise("p", parse("x > 0"))
    last.attach("s", lambda event: got.append(event.attributes["x"]))
    world.run(6.0)
    numbers = list(range(10, 18))
    for number in numbers:
        last.subscribe("s", parse(f"x = {number} and y = {number}"))
    world.run(1.0)
    for number in numbers:
        world.brokers[0].publish("p", {"x": number, "y": number}, b"")
    world.run(1.0)
    assert got == numbers and any("bytes of memory" in one["what"] for one in world.of_kind("refused"))


@pytest.mark.parametrize("config", SETTINGS[:4] + SETTINGS[5:7], ids=lambda config: " ".join(config.values()))
def test_the_newest_links_are_told_only_the_umbrella_until_there_is_room(monkeypatch, config):
    filters = [parse(f"x{n} = 10") for n in range(10, 30)]
    compares = config.get("forwarding") in ("covering", "merging")
    monkeypatch.setattr(room, "TOLD", 3 * sum(one.footprint // 2 + 1 if compares else room.ENTRY for one in filters))
    member = Member(6, **config)
    routing = member.broker.routing
    member.broker.attach("s", lambda event: None)

    def told():
        member.run(0.1)
        return [{one.plain for one in routing.links[link].as_sent().values()} for link in member.links]

    for wanted in filters:
        member.broker.subscribe("s", wanted)
    assert told() == 3 * [set(filters)] + 3 * [{UMBRELLA}]
    assert not any(state.excess or state.is_behind() for state in routing.links.values())
    for wanted in filters[2:]:
        member.broker.unsubscribe("s", wanted)
    assert told() == 6 * [set(filters[:2])]


@pytest.mark.parametrize("forwarding", ["identity", "covering", "merging"])
@pytest.mark.parametrize("strategy", [SubscriptionForwarding, AdvertisedForwarding])
def test_whatever_comes_and_goes_every_filter_is_served(monkeypatch, forwarding, strategy):
    monkeypatch.setattr(room, "HEARD", 8 * ONE)
    monkeypatch.setattr(room, "TOLD", 3000 if forwarding == "identity" else 8 * ONE)
    chance, wanted = random.Random(1), set()
    ads = "on" if strategy is AdvertisedForwarding else "off"
    world = TreeWorld(5, forwarding, edges=[(0, 1), (1, 2), (1, 3), (3, 4)], strategy=strategy, advertisements=ads)
    world.cores[0].routing.advertise(parse("x > 0"))
    for _ in range(60):
        node, number = one = chance.choice((2, 4)), chance.randrange(10, 16)
        routing, wanted = world.cores[node].routing, wanted ^ {one}
        if one in wanted:
            routing.subscribe("c", parse(f"x = {number}"))
        else:
            routing.unsubscribe("c", parse(f"x = {number}").hash)
        world.settle()
        for node, number in wanted:
            for near, far in [(0, 1), (1, 2)] if node == 2 else [(0, 1), (1, 3), (3, 4)]:
                assert world.links[frozenset((near, far))] in wanting(world.cores[near], {"x": number})


def test_devices_have_a_share_of_memory():
    pool, one = shares.Shares(), SHAPES["one set"](0)
    taken = [pool.take(0, one) for _ in range(400)]
    assert taken.count(None) * one.footprint <= shares.OWN_FOOTPRINT + shares.POOL_FOOTPRINT
    assert taken[-1] == ("bytes of memory for pooled filters", shares.POOL_FOOTPRINT) and pool.take(1, one) is None


def test_a_cache_lets_heavy_filters_go():
    class Watched(Filter):
        """Unlike its base, it has weak references."""

    cache, first = Cached(overlaps, 10 * WIDE(0).footprint), Watched(WIDE(0))
    watch = weakref.ref(first)
    assert cache(first, UMBRELLA)
    del first
    for number in range(1, 70):
        cache(WIDE(number), UMBRELLA)
    gc.collect(0)
    assert watch() is None


def test_withdrawn_filters_are_counted_within_a_footprint():
    published = counters.Published(60.0, float)
    for number in range(50):
        published.withdrawn(WIDE(number))
    assert 0 < sum(one.footprint for one, _ in published._withdrawn.values()) <= counters.FOOTPRINT
