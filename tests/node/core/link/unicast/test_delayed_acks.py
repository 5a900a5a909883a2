"""Delayed acknowledgements between two relays. Times are in seconds."""

from functools import partial

import pytest

from roamcast.node import wire
from roamcast.node.core.link.unicast.relay import (
    ACK_DELAY,
    BLOCK_MESSAGES,
    BLOCK_TIME,
    DELAYED_ACK_LOAD,
    MAX_EARLIER,
    MAX_PEERS,
    NUMBER_MASK,
    DelayedAcks,
    Relay,
    earlier_numbers,
)
from tests.node.support.lossy_air import Air, Host, LoneHost

# A message and its acknowledgement arrive within this many seconds.
ROUND_TRIP = 0.005


class Pair(Air):
    """Host 1 sends numbered messages to host 2, on a channel with this load."""

    def __init__(self, load=2 * DELAYED_ACK_LOAD):
        super().__init__(delay=(0.001, 0.001))
        self.sender = Host(self, 1)
        self.receiver = Host(self, 2)
        self.count = 0
        self.arrived = []
        self.failed = []
        self.relay = self._attach_relay(self.sender)
        self._attach_relay(self.receiver)
        self.wait(5)
        self.sender.monitor.reported_load = load

    def _attach_relay(self, host):
        relay = Relay(host, host.neighbors, host.monitor)
        relay.set_handlers({wire.Leave: lambda sender, message: self.arrived.append(message.link_token)})
        host.handlers |= relay.hop_handlers
        host.neighbors.start()
        return relay

    def wait(self, seconds):
        self.run(self.time + seconds)

    def send(self, count=1, may_delay_ack=True, is_lost=False):
        for number in range(self.count, self.count + count):
            self.loss = lambda sender, receiver: float(is_lost)
            self.relay.send(2, wire.Leave(number), partial(self.failed.append, number), False, 1, may_delay_ack)
            self.loss = lambda sender, receiver: 0.0
            self.wait(ROUND_TRIP)
        self.count += count

    def acks(self):
        """Return the number of messages that each acknowledgement has covered."""
        sent = [one for _, _, messages in self.receiver.sent for one in messages if type(one) is wire.RelayAck]
        return [1 + len(earlier_numbers(ack)) for ack in sent]


def test_the_last_message_of_each_block_gets_one_acknowledgement_for_all():
    pair = Pair()
    pair.send(1 + 2 * BLOCK_MESSAGES)
    assert pair.acks() == [1, BLOCK_MESSAGES, BLOCK_MESSAGES]
    pair.wait(5)
    assert (pair.acks(), pair.failed) == ([1, BLOCK_MESSAGES, BLOCK_MESSAGES], [])
    assert pair.arrived == list(range(pair.count))


def test_a_block_ends_with_the_first_message_after_its_time():
    pair = Pair()
    pair.send()
    for _ in range(2):
        pair.wait(0.8 * BLOCK_TIME)
        pair.send()
        pair.wait(0.3 * BLOCK_TIME)
        pair.send()
    assert pair.acks() == [1, 2, 2]


def test_an_unfinished_block_is_acknowledged_after_the_delay_without_a_longer_round_trip():
    pair = Pair()
    for blocks in (1, 2):
        pair.send(3)
        pair.wait(0.9 * ACK_DELAY)
        assert pair.acks() == ([1, 2] * blocks)[:-1]
        pair.wait(0.2 * ACK_DELAY)
        assert pair.acks() == [1, 2] * blocks
        assert pair.sender.monitor.round_trip(pair.time) < ROUND_TRIP
        pair.wait(5)
    assert not pair.failed


def test_only_the_lost_message_of_a_block_fails():
    pair = Pair()
    for _ in range(2):
        pair.send(2)
        pair.send(is_lost=True)
        pair.send()
        pair.wait(ACK_DELAY + BLOCK_TIME)
    assert pair.failed == [2, 6]
    assert pair.arrived == [0, 1, 3, 4, 5, 7]


def test_a_lost_acknowledgement_fails_each_message_of_its_block_once():
    pair = Pair()
    pair.send(3)
    pair.loss = lambda sender, receiver: float(sender == 2)
    pair.wait(ACK_DELAY + 0.5)
    assert sorted(pair.failed) == [1, 2]
    assert pair.arrived == [0, 1, 2]


@pytest.mark.parametrize(("load", "may_delay_ack"), [(DELAYED_ACK_LOAD / 2, True), (2 * DELAYED_ACK_LOAD, False)])
def test_acknowledgements_are_immediate_on_a_quiet_channel_and_unless_the_sender_allows_a_delay(load, may_delay_ack):
    pair = Pair(load)
    pair.send(5, may_delay_ack)
    assert pair.acks() == [1] * 5


def test_an_urgent_message_takes_the_waiting_acknowledgements_along():
    pair = Pair()
    pair.send(3)
    assert not pair.relay.has_in_flight(2)
    pair.send(may_delay_ack=False)
    assert pair.acks() == [1, 3]


@pytest.mark.parametrize("last", [NUMBER_MASK, 2**32 - 1])
def test_a_block_may_span_the_wrap_of_its_numbers(last):
    pair = Pair()
    pair.relay._number = last - 2
    pair.send(1 + BLOCK_MESSAGES)
    pair.wait(5)
    assert (pair.acks(), pair.failed) == ([1, BLOCK_MESSAGES], [])


def test_a_sender_that_never_ends_its_block_gets_acknowledgements_that_fit_the_schema():
    host = LoneHost()
    acks = DelayedAcks(host)
    numbers = range(2 * (MAX_EARLIER + 1))
    for number in numbers:
        acks.acknowledge(2, wire.Relay(number, wire.Leave(7), b"\xff"))
    sent = wire.decode(wire.encode(host.local, 1, tuple(host.messages(wire.RelayAck)))).messages
    assert [number for ack in sent for number in (*sorted(earlier_numbers(ack)), ack.number)] == list(numbers)


def test_acknowledgements_wait_for_a_limited_number_of_senders():
    host = LoneHost()
    acks = DelayedAcks(host)
    for sender in range(2, MAX_PEERS + 7):
        acks.acknowledge(sender, wire.Relay(1, wire.Leave(7), b"\x01"))
    assert len(host.sent) == 5
    host.wait(1)
    assert len(host.sent) == MAX_PEERS + 5
