"""The only interface between a node and its world.

A node has no sockets, clock, sleep or global random state. All its output goes through an `Environment`, and all its
input arrives through the methods of `broker.Broker`. The simulator implements this interface with an event queue,
and the daemon with trio and UDP.
"""

from collections.abc import Callable
from random import Random
from typing import Protocol

from roamcast.node.mypyc import mypyc_attr
from roamcast.node.storage import Storage
from roamcast.node.types import Address, BatteryStatus, NodeId, SendFailure


class Timer(Protocol):
    def cancel(self) -> None:
        """Cancel the action; harmless if it has already run or been cancelled."""


@mypyc_attr(allow_interpreted_subclasses=True)
class Runtime:
    """Time, random numbers and records: the world's services to every component.

    Attributes:
        random: Seeded by the world from (seed, "node", node id, epoch); on a real host, by the system.
    """

    def __init__(self, random: Random) -> None:
        self.random = random

    def now(self) -> float:
        """Return the seconds since the run started; constant while one input is handled."""
        raise NotImplementedError

    def call_later(self, delay: float, action: Callable[[], None]) -> Timer:
        """Run `action` once, `delay` seconds from now (0 <= delay)."""
        raise NotImplementedError

    def record(self, kind: str, **fields: object) -> None:
        """Append one record (kinds and fields: schema/records.toml); adds t and node."""
        raise NotImplementedError

    def locate(self, node: NodeId) -> tuple[float, float] | None:
        """Return any host's x and y (m). Only an emulated world knows them."""
        return None

    def battery(self) -> BatteryStatus | None:
        """Return the state of this host's battery. Only an emulated world knows it."""
        return None

    def queued_frames(self) -> int | None:
        """Return the number of frames that this host's radio has yet to finish. Only an emulated world knows it."""
        return None


@mypyc_attr(allow_interpreted_subclasses=True)
class Environment(Runtime):
    """A Runtime plus the radio, which only `Endpoint` uses, and the storage, which only `Database` uses.

    Attributes:
        storage: The host's storage, whose content survives a restart.
        reports_failures: Whether `unicast_with_feedback` works. A UDP socket gives no such feedback.
    """

    def __init__(self, random: Random, storage: Storage, reports_failures: bool = False) -> None:
        super().__init__(random)
        self.storage = storage
        self.reports_failures = reports_failures

    def broadcast(self, datagram: bytes) -> None:
        """Send a datagram to all hosts in range, unreliably."""
        raise NotImplementedError

    def unicast(self, destination: NodeId | Address, datagram: bytes) -> None:
        """Send a datagram to one host in range or, with `tree = "fixed"`, to an address as from `source`."""
        raise NotImplementedError

    def unicast_with_feedback(
        self, destination: NodeId, datagram: bytes, on_failure: Callable[[SendFailure], None]
    ) -> None:
        """Like `unicast`. Later, call `on_failure` if the radio has given up or its queue was full."""
        raise NotImplementedError

    def source(self) -> bytes:
        """Return the source address and ports that receivers see. The MAC covers them."""
        raise NotImplementedError


@mypyc_attr(allow_interpreted_subclasses=True)
class EnvironmentWrapper(Environment):
    """Passes each call on to another environment. A subclass overrides the calls that it changes."""

    def __init__(self, env: Environment) -> None:
        super().__init__(env.random, env.storage, env.reports_failures)
        self._env = env

    def now(self) -> float:
        return self._env.now()

    def call_later(self, delay: float, action: Callable[[], None]) -> Timer:
        return self._env.call_later(delay, action)

    def record(self, kind: str, **fields: object) -> None:
        self._env.record(kind, **fields)

    def locate(self, node: NodeId) -> tuple[float, float] | None:
        return self._env.locate(node)

    def battery(self) -> BatteryStatus | None:
        return self._env.battery()

    def queued_frames(self) -> int | None:
        return self._env.queued_frames()

    def broadcast(self, datagram: bytes) -> None:
        self._env.broadcast(datagram)

    def unicast(self, destination: NodeId | Address, datagram: bytes) -> None:
        self._env.unicast(destination, datagram)

    def unicast_with_feedback(
        self, destination: NodeId, datagram: bytes, on_failure: Callable[[SendFailure], None]
    ) -> None:
        self._env.unicast_with_feedback(destination, datagram, on_failure)

    def source(self) -> bytes:
        return self._env.source()
