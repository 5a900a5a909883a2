"""Commands under sudo: the user behind them, and the ownership of the files that they create."""

import contextlib
import os
import pwd
import stat
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

_OUTPUT = "roamcast.output"  # The audit event of `declare_output`.
# The audit events that may create a file, with the index of its path among their arguments.
_CREATING = {"open": 0, "os.mkdir": 0, "os.link": 1, "os.rename": 1, "os.symlink": 1, _OUTPUT: 0}
_TIMESTAMP_LAG = 0.02  # Seconds by which the kernel's file times may lag behind the clock.


def invoking_user() -> pwd.struct_passwd | None:
    """Return the ordinary user who has started this process with sudo, or None."""
    with contextlib.suppress(KeyError, ValueError):
        if os.geteuid() == 0 and (uid := int(os.environ["SUDO_UID"])):
            return pwd.getpwuid(uid)
    return None


@contextlib.contextmanager
def owned_by_user() -> Iterator[None]:
    """Give the invoking user all files and folders that this process creates in that user's folders.

    A new folder includes whatever other processes, such as the hosts or Spark, have written into it by the end.
    """
    if (user := invoking_user()) is None:
        yield
        return
    files = _NewFiles(user)
    sys.addaudithook(files.on_event)
    # Nobody would change the owner of the bytecode that other processes write.
    os.environ["PYTHONDONTWRITEBYTECODE"] = "1"
    os.register_at_fork(after_in_child=files.on_fork)
    sys.dont_write_bytecode = False
    try:
        yield
    finally:
        sys.dont_write_bytecode = True
        files.change_owner()


def declare_output(path: object) -> None:
    """Extend `owned_by_user` to a result that other processes will write.

    The path may exist already; its unchanged files keep their owner. A new path may also be in a folder such as /tmp.
    """
    new_parents = [parent for parent in Path(str(path)).parents if not os.path.lexists(parent)]
    sys.audit(_OUTPUT, new_parents[-1] if new_parents else path)


class _NewFiles:
    """Learns from Python's audit events which paths are created in a user's folders."""

    def __init__(self, user: pwd.struct_passwd) -> None:
        self._user = user
        self._started_at = time.time() - _TIMESTAMP_LAG  # s
        self._paths: set[Path] = set()
        self._latest: Path | None = None  # an event precedes its file, so this path still belongs to root
        self._forked = False

    def on_fork(self) -> None:
        self._forked = sys.dont_write_bytecode = True

    def on_event(self, event: str, arguments: tuple[Any, ...]) -> None:
        if self._forked or event not in _CREATING or (event == "open" and not arguments[2] & os.O_CREAT):
            return
        latest, self._latest = self._latest, None
        if latest is not None:  # at once, so that `runs` takes other runs meanwhile, or after a kill
            self._chown(latest)
        with contextlib.suppress(OSError, TypeError, ValueError):  # a missing folder, or no local path
            path = Path(os.path.abspath(os.fsdecode(arguments[_CREATING[event]])))
            if self._paths.isdisjoint(path.parents) and self._is_for_user(event, path):
                self._paths.add(path)
                self._latest = path

    def _is_for_user(self, event: str, path: Path) -> bool:
        is_new = not os.path.lexists(path)
        folder = path.parent.stat()
        if folder.st_uid == self._user.pw_uid:
            return is_new or event in ("os.rename", _OUTPUT)
        return is_new and event == _OUTPUT and bool(folder.st_mode & stat.S_IWOTH)

    def change_owner(self) -> None:
        for path in list(self._paths):
            self._chown(path)
            if path.is_symlink():
                continue
            for folder, folders, files in os.walk(path):
                for name in (*folders, *files):
                    self._chown(Path(folder, name))

    def _chown(self, path: Path) -> None:
        with contextlib.suppress(OSError):  # already deleted, or on a file system without owners
            status = path.lstat()
            if status.st_uid == 0 and status.st_ctime >= self._started_at:
                os.lchown(path, self._user.pw_uid, self._user.pw_gid)
