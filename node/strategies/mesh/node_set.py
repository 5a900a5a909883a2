"""The wire form of a set of node ids: blocks of a first id and a bitmap of the ids after it."""

from collections.abc import Iterable
from functools import lru_cache
from typing import Final

from roamcast.node import schema
from roamcast.node.types import NodeId

# One block covers this many ids after its first, as the schema allows.
BITMAP_BITS: Final = 8 * schema.bound("NEIGHBORS", "nodes", 0, 1)
# A new block starts after a gap of more than this many ids. A shorter gap takes at most four bytes of the bitmap, which
# is no more than a new block would.
MAX_GAP: Final = 32
# Node ids have 32 bits, and a forged bitmap must not yield a higher one.
MAX_ID: Final = 2**32 - 1

type Blocks = tuple[tuple[NodeId, bytes], ...]


def encode(nodes: Iterable[NodeId]) -> Blocks:
    """Return the blocks of these distinct ids."""
    bitmaps: dict[NodeId, int] = {}
    first = previous = -BITMAP_BITS - 1
    for node in sorted(nodes):
        if node - previous > MAX_GAP or node - first > BITMAP_BITS:
            first = node
            bitmaps[first] = 0
        else:
            bitmaps[first] |= 1 << node - first - 1
        previous = node
    return tuple((first, bits.to_bytes((bits.bit_length() + 7) // 8, "little")) for first, bits in bitmaps.items())


@lru_cache(maxsize=16)  # in a simulation, all receivers of a broadcast share the result
def decode(blocks: Blocks, limit: int) -> tuple[NodeId, ...]:
    """Return the first `limit` ids, in the order of the blocks."""
    nodes: list[NodeId] = []
    for first, bitmap in blocks:
        bits = int.from_bytes(bitmap, "little") << 1 | 1
        nodes += [first + index for index in range(bits.bit_length()) if bits >> index & 1 and first + index <= MAX_ID]
        if len(nodes) >= limit:
            break
    return tuple(nodes[:limit])
