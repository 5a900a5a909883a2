"""Starting and reaping the hosts' processes, and applying faults to them.

Every fault is a signal. A command or a middleware adapter has its own process and gets the signal from the kernel. A
node shares a worker with other nodes, and gets the signal as a message to that worker. A real device that the
run has started takes the same messages.
"""

import math
import os
import resource
import signal
import socket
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
from roamcast.emulation.realtime import middleware, worker
from roamcast.emulation.realtime.fidelity import LAST_HEARTBEAT, THAWED, truncate
from roamcast.emulation.realtime.ipc import Channel, close_all_but
from roamcast.emulation.realtime.node import COUNTER_INTERVAL
from roamcast.emulation.realtime.plan import Plan
from roamcast.node.layers.planned_stop import steps as planned_stop

REPLY_TIMEOUT = 60.0  # s for any answer before the run
MAX_REPORTED = 20  # disturbances
REMOTE_PID = 1 << 30  # stands for the processes on a real device; no process on Linux has this id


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
class Worker:
    """The supervisor's handle on the process that runs the nodes of `hosts`."""

    hosts: list[int]
    pid: int | None = None  # None if it is not running
    channel: Channel | None = None

    def send(self, request: dict[str, Any], wait: bool = True) -> None:
        if self.channel is not None:
            self.channel.send(request, wait=wait)


class DeviceWorker(Worker):
    """The handle on a real device. Each request has the monotonic time at which it was sent, to measure its delay."""

    def send(self, request: dict[str, Any], wait: bool = True) -> None:
        super().send({**request, "sent": time.monotonic()}, wait)


@dataclass(slots=True)
class Host:
    """The processes and descriptors of one host."""

    number: int
    worker: Worker | None = None  # None with middleware or without a node
    namespace: int = -1  # its network namespace; none for a real device
    tap: int = -1
    monitor: int = -1  # the descriptor of its link monitor
    epoch: int = 0  # incremented at each start
    node: int | None = None  # pid of the worker or adapter, while the node runs
    stopping: int | None = None  # likewise, while it shuts down
    command: int | None = None
    group: int | None = None  # of the command and the programs that it starts, which may outlast it
    adapter: Channel | None = None  # to the middleware adapter
    errors: Channel | None = None  # receives a command's failure to start
    # a start and any later faults, deferred until the stopping node has exited
    deferred: list[Callable[[int], None]] = field(default_factory=list)
    since: float = 0.0  # run time of the latest start, in s
    stop_time: float = 0.0  # run time of the latest stop, in s
    up: bool = False  # its radio is on and its programs are wanted
    frozen: bool = False
    ended_frozen: bool = False  # in any epoch, and so left datagrams unread

    def state(self) -> str:
        """Return the state shown by `run --watch`."""
        if self.frozen:
            return "frozen"
        if self.stopping is not None:
            return "stopping"
        return "up" if self.up else "down"

    def pids(self) -> list[int]:
        return [pid for pid in (self.node, self.stopping, self.command) if pid not in (None, REMOTE_PID)]

    def end_drain(self) -> None:
        """Have a stopping node exit at once."""
        if self.worker is not None and self.stopping is not None:
            self.worker.send({"host": self.number, "signal": signal.SIGINT})

    def send(self, number: int) -> None:
        """Send a signal to all its programs."""
        if self.group is not None:
            _kill(-self.group, number)
        if self.node is None:
            return
        if self.worker is not None:
            self.worker.send({"host": self.number, "signal": number})
            return
        _kill(self.node, number)
        if number != signal.SIGTERM:  # an adapter stops its own daemons, after its client
            _kill(-self.node, number)


class Hosts:
    """All hosts of a run. `notify(host, action, record, **fields)` notifies the medium."""

    def __init__(self, plan: Plan, notify: Callable[..., None], now: Callable[[], float]) -> None:
        self._plan = plan
        self._notify = notify
        self._now = now
        self._began = math.inf
        self.all = [Host(number) for number in range(plan.hosts)]
        self._powerless: set[int] = set()  # the hosts with an empty battery
        self.disturbances: list[str] = []
        self.started: Callable[[int], None] = lambda number: None  # called at each restart
        self.creation_cpu = 0.0  # s
        nodes = [host.number for host in self.all if self._has_node(host) and plan.scenario.middleware is None]
        self.workers = [Worker(hosts) for hosts in worker.partition(nodes, len(os.sched_getaffinity(0)))]
        for process in self.workers:
            for number in process.hosts:
                self.all[number].worker = process
        for number, channel in plan.devices.channels.items():
            self.all[number].worker = DeviceWorker([number], REMOTE_PID, channel)
        worker_exits, self._exits_sender = Channel.pair()
        self.exits = [worker_exits, *plan.devices.channels.values()]  # these report the nodes that have ended
        self._waiting: list[tuple[int, Channel]] = []  # the processes that wait for the run to begin, with a host each
        # externally suspended processes: (host, pid) -> (role, since)
        self._suspended: dict[tuple[int, int], tuple[str, float]] = {}

    # ---- before the run --------------------------------------------------------------------------
    def make(self) -> dict[int, socket.socket]:
        """Create the namespaces and devices of all hosts in parallel, and return their probe sockets. Raises Failed."""
        plan = self._plan
        stations = [] if plan.network is None else plan.network.stations
        for number, interface in plan.ports.items():
            try:
                self.all[number].tap = port.open_port(interface)
            except kernel.Unsupported as error:
                raise Failed(f"host {number}: {error}") from None
        children = {
            number: fork(partial(host_process.make, plan, number), keep=stations[number : number + 1])
            for number in range(plan.hosts)
            if number not in plan.ports
        }
        probes = {}
        for number, (pid, channel) in children.items():
            _expect(number, channel, "made")
            host = self.all[number]
            host.tap, host.namespace, host.monitor, probe = channel.descriptors
            probes[number] = socket.socket(fileno=probe)
            channel.close()
            wait_for([pid])
        self.creation_cpu = self.cpu_seconds()
        return probes

    def prepare(self) -> None:
        """Fork all processes of the hosts that are up at the start, and wait until they are ready. Raises Failed."""
        late = self._plan.churn.late
        for process in self.workers:
            self._start_worker(process, [number for number in process.hosts if number not in late])
        for host in self.all:
            if host.number not in late:
                host.epoch = 1
                host.up = True
                self._start_programs(host)
        for number, channel in self._waiting:
            _expect(number, channel, "prepared")

    def begin(self, began: float) -> None:
        """Announce the run's start on the monotonic clock."""
        self._began = began
        self._announce_start()

    def start_devices(self) -> None:
        """Start the nodes of the real devices that are up at time 0. Unlike a worker, a device waits to be asked."""
        for host in self.all:
            if isinstance(host.worker, DeviceWorker) and host.up:
                host.worker.send({"host": host.number, "start": host.epoch})

    def _announce_start(self) -> None:
        for _, channel in self._waiting:
            channel.send({"began": self._began})
        self._waiting.clear()

    # ---- faults ----------------------------------------------------------------------------------
    def start(self, number: int) -> None:
        """Start a host in its next epoch, unless it is already up or its battery is empty."""
        host = self.all[number]
        if number in self._powerless:
            return
        if host.stopping is not None:
            host.deferred = [self.start]
            host.end_drain()
        elif not host.up:
            host.up = True
            host.since = self._now()
            host.epoch += 1
            self._notify(number, "up", "host_up", epoch=host.epoch)
            self.started(number)
            self._start_programs(host)
            self._announce_start()
            if host.worker is not None:
                host.worker.send({"host": number, "start": host.epoch})

    def stop(self, number: int) -> None:
        """Shut a host down gracefully. Its radio stays on until the node has exited."""
        host = self.all[number]
        host.deferred = []
        if not host.up:
            return
        self._notify(number, "nothing" if host.node is not None else "leave", "host_down", cause="stop")
        host.send(signal.SIGTERM)
        host.send(signal.SIGCONT)
        host.node, host.stopping, host.command = None, host.node, None
        host.ended_frozen |= host.frozen
        host.up = host.frozen = False
        host.stop_time = self._now()

    def leave(self, number: int) -> None:
        """Shut down a host that leaves the movement, and so has nobody in range to take its links."""
        self.stop(number)
        self.all[number].end_drain()

    def crash(self, number: int) -> None:
        """Kill a host's programs and switch its radio off."""
        host = self.all[number]
        host.deferred = []
        if not host.up:
            return
        host.send(signal.SIGKILL)
        host.node = host.stopping = host.command = None
        host.ended_frozen |= host.frozen
        host.up = host.frozen = False
        self._notify(number, "down", "host_down", cause="crash")

    def power_off(self, number: int) -> None:
        """Crash a host, and keep it down for the rest of the run."""
        self._powerless.add(number)
        self.crash(number)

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

    def interface_changed(self, number: int) -> None:
        """Have the host's node look at its interface again."""
        if (process := self.all[number].worker) is not None:
            process.send({"host": number, "interface": True}, wait=False)

    # ---- termination -----------------------------------------------------------------------------
    def on_status(self, pid: int, status: int) -> None:
        """Handle a wait status: a process exited, was suspended or was resumed."""
        ended = not os.WIFSTOPPED(status) and not os.WIFCONTINUED(status)
        for process in self.workers:
            if ended and process.pid == pid:
                process.pid = None
        # none, if the process was killed by a fault or is an orphan of a host command
        for host in [host for host in self.all if pid in host.pids()]:
            if not os.WIFSTOPPED(status):
                self._on_resume(host.number, pid, f"{self._now():.1f} s")
            elif not host.frozen:
                role = "command" if pid == host.command else "node"
                self._suspended.setdefault((host.number, pid), (role, self._now()))
            if ended and pid == host.command:
                host.command = None
                self._command_ended(host, os.waitstatus_to_exitcode(status))
            elif ended:
                _kill(-pid, signal.SIGKILL)  # an adapter's daemons
                self._node_ended(host, os.waitstatus_to_exitcode(status))

    def on_exit(self, channel: Channel) -> None:
        """Handle the next report on one of `exits`."""
        report = channel.receive()
        if report and (host := self.all[report["host"]]).epoch == report["epoch"]:
            self._node_ended(host, report["code"])

    def _node_ended(self, host: Host, code: int) -> None:
        if host.stopping is not None:
            host.stopping = None
            self._notify(host.number, "leave")
            deferred, host.deferred = host.deferred, []
            for action in deferred:
                action(host.number)
        elif host.node is not None:
            host.node = None
            host.up = False
            cause = (
                f"was killed externally (signal {-code})" if code < 0 else f"ended (exit code {code}; see hosts.log)"
            )
            self.disturbances.append(f"host {host.number}'s node {cause} at {self._now():.1f} s")
            self._notify(host.number, "down", "host_down", cause="died")

    def _on_resume(self, number: int, pid: int, until: str) -> None:
        """Report a process that was suspended externally for longer than the stall limit."""
        role, since = self._suspended.pop((number, pid), ("", math.inf))
        if self._now() - since > self._plan.scenario.run.fidelity.stall:
            self.disturbances.append(
                f"host {number}'s {role} was stopped externally (SIGSTOP) from {since:.1f} s to {until}"
            )

    def check_stalls(self) -> None:
        """Account for processes that are still stalled at the end, and so cannot report their own lateness."""
        for number, pid in list(self._suspended):
            self._on_resume(number, pid, "the end")
        now = self._now()
        max_stall = self._plan.scenario.run.fidelity.stall
        for host in self.all:
            drain_time = 0.0 if host.worker is None else planned_stop.DEADLINE
            if host.stopping is not None and now - host.stop_time > drain_time + max_stall:
                self.disturbances.append(
                    f"host {host.number}'s node was asked to stop at {host.stop_time:.1f} s and still ran at the end"
                )
            stats = self._plan.nodes[host.number]
            last = (
                max(host.since, stats.counters[LAST_HEARTBEAT] * 1e-9, stats.counters[THAWED] * 1e-9) + COUNTER_INTERVAL
            )
            if host.node not in (None, REMOTE_PID) and not host.frozen and now > last:
                stats.late(now - last, last)

    def _command_ended(self, host: Host, code: int) -> None:
        if code == 0:
            return
        errors: dict[str, Any] = {}
        while host.errors is not None and (message := host.errors.receive(0.0)):
            errors |= message
        cause = f"was killed externally (signal {-code})" if code < 0 else f"ended with exit code {code}"
        name = (self._plan.scenario.hosts.command_of(host.number) or [""])[0]
        reason = errors.get("failed") or f"{name} {cause}; see programs/{host.number}.log"
        self.disturbances.append(f"host {host.number}'s command failed at {self._now():.1f} s: {reason}")

    def end(self, grace: float) -> None:
        """End all programs, and kill those that remain after `grace` seconds.

        Nodes flush their records but send no farewell messages, which would not belong to the run.
        """
        remaining = {pid for host in self.all for pid in host.pids()}
        for process in self.workers:
            if process.pid is not None:
                remaining.add(process.pid)
                process.send({"end": True}, wait=False)
        for host in self.all:
            for pid in (host.node, host.stopping):
                if pid is not None and host.worker is None:
                    _kill(pid, signal.SIGKILL if host.frozen else middleware.END_SIGNAL)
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
        return self._plan.scenario.hosts.emulates_node(host.number)

    def _fork(self, job: Callable[[Channel], None], hosts: list[int], *keep: int) -> tuple[int, Channel]:
        """Fork a process that has the namespaces of `hosts` and calls `ipc.await_start`."""
        pid, channel = fork(job, keep=[*keep, *(self.all[number].namespace for number in hosts)])
        self._waiting.append((hosts[0], channel))
        return pid, channel

    def _start_worker(self, process: Worker, initial: list[int]) -> None:
        namespaces = {number: self.all[number].namespace for number in process.hosts}
        job = partial(worker.run, self._plan, namespaces, initial, self._exits_sender)
        process.pid, process.channel = self._fork(job, process.hosts, self._exits_sender.fileno())

    def _start_programs(self, host: Host) -> None:
        """Fork the processes that the host needs in its new epoch."""
        plan = self._plan
        number = host.number
        if host.worker is not None:
            if host.worker.pid is None:  # it was killed externally
                self._start_worker(host.worker, [])
            host.node = host.worker.pid
        elif self._has_node(host):
            if host.adapter is not None:
                host.adapter.close()
            job = partial(middleware.run, plan, number, host.namespace, host.epoch)
            host.node, host.adapter = self._fork(job, [number])
        if command := plan.scenario.hosts.command_of(number):
            if host.errors is not None:
                host.errors.close()
            job = partial(host_process.execute, plan, number, host.namespace, list(command))
            host.command, host.errors = self._fork(job, [number])
            host.group = host.command
            with suppress(OSError):  # it has done this itself, but a fault may come first
                os.setpgid(host.command, host.command)


def _expect(host: int, channel: Channel, key: str) -> None:
    """Receive a message that must contain `key` from a process of `host`. Raises Failed."""
    reply = channel.receive(REPLY_TIMEOUT)
    if reply is None:
        reply = {"failed": "its process ended"}
    if key not in reply:
        reason = reply.get("failed", f"it did not answer for {REPLY_TIMEOUT:g} s")
        raise Failed(f"host {reply.get('host', host)} cannot be created: {reason}")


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
    except ProcessLookupError, PermissionError:
        pass  # it has ended, or all that is left of a group runs as another user
