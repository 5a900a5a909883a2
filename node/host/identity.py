"""A real node's identity: the epoch, which tells its incarnations apart, and the state file, which names its owner."""

import os
import secrets
import sqlite3
from contextlib import suppress
from pathlib import Path
from typing import cast

from roamcast.migrations import node_log, node_state
from roamcast.migrations.formats import NewerFormatError
from roamcast.node.core.roaming.node import TOKEN_BYTES
from roamcast.node.host import DaemonError, print_status, xdg_directory
from roamcast.node.host.adoption import adopt_log
from roamcast.node.host.files import atomic_write, file_lock, sync_folder
from roamcast.node.host.set_aside import FOREIGN, set_aside, take_back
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


def session_token(state: Path | None) -> bytes:
    """Return a roaming client's token, which lies beside the state file, or a new one. Raises DaemonError."""
    if state is None:
        return os.urandom(TOKEN_BYTES)
    path = state.with_name(state.name + ".key")
    if not path.exists():
        descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
        with os.fdopen(descriptor, "wb") as file:
            file.write(os.urandom(TOKEN_BYTES))
    token = path.read_bytes()
    if len(token) != TOKEN_BYTES:
        raise DaemonError(f"{path}: not the token of a device; if you remove it, the device gets a new identity")
    return token


def claim_state(path: Path, node: NodeId) -> bool:
    """Make a state file name this node, and return whether it did so already. A corrected id gets its log back.

    If the former id was shared with another node, this node also takes over the events that it published under that id.

    Raises DaemonError, or NewerFormatError if a later version has written the file or the database beside it.
    """
    database = database_path(path)
    node_log.read_owner(database)  # refuses a newer one before any change
    try:
        if _owner(path) == node:
            return True
        path.parent.mkdir(parents=True, exist_ok=True)
        shared_log = None
        if path.exists() and node_state.has_shared_id(path) and node_log.read_owner(database) not in (None, node):
            shared_log = set_aside(database, FOREIGN)
        take_back(database, node)
        if shared_log is not None:
            _adopt(shared_log, database, node)
        _write_state(path, node)
    except OSError as error:
        raise DaemonError(f"{path}: cannot be written ({error.strerror}); give another path for `state=`") from None
    return False


def adopt_default_logs(node: NodeId) -> None:
    """Take over the events of a stopped node with a default state file and a shared id, which `node` now corrects.

    A default file is named after its id, so `claim_state` does not see that correction.
    """
    own = default_state(node)
    for path in sorted(own.parent.glob("node-*.json")):
        with suppress(OSError, ValueError, NewerFormatError):  # another program's file, or its node runs
            if path == own or not node_state.has_shared_id(path) or not database_path(path).exists():
                continue
            with file_lock(path):
                if _adopt(database_path(path), database_path(own), node):
                    _write_state(path, cast(NodeId, node_state.owner(path)))


def note_shared_id(path: Path, node: NodeId) -> None:
    """Remember that another node has this id, until the id is corrected."""
    try:
        if not node_state.has_shared_id(path):
            _write_state(path, node, has_shared_id=True)
    except (OSError, ValueError) as error:
        print_status(f"{path}: cannot note the shared id ({error}), so its events would not follow a new id")


def _adopt(source: Path, target: Path, node: NodeId) -> bool:
    try:
        events = adopt_log(source, target, node)
    except (sqlite3.Error, OSError) as error:
        print_status(f"{source}: cannot take over the events of a shared id ({error})")
        return False
    print_status(f"{source}: took over {events:,} events from a shared id; durable subscribers get them as node {node}")
    return True


def _write_state(path: Path, node: NodeId, has_shared_id: bool = False) -> None:
    with atomic_write(path) as file:
        file.write(node_state.encode(node, has_shared_id))
    sync_folder(path.parent)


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
