"""The single port between a node and its world.

A node has no sockets, clock, sleep or global random state. All its output goes through an `Environment`, and all its
input arrives through the methods of `broker.Broker`. The worlds implement the port: `sim` with a heap of timed actions,
`daemon` with trio and UDP.
"""

from __future__ import annotations

import random
from collections.abc import Callable
from typing import Protocol

from roamcast.node.types import NodeId


class Timer(Protocol):
    def cancel(self) -> None:
        """Cancel the action; harmless if it has already run or been cancelled."""


class Runtime(Protocol):
    """Time, random numbers and records: the world's services to every part."""

    @property
    def random(self) -> random.Random:
        """Seeded by the world from (seed, "node", node id, epoch); on a real host, by the system."""

    def now(self) -> float:
        """Seconds since the run started; constant while one input is handled."""

    def call_later(self, delay: float, action: Callable[[], None]) -> Timer:
        """Run `action` once, `delay` seconds from now (0 <= delay)."""

    def record(self, kind: str, **fields: object) -> None:
        """Append one record (kinds and fields: schema/records.toml); adds t and node."""


class Environment(Runtime, Protocol):
    """A Runtime plus the radio, which only `station.Endpoint` uses."""

    def broadcast(self, datagram: bytes) -> None:
        """Hand one datagram to the radio for all in range: one hop, unreliable."""

    def unicast(self, to: NodeId, datagram: bytes) -> None:
        """Hand one datagram to the radio for one host in range."""

    def source(self) -> bytes:
        """What receivers get as the source of our datagrams, such as the address and ports. Only a node with a key
        asks, to put it under the tag."""
