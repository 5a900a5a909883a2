"""Messages that travel hop by hop off the tree's channels, each hop acknowledged by itself.

The papers send them "out of band": the design's relay service. A message carries its own route (an explicit
list of ids, or the reverse of the hops it has made); this part only takes it over the next hop, over a radio
that loses frames, within tens of milliseconds: the reliable channels would be too slow for a repair, because
these messages would wait there behind events and their round-trip estimate. No order is promised.

Everything is bounded: messages in flight, tries, and what is remembered of each neighbor to tell repetitions.
"""

from __future__ import annotations

from collections.abc import Callable

from roamcast.node import wire
from roamcast.node.environment import Timer
from roamcast.node.interfaces import HopHandlers, Neighborhood, Radio
from roamcast.node.types import Epoch, NodeId, Peer
from roamcast.node.util.containers import BoundedDict, ExpiringSet

Misplaced = Callable[[Peer, wire.Message], None]

ACK_TIMEOUTS = (0.035, 0.05, 0.07, 0.1, 0.15)  # s for the acknowledgement of each try; a lost frame costs the first
MAX_IN_FLIGHT = 128  # messages that wait for an acknowledgement
WINDOW = 64  # numbers of each neighbor that are remembered
MAX_PEERS = 256  # neighbors of whom numbers are remembered
# Unacknowledged tries in a row after which further ones are rate-limited: the radio retries each while all else waits.
UNRESPONSIVE_AFTER = 10

Failed = Callable[[], None]


class _Flight:
    """A message on its way over one hop."""

    __slots__ = ("failed", "relay", "timer", "to", "tries", "waits")

    def __init__(self, to: NodeId, relay: wire.Relay, failed: Failed | None, waits: tuple[float, ...]) -> None:
        self.to = to
        self.relay = relay
        self.tries = 0
        self.waits = waits
        self.timer: Timer | None = None
        self.failed = failed


class Relay:
    """One hop of multi-hop messages: repeated until acknowledged, handed on once."""

    def __init__(self, endpoint: Radio, neighbors: Neighborhood) -> None:
        self._endpoint = endpoint
        self._env = endpoint.env
        self._neighbors = neighbors
        self._handlers: HopHandlers = {}
        self._misplaced: Misplaced | None = None
        self._number = 0
        self._in_flight: dict[int, _Flight] = {}
        self._seen: BoundedDict[NodeId, ExpiringSet[tuple[Epoch, int]]] = BoundedDict(MAX_PEERS)
        self._unanswered: BoundedDict[NodeId, int] = BoundedDict(
            MAX_PEERS
        )  # tries since the neighbor's latest acknowledgement
        self.hop_handlers: HopHandlers = {wire.Relay: self._relay, wire.RelayAck: self._ack}

    def start(self, handlers: HopHandlers, misplaced: Misplaced | None = None) -> None:
        """To be called once, before anything is sent: who handles what comes in from two-way neighbors, and who
        learns of the rest. The count begins anywhere, so that a past life's acknowledgements do not fit."""
        self._handlers, self._misplaced = handlers, misplaced
        self._number = self._env.random.getrandbits(16)

    def send(
        self,
        to: NodeId,
        message: wire.Message,
        failed: Failed | None = None,
        force: bool = False,
        tries: int = len(ACK_TIMEOUTS),
    ) -> None:
        """Take a message to a two-way neighbor; `failed()` is called later, once, if it does not answer to so many
        tries.

        A last word goes to a neighbor that was given up already: it may still hear us. A message that has grown too
        long, or finds no room, is counted and dropped. That is not the neighbor's fault, so `failed` is not called: it
        can cost a link, and any other neighbor can use up the room.
        """
        self._number = (self._number + 1) & 0xFFFFFFFF
        flight = _Flight(to, wire.Relay(self._number, message), failed, ACK_TIMEOUTS[:tries])
        if not wire.fits(flight.relay):
            self._endpoint.dropped("oversize")
            return
        if to not in self._neighbors.two_way and not force:
            if failed is not None:
                self._env.call_later(0.0, failed)
            return
        if len(self._in_flight) >= MAX_IN_FLIGHT:
            self._endpoint.limiter.limit_reached("relay_in_flight", MAX_IN_FLIGHT)
            self._endpoint.dropped("not_relayed")
            return
        self._in_flight[self._number] = flight
        self._try(flight)

    def has_in_flight(self, to: NodeId) -> bool:
        """Whether a message to this neighbor is in flight."""
        return any(flight.to == to for flight in self._in_flight.values())

    def neighbor_down(self, to: NodeId) -> None:
        """The neighbor is gone: whatever was on its way to it has failed."""
        for flight in [f for f in self._in_flight.values() if f.to == to]:
            self._give_up(flight)
        self._unanswered.pop(to, None)

    def _try(self, flight: _Flight) -> None:
        if flight.tries:
            self._unanswered.put(flight.to, self._unanswered.get(flight.to, 0) + 1)
        if flight.tries == len(flight.waits):
            self._give_up(flight)
            return
        # jitter, or two neighbors that collided once collide again
        wait = flight.waits[flight.tries] * self._env.random.uniform(0.85, 1.15)
        flight.tries += 1
        flight.timer = self._env.call_later(wait, lambda: self._try(flight))
        responsive = self._unanswered.get(flight.to, 0) <= UNRESPONSIVE_AFTER
        if responsive or self._endpoint.limiter.allow("relay_retries", flight.to):
            self._endpoint.unicast(flight.to, flight.relay)

    def _give_up(self, flight: _Flight) -> None:
        if self._in_flight.pop(flight.relay.number, None) is None:
            return
        if flight.timer is not None:
            flight.timer.cancel()
        if flight.failed is not None:
            self._env.call_later(0.0, flight.failed)

    def _ack(self, sender: Peer, message: wire.RelayAck) -> None:
        flight = self._in_flight.get(message.number)
        if flight is None or flight.to != sender.node:
            return  # of a repetition, mostly
        del self._in_flight[message.number]
        self._unanswered.pop(sender.node, None)
        if flight.timer is not None:
            flight.timer.cancel()

    def _relay(self, sender: Peer, message: wire.Relay) -> None:
        if sender.node not in self._neighbors.two_way:
            self._endpoint.dropped("not_neighbor")  # no acknowledgement: it may find us two-way at the next try
            return
        handler = self._handlers.get(type(message.message))
        if handler is None:
            self._endpoint.dropped("misplaced")
            if self._misplaced is not None:
                self._misplaced(sender, message.message)
            return
        self._endpoint.unicast(sender.node, wire.RelayAck(message.number))
        if self._first(sender, message.number):
            handler(sender, message.message)

    def _first(self, sender: Peer, number: int) -> bool:
        """Whether this number of the sender's life has not come lately."""
        seen = self._seen.get(sender.node) or ExpiringSet(WINDOW)
        self._seen.put(sender.node, seen)
        return seen.add_if_new((sender.epoch, number), self._env.now())
