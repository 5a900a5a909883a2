"""`roamcast run --cli`: shows Mininet-WiFi's prompt instead of the run's progress."""

from __future__ import annotations

import os
import subprocess
import sys
import termios
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from roamcast.emulation.worlds.base import Progress, Report


@contextmanager
def for_run(path: Path) -> Iterator[Report]:
    """Open the prompt at the first progress report of the run in `path`. It closes with the run at the latest."""
    session = threading.Thread(target=_session, args=(path.absolute(),))

    def report(progress: Progress) -> None:
        if session.ident is None:
            session.start()

    try:
        yield report
    finally:
        if session.ident is not None:
            session.join()


def _session(path: Path) -> None:
    from roamcast.emulation.worlds.mininet import prompt

    python = [sys.executable, "-P"]
    settings = termios.tcgetattr(0) if os.isatty(0) else None
    subprocess.run([*python, "-m", "roamcast.cli", "exec", str(path), "0", "--", *python, prompt.__file__])
    if settings is not None:
        termios.tcsetattr(0, termios.TCSAFLUSH, settings)
    print()
