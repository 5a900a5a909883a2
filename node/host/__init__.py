"""A node's resources on a real host, besides timers: its radio, its files and its boot epoch."""

from __future__ import annotations

import contextlib
import os
import sys
from pathlib import Path


class DaemonError(Exception):
    """The daemon cannot start or continue; the text says why and what to do, in one sentence."""


def print_status(text: str) -> None:
    """Print a line for the node's operator. If it cannot be written, as on a full disk, the node continues."""
    with contextlib.suppress(OSError):
        print(f"roamcast: {text}", file=sys.stderr, flush=True)


def xdg_directory(variable: str, default: str) -> Path:
    """A folder of the XDG Base Directory Specification; `default` is below the home. It must not depend on the current
    folder, so the specification calls a relative path invalid."""
    given = os.environ.get(variable, "")
    if os.path.isabs(given):
        return Path(given)
    return Path.home() / default
