"""Acknowledged delivery over one radio hop, for the messages that the papers send "out of band".

Repairs cannot use the reliable channels: they cross hops that are not tree links, and must not wait behind events.
Each message carries its own route. The relay retries at short intervals and suppresses duplicates, but may reorder.
On a busy channel it waits longer, and it does not give up quickly on a neighbor that it still hears.

A message is *in flight* from its first try until it is acknowledged or has *failed*. `failed` is called at most once,
and never from within `send`. A failure does not prove a loss, since only the acknowledgements may be missing. The
receiver acknowledges every copy, and passes only the first to its handler, within DUPLICATE_WINDOW.

On a loaded channel, the messages to a neighbor form *blocks*. The first of a block needs an immediate acknowledgement,
which measures the round trip and reveals a departure. The neighbor may delay the others, and each of those gets a
single try.
"""

import math
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Final

from roamcast.node import schema, wire
from roamcast.node.core.base.component import Component, HopHandlers
from roamcast.node.core.base.interfaces import Neighborhood, Radio
from roamcast.node.core.link.airtime import broadcast_cost, failure_time, transfer_cost
from roamcast.node.core.link.congestion import MAX_SLOWDOWN, RADIO_TRIES, CongestionMonitor
from roamcast.node.environment import Timer
from roamcast.node.types import Epoch, NodeId, Peer
from roamcast.node.util.containers import BoundedDict, ExpiringSet
from roamcast.node.util.recency import put_newest

# On an idle channel, the tries wait these numbers of seconds for their acknowledgement. The first is the shortest,
# because every lost frame costs that time. All five find a departed neighbor within a quarter of a second.
ACK_TIMEOUTS = (0.035, 0.05, 0.05, 0.05, 0.05)
# Each further try to a neighbor that may only be busy waits this many seconds. It is longer than the first tries, so as
# to add little load.
EXTRA_TIMEOUT = 0.15
# The tries to a neighbor that is still heard go on for this many seconds, beyond the grace for congestion. Its link
# probably works, and a repair would cost more than the wait.
HEARD_GRACE = 1.0
# On a congested channel, the timeout doubles with each try up to this many seconds, which a full radio needs to drain.
MAX_BACKOFF = 2.0
# At most this many messages await their acknowledgement, which bounds the memory and the timers.
MAX_IN_FLIGHT = 128
# This many message numbers are remembered per neighbor. A retry follows within moments, so few other messages come in
# between.
DUPLICATE_WINDOW = 64
# Numbers, timeouts and delayed acknowledgements are kept for this many nodes, as many as the neighbor table holds.
MAX_PEERS = 256
# After this many timeouts in a row, which are the tries of two messages, further tries to the neighbor are
# rate-limited. The radio retries each of them while all other frames wait.
UNRESPONSIVE_AFTER = 10
# Acknowledgements may be delayed once this node and its neighbors take this share of the time. On a quieter channel,
# they cause few collisions, and immediate ones reveal a loss sooner.
DELAYED_ACK_LOAD = 0.1
# A block lasts for this many seconds after its first message. A longer one saves more acknowledgements, but
# sends more messages after a departed neighbor.
BLOCK_TIME = 0.6
# A block has at most this many messages, which bounds those in the radio's queue.
BLOCK_MESSAGES = 8
# A delayed acknowledgement waits for up to this many seconds, in which the next block mostly begins.
ACK_DELAY = 0.7

type Handler = Callable[[Peer, wire.Message], None]
# RELAY gives the delay in this unit, in seconds.
DELAY_UNIT: Final = 0.01
# RELAY_ACK gives this many of the lowest bytes of each earlier number, which tell the messages in flight apart.
NUMBER_BYTES: Final = 2
# This mask selects those bytes.
NUMBER_MASK: Final = (1 << 8 * NUMBER_BYTES) - 1
# One RELAY_ACK covers at most this many earlier messages, as its schema allows.
MAX_EARLIER: Final = schema.bound("RELAY_ACK", "earlier") // NUMBER_BYTES


def urgent_timeout(base_rate: float, monitor: CongestionMonitor, now: float) -> float:
    """Return how long (s) an immediate reply can take on an idle channel, behind one unicast that fails."""
    return failure_time(base_rate, RADIO_TRIES) + 2 * monitor.base_round_trip + monitor.longest_pause(now)


class _SentMessage:
    """A message that awaits its acknowledgement. It is no dataclass, whose constructor would not be compiled."""

    def __init__(
        self,
        destination: NodeId,
        envelope: wire.Relay,
        failed: Callable[[], None] | None,
        timeouts: tuple[float, ...],
        is_urgent: bool,
        first_sent_at: float,
    ) -> None:
        self.destination = destination
        self.envelope = envelope
        self.failed = failed
        self.timeouts = timeouts
        self.is_urgent = is_urgent
        self.first_sent_at = first_sent_at
        self.sent_at = 0.0
        self.queued = 1  # messages in flight at the latest try, which may all have waited in the radio
        self.tries = 0
        self.timer: Timer | None = None

    def is_reroutable(self) -> bool:
        """Return whether the sender asks for a single try, because it has other paths."""
        return len(self.timeouts) == 1

    def is_delayed(self) -> bool:
        """Return whether the acknowledgement of the latest try may be delayed."""
        return bool(self.envelope.ack_delay)


class Relay(Component):
    """Sends and receives RELAY messages."""

    def __init__(
        self,
        endpoint: Radio,
        neighbors: Neighborhood,
        monitor: CongestionMonitor,
        on_lost_unicast: Callable[[NodeId], None] = lambda node: None,
    ) -> None:
        """`on_lost_unicast` gets the destination of each try whose timeout is not explained by queueing."""
        super().__init__()
        self._monitor = monitor
        self._endpoint = endpoint
        self._env = endpoint.env
        self._neighbors = neighbors
        self._handlers: HopHandlers = {}
        self._on_unhandled: Handler | None = None
        self._on_lost_unicast = on_lost_unicast
        self._number = 0
        self._in_flight: dict[int, _SentMessage] = {}
        self._finished: BoundedDict[tuple[NodeId, int], float] = BoundedDict(MAX_IN_FLIGHT)  # time of the last try
        self._seen: dict[NodeId, ExpiringSet[tuple[Epoch, int]]] = {}
        self._timeouts: BoundedDict[NodeId, int] = BoundedDict(MAX_PEERS)  # since the neighbor's last ACK
        self._block_started_at: dict[NodeId, float] = {}  # s
        self._acks = DelayedAcks(endpoint)
        self.hop_handlers = {wire.Relay: self._on_relay, wire.RelayAck: self._on_ack}

    def set_handlers(self, handlers: HopHandlers, on_unhandled: Handler | None = None) -> None:
        """Register the handlers for relayed messages. Call this once, before `send`."""
        self._handlers = handlers
        self._on_unhandled = on_unhandled
        self._number = self._env.random.getrandbits(16)  # so that ACKs for a previous incarnation do not match

    def send(
        self,
        destination: NodeId,
        message: wire.Message,
        failed: Callable[[], None] | None = None,
        force: bool = False,
        tries: int | None = None,
        may_delay_ack: bool = False,
        is_urgent: bool = False,
    ) -> None:
        """Send a message to a two-way neighbor or, with `force`, to any node that may still hear us.

        `failed` is called later if the destination is unreachable. It is not called for a message that is dropped as
        too long or beyond MAX_IN_FLIGHT, because the caller might then close a working link.

        With `may_delay_ack`, `failed` may be called ACK_DELAY later. With `is_urgent`, the tries follow each other
        as closely as an idle channel allows, and those after the first do not hold up the radio.
        """
        self._number = (self._number + 1) & 0xFFFFFFFF
        envelope = wire.Relay(self._number, message)
        if may_delay_ack and self._is_in_block(destination):
            delayed = wire.Relay(self._number, message, bytes([round(ACK_DELAY / DELAY_UNIT)]))
            envelope = delayed if wire.fits(delayed) else envelope
        elif may_delay_ack:
            put_newest(self._block_started_at, destination, self._env.now(), MAX_PEERS)
        timeouts = ACK_TIMEOUTS[:tries]
        if is_urgent:
            timeout = urgent_timeout(self._endpoint.config.base_rate, self._monitor, self._env.now())
            timeouts = (timeout,) * len(timeouts)
        sent = _SentMessage(destination, envelope, failed, timeouts, is_urgent, self._env.now())
        if not wire.fits(sent.envelope):
            self._endpoint.dropped("oversize")
        elif destination not in self._neighbors.two_way and not force:
            self._fail(sent)
        elif len(self._in_flight) >= MAX_IN_FLIGHT:
            self._endpoint.limiter.limit_reached("relay_in_flight", MAX_IN_FLIGHT)
            self._endpoint.dropped("not_relayed")
        else:
            self._in_flight[self._number] = sent
            self._transmit(sent)

    def _is_in_block(self, neighbor: NodeId) -> bool:
        if self._monitor.reported_load < DELAYED_ACK_LOAD:
            return False
        if self._env.now() - self._block_started_at.get(neighbor, -math.inf) > BLOCK_TIME:
            return False
        return sum(sent.destination == neighbor for sent in self._in_flight.values()) < BLOCK_MESSAGES - 1

    def was_quiet(self) -> bool:
        """Return whether there has been too little traffic lately to explain lost beacons."""
        return self._monitor.was_quiet(self._env.now())

    def is_busy(self) -> bool:
        """Return whether traffic takes much of the airtime."""
        return self._monitor.is_busy(self._env.now())

    def slowdown(self) -> float:
        """Return the factor by which congestion lengthens a handshake."""
        return self._monitor.slowdown(self._env.now())

    def is_congested(self) -> bool:
        """Return whether round trips are so long that congestion may explain lost beacons and acknowledgements."""
        return self.slowdown() >= MAX_SLOWDOWN

    def has_in_flight(self, neighbor: NodeId) -> bool:
        """Return whether a message to this neighbor awaits an immediate acknowledgement."""
        return any(sent.destination == neighbor and not sent.is_delayed() for sent in self._in_flight.values())

    def abandon(self, neighbor: NodeId) -> None:
        """Fail all messages in flight to this neighbor."""
        for sent in [sent for sent in self._in_flight.values() if sent.destination == neighbor]:
            self._fail(sent)
        self._timeouts.pop(neighbor, None)

    def _timeout(self, sent: _SentMessage) -> float:
        """Return how long (s) to wait for the acknowledgement of the next try."""
        timeout = sent.timeouts[sent.tries] if sent.tries < len(sent.timeouts) else EXTRA_TIMEOUT
        # A timeout sends a second copy along another path, so let the radio finish its retries first.
        if sent.is_reroutable():
            timeout += RADIO_TRIES * broadcast_cost(wire.encoded_size(sent.envelope), self._endpoint.config.base_rate)
        queueing = self._monitor.timeout(self._env.now())
        # On a full channel, the last try may still wait in the radio, so back off (RFC 6298, section 5.5).
        if self.is_congested() and self._monitor.silence_grace(self._env.now()):
            queueing = min(queueing * 2.0**sent.tries, MAX_BACKOFF)
        return timeout + queueing

    def _transmit(self, sent: _SentMessage) -> None:
        timeout = self._timeout(sent) * self._env.random.uniform(0.85, 1.15)  # jitter avoids repeated collisions
        if sent.is_delayed():
            timeout += ACK_DELAY
        sent.queued = sum(not other.is_delayed() for other in self._in_flight.values())
        sent.tries = sent.tries + 1
        sent.sent_at = self._env.now()
        sent.timer = self._env.call_later(timeout, lambda: self._on_timeout(sent))
        responsive = self._timeouts.get(sent.destination, 0) <= UNRESPONSIVE_AFTER
        if responsive or self._endpoint.limiter.allow("relay_retries", sent.destination):
            if sent.is_urgent and 1 < sent.tries <= len(sent.timeouts):
                self._endpoint.send_once(sent.destination, sent.envelope)
            else:
                self._endpoint.unicast(sent.destination, sent.envelope)
            self._monitor.count(wire.encoded_size(sent.envelope))

    def _on_timeout(self, sent: _SentMessage) -> None:
        if sent.is_delayed():
            self._fail(sent)
            return
        self._timeouts.put(sent.destination, self._timeouts.get(sent.destination, 0) + 1)
        self._sample_unicast(sent, math.inf)
        # Where all beacons arrive, the first timeouts are usually due to queueing.
        if sent.tries > (1 if self._neighbors.etx(sent.destination) > 1 else len(ACK_TIMEOUTS)):
            self._on_lost_unicast(sent.destination)
        heard_at = self._neighbors.heard_at(sent.destination)
        if heard_at > sent.first_sent_at and type(sent.envelope.message) is wire.Probe:
            self._remove(sent)  # any datagram is a sign of life
        elif sent.tries < len(sent.timeouts) or (sent.failed is not None and self._may_be_busy(sent, heard_at)):
            self._transmit(sent)
        else:
            self._fail(sent)

    def _sample_unicast(self, sent: _SentMessage, round_trip: float) -> None:
        config = self._endpoint.config
        nominal = transfer_cost(wire.encoded_size(sent.envelope), config.base_rate, config.data_rate)
        self._monitor.sample_unicast(nominal, round_trip / sent.queued, self._env.now())

    def _may_be_busy(self, sent: _SentMessage, heard_at: float) -> bool:
        now = self._env.now()
        if self._monitor.is_weak(self._neighbors.etx(sent.destination), now):
            return False
        if heard_at > sent.first_sent_at:
            return now - sent.first_sent_at < self._monitor.grace(now) + HEARD_GRACE
        if sent.is_reroutable() and not self.is_congested():
            return False
        return now - heard_at < self._monitor.silence_grace(now)

    def _remove(self, sent: _SentMessage) -> None:
        self._in_flight.pop(sent.envelope.number, None)
        if sent.tries > 1:
            self._finished.put((sent.destination, sent.envelope.number), sent.sent_at)
        if sent.timer is not None:
            sent.timer.cancel()

    def _fail(self, sent: _SentMessage) -> None:
        self._remove(sent)
        if sent.failed is not None:
            self._env.call_later(0.0, sent.failed)

    def _on_ack(self, sender: Peer, ack: wire.RelayAck) -> None:
        if ack.earlier:
            self._remove_earlier(sender.node, earlier_numbers(ack))
        sent = self._in_flight.get(ack.number)
        if sent is not None and sent.destination == sender.node:
            self._remove(sent)
            self._timeouts.pop(sender.node, None)
            if sent.is_delayed():  # the round trip says nothing about the channel
                return
            self._monitor.sample(self._env.now() - sent.sent_at, self._env.now())  # a lower bound after a retry
            self._sample_unicast(sent, self._env.now() - sent.sent_at)
            if sent.tries == 1:
                self._monitor.sample_first_try(self._env.now() - sent.sent_at, self._env.now())
        elif (sent_at := self._finished.get((sender.node, ack.number))) is not None:
            # Only late ACKs reveal a round trip beyond the timeout, during which retries just lengthen the queues.
            self._monitor.sample(self._env.now() - sent_at, self._env.now())

    def _remove_earlier(self, neighbor: NodeId, numbers: set[int]) -> None:
        for number, sent in list(self._in_flight.items()):
            if sent.destination == neighbor and number & NUMBER_MASK in numbers:
                self._remove(sent)

    def _on_relay(self, sender: Peer, envelope: wire.Relay) -> None:
        # A route may use a link that has just appeared. The tree's messages need both ends to know the link.
        if sender.node not in self._neighbors.two_way and type(envelope.message) is not wire.Routed:
            self._endpoint.dropped("not_neighbor")  # no ACK: the link may be two-way by the next try
            return
        handler = self._handlers.get(type(envelope.message))
        if handler is None:
            self._endpoint.dropped("misplaced")
            if self._on_unhandled is not None:
                self._on_unhandled(sender, envelope.message)
            return
        self._acks.acknowledge(sender.node, envelope)
        seen = self._seen.get(sender.node) or ExpiringSet(DUPLICATE_WINDOW)
        put_newest(self._seen, sender.node, seen, MAX_PEERS)
        if seen.add_if_new((sender.epoch, envelope.number), self._env.now()):
            handler(sender, envelope.message)


@dataclass(slots=True)
class _Waiting:
    numbers: list[int]
    timer: Timer


def earlier_numbers(ack: wire.RelayAck) -> set[int]:
    """Return the lowest bits, by NUMBER_MASK, of the further numbers that an acknowledgement covers."""
    starts = range(0, len(ack.earlier), NUMBER_BYTES)
    return {int.from_bytes(ack.earlier[start : start + NUMBER_BYTES], "big") for start in starts}


class DelayedAcks:
    """Acknowledges each RELAY, at once or within the delay that it allows, like the block ack of IEEE 802.11.

    On a loaded channel, an acknowledgement for each message costs far more than its own airtime, because it collides
    with hidden terminals and causes retries. A delayed one leaves with the next immediate one for that sender, or when
    the delay is over.
    """

    def __init__(self, endpoint: Radio) -> None:
        self._endpoint = endpoint
        self._waiting: dict[NodeId, _Waiting] = {}

    def acknowledge(self, sender: NodeId, envelope: wire.Relay) -> None:
        waiting = self._waiting.get(sender)
        if waiting is not None:
            waiting.numbers.append(envelope.number)
            if not envelope.ack_delay or len(waiting.numbers) > MAX_EARLIER:
                self._send(sender)
        elif envelope.ack_delay and len(self._waiting) < MAX_PEERS:
            timer = self._endpoint.env.call_later(DELAY_UNIT * envelope.ack_delay[0], partial(self._send, sender))
            self._waiting[sender] = _Waiting([envelope.number], timer)
        else:
            self._endpoint.unicast(sender, wire.RelayAck(envelope.number))

    def _send(self, sender: NodeId) -> None:
        waiting = self._waiting.pop(sender)
        waiting.timer.cancel()
        earlier = b"".join([(number & NUMBER_MASK).to_bytes(NUMBER_BYTES, "big") for number in waiting.numbers[:-1]])
        self._endpoint.unicast(sender, wire.RelayAck(waiting.numbers[-1], earlier))
