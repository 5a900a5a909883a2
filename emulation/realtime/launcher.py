"""The caller's side of a real-time run: prerequisite checks, starting the supervisor, progress and Ctrl-C."""

import contextlib
import gc
import io
import os
import shutil
import signal
import sys
import time
import traceback
from pathlib import Path
from typing import Any

from roamcast.emulation.linux import kernel, netlink, port
from roamcast.emulation.middleware import registry
from roamcast.emulation.realtime import virtual
from roamcast.emulation.realtime.capacity import Forecast, forecast
from roamcast.emulation.realtime.ipc import Channel, redirect_output, release_all_but
from roamcast.emulation.realtime.plan import Backend, Plan, RealDevices
from roamcast.emulation.realtime.processes import Failed, Refused
from roamcast.emulation.realtime.supervisor import Supervisor
from roamcast.emulation.records import DiskFull
from roamcast.emulation.rundir import RunDirectory
from roamcast.emulation.worlds.base import Notify, Progress, Refusal, Report, WorldError
from roamcast.mobility import Movement
from roamcast.topologies import Scenario

FILES_PER_HOST, FILES = 4, 64  # descriptors that the supervisor needs
ARP_ENTRIES = 8  # per host, including broadcast and multicast
FOLDERS = ("control", "programs")  # in the run directory while it lasts
EXIT_TIMEOUT = 10.0  # s for the last process to end when the run is over
POLL = 0.2  # s between checks for Ctrl-C


class RealTimeWorld:
    """A `World` that runs real processes on the given backend."""

    def __init__(self, backend: Backend) -> None:
        self.backend = backend

    def missing(self) -> list[str]:
        """Return a message, with its fix, for each prerequisite that this machine lacks."""
        return self.backend.missing()

    def check(self, scenario: Scenario) -> None:
        if problems := [*self.missing(), *scenario_problems(scenario)]:
            raise WorldError("\n".join(problems))

    def prepare(self, scenario: Scenario, movement: Movement, progress: Report | None, notify: Notify) -> RealTimeRun:
        expected = forecast(scenario, movement)
        # The guest cannot measure its processor's speed. The load of another system is unknown.
        if not virtual.in_guest() and scenario.middleware is None:
            notify(str(expected))
        if warning := _arp_table_warning(scenario):
            notify(warning)
        return RealTimeRun(self.backend, scenario, movement, expected, progress)


def scenario_problems(scenario: Scenario) -> list[str]:
    """Return the scenario's needs that this machine does not meet, after raising the limit on open files."""
    hosts = len(scenario.names)
    problems = missing_commands(scenario)
    needed = hosts * FILES_PER_HOST + FILES
    if (allowed := kernel.allow_files(needed)) < needed:
        max_hosts = max((allowed - FILES) // FILES_PER_HOST, 0)
        problems.append(
            f"{hosts} hosts need {needed} open files and this session may have {allowed}, enough for {max_hosts} "
            f'hosts; raise the limit as root (ulimit -Hn {needed}), or use `run.world="sim"`'
        )
    return [*problems, *port_problems(scenario)]


def port_problems(scenario: Scenario) -> list[str]:
    """Return a message for each real device whose interface cannot be opened."""
    problems = []
    for host, interface in scenario.hosts.ports.items():
        try:
            os.close(port.open_port(interface))
        except kernel.Unsupported as error:
            problems.append(f"host {host}: {error}")
    return problems


def missing_commands(scenario: Scenario, path: str | None = None) -> list[str]:
    """Return a message for each program of a host command that is not on `path` (default: PATH).

    The missing programs and libraries of [middleware] come first.
    """
    system = registry.selected(scenario)
    first_host: dict[str, int] = {}
    for host in range(len(scenario.names)):
        if command := scenario.hosts.command_of(host):
            first_host.setdefault(command[0], host)
    return (system.missing() if system else []) + [
        f"host {host}'s command {program}: there is no such program; install it, or give its path"
        for program, host in first_host.items()
        if shutil.which(program, path=path) is None
    ]


def _arp_table_warning(scenario: Scenario) -> str:
    """Return a warning if the kernel's neighbor table, which all namespaces share, may overflow."""
    hosts = len(scenario.names)
    try:
        limit = int(Path("/proc/sys/net/ipv4/neigh/default/gc_thresh3").read_text())
    except OSError, ValueError:
        return ""
    if scenario.netns.neighbors == "permanent" or hosts * ARP_ENTRIES <= limit:
        return ""
    return (
        f"the ARP tables of all {hosts} hosts together hold {limit} entries, and unicasts fail when they "
        'are full: set netns.neighbors = "permanent", or as root: '
        f"sysctl net.ipv4.neigh.default.gc_thresh3={hosts * ARP_ENTRIES}"
    )


def clean_up(path: Path) -> None:
    """Remove sockets and empty logs from a finished run's directory."""
    (path / "live.json").unlink(missing_ok=True)
    shutil.rmtree(path / "control", ignore_errors=True)
    for name in ("programs", "hosts.log"):
        entry = path / name
        if entry.is_dir() and not any(entry.iterdir()):
            entry.rmdir()
        elif entry.is_file() and entry.stat().st_size == 0:
            entry.unlink()


class RealTimeRun:
    """A `Run` that starts the supervisor and follows its messages."""

    def __init__(
        self, backend: Backend, scenario: Scenario, movement: Movement, expected: Forecast, progress: Report | None
    ) -> None:
        self._backend = backend
        self._scenario = scenario
        self._movement = movement
        self._expected = expected
        self._progress = progress
        self.stopping = False
        self.devices = RealDevices()
        self._now = 0.0
        self._epoch: float | None = None
        self._creation_seconds: float | None = None  # s until all hosts were there
        self._startup_seconds: float | None = None  # s until the run began, the self-check included
        self._fidelity: dict[str, object] = {}
        self._workload: dict[str, int] = {}
        self._disk_full: str | None = None

    @property
    def begun(self) -> bool:
        return self._epoch is not None

    def now(self) -> float:
        return self._now

    def manifest_entries(self) -> dict[str, object]:
        path_loss = self._backend.path_loss(self._scenario) if self._movement.link_table is None else None
        fidelity = {**self._fidelity, "expected_processors": round(self._expected.processors, 2)}
        return {
            **({} if path_loss is None else {"path_loss": path_loss._asdict()}),
            "epoch": self._epoch,
            "workload": self._workload,
            "limits": self._scenario.run.fidelity.model_dump(),
            "fidelity": virtual.annotate(fidelity) if virtual.has_virtual_time() else fidelity,
        }

    def run(self, directory: RunDirectory) -> None:
        self.run_in(directory.path)

    def run_in(self, path: Path) -> None:
        """`run`, for a run directory that another process may have created."""
        try:
            for folder in FOLDERS:
                (path / folder).mkdir(exist_ok=True)
            self._run(Plan(self._backend, self._scenario, self._movement, path.resolve(), Path.cwd()))
            if self._disk_full is not None:
                raise DiskFull(self._disk_full)
        except WorldError as error:
            self._fidelity = {"real_time": True, "valid": False, "invalid_because": [str(error)]}
            raise
        finally:
            clean_up(path)

    def _run(self, plan: Plan) -> None:
        if self._scenario.netns.neighbors == "permanent":
            plan.neighbors = netlink.permanent_neighbors(plan.hosts)
        plan.devices = self.devices
        here, there = Channel.pair()
        pid = _start(plan, there)
        there.close()
        try:
            self._listen(here)
            _await_exit(pid)
        finally:
            here.close()
            _kill(pid)
            plan.poll.close()

    def _listen(self, supervisor: Channel) -> None:
        """Process the supervisor's messages until the run ends. Raises WorldError."""
        stop_sent = False
        while True:
            if self.stopping and not stop_sent:
                stop_sent = True
                supervisor.send({"stop": True})
            message = supervisor.receive(POLL)
            if message is None:
                raise WorldError(f"the run's supervisor was killed at {self._now:.0f} s")
            if "failed" in message:
                raise (Refusal if message.get("refused") else WorldError)(message["failed"])
            self._epoch = message.get("epoch", self._epoch)
            self._startup_seconds = message.get("up", self._startup_seconds)
            self._creation_seconds = message.get("made", self._creation_seconds)
            if "began" in message:
                self.devices.announce(message["began"])
            if "now" in message:
                self._now = message["now"]
                if self._progress is not None:
                    self._progress(
                        Progress(
                            self._now,
                            self._scenario.run.duration,
                            message["published"],
                            message["delivered"],
                            message["hosts"],
                        )
                    )
            if "ended" in message:
                self._end(message)
                return

    def _end(self, message: dict[str, Any]) -> None:
        self._now = message["ended"]
        self._workload = message["workload"]
        self._fidelity = {
            **message["fidelity"],
            "hosts_made_seconds": self._creation_seconds,
            "up_seconds": self._startup_seconds,
        }
        self._disk_full = message["disk_full"]


def _await_exit(pid: int) -> None:
    """Wait for the intermediate process, which is the last of a run to exit."""
    deadline = time.monotonic() + EXIT_TIMEOUT
    while time.monotonic() < deadline:
        if os.waitid(os.P_PID, pid, os.WEXITED | os.WNOHANG | os.WNOWAIT) is not None:
            return
        time.sleep(0.01)


def _kill(pid: int) -> None:
    os.kill(pid, signal.SIGKILL)  # the pid cannot be reused before waitpid
    os.waitpid(pid, 0)


def _start(plan: Plan, channel: Channel) -> int:
    """Fork the process between the caller and the supervisor, which makes the pid namespace."""
    gc.collect()
    gc.freeze()
    caller = os.getpid()
    sys.stdout.flush()
    sys.stderr.flush()
    pid = os.fork()
    if pid:
        gc.unfreeze()
        return pid
    try:
        os.setpgid(0, 0)  # Ctrl-C is for the caller alone
        for number in (signal.SIGINT, signal.SIGTERM):  # drop the caller's handlers
            signal.signal(number, signal.SIG_DFL)
        kernel.enter_namespaces()
        kernel.die_with_parent(caller)
        intermediate = os.getpid()
        child = os.fork()
        if child == 0:
            kernel.die_with_parent(intermediate)
            _supervise(plan, channel)
        channel.close()
        os.waitpid(child, 0)
    except BaseException as error:
        channel.send({"failed": str(error)})
    finally:
        os._exit(1)


class _Log(io.TextIOWrapper):
    """The stream behind hosts.log. It ignores write errors, so that a full disk kills no process."""

    def write(self, text: str) -> int:
        with contextlib.suppress(OSError):
            return super().write(text)
        return len(text)

    def flush(self) -> None:
        with contextlib.suppress(OSError):
            super().flush()


def _supervise(plan: Plan, channel: Channel) -> None:
    """Run the supervisor in this process, and exit."""
    try:
        os.chdir(plan.path)
        redirect_output(Path("hosts.log"))
        sys.stdout = sys.stderr = _Log(open(2, "wb", buffering=0, closefd=False), line_buffering=True, errors="replace")
        channels = [channel, *plan.devices.channels.values()]
        release_all_but({plan.poll.fileno(), *(kept.fileno() for kept in channels)})
        Supervisor(plan, channel).run()
    except Failed as error:
        channel.send({"failed": str(error), "refused": isinstance(error, Refused)})
    except BaseException as error:
        traceback.print_exc()
        channel.send({"failed": f"{type(error).__name__}: {error}"})
    finally:
        os._exit(0)
