"""Who may use the shared Spark server (shared_server.py), and when it ends. Linux only.

A user has one server, and one command at a time holds the *lease* on it. A command that ends in order leaves the file
`idle`, which names the circumstances in which the server was started. Without that file, a server that nobody leases is
in an unknown state, and is stopped.

PySpark's server has no idle timeout, so each command starts this module as a timer:

    python -m roamcast.analysis.spark.server_lease FOLDER SECONDS
"""

import fcntl
import os
import shutil
import signal
import stat
import subprocess
import sys
import tempfile
import time
from contextlib import suppress
from pathlib import Path
from typing import IO

from roamcast.analysis.errors import AnalysisError
from roamcast.compiled import PACKAGE

IDLE_VARIABLE = "ROAMCAST_SPARK_IDLE"  # minutes; 0 turns the server off
IDLE_MINUTES = 10.0
MARKER = "ROAMCAST_SPARK_SERVER"  # the variable by which the server's processes are known; it holds their folder
WORKING_FOLDER = "ROAMCAST_SPARK_WORKING_FOLDER"  # the variable that tells the workers the folder of the commands
POLL_INTERVAL = 1.0  # s

is_wanted = False  # only commands set this; a program's Spark lasts as long as the program anyway
is_reusable = True  # false once this command may have left a trace in the server


def idle_seconds() -> float:
    """Return how long the server waits for the next command. Raises AnalysisError."""
    text = os.environ.get(IDLE_VARIABLE) or IDLE_MINUTES
    with suppress(ValueError):
        if float(text) >= 0:
            return float(text) * 60
    raise AnalysisError(f"{IDLE_VARIABLE}: found {text!r}; give the minutes for which Spark stays, or 0")


def default_folder() -> Path:
    """Return the folder of this user's server. Machines and containers may share TMPDIR, but not their processes."""
    namespace = os.stat("/proc/self/ns/pid").st_ino
    return Path(tempfile.gettempdir(), f"roamcast-spark-{os.geteuid()}-{os.uname().nodename}-{namespace}")


class Lease:
    """The sole right to use or stop the server in a folder. It ends with `release`, or with this process.

    Raises BlockingIOError if another process holds it, unless `wait` is set, and OSError if the folder is not private.
    """

    def __init__(self, folder: Path, wait: bool = False) -> None:
        folder.mkdir(mode=0o700, exist_ok=True)
        status = folder.lstat()
        if status.st_uid != os.geteuid() or not stat.S_ISDIR(status.st_mode) or status.st_mode & 0o077:
            raise PermissionError(f"{folder} is not private")
        self.folder = folder
        self.files = folder / "server"  # all that the server writes
        self.idle_file = folder / "idle"
        self._lock: IO[bytes] = (folder / "lock").open("ab")
        try:
            fcntl.flock(self._lock, fcntl.LOCK_EX if wait else fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BaseException:
            self.release()
            raise

    def release(self) -> None:
        self._lock.close()

    def take_over(self, circumstances: str, idle_seconds: float) -> None:
        """Stop the server unless it is idle and was started in these circumstances. Start the timer."""
        fits = self.idle_file.exists() and self.idle_file.read_text() == circumstances
        if not fits or java_pid(self.folder) is None:
            self.stop_server()
        self.idle_file.unlink(missing_ok=True)
        self.files.mkdir(exist_ok=True)
        _send(signal.SIGCONT, list(processes(self.folder)))  # Ctrl-Z suspends it with the script that started it
        # In a session of its own, the timer outlasts Ctrl-C and the terminal.
        timer = [sys.executable, "-m", __name__, str(self.folder), str(idle_seconds)]
        null = subprocess.DEVNULL
        subprocess.Popen(timer, cwd=PACKAGE.parent, stdin=null, stdout=null, stderr=null, start_new_session=True)

    def hand_back(self, circumstances: str) -> None:
        """Leave the server to the next command. Its Python workers end, because they have loaded the plug-ins."""
        workers = [pid for pid, name in processes(self.folder).items() if name != "java"]
        _send(signal.SIGHUP, workers)  # PySpark's daemon ignores this signal
        self.idle_file.write_text(circumstances)

    def stop_server(self) -> None:
        """End the server's processes, and delete its files."""
        self.idle_file.unlink(missing_ok=True)
        while pids := list(processes(self.folder)):  # a server that is just starting has ever new ones
            _send(signal.SIGKILL, pids)
            time.sleep(0.01)
        shutil.rmtree(self.files, ignore_errors=True)


def processes(folder: Path) -> dict[int, str]:
    """Return the names of the server's processes by their ids. A stored id could have passed to another program."""
    entry = os.fsencode(f"{MARKER}={folder}")
    found = {}
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):  # it has ended
            if process.stat().st_uid == os.geteuid() and entry in (process / "environ").read_bytes().split(b"\0"):
                found[int(process.name)] = (process / "comm").read_text(errors="replace").strip()
    return found


def java_pid(folder: Path) -> int | None:
    """Return the id of the server's main process, if it runs."""
    return next((pid for pid, name in processes(folder).items() if name == "java"), None)


def _send(number: int, pids: list[int]) -> None:
    for pid in pids:
        with suppress(ProcessLookupError):
            os.kill(pid, number)


def _stop_when_idle(folder: Path, seconds: float) -> None:
    """Wait for the command's end, and then for `seconds`. Return early if a later command's timer takes over."""
    lease = Lease(folder, wait=True)
    left_at = _modified(lease.idle_file)
    lease.release()
    deadline = time.monotonic() + seconds
    while left_at and _modified(lease.idle_file) == left_at and time.monotonic() < deadline:
        time.sleep(POLL_INTERVAL)
    lease = Lease(folder, wait=True)
    if _modified(lease.idle_file) in (left_at, None):
        lease.stop_server()


def _modified(path: Path) -> int | None:
    try:
        return path.stat().st_mtime_ns
    except FileNotFoundError:
        return None


if __name__ == "__main__":
    _stop_when_idle(Path(sys.argv[1]), float(sys.argv[2]))
