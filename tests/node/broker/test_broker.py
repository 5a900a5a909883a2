"""Complete nodes on a small simulated radio: tree formation, subscriptions, delivery and recovery from faults."""

import math
import random
from collections import Counter
from contextlib import suppress

import pytest

from roamcast.node import schema, wire
from roamcast.node.core.link.auth.keys import Key
from roamcast.node.filters import covers, parse
from roamcast.node.host.control.status import mode_of
from roamcast.node.types import Peer
from tests.node.support.radio_world import RadioWorld, chain


def settle(world, seconds=12.0):
    """Wait for beacons, elections and merges."""
    world.run(seconds)
    assert_one_tree(world)


def assert_one_tree(world):
    """Assert that all running nodes form one tree, and that both ends of each link agree."""
    links = world.tree_links()
    for node, own in links.items():
        for link in own:
            assert link in links[link.other_end(node)], f"{link} is open at {node} alone"
        assert own == set(world.brokers[node].tree.links.values())
    assert len(set().union(*links.values())) == len(links) - 1
    assert len(world.leaders()) == 1


def attach(world, node, *filters, client="c"):
    got = []
    world.brokers[node].attach(client, got.append)
    for text in filters:
        world.brokers[node].subscribe(client, text)
    return got


def test_a_chain_becomes_a_tree_and_events_cross_it():
    world = chain(6)
    settle(world)
    got = {node: attach(world, node, f'kind = "{"ab"[node % 2]}"') for node in range(6)}
    world.run(2.0)
    world.brokers[0].publish("c", {"kind": "b", "value": 1.5}, b"payload")
    world.run(1.0)
    assert {node: len(events) for node, events in got.items()} == {0: 0, 1: 1, 2: 0, 3: 1, 4: 0, 5: 1}
    event = got[5][0]
    assert (event.source, event.hop_count, event.payload, dict(event.attributes)) == (
        0,
        5,
        b"payload",
        {"kind": "b", "value": 1.5},
    )
    delivered = {record["node"]: record for record in world.of_kind("delivered")}
    assert delivered[5]["hops"] == 5
    assert delivered[5]["event"] == "0.1.1"
    assert not world.of_kind("duplicate")
    assert not world.of_kind("event_dropped")


@pytest.mark.extended_after(36)
@pytest.mark.expensive_after(5)
@pytest.mark.parametrize("forwarding", ["identity", "covering"])
@pytest.mark.parametrize("seed", range(1, 21))
def test_datagram_loss_loses_no_event_even_if_the_tree_moves(forwarding, seed):
    world = RadioWorld(9, seed=seed, loss=0.15, forwarding=forwarding)
    for row in range(3):
        world.link(*range(3 * row, 3 * row + 3))
        world.link(row, row + 3, row + 6)
    settle(world, 20.0)
    got = {node: attach(world, node, f"x > {node}", f"x > {node + 2}") for node in range(9)}
    world.run(5.0)
    for i in range(40):
        world.brokers[i % 9].publish("c", {"x": i % 12})
        world.run(0.1)
    world.run(5.0)
    counts = {node: len(events) for node, events in got.items()}
    assert counts == {node: sum(i % 12 > node for i in range(40)) for node in range(9)}


def test_a_tree_repairs_itself_around_a_broken_link_and_the_routes_follow():
    world = RadioWorld(6, seed=2)
    world.link(0, 1, 2, 3, 4, 5, 0)
    settle(world)
    got = {node: attach(world, node, "*") for node in range(6)}
    world.run(2.0)
    link = min(set().union(*world.tree_links().values()))
    world.unlink(link.low, link.high)
    world.run(8.0)
    assert_one_tree(world)
    assert any(record["link"] == str(link) for record in world.of_kind("link_lost"))
    for node in range(6):
        world.brokers[node].publish("c", {"from": node})
    world.run(1.0)
    assert all(len(events) == 6 for events in got.values())


def test_two_partitions_elect_leaders_and_merge_when_they_meet():
    world = RadioWorld(6, seed=4)
    world.link(0, 1, 2)
    world.link(3, 4, 5)
    world.run(12.0)
    assert len(world.leaders()) == 2
    got = attach(world, 5, 'kind = "x"')
    world.brokers[0].attach("p", print)
    world.link(2, 3)
    settle(world)
    world.run(1.0)
    world.brokers[0].publish("p", {"kind": "x"})
    world.run(1.0)
    assert len(got) == 1


def test_a_crashed_node_rejoins_with_a_new_epoch():
    world = chain(3, seed=5)
    settle(world)
    got = attach(world, 2, "*")
    world.brokers[0].attach("p", print)
    world.run(1.0)
    world.crash(1)
    world.run(0.3)
    world.boot(1)
    settle(world)
    world.brokers[0].publish("p", {"x": 1})
    world.run(1.0)
    assert len(got) == 1
    assert [record["epoch"] for record in world.of_kind("node_started", 1)] == [1, 2]
    assert "restarted" in {record["reason"] for record in world.of_kind("neighbor_down")}


def test_stopping_resets_all_links():
    world = chain(3, seed=6)
    settle(world)
    world.stop(1)
    world.run(0.1)
    assert {(record["node"], record["reason"]) for record in world.of_kind("link_lost")} >= {(0, "reset"), (2, "reset")}
    assert world.of_kind("node_stopped", 1)
    assert world.tree_links() == {0: set(), 2: set()}


@pytest.mark.expensive
def test_a_lossy_tree_link_does_not_flap():
    """30 % of the datagrams are lost in each direction, without MAC retries."""
    world = RadioWorld(2, seed=5, loss=0.3, tries=1)
    world.link(0, 1)
    world.run(1500.0)
    assert_one_tree(world)
    reasons = Counter(record["reason"] for record in world.of_kind("link_lost"))
    assert reasons.keys() <= {"channel", "left"}, reasons
    assert reasons["channel"] <= 2, reasons
    downs = world.of_kind("neighbor_down")
    failures = [record["t"] for record in downs if record["reason"] == "channel"]
    for record in downs:  # after a channel failure, the next beacon no longer lists the peer
        assert record["reason"] in ("channel", "one_way")
        assert any(0 <= record["t"] - at < 2 for at in failures)


def test_both_ends_close_a_dead_link_within_a_beacon_interval_and_a_probe():
    world = chain(2)
    settle(world)
    gone = world.time
    world.unlink(0, 1)
    world.run(4.0)
    lost = world.of_kind("link_lost")
    assert [record["reason"] for record in lost] == ["unanswered", "unanswered"]
    assert {record["node"] for record in lost} == {0, 1}
    assert max(record["t"] for record in lost) - gone < 1.25 * world.config.hello_interval + 0.5


def test_a_large_event_crosses_in_fragments():
    world = chain(3, seed=7, loss=0.05)
    settle(world)
    got = attach(world, 2, "*")
    world.brokers[0].attach("p", print)
    world.run(1.0)
    payload = random.Random(1).randbytes(32768)
    world.brokers[0].publish("p", {"x": 1}, payload)
    world.run(3.0)
    assert [event.payload for event in got] == [payload]


def test_same_seed_same_records():
    def records():
        world = RadioWorld(5, seed=8, loss=0.1)
        world.link(0, 1, 2, 3, 4, 0)
        for node in range(5):
            attach(world, node, "x > 1")
        world.run(8.0)
        world.brokers[0].publish("c", {"x": 2})
        world.unlink(0, 1)
        world.run(8.0)
        return world.records

    assert records() == records()


# ---- the oracle, over the radio ------------------------------------------------------------------------
def minimal_cover(filters):
    return {
        key: f
        for key, f in filters.items()
        if not any(other != key and covers(g, f) and (other < key or not covers(f, g)) for other, g in filters.items())
    }


def expected_filters(world, subscribed, node, to):
    """Compute from scratch the filters that `node` should have announced to its tree neighbor `to`."""
    filters = {f.hash: f for f in subscribed[node]}
    for link in world.brokers[node].routing.links:
        other = link.other_end(node)
        if other != to:
            filters |= expected_filters(world, subscribed, other, node)
    return minimal_cover(filters) if world.config.forwarding == "covering" else filters


@pytest.mark.expensive_after(5)
@pytest.mark.extended
@pytest.mark.parametrize("forwarding", ["identity", "covering"])
@pytest.mark.parametrize("seed", range(3))
def test_tables_match_the_oracle_after_random_movement(seed, forwarding):
    """Ten hosts move, subscribe, unsubscribe and publish, with 10 % loss and no table digests."""
    world = RadioWorld(10, seed=seed, loss=0.1, forwarding=forwarding, digest=False)
    rng = random.Random(f"walk {seed}")
    positions = {node: [rng.uniform(0, 3), rng.uniform(0, 3)] for node in range(10)}
    filters = [parse(text) for text in ("x > 1", "x > 3", "x > 5", "x = 4", 'kind = "a"', "*", "x in [4, 5]")]
    subscribed = {node: set() for node in range(10)}
    got = {node: attach(world, node) for node in range(10)}
    for step in range(200):
        for node, position in positions.items():
            position[:] = [min(max(at + rng.gauss(0, 0.06), 0.0), 3.0) for at in position]
        radius = 1.3 if step < 199 else 5.0
        world.hears = {
            a: {b for b in positions if a != b and math.dist(positions[a], positions[b]) < radius} for a in positions
        }
        node = rng.randrange(10)
        subscription = rng.choice(filters)
        if rng.random() < 0.5:
            world.brokers[node].subscribe("c", subscription)
            subscribed[node].add(subscription)
        elif rng.random() < 0.5:
            world.brokers[node].unsubscribe("c", subscription)
            subscribed[node].discard(subscription)
        world.brokers[node].publish("c", {"x": rng.randrange(8)})
        world.run(0.4)
    world.run(30.0)
    assert_one_tree(world)
    assert len(world.of_kind("link_lost")) > 5, "they hardly moved"
    for node, broker in world.brokers.items():
        for link in broker.routing.links:
            peer = link.other_end(node)
            assert broker.routing.table.filters_of(link) == expected_filters(world, subscribed, peer, node)
    delivered = Counter((record["node"], record["event"]) for record in world.of_kind("delivered"))
    assert max(delivered.values()) == 1, "nothing twice"
    for events in got.values():
        events.clear()
    world.brokers[0].publish("c", {"x": 4})
    world.run(2.0)
    assert {node for node, events in got.items() if events} == {
        node for node, own in subscribed.items() if any(f.matches({"x": 4}) for f in own)
    }


# ---- untrusted input --------------------------------------------------------------------------------
def state_of(broker):
    return (set(broker.neighbors.two_way), set(broker.routing.links), list(broker.routing.table), broker.tree.status())


def drops(world, node):
    total = Counter()
    for record in world.of_kind("traffic", node):
        for row in record["dropped"]:
            total[row["reason"]] += row["datagrams"]
    return total


def test_malformed_and_replayed_datagrams_are_counted_and_change_nothing():
    world = chain(2, seed=9)
    settle(world)
    broker = world.brokers[0]
    heard = []
    arrive = broker.datagram_received
    broker.datagram_received = lambda datagram: (heard.append(datagram), arrive(datagram))
    world.run(2.0)
    broker.datagram_received = arrive
    before = state_of(broker)
    dropped = drops(world, 0)
    sent = broker.endpoint.counter
    rng = random.Random(1)
    bad = [b"", b"Rc", rng.randbytes(5000)] + [rng.randbytes(50) for _ in range(50)]
    bad += [heard[-1][:cut] for cut in range(len(heard[-1]))]
    for datagram in bad:
        broker.datagram_received(datagram)
    for datagram in heard:
        broker.datagram_received(datagram)
    assert state_of(broker) == before
    assert broker.endpoint.counter == sent
    world.run(1.5)
    new = drops(world, 0) - dropped
    assert new["stale"] == len(heard)
    assert new.total() == len(bad) + len(heard)


class MessageFuzzer:
    """Well-formed messages with values that no honest node sends, made of ids and link tokens near the real ones."""

    def __init__(self, rng, world, sender):
        self.rng = rng
        self.numbers = [0, 1, 2, 3, 4, 7, 64, 255, 2**16 - 1, 2**32 - 1]
        self.channels = []  # (peer end, link_token, expected sequence number)
        for node, broker in world.brokers.items():
            for link in broker.routing.links:
                self.numbers += [link.link_token, broker.links.received_position(link)]
                if link.other_end(node) == sender:
                    self.channels.append((node, link.link_token, broker.links.received_position(link)))
        self.filters = [parse(text) for text in ("*", "x > 1", 'kind = "a"')]
        self.inside = [table for table in schema.messages().values() if table.inside]

    def message(self, table):
        cls = wire.CLASSES[table.name]
        message = cls(*[self.value(field.type) for field in table.fields])
        if self.channels and hasattr(message, "recipients"):
            message = message._replace(recipients=(self.rng.choice(self.channels),))
        return message

    def value(self, kind):
        choice = self.rng.choice
        bound = self.rng.randint(0, 4)
        if kind.kind in schema.UNSIGNED:
            return choice(self.numbers)
        return {
            "list": lambda: tuple(self.value(kind.items[0]) for _ in range(min(bound, kind.bound))),
            "tuple": lambda: tuple(self.value(item) for item in kind.items),
            "optional": lambda: self.value(kind.items[0]) if bound else None,
            "text": lambda: choice(["", "busy", "met"]),
            "bytes": lambda: self.rng.randbytes(min(8, kind.bound)),
            "f64": lambda: choice([0.0, -1.0, 1e300]),
            "bool": lambda: bool(bound % 2),
            "attributes": lambda: {"x": bound},
            "filter": lambda: choice(self.filters),
            "message": lambda: self.message(choice(self.inside)),
        }[kind.kind]()


@pytest.mark.extended
@pytest.mark.parametrize("seed", range(4))
@pytest.mark.expensive_after(1)
def test_a_hostile_tree_neighbor_neither_crashes_a_node_nor_keeps_it_from_healing(seed):
    world = RadioWorld(4, seed=seed)
    world.link(0, 1, 2, 3, 0)
    settle(world)
    for node in range(4):
        attach(world, node, f"x = {node}", client="honest")
    rng = random.Random(seed)
    tables = [table for name, table in schema.messages().items() if name != "MODE"]  # which ends the tree for good
    sent = 0
    for _ in range(2000):
        try:
            message = MessageFuzzer(rng, world, 1).message(rng.choice(tables))
            world.brokers[1].endpoint.broadcast(message)
            sent += 1
        except ValueError:
            continue  # out of bounds, so the codec would reject it too
        world.run(0.005)
    assert sent > 500
    world.run(40.0)
    assert_one_tree(world)
    world.run(world.config.client_age)  # forged sessions expire, and digests repair what other forgeries did
    assert_one_tree(world)
    for broker in world.brokers.values():
        local = {f"x = {node}" for node in range(4)}
        assert {str(f) for _, f in broker.routing.table} == local
        for link, announced in broker.routing.links.items():
            peer = world.brokers[link.other_end(broker.local.node)]
            assert announced.filters == peer.routing.table.filters_of(link)


@pytest.mark.seeds(extended=1, expensive=4)
def test_a_network_that_a_hostile_neighbor_takes_off_the_tree_still_delivers(seed):
    world = RadioWorld(4, seed=seed)
    world.link(0, 1, 2, 3, 0)
    settle(world)
    got = [attach(world, node, "honest exists") for node in range(4)]
    world.brokers[1].endpoint.broadcast(wire.Mode(1, 0, 0))
    rng = random.Random(seed)
    tables = list(schema.messages().values())
    for _ in range(2000):
        with suppress(ValueError):  # out of bounds, so the codec would reject it too
            world.brokers[1].endpoint.broadcast(MessageFuzzer(rng, world, 1).message(rng.choice(tables)))
        world.run(0.005)
    world.run(40.0)
    for broker in world.brokers.values():
        assert mode_of(broker.routing) == "broadcast"
        broker.publish("c", {"honest": True})
    world.run(2.0)
    assert [len(events) for events in got] == [4] * 4


def test_an_exhausted_datagram_counter_silences_the_node_and_is_recorded():
    world = chain(2)
    settle(world)
    world.brokers[1].endpoint.counter = 2**32 - 1 - 3
    world.run(12.0)
    (record,) = world.of_kind("limit_reached")
    assert (record["node"], record["name"], record["limit"]) == (1, "datagram_counter", 2**32 - 1)
    assert world.brokers[1].endpoint.counter == 2**32 - 1
    assert [record["neighbor"] for record in world.of_kind("neighbor_down", 0)] == [1]
    world.brokers[1].stop()


def test_a_group_key_rejects_outsiders():
    world = chain(2, seed=10, secret="open sesame")
    settle(world)
    before = drops(world, 0)
    unauthenticated = wire.encode(Peer(7, 1), 1, [wire.Reset(1)])
    world.brokers[0].datagram_received(unauthenticated)
    world.brokers[0].datagram_received(
        wire.encode(Peer(7, 1), 1, [wire.Reset(1)], wire.MacContext(Key(0, bytes(32)), b""))
    )
    world.run(1.5)
    assert drops(world, 0) - before == {"unauthenticated": 1, "forged": 1}


# ---- traffic records ----------------------------------------------------------------------------------
def test_traffic_adds_up_to_the_bytes_on_the_air():
    world = chain(3, seed=11)
    sent = Counter()
    received = Counter()
    for node, env in world.envs.items():

        def count(send, node=node):
            def counting(*arguments):
                sent[node] += len(arguments[-1])
                send(*arguments)

            return counting

        env.broadcast = count(env.broadcast)
        env.unicast = count(env.unicast)
        broker = world.brokers[node]

        def receive(datagram, broker=broker, node=node, handle=broker.datagram_received):
            received[node] += len(datagram)
            handle(datagram)

        broker.datagram_received = receive
    settle(world)
    got = attach(world, 2, "*")
    world.brokers[0].attach("p", print)
    world.run(1.0)
    for _ in range(5):
        world.brokers[0].publish("p", {"x": 1})
    world.run(3.0)
    assert len(got) == 5
    for node in (0, 1, 2):
        world.brokers[node].stop()
        records = world.of_kind("traffic", node)
        assert sum(row["bytes"] for record in records for row in record["sent"]) == sent[node]
        assert sum(row["bytes"] for record in records for row in record["received"]) == received[node]
    events = sum(
        row["messages"] for record in world.of_kind("traffic", 0) for row in record["sent"] if row["type"] == "EVENT"
    )
    assert events == 5
    types = {row["type"] for record in world.records if record["kind"] == "traffic" for row in record["sent"]}
    assert {"HELLO", "SUB", "EVENT", "ACK", "LEADER", "JOIN"} <= types
    assert "DATA" not in types


def test_a_quiet_interval_writes_no_traffic_record():
    world = RadioWorld(1, hello_interval=10.0, traffic_interval=1.0)
    world.run(30.0)
    assert 2 <= len(world.of_kind("traffic")) <= 4
