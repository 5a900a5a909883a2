"""Loggers for the progress and timing of long operations. `roamcast -v` prints the timings."""

import logging
import time
from collections.abc import Iterator
from contextlib import contextmanager

STAGES = logging.getLogger("roamcast.stages")
PROGRESS = logging.getLogger("roamcast.progress")  # INFO: how far the work is; WARNING: why it cannot go on


@contextmanager
def stage(name: str) -> Iterator[None]:
    """Log the duration of the enclosed block if it succeeds."""
    start = time.monotonic()
    yield
    STAGES.info("%s: %.2f s", name, time.monotonic() - start)


@contextmanager
def default_progress() -> Iterator[None]:
    """Print progress to stderr, unless the program has configured logging. A notebook usually has not."""
    if PROGRESS.hasHandlers() or PROGRESS.level:
        yield
        return
    PROGRESS.addHandler(handler := logging.StreamHandler())
    PROGRESS.setLevel(logging.INFO)
    try:
        yield
    finally:
        PROGRESS.removeHandler(handler)
        PROGRESS.setLevel(logging.NOTSET)
