"""Entering the hosts of a live run, whose supervisor lists their namespace descriptors in live.json."""

import json
import os
import signal
import time
from pathlib import Path

from roamcast.emulation.linux import kernel
from roamcast.emulation.realtime.ipc import wait_readable
from roamcast.errors import RoamcastError

EXIT_TIMEOUT = 2.0  # s that a process may take to end
POLL = 1.0  # s; bounds the delay of a signal that arrives just before a wait


class NotLive(RoamcastError):
    """There is no such run, or it is over."""


def control_socket(host: int) -> Path:
    """Return the path of a node's control socket, relative to the run directory."""
    return Path("control", f"{host}.sock")


def environment(run: Path, host: int, interface: str, address: str) -> dict[str, str]:
    """Return the environment variables for a program in a host; `run` must be absolute.

    Hosts share the machine's files, so `roamcast pub` would otherwise reach the machine's own node.
    """
    return {
        "ROAMCAST_HOST": str(host),
        "ROAMCAST_INTERFACE": interface,
        "ROAMCAST_ADDRESS": address,
        "ROAMCAST_RUN_DIR": str(run),
        "ROAMCAST_CONTROL_SOCKET": str(run / control_socket(host)),
    }


class LiveRun:
    """A run in progress, opened by its directory. Raises NotLive."""

    def __init__(self, path: Path) -> None:
        self.path = path
        try:
            live = json.loads((path / "live.json").read_text())
            self._pid = live["pid"]
            self._start = live["start"]
            self._namespaces = live["spaces"]
            self._interfaces = live.get("interfaces", {})
        except OSError, ValueError, KeyError, TypeError:
            manifest = path / "manifest.json"
            if not manifest.is_file():
                raise NotLive(f"{path}: not a run directory; give the one that `roamcast run` made") from None
            raise NotLive(
                f"{path}: the run is still starting, is over, or is simulated; hosts exist only while a run lasts"
            ) from None
        self._check()

    def _check(self) -> None:
        if kernel.process_start(self._pid) != self._start:
            raise self._ended_error()

    def _check_for(self, seconds: float) -> None:
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline:
            self._check()
            time.sleep(0.05)

    def _ended_error(self) -> NotLive:
        return NotLive(f"{self.path}: the run is over, and its hosts are gone with it")

    def enter(self, host: int) -> None:
        """Join a host's network namespace and, for future children, the run's pid namespace. Raises NotLive."""
        if self._namespaces[host] < 0:
            raise NotLive(f"host {host} of {self.path} is a real device behind an interface; log in there")
        kinds = [
            (os.CLONE_NEWPID, f"/proc/{self._pid}/ns/pid"),
            (os.CLONE_NEWNET, f"/proc/{self._pid}/fd/{self._namespaces[host]}"),
        ]
        user = f"/proc/{self._pid}/ns/user"
        try:
            if os.stat(user).st_ino != os.stat("/proc/self/ns/user").st_ino:
                kinds.insert(0, (os.CLONE_NEWUSER, user))
            opened = [(kind, os.open(name, os.O_RDONLY | os.O_CLOEXEC)) for kind, name in kinds]
            for kind, descriptor in opened:
                os.setns(descriptor, kind)
                os.close(descriptor)
        # an exiting process loses its namespaces before its state changes
        except FileNotFoundError, ProcessLookupError:
            raise self._ended_error() from None
        except OSError as error:
            self._check_for(EXIT_TIMEOUT)  # an exiting supervisor also denies access
            raise NotLive(
                f"host {host} of {self.path} cannot be entered ({error.strerror}); run this as the "
                "user who started the run"
            ) from None

    def execute(self, host: int, command: list[str], variables: dict[str, str]) -> int:
        """Run a command in a host and return its shell-style exit code. It ends with the run. Raises NotLive."""
        self.enter(host)
        if str(host) in self._interfaces:  # of a user's own network
            name, _, address, *_ = self._interfaces[str(host)]
            variables = {**variables, "ROAMCAST_INTERFACE": name, "ROAMCAST_ADDRESS": address}
        try:
            child = os.fork()
        except OSError:  # the pid namespace has lost its init
            raise self._ended_error() from None
        if child == 0:
            try:
                os.execvpe(command[0], command, {**os.environ, **variables})
            except OSError as error:
                os.write(2, f"roamcast: {command[0]}: {error.strerror}\n".encode())
            finally:
                os._exit(127)
        ended = kernel.open_process(child)
        before = signal.signal(signal.SIGINT, signal.SIG_IGN)  # the command's to handle
        try:
            while not wait_readable(ended, POLL):
                pass
            code = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
        finally:
            signal.signal(signal.SIGINT, before)
            os.close(ended)
        return code if code >= 0 else 128 - code
