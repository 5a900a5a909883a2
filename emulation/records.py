"""Buffered, append-only writers for a run's files, and a reader for its records.

A file is open only during a flush, so that the number of hosts is not limited by file descriptors. A full disk may
leave a truncated last line, which readers tolerate.
"""

import errno
import json
import os
import shutil
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any, Final, Protocol

BUFFER_BYTES: Final = 1 << 16  # per file

_FULL = {errno.ENOSPC, errno.EDQUOT, errno.EFBIG}


class DiskFull(Exception):
    """The disk, the quota or the file size limit is used up; str() names the file."""


def is_disk_full(error: OSError) -> bool:
    """Return whether the error means that the disk, the quota or the file size limit is exhausted."""
    return error.errno in _FULL


def room_for_records(hosts: int) -> int:
    """Return the bytes that captures leave free, so that a run that stops at a full disk keeps all its records."""
    files = hosts + 1  # with the world's
    return 2 * BUFFER_BYTES * files  # each may be written once more while the run stops


class Flushable(Protocol):
    """A buffered writer."""

    def flush(self) -> None:
        """Write the buffer. Raises DiskFull."""


# Temporary file in the run directory that lists the captures that reached their size limit.
TRUNCATED_CAPTURES = "captures.cut"


class AppendOnlyFile:
    """A new, buffered, append-only file. Methods raise DiskFull."""

    def __init__(self, path: Path, header: bytes = b"", max_bytes: int | None = None, reserve: int = 0) -> None:
        """Create the file. If it would exceed `max_bytes`, it ends there and is listed in TRUNCATED_CAPTURES.

        For this file, the disk is full once less than `reserve` bytes would stay free.
        """
        self.path = path
        self._reserve = reserve
        self._remaining = max_bytes
        self.buffer: list[bytes] = [header] if header else []  # not written yet
        self._size = 0
        self._full = False
        try:
            os.close(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o666))
        except OSError as error:
            if is_disk_full(error):
                raise DiskFull(f"{path.name}: {error.strerror}") from None
            raise

    def append(self, chunk: bytes) -> None:
        self.buffer.append(chunk)
        self._size += len(chunk)
        if self._size >= BUFFER_BYTES:
            self.flush()

    def write(self, text: str) -> None:
        """Append text, like a text stream."""
        self.append(text.encode())

    def _reopen(self) -> int:
        """Open the file for appending, without following a symbolic link that has replaced it."""
        try:
            return os.open(self.path, os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_NOFOLLOW | os.O_CLOEXEC, 0o666)
        except OSError as error:
            if error.errno != errno.ELOOP:
                raise
            raise OSError(errno.ELOOP, "replaced by a symbolic link, which is not followed", str(self.path)) from None

    def flush(self) -> None:
        """Write the buffer. After DiskFull has been raised once, data is discarded."""
        if self._remaining is not None:
            self._enforce_limit()
        data = memoryview(b"".join(self.buffer))
        self.buffer.clear()
        self._size = 0
        if self._full or not data:
            return
        try:
            if self._reserve and shutil.disk_usage(self.path.parent).free < len(data) + self._reserve:
                raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
            with open(self._reopen(), "ab", buffering=0) as file:
                while data:
                    data = data[file.write(data) :]
        except OSError as error:
            if not is_disk_full(error):
                raise
            self._full = True
            raise DiskFull(f"{self.path.name}: {error.strerror}") from None

    def _enforce_limit(self) -> None:
        """Drop the first chunk that exceeds the size limit and all later ones, so that no frame is split."""
        assert self._remaining is not None
        for k, chunk in enumerate(self.buffer):
            if len(chunk) > self._remaining:
                del self.buffer[k:]
                if self._remaining >= 0:
                    with open(self.path.parent.parent / TRUNCATED_CAPTURES, "a") as file:
                        file.write(f"{self.path.name}\n")
                self._remaining = -1
                return
            self._remaining -= len(chunk)


def flush_all(files: Iterable[Flushable]) -> None:
    """Flush every file, then raise the first DiskFull, if any."""
    full = None
    for file in files:
        try:
            file.flush()
        except DiskFull as error:
            full = full or error
    if full is not None:
        raise full


def read(path: Path) -> Iterator[dict[str, Any]]:
    """Yield the records of a file, skipping a truncated last line."""
    with path.open("rb") as file:
        for line in file:
            if line.endswith(b"\n"):
                yield json.loads(line)
