"""Leaving the tree, on whole brokers whose modes the tests set."""

import random
from itertools import combinations

import pytest

from roamcast.node import wire
from roamcast.node.core.parts import message_codec
from roamcast.node.host.control.status import mode_of
from roamcast.node.strategies.mesh.mpl.header import Header
from roamcast.node.types import Peer
from tests.node.support.client_world import subscriber
from tests.node.support.radio_world import RadioWorld
from tests.node.support.roaming_world import World
from tests.node.support.strategies.adaptive_world import AdaptiveChain, leave_tree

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


@pytest.mark.extended_after(1)
@pytest.mark.parametrize(("config", "size"), [({}, 0), (SIGNED, 3000), ({}, 20_000)])
def test_a_network_leaves_the_tree_at_once_and_as_a_whole_and_loses_no_event(config, size):
    network = AdaptiveChain(8, **config)
    network.publish(7, size=size)  # which is still on its way
    leave_tree(network.brokers[0])
    network.run(0.1)
    assert network.modes() == "b" * 8
    assert [change["neighbor"] for change in network.of_kind("mode_changed")] == [None, *range(7)]
    network.toggle_subscription(0, 1)
    network.run(2.5)
    assert not any(network.tree_links().values())
    network.publish(0, size=size)
    network.publish(7, kind=1, size=size)
    network.run(15)
    assert not network.missing()
    assert sorted(network.delivered[0]) == [0, 1, 2]


@pytest.mark.parametrize(
    ("links", "modes"),
    [([(0, 1), (2, 3)], "ttbb"), ([(0, 1), (1, 2), (2, 3)], "tttt"), ([(1, 2), (2, 3)], "tttt")],
    ids=["two trees", "one tree", "a host that hears nobody"],
)
def test_a_one_way_link_ends_the_tree_only_if_it_comes_from_another_tree(links, modes):
    world = RadioWorld(4)
    for link in links:
        world.link(*link)
    world.hears[0].add(3)  # host 3 hears host 0
    world.run(40)
    assert "".join(mode_of(broker.routing)[0] for broker in world.brokers.values()) == modes


def test_events_that_the_tree_has_lost_are_handed_over_to_the_broadcasts():
    network = AdaptiveChain(3)
    network.unlink(1, 2)
    network.publish(0)
    for host in (0, 2):
        leave_tree(network.brokers[host])
    network.run(3)
    assert network.missing()
    network.link(1, 2)
    network.run(5)
    assert network.modes() == "bbb"
    assert not network.missing()


@pytest.mark.parametrize("config", [{}, SIGNED], ids=["plain", "signed"])
def test_a_node_that_starts_beside_a_network_without_a_tree_follows_at_the_first_beacon(config):
    network = AdaptiveChain(3, **config)
    leave_tree(network.brokers[0])
    for _ in range(2):
        network.run(10)
        network.crash(2)
        network.records.clear()
        broker = network.boot(2)
        assert mode_of(broker.routing) == "tree"
        messages = []
        broker.hop_handlers[wire.Neighbors] = lambda sender, message, messages=messages: messages.append(message)
        while not messages:  # each beacon without a tree has NEIGHBORS
            assert network.advance(network.time + 5)
        broker.hop_handlers[wire.Neighbors] = broker.routing.hop_handlers[wire.Neighbors]
        assert mode_of(broker.routing) == "broadcast"
        assert [(one["node"], one["neighbor"]) for one in network.of_kind("mode_changed")] == [(2, 1)]
        network.run(3)
        network.publish(0, size=NEVER_FLOODED)
        network.run(2)
        assert not network.missing()


@pytest.mark.parametrize("size", [0, NEVER_FLOODED])
def test_a_partition_on_the_tree_follows_one_that_has_left_and_both_get_the_events_of_the_other(size):
    network = AdaptiveChain(6)
    network.unlink(2, 3)
    leave_tree(network.brokers[0])
    network.run(8)
    for host in (0, 2, 3, 5):
        network.publish(host, size=size)
    network.run(3)
    assert network.modes() == "bbbttt"
    network.link(2, 3)
    network.run(15)
    assert network.modes() == "bbbbbb"
    assert all(sorted(numbers) == [0, 1, 2, 3] for numbers in network.delivered.values())


def test_a_node_without_the_tree_asks_only_for_the_events_of_its_clients():
    network = AdaptiveChain(2)
    leave_tree(network.brokers[0])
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


def test_a_node_on_the_tree_ignores_the_messages_of_shortest_path():
    network = AdaptiveChain(2)
    header = message_codec.encode(Header(False, (1,)))
    event = wire.StrategyEvent(header, 0, wire.Event(9, 1, 1, 0.0, 1, {"n": 0, "kind": 0}, b""))
    network.brokers[0].source_router.send((0, 1), event)
    network.brokers[0].endpoint.broadcast(event, wire.HostFilters(0, 0, 0, 1, 0, b""))
    network.run(6)
    assert (network.delivered[1], network.modes()) == ([], "tt")


def following(event, n):
    """Return the publisher's n-th event after this one, at intervals of 0.2 s."""
    attributes = {"n": n, "kind": 0}
    return event._replace(sequence=event.sequence + n, published=event.published + 0.2 * n, attributes=attributes)


def test_an_overtaken_event_that_looks_fresh_is_delivered_after_a_restart_only_if_it_is_new():
    network = AdaptiveChain(2)
    network.publish(0)
    network.run(0.1)
    [stored] = network.brokers[0].store
    network.crash(1)
    network.unlink(0, 1)
    leave_tree(network.boot(1))
    network.run(0.4)
    header = message_codec.encode(Header(False, (1,)))
    # An age leaves out the time in the radios' queues, so these have none.
    for event in (following(stored.event, 2), stored.event, following(stored.event, 1)):
        network.brokers[1].routing.routed_handlers[wire.StrategyEvent]((0, 1), wire.StrategyEvent(header, 0, event))
    assert network.delivered[1] == [0, 2, 1]


@pytest.mark.parametrize(("pause", "receivers"), [(1, [0, 1, 2]), (10, [0, 1])])
def test_a_late_arrival_does_not_prolong_the_window_of_an_event(pause, receivers):
    """If it did, restarted hosts would keep old events in circulation for ever."""
    network = AdaptiveChain(3, backfill_window=20)
    leave_tree(network.brokers[0])
    network.run(5)
    network.unlink(0, 1)
    network.unlink(1, 2)
    network.run(10)
    network.publish(0)
    network.run(8)
    network.link(0, 1)
    network.run(4)
    network.unlink(0, 1)
    network.run(pause)
    network.link(1, 2)
    network.run(15)
    assert [host for host, numbers in network.delivered.items() if numbers] == receivers


def test_a_subscription_keeps_its_start_when_its_node_leaves_the_tree():
    network = AdaptiveChain(2)
    network.unlink(0, 1)
    leave_tree(network.brokers[0])
    network.run(8)
    network.publish(0, size=NEVER_FLOODED)
    network.run(6)
    leave_tree(network.brokers[1])
    network.run(3)
    network.link(0, 1)
    network.run(6)
    assert network.delivered[1] == [0]


def test_an_event_survives_the_crash_of_its_relay():
    network = AdaptiveChain(3)
    network.toggle_subscription(2, 1)
    leave_tree(network.brokers[0])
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
    leave_tree(network.brokers[0])
    network.run(2)
    assert network.modes() == "bbb"
    network.records.clear()
    for _ in range(120):
        network.publish(0, size=1000)
        network.run(0.15)
    assert not network.of_kind("mode_changed")
    network.run(2)
    assert not network.missing()


def test_a_node_has_next_hops_and_a_backlog_of_floods_only_without_the_tree():
    network = AdaptiveChain(3)
    routing = network.brokers[0].routing
    assert (routing.neighbor_towards(2), routing.has_backlog()) == (None, False)
    leave_tree(network.brokers[0])
    network.run(5)
    assert (routing.neighbor_towards(2), routing.has_backlog()) == (1, False)
    routing._mesh._should_flood = lambda event, targets: True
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


@pytest.mark.extended_after(1)
@pytest.mark.parametrize(("old", "new"), [(1, 7), (7, 1)])
def test_a_roaming_client_fetches_its_buffer_across_the_change(old, new):
    world = World(8)
    [device] = world.devices
    world.subscribe(device, "n exists")
    world.run(8)
    world.hear(device, [old])
    world.run(8)
    world.hear(device, [])
    world.run(2)
    published = [world.publish(host, n=1) for host in (0, 6)]
    world.run(2)
    leave_tree(world.sim.brokers[0])
    world.hear(device, [new])
    world.run(12)
    assert [mode_of(world.sim.brokers[host].routing) for host in (1, 7)] == ["broadcast"] * 2
    assert sorted(event for _, event in world.delivered[device]) == published


def play(network, rng, partitions, actions):
    """Take each action within a random partition, with random pauses. The clients check each delivery."""
    for action in actions:
        host, other = rng.sample(rng.choice(partitions), 2)
        if action == "publish":
            network.publish(host, rng.choice(KINDS), rng.choice([0, 0, 900, 2000]))
        elif action == "subscribe":
            network.toggle_subscription(host, rng.choice(KINDS))
        elif action == "leave":
            leave_tree(network.brokers[host])
        elif action in ("crash", "stop"):
            getattr(network, action)(host)
            network.run(0.2)
            network.boot(host)
        else:
            getattr(network, action)(host, other)
        network.run(rng.choice([0, 0.003, 0.03, 2.5]))


def check_that_all_arrives(network):
    network.loss = 0.0
    for _ in range(8):
        network.run(5)
        if not network.missing():
            break
    assert not network.missing()
    assert set(network.modes()) == {"b"}


@pytest.mark.seeds(1, extended=3, expensive=100)
def test_random_histories_across_the_change_deliver_each_event_once_and_only_to_subscribers(seed):
    rng = random.Random(seed)
    hosts = range(5)
    network = AdaptiveChain(len(hosts), seed=seed, loss=rng.choice([0, 0.2]))
    weights = {"publish": 12, "link": 2, "unlink": 4, "crash": 0.5, "stop": 0.5, "leave": 0.3, "subscribe": 2}
    actions = [*rng.choices(list(weights), list(weights.values()), k=50), "leave"]
    rng.shuffle(actions)
    play(network, rng, [hosts], actions)
    for pair in combinations(hosts, 2):
        network.link(*pair)
    leave_tree(network.brokers[0])  # a restart may have ended the only node that had left
    check_that_all_arrives(network)


@pytest.mark.seeds(1, extended=2, expensive=60)
def test_random_histories_that_merge_a_tree_with_a_partition_without_one_deliver_each_event_once(seed):
    rng = random.Random(seed)
    left = range(3)
    right = range(3, 6)
    network = AdaptiveChain(6, seed=seed)
    network.unlink(2, 3)
    leave_tree(network.brokers[0])
    play(network, rng, [left, right], rng.choices(["publish", "subscribe", "link"], [12, 2, 1], k=25))
    assert network.modes() == "bbbttt"
    network.loss = rng.choice([0, 0.2])
    network.link(rng.choice(left), rng.choice(right))
    play(network, rng, [range(6)], rng.choices(["publish", "subscribe"], [6, 1], k=10))
    check_that_all_arrives(network)


def test_an_event_that_is_routed_to_a_node_on_the_tree_waits_and_ages_until_that_leaves_too():
    world, broker = subscriber()  # subscribed two seconds ago
    for number, age in [(1, 2500), (2, 1500)]:
        header = message_codec.encode(Header(False, (0,)))
        event = wire.Event(9, 1, number, 0.5, 1, {"n": number}, b"")
        broker.routed_message((9, 0), wire.StrategyEvent(header, age, event))
    world.run(3)
    assert world.numbers(0) == []
    leave_tree(broker)
    assert world.numbers(0) == [2]


def test_only_a_node_on_the_tree_tracks_its_links_and_one_that_has_left_says_so_first_in_each_beacon():
    world = RadioWorld(1)
    routing = world.brokers[0].routing
    assert (routing.tracks_links(), routing.beacon_status()) == (True, ())
    world.brokers[0].hop_handlers[wire.Mode](Peer(4, 1), wire.Mode(2, 0, 0))
    report, *status = routing.beacon_status()
    assert (routing.tracks_links(), report) == (False, wire.Mode(2, 0, 0))
    assert list(map(type, status)) == [wire.Neighbors, wire.MplSummary, wire.Distances]
    assert world.of_kind("mode_changed") == [
        {"t": 0.0, "node": 0, "kind": "mode_changed", "mode": "broadcast", "cause": "losses", "neighbor": 4}
    ]


def test_a_signal_counts_as_weak_within_twenty_decibels_of_the_setting_and_an_unknown_one_does_not():
    broker = RadioWorld(1, weak_signal=-80.0).brokers[0]
    for node, signal in [(1, -61.0), (2, -59.0), (3, None)]:
        hello = wire.Hello(1, 500, (), 0, node, 0, False, ())
        broker.datagram_received(wire.encode(Peer(node, 1), 1, [hello]), signal)
    assert [broker.routing._has_weak_signal(node) for node in (1, 2, 3)] == [True, False, False]
