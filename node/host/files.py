"""Keeps a node, which often runs as root, from writing into a file that is not its own."""

from __future__ import annotations

import errno
import os
from pathlib import Path
from typing import BinaryIO

from roamcast.node.host import print_status

SEARCHED = 1 << 16  # bytes; a card may have damaged the first lines, and the node must still start
UNWRITTEN = b"\0\xff"  # what a power cut can leave in place of data


def no_link(path: str, flags: int) -> int:
    """An opener for `open` that follows no symbolic link."""
    return os.open(path, flags | os.O_NOFOLLOW, 0o666)


def create(scratch: Path) -> BinaryIO:
    """A new file in place of whatever was left under this name. Raises OSError."""
    scratch.unlink(missing_ok=True)
    return scratch.open("xb")


def check_appending(path: Path, what: str, *openings: bytes) -> None:
    """Raise OSError unless the file is new or holds `what`, whose lines begin with one of `openings`. Warns of a last
    line that is cut short."""
    if path.is_symlink():
        raise OSError(errno.ELOOP, "it is a symbolic link, and files are not written through links")
    if not path.is_file() or not path.stat().st_size:
        return
    with path.open("rb") as file:
        start = file.read(SEARCHED).strip(UNWRITTEN)
        if not any(one in start or one.startswith(start) for one in openings):
            raise OSError(errno.EEXIST, f"it holds something other than {what}")
        file.seek(-1, os.SEEK_END)
        if file.read() != b"\n":
            print_status(f"{path}: its last line was cut short, and is left out")
