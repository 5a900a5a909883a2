"""The only interface between a node and its world.

A node has no sockets, clock, sleep or global random state. All its output goes through an `Environment`, and all its
input arrives through the methods of `broker.Broker`. The simulator implements this interface with an event queue,
and the daemon with trio and UDP.
"""

from __future__ import annotations

import random
from collections.abc import Callable
from typing import Protocol

from roamcast.node.storage import Storage
from roamcast.node.types import Address, NodeId


class Timer(Protocol):
    def cancel(self) -> None:
        """Cancel the action; harmless if it has already run or been cancelled."""


class Runtime(Protocol):
    """Time, random numbers and records: the world's services to every component."""

    @property
    def random(self) -> random.Random:
        """Seeded by the world from (seed, "node", node id, epoch); on a real host, by the system."""

    def now(self) -> float:
        """Return the seconds since the run started; constant while one input is handled."""

    def call_later(self, delay: float, action: Callable[[], None]) -> Timer:
        """Run `action` once, `delay` seconds from now (0 <= delay)."""

    def record(self, kind: str, **fields: object) -> None:
        """Append one record (kinds and fields: schema/records.toml); adds t and node."""


class Environment(Runtime, Protocol):
    """A Runtime plus the radio, which only `Endpoint` uses, and the storage, which only `Database` uses."""

    @property
    def storage(self) -> Storage:
        """The host's storage, whose content survives a restart."""

    def broadcast(self, datagram: bytes) -> None:
        """Send a datagram to all hosts in range, unreliably."""

    def unicast(self, destination: NodeId | Address, datagram: bytes) -> None:
        """Send a datagram to one host in range or, with `tree = "fixed"`, to an address as from `source`."""

    def source(self) -> bytes:
        """Return the source address and ports that receivers see. The MAC covers them."""
