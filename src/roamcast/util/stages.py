"""Loggers for the progress and timing of long operations. `roamcast -v` prints the timings."""

from __future__ import annotations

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
