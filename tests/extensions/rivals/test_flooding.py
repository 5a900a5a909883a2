"""The flooding strategies, on the simulated radio."""

from collections import Counter, defaultdict

import pytest
from hypothesis import given
from hypothesis import strategies as st

from roamcast import topologies
from roamcast.emulation.observe import observe
from roamcast.node import wire
from roamcast.node.core.link.airtime import broadcast_cost
from roamcast.node.core.link.unicast import one_hop
from roamcast.node.schema.config import FLOODING_STRATEGIES
from roamcast.node.strategies.mesh.relays import select_relays
from roamcast.node.types import Peer
from tests.node.support.lossy_air import event
from tests.node.support.radio_world import RadioWorld
from tests.node.support.strategies.mesh_node import MeshNode

CHAIN = [[100 * k, 0] for k in range(4)]
ROOM = [[k, 0] for k in range(8)]
DIAMOND = [[0, 0], [100, 30], [100, -30], [200, 0]]
EVENTS = 40


def run(strategy, positions, faults=(), flow=None, **node):
    """Host 0 publishes to all. Return the deliveries by host, and the messages sent by type and host."""
    workload = {
        "subscribe": [{"filter": "x = 1"}],
        "publish": [{"hosts": [0], "at": 10, "until": 11.99, "every": 0.05, "event": {"x": 1}} | (flow or {})],
    }
    tables = {"run": {"duration": 14, "deadline": 1}, "mobility": {"positions": positions}, "faults": list(faults)}
    tables |= {"node": {"tree": "none", "strategy": strategy, **node}, "workload": workload}
    delivered = Counter()
    sent = defaultdict(Counter)

    def record(t, host, kind, fields):
        if kind == "delivered":
            delivered[host] += 1
        elif kind == "traffic":
            for row in fields["sent"]:
                sent[row["type"]][host] += row["messages"]

    observe(topologies.build(tables), record)
    return [delivered[host] for host in range(len(positions))], sent


@pytest.mark.parametrize("strategy", FLOODING_STRATEGIES)
def test_events_cross_a_chain_and_only_mpr_sends_beacons(strategy):
    delivered, sent = run(strategy, CHAIN, flood_probability=1.0)
    assert delivered == [EVENTS] * 4
    assert (set(sent) == {"STRATEGY_EVENT"}) == (strategy != "mpr_flood")


@pytest.mark.parametrize(
    "security",
    [{}, {"secret": "emulated"}, {"secret": "emulated", "signatures": True}],
    ids=["open", "keyed", "signed"],
)
@pytest.mark.parametrize("strategy", FLOODING_STRATEGIES)
def test_events_larger_than_a_datagram_cross_a_chain(strategy, security):
    flow = {"every": 0.35, "payload": 1200}
    delivered, sent = run(strategy, CHAIN[:3], flow=flow, flood_probability=1.0, **security)
    assert delivered == [6] * 3
    assert sent["BROADCAST_FRAGMENT"][1] == 2 * 6
    assert ("HELLO" in sent) == (strategy == "mpr_flood" or bool(security))


@pytest.mark.parametrize("strategy", ["flood", "counter_flood"])
def test_an_event_with_more_fragments_than_the_radio_queue_holds_arrives(strategy):
    delivered, _ = run(strategy, CHAIN[:3], flow={"every": 5, "payload": 100_000})
    assert delivered == [1] * 3


def pair():
    """Return a world of two flooding nodes, and the list of events that node 1 delivers."""
    world = RadioWorld(2, tree="none", strategy="flood")
    world.link(0, 1)
    received = []
    for broker in world.brokers.values():
        broker.attach("app", received.append)
    world.brokers[1].subscribe("app", "x = 1")
    return world, received


def test_a_full_fragment_queue_drops_events_until_it_has_drained(monkeypatch):
    monkeypatch.setattr(one_hop, "MAX_WAITING_FRAGMENTS", 20)
    world, received = pair()
    for pause in (0, 1, 1):
        world.brokers[0].publish("app", {"x": 1}, bytes(21_000))
        world.run(pause)
    assert [event.sequence for event in received] == [1, 3]
    assert [record["name"] for record in world.of_kind("limit_reached")] == ["broadcast_queue"]


@pytest.mark.parametrize(("age", "deliveries"), [(150, 0), (50, 1)])
def test_a_fresh_copy_of_an_event_from_before_a_restart_is_not_delivered(age, deliveries):
    world, received = pair()
    world.run(5)
    world.crash(1)
    broker = world.boot(1)
    broker.attach("app", received.append)
    broker.subscribe("app", "x = 1")
    world.run(0.1)
    world.brokers[0].endpoint.broadcast(wire.StrategyEvent(b"", age, wire.Event(9, 1, 1, 0.0, 1, {"x": 1}, b"")))
    world.run(0.1)
    assert len(received) == deliveries


def test_fragments_from_before_and_after_a_restart_are_not_joined():
    world, received = pair()
    for counter, (epoch, index) in enumerate([(1, 1), (2, 0), (2, 1)], 1):
        event = wire.Event(9, epoch, 1, 0.0, 1, {"x": 1}, bytes([epoch]) * 100)
        encoded = wire.encode_message(wire.StrategyEvent(b"", 0, event))
        fragment = wire.BroadcastFragment(1, index, 2, encoded[60:] if index else encoded[:60])
        world.brokers[1].datagram_received(wire.encode(Peer(9, epoch), counter, [fragment]))
    assert [event.payload for event in received] == [bytes([2]) * 100]


@pytest.mark.parametrize("reason", [{"secret": "emulated"}, {"force_beacons": True}])
def test_beacons_are_sent_where_they_are_needed(reason):
    delivered, sent = run("flood", CHAIN[:3], **reason)
    assert "HELLO" in sent
    assert delivered == [EVENTS] * 3


@pytest.mark.parametrize(
    ("strategy", "settings", "per_event"),
    [
        ("flood", {}, 8),
        ("counter_flood", {}, 3),
        ("counter_flood", {"flood_copies": 2}, 2),
        ("probabilistic_flood", {"flood_probability": 0.3}, 1 + 7 * 0.3),
        ("mpr_flood", {}, 1),
    ],
)
def test_transmission_counts_in_a_single_cell(strategy, settings, per_event):
    delivered, sent = run(strategy, ROOM, flow={"payload": 0}, **settings)
    assert delivered == [EVENTS] * 8
    assert sent["STRATEGY_EVENT"].total() / EVENTS == pytest.approx(per_event, abs=0.45)


def test_counter_flooding_cancels_the_copies_of_long_frames_too():
    delivered, sent = run("counter_flood", ROOM, flow={"payload": 1000})
    assert delivered == [EVENTS] * 8
    assert sent["STRATEGY_EVENT"].total() / EVENTS == pytest.approx(3, abs=0.45)


@pytest.mark.parametrize(("faults", "relay"), [([], 2), ([{"at": 3, "host": 2, "action": "crash"}], 1)])
def test_one_of_two_equal_neighbors_relays_and_the_other_takes_over(faults, relay):
    delivered, sent = run("mpr_flood", DIAMOND, faults, greetings=False)
    assert delivered[3] == EVENTS
    assert sent["STRATEGY_EVENT"] == {0: EVENTS, relay: EVENTS}


@pytest.mark.extended
@given(st.dictionaries(st.integers(1, 8), st.sets(st.integers(0, 20))))
def test_relays_cover_all_two_hop_neighbors(neighbors):
    relays = select_relays(0, neighbors)
    two_hop = set().union(*neighbors.values()) - {0, *neighbors}
    assert two_hop <= set().union(*(neighbors[relay] for relay in relays))
    assert len(set(relays)) == len(relays) <= len(two_hop)


def test_indispensable_relays_are_chosen_before_the_largest():
    assert select_relays(0, {1: {10, 11, 12}, 2: {11, 12, 13, 14}, 3: {13, 14, 15}}) == [1, 3]


def test_the_flood_rate_allows_a_burst_of_two_seconds():
    node = MeshNode("flood", flood_rate=2)
    for number in range(1, 6):
        node.receive_event(2, number)
    node.run(1)
    assert (len(node.sent), node.drops()) == (4, {"not_repeated": 1})


def test_counter_flooding_waits_for_up_to_forty_airtimes_of_the_frame():
    node = MeshNode("counter_flood", base_rate=1e6)
    node.receive_event(2, payload=bytes(500))
    node.run(1)
    airtime = broadcast_cost(len(wire.encode_message(event(1, bytes(500)))), 1e6)
    assert [time for time, _ in node.sent] == [pytest.approx(40 * airtime / 2)]
