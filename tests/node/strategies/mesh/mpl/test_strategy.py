"""Broadcast with local repair, on whole brokers. Every host subscribes to all events."""

import random
from collections import Counter
from itertools import combinations
from unittest.mock import patch

import pytest

from roamcast.node import wire
from roamcast.node.core.parts import message_codec
from roamcast.node.strategies.mesh.mpl.header import Header
from roamcast.node.types import Peer
from tests.node.support import memory
from tests.node.support.radio_world import RadioWorld
from tests.node.support.recovery.budget_nodes import Charges

SIGNED = {"secret": "emulated", "signatures": True}


class Network(RadioWorld):
    def __init__(self, hosts, *chains, **config):
        self.delivered = {host: [] for host in range(hosts)}  # the events' numbers
        self.datagrams = {}  # those that had a host in range -> their time
        self.published = 0
        super().__init__(hosts, strategy="mpl", **config)
        for chain in chains:
            self.link(*chain)
        self.run(5)
        self.datagrams.clear()

    def boot(self, node):
        def deliver(event):
            self.delivered[node].append(event.attributes["n"])

        broker = super().boot(node)
        broker.attach("app", deliver, deliver)
        broker.subscribe("app", "n exists")
        return broker

    def transmit(self, sender, receiver, datagram):
        self.datagrams[datagram] = self.time
        return super().transmit(sender, receiver, datagram)

    def publish(self, host, count=1, size=0, interval=0.0):
        for _ in range(count):
            self.brokers[host].publish("app", {"n": self.published}, bytes(size))
            self.published += 1
            if interval:
                self.run(interval)

    def sent(self, kind):
        """Return the datagrams that hold a message of this type."""
        return [data for data in self.datagrams if kind in map(type, self.decode(data, False).messages)]

    def assert_all_delivered_once(self):
        for host, numbers in self.delivered.items():
            assert sorted(numbers) == list(range(self.published)), host


def cell(hosts, extra=0, **config):
    """Return a network in which the first `hosts` hosts hear each other, and `extra` further hosts hear nobody."""
    return Network(hosts + extra, *combinations(range(hosts), 2), **config)


@pytest.mark.extended_after(5)
@pytest.mark.parametrize("size", [0, 1120, 3000, 20_000])
@pytest.mark.parametrize("config", [{}, SIGNED, {"backfill_window": 0.0}], ids=["open", "signed", "no backfill"])
def test_all_events_cross_a_lossy_chain(size, config):
    network = Network(4, range(4), **config)
    network.loss = 0.3
    network.publish(0, count=4, size=size, interval=0.5)
    network.run(30)
    network.assert_all_delivered_once()


def test_most_hosts_of_a_cell_cancel_their_rebroadcast():
    network = cell(12)
    network.publish(0, count=10, interval=0.2)
    network.assert_all_delivered_once()
    assert len(network.of_kind("event_sent")) < 10 * 6
    assert not network.sent(wire.MplRequest)


def test_small_events_share_a_datagram():
    network = cell(2)
    network.publish(0, count=10)
    network.run(0.05)
    network.assert_all_delivered_once()
    assert len(network.sent(wire.StrategyEvent)) == 1


def test_an_event_too_large_for_a_flood_is_offered_at_once():
    network = cell(2)
    network.publish(0, size=5000, interval=0.2)
    network.assert_all_delivered_once()


def test_only_the_named_neighbor_answers_a_request_and_does_so_at_once():
    network = cell(3)
    network.publish(0, interval=0.5)
    mesh = network.brokers[0].routing
    [entry] = mesh._history.entries
    for recipient, delays in [(0, [0.0]), (2, [])]:
        network.records.clear()
        start = network.time
        mesh.hop_handlers[wire.MplRequest](Peer(1, 1), wire.MplRequest(recipient, entry.tag))
        network.run(0.5)
        assert [round(record["t"] - start, 3) for record in network.of_kind("event_sent")] == delays


@pytest.mark.parametrize(
    ("header", "copies"), [(Header(False), 0), (Header(True), 2), (Header(False, is_fallback=True), 2)]
)
def test_each_copy_of_a_repair_or_a_fallback_flood_counts_against_the_own_floods(header, copies):
    broker = Network(1).brokers[0]
    message = wire.StrategyEvent(message_codec.encode(header), 0, wire.Event(9, 1, 1, 0.0, 1, {"n": 0}, b""))
    with patch.object(broker.budget, "overheard", wraps=broker.budget.overheard) as overheard:
        for sender in (1, 2):
            broker.hop_handlers[wire.StrategyEvent](Peer(sender, 1), message)
    assert overheard.call_count == copies


@pytest.mark.parametrize(
    ("size", "debt", "recipients", "is_charged"),
    [
        pytest.param(100, 0.0, [None], False, id="small"),
        pytest.param(100, 5.0, [None], False, id="small, in debt"),
        pytest.param(3000, 0.0, [1], True, id="large"),
        pytest.param(3000, 5.0, [], False, id="large, in debt"),
    ],
)
def test_a_repair_counts_as_recovery_and_its_sender_pays_only_for_a_large_one(size, debt, recipients, is_charged):
    network = cell(2)
    network.publish(0, size=size, interval=0.5)
    network.records.clear()
    broker = network.brokers[0]
    assert broker.load.neighborhood().recovery == 0
    broker.budget.charge(debt)
    charges = Charges(broker.budget)
    [entry] = broker.routing._history.entries
    broker.hop_handlers[wire.MplRequest](Peer(1, 1), wire.MplRequest(0, entry.tag))
    network.run(0.1)
    assert [record["recipient"] for record in network.of_kind("event_sent")] == recipients
    assert charges.recovery == pytest.approx(is_charged * broker.load.unicast_airtime(size), rel=0.05)
    assert broker.load.neighborhood().recovery > 0


def test_a_stranger_is_greeted_at_most_every_four_seconds():
    network = cell(2)
    network.publish(0, interval=0.5)
    network.brokers[0].neighbors.stop()
    network.crash(1)
    network.run(1)
    greetings = []
    for _ in range(4):
        network.datagrams.clear()
        network.brokers[0].hop_handlers[wire.Neighbors](Peer(9, 1), wire.Neighbors(()))
        network.run(1.5)
        greetings.append(len(network.sent(wire.MplSummary)))
    assert greetings == [1, 0, 0, 1]


def test_a_duplicate_adds_no_entry_to_the_summaries():
    network = Network(3, range(3))
    network.publish(0, interval=0.5)
    assert len(network.brokers[0].routing._history.entries) == 1


def test_the_jitter_does_not_limit_the_throughput():
    network = Network(3, range(3))
    network.publish(0, count=200, size=1000, interval=0.004)
    network.run(0.1)
    network.assert_all_delivered_once()


def test_one_neighbor_repairs_a_loss_although_the_publisher_has_gone():
    network = Network(5, (1, 0, 2), (0, 3))
    network.publish(0, interval=1.0)
    network.crash(0)
    network.records.clear()
    for holder in (1, 2, 3):  # these cannot hear each other
        network.link(holder, 4)
    network.run(4)
    network.assert_all_delivered_once()
    assert len(network.of_kind("event_sent")) == 1
    assert [record["recovered"] for record in network.of_kind("delivered")] == [True]


def test_the_next_neighbor_that_lists_an_event_is_asked_if_the_first_does_not_answer():
    network = Network(3, (0, 1))
    network.publish(0, interval=3.0)
    [*_, summary] = network.decode(network.sent(wire.MplSummary)[-1], False).messages
    network.brokers[2].hop_handlers[wire.MplSummary](Peer(0, 1), summary)
    network.run(0.1)
    network.link(1, 2)
    network.run(2)
    requests = [network.decode(datagram, False).messages[0] for datagram in network.sent(wire.MplRequest)]
    assert (requests[0].recipient, requests[-1].recipient) == (0, 1)
    network.assert_all_delivered_once()


def test_two_partitions_exchange_the_events_of_a_minute():
    network = Network(4, (0, 1), (2, 3))
    for _ in range(30):
        network.publish(0, count=3, interval=0.5)
        network.publish(3, interval=0.5)
    network.link(1, 2)
    network.run(5)
    network.assert_all_delivered_once()


def test_a_single_old_event_is_found_among_many_newer_ones():
    network = cell(2, extra=1)
    network.publish(2)
    network.publish(0, count=60, interval=0.5)
    network.link(1, 2)
    network.run(6)
    network.assert_all_delivered_once()


def test_events_beyond_the_backfill_window_are_not_repaired():
    network = Network(2, backfill_window=10.0)
    network.publish(0, interval=11.0)
    network.publish(0, interval=1.0)
    network.link(0, 1)
    network.run(8)
    assert network.delivered[1] == [1]


def test_a_restarted_host_does_not_request_the_events_of_its_previous_incarnation():
    network = cell(2)
    network.publish(0, count=5, interval=0.1)
    network.crash(1)
    network.boot(1)
    network.run(20)
    network.assert_all_delivered_once()
    assert not network.sent(wire.MplRequest)


def test_a_repair_that_understates_its_age_is_not_delivered_again_after_a_restart():
    """An age leaves out the time in the radios' queues."""
    network = cell(2)
    network.publish(0, interval=0.1)
    network.crash(1)
    network.boot(1)
    network.run(2)
    [stored] = network.brokers[0].store
    network.brokers[0].endpoint.broadcast(wire.StrategyEvent(message_codec.encode(Header(True)), 1800, stored.event))
    network.run(1)
    network.assert_all_delivered_once()


def test_an_own_event_that_a_queue_has_held_across_a_restart_is_not_delivered_again():
    network = cell(2)
    network.publish(1, interval=0.1)
    [stored] = network.brokers[0].store
    network.crash(1)
    network.boot(1)
    network.run(0.3)
    network.brokers[0].endpoint.broadcast(wire.StrategyEvent(message_codec.encode(Header(False)), 10, stored.event))
    network.run(1)
    network.assert_all_delivered_once()


def test_a_repair_with_a_forged_payload_is_rejected():
    network = Network(2, **SIGNED)
    network.publish(0, interval=1.0)
    [stored] = network.brokers[0].store
    stored.event = stored.event._replace(payload=b"forged")
    network.link(0, 1)
    network.run(10)
    assert network.of_kind("event_rejected", 1)
    assert not network.delivered[1]


def test_repairs_give_way_to_fresh_events():
    network = Network(2, base_rate=1e6)
    network.publish(0, count=150, size=1000, interval=0.1)
    network.link(0, 1)
    network.run(3)
    network.publish(0, interval=0.02)
    assert 150 in network.delivered[1]
    assert len(network.delivered[1]) < 150
    network.run(20)
    network.assert_all_delivered_once()


def test_a_backlog_of_fragmented_events_is_repaired_by_unicasts():
    network = Network(3, base_rate=1e6, data_rate=1e6)
    for _ in range(10):
        for host in range(3):
            network.publish(host, size=5000, interval=0.02)
    network.run(5)
    network.link(0, 1, 2, 0)
    network.run(40)
    network.assert_all_delivered_once()


def test_a_small_event_is_repaired_while_a_large_one_arrives():
    network = cell(2)
    for _ in range(4):
        network.publish(0, size=250_000)
    network.run(0.3)
    network.unlink(0, 1)
    network.publish(0, interval=0.001)
    network.link(0, 1)
    while 4 not in network.delivered[1]:
        network.run(0.05)
    assert len(network.delivered[1]) < 5


def test_summaries_are_suppressed_in_a_cell_and_back_off_without_events():
    network = cell(8)
    network.publish(0, count=20, interval=0.5)
    assert 10 <= len(network.sent(wire.MplSummary)) <= 30  # in 80 beacons
    network.run(30)
    network.datagrams.clear()
    network.run(64)
    assert 4 <= len(network.sent(wire.MplSummary)) <= 12  # in 512 beacons


def check_history(seed):
    """After random partitions and restarts, a host has each event once that was published during its last uptime."""
    rng = random.Random(seed)
    hosts = range(5)
    network = Network(len(hosts), hosts, seed=seed, loss=rng.choice([0, 0.3]))
    booted_at = dict.fromkeys(hosts, 0.0)
    events = []  # the time and publisher of each
    for action in rng.choices(["publish", "link", "unlink", "restart"], [10, 2, 5, 1], k=50):
        host, other = rng.sample(hosts, 2)
        if action == "publish":
            events.append((network.time, host))
            network.publish(host, size=rng.choice([0, 0, 900, 2000]))
        elif action == "restart":
            network.crash(host)
            network.run(0.2)
            network.boot(host)
            booted_at[host] = network.time
        else:
            getattr(network, action)(host, other)
        network.run(rng.choice([0, 0.003, 0.03, 1.5]))
    network.loss = 0.0
    for pair in combinations(hosts, 2):
        network.link(*pair)
    network.run(40)
    for host, numbers in network.delivered.items():
        assert set(Counter(numbers).values()) <= {1}, seed
        due = {n for n, (at, source) in enumerate(events) if at > max(booted_at[host] + 1.1, booted_at[source])}
        assert due <= set(numbers), (seed, host)


@pytest.mark.seeds(1, extended=3, expensive=100)
def test_random_histories_lose_and_repeat_nothing(seed):
    check_history(seed)


@pytest.mark.expensive
def test_memory_levels_off_under_forged_events_and_summaries():
    network = Network(2, cache_bytes=2000)
    rng = random.Random(1)
    header = message_codec.encode(Header(False))

    def attack(numbers):
        for number in numbers:
            for message in (
                wire.MplSummary(0, rng.randbytes(30), bytes(10)),
                wire.StrategyEvent(header, 0, wire.Event(number, 1, 1, 0.0, 1, {"x": 0}, bytes(200))),
            ):
                network.brokers[0].hop_handlers[type(message)](Peer(number, 1), message)
        network.records.clear()
        return memory.in_use()

    full = attack(range(100, 12_000))
    assert attack(range(12_000, 14_000)) - full < 50_000
    network.run(30)
    network.publish(1, interval=1.0)
    network.link(0, 1)
    network.run(10)
    network.assert_all_delivered_once()


def test_an_event_crosses_the_only_link_between_two_groups_that_each_agree_among_themselves():
    network = Network(8, (1, 0, 2), (0, 3), (0, 4), (5, 4, 6), (4, 7))
    transmit = network.transmit

    def lose_floods_between_the_groups(sender, receiver, datagram):
        kinds = set(map(type, network.decode(datagram, False).messages))
        is_lost = {sender, receiver} == {0, 4} and kinds & {wire.StrategyEvent, wire.MplSummary}
        return not is_lost and transmit(sender, receiver, datagram)

    for _ in range(2):
        with patch.object(network, "transmit", lose_floods_between_the_groups):
            network.publish(1)
            network.publish(5)
            network.run(4)
        network.run(20)
        network.assert_all_delivered_once()
