"""Settings of the garbage collector for simulations, which hold many long-lived objects."""

import gc
from collections.abc import Iterator
from contextlib import contextmanager

from roamcast.util.garbage_collection import paused_gc

GC_THRESHOLD = 50_000  # allocations between two collections under `reduced_gc`


@contextmanager
def manual_gc() -> Iterator[None]:
    """Leave garbage collection to a ScenarioSimulation inside the context.

    Python's generations would scan the live nodes again and again, and hardly ever reach the stopped ones. Drop the
    simulation before leaving the context, so that the next collection frees the nodes in one pass.
    """
    with paused_gc():
        yield


@contextmanager
def reduced_gc() -> Iterator[None]:
    """Run the garbage collector less often inside the context."""
    before = gc.get_threshold()
    gc.set_threshold(GC_THRESHOLD, *before[1:])
    try:
        yield
    finally:
        gc.set_threshold(*before)
