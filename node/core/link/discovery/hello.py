"""Delta compression of beacons: HELLO carries the full state, NEWS the changed fields, and BEAT means no change.

NEWS and BEAT carry a checksum of the full state. A receiver that computes a different one has missed an update. It adds
MISSED to its own next beacon, and the sender's next beacon is then a HELLO.

A node that backs off states its interval in every beacon, because roaming clients and new neighbors do not know its
state.

A decoder is *in sync* from a HELLO until a checksum fails to match. It then has no state at all until the next HELLO,
so it never passes on a state that it knows to be wrong. No NEWS or BEAT follows a HELLO whose list is partial.
"""

from functools import lru_cache
from hashlib import blake2s
from typing import Any, Final

from roamcast.node import wire
from roamcast.node.types import Epoch, NodeId

# NEWS and BEAT state their sequence number modulo this value, to keep it short. A neighbor times out after fewer missed
# beacons, so the number is rarely ambiguous.
SEQUENCE_MODULUS: Final = 16
# This many beacons repeat a shortened list, because this node could not hear a MISSED from the removed neighbor.
REMOVAL_REPEATS: Final = 3
# This many beacons state the interval after a backoff has ended, since some get lost.
INTERVAL_REPEATS: Final = 4
# One beacon in this many is a full HELLO, even if nobody has asked. That costs little, and serves receivers whose
# MISSED does not arrive.
FULL_HELLO_PERIOD: Final = 64
# This value stands for an unknown or partial state. It is negative, so no beacon's checksum matches it.
NO_CHECKSUM: Final = -1

type HeardList = tuple[tuple[NodeId, Epoch], ...]


def checksum(hello: wire.Hello) -> int:
    """Return a 16-bit hash of all fields except the sequence number."""
    return _checksum(_state(hello))


def _state(hello: wire.Hello) -> tuple[Any, ...]:
    return hello.interval, hello.heard, hello.heard_count, hello.leader, hello.depth, hello.seeking, hello.digests


@lru_cache(maxsize=64)  # the nodes in one process hash a beacon once
def _checksum(fields: tuple[Any, ...]) -> int:
    return int.from_bytes(blake2s(wire.encode_hop_message(wire.Hello(0, *fields)), digest_size=2).digest(), "big")


def is_partial(hello: wire.Hello) -> bool:
    """Return whether the HELLO lists only some of the nodes that its sender hears."""
    return hello.heard_count > len(hello.heard)


def _tree_state(hello: wire.Hello) -> tuple[NodeId, int, bool]:
    return hello.leader, hello.depth, hello.seeking


class BeaconEncoder:
    """Compresses this node's beacons."""

    def __init__(self) -> None:
        self.full_requested = False
        self._previous: wire.Hello | None = None
        self._state: tuple[Any, ...] = ()  # of `_previous`
        self._checksum = NO_CHECKSUM
        self._until_full = 0  # beacons
        self._list_repeats = 0  # beacons that must still carry the list
        self._interval_repeats = 0  # likewise for the interval

    def encode(self, hello: wire.Hello, backs_off: bool = False) -> wire.Hello | wire.News | wire.Beat:
        """Return the shortest beacon that conveys `hello` to the receivers of the previous one."""
        previous, self._previous = self._previous, hello
        state = _state(hello)
        if changed := state != self._state:
            self._state = state
            self._checksum = NO_CHECKSUM if is_partial(hello) else checksum(hello)
        interval = hello.interval if backs_off or self._interval_repeats else None
        self._interval_repeats = INTERVAL_REPEATS if backs_off else max(self._interval_repeats - 1, 0)
        self._until_full -= 1
        if (
            previous is None
            or self.full_requested
            or self._until_full <= 0
            or self._checksum == NO_CHECKSUM
            # A new neighbor knows nothing yet.
            or (changed and (is_partial(previous) or not set(hello.heard) <= set(previous.heard)))
        ):
            self.full_requested = False
            self._until_full = FULL_HELLO_PERIOD
            self._list_repeats = 0
            return hello
        if not changed and not self._list_repeats and interval is None:
            return wire.Beat(hello.sequence % SEQUENCE_MODULUS, self._checksum)
        if previous.heard != hello.heard:
            self._list_repeats = REMOVAL_REPEATS
        tree_state = _tree_state(hello) if _tree_state(hello) != _tree_state(previous) else None
        digests = hello.digests if hello.digests != previous.digests else None
        heard = hello.heard if self._list_repeats else None
        self._list_repeats = max(self._list_repeats - 1, 0)
        return wire.News(hello.sequence % SEQUENCE_MODULUS, interval, heard, tree_state, digests, self._checksum)


class BeaconDecoder:
    """Reconstructs one neighbor's full state from its beacons."""

    __slots__ = ("hello", "checksum")

    def __init__(self) -> None:
        self.hello: wire.Hello | None = None  # None after a missed update; `sequence` is that of the last HELLO
        self.checksum = NO_CHECKSUM  # of `hello`, unless that is partial: no NEWS or BEAT follows a partial HELLO

    def reset(self, hello: wire.Hello) -> None:
        """Replace the state with a received HELLO."""
        if self.hello is None or _state(self.hello) != _state(hello):
            self.checksum = NO_CHECKSUM if is_partial(hello) else checksum(hello)
        self.hello = hello

    def apply(self, delta: wire.News | wire.Beat) -> None:
        """Update the state, and discard it if the checksum does not match."""
        old = self.hello
        if old is not None and type(delta) is wire.News:
            heard, count = (old.heard, old.heard_count) if delta.heard is None else (delta.heard, len(delta.heard))
            leader, depth, seeking = delta.tree_state or _tree_state(old)
            digests = old.digests if delta.digests is None else delta.digests
            interval = old.interval if delta.interval is None else delta.interval
            self.reset(wire.Hello(old.sequence, interval, heard, count, leader, depth, seeking, digests))
        if self.checksum != delta.checksum:
            self.hello = None
            self.checksum = NO_CHECKSUM
