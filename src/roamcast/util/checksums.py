"""Output files that are complete or absent, and never overwrite somebody else's: all rooms write files for people here.

A file is written under another name in the target folder, synced to disk, and then renamed. Until then the previous
file stays. If the name is a link, or anything but a file, nothing is written: the link may lead to a file of whoever
started the program.
"""

from __future__ import annotations

import gzip
import json
import re
import stat
import time
import zlib
from collections.abc import Mapping
from functools import lru_cache
from io import BufferedIOBase
from pathlib import Path
from typing import Any

CHUNK = 1 << 20  # bytes that are read at once
FINGERPRINT = re.compile(r"([0-9]{1,20}) crc32:[0-9a-f]{8}")  # size, and checksum of all bytes
CHECKSUM_KEY = "crc32"  # key of a JSON file's own checksum
SETTLED = 3.0  # s after a change of a file from which the next one surely gets another time


def fingerprint(path: Path) -> str | None:
    """The size of a file and a checksum of all its bytes. None if it is not a file that can be read. A process reads a
    file again only if it may have changed."""
    try:
        now = path.stat()
        if not stat.S_ISREG(now.st_mode):
            return None
        read = _of_file if time.time() - now.st_ctime > SETTLED else _of_file.__wrapped__
        return read(path, now.st_dev, now.st_ino, now.st_size, now.st_mtime_ns, now.st_ctime_ns)
    except (OSError, ValueError):  # a name with a null in it
        return None


@lru_cache(maxsize=1 << 16)
def _of_file(path: Path, *state: int) -> str | None:
    with path.open("rb") as file:
        return _summed(file)


def fingerprint_unpacked(path: Path, most: int) -> str | None:
    """The fingerprint of what gzip packed into a file. None if that is damaged, or longer than `most` bytes."""
    try:
        with gzip.open(path) as file:
            return _summed(file, most)
    except (OSError, EOFError, zlib.error):
        return None


def _summed(file: BufferedIOBase, most: float = float("inf")) -> str | None:
    size = found = 0
    while size <= most and (chunk := file.read(CHUNK)):
        size, found = size + len(chunk), zlib.crc32(chunk, found)
    return f"{size} crc32:{found:08x}" if size <= most else None


def with_checksum(content: Mapping[str, Any]) -> dict[str, Any]:
    """The content of a JSON file with a checksum of it, which shows an edit."""
    rest = {key: value for key, value in content.items() if key != CHECKSUM_KEY}
    return rest | {CHECKSUM_KEY: zlib.crc32(json.dumps(rest).encode())}


def checksum_matches(content: Mapping[str, Any]) -> bool:
    """Whether it has a checksum, and that fits."""
    return bool(content.get(CHECKSUM_KEY) == with_checksum(content)[CHECKSUM_KEY])
