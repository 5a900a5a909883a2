"""Changes of mode and borders between the modes, on whole brokers whose modes the tests set."""

from __future__ import annotations

import random
from itertools import combinations

import pytest

from roamcast.node import wire
from roamcast.node.routing import message_codec
from roamcast.node.strategies.adaptive import mode
from roamcast.node.strategies.mesh.mpl.header import Header
from roamcast.node.types import Peer
from tests.node.support.roaming_world import World
from tests.node.support.strategies.adaptive_world import AdaptiveChain, destabilize, shorten_absences

SIGNED = {"secret": "emulated", "signatures": True}
KINDS = range(2)
# An event of this many bytes is only routed, so no summary can repair its loss.
NEVER_FLOODED = 5000


def test_a_stable_network_runs_exactly_like_the_tree_alone():
    networks = [AdaptiveChain(4), AdaptiveChain(4, strategy="subscription")]
    for network in networks:
        network.publish(0)
        network.run(5)
    assert networks[0].config.strategy == "adaptive"
    assert networks[0].records == networks[1].records


@pytest.mark.parametrize(("config", "size"), [({}, 0), (SIGNED, 3000), ({}, 20_000)])
def test_events_cross_the_border_in_both_directions(config, size):
    network = AdaptiveChain(8, **config)
    destabilize(network.brokers[0])
    network.run(5)
    assert network.modes() == "bbbbbdtt"
    assert [len(links) for links in network.tree_links().values()] == [0, 0, 0, 0, 0, 1, 2, 1]
    network.toggle_subscription(0, 1)  # which no node of the tree knows
    network.run(2.5)
    network.publish(0, size=size)
    network.publish(7, kind=1, size=size)
    network.run(4)
    assert not network.missing()
    assert sorted(network.delivered[0]) == [0, 1]


def test_events_that_the_tree_has_lost_are_handed_over_to_the_broadcasts():
    network = AdaptiveChain(3)
    network.unlink(1, 2)
    network.publish(0)
    for host in (0, 2):
        destabilize(network.brokers[host])
    network.run(3)
    assert network.missing()
    network.link(1, 2)
    network.run(5)
    assert network.modes() == "bbb"
    assert not network.missing()


def test_the_tree_returns_and_backfills_the_events_that_were_broadcast():
    network = AdaptiveChain(4)
    network.unlink(2, 3)
    destabilize(network.brokers[0], 10.0)
    network.run(3)
    network.publish(0)
    network.run(0.5)
    network.crash(0)
    network.run(40)
    network.records.clear()
    network.link(2, 3)
    network.run(5)
    assert network.modes() == "ttt"
    assert network.delivered[3] == [0]
    network.publish(3, kind=1)  # without subscribers
    network.run(1)
    assert not network.of_kind("event_sent")
    assert not network.of_kind("forwarded", 3)


def test_a_tree_that_forms_again_does_not_carry_the_routed_events_a_second_time():
    network = AdaptiveChain(4)
    destabilize(network.brokers[0], 12.0)
    network.run(8)
    for _ in range(5):
        network.publish(0, kind=1)  # without subscribers, so no other node sees the event
    network.run(60)
    assert network.modes() == "tttt"
    assert not network.of_kind("forwarded")


def test_a_node_that_has_just_returned_to_the_tree_attracts_no_routes():
    network = AdaptiveChain(2)
    destabilize(network.brokers[0], 2.0)
    network.run(3)
    while network.modes() != "tt":
        network.run(0.5)
    routing = network.brokers[0].routing
    assert routing._mesh is not None
    assert wire.Distances not in map(type, routing.beacon_status())


def test_a_border_node_backfills_a_new_link_of_the_tree():
    network = AdaptiveChain(7)
    network.unlink(5, 6)
    destabilize(network.brokers[0])
    network.run(8)
    network.publish(0)
    network.run(2)
    network.link(5, 6)
    network.run(6)
    assert network.modes() == "bbbbbdt"
    assert network.delivered[6] == [0]


def test_a_node_that_returns_to_the_tree_only_briefly_goes_on_broadcasting():
    network = AdaptiveChain(2)
    passing_host = Peer(9, 1)
    network.brokers[0].hop_handlers[wire.Mode](passing_host, wire.Mode(mode.Mode.BROADCAST, mode.INFINITY, 0, 0))
    assert network.modes() == "dt"
    network.run(7)
    assert network.modes() == "tt"
    destabilize(network.brokers[0])
    network.run(10)
    network.publish(0)
    network.run(5)
    assert network.delivered[1] == [0]


def test_a_node_without_the_tree_asks_only_for_the_events_of_its_clients():
    network = AdaptiveChain(2)
    destabilize(network.brokers[0])
    network.run(8)
    network.publish(0, kind=1)
    network.run(2)
    assert not network.of_kind("event_sent")
    for _ in range(2):
        network.toggle_subscription(1, 1)
        network.run(4)
        network.publish(0, kind=1)
    network.run(2)
    assert [record["event"] for record in network.of_kind("event_sent")] == ["0.1.2"]


def test_a_node_on_the_tree_takes_an_event_that_is_routed_to_it():
    network = AdaptiveChain(2)
    header = message_codec.encode(Header(False, (1,)))
    event = wire.Event(9, 1, 1, 0.0, 1, {"n": 0, "kind": 0}, b"")
    network.brokers[0].source_router.send((0, 1), wire.StrategyEvent(header, 0, event))
    network.run(6)
    assert network.delivered[1] == [0]
    assert network.brokers[1].routing._mesh is None


def test_an_overtaken_event_that_looks_fresh_is_not_delivered_again_after_a_restart():
    network = AdaptiveChain(2)
    network.publish(0)
    network.run(0.1)
    [stored] = network.brokers[0].store
    network.crash(1)
    network.boot(1)
    network.run(0.2)
    later = stored.event._replace(sequence=stored.event.sequence + 1, attributes={"n": 1, "kind": 0})
    header = message_codec.encode(Header(False, (1,)))
    for event in (later, stored.event):  # an age leaves out the time in the radios' queues, so both have none
        network.brokers[1].routing.routed_handlers[wire.StrategyEvent]((0, 1), wire.StrategyEvent(header, 0, event))
    assert network.delivered[1] == [0, 1]


def test_a_subscription_keeps_its_start_while_its_node_is_a_border():
    network = AdaptiveChain(2)
    network.unlink(0, 1)
    destabilize(network.brokers[0])
    network.run(8)
    network.publish(0, size=NEVER_FLOODED)
    network.run(3)
    passing_host = Peer(9, 1)
    network.brokers[1].hop_handlers[wire.Mode](passing_host, wire.Mode(mode.Mode.BROADCAST, mode.INFINITY, 0, 0))
    assert network.modes() == "bd"
    destabilize(network.brokers[1])
    network.run(3)
    assert network.modes() == "bb"
    network.link(0, 1)
    network.run(6)
    assert network.delivered[1] == [0]


def test_an_event_survives_the_crash_of_its_relay():
    network = AdaptiveChain(3)
    network.toggle_subscription(2, 1)
    destabilize(network.brokers[0])
    network.run(10)
    network.unlink(1, 2)
    network.publish(0, kind=1, size=NEVER_FLOODED)
    network.run(0.1)
    assert network.of_kind("event_received", 1)
    network.crash(1)
    network.boot(1)
    network.link(1, 2)
    network.run(10)
    assert network.delivered[2] == [0]


def test_load_never_brings_the_tree_back():
    network = AdaptiveChain(3, base_rate=2e5)
    destabilize(network.brokers[0])
    network.run(2)
    assert network.modes() == "bbb"
    network.records.clear()
    for _ in range(120):
        network.publish(0, size=1000)
        network.run(0.15)
    assert not network.of_kind("mode_changed")
    network.run(2)
    assert not network.missing()


def test_a_region_waits_for_its_unstable_node_and_returns_as_a_whole():
    network = AdaptiveChain(3)
    destabilize(network.brokers[0], 2.0)
    network.run(58)
    assert [record["mode"] for record in network.of_kind("mode_changed")] == ["broadcast"] * 3
    network.run(10)
    assert network.modes() == "ttt"


def test_a_node_has_next_hops_and_a_backlog_of_floods_only_without_the_tree():
    network = AdaptiveChain(3)
    routing = network.brokers[0].routing
    assert (routing.neighbor_towards(2), routing.has_backlog()) == (None, False)
    destabilize(network.brokers[0])
    network.run(5)
    assert (routing.neighbor_towards(2), routing.has_backlog()) == (1, False)
    routing._mesh._two_hop.turnover = 0.9  # makes floods cheaper than unicasts
    for _ in range(120):
        network.publish(0, size=1000)
    while not routing.has_backlog():
        assert network.advance(network.time + 1)
        assert network.time < 12


def is_overtaken(*numbers):
    """Return for each pair of epoch and sequence number whether its event counts as overtaken."""
    routing = AdaptiveChain(1).brokers[0].routing
    return [routing._is_overtaken(wire.Event(7, epoch, sequence, 0.0, 1, {}, b"")) for epoch, sequence in numbers]


def test_an_event_is_overtaken_if_one_of_the_next_64_has_come_first():
    assert is_overtaken((1, 1), (1, 5), (1, 3), (1, 4), (1, 6)) == [False, False, True, True, False]
    assert is_overtaken((1, 66), (1, 2), (1, 1)) == [False, True, False]


def test_an_event_with_the_latest_number_is_not_overtaken():
    assert is_overtaken((1, 5), (1, 5), (1, 4)) == [False, False, True]


def test_neither_a_restart_nor_a_forged_number_makes_later_events_look_overtaken():
    assert not any(is_overtaken((1, 9), (1, 1 << 30), (1, 10), (2, 1)))


@pytest.mark.parametrize(("old", "new"), [(1, 7), (7, 1)])
def test_a_roaming_client_fetches_its_buffer_across_the_border(old, new):
    world = World(8)
    [device] = world.devices
    world.subscribe(device, "n exists")
    world.run(8)
    destabilize(world.sim.brokers[0])
    world.hear(device, [old])
    world.run(8)
    world.hear(device, [])
    world.run(2)
    published = [world.publish(host, n=1) for host in (0, 6)]
    world.run(2)
    world.hear(device, [new])
    world.run(12)
    assert [world.sim.brokers[host].routing.mode() for host in (1, 7)] == ["broadcast", "tree"]
    assert sorted(event for _, event in world.delivered[device]) == published


def check_history(seed, monkeypatch):
    """Run random changes of modes, links, subscriptions and incarnations. The clients check each delivery."""
    rng = random.Random(seed)
    monkeypatch.setattr(mode, "INFINITY", rng.choice([1, 2, 5]))  # small regions have more borders
    hosts = range(5)
    network = AdaptiveChain(len(hosts), seed=seed, loss=rng.choice([0, 0.2]))
    weights = {"publish": 12, "link": 2, "unlink": 4, "crash": 0.5, "stop": 0.5, "trigger": 1, "subscribe": 2}
    actions = [*rng.choices(list(weights), list(weights.values()), k=50), "trigger"]
    rng.shuffle(actions)
    for action in actions:
        host, other = rng.sample(hosts, 2)
        if action == "publish":
            network.publish(host, rng.choice(KINDS), rng.choice([0, 0, 900, 2000]))
        elif action == "subscribe":
            network.toggle_subscription(host, rng.choice(KINDS))
        elif action == "trigger":
            destabilize(network.brokers[host], 10.0)
        elif action in ("crash", "stop"):
            getattr(network, action)(host)
            network.run(0.2)
            network.boot(host)
        else:
            getattr(network, action)(host, other)
        network.run(rng.choice([0, 0.003, 0.03, 2.5]))
    network.loss = 0.0
    for pair in combinations(hosts, 2):
        network.link(*pair)
    network.run(3)
    for broker in network.brokers.values():  # unlike backfill, the summaries find every event that a store holds
        destabilize(broker)
    for _ in range(8):
        network.run(5)
        if not network.missing():
            return
    pytest.fail(f"seed {seed} lost {network.missing()}")


@pytest.mark.seeds(3, expensive=100)
def test_random_histories_deliver_each_event_once_and_only_to_subscribers(seed, monkeypatch):
    check_history(seed, monkeypatch)


@pytest.mark.seeds(1, expensive=100)
def test_random_histories_in_which_the_tree_returns_soon_deliver_each_event_once(seed, monkeypatch):
    shorten_absences(monkeypatch)
    check_history(seed, monkeypatch)
