"""The `checksum` record: a running CRC-32 of a field node's log, which detects damage but not forgery.

The CRC restarts with each incarnation and segment. It omits checksum records, and the white space around lines.
"""

import zlib
from collections.abc import Iterable

KIND = "checksum"
INTERVAL = 2.0  # s of records between two checksums
RESET_KINDS = ("node_started", "segment_started")


def update(crc: int, lines: Iterable[bytes]) -> int:
    """Return the CRC after these lines."""
    for line in lines:
        crc = zlib.crc32(line.strip(), crc)
    return crc


class Checker:
    """Verifies the checksums of a file, line by line."""

    def __init__(self) -> None:
        # One CRC per possible start, because a segment's header repeats `node_started` without resetting the CRC.
        self._sums = {KIND: 0}

    def add(self, kind: str, line: bytes) -> None:
        """Add a line that is not a checksum. `kind` is empty if the line is not a record."""
        if kind in RESET_KINDS:
            self._sums[kind] = 0
        for since, crc in self._sums.items():
            self._sums[since] = update(crc, [line])

    def verify(self, stated: int) -> bool:
        """Return whether the lines since the previous checksum are intact, and continue from `stated`."""
        sums, self._sums = self._sums, {KIND: stated}
        return stated in sums.values()
