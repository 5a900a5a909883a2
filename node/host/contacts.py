"""Records which nodes a real host hears. `roamcast fleet collect` builds a walk's radio links from these records.

The neighbor table is not sufficient: it reports a link seconds late, and omits brief and one-way links.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from roamcast.node import schema
from roamcast.node.config import NodeConfig
from roamcast.node.environment import Environment
from roamcast.node.link.discovery.neighbors import MAX_NEIGHBORS
from roamcast.node.types import NodeId

if TYPE_CHECKING:
    from roamcast.node.host.network.udp import Receiver

MAX_SILENCE = 4.5  # beacon intervals; a contact survives three lost beacons
_HEADER = schema.header().layout


def beacon_interval(config: NodeConfig) -> float:
    """Return the time between a node's beacons, in seconds of the host's clock."""
    return config.hello_interval * config.time_scale


def peek_header(datagram: bytes) -> tuple[NodeId, int, int]:
    """Return the node, epoch and packet counter in a datagram's header, without verifying them."""
    node, epoch, counter = _HEADER.unpack_from(datagram.ljust(_HEADER.size))[-3:]
    return node, epoch, counter


class ContactRecorder:
    """Passes datagrams to a receiver, and records `contact_up` and `contact_down` for the senders that it accepts."""

    def __init__(self, receiver: Receiver, env: Environment, config: NodeConfig) -> None:
        self._receiver = receiver
        self._env = env
        self._timeout = MAX_SILENCE * beacon_interval(config)
        self._heard_at: dict[NodeId, float] = {}
        self.is_established = receiver.is_established

    def datagram_received(self, datagram: bytes, signal: int | None, source: bytes, /) -> bool:
        if not self._receiver.datagram_received(datagram, signal, source):
            return False
        sender = peek_header(datagram)[0]
        if sender not in self._heard_at:
            if len(self._heard_at) >= MAX_NEIGHBORS:
                return True
            self._env.record("contact_up", peer=sender)
            self._env.call_later(self._timeout, partial(self._expire, sender))
        self._heard_at[sender] = self._env.now()
        return True

    def _expire(self, sender: NodeId) -> None:
        silence = round(self._env.now() - self._heard_at[sender], 6)
        if silence < self._timeout - 1e-6:
            self._env.call_later(self._timeout - silence, partial(self._expire, sender))
        else:
            del self._heard_at[sender]
            self._env.record("contact_down", peer=sender, seconds=silence)
