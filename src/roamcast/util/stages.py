"""The stages of long work and the seconds that each took, told through `logging`: nobody hears of them who does not
listen.

`roamcast ... -v` listens (cli/progress.py); so can a program of yours: logging.getLogger("roamcast.stages").
"""

from __future__ import annotations

import logging
import time
from collections.abc import Iterator
from contextlib import contextmanager

STAGES = logging.getLogger("roamcast.stages")
PROGRESS = logging.getLogger("roamcast.progress")  # INFO: how far the work is; WARNING: why it cannot go on


@contextmanager
def stage(name: str) -> Iterator[None]:
    """What is done inside, told with its seconds once it is done; nothing of it when it fails."""
    began = time.monotonic()
    yield
    STAGES.info("%s: %.2f s", name, time.monotonic() - began)
