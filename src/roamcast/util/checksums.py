"""Time stamps, CRC-32 fingerprints and digests that detect changes to files."""

import hashlib
import zlib
from pathlib import Path

CHUNK = 1 << 20  # bytes that are read at once


def stamp(path: Path | str) -> tuple[int, int] | None:
    """Return a file's modification time (ns) and size, as a cache key, or None if there is no such file."""
    try:
        status = Path(path).stat()
    except OSError, ValueError:
        return None
    return status.st_mtime_ns, status.st_size


def fingerprint(path: Path) -> str | None:
    """Return "<size> crc32:<checksum>", or None if the path is not a readable file."""
    size = crc = 0
    try:
        if not path.is_file():
            return None
        with path.open("rb") as file:
            while chunk := file.read(CHUNK):
                size = size + len(chunk)
                crc = zlib.crc32(chunk, crc)
    except OSError:
        return None
    return f"{size} crc32:{crc:08x}"


def file_digest(path: str | Path) -> str:
    """Return the SHA-256 of a file. Raises OSError."""
    with open(path, "rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()
