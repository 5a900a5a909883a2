"""File operations that survive power cuts, and that do not overwrite unrelated files."""

import errno
import fcntl
import os
import stat
from collections.abc import Iterable, Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import BinaryIO

from roamcast.node.host import DaemonError, print_status

LOCK_SUFFIX = ".lock"
CHUNK_BYTES = 1 << 16
UNWRITTEN = b"\0\xff"  # a power cut can leave these bytes in place of data


def open_nofollow(path: str, flags: int) -> int:
    """Open a file without following a symbolic link; an `opener` for `open`."""
    return os.open(path, flags | os.O_NOFOLLOW, 0o666)


def hide_from_others(paths: Iterable[Path]) -> None:
    """Take other users' rights to these files, which an earlier release may have created."""
    for path in paths:
        # The file may be gone or another user's, or lie on a file system without modes.
        with suppress(OSError):
            mode = path.lstat().st_mode
            if stat.S_ISREG(mode) and mode & stat.S_IRWXO:
                path.chmod(stat.S_IMODE(mode) & ~stat.S_IRWXO)


@contextmanager
def atomic_write(path: Path, mode: int = 0o666) -> Iterator[BinaryIO]:
    """Open a temporary file that replaces `path` once it is complete and synced. Raises OSError."""
    temporary = path.with_name(f".{path.name}.new")
    temporary.unlink(missing_ok=True)
    try:
        with open(os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_EXCL, mode), "wb") as file:
            yield file
            file.flush()
            os.fsync(file.fileno())
        temporary.replace(path)
    finally:
        temporary.unlink(missing_ok=True)


def sync_folder(path: Path) -> None:
    """Make the creation, renaming and removal of files in a folder durable. Raises OSError."""
    folder = os.open(path, os.O_RDONLY)
    try:
        os.fsync(folder)
    finally:
        os.close(folder)


def check_appendable(path: Path, description: str, *prefixes: bytes) -> None:
    """Raise OSError unless the file is new, or has a line that begins with one of `prefixes`.

    Any line near the start counts, because a damaged first line must not stop the node. Warns of a partial last line.
    """
    if path.is_symlink():
        raise OSError(errno.ELOOP, "it is a symbolic link, and files are not written through links")
    if not path.is_file() or not path.stat().st_size:
        return
    with path.open("rb") as file:
        start = file.read(CHUNK_BYTES).strip(UNWRITTEN)
        if not any(prefix in start or prefix.startswith(start) for prefix in prefixes):
            raise OSError(errno.EEXIST, f"it holds something other than {description}")
        file.seek(-1, os.SEEK_END)
        if file.read() != b"\n":
            print_status(f"{path}: its last line is incomplete, and is skipped")


def truncate_partial_line(file: BinaryIO) -> None:
    """Remove an unterminated last line, which would corrupt the next line appended."""
    end = size = file.seek(0, os.SEEK_END)
    newline = -1
    while end > 0 and newline < 0:
        start = file.seek(max(end - CHUNK_BYTES, 0))
        newline = file.read(end - start).rfind(b"\n")
        end = start + newline + 1
    if end < size:
        file.truncate(end)


@contextmanager
def file_lock(path: Path) -> Iterator[None]:
    """Hold an flock on a file next to `path`. Raises OSError: BlockingIOError if another process holds the lock."""
    lock = path.with_name(path.name + LOCK_SUFFIX)
    path.parent.mkdir(parents=True, exist_ok=True)
    while True:
        with open(os.open(lock, os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW, 0o600)) as file:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            if not os.fstat(file.fileno()).st_nlink:  # the previous holder has just removed it
                continue
            try:
                yield
                return
            finally:
                with suppress(OSError):
                    if os.fstat(file.fileno()).st_nlink:
                        lock.unlink()


def lock_files(files: Mapping[str, Path | None]) -> ExitStack:
    """Lock a node's files, given by option name, until the returned stack is closed. Raises DaemonError."""
    with ExitStack() as locks:
        for option, path in files.items():
            advice = f"choose another path for `{option}=`"
            try:
                if path is not None and (path.is_file() or not path.exists()):  # not a terminal or pipe
                    locks.enter_context(file_lock(path))
            except BlockingIOError:
                raise DaemonError(f"{path}: another running node uses this file; stop it or {advice}") from None
            except OSError as error:
                raise DaemonError(f"{path}: cannot be locked ({error.strerror}); {advice}") from None
        return locks.pop_all()
