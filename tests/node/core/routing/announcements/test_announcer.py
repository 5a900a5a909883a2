"""Small work budgets, flow control and full tables delay announcements, but lose no event."""

from functools import cache, partial
from random import Random

import pytest

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.routing.advertisements import AdvertisedForwarding
from roamcast.node.broker.broker import Broker
from roamcast.node.core.base import capacity
from roamcast.node.core.routing.announcements.announced import WILDCARD
from roamcast.node.core.routing.subscription import SubscriptionForwarding
from roamcast.node.core.routing.table import digest_of
from roamcast.node.filters import dominates, overlaps, parse
from roamcast.node.util.workqueue import SLICE_INTERVAL, WorkQueue
from tests.node.support.mergers import mergers
from tests.node.support.radio_world import chain
from tests.node.support.reconcile import histories, lease_oracle
from tests.node.support.reconcile.lease_histories import untouched_history
from tests.node.support.reconcile.tree_world import RECONCILERS, TreeWorld

TEXTS = ["*", "x exists", "x > 2", "x > 5", "x < 4", "y = 1", "x > 2 and y = 1", *(f"x = {n}" for n in range(9))]
EVENTS = [{"x": x, "y": y} for x in range(9) for y in (0, 1)] + [{"z": 1}]


def history(seed, forwarding, ads, limit, snapshots=False, may_wait=False):
    """Drive one broker with three links. After each message, each link must attract the other links' events."""
    rng = Random(seed)
    strategy = AdvertisedForwarding if ads else SubscriptionForwarding
    reconcile = "timed" if may_wait else "path"  # which needs subscriptions to leave at once
    world = TreeWorld(4, forwarding, edges=[(0, 1), (0, 2), (0, 3)], strategy=strategy, reconcile=reconcile)
    core = world.cores[0]
    links = sorted(world.links.values())
    pool = [parse(text) for text in TEXTS]
    routing = core.routing
    held = {link: {} for link in links}
    established = {link: set() for link in links}  # (filter, event) pairs that the link must attract

    @cache
    def matched(one):
        return {n for n, event in enumerate(EVENTS) if one.matches(event)}

    def advertisements(link):
        return list(routing.advertisements.table.filters_of(link).values()) if ads else [WILDCARD]

    def needed_on(link):
        others = {one for hop in links if hop != link for one in routing.table.filters_of(hop).values()}
        return {one for one in others if any(overlaps(one, advertisement) for advertisement in advertisements(link))}

    def attracted(link, some):
        return set().union(*map(matched, some)) & set().union(*map(matched, advertisements(link)))

    def check():
        sent, core.sent = core.sent, []
        for link in links:
            due = {(one, n) for one in needed_on(link) for n in attracted(link, [one])}
            if may_wait and core.timers:  # a new filter may wait, but an established one must keep its events
                due &= established[link]
            established[link] = due
            needed = {n for _, n in due}
            for message in (message for to, message in sent if link in to):
                if type(message) is wire.Sub:
                    held[link] |= {one.hash: one for one in message.filters}
                elif type(message) is wire.Unsub:
                    for key in message.filters:
                        del held[link][key]
                    assert needed <= attracted(link, held[link].values()), seed
            assert needed <= attracted(link, held[link].values()), seed
            assert routing.links[link].digest == digest_of(held[link]), seed

    def one_slice():
        core.env.time += SLICE_INTERVAL
        core.timers[0].run()
        check()

    def snapshot(link, some, of_ads):
        table, kind = (routing.advertisements.table, wire.AdvSnapshot) if of_ads else (routing.table, wire.Snapshot)
        for number, one in enumerate(some):
            core.receive(link, kind(number, False, (one,)))
            check()
            if core.timers and rng.random() < 0.3:
                one_slice()
        if rng.random() < 0.8:  # otherwise the next message invalidates the snapshot
            core.receive(link, kind(len(some), True, ()))
            assert set(table.filters_of(link).values()) == set(some), seed
            assert table.digest(link) == digest_of(one.hash for one in some), seed

    for _ in range(40):
        link = rng.choice(links)
        some = tuple(rng.sample(pool[rng.random() < 0.7 :], rng.randint(1, 4)))
        keys = tuple(one.hash for one in some)
        core.env.time += rng.choice([0, 0.001])
        if rng.random() < 0.05:
            routing.remove_link(link)
            assert not any(link in routing.table.match(event)[0] for event in EVENTS), seed
            new = links[links.index(link)] = link._replace(link_token=link.link_token + rng.choice([0, 100]))
            held[new] = {}
            established[new] = set()
            routing.add_link(new)
        elif snapshots and rng.random() < 0.4:
            snapshot(link, rng.sample(pool, rng.randint(0, 8)), ads and rng.random() < 0.5)
        else:
            messages = [wire.Sub(some, None), wire.Unsub(keys), wire.Adv(some[:1]), wire.Unadv(keys)]
            core.receive(link, rng.choice(messages[: 4 if ads else 2]))
        check()
        while core.timers and rng.random() < 0.7:
            one_slice()
    for _ in range(2000):
        if core.timers:
            one_slice()
    assert not core.timers, seed
    assert set(routing.table.by_hop()) <= set(links), seed
    for link in links:
        assert len(held[link]) <= limit + 1, seed
        expected = needed_on(link)
        if forwarding != "identity":
            expected = {one for one in expected if not any(dominates(other, one) for other in expected)}
        if len(expected - {WILDCARD}) < limit:
            assert set(held[link].values()) == (set(mergers(expected)) if forwarding == "merging" else expected), seed


def restrict(monkeypatch, budget=None, **entries):
    """Set the work budget of the test worlds' brokers, and the entries of some capacity limits."""
    monkeypatch.setattr(WorkQueue.__init__, "__defaults__", (budget,))
    for name, limit in entries.items():
        monkeypatch.setattr(capacity, name, getattr(capacity, name)._replace(entries=limit))


@pytest.mark.expensive_after(18)
@pytest.mark.extended_after(2)
@pytest.mark.parametrize("limit", [4, 4096])
@pytest.mark.parametrize("ads", [False, True])
@pytest.mark.parametrize("forwarding", ["identity", "covering", "merging"])
@pytest.mark.parametrize("seeds", [(0, 9), pytest.param(range(12), marks=pytest.mark.expensive)], ids=["few", "all"])
def test_deferred_work_loses_no_event_and_converges_to_the_oracle(forwarding, ads, limit, seeds, monkeypatch):
    for seed in seeds:
        restrict(monkeypatch, (15, 60, 300, None)[seed % 4], LINK_FILTERS=limit)
        monkeypatch.setattr(capacity, "PENDING_CHANGES", (2, 256, 256)[seed % 3])
        history(seed, forwarding, ads, limit, snapshots=seed >= 8)
        history(seed, forwarding, ads, limit, snapshots=seed >= 8, may_wait=True)


@pytest.mark.extended
@pytest.mark.parametrize("reconcile", ["timed", "informed", "path"])
@pytest.mark.expensive_after(1)
def test_reconcilers_converge_to_the_oracle_with_a_small_budget(reconcile, monkeypatch):
    restrict(monkeypatch, 20)
    for seed in range(30):
        histories.run(histories.drawn(Random(seed)), RECONCILERS[reconcile], "covering")


@pytest.mark.extended_after(3)
@pytest.mark.parametrize("limit", ["LINK_FILTERS", "ANNOUNCED_FILTERS", "TABLE_FILTERS"])
@pytest.mark.parametrize(("forwarding", "variant"), lease_oracle.ALGORITHMS[1:])
def test_leases_lose_no_event_at_a_limit(forwarding, variant, limit, monkeypatch):
    restrict(monkeypatch, 40, **{limit: 2})
    for seed in range(8):
        untouched_history(seed, faults=False, forwarding=forwarding, variant=variant, lease=1.6)


def chain_with_clients(budget=None, **config):
    """Return three brokers in a row, and the events that the client "c" of the first receives."""
    world = chain(3, make=partial(Broker, work_budget=budget), **config)
    received = []
    world.brokers[0].attach("c", received.append)
    world.brokers[2].attach("p", print)
    world.run(5)
    return world, received


def limits_reached(world):
    return {record["name"] for record in world.of_kind("limit_reached")}


@pytest.mark.extended_after(5)
@pytest.mark.parametrize("forwarding", ["identity", "covering"])
@pytest.mark.parametrize("strategy", ["subscription", "leased"])
@pytest.mark.parametrize(
    ("limit", "record"),
    [
        ("LINK_FILTERS", "wildcard_link_full"),
        ("ANNOUNCED_FILTERS", "wildcard_link_full"),
        ("TABLE_FILTERS", "wildcard_table_full"),
    ],
)
def test_the_wildcard_is_recorded_and_lasts_until_the_filters_fit(limit, record, strategy, forwarding, monkeypatch):
    restrict(monkeypatch, **{limit: 4})
    world, received = chain_with_clients(strategy=strategy, forwarding=forwarding, refresh=1.0, lease=3.0, diameter=2)
    filters = [world.brokers[0].subscribe("c", f"x = {x}") for x in range(8)]
    world.run(8)
    for x in range(9):
        world.brokers[2].publish("p", {"x": x})
    world.run(1)
    assert len(received) == 8
    assert limits_reached(world) == {record}
    for one in filters[:6]:
        world.brokers[0].unsubscribe("c", one)
    world.run(25)
    assert set(world.brokers[2].routing.table.distinct()) == set(filters[6:])


@pytest.mark.parametrize(("count", "wildcard"), [(10, False), (100, True)])
def test_flush_follows_deferred_subscriptions_and_only_a_long_wait_needs_the_wildcard(count, wildcard):
    world, _ = chain_with_clients(budget=100, forwarding="covering", reconcile="informed")
    near = world.brokers[0]
    far = world.brokers[2]
    held = set()
    far.core.link_handlers[wire.Flush] = lambda *_: held.update(far.routing.table.distinct())
    filters = {near.subscribe("c", f"x = {x}") for x in range(count)}
    near.core.reconciler.flush.forward(next(iter(near.routing.links)), (), None)
    world.run(20)
    assert WILDCARD in held if wildcard else held == filters
    assert ("wildcard_announcement_delay" in limits_reached(world)) == wildcard
    assert set(far.routing.table.distinct()) == filters


@pytest.mark.parametrize("strategy", ["subscription", "leased"])
def test_changes_wait_on_a_congested_channel_and_cancel_out(strategy, monkeypatch):
    monkeypatch.setattr(capacity, "CONTROL_HIGH_WATER", 200)
    world, _ = chain_with_clients(strategy=strategy)
    broker = world.brokers[0]
    (link,) = broker.routing.links
    before = broker.links.sent_position(link)
    for x in range(500):
        broker.unsubscribe("c", broker.subscribe("c", f"x = {x}"))
    last = broker.subscribe("c", "y = 1")
    world.run(1)
    assert broker.links.sent_position(link) - before < 30
    assert world.brokers[2].routing.table.distinct() == [last]
    assert limits_reached(world) == {"channel_flow_control"}
