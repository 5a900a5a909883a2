"""A part's messages beyond its neighbors, and to and from roaming clients: each arrives once, or fails."""

import random
from collections import Counter
from typing import NamedTuple

import pytest

from roamcast.node import wire
from roamcast.node.core.parts import distant, message_codec
from roamcast.node.handoff.beacons import BeaconSelection
from roamcast.node.handoff.jedi import Jedi
from roamcast.node.parts import SendFailure
from roamcast.testing import Network


class Note(NamedTuple):
    number: int
    filling: bytes = b""


class Listener:
    messages = [Note]

    def on_start(self):
        self.heard = []
        self.failed = []

    def on_message(self, sender, message):
        self.heard.append((sender, message.number))

    def post(self, to, number, size=0, routed=False):
        send = self.send_routed if routed else self.send
        send(to, Note(number, bytes(size)), on_failure=lambda reason: self.failed.append((number, reason)))


class OnBroker(Listener, Jedi):
    pass


class OnClient(Listener, BeaconSelection):
    pass


BROKERS = {"handoff_protocol": {"on_broker": {"part": OnBroker, "doc": ""}}}
BOTH = BROKERS | {"broker_selection": {"on_client": {"part": OnClient, "doc": ""}}}


def row(count):
    return [(140 * host, 0) for host in range(count)]


def queries(network):
    """Return how many queries all hosts have sent."""
    network.run(15)  # until the nodes have recorded their traffic
    sent = [one for record in network.records("traffic") for one in record["sent"]]
    return sum(one["messages"] for one in sent if one["type"] == "STRATEGY_CONTROL:handoff.distant_query")


@pytest.mark.parametrize("strategy", ["subscription", "adaptive", "mpl"])
def test_short_and_long_messages_reach_a_broker_beyond_the_first_ring_and_get_an_answer(strategy):
    with Network(BROKERS, row(6), node={"strategy": strategy}) as network:
        first, last = network.part(0), network.part(5)
        for number, size in (1, 0), (2, 20_000):
            network.run(8)
            first.post(5, number, size)
            network.run(3)
            last.post(0, -number)
        network.run(8)
        assert (last.heard, first.heard) == ([(0, 1), (0, 2)], [(5, -1), (5, -2)])
        assert first.failed == last.failed == network.part(2).heard == []


def test_one_near_search_serves_several_messages():
    with Network(BROKERS, row(7)) as network:
        network.run(8)
        for number in range(4):  # the first two wait for the search, and the receipts keep its route fresh
            network.part(0).post(2, number)
            network.run(1.5 * bool(number))
        assert network.part(2).heard == [(0, number) for number in range(4)]
        assert queries(network) == 2


def test_an_unreachable_broker_and_a_route_that_breaks_are_reported_and_the_next_message_finds_a_way():
    with Network(BROKERS, row(4)) as network:
        network.run(8)
        sender = network.part(0)
        sender.post(9, 1)
        sender.post(3, 2)
        network.run(0.5)
        network.cut(2, 3)
        sender.post(3, 3)
        network.run(4)
        assert sender.failed == [(3, SendFailure.NO_ACK), (1, SendFailure.NO_ROUTE)]
        network.move(3, 140, 140)
        network.run(8)
        sender.post(3, 4)
        network.run(4)
        assert network.part(3).heard == [(0, 2), (0, 4)]
        assert len(sender.failed) == 2


def test_too_many_and_too_long_messages_fail_and_the_queue_recovers():
    with Network(BROKERS, row(3)) as network:
        network.run(8)
        sender = network.part(0)
        for _ in range(2):
            for number in range(distant.MAX_PENDING + 2):
                sender.post(9, number)
            sender.post(1, 0, size=70_000)
            sender.post(2, 0, size=70_000)
            network.run(4)
        reasons = Counter(reason.name for _, reason in sender.failed)
        assert reasons == {"QUEUE_FULL": 4, "TOO_LONG": 4, "NO_ROUTE": 2 * distant.MAX_PENDING}


def test_a_message_to_oneself_arrives_later():
    with Network(BROKERS, row(1)) as network:
        network.part(0).post(0, 1, routed=True)
        assert network.part(0).heard == []
        network.run(0.1)
        assert network.part(0).heard == [(0, 1)]


@pytest.mark.parametrize("route", [(), (1, 1), (7,), (-1, 1), (2**32, 1), (*range(10, 73), 1)])
def test_a_query_with_an_impossible_route_is_dropped(route):
    with Network(BROKERS, row(2)) as network:
        network.run(8)
        data = message_codec.encode(distant.RouteQuery(5, 0, 3, route))
        network.part(1)._broadcast_envelope(wire.StrategyControl("handoff.distant_query", data), False)
        network.run(15)
        dropped = [one["reason"] for record in network.records("traffic", 0) for one in record["dropped"]]
        assert dropped == ["bad_route"]


def test_a_broker_and_a_client_learn_which_of_their_messages_are_lost():
    with Network(BOTH, [*row(2), (70, 0)], roam=[2]) as network:
        network.run(8)
        client = network.part(2)
        for broker in (0, 1):  # only one of them has a session
            network.part(broker).post(2, 1, size=5000)
            client.post(broker, 2, routed=bool(broker))
            network.run(1)
        assert client.heard == [(0, 1), (1, 1)]
        for broker in (0, 1):
            network.cut(broker, 2)
            network.part(broker).post(2, 3)
            client.post(broker, 4)
        network.run(5)
        assert client.failed == [(4, SendFailure.NO_ACK)] * 2
        for broker in (0, 1):
            assert (network.part(broker).heard, network.part(broker).failed) == ([(2, 2)], [(3, SendFailure.NO_ACK)])


@pytest.mark.seeds(1, extended=5, expensive=12)
def test_whatever_happens_each_message_arrives_once_or_fails(seed):
    rng = random.Random(seed)

    def place():
        return rng.uniform(0, 450), rng.uniform(0, 200)

    strategy = rng.choice(["subscription", "adaptive", "shortest_path"])
    hosts = range(8)
    with Network(BOTH, [place() for _ in hosts], roam=[7], node={"strategy": strategy}, seed=seed) as network:
        network.run(6)
        sent = {}
        for number in range(60):
            sender, receiver = sent[number] = rng.sample(hosts, 2)
            network.part(sender).post(receiver, number, rng.choice([0, 0, 3000]))
            if rng.random() < 0.15:
                network.move(rng.choice(hosts), *place())
            network.run(rng.expovariate(4))
        network.run(12)
        heard = [(number, [sender, host]) for host in hosts for sender, number in network.part(host).heard]
        failed = [number for host in hosts for number, _ in network.part(host).failed]
    assert len(heard) == len(dict(heard))
    assert len(failed) == len(set(failed))
    assert all(sent[number] == ends for number, ends in heard)
    assert dict(heard).keys() | set(failed) == sent.keys()
    assert heard
