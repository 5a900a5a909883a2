"""The locks of a local warehouse. An object store has none, and neither have some network file systems.

One command at a time changes a warehouse. Its workers are other processes, which go on for a moment after the command
was interrupted or killed, so they hold a second lock together.
"""

import fcntl
import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import IO

from roamcast.analysis.io.filesystem import AnyPath, remove_tree
from roamcast.util.stages import PROGRESS, default_progress

LOCK_FILE = "_lock"


@contextmanager
def exclusive(root: AnyPath) -> Iterator[None]:
    """Wait until no other command changes the warehouse. A new folder that stays empty is removed. Raises OSError."""
    if not isinstance(root, Path):
        yield
        return
    is_new = not root.exists()
    with _acquire(root):
        try:
            yield
        finally:
            if is_new and os.listdir(root) == [LOCK_FILE]:
                remove_tree(root)


@contextmanager
def as_worker(root: AnyPath) -> Iterator[None]:
    """Make `wait_for_workers` wait for the enclosed block. Raises OSError."""
    with _lock_folder(root, fcntl.LOCK_SH):
        yield


def wait_for_workers(root: AnyPath) -> None:
    """Return when no worker writes to the warehouse. Raises OSError."""
    with _lock_folder(root, fcntl.LOCK_EX):
        pass


def _acquire(root: Path) -> IO[bytes]:
    """Return the open and locked file of a warehouse."""
    while True:
        root.mkdir(parents=True, exist_ok=True)
        file = (root / LOCK_FILE).open("a+b")
        try:
            if not flock(file.fileno(), fcntl.LOCK_EX | fcntl.LOCK_NB):
                with default_progress():
                    PROGRESS.info("%s: waiting for another command that changes it ...", root)
                flock(file.fileno(), fcntl.LOCK_EX)
        except BaseException:
            file.close()
            raise
        if os.fstat(file.fileno()).st_nlink:  # or the other command has removed the folder
            return file
        file.close()


@contextmanager
def _lock_folder(root: AnyPath, operation: int) -> Iterator[None]:
    if not isinstance(root, Path) or not root.is_dir():
        yield
        return
    descriptor = os.open(root, os.O_RDONLY | os.O_DIRECTORY)
    try:
        flock(descriptor, operation)
        yield
    finally:
        os.close(descriptor)


def flock(descriptor: int, operation: int) -> bool:
    """Apply an operation of flock(2), and return False if another process is in its way."""
    try:
        fcntl.flock(descriptor, operation)
    except BlockingIOError:
        return False
    except OSError:  # a file system that has no locks
        pass
    return True
