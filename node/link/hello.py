"""Delta compression of beacons: HELLO carries the full state, NEWS the changed fields, and BEAT means no change.

NEWS and BEAT carry a checksum of the full state. A receiver that computes a different one has missed an update. It adds
MISSED to its own next beacon, and the sender's next beacon is then a HELLO.
"""

from __future__ import annotations

from hashlib import blake2s

from roamcast.node import wire
from roamcast.node.types import Epoch, NodeId

SEQUENCE_MODULUS = 16  # of the sequence numbers in NEWS and BEAT
REMOVAL_REPEATS = 3  # beacons that repeat a shortened list: we could not hear a MISSED from the removed neighbor
FULL_HELLO_PERIOD = 64  # beacons

HeardList = tuple[tuple[NodeId, Epoch], ...]


def checksum(hello: wire.Hello) -> int:
    """Return a 16-bit hash of all fields except the sequence number."""
    return int.from_bytes(blake2s(wire.encode_hop_message(hello._replace(sequence=0)), digest_size=2).digest(), "big")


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
        self._checksum = 0
        self._until_full = 0  # beacons
        self._list_repeats = 0  # beacons that must still carry the list

    def encode(self, hello: wire.Hello) -> wire.Hello | wire.News | wire.Beat:
        """Return the shortest beacon that conveys `hello` to the receivers of the previous one."""
        previous, self._previous = self._previous, hello
        if previous is None or previous[1:] != hello[1:]:
            self._checksum = checksum(hello)
        self._until_full -= 1
        if (
            previous is None
            or self.full_requested
            or self._until_full <= 0
            or is_partial(previous)
            or is_partial(hello)
            or not set(hello.heard) <= set(previous.heard)  # a new neighbor knows nothing yet
        ):
            self.full_requested, self._until_full, self._list_repeats = False, FULL_HELLO_PERIOD, 0
            return hello
        if previous.heard != hello.heard:
            self._list_repeats = REMOVAL_REPEATS
        tree_state = _tree_state(hello) if _tree_state(hello) != _tree_state(previous) else None
        digests = hello.digests if hello.digests != previous.digests else None
        heard = hello.heard if self._list_repeats else None
        self._list_repeats = max(self._list_repeats - 1, 0)
        if heard is None and tree_state is None and digests is None:
            return wire.Beat(hello.sequence % SEQUENCE_MODULUS, self._checksum)
        return wire.News(hello.sequence % SEQUENCE_MODULUS, heard, tree_state, digests, self._checksum)


class BeaconDecoder:
    """Reconstructs one neighbor's full state from its beacons."""

    def __init__(self) -> None:
        self.hello: wire.Hello | None = None  # None after a missed update; `sequence` is that of the last HELLO
        self._checksum: int | None = None  # of `hello`, computed on demand

    def reset(self, hello: wire.Hello) -> None:
        """Replace the state with a received HELLO."""
        if self.hello is None or self.hello[1:] != hello[1:]:
            self._checksum = None
        self.hello = hello

    def apply(self, delta: wire.News | wire.Beat) -> None:
        """Update the state, and discard it if the checksum does not match."""
        hello = self.hello
        if hello is None:
            return
        if type(delta) is wire.News:
            if delta.heard is not None:
                hello = hello._replace(heard=delta.heard, heard_count=len(delta.heard))
            if delta.tree_state is not None:
                leader, depth, seeking = delta.tree_state
                hello = hello._replace(leader=leader, depth=depth, seeking=seeking)
            if delta.digests is not None:
                hello = hello._replace(digests=delta.digests)
            self.reset(hello)
        if self._checksum is None:
            self._checksum = checksum(hello)
        if self._checksum != delta.checksum:
            self.hello = None
