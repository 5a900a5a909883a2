"""A node's state file. Its version also holds for the session token that a roaming client keeps beside it.

Version 0 has no key `format`, and perhaps an `epoch`, which is no longer needed. Version 2 adds `shared_id`.
"""

import json
from pathlib import Path

from roamcast.migrations.formats import Format

FORMAT = Format("a node's state", 2)


def encode(node: int, has_shared_id: bool = False) -> bytes:
    """Return the content of this node's state file. With `has_shared_id`, it has met another node with its id."""
    return json.dumps({"format": FORMAT.version, "node": node, "shared_id": has_shared_id}).encode()


def owner(path: Path) -> object:
    """Return the id in a state file. Raises NewerFormatError, OSError, or ValueError for any other file."""
    return _read(path)["node"]


def has_shared_id(path: Path) -> bool:
    """Return whether the node of a state file has met another one with its id. Raises as `owner` does."""
    return _read(path).get("shared_id") is True


def _read(path: Path) -> dict[str, object]:
    state = json.loads(path.read_bytes())
    if not isinstance(state, dict):
        raise ValueError("not an object")
    if type(version := state.get("format")) is int:
        FORMAT.refuse_newer(version, path)
    if "node" not in state:
        raise ValueError("no node")
    return state
