"""The service of a device in an emulated run, which starts and ends the node and the workload when the run says so.

Each start forks new processes from this one, because a Pi would take seconds to import the node again. The service
answers each request on `agent.HOST_SOCKET`, once it has carried it out, with whether the node still runs:

    {"start": Start}    start the node and the workload
    {"signal"}          as for an emulated host; see emulation/realtime/worker.py
    {}                  do nothing

It begins with a trial node, which leaves no records, so that a device that cannot run a node is refused before the run.
"""

import json
import multiprocessing
import os
import signal
import socket
import sys
import time
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from multiprocessing.connection import wait
from multiprocessing.process import BaseProcess
from typing import Any, TypedDict

import trio

from roamcast.emulation.linux import kernel
from roamcast.errors import RoamcastError
from roamcast.extensions.deployment.fleet.device import agent, player
from roamcast.node.broker import plugins
from roamcast.node.broker.broker import Broker
from roamcast.node.host import daemon, print_status, startup
from roamcast.node.host.environment import HostEnvironment
from roamcast.node.host.settings import Settings
from roamcast.node.roaming_node import RoamingNode

# At this signal, the node writes its pending records and suspends itself. A crash then loses none of the measurement.
SUSPEND_SIGNAL = signal.SIGUSR1
TIMEOUT = 2.0  # Seconds in which the node must suspend itself, and the workload must end after the node.
POLL_INTERVAL = 0.001  # Seconds between two checks whether the node is suspended.
_FORK = multiprocessing.get_context("fork")


class Start(TypedDict):
    """One incarnation of the host."""

    epoch: int
    since: float  # s of the scenario at which it is due
    until: float  # s at which the scenario ends it, or infinity
    token: str | None  # a roaming client's session token in hexadecimal, or None for a broker


class Incarnation:
    """The processes of the node and of its workload. Without a `start`, this is the trial node."""

    def __init__(self, settings: Settings, start: Start | None) -> None:
        self.is_ending = False
        self._workload: BaseProcess | None = None
        ready, announce = _FORK.Pipe(duplex=False)
        with ready, announce:
            self._node = _fork(partial(_run_node, settings, start, partial(announce.send, None)))
            has_started = ready in wait([ready, self._node.sentinel])
        if has_started and start is not None:
            self._workload = _fork(partial(player.play_between, start["since"], start["until"]))

    @property
    def processes(self) -> list[BaseProcess]:
        return [self._node] if self._workload is None else [self._node, self._workload]

    @property
    def is_running(self) -> bool:
        return self._node.is_alive()

    def handle_signal(self, number: int) -> None:
        if number == signal.SIGKILL:
            self.crash()
        elif number == signal.SIGSTOP:
            self._suspend_node()
            _send(number, *self.processes)
        elif number == signal.SIGCONT:
            _send(number, *self.processes)
        else:  # the workload stays, so that the records show no deliberate unsubscription
            self.is_ending = True
            _send(number, self._node)

    def crash(self) -> None:
        """End the node without a word to its neighbors. The workload ends once it has read what was delivered."""
        self.is_ending = True
        self._suspend_node()
        self._node.kill()
        self._node.join()
        if self._workload is not None:
            _send(signal.SIGCONT, self._workload)
            self._workload.join(TIMEOUT)
            self._workload.kill()
            self._workload.join()

    def _suspend_node(self) -> None:
        _send(SUSPEND_SIGNAL, self._node)
        deadline = time.monotonic() + TIMEOUT
        while _is_executing(self._node) and time.monotonic() < deadline:
            time.sleep(POLL_INTERVAL)

    def failure(self) -> str | None:
        """Return a message about a process that has ended unasked, unless the process has printed one itself."""
        for name, process in zip(("node", "workload"), self.processes, strict=False):
            process.join(TIMEOUT)  # a process closes its files before its status is known
            if process.exitcode is not None and process.exitcode < 0:
                return f"the {name} was killed (signal {-process.exitcode})"
        return None


def _is_executing(process: BaseProcess) -> bool:
    """Return whether a process has neither ended nor been suspended."""
    if process.pid is None or not process.is_alive():
        return False
    return os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WEXITED | os.WNOHANG | os.WNOWAIT) is None


def _send(number: int, *processes: BaseProcess) -> None:
    for process in processes:
        if process.pid is not None and process.is_alive():
            os.kill(process.pid, number)


def _fork(job: Callable[[], None]) -> BaseProcess:
    def run(parent: int) -> None:
        kernel.die_with_parent(parent)
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
        _run_or_exit(job)

    process = _FORK.Process(target=run, args=[os.getpid()])
    process.start()
    return process


def _run_or_exit(job: Callable[[], None]) -> None:
    """Run `job`. Its error becomes the service's last line, which `agent.failed_service` reports."""
    try:
        job()
    except RoamcastError as error:
        print_status(str(error))
        sys.exit(2)


def _run_node(settings: Settings, start: Start | None, announce: Callable[[], None]) -> None:
    def on_ready(node: Broker | RoamingNode, env: HostEnvironment) -> None:
        run_soon = trio.lowlevel.current_trio_token().run_sync_soon
        signal.signal(SUSPEND_SIGNAL, lambda *_: run_soon(_suspend, node, env))
        announce()

    if start is None:
        trial = replace(settings, records=None, state=agent.CURRENT_RUN / "trial.json")
        daemon.run(trial, daemon.Launch(on_ready=on_ready))
    else:
        token = None if start["token"] is None else bytes.fromhex(start["token"])
        # As on an emulated host, the workload receives events until the node has drained.
        daemon.run(settings, daemon.Launch(start["epoch"], token, on_ready, keeps_programs=True))


def _suspend(node: Broker | RoamingNode, env: HostEnvironment) -> None:
    env.tick()
    node.flush_records()
    env.records.flush()
    signal.raise_signal(signal.SIGSTOP)


class HostService:
    """Holds the host's latest incarnation."""

    def __init__(self, settings: Settings) -> None:
        self._settings = settings
        self._current = Incarnation(settings, None)

    def serve(self, listener: socket.socket) -> None:
        """Answer requests until SIGTERM, or until a process ends unasked."""
        try:
            while self._await_request(listener):
                connection, _ = listener.accept()
                with connection, connection.makefile("rb") as request:
                    self._handle(json.load(request))
                    connection.sendall(json.dumps(self._current.is_running).encode())
                    connection.shutdown(socket.SHUT_WR)  # a new child holds the connection too
            if failure := self._current.failure():
                print_status(failure)
            sys.exit(1)
        finally:
            self._current.crash()

    def _await_request(self, listener: socket.socket) -> bool:
        """Return False if a process has ended unasked."""
        watched = [] if self._current.is_ending else [process.sentinel for process in self._current.processes]
        return wait([listener, *watched]) == [listener]

    def _handle(self, request: dict[str, Any]) -> None:
        if "start" in request:
            self._current.crash()  # its workload may still hold the checkpoint
            self._current = Incarnation(self._settings, request["start"])
        elif "signal" in request:
            self._current.handle_signal(request["signal"])


def main() -> None:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    settings = startup.load_settings(agent.NODE_FILE, {})
    plugins.check(settings.config)  # imports them once, for all incarnations
    agent.HOST_SOCKET.unlink(missing_ok=True)
    with socket.create_server(str(agent.HOST_SOCKET), family=socket.AF_UNIX) as listener:
        HostService(settings).serve(listener)


if __name__ == "__main__":
    _run_or_exit(main)
