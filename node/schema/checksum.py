"""The record `checksum`: a running CRC-32 of a field node's lines, which shows lost, changed and inserted ones.

The sum begins at 0 with each life and each piece. It takes in every line but the checksums themselves, without the
white space around it, so a copy with other line ends still fits. It detects damage, not forgery.
"""

from __future__ import annotations

import zlib
from collections.abc import Iterable

KIND = "checksum"
INTERVAL = 2.0  # s of records between two checksums
RESET_KINDS = ("node_started", "continued")


def update(crc: int, lines: Iterable[bytes]) -> int:
    """The sum after these lines."""
    return zlib.crc32(b"".join(line.strip() for line in lines), crc)


class Checker:
    """Follows the lines of a file as its node did."""

    def __init__(self) -> None:
        # By where they began. The head of a piece repeats `node_started`, so that kind need not begin a sum.
        self._sums = {KIND: 0}

    def take(self, kind: str, line: bytes) -> None:
        """Any line but a checksum. `kind`: "" if it is no record."""
        if kind in RESET_KINDS:
            self._sums[kind] = 0
        for since, crc in self._sums.items():
            self._sums[since] = update(crc, [line])

    def fits(self, stated: int) -> bool:
        """Whether the lines since the last checksum are as written. Later lines are judged on their own."""
        sums, self._sums = self._sums, {KIND: stated}
        return stated in sums.values()
