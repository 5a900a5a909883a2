"""CRC-32 checksums that detect accidental changes to files and JSON documents."""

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
MIN_CACHE_AGE = 3.0  # s; a younger file could change again without a new timestamp


def fingerprint(path: Path) -> str | None:
    """Return "<size> crc32:<checksum>", or None if the path is not a readable file. Results are cached."""
    try:
        status = path.stat()
        if not stat.S_ISREG(status.st_mode):
            return None
        read = _cached_fingerprint if time.time() - status.st_ctime > MIN_CACHE_AGE else _cached_fingerprint.__wrapped__
        return read(path, status.st_dev, status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns)
    except (OSError, ValueError):  # a name with a null in it
        return None


@lru_cache(maxsize=1 << 16)
def _cached_fingerprint(path: Path, *state: int) -> str | None:
    with path.open("rb") as file:
        return _fingerprint_stream(file)


def fingerprint_unpacked(path: Path, max_bytes: int) -> str | None:
    """Return the fingerprint of a gzip file's content, or None if it is damaged or exceeds `max_bytes`."""
    try:
        with gzip.open(path) as file:
            return _fingerprint_stream(file, max_bytes)
    except (OSError, EOFError, zlib.error):
        return None


def _fingerprint_stream(file: BufferedIOBase, max_bytes: float = float("inf")) -> str | None:
    size = crc = 0
    while size <= max_bytes and (chunk := file.read(CHUNK)):
        size, crc = size + len(chunk), zlib.crc32(chunk, crc)
    return f"{size} crc32:{crc:08x}" if size <= max_bytes else None


def with_checksum(content: Mapping[str, Any]) -> dict[str, Any]:
    """Return a JSON object with its checksum added under CHECKSUM_KEY."""
    rest = {key: value for key, value in content.items() if key != CHECKSUM_KEY}
    return rest | {CHECKSUM_KEY: zlib.crc32(json.dumps(rest).encode())}


def checksum_matches(content: Mapping[str, Any]) -> bool:
    """Return whether a JSON object is unchanged since `with_checksum`."""
    return bool(content.get(CHECKSUM_KEY) == with_checksum(content)[CHECKSUM_KEY])
