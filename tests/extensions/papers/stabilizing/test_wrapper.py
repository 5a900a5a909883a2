"""The two-table wrapper (jaeger-self-managing-thesis, section 3.4): its bounds, its rules, and whole brokers."""

import random
from collections import Counter

import pytest

from roamcast.extensions.papers import wire
from roamcast.node.config import NodeConfig
from roamcast.node.core.base.interfaces import TreeStatus
from roamcast.node.core.routing.damage import Damage
from roamcast.node.filters import parse
from roamcast.node.schema import config, stabilization
from tests.node.support.radio_world import RadioWorld
from tests.node.support.reconcile import lease_oracle, wrapper_oracle
from tests.node.support.reconcile.lease_oracle import FAST, REFRESH, SLOW, VALUES
from tests.node.support.reconcile.wrapper_oracle import FORWARDINGS, SHAPES, World

ONE = parse("x = 1")
WIDE = parse("x > 0")
MS = 0.001


def chain(**keys):
    """Four brokers in a row below root 0. Every message takes the longest time."""
    world = World([0, 1, 2], random.Random(0), root=0, **keys)
    world.delay = lambda: SLOW
    return world


def until(world, time):
    world.run(time - world.time)


def renewing_at(time):
    """The phase of a client that starts at 0 s and renews at this time."""
    return -time / REFRESH % 1


def arrives(world, node):
    due = world.publish(node, 1)
    world.run(world.crossing + MS)
    return due and all(world.delivered[one] == 1 for one in due)


# ---- the bounds
@pytest.mark.parametrize(("advertisements", "bound", "least"), [("off", (61, "3.10"), 12), ("on", (122, "3.11"), 13)])
def test_the_bound_and_the_minimum_lease(advertisements, bound, least):
    values = config.defaults() | {"strategy": "wrapped", "advertisements": advertisements, "diameter": 4}
    assert stabilization.bound(values, 5) == bound
    ((key, found, remedy),) = NodeConfig(**values | {"lease": least}).conflicts()
    assert (key, remedy) == ("lease", f"use at least {least}.001")
    assert "before a table is rebuilt" in found
    assert not list(NodeConfig(**values | {"lease": least + MS}).conflicts())


def test_hierarchical_routing_with_advertisements_is_refused():
    ((key, _, _),) = NodeConfig(strategy="wrapped", hierarchical=True, advertisements="on").conflicts()
    assert key == "hierarchical"


def test_a_wrong_entry_can_last_until_the_bound_and_no_longer():
    world = chain()
    far = world.brokers[3]
    far.inject("ghost", ONE)
    until(world, world.bound - MS)
    assert far.routing.snapshot()
    until(world, world.bound + MS)
    assert not far.routing.snapshot()


@pytest.mark.parametrize("shorter", [0, 3 * MS])
def test_theorem_1_is_tight(shorter):
    """The farthest client renews just before SWITCH reaches it."""
    world = chain(lease=chain().config.lease - shorter)
    lease = world.config.lease
    world.brokers[3].subscribe("a", ONE, renewing_at(lease + world.crossing - MS))
    until(world, 2 * lease + MS)
    assert arrives(world, 0) != bool(shorter)


@pytest.mark.parametrize("enough", [False, True])
def test_advertisements_need_a_longer_lease_than_theorem_1(enough):
    """Root, subscriber and publisher are the tips of a star. The publisher renews just before a slow SWITCH reaches
    it, and the next SWITCH is fast."""
    keys = {} if enough else {"lease": chain(diameter=2).config.lease}
    world = World([0, 1, 1], random.Random(0), root=0, diameter=2, advertisements="on", **keys)
    lease = world.config.lease
    world.brokers[2].subscribe("a", ONE)
    world.advertise(world.brokers[3], ONE, renewing_at(lease + 2 * SLOW - MS))
    world.delay = lambda: FAST if world.time > 1.5 * lease and type(world.sent[-1][2]) is wire.Switch else SLOW
    until(world, 2 * lease + 2 * FAST + MS)
    assert arrives(world, 3) == enough


# ---- the rules
def test_an_unsubscription_leaves_the_route_of_a_client_that_has_not_renewed_yet():
    """The thesis applies the newer table's UNSUB to both tables, which would cut off client b."""
    world = chain()
    far = world.brokers[3]
    switched = world.config.lease + world.crossing
    far.subscribe("a", ONE, renewing_at(switched + MS))
    far.subscribe("b", ONE, renewing_at(switched - MS))
    until(world, switched + 2 * MS)
    far.unsubscribe("a", ONE)
    world.run(world.crossing + MS)
    assert arrives(world, 0)
    far.unsubscribe("b", ONE)
    world.run(world.crossing + MS)
    assert not any(broker.routing.snapshot() for broker in world.brokers)


def test_a_subscription_crosses_each_link_once_per_lease_however_often_it_is_renewed():
    world = chain(lease=5.0)
    world.brokers[3].subscribe("a", ONE)
    until(world, 14.9)
    assert Counter(message.name for _, _, message in world.sent) == {"FOR_TABLE": 3 * 3, "SWITCH": 2 * 3}


def test_a_message_for_a_discarded_table_does_not_enter_its_successor():
    """Lemma 1, which holds here for any lease."""
    world = chain()
    root = world.brokers[0]
    link = root.neighbors[1]
    until(world, world.config.lease + MS)
    old = wire.ForTable(root.routing.newer.tags[link], wire.Sub((ONE,), None))
    world.run(2 * world.config.lease)
    root.receive(link, old)
    assert root.drops == ["unknown_table"]
    assert not root.routing.snapshot()


@pytest.mark.parametrize("late", [0, 1])
def test_a_new_subscription_or_advertisement_meets_one_that_is_not_renewed_yet(late):
    world = chain(advertisements="on")
    phase = renewing_at(world.config.lease - MS)
    steps = [
        lambda: world.brokers[0].subscribe("a", ONE, phase),
        lambda: world.advertise(world.brokers[1], WIDE, phase),
    ]
    steps[1 - late]()
    until(world, world.config.lease + world.crossing)
    steps[late]()
    world.run(2 * SLOW + MS)
    assert arrives(world, 1)


def test_a_new_link_works_before_the_next_renewal():
    world = chain()
    world.brokers[3].subscribe("a", ONE, renewing_at(world.config.lease))
    until(world, world.config.lease + world.crossing + MS)
    world.cut(3)
    world.join(0, 3)
    world.run(SLOW + MS)
    assert arrives(world, 0)
    assert len(world.brokers[2].routing.newer.tags) == 1


def test_a_new_root_switches_one_lease_after_the_last_switch():
    world = chain()
    lease = world.config.lease
    world.brokers[1].routing.clock.set(0.5)
    until(world, lease + world.crossing + MS)
    world.set_root(1)
    until(world, 2.9 * lease)
    assert world.brokers[1].routing.newer.created_at == pytest.approx(2 * lease + SLOW)


def test_an_orphan_that_is_looking_for_a_parent_does_not_switch():
    world = chain()
    world.brokers[0].tree.status = lambda: TreeStatus(0, 0, None, repairing=True)
    world.run(2 * world.config.lease)
    assert not world.sent


def test_early_switches_keep_current_subscriptions():
    world = chain(advertisements="on")
    broker = world.brokers[3]
    for subscription in (ONE, WIDE):
        broker.subscribe("a", subscription)
        broker.routing.advertise(subscription)
    broker.unsubscribe("a", WIDE)
    broker.routing.unadvertise(WIDE.hash)
    for number in range(4):
        broker.receive(broker.neighbors[2], wire.Switch(10 + number))
        inner = broker.routing.older.inner
        assert dict(inner.table) == dict(inner.advertisements.table) == {ONE.hash: ONE}


@pytest.mark.parametrize(
    ("sender", "message", "reason"),
    [
        (2, wire.Switch(9), "bad_switch"),
        (0, wire.Switch(1), "bad_switch"),
        (0, wire.ForTable(1, wire.Adv((ONE,))), "misplaced"),
        (0, wire.ForTable(1, wire.Event(0, 1, 1, 0.0, 0, {"x": 1}, b"")), "misplaced"),
    ],
)
def test_bad_messages_are_counted_and_change_nothing(sender, message, reason):
    world = chain()
    broker = world.brokers[1]
    before = broker.routing.tables
    broker.receive(broker.neighbors[sender], message)
    assert broker.drops == [reason]
    assert broker.routing.tables == before
    assert not world.sent


# ---- any broker as the root
# All trees of two to five brokers.
TREES = [[0], [0, 1], [0, 1, 2], [0, 0, 0], [0, 1, 2, 3], [0, 0, 0, 0], [0, 0, 0, 1]]


@pytest.mark.extended
@pytest.mark.parametrize("shape", SHAPES, ids=str)
@pytest.mark.parametrize(
    "forwarding",
    ["identity", *(pytest.param(name, marks=pytest.mark.expensive) for name in FORWARDINGS if name != "identity")],
)
def test_every_tree_heals_with_every_broker_as_the_root(forwarding, shape):
    for parents, root in ((parents, root) for parents in TREES for root in range(len(parents) + 1)):
        world = World(parents, random.Random(root), root=root, forwarding=forwarding, **shape)
        for broker in world.brokers:
            broker.subscribe("a", parse(f"x = {broker.node}"))
            world.advertise(broker, parse("x in [0, 1, 2, 3, 4]"))
        world.run(world.config.lease + MS)
        assert [broker.node for broker in world.brokers if broker.routing.newer.created_at > 0] == [root], (
            "the root switches first"
        )
        for broker in world.brokers:
            broker.inject("ghost", WIDE)
            for what in ("tables", "clients", "flags", "clocks"):
                broker.routing.corrupt(Damage(what, world.rng, 1.0))
        world.run(world.bound + MS)
        due = [one for broker in world.brokers for x in VALUES for one in world.publish(broker.node, x)]
        world.assert_correct_for(world.config.lease)
        assert len(due) == len(world.brokers) ** 2, (parents, root)
        assert world.delivered == Counter(due), (parents, root)


# ---- random histories
@pytest.mark.seeds(6, extended=20, expensive=30)
@pytest.mark.parametrize("forwarding", FORWARDINGS)
def test_any_corruption_heals_within_the_bound(forwarding, seed):
    wrapper_oracle.history(seed, forwarding)


@pytest.mark.parametrize("forwarding", FORWARDINGS)
@pytest.mark.seeds(3, extended=9)
def test_an_untouched_subscription_gets_every_event_once_while_tables_switch(forwarding, seed):
    """Other subscriptions and advertisements come and go all the time."""
    world = lease_oracle.drawn(seed, World, forwarding=forwarding, **SHAPES[seed % len(SHAPES)])
    rng = world.rng
    due = []
    publisher, subscriber = rng.sample(world.brokers, 2)
    subscriber.subscribe("untouched", subscription := rng.choice(lease_oracle.FILTERS))
    world.advertise(publisher, parse("x in [0, 1, 2, 3, 4]"))
    world.run(2 * world.crossing + MS)
    while world.time < 4 * world.config.lease:
        if rng.random() < 0.3:
            world.happen([world.toggle_subscription])
        x = rng.choice([x for x in VALUES if subscription.matches({"x": x})])
        due += [one for one in world.publish(publisher.node, x) if one[2] == "untouched"]
        world.run(rng.uniform(0, 2 * SLOW))
    world.run(world.crossing + MS)
    assert due, seed
    assert set(due) <= world.delivered.keys(), seed
    assert set(world.delivered.values()) == {1}, seed
    crossings = Counter((to, one.sequence) for _, to, one in world.sent if type(one) is wire.Event)
    assert set(crossings.values()) == {1}, seed


# ---- whole brokers on the MAODV tree
class Radio(RadioWorld):
    """A row of four; broker 1 publishes and broker 3 subscribes."""

    def __init__(self, **keys):
        keys = {"strategy": "wrapped", "lease": 3.0, "refresh": 2.0, "hop_delay_max": 0.1, **keys}
        super().__init__(4, **keys)
        self.bound = stabilization.bound(config.defaults() | keys, 4).seconds
        self.received = []
        self.link(0, 1, 2, 3)
        for broker in self.brokers.values():
            broker.attach("c", lambda event: self.received.append(event.attributes["x"]))
        self.brokers[1].advertise("c", WIDE)
        self.brokers[3].subscribe("c", WIDE)
        self.run(8)

    def delivers_all(self, seconds):
        self.received.clear()
        numbers = list(range(1, 4 * seconds))
        for x in numbers:
            self.brokers[1].publish("c", {"x": x})
            self.run(0.25)
        return sorted(self.received) == numbers


@pytest.mark.parametrize(("forwarding", "shape"), list(zip(("simple", "merging", "identity"), SHAPES)))
def test_brokers_heal_after_corruption_and_the_loss_of_the_root(forwarding, shape):
    world = Radio(forwarding=forwarding, backfill_window=0.0, **shape)
    assert world.delivers_all(4)
    assert world.leaders() == {0}
    world.crash(0)
    world.run(5)
    assert len(world.leaders() - {0}) == 1
    for node, broker in world.brokers.items():
        for what in ("tables", "flags", "clocks"):
            assert broker.routing.corrupt(Damage(what, random.Random(node), 1.0))
    world.run(world.bound)
    assert world.delivers_all(4)
    for broker in world.brokers.values():
        assert [one for own in broker.routing.snapshot().values() for one in own.values()] == [WIDE]


def test_events_published_during_a_repair_are_backfilled():
    world = Radio()
    world.link(0, 3)
    world.run(3)
    world.unlink(2, 3)
    assert world.delivers_all(4)
    assert world.of_kind("backfilled")


def test_tables_heal_after_a_flood_of_switches():
    world = Radio()
    root = world.brokers[0]
    for tag in range(2, 150):
        root.links.send(list(root.routing.links), wire.Switch(tag))
    world.records.clear()
    world.run(2)
    world.run(world.bound)
    assert world.delivers_all(2)


def test_a_restored_entry_stays_in_its_table_and_only_a_new_one_enters_the_newer():
    world = chain()
    routing = world.brokers[0].routing
    kept, dropped, recent, added = (parse(f"x = {number}") for number in range(4))
    routing.subscribe_all("a", [kept, dropped])
    until(world, world.config.lease + MS)
    routing.subscribe_all("a", [recent])
    assert set(routing.snapshot()["a"].values()) == {kept, dropped, recent}
    routing.restore("a", {one.hash: one for one in (kept, recent, added)})
    assert [set(table.inner.snapshot()["a"].values()) for table in routing.tables] == [{kept}, {recent, added}]


@pytest.mark.parametrize(("share", "changes"), [(0.0, 0), (1.0, 2 * 2 + 1)])
def test_corrupt_flags_are_the_tags_of_both_tables_on_each_link_and_the_order_of_the_tables(share, changes):
    routing = chain().brokers[1].routing
    older, newer = routing.tables
    assert routing.corrupt(Damage("flags", random.Random(1), share)) == changes
    assert routing.tables == ((newer, older) if changes else (older, newer))
    assert len({*older.tags.values(), *newer.tags.values()}) == (4 if changes else 2)
