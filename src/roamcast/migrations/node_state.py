"""A node's state file. Its version also holds for the session token that a roaming client keeps beside it.

Version 0 has no key `format`, and perhaps an `epoch`, which is no longer needed.
"""

import json
from pathlib import Path

from roamcast.migrations.formats import Format

FORMAT = Format("a node's state", 1)


def encode(node: int) -> bytes:
    """Return the content of this node's state file."""
    return json.dumps({"format": FORMAT.version, "node": node}).encode()


def owner(path: Path) -> object:
    """Return the id in a state file. Raises NewerFormatError, OSError, or ValueError for any other file."""
    state = json.loads(path.read_bytes())
    if not isinstance(state, dict):
        raise ValueError("not an object")
    if type(version := state.get("format")) is int:
        FORMAT.refuse_newer(version, path)
    if "node" not in state:
        raise ValueError("no node")
    return state["node"]
