"""Keeps a node's subscriptions at the central broker.

The node sends all its filters after each change, and repeats them until they are acknowledged. It then renews them
once per `central_keepalive`, or at once if an acknowledgement shows that the central broker has restarted. A node
without filters stays silent.
"""

from collections.abc import Callable, Iterable

from roamcast.node.core.parts.part import Part
from roamcast.node.environment import Timer
from roamcast.node.filters import Filter
from roamcast.node.strategies.unicast.packets import Address, CentralAck, CentralSubscribe, DataPacket, addressed
from roamcast.node.strategies.unicast.sender import JITTER, Sender
from roamcast.node.wire.events import age_of

MAX_DOUBLINGS = 16  # Of the timeout, which has long reached the keepalive by then.


class Registration:
    """One node's subscriptions at the node `central`. `route` hands a packet to the routing protocol."""

    def __init__(self, part: Part, central: int, sender: Sender, route: Callable[[DataPacket], None]) -> None:
        self._part = part
        self._central = central
        self._sender = sender
        self._route = route
        self._keepalive: float = part.parameters.central_keepalive
        self._filters: tuple[Filter, ...] = ()
        self._missed: dict[Filter, float] = {}  # since this time (s)
        self._unconfirmed: int | None = None  # the serial of the latest message
        self._was_confirmed = False
        self._central_epoch: int | None = None
        self._timer: Timer | None = None

    def update(self, filters: tuple[Filter, ...]) -> None:
        """Replace the filters."""
        if set(filters) != set(self._filters):
            self._filters = filters
            self._renew()

    def request_missed(self, filters: Iterable[Filter], since: float) -> None:
        """Ask for the matching events since a time (s)."""
        for wanted in filters:
            self._missed[wanted] = min(since, self._missed.get(wanted, since))
        if self._missed:
            self._renew()

    def acknowledged(self, ack: CentralAck) -> None:
        """Handle any acknowledgement from the central broker."""
        has_restarted = self._central_epoch not in (None, ack.epoch)
        self._central_epoch = ack.epoch
        if ack.address.serial == self._unconfirmed:
            self._confirm()
        elif has_restarted and self._filters:
            self._renew()

    def _confirm(self) -> None:
        self._unconfirmed = None
        self._was_confirmed = True
        self._missed = {}
        self._cancel_timer()
        if self._filters:
            delay = self._keepalive * (1 - JITTER * self._part.random.random())
            self._timer = self._part.call_later(delay, self._renew)

    def _renew(self) -> None:
        self._cancel_timer()
        address = self._sender.new_address(self._central)
        self._unconfirmed = address.serial
        self._attempt(address)

    def _attempt(self, address: Address) -> None:
        now = self._part.now()
        missed = {wanted: age_of(since, now) for wanted, since in self._missed.items()}
        timeout = min(self._sender.timeout(min(address.attempt, MAX_DOUBLINGS)), self._keepalive / 2)
        retry = address._replace(attempt=address.attempt + 1)
        self._timer = self._part.call_later(timeout, lambda: self._attempt(retry))
        self._route(addressed(address, CentralSubscribe(address, self._filters, self._was_confirmed, missed)))

    def _cancel_timer(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
