"""Runs a node on a real Linux host. All of the node's I/O is here.

process          daemon, environment, reactor, timerfd, epoch, checks, gpsd, systemd
configuration    settings, startup, credentials
network          udp, gateway, routed, interface, send_buffer, rssi, netlink, nl80211, wifi_setup, wifi_control,
                 wifi_watchdog
control          server, connection, protocol, status
files            logs, log_compaction, record_kinds, journal, journal_replay, keyfile, roster, files
"""

from __future__ import annotations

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
