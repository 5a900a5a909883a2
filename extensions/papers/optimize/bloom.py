"""The cache of consumed events, and the Bloom filters by which brokers compare their caches.

jaeger-self-managing-thesis, sections 5.5.1 (algorithm 16) and 5.5.4. A filter is divided into blocks of at most 256
bytes, and the seven bits of one id lie in one block. This hardly changes the rate of false positives, and lets
`bytes.translate` look up a whole cache at once instead of one bit at a time.
"""

import struct
from collections import deque
from collections.abc import Iterable
from functools import lru_cache
from hashlib import blake2s
from itertools import islice

from roamcast.node.types import EventId

HASHES = 7
MAX_BLOCK_BYTES = 256  # bytes that `bytes.translate` can address

# An id's block, its bits in the block as one number, and for each hash the index of a byte and the bit in that byte.
type Hashed = tuple[int, int, bytes]

_ID = struct.Struct("!IIQ")
_DIGEST = struct.Struct(f"!{1 + HASHES}I")
_INVERTED = bytes(range(255, -1, -1))


def layout(size: int) -> tuple[int, int]:
    """Return the number of blocks in a filter of `size` bytes, and the bytes of each."""
    count = -(-size // MAX_BLOCK_BYTES)
    return count, size // count


def digest(event: EventId) -> bytes:
    """Return eight big-endian 32-bit words: one chooses the id's block, and each of the others a bit in it."""
    return blake2s(_ID.pack(*event)).digest()


@lru_cache(maxsize=4096)  # brokers in one process hash an event once
def _hashed(event: EventId, size: int) -> Hashed:
    count, width = layout(size)
    block, *hashes = _DIGEST.unpack(digest(event))
    pattern = 0
    positions: list[int] = []
    for value in hashes:
        bit = value % (8 * width)
        pattern |= 1 << bit
        positions += bit >> 3, 1 << (bit & 7)
    return block % count, pattern, bytes(positions)


@lru_cache(maxsize=256)
def _inverted_blocks(bloom: bytes) -> list[bytes]:
    """Return each block's complement, as a table for `bytes.translate`."""
    count, width = layout(len(bloom))
    inverted = bloom.translate(_INVERTED) + bytes(MAX_BLOCK_BYTES)
    return [inverted[block * width : block * width + MAX_BLOCK_BYTES] for block in range(count)]


class Sample:
    """Event ids, packed for bulk lookup in filters of `size` bytes. Each has a lane of HASHES bytes in an integer."""

    def __init__(self, ids: Iterable[Hashed], size: int) -> None:
        by_block: list[list[bytes]] = [[] for _ in range(layout(size)[0])]
        for block, _, positions in ids:
            by_block[block].append(positions)
        blocks = [b"".join(entries) for entries in by_block]
        bits = b"".join(blocks)[1::2]
        self._indexes = [block[::2] for block in blocks]
        self._bits = int.from_bytes(bits, "little")
        self._length = len(bits)
        self._top = int.from_bytes((bytes(HASHES - 1) + b"\x80") * (len(bits) // HASHES), "little")  # of each lane
        self._rest = self._top - (self._top >> 8 * HASHES - 1)

    def found_in(self, bloom: bytes) -> int:
        """Return a bit set of the ids that match a filter. ANDing two results equals a lookup in the ANDed filters."""
        if not bloom:
            return 0
        missing = (
            int.from_bytes(b"".join(map(bytes.translate, self._indexes, _inverted_blocks(bloom))), "little")
            & self._bits
        )
        # The sum carries into the top bit of each lane that lacks a bit.
        found = ((missing & self._rest) + self._rest | missing) & self._top ^ self._top
        return int.from_bytes(found.to_bytes(self._length, "little")[HASHES - 1 :: HASHES], "little")


class Cache:
    """A ring buffer of up to `capacity` event ids from the last `periods` periods, for filters of `size` bytes."""

    def __init__(self, capacity: int, periods: int, size: int) -> None:
        self._capacity = capacity
        self._size = size
        self._ids: deque[Hashed] = deque(maxlen=capacity)
        self._periods = deque([(0, 0)] * periods, maxlen=periods)  # how many ids each period added, and their filter
        self._added = 0  # in this period
        self._last: EventId | None = None

    def add(self, event: EventId) -> None:
        """Append an id, unless it repeats the previous one."""
        if event != self._last:
            self._last = event
            self._added += 1
            self._ids.append(_hashed(event, self._size))

    def end_period(self) -> tuple[bytes, Sample]:
        """Expire old ids. Return the filter of the rest (empty if none), and the sample for the next period."""
        self._periods.append((self._added, self._bits(islice(reversed(self._ids), self._added))))
        self._added = 0
        recent = sum(added for added, _ in self._periods)
        for _ in range(len(self._ids) - recent):
            self._ids.popleft()
        sample: Iterable[Hashed] = self._ids
        if recent <= self._capacity:
            # Brokers broadcast at different moments, so their filters may lack the newest period, or the oldest.
            sample = islice(self._ids, self._periods[0][0], recent - self._periods[-1][0])
        return self._bloom(), Sample(sample, self._size)

    def _bloom(self) -> bytes:
        """Combine the periods' filters, rebuilding only the one that the ring has partly overwritten."""
        if not self._ids:
            return b""
        bits = 0
        remaining = len(self._ids)
        for added, period_bits in reversed(self._periods):
            if added > remaining:
                bits |= self._bits(islice(self._ids, remaining))
                break
            if added:
                bits = bits | period_bits
                remaining = remaining - added
        return bits.to_bytes(self._size, "little")

    def _bits(self, ids: Iterable[Hashed]) -> int:
        count, width = layout(self._size)
        blocks = [0] * count
        for block, pattern, _ in ids:
            blocks[block] |= pattern
        return int.from_bytes(b"".join([block.to_bytes(width, "little") for block in blocks]), "little")
