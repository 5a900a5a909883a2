"""Simple and merging forwarding: the mergers, both oracles, and the digest over the radio."""

import random

import pytest

from roamcast.node import wire
from roamcast.node.core.routing.table import digest_of
from roamcast.node.filters import parse
from roamcast.node.reconcile.timed import Timed
from tests.node.support.mergers import mergers
from tests.node.support.radio_world import RadioWorld
from tests.node.support.reconcile import histories
from tests.node.support.reconcile.lone_broker import LoneBroker
from tests.node.support.reconcile.transient_oracle import exchange
from tests.node.support.reconcile.tree_world import RECONCILERS, TreeWorld

BOTH = pytest.mark.parametrize("forwarding", ["simple", "merging"])
PROTOCOLS = pytest.mark.parametrize("protocol", ["strawman", "timed"])
ON_X = ["x = 4", "x = 9", "x < 4", "x > 4", "x in [2, 9]", "x = 2", "x >= 4", "x < 9 and x > 2"]
SIMILAR = [parse(x + kind) for x in ON_X for kind in (' and kind = "a"', ' and kind = "b"', "")]


@pytest.mark.parametrize(
    ("texts", "merged"),
    [
        (["x = 1", "x = 2", "y = 1"], ["x in [1, 2]", "y = 1"]),
        (["x < 1", "x > 1"], ["x != 1"]),
        (["x < 1", "x = 1"], ["x <= 1"]),
        (["x = 1 and y = 1", "x = 2 and y = 2"], ["x = 1 and y = 1", "x = 2 and y = 2"]),
        ([f"x = {x} and y = {y}" for x in (1, 2) for y in (1, 2)], ["x in [1, 2] and y in [1, 2]"]),
        ([], []),
    ],
)
def test_mergers(texts, merged):
    assert sorted(map(str, mergers(map(parse, texts)))) == merged


def test_mergers_are_perfect_and_independent_of_order():
    rng = random.Random(1)
    events = [{"kind": kind, "x": x} for kind in "abc" for x in (1, 2, 3, 4, 5, 9, 10, "text")]
    for _ in range(200):
        filters = rng.sample(SIMILAR, rng.randrange(12))
        found = mergers(filters)
        assert found == mergers(reversed(filters))
        assert sorted(one.key for group in found.values() for one in group) == sorted(one.key for one in filters)
        for merger, constituents in found.items():
            for event in events:
                assert merger.matches(event) == any(one.matches(event) for one in constituents)


def test_long_overlapping_choices_merge_without_exceeding_the_limits_of_a_filter():
    rng = random.Random(1)
    for _ in range(30):
        choices = [rng.sample(range(36), rng.randint(15, 32)) for _ in range(3)]
        found = mergers(parse(f"x in {one}") for one in choices)
        assert {x for one in found for x in one.constraints[0].values} == set().union(*choices)
    assert len(mergers(parse(f'x = "{letter * 1000}"') for letter in "abcdef")) == 2


def test_adding_a_filter_recomputes_only_its_own_merger():
    filters = [parse(f"x = {x}") for x in range(700)]
    known = {}
    before = mergers(filters[1:], known)
    computed = dict(known)
    after = mergers(filters, known)
    assert len(after) < len(filters) / 12
    assert len(before.keys() - after.keys()) == 1
    assert 1 <= sum(merged is not computed.get(group) for group, merged in known.items()) <= 2


@BOTH
@PROTOCOLS
@pytest.mark.seeds(4, extended=20)
def test_tables_match_the_oracle(protocol, forwarding, seed, monkeypatch):
    pools = histories.FILTERS, SIMILAR
    monkeypatch.setattr(histories, "FILTERS", pools[seed % 2])
    history = histories.drawn(random.Random(f"{protocol} {forwarding} {seed}"))
    histories.run(history, RECONCILERS[protocol], forwarding, events=seed % 5 == 0)


@pytest.mark.extended
@BOTH
@PROTOCOLS
def test_no_event_is_lost_during_a_repair(protocol, forwarding):
    for seed in range(4):
        exchange(RECONCILERS[protocol], seed, forwarding, publish=True)


@pytest.mark.parametrize(
    ("forwarding", "held"), [("simple", ["x = 1", "x = 1", "x = 1", "x = 2"]), ("merging", ["x in [1, 2]"])]
)
def test_digests_agree_over_the_radio_and_heal_a_lost_entry(forwarding, held):
    world = RadioWorld(3, forwarding=forwarding)
    world.link(0, 1, 2)
    for node, client, text in [(0, "a", "x = 1"), (0, "b", "x = 1"), (1, "a", "x = 1"), (1, "b", "x = 2")]:
        world.brokers[node].attach(client, lambda event: None)
        world.brokers[node].subscribe(client, text)
    world.run(12)
    routing = world.brokers[2].routing
    (link,) = routing.links
    before = dict(routing.table.filters_of(link))
    assert sorted(map(str, before.values())) == held
    assert "RESYNC" not in {row["type"] for record in world.of_kind("traffic") for row in record["sent"]}
    routing.table.remove(link, min(before))
    world.run(3)
    assert routing.table.filters_of(link) == before


def test_equal_subscriptions_keep_their_route_until_the_last_one_goes():
    world = TreeWorld(2, "simple", edges=[(0, 1)])
    near, far = world.cores
    for client in "abc":
        far.attach(client)
        far.clients.subscribe(client, "x = 1")
    for client in "abc":
        far.clients.detach(client)
        world.settle()
        assert bool(near.routing.table.match({"x": 1})[0]) == (client != "c")


@pytest.mark.parametrize("inner", [wire.Sub((), None), wire.Unsub((b"12345678",))])
def test_owners_that_do_not_match_their_message_are_dropped_and_counted(inner):
    core = TreeWorld(2, "simple", edges=[(0, 1)]).cores[0]
    core.receive(*core.routing.links, wire.Owned((b"somebody",), inner))
    assert core.drops == ["misplaced"]
    assert not len(core.routing.table)


def test_the_digest_follows_mergers_that_are_sent_after_a_beacon():
    world = RadioWorld(2, forwarding="merging")
    world.link(0, 1)
    world.run(5)
    [announced] = world.brokers[0].routing.links.values()
    subscription = parse("x = 1")
    announced.announce(subscription, 5.0, None)
    assert announced.digest == digest_of([])
    announced.take_subscriptions()
    assert announced.digest == digest_of([subscription.hash])


def test_only_the_merger_of_the_requested_filter_is_repeated_for_backfill():
    broker = LoneBroker(Timed, forwarding="merging", backfill_window=60)
    broker.wait(100)
    inward = broker.add_link(1)
    broker.add_link(2)
    broker.wait(100)
    broker.core.receive(inward, wire.Sub(tuple(map(parse, ["x = 1", "x = 2", "y = 1"])), None))
    broker.forget_output()
    broker.core.receive(inward, wire.Sub((parse("x = 2"),), 500))
    assert broker.core.take_sent() == [(2, "Sub", wire.Sub((parse("x in [1, 2]"),), 500))]


def test_clients_of_one_name_at_two_brokers_are_two_subscribers():
    world = TreeWorld(3, "simple", edges=[(0, 1), (1, 2)])
    for core in world.cores[1:]:
        core.attach("c")
        core.clients.subscribe("c", "x = 1")
    world.settle()
    assert world.cores[0].routing.table.distinct() == [parse("x = 1")] * 2
