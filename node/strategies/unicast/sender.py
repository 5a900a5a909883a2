"""Sends events between a node and the central broker at least once, like MQTT's QoS 1.

Each event is repeated until its receiver acknowledges it, after a timeout that doubles each time. The receiver drops
duplicates. Unlike on a TCP connection, a lost event holds up no other.
"""

from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field
from itertools import count

from roamcast.node.core.parts.part import Part
from roamcast.node.environment import Timer
from roamcast.node.strategies.mesh.event import Event
from roamcast.node.strategies.unicast.packets import Address, DataPacket, addressed

# Per receiver, as in Mosquitto's default configuration.
MAX_IN_FLIGHT = 20
MAX_WAITING = 1000
JITTER = 0.25  # Share by which a timeout is longer, at most. The copies of one event would otherwise collide again.


@dataclass
class _Outbox:
    waiting: deque[Event] = field(default_factory=deque)
    in_flight: dict[int, Timer] = field(default_factory=dict)  # the timeouts, by serial


class Sender:
    """A node's unacknowledged events. `route` hands a packet to the routing protocol."""

    def __init__(self, part: Part, route: Callable[[DataPacket], None]) -> None:
        self._part = part
        self._route = route
        self._retries: int = part.parameters.central_retries
        self._serials = count()
        self._outboxes: dict[int, _Outbox] = {}  # by receiver

    def new_address(self, destination: int) -> Address:
        """Return the address for the first attempt of another packet."""
        return Address(self._part.node, destination, self._part.epoch, next(self._serials), 0)

    def timeout(self, attempt: int) -> float:
        """Return the time (s) for which an attempt waits for its acknowledgement."""
        jitter = 1 + JITTER * self._part.random.random()
        return float(self._part.parameters.central_timeout * 2**attempt * jitter)

    def send(self, destination: int, event: Event) -> None:
        if not self._retries:
            self._route(addressed(self.new_address(destination), event))
            return
        outbox = self._outboxes.setdefault(destination, _Outbox())
        if len(outbox.waiting) == MAX_WAITING:
            outbox.waiting.popleft()
            self._part.count("central_given_up")
        outbox.waiting.append(event)
        self._send_waiting(destination, outbox)

    def finish(self, destination: int, serial: int) -> None:
        """Stop repeating an event, and let the next one take its place."""
        outbox = self._outboxes.get(destination)
        if outbox is not None and serial in outbox.in_flight:
            outbox.in_flight.pop(serial).cancel()
            self._send_waiting(destination, outbox)

    def forget(self, destination: int) -> None:
        """Drop all events for a receiver."""
        for timer in self._outboxes.pop(destination, _Outbox()).in_flight.values():
            timer.cancel()

    def _send_waiting(self, destination: int, outbox: _Outbox) -> None:
        while outbox.waiting and len(outbox.in_flight) < MAX_IN_FLIGHT:
            self._attempt(outbox, self.new_address(destination), outbox.waiting.popleft())

    def _attempt(self, outbox: _Outbox, address: Address, event: Event) -> None:
        def time_out() -> None:
            if address.attempt < self._retries:
                self._part.count("central_retries")
                self._attempt(outbox, address._replace(attempt=address.attempt + 1), event)
            else:
                self._part.count("central_given_up")
                self.finish(address.destination, address.serial)

        outbox.in_flight[address.serial] = self._part.call_later(self.timeout(address.attempt), time_out)
        self._route(addressed(address, event))
