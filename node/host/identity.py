"""A real node's identity: the epoch, which tells its incarnations apart, and the state file, which names its owner."""

from __future__ import annotations

import json
import os
import secrets
from pathlib import Path

from roamcast.node.host import DaemonError, xdg_directory
from roamcast.node.host.files import atomic_write, sync_folder
from roamcast.node.types import Epoch, NodeId


def default_state(node: NodeId) -> Path:
    """Return the default path of a node's state file."""
    if os.geteuid() == 0:
        folder = Path("/var/lib/roamcast")
    else:
        folder = xdg_directory("XDG_STATE_HOME", ".local/state") / "roamcast"
    return folder / f"node-{node}.json"


def random_epoch() -> Epoch:
    """Return an epoch that differs from earlier ones, even if the clock and the disk were rolled back."""
    return 1 + secrets.randbelow(2**32 - 1)


def claim_state(path: Path, node: NodeId) -> bool:
    """Make a state file name this node, and return whether it did so already. Raises DaemonError."""
    try:
        if _owner(path) == node:
            return True
        path.parent.mkdir(parents=True, exist_ok=True)
        with atomic_write(path) as file:
            file.write(json.dumps({"node": node}).encode())
        sync_folder(path.parent)
    except OSError as error:
        raise DaemonError(f"{path}: cannot be written ({error.strerror}); give another path for `state=`") from None
    return False


def _owner(path: Path) -> object:
    """Return the id in a state file, or None without a file."""
    if not path.exists():
        return None
    try:
        return json.loads(path.read_bytes())["node"]
    except (ValueError, TypeError, KeyError):
        raise DaemonError(f"{path}: not a node's state; remove it, or give another path for `state=`") from None
