"""Leased routing against jaeger-self-managing-thesis, sections 3.2 and 3.3: each equation, rule and guarantee."""

import random
from collections import Counter

import pytest

from roamcast.extensions.papers.stabilizing.renewals import Renewals
from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.core.base import capacity
from roamcast.node.core.routing.damage import Damage
from roamcast.node.filters import parse
from roamcast.node.schema import stabilization
from roamcast.node.schema.stabilization import Timing
from roamcast.node.util.workqueue import SLICE_INTERVAL
from tests.node.support.reconcile import lease_oracle
from tests.node.support.reconcile.lease_histories import ONE, untouched_history
from tests.node.support.reconcile.lease_oracle import ALGORITHMS, EPSILON, FAST, REFRESH, SLOW, World

TWO = parse("x = 2")
WIDE = parse("x > 0")
TIMES = Timing(lease=100, refresh=30, diameter=4, hop_delay_min=0.5, hop_delay_max=2)
each_algorithm = pytest.mark.parametrize(("forwarding", "variant"), ALGORITHMS)
with_variants = pytest.mark.parametrize("forwarding", ["covering", "merging"])


def chain(brokers, seed=0, **config):
    return World(range(brokers - 1), random.Random(seed), **config)


def subscriptions_sent(world, to):
    """How often each filter was sent to this broker."""
    messages = [getattr(message, "message", message) for _, node, message in world.sent if node == to]
    return Counter(one for message in messages if type(message) is wire.Sub for one in message.filters)


def lost_events(world, publisher, seconds):
    due = set()
    for _ in range(round(seconds / 0.1)):
        due |= world.publish(publisher, 1)
        world.run(0.1)
    world.run(world.crossing)
    return len(due - world.delivered.keys())


# ---- the equations
def test_the_equations_match_hand_computed_values():
    assert stabilization.general_bound(TIMES) == (238, "3.1")
    assert stabilization.renewal_gap(TIMES) == (36, "3.3")
    assert [stabilization.leased_bound(TIMES, *algorithm) for algorithm in ALGORITHMS] == [
        (200, "3.2"),
        (208, "3.4"),
        (208, "3.5"),
        (208, "3.6"),
        (238, "3.7"),
        (208, "3.8"),
        (238, "3.9"),
    ]
    assert stabilization.leased_bound(TIMES._replace(diameter=150), "flooding") == (300, "3.2")
    assert stabilization.leased_bound(TIMES, "identity", variant=2) == (208, "3.5")


@pytest.mark.parametrize(("refresh", "lease", "stated"), [(60, 60.2, 120.6), (600, 600.2, 1200.6)])
def test_table_3_1(refresh, lease, stated):
    times = Timing(lease, refresh, 8, 0.025, 0.025)
    assert stabilization.leased_bound(times, "identity").seconds == pytest.approx(stated)
    assert not list(NodeConfig(strategy="leased", **times._asdict()).conflicts())


def test_a_short_lease_is_refused_and_the_error_gives_the_minimum():
    def remedies(lease, **more):
        config = NodeConfig(strategy="leased", **TIMES._replace(lease=lease)._asdict(), **more)
        return [remedy for _, _, remedy in config.conflicts()]

    assert remedies(36) == remedies(30) == ["use at least 36.001"]
    assert remedies(36.001) == remedies(30, forwarding="flooding") == []


@pytest.mark.parametrize("margin", [0.002, -0.002])
def test_equation_3_3_is_tight(margin):
    """Figure 3.1: the subscription has the minimum delay, and its renewal the maximum."""
    lease = REFRESH + 3 * (SLOW - FAST) + margin
    world = chain(4, lease=lease)
    world.brokers[3].routing.clock.set(1 - (3 * FAST + 0.001) / lease)
    world.delay = lambda: FAST if world.time < REFRESH else SLOW
    world.brokers[0].subscribe("a", ONE, phase=0)
    world.run(REFRESH + 3 * SLOW - EPSILON)
    assert len(world.brokers[3].routing.table) == (margin > 0)


@each_algorithm
def test_healing_can_take_two_leases_plus_one_network_traversal(forwarding, variant):
    world = chain(4, forwarding=forwarding, variant=variant)
    world.delay = lambda: SLOW
    for broker in world.brokers:  # each clock wraps just before the wrong entry arrives
        broker.routing.clock.set(-(broker.node * SLOW - EPSILON) / world.config.lease)
    world.brokers[0].routing.subscribe("crashed", ONE)
    world.run(2 * world.config.lease + (0 if forwarding == "flooding" else 3 * SLOW) - 0.001)
    assert any(len(broker.routing.table) for broker in world.brokers)
    world.run(world.bound - world.time)
    world.assert_correct_for(1)


def test_a_table_full_of_wrong_entries_loses_no_event_and_heals(monkeypatch):
    monkeypatch.setattr(capacity, "TABLE_ENTRIES", 20)
    world = chain(2)
    near, far = world.brokers
    far.receive(far.neighbors[0], wire.Sub(tuple(parse(f"y = {number}") for number in range(30)), None))
    assert len(far.routing.table) == 20 + 1
    assert [kind for kind, _ in far.records] == ["link_gained", "limit_reached"]
    near.subscribe("a", ONE, phase=0)
    assert not lost_events(world, 1, 2 * world.bound)  # the wrong entries expire, and then the wildcard
    world.assert_correct_for(3)


# ---- the rules
@pytest.mark.parametrize("value", [0, 0.999, -7.5, 1e12])
def test_an_entry_lasts_one_to_two_leases_for_any_clock_value(value):
    world = chain(1)
    routing = world.brokers[0].routing
    routing.clock.set(value)
    routing.subscribe("crashed", ONE)
    world.run(world.config.lease)
    assert len(routing.table) == 1
    world.run(world.config.lease)
    assert len(routing.table) == 0


def test_corruption_affects_flags_and_clocks():
    world = chain(1)
    routing = world.brokers[0].routing
    routing.clock.set(0)
    routing.subscribe("a", ONE)
    assert [routing.corrupt(Damage(what, random.Random(0), 1.0)) for what in ("flags", "clocks")] == [1, 2]
    world.run(world.config.lease / 2)
    assert not len(routing.table)


def test_algorithm_1():
    """The first subscription goes to all other neighbors, the second to the first, the third nowhere."""
    world = World([0, 0, 0], random.Random(0))
    hub = world.brokers[0]
    for sender, receivers in ((1, [2, 3]), (2, [1]), (3, [])):
        world.sent.clear()
        hub.receive(hub.neighbors[sender], wire.Sub((ONE,), None))
        assert [node for _, node, _ in world.sent] == receivers


@pytest.mark.parametrize(("forwarding", "per_period"), [("flooding", 0), ("identity", 1), ("simple", 5)])
def test_renewals_per_refresh_period(forwarding, per_period):
    world = chain(2, forwarding=forwarding)
    for client in "abcde":
        world.brokers[0].subscribe(client, ONE)
    world.run(2)
    world.sent.clear()
    world.run(20 * REFRESH)
    assert subscriptions_sent(world, 1)[ONE] == 20 * per_period


def test_the_published_rule_loses_events_without_any_fault():
    class AsPrinted(Renewals):
        def renewed(self, subscription, since):
            if sum((hop, key) not in self._leases.stale for hop, key in self._leases.entries()) == 1:  # i = 0
                self._announced.to_repeat[subscription.hash] = subscription

    def lost(rule, seed):
        world = chain(2, seed)
        broker = world.brokers[0]
        link = broker.neighbors[1]
        routing = broker.routing
        routing.renewals[link] = rule(broker, link, routing.links[link], routing.leases)
        broker.subscribe("a", ONE, phase=0)
        broker.subscribe("b", ONE, phase=0.5)
        world.run(SLOW)
        return lost_events(world, 1, 25)

    assert any(lost(AsPrinted, seed) for seed in range(5))
    assert not any(lost(Renewals, seed) for seed in range(5))


@pytest.mark.parametrize(("forwarding", "recent"), [("identity", ONE), ("covering", WIDE)])
def test_backfill_passes_a_broker_that_has_just_subscribed(forwarding, recent):
    world = chain(3, forwarding=forwarding, variant=2, backfill_window=10.0)
    world.run(1)
    world.cut(2)
    world.brokers[2].subscribe("a", ONE)
    (due,) = world.publish(0, 1)
    world.run(1)
    world.brokers[1].subscribe("a", recent)
    world.join(1, 2)
    world.run(1)
    assert world.delivered[due] == 1


def test_a_former_parent_loses_its_entries_before_their_leases_end():
    world = chain(2, hierarchical=True)
    parent, child = world.brokers
    child.subscribe("a", ONE)
    world.run(1)
    assert len(parent.routing.table) == 1
    child.tree.parent = None
    child.core.tree_changed()
    world.run(SLOW + EPSILON)
    assert not len(parent.routing.table)


def test_messages_of_a_lost_link_are_counted_and_change_nothing():
    world = chain(2)
    broker = world.brokers[0]
    link = world.brokers[0].neighbors[1]
    world.cut(1)
    broker.receive(link, wire.Sub((ONE,), None))
    broker.receive(link, wire.Unsub((ONE.hash,)))
    assert broker.drops == ["dead_link"] * 2
    assert not len(broker.routing.table)


@pytest.mark.parametrize("forwarding", ["simple", "identity", "covering"])
def test_changes_leave_as_soon_as_the_channel_has_room_after_each_congestion(monkeypatch, forwarding):
    congested = set()
    monkeypatch.setattr(lease_oracle.Broker, "accepts_control", lambda self, link: link not in congested)
    world = chain(2, forwarding=forwarding, refresh=1000)  # so that no round sends the changes
    near, far = world.brokers
    near.routing.rounds.set(0)
    for entries, subscription in enumerate((ONE, TWO)):
        congested.add(near.neighbors[1])
        near.routing.subscribe("a", subscription)
        world.run(1)
        assert len(far.routing.table) == entries
        congested.clear()
        world.run(SLICE_INTERVAL + SLOW + EPSILON)
        assert len(far.routing.table) == entries + 1


# ---- the variants
@with_variants
def test_variant_2_sends_fewer_renewals(forwarding):
    def sent(variant):
        world = chain(2, forwarding=forwarding, variant=variant)
        world.brokers[0].subscribe("a", WIDE if forwarding == "covering" else TWO, phase=0)
        world.brokers[0].subscribe("b", ONE, phase=0.5)
        world.run(2)
        world.sent.clear()
        world.run(40 * REFRESH)
        return subscriptions_sent(world, 1)

    assert list(sent(2).values()) == [40]
    assert 0 < sent(1)[ONE] < 40 < sent(1).total()


@with_variants
@pytest.mark.parametrize("variant", [1, 2])
def test_a_wrong_cover_silences_an_intact_subscription_only_in_variant_2(forwarding, variant):
    world = chain(2, forwarding=forwarding, variant=variant)
    near, far = world.brokers
    near.subscribe("a", ONE, phase=0)
    world.run(SLOW)
    near.routing.clock.set(0)
    near.routing.rounds.set(0.9)
    far.routing.clock.set(0.7)
    near.inject("ghost", WIDE if forwarding == "covering" else parse("x in [1, 2]"))
    assert bool(lost_events(world, 1, world.bound)) == (variant == 2)
    assert not lost_events(world, 1, 3)


def test_a_merger_is_not_withdrawn_before_the_corrupt_entry_that_covers_it_is_announced():
    world = chain(2, forwarding="merging", variant=1)
    near, far = world.brokers
    merger = parse("x in [1, 2]")
    for subscription in (ONE, TWO):
        near.subscribe("a", subscription, phase=0.5)
    world.run(1.6 * REFRESH)

    def entries():
        return set(far.routing.table.filters_of(far.neighbors[0]).values())

    def check(broker):
        assert entries() & {merger, WIDE}

    near.inject("ghost", WIDE)
    near.routing.rounds.set(0.99)  # the round comes before the next renewal
    world.run(2 * SLOW, check)
    assert merger not in entries()


# ---- random histories


@each_algorithm
@pytest.mark.seeds(4, extended=20)
def test_an_untouched_subscription_misses_nothing(forwarding, variant, seed):
    """Variant 1 promises this during a repair, variant 2 only without faults."""
    untouched_history(seed, faults=variant == 1, forwarding=forwarding, variant=variant)


@each_algorithm
@pytest.mark.seeds(4, extended=20)
def test_without_faults_changes_do_not_wait_for_lease_expiry(forwarding, variant, seed):
    world = lease_oracle.drawn(seed, forwarding=forwarding, variant=variant)
    for _ in range(8):
        world.happen([world.toggle_subscription, world.toggle_subscription, world.exchange_link])
        world.run(world.crossing + EPSILON)
        world.assert_correct_for(2 * world.rng.random())


@pytest.mark.seeds(6, extended=20, expensive=100)
@each_algorithm
def test_any_damage_heals_within_the_bound(forwarding, variant, seed):
    lease_oracle.history(seed, forwarding=forwarding, variant=variant)


@pytest.mark.parametrize(("field", "factor"), [("lease", 0.5), ("diameter", 0)])
def test_the_oracle_detects_a_bound_that_lacks_a_term(field, factor):
    class ShortBound(World):
        def __init__(self, parents, rng, **config):
            super().__init__(parents, rng, **config)
            times = Timing(self.config.lease, REFRESH, len(parents), FAST, SLOW)
            wrong = times._replace(**{field: getattr(times, field) * factor})
            self.bound = stabilization.leased_bound(wrong, "identity").seconds

    with pytest.raises(AssertionError):
        for seed in range(2000):
            lease_oracle.history(seed, ShortBound)


@pytest.mark.extended_after(1)
@pytest.mark.parametrize("wrong", [["x in [1, 2, 3, 4]"], ["x in [1, 2]", "x in [3, 4]"]])
def test_a_merger_outlives_the_wrong_entries_that_stood_in_for_its_constituents(wrong):
    for seed in range(60):
        world = chain(2, seed, forwarding="merging")
        for x in (1, 2, 3, 4):
            world.brokers[1].subscribe("a", parse(f"x = {x}"))
        world.run(2 * REFRESH)
        for text in wrong:
            world.brokers[1].inject("ghost", parse(text))
        world.run(world.bound + EPSILON)
        world.assert_correct_for(world.config.lease)
