"""The hop-by-hop relay: retries, duplicate suppression and limits."""

import random
from functools import cached_property
from itertools import pairwise

import pytest

from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.core.link.airtime import broadcast_cost
from roamcast.node.core.link.congestion import CongestionMonitor
from roamcast.node.core.link.unicast.relay import ACK_TIMEOUTS, MAX_IN_FLIGHT, MAX_PEERS, Relay
from roamcast.node.types import Peer
from roamcast.node.util.ratelimit import RateLimiter
from tests.node.support.lossy_air import LoneHost, event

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
        self.config = NodeConfig()
        self.random = random.Random(1)
        self.timers = []
        self.sent = []
        self.drops = []
        self.limits = []
        self.neighbors = {1: Peer(1, 1), 2: Peer(2, 1)}
        self.monitor = CongestionMonitor(24e6)
        self.time = 0.0
        self.heard = float("-inf")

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
    assert endpoint.run_timers() == 0
    assert len(endpoint.sent) == 2


def test_a_lost_frame_costs_less_than_a_tenth_of_a_second(endpoint):
    relay, _ = make_relay(endpoint)
    relay.send(1, LEAVE)
    assert endpoint.run_timers() < 0.1


def test_failure_is_reported_once_within_half_a_second(endpoint):
    relay, _ = make_relay(endpoint)
    failures = []
    relay.send(1, LEAVE, lambda: failures.append(1))
    waited = sum(endpoint.run_timers() for _ in range(len(ACK_TIMEOUTS) + 2))
    assert failures == [1]
    assert waited < 0.5
    assert len(endpoint.sent) == len(ACK_TIMEOUTS)


def test_only_forced_messages_go_to_a_non_neighbor(endpoint):
    relay, _ = make_relay(endpoint)
    failures = []
    relay.send(9, LEAVE, lambda: failures.append(1))
    assert not endpoint.sent, "the failure must not come while the caller is at work"
    assert not failures, "the failure must not come while the caller is at work"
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
    assert not failures
    assert endpoint.drops == ["not_relayed"] * 5
    assert endpoint.limits == ["relay_in_flight"]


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
    assert len(got) == 3
    assert len(endpoint.sent) == 7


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
    assert endpoint.drops == ["not_neighbor", "misplaced"]
    assert not got
    assert not endpoint.sent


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
    ("round_trip", "heard", "least", "most"),
    [(0.0, False, 0.2, 0.3), (0.0, True, 1.0, 1.2), (0.015, False, 0.8, 1.1), (0.05, False, 4.0, 5.0)],
)
def test_a_busy_or_audible_neighbor_gets_more_time(endpoint, round_trip, heard, least, most):
    endpoint.monitor.was_quiet = lambda now: not round_trip
    endpoint.monitor.reported_load = 0.4 if round_trip else 0.0
    for _ in range(50):
        endpoint.monitor.sample(round_trip, 0.0)
    (seconds,) = seconds_until_failure(endpoint, LEAVE, heard)
    assert least <= seconds <= most


def test_an_audible_neighbor_with_a_weak_link_gets_no_more_time(endpoint):
    endpoint.etx = lambda node: 4.0
    (seconds,) = seconds_until_failure(endpoint, LEAVE, heard=True)
    assert seconds < 0.3


def test_a_late_ack_lengthens_the_timeouts(endpoint):
    relay, _ = make_relay(endpoint)
    relay.send(1, LEAVE)
    while endpoint.timers:
        endpoint.run_timers()
    endpoint.time += 0.4
    relay.hop_handlers[wire.RelayAck](Peer(1, 1), wire.RelayAck(relay._number))
    assert endpoint.monitor.timeout(endpoint.time) == pytest.approx(0.2)


def lone_relay(beacons=(1, 2, 3), **config):
    host = LoneHost(**config)
    host.wait(10)
    host.hello(2, *beacons)
    relay = Relay(host, host.neighbors, host.monitor, host.lost_unicasts.append)
    host.handlers |= relay.hop_handlers
    return host, relay


@pytest.mark.parametrize(("beacons", "fallbacks"), [((1, 2, 3), 0), ((1, 2, 4), 4)])
def test_five_tries_wait_for_the_round_trip_and_start_the_rate_fallback_on_a_lossy_link(beacons, fallbacks):
    host, relay = lone_relay(beacons)
    host.monitor.timeout = lambda now: 0.05
    relay.send(2, LEAVE)
    assert (relay.has_in_flight(2), relay.has_in_flight(3)) == (True, False)
    host.wait(0.49)
    assert host.times(wire.Relay) == [10, 10.085, 10.185, 10.285, 10.385]
    assert (host.lost_unicasts, relay.has_in_flight(2)) == ([2] * fallbacks, False)


@pytest.mark.parametrize(
    ("message", "heard", "failed_at"), [(LEAVE, False, 10.535), (wire.Probe(7), False, 10.535), (LEAVE, True, 11.585)]
)
def test_tries_go_on_for_the_congestion_grace_and_a_second_more_if_the_neighbor_is_heard(message, heard, failed_at):
    host, relay = lone_relay()
    failures = []
    host.monitor.grace = lambda now: 0.5
    host.monitor.reported_load = 0.4
    relay.send(2, message, lambda: failures.append(host.now()))
    host.wait(0.01)
    if heard:
        host.receive(2)
    host.wait(2)
    assert failures == [pytest.approx(failed_at)]


def test_an_ack_measures_the_round_trip_of_the_last_try():
    host, relay = lone_relay()
    relay.send(2, LEAVE)
    host.wait(0.035 + 0.008)
    host.receive(2, wire.RelayAck(host.messages(wire.Relay)[0].number))
    assert host.monitor.round_trip(host.now()) == pytest.approx(0.008 / 8)


@pytest.mark.parametrize(
    ("timeouts", "then", "sent"), [(10, None, 9), (11, None, 4), (11, "ack", 9), (11, "abandon", 9)]
)
def test_tries_to_an_unresponsive_neighbor_are_rate_limited(timeouts, then, sent):
    host, relay = lone_relay()
    for _ in range(timeouts):
        relay.send(2, LEAVE, tries=1)
    host.wait(0.1)
    if then == "ack":
        relay.send(2, LEAVE)
        host.receive(2, wire.RelayAck(host.messages(wire.Relay)[-1].number))
    elif then == "abandon":
        relay.abandon(2)
    host.sent.clear()
    for _ in range(9):
        relay.send(2, LEAVE)
    assert len(host.sent) == sent


def test_oversize_and_unhandled_messages_are_reported():
    host, relay = lone_relay()
    unhandled = []
    relay.set_handlers({}, lambda sender, message: unhandled.append(message))
    relay.send(2, event(0, bytes(2000)))
    host.receive(2, wire.Relay(1, LEAVE))
    assert (host.sent, host.drops, unhandled) == ([], {"oversize": 1, "misplaced": 1}, [LEAVE])


def test_retries_have_15_percent_jitter_and_an_answered_probe_leaves_no_state():
    host, relay = lone_relay()
    host.random.random = lambda: 1.0
    relay.send(2, wire.Probe(7))
    host.wait(0.05)
    host.receive(2)
    host.wait(1)
    assert (host.times(wire.Relay), relay.has_in_flight(2)) == ([10, 10.04025], False)


def test_a_silent_neighbor_gets_no_grace_without_a_load_that_could_mask_it():
    host, relay = lone_relay()
    failures = []
    host.monitor.grace = lambda now: 0.5
    relay.send(2, LEAVE, lambda: failures.append(host.now()))
    host.wait(2)
    assert failures == [pytest.approx(10 + sum(ACK_TIMEOUTS))]


@pytest.mark.parametrize(
    ("round_trip", "load", "waits"),
    [(0.019, 0.4, [0.076] * 4), (0.02, 0.4, [0.08, 0.16, 0.32, 0.64]), (0.2, 0.4, [0.5, 1, 2, 2]), (0.2, 0, [0.5] * 4)],
)
def test_the_wait_for_the_round_trip_doubles_up_to_two_seconds_on_a_congested_channel(round_trip, load, waits):
    host, relay = lone_relay()
    host.monitor.was_quiet = lambda now: False
    host.monitor.reported_load = load
    host.monitor.round_trip = lambda now: round_trip
    relay.send(2, LEAVE)
    host.wait(10)
    gaps = [later - earlier for earlier, later in pairwise(host.times(wire.Relay))]
    assert gaps == pytest.approx([fixed + wait for fixed, wait in zip(ACK_TIMEOUTS, waits, strict=False)])


@pytest.mark.parametrize("base_rate", [1e6, 6e6])
def test_a_reroutable_message_to_a_silent_neighbor_fails_after_one_try_and_the_radios_retries(base_rate):
    host, relay = lone_relay(base_rate=base_rate)
    failures = []
    host.monitor.grace = lambda now: 0.5
    host.monitor.reported_load = 0.4
    relay.send(2, event(0, bytes(1000)), lambda: failures.append(host.now()), tries=1)
    host.wait(2)
    (sent,) = host.messages(wire.Relay)
    assert failures == [pytest.approx(10.035 + 8 * broadcast_cost(wire.encoded_size(sent), base_rate))]


@pytest.mark.parametrize(("round_trip", "heard"), [(0.02, False), (0.0, True)])
def test_a_reroutable_message_is_tried_again_under_congestion_or_if_the_neighbor_is_heard(round_trip, heard):
    host, relay = lone_relay()
    host.monitor.round_trip = lambda now: round_trip
    host.monitor.grace = lambda now: 0.5
    host.monitor.reported_load = 0.4
    relay.send(2, LEAVE, lambda: None, tries=1)
    host.wait(0.01)
    if heard:
        host.receive(2)
    host.wait(0.2)
    assert len(host.messages(wire.Relay)) > 1


@pytest.mark.parametrize(
    ("messages", "delay", "is_dearer"), [(1, 0.002, False), (1, 0.03, True), (1, 0.04, True), (10, 0.003, False)]
)
def test_late_acks_and_timeouts_make_unicasts_dearer_unless_the_own_queue_explains_them(messages, delay, is_dearer):
    host, relay = lone_relay()
    for _ in range(messages):
        relay.send(2, LEAVE)
    for sent in host.messages(wire.Relay):
        host.wait(delay)
        host.receive(2, wire.RelayAck(sent.number))
    assert (host.monitor.unicast_factor(host.now()) > 1.05) == is_dearer


@pytest.mark.parametrize("way", ["acknowledge", "abandon"])
def test_finished_messages_leave_their_room_to_others(endpoint, way):
    relay, _ = make_relay(endpoint)
    for _ in range(3):
        endpoint.sent.clear()
        for _ in range(MAX_IN_FLIGHT + 1):
            relay.send(1, LEAVE)
        assert len(endpoint.sent) == MAX_IN_FLIGHT
        if way == "abandon":
            relay.abandon(1)
        else:
            for _, envelope in endpoint.sent:
                relay.hop_handlers[wire.RelayAck](Peer(1, 1), wire.RelayAck(envelope.number))


def test_each_try_counts_as_load_and_the_relay_reports_the_state_of_the_channel():
    host, relay = lone_relay(data_rate=1e5)
    assert (relay.was_quiet(), relay.is_busy(), relay.slowdown(), relay.is_congested()) == (True, False, 1, False)
    relay.send(2, event(0, bytes(200)))
    host.wait(0.5)  # one try takes under 5 % of this time, and five take over 20 %
    host.monitor.sample(8 * 0.015, host.now())
    assert (relay.was_quiet(), relay.is_busy(), relay.is_congested()) == (False, True, False)
    assert relay.slowdown() == pytest.approx(3)
