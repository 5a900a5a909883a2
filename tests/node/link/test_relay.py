"""The hop-by-hop relay: retries, duplicate suppression and limits."""

from __future__ import annotations

import random
from functools import cached_property

import pytest

from roamcast.node import wire
from roamcast.node.link.congestion import CongestionMonitor
from roamcast.node.link.relay import ACK_TIMEOUTS, MAX_IN_FLIGHT, MAX_PEERS, Relay
from roamcast.node.types import Peer
from roamcast.node.util.ratelimit import RateLimiter

LEAVE = wire.Leave(7)


class ManualTimer:
    def __init__(self, run):
        self.run = run

    def cancel(self):
        self.run = None


class StubEndpoint:
    """An endpoint with manual timers that collects the sent messages."""

    def __init__(self):
        self.env = self
        self.random = random.Random(1)
        self.timers = []
        self.sent = []
        self.drops = []
        self.limits = []
        self.neighbors = {1: Peer(1, 1), 2: Peer(2, 1)}
        self.monitor = CongestionMonitor(24e6)
        self.time, self.heard = 0.0, float("-inf")

    def now(self):
        return self.time

    def etx(self, node):
        return 1.0

    def heard_at(self, node):
        return self.heard

    def call_later(self, delay, action):
        timer = ManualTimer(action)
        self.timers.append((delay, timer))
        return timer

    def record(self, kind, name, **fields):
        self.limits.append(name)

    def run_timers(self):
        """Fire the pending timers, and return the sum of their delays."""
        timers, self.timers = self.timers, []
        live = [(delay, timer) for delay, timer in timers if timer.run is not None]
        for _, timer in live:
            timer.run()
        return sum(delay for delay, _ in live)

    def unicast(self, to, *messages):
        self.sent += [(to, message) for message in messages]

    @property
    def two_way(self):
        return self.neighbors

    @cached_property
    def limiter(self):
        return RateLimiter(self.env)

    def dropped(self, reason):
        self.drops.append(reason)


@pytest.fixture
def endpoint():
    return StubEndpoint()


def make_relay(endpoint):
    got = []
    relay = Relay(endpoint, endpoint, endpoint.monitor)
    relay.set_handlers({wire.Leave: lambda sender, message: got.append((sender, message))})
    return relay, got


def test_a_message_is_retransmitted_until_it_is_acknowledged(endpoint):
    relay, _ = make_relay(endpoint)
    relay.send(1, LEAVE)
    endpoint.run_timers()
    assert [to for to, _ in endpoint.sent] == [1, 1]
    assert endpoint.sent[0] == endpoint.sent[1]
    relay.hop_handlers[wire.RelayAck](Peer(1, 1), wire.RelayAck(endpoint.sent[0][1].number))
    assert endpoint.run_timers() == 0 and len(endpoint.sent) == 2


def test_a_lost_frame_costs_less_than_a_tenth_of_a_second(endpoint):
    relay, _ = make_relay(endpoint)
    relay.send(1, LEAVE)
    assert endpoint.run_timers() < 0.1


def test_failure_is_reported_once_within_half_a_second(endpoint):
    relay, _ = make_relay(endpoint)
    failures = []
    relay.send(1, LEAVE, lambda: failures.append(1))
    waited = sum(endpoint.run_timers() for _ in range(len(ACK_TIMEOUTS) + 2))
    assert failures == [1] and waited < 0.5
    assert len(endpoint.sent) == len(ACK_TIMEOUTS)


def test_only_forced_messages_go_to_a_non_neighbor(endpoint):
    relay, _ = make_relay(endpoint)
    failures = []
    relay.send(9, LEAVE, lambda: failures.append(1))
    assert not endpoint.sent and not failures, "the failure must not come while the caller is at work"
    endpoint.run_timers()
    assert failures == [1]
    relay.send(9, LEAVE, force=True)
    assert [to for to, _ in endpoint.sent] == [9]


def test_the_acknowledgement_of_another_neighbor_does_not_count(endpoint):
    relay, _ = make_relay(endpoint)
    relay.send(1, LEAVE)
    relay.hop_handlers[wire.RelayAck](Peer(2, 1), wire.RelayAck(endpoint.sent[0][1].number))
    endpoint.run_timers()
    assert len(endpoint.sent) == 2


def test_messages_beyond_the_limit_are_dropped_without_failure(endpoint):
    relay, _ = make_relay(endpoint)
    failures = []
    for _ in range(MAX_IN_FLIGHT + 5):
        relay.send(1, LEAVE, lambda: failures.append(1))
    assert len(endpoint.sent) == MAX_IN_FLIGHT
    for delay, timer in endpoint.timers:
        if delay == 0.0:
            timer.run()
    assert not failures and endpoint.drops == ["not_relayed"] * 5 and endpoint.limits == ["relay_in_flight"]


def test_neighbor_down_fails_its_messages(endpoint):
    relay, _ = make_relay(endpoint)
    failures = []
    relay.send(1, LEAVE, lambda: failures.append(1))
    relay.send(2, LEAVE, lambda: failures.append(2))
    relay.abandon(1)
    assert failures == []
    endpoint.run_timers()
    assert failures == [1]


def test_duplicates_are_acknowledged_but_delivered_once(endpoint):
    relay, got = make_relay(endpoint)
    heard = relay.hop_handlers[wire.Relay]
    for number in (5, 5, 6, 4, 6, 4, 5):
        heard(Peer(1, 1), wire.Relay(number, LEAVE))
    assert len(got) == 3 and len(endpoint.sent) == 7


def test_numbers_are_per_incarnation_and_wrap(endpoint):
    relay, got = make_relay(endpoint)
    heard = relay.hop_handlers[wire.Relay]
    for peer, number in (
        (Peer(1, 1), 500),
        (Peer(1, 2), 500),
        (Peer(1, 2), 3),
        (Peer(1, 2), 4),
        (Peer(2, 1), 2**32 - 1),
        (Peer(2, 1), 0),
    ):
        heard(peer, wire.Relay(number, LEAVE))
    assert len(got) == 6


def test_non_neighbors_and_unhandled_messages_are_dropped(endpoint):
    relay, got = make_relay(endpoint)
    heard = relay.hop_handlers[wire.Relay]
    heard(Peer(9, 1), wire.Relay(1, LEAVE))
    heard(Peer(1, 1), wire.Relay(1, wire.Refuse(1, (1, 2), (), "met")))
    assert endpoint.drops == ["not_neighbor", "misplaced"] and not got and not endpoint.sent


def test_duplicate_table_is_bounded(endpoint):
    relay, _ = make_relay(endpoint)
    endpoint.neighbors = {n: Peer(n, 1) for n in range(MAX_PEERS + 50)}
    for n in endpoint.neighbors:
        relay.hop_handlers[wire.Relay](Peer(n, 1), wire.Relay(1, LEAVE))
    assert len(relay._seen) == MAX_PEERS


def seconds_until_failure(endpoint, message, heard):
    """Send a message that is never acknowledged. Return the times of its failures."""
    relay, _ = make_relay(endpoint)
    failures = []
    endpoint.heard = 0.0
    relay.send(1, message, lambda: failures.append(endpoint.time))
    while endpoint.timers:
        endpoint.time += endpoint.timers[0][0]
        endpoint.heard = endpoint.time if heard else 0.0
        endpoint.run_timers()
    return failures


def test_any_datagram_answers_a_probe(endpoint):
    assert seconds_until_failure(endpoint, wire.Probe(7), heard=True) == []


@pytest.mark.parametrize(
    ("round_trip", "heard", "least", "most"), [(0.0, False, 0.2, 0.3), (0.0, True, 1.0, 1.2), (0.05, False, 2.0, 3.0)]
)
def test_a_busy_or_audible_neighbor_gets_more_time(endpoint, round_trip, heard, least, most):
    for _ in range(50):
        endpoint.monitor.sample(round_trip, 0.0)
    (seconds,) = seconds_until_failure(endpoint, LEAVE, heard)
    assert least <= seconds <= most
