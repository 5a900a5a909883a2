"""The databases that a node has set aside. None is ever overwritten. All functions raise OSError.

The first one of a kind is DATABASE.KIND, and the later ones are DATABASE.KIND.2, DATABASE.KIND.3 and so on.
"""

import glob
from contextlib import suppress
from pathlib import Path

from roamcast.migrations import node_log
from roamcast.node.host import print_status
from roamcast.node.types import NodeId

DAMAGED = "damaged"
FOREIGN = "foreign"  # of another node


def set_aside(database: Path, kind: str) -> Path:
    """Rename a closed database, and return its new path."""
    number = max(_numbered(database, kind), default=0) + 1
    target = Path(f"{database}.{kind}" if number == 1 else f"{database}.{kind}.{number}")
    _move(database, target)
    return target


def take_back(database: Path, node: NodeId) -> None:
    """Restore the node's latest database, if one with another id has set it aside. Raises NewerFormatError too."""
    if node_log.read_owner(database) == node:
        return
    for _, path in sorted(_numbered(database, FOREIGN).items(), reverse=True):
        if node_log.read_owner(path) == node:
            if database.exists():
                print_status(f"{database}: not the log of node {node}; moved it to {set_aside(database, FOREIGN)}")
            _move(path, database)
            print_status(f"{path}: found the log of node {node}; moved it back to {database}")
            return


def _numbered(database: Path, kind: str) -> dict[int, Path]:
    first = f"{database.name}.{kind}"
    found = {}
    for path in database.parent.glob(f"{glob.escape(first)}*"):
        number = "1" if path.name == first else path.name.removeprefix(f"{first}.")
        if number.isdecimal():
            found[int(number)] = path
    return found


def _move(database: Path, target: Path) -> None:
    for suffix in ("-shm", "-wal", ""):
        with suppress(FileNotFoundError):
            Path(f"{database}{suffix}").rename(f"{target}{suffix}")
