"""CRC-32 fingerprints that detect accidental changes to files."""

import zlib
from pathlib import Path

CHUNK = 1 << 20  # bytes that are read at once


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
