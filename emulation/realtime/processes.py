"""Starting and reaping the hosts' processes, and applying faults to them."""

from __future__ import annotations

import os
import resource
import signal
import sys
import time
import traceback
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from roamcast.emulation.linux import kernel, port
from roamcast.emulation.realtime import host as host_process
from roamcast.emulation.realtime.fidelity import LAST_HEARTBEAT, THAWED, truncate
from roamcast.emulation.realtime.ipc import Channel, close_all_but
from roamcast.emulation.realtime.node import COUNTER_INTERVAL, END_SIGNAL
from roamcast.emulation.realtime.plan import Plan

REPLY_TIMEOUT = 60.0  # s for any answer before the run
MAX_REPORTED = 20  # disturbances


class Failed(Exception):
    """The run cannot start or continue."""


class Refused(Failed):
    """Invalid input prevents the run from starting; see `worlds.base.Refusal`."""


def fork(job: Callable[[Channel], None], keep: Iterable[int] = ()) -> tuple[int, Channel]:
    """Run `job(channel)` in a child process. Return its pid and the parent's end of the channel.

    The child inherits only the standard streams and the descriptors in `keep`. Raises Failed.
    """
    here, there = Channel.pair()
    try:
        pid = os.fork()
    except OSError as error:
        raise Failed(
            f"cannot start another process ({error.strerror}); raise the limit (ulimit -u, or as "
            "root sysctl kernel.pid_max), or use fewer hosts"
        ) from None
    if pid:
        there.close()
        return pid, here
    code = 1
    try:
        signal.set_wakeup_fd(-1)
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)
        close_all_but({there.fileno(), *keep})
        job(there)
        code = 0
    except SystemExit as error:
        code = error.code if isinstance(error.code, int) else 1
    except kernel.Unsupported as error:
        there.send({"failed": str(error)})
    except BaseException as error:
        traceback.print_exc()
        there.send({"failed": f"{type(error).__name__}: {error}"})
    finally:
        sys.stderr.flush()
        os._exit(code)


@dataclass(slots=True)
class Host:
    """The processes and descriptors of one host."""

    number: int
    channel: Channel | None = None  # to the node's process until the run begins
    namespace: int = -1  # its network namespace; none for a real device
    tap: int = -1
    monitor: int = -1  # the descriptor of its link monitor
    epoch: int = 0  # incremented at each start
    node: int | None = None  # pid
    stopping: int | None = None  # pid of a node that is shutting down
    command: int | None = None
    group: int | None = None  # of the command and the programs that it starts, which may outlast it
    errors: Channel | None = None  # receives a command's failure to start
    # a start and any later faults, deferred until the stopping node has exited
    deferred: list[Callable[[int], None]] = field(default_factory=list)
    since: float = 0.0  # run time of the latest start, in s
    stop_time: float = 0.0  # run time of the latest stop, in s
    up: bool = False  # its radio is on and its programs are wanted
    frozen: bool = False

    @property
    def control(self) -> Channel:
        """The channel to the host's process, which must exist."""
        assert self.channel is not None
        return self.channel

    def state(self) -> str:
        """Return the state shown by `run --watch`."""
        if self.frozen:
            return "frozen"
        if self.stopping is not None:
            return "stopping"
        return "up" if self.up else "down"

    def pids(self) -> list[int]:
        return [pid for pid in (self.node, self.stopping, self.command) if pid is not None]

    def send(self, number: int) -> None:
        """Send a signal to all its programs."""
        for pid in (self.node, self.stopping, self.group and -self.group):
            if pid is not None:
                _kill(pid, number)
        if self.node is not None and number != signal.SIGTERM:  # an adapter stops its own daemons, after its client
            _kill(-self.node, number)


class Hosts:
    """All hosts of a run. `notify(host, action, record, **fields)` notifies the medium."""

    def __init__(self, plan: Plan, notify: Callable[..., None], now: Callable[[], float]) -> None:
        self._plan = plan
        self._notify = notify
        self._now = now
        self._began = 0.0
        self.all = [Host(number) for number in range(plan.hosts)]
        self.disturbances: list[str] = []
        self.started: Callable[[int], None] = lambda number: None  # called at each restart
        # externally suspended processes: pid -> (host, role, since)
        self._suspended: dict[int, tuple[Host, str, float]] = {}

    # ---- before the run --------------------------------------------------------------------------
    def make(self) -> None:
        """Create the namespaces, devices and processes of all hosts in parallel. Raises Failed."""
        plan = self._plan
        ports = {} if plan.backend.moves_ports else plan.ports
        for number, interface in ports.items():
            try:
                self.all[number].tap = port.open_port(interface)
            except kernel.Unsupported as error:
                raise Failed(f"host {number}: {error}") from None
        emulated = [host for host in self.all if host.number not in ports]
        for host in emulated:
            host.node, host.channel = fork(
                partial(host_process.make, plan, host.number), keep=plan.stations[host.number : host.number + 1]
            )
        for host in emulated:
            self.expect(host, "made")
            host.tap, host.namespace, host.monitor = host.control.descriptors

    def expect(self, host: Host, key: str) -> dict[str, Any]:
        """Return the host's next message, which must contain `key`. Raises Failed."""
        reply = host.control.receive(REPLY_TIMEOUT)
        if reply and key in reply:
            return reply
        reason = (reply or {}).get("failed") or (
            f"it did not answer for {REPLY_TIMEOUT:g} s" if reply == {} else "its process ended"
        )
        raise Failed(f"host {host.number} cannot be created: {reason}")

    def prepare(self, late: set[int]) -> None:
        """Initialize the nodes. The processes of `late` hosts and of hosts without a node exit."""
        for host in self.all:
            runs_node = self._has_node(host) and host.number not in late
            if host.channel is not None:
                host.channel.send({"node": runs_node, "epoch": 1})
            if not runs_node:
                host.node = None
        for host in self.all:
            if host.node is not None:
                self.expect(host, "prepared")
            if host.number not in late:
                host.epoch, host.up = 1, True

    def begin(self, began: float) -> None:
        """Announce the run's start on the monotonic clock."""
        self._began = began
        for host in self.all:
            if host.channel is None:
                continue  # a real device, which does not wait for us
            host.channel.send({"began": began})
            host.channel.close()
            host.channel = None

    def start_commands(self, late: set[int]) -> None:
        for host in self.all:
            if host.number not in late:
                self._start_command(host)

    # ---- faults ----------------------------------------------------------------------------------
    def start(self, number: int) -> None:
        """Start a host in its next epoch, unless it is already up."""
        host = self.all[number]
        if host.stopping is not None:
            host.deferred = [self.start]
        elif not host.up:
            host.up, host.since = True, self._now()
            host.epoch += 1
            self._notify(number, "up", "host_up", epoch=host.epoch)
            self.started(number)
            if self._has_node(host):
                plan, epoch, began, namespace = self._plan, host.epoch, self._began, host.namespace
                host.node, channel = fork(
                    lambda channel: host_process.restart(plan, number, namespace, epoch, began, channel),
                    keep=[namespace],
                )
                channel.close()
            self._start_command(host)

    def stop(self, number: int) -> None:
        """Shut a host down gracefully. Its radio stays on until the node has exited."""
        host = self.all[number]
        host.deferred = []
        if not host.up:
            return
        self._notify(number, "nothing" if host.node is not None else "leave", "host_down", how="stop")
        host.send(signal.SIGTERM)
        host.send(signal.SIGCONT)
        host.node, host.stopping, host.command = None, host.node, None
        host.up = host.frozen = False
        host.stop_time = self._now()

    def crash(self, number: int) -> None:
        """Kill a host's programs and switch its radio off."""
        host = self.all[number]
        host.deferred = []
        if not host.up:
            return
        host.send(signal.SIGKILL)
        host.node = host.stopping = host.command = None
        host.up = host.frozen = False
        self._notify(number, "down", "host_down", how="crash")

    def freeze(self, number: int) -> None:
        """Suspend a host's programs until `thaw`. Its radio and network stack keep working."""
        if self.all[number].deferred:
            self.all[number].deferred.append(self.freeze)
        if not self.all[number].up:
            return  # not started yet, or the node has died
        self.all[number].frozen = True
        self.all[number].send(signal.SIGSTOP)
        self._notify(number, "nothing", "host_frozen")

    def thaw(self, number: int) -> None:
        if self.all[number].deferred:
            self.all[number].deferred.append(self.thaw)
        if not self.all[number].frozen:
            return
        self.all[number].frozen = False
        self._plan.nodes[number].counters[THAWED] = int(self._now() * 1e9)
        self.all[number].send(signal.SIGCONT)
        self._notify(number, "nothing", "host_thawed")

    # ---- termination -----------------------------------------------------------------------------
    def on_status(self, pid: int, status: int) -> None:
        """Handle a wait status: a process exited, was suspended or was resumed."""
        host = next((host for host in self.all if pid in host.pids()), None)
        if host is None:
            return  # killed by a fault, or an orphan of a host command
        if os.WIFSTOPPED(status):
            if not host.frozen and pid not in self._suspended:
                self._suspended[pid] = host, "command" if pid == host.command else "node", self._now()
            return
        self._on_resume(pid, f"{self._now():.1f} s")
        if os.WIFCONTINUED(status):
            return
        code = os.waitstatus_to_exitcode(status)
        if pid != host.command:
            _kill(-pid, signal.SIGKILL)  # an adapter's daemons
        if pid == host.stopping:
            host.stopping = None
            self._notify(host.number, "leave")
            deferred, host.deferred = host.deferred, []
            for action in deferred:
                action(host.number)
        elif pid == host.node:
            host.node, host.up = None, False
            cause = (
                f"was killed externally (signal {-code})" if code < 0 else f"ended (exit code {code}; see hosts.log)"
            )
            self.disturbances.append(f"host {host.number}'s node {cause} at {self._now():.1f} s")
            self._notify(host.number, "down", "host_down", how="died")
        else:
            host.command = None
            self._command_ended(host, code)

    def _on_resume(self, pid: int, until: str) -> None:
        """Report a process that was suspended externally for longer than the stall limit."""
        host, role, since = self._suspended.pop(pid, (None, "", 0.0))
        if host is not None and self._now() - since > self._plan.scenario.run.fidelity.stall:
            self.disturbances.append(
                f"host {host.number}'s {role} was stopped externally (SIGSTOP) from {since:.1f} s to {until}"
            )

    def check_stalls(self) -> None:
        """Account for processes that are still stalled at the end, and so cannot report their own lateness."""
        for pid in list(self._suspended):
            self._on_resume(pid, "the end")
        now, max_stall = self._now(), self._plan.scenario.run.fidelity.stall
        for host in self.all:
            if host.stopping is not None and now - host.stop_time > max_stall:
                self.disturbances.append(
                    f"host {host.number}'s node was asked to stop at {host.stop_time:.1f} s and still ran at the end"
                )
            stats = self._plan.nodes[host.number]
            last = (
                max(host.since, stats.counters[LAST_HEARTBEAT] * 1e-9, stats.counters[THAWED] * 1e-9) + COUNTER_INTERVAL
            )
            if host.node is not None and not host.frozen and now > last:
                stats.late(now - last, last)

    def _command_ended(self, host: Host, code: int) -> None:
        errors = (host.errors.receive(0.0) if host.errors else None) or {}
        if code == 0:
            return
        cause = f"was killed externally (signal {-code})" if code < 0 else f"ended with exit code {code}"
        name = (self._plan.scenario.hosts.command_of(host.number) or [""])[0]
        reason = errors.get("failed") or f"{name} {cause}; see programs/{host.number}.log"
        self.disturbances.append(f"host {host.number}'s command failed at {self._now():.1f} s: {reason}")

    def end(self, grace: float) -> None:
        """End all programs, and kill those that remain after `grace` seconds.

        Nodes flush their records but send no farewell messages, which would not belong to the run.
        """
        remaining = {pid for host in self.all for pid in host.pids()}
        for host in self.all:
            for pid in (host.node, host.stopping):
                if pid is not None:
                    _kill(pid, signal.SIGKILL if host.frozen else END_SIGNAL)
            if host.group is not None:
                _kill(-host.group, signal.SIGTERM)
                _kill(-host.group, signal.SIGCONT)
            host.node = host.stopping = None
        deadline = time.monotonic() + grace
        while remaining and time.monotonic() < deadline:
            time.sleep(0.02)
            remaining -= {pid for pid, status in reap() if not os.WIFSTOPPED(status) and not os.WIFCONTINUED(status)}
        for pid in remaining:
            _kill(pid, signal.SIGKILL)
        wait_for(remaining)

    def cpu_seconds(self) -> float:
        """Return the CPU seconds of all reaped children."""
        usage = resource.getrusage(resource.RUSAGE_CHILDREN)
        return usage.ru_utime + usage.ru_stime

    def reported_disturbances(self) -> list[str]:
        """Return the disturbances, shortened for display."""
        return truncate(self.disturbances, "such failures", MAX_REPORTED)

    # ---- programs --------------------------------------------------------------------------------
    def _has_node(self, host: Host) -> bool:
        return self._plan.scenario.hosts.runs_node(host.number)

    def _start_command(self, host: Host) -> None:
        command = self._plan.scenario.hosts.command_of(host.number)
        if command:
            if host.errors is not None:
                host.errors.close()
            plan, number, namespace = self._plan, host.number, host.namespace
            host.command, host.errors = fork(
                lambda channel: host_process.execute(plan, number, namespace, list(command), channel), keep=[namespace]
            )
            host.group = host.command
            with suppress(OSError):  # it has done this itself, but a fault may come first
                os.setpgid(host.command, host.command)


def reap() -> list[tuple[int, int]]:
    """Return (pid, wait status) for each child that changed state since the last call."""
    changes: list[tuple[int, int]] = []
    while True:
        try:
            pid, status = os.waitpid(-1, os.WNOHANG | os.WUNTRACED | os.WCONTINUED)
        except ChildProcessError:
            return changes
        if pid == 0:
            return changes
        changes.append((pid, status))


def wait_for(pids: Iterable[int]) -> None:
    """Wait until these children have exited."""
    for pid in pids:
        try:
            os.waitpid(pid, 0)
        except ChildProcessError:
            continue  # already reaped


def _kill(pid: int, number: int) -> None:
    try:
        os.kill(pid, number)
    except (ProcessLookupError, PermissionError):
        pass  # it has ended, or all that is left of a group runs as another user
