"""A real node's identity: the epoch, which tells its incarnations apart, and the state file, which names its owner."""

import os
import secrets
from pathlib import Path

from roamcast.migrations import node_log, node_state
from roamcast.node.host import DaemonError, xdg_directory
from roamcast.node.host.files import atomic_write, sync_folder
from roamcast.node.host.set_aside import take_back
from roamcast.node.host.sqlite_storage import database_path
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
    """Make a state file name this node, and return whether it did so already. A corrected id gets its log back.

    Raises DaemonError, or NewerFormatError if a later version has written the file or the database beside it.
    """
    database = database_path(path)
    node_log.read_owner(database)  # refuses a newer one before any change
    try:
        if _owner(path) == node:
            return True
        path.parent.mkdir(parents=True, exist_ok=True)
        take_back(database, node)
        with atomic_write(path) as file:
            file.write(node_state.encode(node))
        sync_folder(path.parent)
    except OSError as error:
        raise DaemonError(f"{path}: cannot be written ({error.strerror}); give another path for `state=`") from None
    return False


def _owner(path: Path) -> object:
    """Return the id in a state file, or None without a file."""
    if not path.exists():
        return None
    try:
        return node_state.owner(path)
    except ValueError:
        raise DaemonError(
            f"{path}: not a node's state; for `state=`, give the small JSON file beside the node's .events.db, "
            "or a new path"
        ) from None
