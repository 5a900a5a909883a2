"""The colored tree and its routing (jaeger-self-managing-thesis, section 4.5): in the overlay, then over radio."""

from functools import partial
from itertools import pairwise

import pytest

from roamcast import topologies
from roamcast.extensions.papers import wire
from roamcast.extensions.papers.colored_tree.proposals import MAX_EXCHANGES
from roamcast.extensions.papers.experiments.thesis import layered
from roamcast.extensions.papers.experiments.thesis.colored_overlay import CLIENT, CURRENT, NEW, Overlay
from roamcast.extensions.papers.experiments.thesis.layered import (
    FILTERS,
    LONGEST,
    SHORTEST,
    bound,
    config,
    settled,
)
from roamcast.extensions.papers.stabilizing.colored import OrderingQueue
from roamcast.node.config import NodeConfig
from roamcast.node.layers.faults import Injection
from roamcast.node.types import LinkId, Peer, tree_path
from tests.node.support.lone_node import LoneNode
from tests.node.support.radio_world import RadioWorld


def chain(brokers, **others):
    """Return the chain 0 - 1 - 2 - ... with maximum hop delays, just after a RECOLOR has reached every broker."""
    world = Overlay(brokers, config(brokers, **{"max_children": 1, "hop_delay_min": LONGEST} | others), 1)
    world.run(4 * world.config.lease + brokers * LONGEST)
    assert world.path(0, brokers - 1) == tuple(range(brokers))
    assert world.flaw() is None
    world.dropped.clear()
    return world


def parent_link(world, node):
    return world.brokers[node].tree.new.parent


# ---- healing
def test_the_bound_matches_the_thesis():
    assert bound(config(11, lease=5.0)) == pytest.approx(4 * 5 + 10 * (2 * LONGEST - SHORTEST))


def test_a_wrong_entry_in_the_new_table_lasts_three_periods():
    world = chain(3)
    world.brokers[2].routing.new.inner.restore(parent_link(world, 2), {FILTERS[0].hash: FILTERS[0]})
    assert 2.8 <= layered.healing_time(world) / world.config.lease <= 3


def test_a_recolor_does_not_loop_forever():
    """In the published algorithm, it would keep resetting the timers in a cycle, so those brokers would never
    rejoin.
    """
    world = chain(4)
    one = world.brokers[1].tree
    three = world.brokers[3].tree
    ring = LinkId(1, 3, 7)
    for own, below in zip(one.layers, three.layers):
        own.parent = ring
        below.children.add(ring)
    for tree in (one, three):
        tree.corrupt_pointers(world.draw, 0.0)
    world.send(3, ring, wire.Recolor(0, 1, ()))
    assert 0 < layered.healing_time(world) <= bound(world.config)


def test_corrupt_colors_and_a_corrupt_parent_of_the_root_heal_without_a_join():
    world = chain(3)
    world.brokers[1].tree.color = (world.root.tree.color + 1) % 3
    world.root.tree.new.parent = LinkId(0, 2, 7)
    assert 0 < layered.healing_time(world) <= bound(world.config)
    assert not world.lost["no_leader"]


def with_a_silent_child():
    world = chain(3)
    world.root.tree.new.children.add(LinkId(0, 2, 7))
    world.run(world.config.lease)
    assert world.root.tree.unacknowledged == {LinkId(0, 2, 7)}
    return world


def test_a_child_that_does_not_answer_is_dropped_at_the_next_recolor():
    world = with_a_silent_child()
    world.run(world.config.lease)
    assert LinkId(0, 2, 7) not in world.root.routing.links


def test_an_unresponsive_child_does_not_occupy_a_slot():
    world = with_a_silent_child()
    world.brokers[1].tree.set_timer(0.0)
    world.run(1.5 * LONGEST)
    assert sorted(link.high for link in world.root.tree.new.children) == [1, 2]


# ---- joining
@pytest.mark.parametrize("max_children", [1, 2, 4])
def test_joins_respect_the_degree_limit_and_no_timer_expires(max_children):
    world = settled(12, config(12, max_children=max_children), max_children)
    world.run(3 * world.config.lease)
    assert world.flaw() is None
    assert not world.lost
    assert not world.dropped
    assert max(len(broker.tree.new.children) for broker in world.brokers) == max_children


def test_no_broker_joins_beyond_the_configured_height():
    world = settled(5, config(3, max_children=1), 1)
    assert sorted(broker.tree.depth for broker in world.brokers if broker.tree.new.parent) == [1, 2]
    world.send_directly(4, next(one.local.node for one in world.brokers if one.tree.depth == 2), wire.AskPlace(7))
    world.run(LONGEST)
    assert world.sent["PLACED"] == 2


def test_a_broker_that_joins_again_is_served_before_the_next_recolor():
    world = chain(3)
    world.brokers[2].subscribe(FILTERS[0])
    world.brokers[2].subscribe(FILTERS[1])
    world.brokers[2].unsubscribe(FILTERS[1])
    world.brokers[2].tree.set_timer(0.0)
    recolors = world.sent["RECOLOR"]
    world.run(7 * LONGEST)
    assert world.flaw() is None
    assert world.sent["RECOLOR"] == recolors


def test_a_broker_that_joins_takes_over_its_place_and_orders_its_events_if_an_exchange_is_announced():
    world = chain(4, order="causal", lease=10.0)
    world.root.subscribe(FILTERS[0])
    got = []
    world.delivered = lambda node, event: got.append(event.sequence)
    leaf = world.brokers[3]
    for number, cycle in enumerate([(), (2, 1, 0), ()]):
        if cycle:
            world.brokers[2].tree.exchange(cycle, 0)
        world.run(world.config.lease)
        leaf.tree.color, leaf.tree.depth = (leaf.tree.color + 1) % 3, 0
        leaf.tree.set_timer(0.0)
        world.run(20 * LONGEST)
        parent = world.brokers[leaf.tree.status().parent].tree
        assert (leaf.tree.color, leaf.tree.depth) == (parent.color, parent.depth + 1)
        color = leaf.tree.color
        while leaf.tree.color == color:
            world.run(LONGEST / 2)
        assert leaf.tree.coloring().exchanged == bool(cycle)
        leaf.routing.publish(wire.Event(3, 1, number, 0.0, 0, {"x": 0}, b""))
        world.run(3.1 * LONGEST)
        assert (number in got) == (not cycle)
    assert got == [0, 1, 2]


def test_descendants_of_a_departing_broker_rejoin_without_a_timeout():
    world = chain(3, lease=10.0)
    world.brokers[1].tree.set_timer(0.0)
    world.run(15 * LONGEST)
    assert world.flaw() is None


def test_cyclic_pointers_are_not_followed_forever():
    world = chain(4)
    world.brokers[3].tree.set_timer(0.0)
    world.run(0.001)
    places = world.brokers[3].tree.joiner
    asked = []
    for _ in range(4):
        asked.append(places.asked.other_end(3))
        places.pointer_received(Peer(asked[-1], 1), wire.Pointer(places.asked.link_token, 1))
        if places.asked is None:
            break
    assert asked == [0, 1, 1]


# ---- exchanges
def test_one_recolor_announces_an_exchange_and_the_next_activates_it():
    """Figure 4.19."""
    world = chain(3)
    outcomes = []
    world.brokers[2].tree.exchange((2, 1, 0), 0, outcomes.append)
    world.run(world.config.lease)
    assert outcomes == ["exchanged"]
    assert [world.parents(age)[2].other_end(2) for age in (CURRENT, NEW)] == [1, 0]
    world.run(world.config.lease)
    assert world.parents(CURRENT)[2].other_end(2) == 0


@pytest.mark.parametrize("printed", [False, True])
def test_the_published_timeout_expires_when_an_exchange_moves_a_broker_down(printed):
    world = chain(3)
    for broker in world.brokers if printed else ():
        broker.tree.recolor_timeout = world.config.lease + 2 * (LONGEST - LONGEST) + 0.001  # (4.1)
    world.brokers[2].tree.exchange((2, 1, 0), 1)  # 0 - 2 - 1
    world.run(3 * world.config.lease)
    assert bool(world.lost["no_leader"]) == printed


def test_a_subscription_may_cross_the_new_link_before_the_far_end_is_recolored():
    world = chain(5)
    world.root.tree.exchange((0, 1, 2, 3, 4), 3)
    world.run(2 * world.config.lease)  # Move 4 from parent 0 back to 3. RECOLOR reaches 4 well before 3.
    world.brokers[4].tree.exchange((4, 0, 1, 2, 3), 0)
    while world.brokers[4].tree.new.parent.other_end(4) == 0:
        world.run(0.001)
    world.brokers[4].subscribe(FILTERS[0])
    world.run(2 * world.config.lease)
    assert not world.dropped
    assert world.flaw() is None


@pytest.mark.parametrize("order", ["fifo", "causal"])
def test_events_wait_only_after_an_exchange_and_not_beyond_the_limit(order):
    world = chain(3, order=order, channel_queue=4096)
    got = []
    world.delivered = lambda node, event: got.append(event.sequence)
    world.brokers[2].subscribe(FILTERS[0])
    world.run(world.config.lease - 2.5 * LONGEST)

    def publish(numbers):
        for number in numbers:
            world.root.routing.publish(wire.Event(0, 1, number, 0.0, 0, {"x": 0}, b""))
        world.run(2.5 * LONGEST)

    publish([0])
    world.root.tree.exchange((0, 1, 2), 1)
    assert got == [0]
    world.run(2 * world.config.lease - 2.9 * LONGEST)
    publish([1])
    assert got == [0]
    publish(range(2, 30))
    assert got == list(range(30))
    assert world.records["limit_reached"] == 1


def test_the_wait_at_a_new_link_allows_for_publishers_that_are_recolored_much_later():
    world = chain(6, order="fifo")
    got = []
    world.delivered = lambda node, event: got.append(event.sequence)
    world.root.subscribe(FILTERS[0])
    world.brokers[2].tree.exchange((2, 1, 0), 0)
    for number in range(200):
        world.brokers[5].routing.publish(wire.Event(5, 1, number, 0.0, 0, {"x": 0}, b""))
        world.run(LONGEST / 3)
    assert got[-150:] == list(range(got[-1] - 149, got[-1] + 1))
    assert world.lost == {"recolored": 2}


def test_a_subscription_takes_effect_at_once_and_the_old_table_originates_no_message():
    world = chain(2)
    world.root.subscribe(FILTERS[0])
    world.run(1.5 * LONGEST)
    assert world.flaw() is None
    world.run(2 * world.config.lease)
    world.root.subscribe(FILTERS[0])
    world.sent.clear()
    world.root.unsubscribe(FILTERS[0])
    assert world.sent == {"FOR_TABLE": 2}


def test_a_subscription_that_crosses_recolor_keeps_its_color():
    """Brokers that RECOLOR has not reached yet still publish in that color."""
    world = chain(3)
    world.run(world.config.lease - 2.5 * LONGEST)  # RECOLOR is on its way to broker 1
    world.brokers[2].subscribe(FILTERS[0])
    world.run(2.1 * LONGEST)
    assert all(table.inner.snapshot() for table in (world.root.routing.old, world.root.routing.current))


# ---- bad input
@pytest.mark.parametrize(
    ("cycle", "old", "outcome"),
    [
        ((1, 2), 0, "no_cycle"),
        ((), 0, "no_cycle"),
        ((2, 1, 0), 0, "no_cycle"),
        ((1, 3, 2), 0, "no_cycle"),
        ((1, 2, 1), 0, "no_cycle"),
        ((1, 2, 3), 2, "no_cycle"),
        ((1, 2, 3), -1, "no_cycle"),
        ((1, 2, 9), 0, "unreachable"),
        ((1, 2, 0), 0, "refused"),
    ],
)
def test_an_invalid_cycle_changes_nothing(cycle, old, outcome):
    world = chain(4)
    outcomes = []
    before = world.parents(NEW)
    world.brokers[1].tree.exchange(cycle, old, outcomes.append)
    world.run(3 * world.config.lease)
    assert outcomes == [outcome]
    assert world.parents(CURRENT) == before
    assert not world.lost


EVENT = wire.Event(3, 1, 1, 0.0, 0, {"x": 0}, b"")
FORGED = {  # at broker 1 of a chain: sender, message as a function of the new color, drop reason
    "RECOLOR from the child": (2, lambda color: wire.Recolor(0, 1, ()), "bad_recolor"),
    "a fourth color": (0, lambda color: wire.Recolor(3, 1, ()), "bad_recolor"),
    "too deep": (0, lambda color: wire.Recolor(0, 4, ()), "bad_recolor"),
    "an answer to nothing": (2, lambda color: wire.Recolored(), "bad_recolor"),
    "a place not asked for": (2, lambda color: wire.Placed(0, 1, False), "bad_place"),
    "a pointer not asked for": (2, lambda color: wire.Pointer(0, 3), "bad_place"),
    "a cycle of others": (2, lambda color: wire.Propose(color, (3, 1, 0), 0, 7, True), "no_exchange"),
    "a late proposal": (2, lambda color: wire.Propose((color + 2) % 3, (2, 1, 0), 0, 7, True), "no_exchange"),
    "PROPOSED from above": (0, lambda color: wire.Proposed(color, 7, True, 0), "no_exchange"),
    "a late PROPOSED": (2, lambda color: wire.Proposed((color + 2) % 3, 7, True, 0), "no_exchange"),
    "a circling PROPOSED": (2, lambda color: wire.Proposed(color, 7, True, 4), "no_exchange"),
    "a fourth table": (2, lambda color: wire.ForTable(3, wire.Sub((FILTERS[1],), None)), "unknown_table"),
    "an event as control": (2, lambda color: wire.ForTable(color, EVENT), "misplaced"),
    "an event of no color": (2, lambda color: wire.InColor(3, EVENT), "unknown_table"),
    "control as an event": (2, lambda color: wire.InColor(color, wire.Recolored()), "misplaced"),
}


@pytest.mark.parametrize("name", FORGED)
def test_a_forged_message_is_counted_and_has_no_effect(name):
    world = chain(4)
    (sender, make, reason) = FORGED[name]
    world.brokers[1].subscribe(FILTERS[0])
    world.delivered = lambda node, event: pytest.fail("delivered")
    before = world.parents(NEW)
    message = make(world.root.tree.color)
    if isinstance(message, wire.Pointer):
        world.send_directly(sender, 1, message)
    else:
        world.send(sender, parent_link(world, max(sender, 1)), message)
    world.run(3 * LONGEST)
    assert layered.healing_time(world, 3) == 0
    assert world.parents(NEW) == before
    assert world.dropped == {reason: 1}


def test_exchanges_that_nobody_proposed_are_limited_and_change_nothing():
    world = chain(3)
    before = world.parents(NEW)
    for link_token in range(MAX_EXCHANGES + 5):
        world.send(1, parent_link(world, 1), wire.Proposed(world.root.tree.color, link_token, True, 0))
    assert layered.healing_time(world, 3) == 0
    assert world.parents(NEW) == before
    assert world.dropped == {"no_exchange": 5}
    assert not world.root.tree.proposals.ready


def test_early_messages_are_limited(monkeypatch):
    monkeypatch.setattr("roamcast.extensions.papers.stabilizing.colored.EARLY_CONTROL_BYTES", 100)
    world = chain(3)
    world.brokers[2].tree.exchange((2, 1, 0), 0)
    world.run(3 * LONGEST)
    for _ in range(100):
        world.root.receive(world.root.tree.proposals.role.towards_new, wire.ForTable(0, wire.Unsub(())))
    assert 0 < len(world.root.routing._early) < 30
    assert world.records["limit_reached"] == 1
    world.run(world.config.lease)
    assert (world.root.routing._early, world.root.routing._early_bytes) == ([], 0)


def test_an_event_is_delivered_once_however_often_it_arrives():
    world = chain(2)
    got = []
    world.delivered = lambda node, event: got.append(node)
    world.root.subscribe(FILTERS[0])
    for color in range(3):
        world.root.receive(parent_link(world, 1), wire.InColor((world.root.tree.color - color) % 3, EVENT))
    world.root.routing.publish(EVENT)
    assert got == [0]
    assert world.records["duplicate"] == 2


COLORED = {"tree": "colored", "strategy": "colored", "diameter": 5, "lease": 2.0, "refresh": 0.5, "hop_delay_max": 0.1}


@pytest.mark.parametrize(
    ("node", "others", "message"),
    [
        ({"tree": "maodv"}, {}, 'which has no colors; use node.tree = "colored"'),
        ({"strategy": "leased"}, {}, 'which does not route by color; use node.strategy = "colored"'),
        ({"diameter": 0}, {}, "whose timers depend on it; give the number of brokers minus one"),
        ({"lease": 1.5}, {}, "(equation 4.2); use at least 1.501"),
        ({"root": 6}, {}, "node.root: found 6, which runs no broker"),
        ({"recovery": "push"}, {}, "node.recovery"),
        ({"advertisements": "on"}, {}, "node.advertisements"),
        ({"optimize": "mst"}, {}, "node.optimize"),
        ({}, {"workload": {"roam": [3]}}, "a handoff needs one tree"),
    ],
)
def test_invalid_settings_are_rejected(node, others, message):
    scenario = {"hosts": {"count": 6}, "mobility": {"model": "random_waypoint", "area": [300, 300]}}
    scenario["run"] = {"duration": 60}
    topologies.build(scenario | {"node": COLORED})
    with pytest.raises(topologies.ScenarioError) as refused:
        topologies.build(scenario | {"node": COLORED | node} | others)
    assert message in str(refused.value)


def test_the_colored_tree_is_not_suggested_for_other_strategies():
    ((_, _, remedy),) = NodeConfig(tree="none").conflicts()
    assert "colored" not in remedy


# ---- whole brokers over radio
class Ring(RadioWorld):
    """Six brokers in a ring, each subscribed to everything."""

    def __init__(self, **others):
        super().__init__(6, **COLORED | others)
        self.link(*range(6), 0)
        self.got = {node: [] for node in self.brokers}
        for node in self.brokers:
            self.attach(node)
        self.run(6)

    def attach(self, node):
        self.brokers[node].attach(CLIENT, self.got[node].append)
        self.brokers[node].subscribe(CLIENT, "x >= 0")

    def check_delivery(self, count=12, pause=0.1):
        for events in self.got.values():
            events.clear()
        for x in range(count):
            self.brokers[x % 6].publish(CLIENT, {"x": x})
            self.run(pause)
        self.run(2)
        for events in self.got.values():
            by_source = sorted(events, key=lambda event: event.source)
            assert [event.attributes["x"] for event in by_source] == sorted(range(count), key=lambda x: x % 6)

    def root_path(self, node):
        parent = self.brokers[node].tree.new.parent
        return (node,) if parent is None else (node, *self.root_path(parent.other_end(node)))

    def gap(self):
        """Return the tree path between the two radio neighbors that have no tree link."""
        paths = (tree_path(self.root_path(a), self.root_path(b)) for a, b in pairwise((*range(6), 0)))
        return max(paths, key=len)


@pytest.mark.parametrize("forwarding", ["identity", "merging"])
@pytest.mark.extended_after(1)
def test_exchanges_over_a_lossy_radio_lose_nothing(forwarding):
    world = Ring(loss=0.05, order="fifo", forwarding=forwarding)
    outcomes = []
    for broker in world.brokers.values():
        broker.tree.proposals.allowed = True

    def propose(old):
        world.brokers[world.gap()[0]].tree.exchange(world.gap(), old, outcomes.append)

    for period in range(4):
        world.at(world.time + 2 * period + 0.5, partial(propose, period))
    world.check_delivery(120)
    assert outcomes == ["exchanged"] * 4
    assert not world.of_kind("duplicate")
    assert [one["reason"] for one in world.of_kind("link_lost")] == ["recolored"] * 8
    assert "IN_COLOR" not in {row["type"] for one in world.of_kind("traffic") for row in one["sent"]}


@pytest.mark.extended
def test_over_radio_brokers_join_again_after_a_break_a_restart_of_the_root_and_corruption():
    world = Ring()
    world.unlink(0, world.root_path(3)[-2])
    world.run(6)
    world.check_delivery()
    world.crash(0)
    world.run(3)
    assert all(broker.tree_status().repairing for broker in world.brokers.values())
    world.boot(0)
    world.attach(0)
    world.run(6)
    world.check_delivery()
    for node, broker in world.brokers.items():
        for what in ("flags", "clocks", "tables", "clients"):
            broker.inject(Injection(what, share=0.5, seed=node))
    assert {one["what"] for one in world.of_kind("corrupted") if one["changes"]} >= {"flags", "clocks", "tables"}
    world.run(bound(world.config))
    world.check_delivery()


def test_an_event_on_a_link_that_breaks_is_recorded_as_dropped():
    world = Ring()
    world.unlink(0, world.root_path(3)[-2])
    event = world.brokers[0].publish(CLIENT, {"x": 0})
    world.run(3)
    assert [one["event"] for one in world.of_kind("event_dropped")] == [str(event)]


@pytest.mark.parametrize(("size", "delay"), [(2048, 3.0), (2049, 0.0)])
def test_an_ordering_queue_keeps_the_order_and_waits_only_once_and_within_its_bytes(size, delay):
    node = LoneNode(channel_queue=4096)
    start, sent = node.time, []
    queue = OrderingQueue(node, 3.0)
    for number, wait in enumerate([0, 0, 5]):
        node.run(wait)
        queue.add(size, lambda number=number: sent.append((number, node.time - start)))
    assert sent == [(0, delay), (1, delay), (2, 5.0)]
    assert node.limits == ([] if delay else ["ordering_queue_bytes"])
