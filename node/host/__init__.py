"""Runs a node on a real Linux host. All of the node's I/O is here.

daemon, environment, reactor             the process and its event loop
settings, startup, checks, systemd       its configuration and start
identity, boot, sqlite_storage, files    its state on the disk
gpsd, contacts, schedule                 its position, the nodes that it hears, and the desk replay
control, keys, network, recording        see these packages
"""

import contextlib
import os
import sys
from pathlib import Path

from roamcast.errors import RoamcastError


class DaemonError(RoamcastError):
    """The daemon cannot start or continue; the message says why and what to do, in one sentence."""


def print_status(text: str) -> None:
    """Print a line for the operator on standard error. Write errors, as on a full disk, are ignored."""
    with contextlib.suppress(OSError):
        print(f"roamcast: {text}", file=sys.stderr, flush=True)


def xdg_directory(variable: str, default: str) -> Path:
    """Return an XDG base directory. `default`, below the home, applies if the variable is unset or relative."""
    given = os.environ.get(variable, "")
    return Path(given) if os.path.isabs(given) else Path.home() / default
