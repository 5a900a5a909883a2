"""The boot epoch, which tells a node's incarnations apart.

Without a group key, a state file makes it grow at every start. With a key, it is random.
"""

from __future__ import annotations

import json
import os
import secrets
import time
from pathlib import Path

from roamcast.node.host import DaemonError, print_status, xdg_directory
from roamcast.node.host.files import atomic_write, sync_folder
from roamcast.node.schema.strict_parsing import unique_keys
from roamcast.node.types import Epoch, NodeId

MIN_PLAUSIBLE_TIME = 1_672_531_200  # 2023; an earlier clock has not been set


def default_state(node: NodeId) -> Path:
    """Return the default path of a node's state file."""
    if os.geteuid() == 0:
        folder = Path("/var/lib/roamcast")
    else:
        folder = xdg_directory("XDG_STATE_HOME", ".local/state") / "roamcast"
    return folder / f"node-{node}.json"


def random_epoch() -> Epoch:
    """Return an epoch that differs from earlier ones, even if the clock and the state file were rolled back."""
    return 1 + secrets.randbelow(2**32 - 1)


def next_epoch(path: Path, node: NodeId) -> Epoch:
    """Increment the stored epoch, sync it to disk, and return it. Raises DaemonError.

    The epoch is at least the clock's time, so that a node whose SD card was wiped or restored still returns with a
    higher one. Without a state file and a plausible clock, it is 1.
    """
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        last = _last_epoch(path, node)
        clock = int(time.time())
        epoch = max(last + 1, clock if clock < 2**32 - 2**20 else 1)
        if last == 0 and epoch < MIN_PLAUSIBLE_TIME:
            print_status(
                f"{path}: not found, and the clock is wrong: starting with epoch {epoch}; if this node ran "
                "before, other nodes will consider that outdated; set the clock and start again"
            )
        if epoch >= 2**32:
            raise DaemonError(f"{path}: epoch {last} is the largest possible; give the node another id")
        with atomic_write(path) as file:
            file.write(json.dumps({"node": node, "epoch": epoch}).encode())
        sync_folder(path.parent)
    except OSError as error:
        raise DaemonError(
            f"{path}: cannot store the boot epoch ({error.strerror}); give another path for `state=`"
        ) from None
    return epoch


def _last_epoch(path: Path, node: NodeId) -> Epoch:
    """Return the stored epoch, or 0 without a state file."""
    if not path.exists():
        return 0
    try:
        state = json.loads(path.read_bytes(), object_pairs_hook=unique_keys)
        owner = state["node"]
        epoch = state["epoch"]
        if not (type(epoch) is int and 0 < epoch < 2**32):
            raise ValueError
    except (ValueError, TypeError, KeyError):
        raise DaemonError(
            f"{path}: not a node's state; remove it if you do not need it (the clock then gives the next epoch)"
        ) from None
    if owner != node:
        raise DaemonError(f"{path}: found the state of node {owner}, not of {node}; give another path for `state=`")
    return epoch
