"""Output files that are complete or absent, and never overwrite somebody else's: all rooms write files for people here.

A file is written under another name in the target folder, synced to disk, and then renamed. Until then the previous
file stays. If the name is a link, or anything but a file, nothing is written: the link may lead to a file of whoever
started the program.
"""

from __future__ import annotations

import errno
import gzip
import os
import secrets
import stat
import zlib
from pathlib import Path

SCRATCH = ".part"  # how the names of files end that are not whole yet
SAMPLED = 1 << 16  # bytes at each end of a file that its fingerprint covers
_NEW = os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_NOFOLLOW | os.O_CLOEXEC


def check_place(path: Path) -> None:
    """Raise OSError unless a file may be written here; its strerror says what is in the way and what to do."""
    try:
        there = os.lstat(path).st_mode
    except FileNotFoundError:
        return
    if stat.S_ISLNK(there):
        raise OSError(
            errno.ELOOP, "it is a symbolic link, and files are not written through links; remove it", str(path)
        )
    if not stat.S_ISREG(there):
        what = "a folder" if stat.S_ISDIR(there) else "not an ordinary file"
        raise OSError(errno.EEXIST, f"it is {what}; remove it, or choose another name", str(path))


def write_whole(path: Path, content: bytes | str) -> None:
    """Write all of `content` or nothing. Text is encoded as UTF-8; half of a surrogate pair, which UTF-8 cannot
    encode, becomes a question mark. Raises OSError."""
    data = content.encode(errors="replace") if isinstance(content, str) else content
    check_place(path)
    scratch = path.parent / f".{secrets.token_hex(8)}{SCRATCH}"
    try:
        descriptor = os.open(scratch, _NEW, 0o666)
        try:
            with os.fdopen(descriptor, "wb") as file:
                file.write(data)
                file.flush()
                os.fsync(file.fileno())
            os.replace(scratch, path)
        except BaseException:
            scratch.unlink(missing_ok=True)
            raise
    except OSError as error:  # about the file that was asked for
        raise OSError(error.errno, error.strerror, str(path)) from None


def fingerprint(path: Path) -> str | None:
    """The size of a file and a checksum of both its ends, which is quick for any size and survives copying. None if it
    is not a file that can be read."""
    try:
        if not path.is_file():
            return None
        with path.open("rb") as file:
            head, size = file.read(SAMPLED), file.seek(0, os.SEEK_END)
            file.seek(max(size - SAMPLED, len(head)))
            return f"{size} {zlib.crc32(head + file.read(SAMPLED)):08x}"
    except OSError:
        return None


def fingerprint_unpacked(path: Path, most: int) -> str | None:
    """The fingerprint of what gzip packed into a file. None if that is damaged, or longer than `most` bytes."""
    try:
        with gzip.open(path) as file:
            head, tail = file.read(SAMPLED), b""
            while file.tell() <= most and (more := file.read(16 * SAMPLED)):
                tail = (tail + more)[-SAMPLED:]
            return f"{file.tell()} {zlib.crc32(head + tail):08x}" if file.tell() <= most else None
    except (OSError, EOFError, zlib.error):
        return None
