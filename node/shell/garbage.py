"""When a real node looks for garbage (docs/security.md).

A full collection looks at every object in one go, and Python starts one whenever the heap has grown by a quarter. But
it only finds cycles, and the node leaves none behind (tests/node/test_garbage.py). So full collections are only a
safety net: they run while they are cheap, and when the heap has grown far beyond anything that was ever in use.
"""

from __future__ import annotations

import gc
import sys
from itertools import count

import trio

LOOK = 0.25  # s between two collections of the young objects
ROUTINE = 240  # of those, between two full collections of a small heap
SMALL = 50_000  # blocks of memory, of about 70 bytes each; 4,096 short filters take more
SPARE = 1_000_000  # blocks that garbage may take
NEVER = 2**31 - 1


async def collect() -> None:
    """Take the place of Python's own full collections, until cancelled."""
    thresholds = gc.get_threshold()
    gc.set_threshold(*thresholds[:2], NEVER)
    start, most = sys.getallocatedblocks(), 0  # the most that a full collection has left
    try:
        for look in count(1):
            await trio.sleep(LOOK)
            # Python counts new objects less freed ones, so a table that is replaced bit by bit would all stay young.
            gc.collect(1)
            size = sys.getallocatedblocks() - start
            if size > most + SPARE or size < SMALL and look % ROUTINE == 0:
                gc.collect()
                most = max(most, sys.getallocatedblocks() - start)
    finally:
        gc.set_threshold(*thresholds)
