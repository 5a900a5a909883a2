"""Content-based routing without a tree, on whole brokers."""

import random
from collections import Counter

import pytest

from roamcast.node import wire
from roamcast.node.core.link.airtime import transfer_cost
from roamcast.node.core.link.unicast.relay import BLOCK_TIME
from roamcast.node.core.parts import message_codec
from roamcast.node.strategies.mesh.mpl.history import MAX_ENTRIES
from roamcast.node.strategies.mesh.shortest_path import distances, strategy
from roamcast.node.strategies.mesh.shortest_path.airtime import MIN_FLOOD_TARGETS
from roamcast.node.strategies.mesh.shortest_path.strategy import PRESENCE_TIME, SINGLE_FALLBACKS
from roamcast.node.types import Peer
from tests.node.support import memory
from tests.node.support.recovery.budget_nodes import Charges, saturate
from tests.node.support.strategies.mesh_world import MeshWorld, announcement_of, clique

A, B = "kind = 'a'", "kind = 'b'"
SIGNED = {"secret": "emulated", "signatures": True}
SIZE = 900  # Bytes of a payload for which a unicast costs much less than a broadcast.
LARGE = 20_000  # Bytes of a payload that is never flooded.
DETOUR = {(2, 3): -83}  # A signal (dBm) that costs more than the beacons' ages along two paths can differ.


def diamond(**options):
    """Return a network with two paths from 0 to the subscriber 3, and bystanders that make a flood dear."""
    return MeshWorld(10, (0, 1, 3), (0, 2, 3), (0, *range(4, 10)), subscribers={3: A}, **options)


def cut_off(absence=10.0):
    """Return a network whose subscriber 1 has been out of the reach of 0 for this many seconds."""
    world = MeshWorld(8, (0, 1), (0, *range(2, 8)), subscribers={1: A})
    world.unlink(0, 1)
    world.run(absence)
    return world


def congest(world, host):
    """Give a node a round trip that stays long for a few seconds."""
    broker = world.brokers[host]
    for _ in range(20):
        broker._monitor.sample(0.2, broker.env.now())


@pytest.mark.parametrize(("config", "size"), [({}, SIZE), (SIGNED, SIZE), (SIGNED, 3000), ({}, LARGE)])
def test_an_event_follows_the_shortest_paths_and_splits_where_they_part(config, size):
    chains = (0, 1, 2, 3), (2, 4), (0, *range(5, 12), 3)
    world = MeshWorld(12, *chains, subscribers={2: A, 3: A, 4: A, 5: B}, **config)
    world.publish(0, size=size, wait=1.0)
    assert sorted(world.hops()) == [(0, 1), (1, 2), (2, 3), (2, 4)]
    assert [host for host, numbers in world.delivered.items() if numbers] == [2, 3, 4]


def test_an_event_that_nobody_wants_is_not_sent():
    world = diamond()
    world.publish(0, kind="b", wait=10)
    assert not world.hops()


@pytest.mark.parametrize(("size", "subscribers", "floods"), [(0, 5, True), (SIZE, 1, False), (LARGE, 5, False)])
def test_an_event_is_flooded_if_that_is_cheaper(size, subscribers, floods):
    world = MeshWorld(6, *clique(range(6)), subscribers=dict.fromkeys(range(1, subscribers + 1), A))
    world.publish(0, size=size)
    assert world.hops() == ([(0, None)] if floods else [(0, host) for host in range(1, subscribers + 1)])


@pytest.mark.parametrize(("signal", "floods"), [(None, False), (-50, False), (-85, True)])
def test_unicasts_count_as_slower_on_links_with_a_weak_signal(signal, floods):
    links = clique(range(6))
    world = MeshWorld(6, *links, subscribers=dict.fromkeys([1, 2, 3, 4], A), signals=dict.fromkeys(links, signal))
    world.publish(0, size=SIZE)
    assert bool(world.broadcasters()) == floods


@pytest.mark.extended
@pytest.mark.parametrize("subscribers", [1, MIN_FLOOD_TARGETS])
def test_lost_beacons_never_turn_unicasts_into_a_flood(subscribers):
    links = [(0, host) for host in range(1, 10)] + [(host, host + 9) for host in range(1, 10)]
    world = MeshWorld(19, *links, subscribers=dict.fromkeys(range(1, subscribers + 1), A), data_rate=54e6, settle=5.0)
    world.publish(0, size=SIZE)
    assert not world.broadcasters()
    world.loss = 0.3
    for _ in range(12):
        saturate(world.brokers[0].load)  # rules out a fallback flood
        congest(world, 0)
        world.publish(0, size=SIZE)
    assert world.hops()
    assert 0 not in world.broadcasters()


@pytest.mark.parametrize(("weak", "relay"), [((0, 1), 2), ((2, 3), 1)])
def test_a_path_avoids_a_weak_link(weak, relay):
    world = diamond(signals={weak: -86})
    world.publish(0, size=LARGE)
    assert world.hops() == [(0, relay), (relay, 3)]


@pytest.mark.parametrize("size", [SIZE, LARGE])
def test_another_neighbor_takes_over_and_the_failed_one_is_not_tried_again(size):
    world = diamond(signals=DETOUR)
    world.crash(1)
    for _ in range(2):
        world.publish(0, size=size, wait=0.45)
    assert world.hops() == [(0, 1), (0, 2), (2, 3), (0, 2), (2, 3)]
    assert world.delivered[3] == [0, 1]


@pytest.mark.parametrize("is_loaded", [False, True])
def test_routed_events_share_their_acknowledgements_only_on_a_loaded_channel(is_loaded):
    world = MeshWorld(3, range(3), subscribers={2: A})
    for _ in range(20):
        for broker in world.brokers.values() if is_loaded else ():
            saturate(broker.load)
        world.publish(0, size=SIZE, wait=BLOCK_TIME / 4)
    world.run(3)
    assert world.delivered[2] == list(range(20))
    assert sorted(world.hops()) == [(0, 1)] * 20 + [(1, 2)] * 20
    assert (len(world.sent(wire.RelayAck)) < 30) == is_loaded


def test_a_second_attempt_is_charged_to_the_budget():
    world = diamond(signals=DETOUR)
    charges = Charges(world.brokers[0].budget)
    world.crash(1)
    world.publish(0, size=SIZE)
    assert world.delivered[3] == [0]
    assert charges.recovery == pytest.approx(world.brokers[0].load.unicast_airtime(SIZE), rel=0.5)


def test_a_second_attempt_without_credit_is_held_but_first_attempts_go_on():
    world = diamond(signals=DETOUR)
    world.crash(1)
    world.brokers[0].budget.charge(2.0)
    for _ in range(2):
        world.publish(0, size=SIZE, wait=0.4)
    assert world.hops() == [(0, 1), (0, 2), (2, 3)]
    world.run(25)
    assert world.delivered[3] == [1, 0]
    assert not world.broadcasters()


def receive_routed(world, host, sender, targets, hop_count, number=0):
    """Give a host a copy of an event for these targets."""
    header = message_codec.encode(strategy.Header(False, targets))
    event = wire.Event(9, 1, 1 + number, 0.0, hop_count, {"n": number, "kind": "a"}, b"")
    world.brokers[host].routing.routed_handlers[wire.StrategyEvent](
        (sender, host), wire.StrategyEvent(header, 0, event)
    )
    world.run(0.1)


@pytest.mark.parametrize(
    ("targets", "hop_count", "recipients"),
    [((2,), 2, []), ((2,), 1, []), ((2, 3), 2, [3]), ((2,), 4, [2])],
    ids=["as many hops", "fewer hops", "a further target", "after a loop"],
)
def test_a_relay_drops_a_second_copy_for_the_same_targets(targets, hop_count, recipients):
    world = MeshWorld(4, (0, 1, 2), (1, 3), settle=5.0)
    for number in range(2):
        world.forget()
        receive_routed(world, 1, 0, (2,), 2, number)
        receive_routed(world, 1, 0, targets, hop_count, number)
        assert [recipient for _, recipient in world.hops()] == [2, *recipients]


def test_an_event_that_has_come_back_and_waited_does_not_look_like_a_second_copy():
    world = MeshWorld(3, range(3), subscribers={2: A})
    publisher = world.brokers[0]
    relay = world.brokers[1].routing
    # Outdated tables make the relay return the event, and leave the publisher without a route for a moment.
    relay._forward = lambda transfer: 0.0
    world.publish(0, size=LARGE, wait=0.3)
    del relay._forward
    [stored] = publisher.store
    publisher.routing._link_costs.failed(1)
    returned = stored.event._replace(hop_count=2)
    message = wire.StrategyEvent(message_codec.encode(strategy.Header(False, (2,))), 0, returned)
    publisher.routing.routed_handlers[wire.StrategyEvent]((1, 0), message)
    world.run(5)
    assert world.delivered[2] == [0]


@pytest.mark.parametrize("restarts", [False, True])
def test_an_event_is_sent_again_if_its_relay_goes_down_with_it(restarts):
    world = diamond(signals=DETOUR)
    world.unlink(1, 3)
    world.publish(0, size=SIZE, wait=0.02)
    assert world.hops() == [(0, 1), (1, 3)]
    world.crash(1)
    if restarts:
        world.boot(1)
    world.run(10)
    assert world.delivered[3] == [0]


def test_a_node_tries_three_neighbors_before_it_floods():
    relays = range(2, 7)
    world = MeshWorld(14, *[(0, relay, 1) for relay in relays], (1, *range(7, 14)), subscribers={1: A})
    for relay in relays:
        world.crash(relay)
    world.publish(0, size=SIZE, wait=1.5)
    assert [recipient is None for _, recipient in world.hops()] == [False, False, False, True]


def test_one_host_out_of_reach_makes_the_publisher_flood_even_if_it_has_a_stale_route():
    world = MeshWorld(12, range(12), subscribers={1: A, 2: A})
    world.brokers[0].routing._distances._updated_at[2] -= 10
    world.publish(0, size=SIZE)
    assert world.hops()[0] == (0, None)


def test_an_event_is_not_sent_again_if_its_relay_goes_down_later():
    world = diamond(signals=DETOUR)
    world.publish(0, size=SIZE, wait=3.0)
    world.crash(1)
    world.run(10)
    assert world.hops() == [(0, 1), (1, 3)]


def test_a_new_neighbor_that_was_within_reach_gets_no_early_summary():
    world = MeshWorld(5, range(5), subscribers=dict.fromkeys(range(5), A))
    world.publish(0, wait=3.0)
    world.forget()
    world.link(0, 4)
    world.run(3)
    assert all(len(world.decode(datagram, False).messages) > 1 for datagram in world.datagrams)


def test_an_event_at_a_dead_end_is_flooded_also_by_the_relays_that_it_has_passed():
    world = MeshWorld(12, (0, 1, 2, 3), (0, *range(4, 12)), subscribers={3: A})
    world.unlink(2, 3)
    world.link(3, 11)
    world.publish(0, size=SIZE, wait=2.0)
    assert world.hops()[:6] == [(0, 1), (1, 2), (2, 3), (2, None), (1, None), (0, None)]
    assert world.delivered[3] == [0]


def test_an_event_for_a_host_out_of_reach_is_flooded_and_outlives_its_publisher():
    world = diamond()
    for relay in (1, 2):
        world.unlink(relay, 3)
    world.run(10)
    world.publish(0, size=SIZE, wait=3.0)
    assert world.hops()[0] == (0, None)
    world.crash(0)
    world.link(9, 3)
    world.run(2.5)
    assert world.delivered[3] == [0]


@pytest.mark.parametrize("absence", [1.0, 15.0])
def test_a_large_event_waits_for_a_host_out_of_reach(absence):
    world = diamond()
    for relay in (1, 2):
        world.unlink(relay, 3)
    world.run(6)
    world.publish(0, size=LARGE, wait=absence)
    world.link(2, 3)
    world.run(6)
    assert world.delivered[3] == [0]
    assert not world.of_kind("event_received", 9)
    assert len(world.hops()) <= 4


def test_small_events_are_not_flooded_beside_a_large_one():
    world = MeshWorld(6, *clique(range(6)), subscribers=dict.fromkeys(range(1, 6), A))
    world.publish(0, size=LARGE)
    world.publish(0, wait=strategy.LARGE_EVENT_TIME)
    assert not world.broadcasters()
    world.publish(0)
    assert world.broadcasters() == [0]


def test_a_large_event_survives_a_fragment_that_the_radio_gave_up():
    world = MeshWorld(2, (0, 1), subscribers={1: A})
    world.publish(0, size=LARGE, wait=0.02)
    world.loss = 1.0
    world.run(0.02)
    world.loss = 0.0
    world.run(2)
    assert world.hops() == [(0, 1)]
    assert world.delivered[1] == [0]


@pytest.mark.parametrize("absence", [0.0, 10.0], ids=["at a dead end", "at the publisher"])
def test_a_saturated_channel_causes_no_flood(absence):
    world = cut_off(absence)
    for broker in world.brokers.values():
        saturate(broker.load)
    world.publish(0, size=SIZE, wait=5.0)
    assert not world.broadcasters()
    world.link(0, 1)
    world.run(10)
    assert world.delivered[1] == [0]


def test_only_a_saturated_channel_spares_the_acknowledgement_of_a_neighbor_that_was_just_heard():
    world = MeshWorld(2, (0, 1), subscribers={1: A})
    world.publish(0)
    assert len(world.sent(wire.RelayAck)) == 1
    saturate(world.brokers[0].load)
    world.publish(0)
    assert (len(world.sent(wire.RelayAck)), world.delivered[1]) == (1, [0, 1])
    world.unlink(0, 1)
    world.run(PRESENCE_TIME + 0.1)
    world.publish(0)
    world.link(0, 1)
    world.run(10)
    assert world.delivered[1] == [0, 1, 2]


def test_long_round_trips_alone_do_not_prevent_a_fallback_flood():
    world = cut_off()
    congest(world, 0)
    world.publish(0, size=SIZE)
    assert world.hops()[0] == (0, None)


def test_long_round_trips_do_not_turn_a_cheap_flood_into_unicasts():
    """On a fading channel, the retries of those unicasts would keep the round trips long."""
    world = MeshWorld(6, *clique(range(6)), subscribers=dict.fromkeys(range(1, 6), A))
    congest(world, 0)
    world.publish(0, size=100)
    assert world.hops() == [(0, None)]


def test_a_subscriber_out_of_reach_does_not_make_a_flood_look_cheaper():
    world = MeshWorld(5, (0, 4), *clique(range(4)), subscribers={1: A, 4: A})
    world.publish(0, size=300)
    assert world.hops() == [(0, 1), (0, 4)]
    world.unlink(0, 4)
    world.run(10)
    world.forget()
    saturate(world.brokers[0].load)  # rules out a fallback flood
    world.publish(0, size=300)
    assert world.hops() == [(0, 1)]


def test_only_a_few_events_of_a_flow_to_one_absent_host_are_flooded_and_the_others_are_held():
    world = cut_off()
    for burst in (1, 2):
        for _ in range(30):
            world.publish(0, size=SIZE, wait=0.0)
        world.run(SINGLE_FALLBACKS.burst / SINGLE_FALLBACKS.per_second + 1)
        assert world.broadcasters().count(0) == burst * SINGLE_FALLBACKS.burst
    world.link(0, 1)
    world.run(8)
    assert sorted(world.delivered[1]) == list(range(60))


def test_fallback_floods_stop_with_the_budget_and_the_held_events_arrive_later():
    world = cut_off()
    world.brokers[2].subscribe("app", A)  # events for a single host have a limit of their own
    world.run(3)
    for _ in range(150):
        world.publish(0, size=SIZE, wait=0.0)
    world.run(3)
    assert 50 < world.broadcasters().count(0) < 120
    assert world.broadcasters().count(0) == len(world.of_kind("event_received", 7))
    world.link(0, 1)
    world.run(8)
    assert sorted(world.delivered[1]) == list(range(150))


def test_a_fallback_flood_is_speculation_of_each_neighbor():
    world = MeshWorld(4, (0, 1), (2, 0, 3), subscribers={1: A}, settle=3.0)
    world.unlink(0, 1)
    world.run(10)
    broker = world.brokers[0]
    charges = Charges(broker.budget)
    world.publish(0, size=SIZE, wait=0.0)
    assert charges.speculation == pytest.approx(2 * broker.load.broadcast_airtime(SIZE), rel=0.1)


def test_a_held_event_is_charged_for_each_of_its_branches():
    world = MeshWorld(3, (1, 0, 2), subscribers={1: A, 2: A})
    broker = world.brokers[0]
    charges = Charges(broker.budget)
    airtime = broker.load.unicast_airtime(LARGE)
    for host in (1, 2):
        world.unlink(0, host)
    world.run(6)
    world.publish(0, size=LARGE)
    world.link(1, 0, 2)
    world.run(3)
    assert world.delivered[1] == world.delivered[2] == [0]
    assert charges.recovery == pytest.approx(2 * airtime, rel=0.25)  # the first branch may raise the price


def test_a_fresh_event_is_no_recovery():
    world = MeshWorld(2, (0, 1), subscribers={1: A}, settle=4.0)
    world.publish(0, size=LARGE)
    assert (world.delivered[1], world.brokers[0].load.neighborhood().recovery) == ([0], 0)


@pytest.mark.parametrize(("is_late", "hops"), [(False, [(0, None)]), (True, [])])
def test_only_a_fresh_event_is_flooded_at_a_dead_end(is_late, hops):
    world = MeshWorld(2, (0, 1), settle=3.0)
    header = message_codec.encode(strategy.Header(is_late, (99,)))
    message = wire.StrategyEvent(header, 0, wire.Event(9, 1, 1, 0.0, 1, {"n": 0}, b""))
    world.brokers[0].routing.routed_handlers[wire.StrategyEvent]((1, 0), message)
    world.run(0.2)
    assert world.hops() == hops


@pytest.mark.extended
def test_a_node_that_overhears_fallback_floods_starts_none_of_its_own_for_a_while():
    def flooded_sources():
        return {record["event"].split(".")[0] for record in world.of_kind("event_sent") if record["recipient"] is None}

    world = MeshWorld(4, (1, 0, 2, 3), subscribers={1: A}, base_rate=1e6)
    world.unlink(0, 1)
    world.run(12)
    for _ in range(20):
        world.publish(0, size=SIZE, wait=0.0)
        world.publish(3, size=SIZE, wait=0.0)
    world.run(0.3)
    world.publish(2, size=SIZE, wait=15.0)
    assert flooded_sources() == {"0", "3"}
    world.publish(2, size=SIZE)
    assert "2" in flooded_sources()


def test_held_events_arrive_at_the_pace_of_the_budget_while_the_channel_stays_saturated():
    world = MeshWorld(2, (0, 1), subscribers={1: A}, base_rate=1e6, data_rate=2e6)
    load = world.brokers[0].load
    world.unlink(0, 1)
    world.run(6)
    saturate(load)
    for _ in range(60):
        world.publish(0, size=SIZE, wait=0.0)
    world.link(0, 1)
    for _ in range(12):
        saturate(load)
        world.run(1)
    assert (sorted(world.delivered[1]), world.broadcasters()) == (list(range(60)), [])
    times = [record["t"] for record in world.of_kind("event_sent")]
    assert 60 * transfer_cost(SIZE, 1e6, 2e6) / (times[-1] - times[0] + 0.5) < 0.11


@pytest.mark.parametrize("is_fallback", [False, True])
def test_a_fallback_flood_counts_as_recovery_at_every_relay(is_fallback):
    world = MeshWorld(4, range(4), subscribers=dict.fromkeys(range(4), A), data_rate=6e6)
    if is_fallback:
        world.crash(0)
        world.boot(0)
    else:
        world.brokers[0].routing._should_flood = lambda event, targets: True
    world.publish(0, size=SIZE, wait=0.2)
    assert world.broadcasters() == [0, 1, 2]
    relay = world.brokers[2]
    assert (relay.load.neighborhood().recovery > 0) == is_fallback


def test_the_next_hop_is_on_the_shortest_working_path_to_any_host():
    world = diamond(signals=DETOUR)
    next_hop = world.brokers[0].routing.neighbor_towards
    assert [next_hop(host) for host in (1, 3, 9, 99)] == [1, 1, 4, None]
    world.crash(1)
    world.run(5)
    assert next_hop(3) == 2
    world.crash(9)
    world.run(15)
    assert next_hop(9) is None


def test_a_busy_channel_gets_no_broadcasts_in_place_of_equally_slow_unicasts():
    world = MeshWorld(8, (0, 1), (0, *range(2, 8)), subscribers={1: A}, data_rate=6e6)
    world.brokers[0]._monitor.is_busy = lambda now: True
    world.publish(0, size=SIZE)
    assert (world.hops(), world.delivered[1]) == ([(0, 1)], [0])
    assert not world.sent(wire.Addressed)


def test_events_that_overflow_a_queue_are_sent_later(monkeypatch):
    monkeypatch.setattr("roamcast.node.core.link.unicast.source_route.MAX_PACED_FRAGMENTS", 10)
    world = diamond()
    for _ in range(40):
        world.publish(0, size=SIZE, wait=0.0)
    world.run(1.5)
    assert sorted(world.delivered[3]) == list(range(40))
    assert not world.broadcasters()


def test_a_subscription_that_is_still_on_its_way_loses_no_event():
    world = diamond()
    world.publish(0, kind="b", size=SIZE, wait=3.0)
    world.brokers[9].subscribe("app", B)
    world.publish(0, kind="b", size=SIZE, wait=0.0)
    world.publish(0, kind="c", size=SIZE, wait=2.0)
    assert world.delivered[9] == [1]
    assert {record["event"] for record in world.of_kind("event_sent")} == {"0.1.2"}
    world.forget()
    world.brokers[9].subscribe("app", "kind = 'd'")
    world.run(2)
    assert not world.hops()


def test_a_host_that_the_publisher_has_never_heard_of_gets_the_events_since_its_subscription():
    world = MeshWorld(3, (0, 1))
    world.publish(0, wait=5.0)
    world.brokers[2].subscribe("app", A)
    world.run(2)
    world.publish(0, wait=20.0)
    world.brokers[2].subscribe("app", B)
    world.link(1, 2)
    world.run(8)
    assert world.delivered[2] == [1]
    assert world.hops() == [(0, 1), (1, 2)]


def test_the_first_events_after_a_start_are_flooded():
    world = diamond()
    world.crash(0)
    world.boot(0)
    world.publish(0, size=SIZE, wait=0.3)
    assert world.delivered[3] == [0]


def test_a_network_with_too_many_hosts_floods_and_announces_nothing(monkeypatch):
    monkeypatch.setattr(distances, "MAX_HOSTS", 4)
    world = diamond()
    world.brokers[9].subscribe("app", A)
    world.publish(0, size=SIZE, wait=5.0)
    assert world.delivered[3] == world.delivered[9] == [0]
    assert not world.sent(wire.HostFilters)


def check_history(seed):
    """After random partitions, restarts and changes of filters, lasting subscriptions have each event once."""
    rng = random.Random(seed)
    hosts = range(7)
    world = MeshWorld(len(hosts), hosts, seed=seed, loss=rng.choice([0, 0.2]), data_rate=rng.choice([24e6, 1e9]))
    subscribed_at = {}  # by host and kind
    events = []  # the time and kind of each
    restarted_at = -1.0
    for action in rng.choices(["publish", "link", "unlink", "subscribe", "restart"], [12, 4, 5, 6, 0.3], k=60):
        host, other = rng.sample(hosts, 2)
        kind = rng.choice("abcd")
        if action == "publish":
            events.append((world.time, kind))
            world.publish(host, kind, rng.choice([0, SIZE, SIZE, 6000]), wait=0.0)
        elif action == "subscribe" and subscribed_at.pop((host, kind), None) is None:
            subscribed_at[host, kind] = world.time
            world.brokers[host].subscribe("app", f"kind = '{kind}'")
        elif action == "subscribe":
            world.brokers[host].unsubscribe("app", f"kind = '{kind}'")
        elif action == "restart":
            world.crash(host)
            world.run(0.2)
            world.boot(host)
            subscribed_at = {key: time for key, time in subscribed_at.items() if key[0] != host}
            restarted_at = world.time  # the host may have had the only copy of an earlier event
        else:
            getattr(world, action)(host, other)
        world.run(rng.choice([0, 0.003, 0.03, 1.5]))
    world.loss = 0.0
    for pair in clique(hosts):
        world.link(*pair)
    world.run(40)
    for numbers in world.delivered.values():
        assert set(Counter(numbers).values()) <= {1}, seed
    for (host, kind), since in subscribed_at.items():
        due = {n for n, event in enumerate(events) if event[1] == kind and event[0] > max(since + 1.2, restarted_at)}
        assert due <= set(world.delivered[host]), (seed, host)


@pytest.mark.seeds(1, extended=2, expensive=100)
def test_random_histories_lose_and_repeat_nothing(seed):
    check_history(seed)


@pytest.mark.expensive
def test_memory_levels_off_under_forged_tables_and_routed_events():
    world = MeshWorld(2, (0, 1), subscribers={1: A}, cache_bytes=2000)
    broker = world.brokers[0]

    def attack(numbers):
        for number in numbers:
            header = message_codec.encode(strategy.Header(False, (number,)))
            for message in (
                wire.Neighbors(((number, b"\xff" * 16),)),
                announcement_of(number, f"x = {number}"),
                wire.StrategyEvent(header, 0, wire.Event(number, 1, 1, 0.0, 1, {"x": 0}, bytes(200))),
            ):
                broker.hop_handlers[type(message)](Peer(number, 1), message)
            broker.hop_handlers[wire.Distances](Peer(1, 1), wire.Distances(((number, b"\xff"),), bytes(9), number))
            world.run(0.005)
        world.run(5)  # the bounded send queue, whose length varies widely, drains
        world.forget()
        return memory.in_use()

    attack(range(100, 22_000))
    assert len(broker.routing._history.entries) == MAX_ENTRIES
    full = attack(range(22_000, 26_000))
    assert attack(range(26_000, 30_000)) - full < 50_000
    world.run(20)
    world.publish(0, wait=1.0)
    assert world.delivered[1] == [0]


def test_as_many_events_are_held_after_many_times_the_limit(monkeypatch):
    monkeypatch.setattr(strategy, "MAX_HELD", 4)
    world = cut_off()
    for first in range(0, 30, 10):
        for _ in range(10):
            world.publish(0, size=LARGE, wait=0.0)
        world.link(0, 1)
        world.run(15)
        assert sorted(number for number in world.delivered[1] if number >= first) == list(range(first + 6, first + 10))
        world.unlink(0, 1)
        world.run(10)


def test_held_events_leave_latest_first_and_as_late_ones():
    world = MeshWorld(2, (0, 1), subscribers={1: A}, settle=3.0)
    world.unlink(0, 1)
    world.run(6)
    saturate(world.brokers[0].load)  # rules out a fallback flood
    for _ in range(3):
        world.publish(0, wait=0.0)
    world.link(0, 1)
    while len(world.delivered[1]) < 3:
        assert world.advance(20)
    assert [record["event"] for record in world.of_kind("event_sent")] == ["0.1.3", "0.1.2", "0.1.1"]
    assert [record["recovered"] for record in world.of_kind("delivered")] == [True] * 3


@pytest.mark.parametrize(("reason", "next_hop"), [("silent", 1), ("restarted", None)])
def test_a_restarted_neighbor_is_no_next_hop_until_its_next_vector(reason, next_hop):
    world = MeshWorld(2, (0, 1), settle=2.0)
    routing = world.brokers[0].routing
    routing.neighbor_down(Peer(1, 1), reason)
    assert routing.neighbor_towards(1) == next_hop


def test_an_event_without_an_acknowledgement_is_sent_again_if_its_subscriber_had_just_left():
    world = MeshWorld(2, (0, 1), subscribers={1: A}, settle=3.0)
    saturate(world.brokers[0].load)
    world.unlink(0, 1)
    world.publish(0, wait=8.0)
    assert world.hops() == [(0, 1)]
    world.link(0, 1)
    world.run(5)
    assert world.delivered[1] == [0]


def test_events_take_a_detour_until_the_distances_show_that_their_relay_has_gone():
    world = MeshWorld(11, (0, 1, 2), (0, 3, 4, 2), (0, *range(5, 11)), subscribers={2: A})
    world.crash(1)
    for number in range(1, 2 * int(SINGLE_FALLBACKS.burst)):
        world.publish(0, size=SIZE, wait=0.1)
        assert len(world.delivered[2]) == number
    assert {hop for hop in world.hops() if hop[1] != 1} == {(0, 3), (3, 4), (4, 2)}
