"""Neighbors on a routed network: the tree chooses them, and beacons serve only as keepalives."""

from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Any

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.fixed_tree.endpoint import RoutedEndpoint
from roamcast.node.core.base.interfaces import Radio
from roamcast.node.core.link.discovery.hello import HeardList
from roamcast.node.core.link.discovery.neighbor import JITTER_MARGIN, Neighbor
from roamcast.node.core.link.discovery.neighbors import Neighbors
from roamcast.node.types import Address, NodeId, Peer

IDLE_TIMEOUT = 3.0  # s for which a neighbor is kept without a tree link
PRIOR_LOSS = 0.05  # of a new link; far less than over radio, so that a crash is detected sooner
# In s, beyond the round trip. With a group key, the first tries only start the challenge handshake.
REQUEST_TIMEOUTS = (0.05, 0.1, 0.15, 0.3)

Request = wire.Ping | wire.AdoptRequest


@dataclass(slots=True)
class _Pending:
    address: Address
    message: Request
    answered: Callable[[NodeId, Any], None]
    failed: Callable[[], None]
    tries: int = 0
    sent_at: float = 0.0


class RoutedNeighbors(Neighbors):
    """Replaces discovery by `connect`, and exchanges requests with brokers that are not neighbors."""

    def __init__(self, endpoint: Radio, *arguments: Any) -> None:
        assert isinstance(endpoint, RoutedEndpoint)
        super().__init__(endpoint, *arguments)
        endpoint.neighbors = self.two_way
        self.cache = endpoint.cache
        self.address = endpoint.address
        self._send_to = endpoint.send_to
        self._used_at: dict[NodeId, float] = {}
        self._request = self._env.random.getrandbits(16)  # so that replies to an earlier incarnation do not match
        self._pending: dict[int, _Pending] = {}
        self.hop_handlers |= {wire.Pong: self._on_reply, wire.AdoptReply: self._on_reply}

    def connect(self, node: NodeId) -> None:
        """Make the sender of the current datagram a neighbor."""
        entry = self._table[node]
        if not entry.two_way:
            entry.beacon_at = self._env.now()
            entry.loss = PRIOR_LOSS
            entry.probe_after = (1 + JITTER_MARGIN) * entry.interval
            entry.probed_silence = -1.0
            self._encoder.full_requested = True
            self._up(entry)
        if entry.two_way:
            self._used_at[node] = self._env.now()

    def _send_beacon(self) -> None:
        now = self._env.now()
        self._used_at |= dict.fromkeys(self._listener.tree_neighbors(), now)
        for node in [node for node, used_at in self._used_at.items() if now - used_at > IDLE_TIMEOUT]:
            del self._used_at[node]
            if node in self.two_way:
                self._down(self._table[node], "idle")
        super()._send_beacon()

    def _on_beacon(self, entry: Neighbor, sequence: int, interval: float, heard: HeardList | None) -> None:
        if entry.two_way:  # a unicast beacon shows that its sender counts us as a neighbor
            super()._on_beacon(entry, sequence, interval, (self._local,))

    # ---- requests
    def request(
        self,
        address: Address,
        message: Request,
        answered: Callable[[NodeId, Any], None],
        failed: Callable[[], None] = lambda: None,
    ) -> None:
        """Number and send a request, with retries. Later, call either `answered(sender, reply)` or `failed()`."""
        self._request = number = (self._request + 1) & 0xFFFFFFFF
        self._pending[number] = _Pending(address, message._replace(request=number), answered, failed)
        self._transmit(number)

    def _transmit(self, number: int) -> None:
        pending = self._pending.get(number)
        now = self._env.now()
        if pending is None:
            return
        if pending.tries == len(REQUEST_TIMEOUTS):
            self._pending.pop(number).failed()
            return
        timeout = REQUEST_TIMEOUTS[pending.tries] + self._monitor.round_trip(now)
        pending.tries = pending.tries + 1
        pending.sent_at = now
        self._env.call_later(timeout, partial(self._transmit, number))
        self._send_to(pending.address, pending.message)

    def _on_reply(self, sender: Peer, reply: wire.Pong | wire.AdoptReply) -> None:
        pending = self._pending.get(reply.request)
        now = self._env.now()
        if pending is not None and isinstance(reply, wire.Pong) == isinstance(pending.message, wire.Ping):
            del self._pending[reply.request]
            self._monitor.sample(now - pending.sent_at, now)  # a lower bound after a retry
            pending.answered(sender.node, reply)
