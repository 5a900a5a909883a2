"""A host's process when another system takes the node's place.

The main thread keeps the workload's schedule, and only its lateness bears on the run's validity. The adapter has its
own thread, so the time for which it blocks counts as the system's latency.
"""

import math
import os
import signal
import subprocess
import sys
import threading
import time
from contextlib import suppress
from pathlib import Path

import trio

from roamcast.emulation import records
from roamcast.emulation.linux import kernel
from roamcast.emulation.middleware import Host, registry
from roamcast.emulation.middleware.bridge import Bridge
from roamcast.emulation.realtime import node
from roamcast.emulation.realtime.client import SharedCounts
from roamcast.emulation.realtime.fidelity import LAST_HEARTBEAT, RECORDS_LOST, SETUP_CPU
from roamcast.emulation.realtime.ipc import Channel, await_start
from roamcast.emulation.realtime.plan import Plan
from roamcast.emulation.scheduler import Clock
from roamcast.emulation.workload.driver import Driver
from roamcast.node.host.recording.logs import RecordLog

END_SIGNAL = signal.SIGUSR1  # the run is over
ADAPTER_STOP_TIMEOUT = 0.5  # s
DAEMON_STOP_TIMEOUT = 0.2  # s
SETTLE_TIME = 2.0  # s after `Adapter.start` in which daemons are still starting


def run(plan: Plan, host: int, namespace: int, epoch: int, channel: Channel) -> None:
    """Run the scenario's adapter for one epoch of a host, until SIGTERM or END_SIGNAL."""
    os.setpgid(0, 0)  # so that faults reach the daemons
    os.nice(max(-os.nice(0), 0))  # gives up the supervisor's priority until the system has started
    os.setns(namespace, os.CLONE_NEWNET)
    threading.excepthook = threading.__excepthook__  # tracebacks belong in hosts.log, whoever started the run
    trio.run(_Process(plan, host, epoch).serve, channel)


class _Process:
    def __init__(self, plan: Plan, host: int, epoch: int) -> None:
        table = plan.scenario.middleware
        system = registry.selected(plan.scenario)
        assert table is not None
        assert system is not None
        self._plan = plan
        self._epoch = epoch
        self._system = system
        self._stats = plan.nodes[host]
        self._began = math.inf  # the run's start on the monotonic clock
        self._ready = math.inf  # the run time from which lateness counts
        path = Path("nodes", f"{host}.jsonl")
        folder = plan.path / "programs" / str(host)
        folder.mkdir(exist_ok=True)
        self._records = RecordLog(path, host)
        delivered = (record["event"] for record in records.read(path) if record["kind"] == "delivered")
        self._bridge = Bridge(host, epoch, table.topic, self._now, self._record, delivered)
        addresses = [plan.interface(other).ip for other in range(plan.hosts)]
        interface = plan.interface(host)
        self._host = Host(host, interface.name, addresses, folder, self._bridge.deliver, interface.ad_hoc)
        self._thread = threading.Thread(target=self._run_adapter, name=f"adapter of host {host}", daemon=True)
        self._clock = Clock()

    def _now(self) -> float:
        return time.monotonic() - self._began

    def _record(self, t: float, kind: str, fields: dict[str, object]) -> None:
        self._records.append(t, kind, fields)
        self._records.flush()  # a crash must lose none

    async def serve(self, channel: Channel) -> None:
        self._began = await_start(channel)
        self._stats.counters[SETUP_CPU] += time.process_time_ns()
        with trio.open_signal_receiver(signal.SIGTERM, END_SIGNAL) as signals:
            await trio.sleep(max(-self._now(), 0.0))
            self._bridge.record("node_started", epoch=self._epoch, version=self._system.name)
            self._start_workload()
            self._thread.start()
            async with trio.open_nursery() as nursery:
                nursery.start_soon(self._drive)
                nursery.start_soon(self._monitor)
                number = await anext(signals)
                nursery.cancel_scope.cancel()
            self._stop(cleanly=number == signal.SIGTERM)

    def _run_adapter(self) -> None:
        adapter = self._system.adapter(self._host, self._system.settings)
        adapter.start()
        # The system gets the nodes' priority only now, or its start on all hosts at once could stall the supervisor.
        with suppress(OSError):
            os.setpriority(os.PRIO_PGRP, 0, kernel.NICE)
        self._ready = self._now() + SETTLE_TIME
        while call := self._bridge.calls.get():
            call(adapter)
        adapter.stop()

    def _start_workload(self) -> None:
        plan = self._plan
        scenario = self._plan.scenario
        host = self._host.id
        start = plan.churn.last_start(host, self._now())
        running: dict[int, Bridge] = {}
        workload = Driver(
            self._clock,
            scenario.workload,
            plan.hosts,
            scenario.run.seed,
            scenario.run.duration,
            running.get,
            only=[host],
            counts=SharedCounts(self._stats),
            log=scenario.logged_publications(),
            down=plan.churn.silent_periods(host, start),
        )
        self._clock.run(start)  # skips the actions of the downtime
        running[host] = self._bridge
        workload.started(host, self._bridge)

    async def _sleep_until(self, due: float) -> None:
        """Wait for a run time, and record the lateness unless the system was still starting then."""
        await trio.sleep(max(due - self._now(), 0.0))
        if due >= self._ready:
            self._stats.late_at(now := self._now(), now - due)

    async def _drive(self) -> None:
        while (due := self._clock.due()) is not None:
            await self._sleep_until(due)
            self._clock.run(math.nextafter(due, math.inf))

    async def _monitor(self) -> None:
        """Update the shared counters. Exit if the adapter or a daemon has failed, which the supervisor reports."""
        counters = self._stats.counters
        host = self._host
        lost_before = counters[RECORDS_LOST]
        while True:
            counters[LAST_HEARTBEAT] = int(self._now() * 1e9)
            counters[RECORDS_LOST] = lost_before + self._records.lost
            for name, daemon in host.daemons:
                if (code := daemon.poll()) is not None:
                    log = f"programs/{host.id}/{name}.log"
                    print(f"host {host.id}: {name} ended with exit code {code}; see {log}", file=sys.stderr)
                    os._exit(1)
            if not self._thread.is_alive():  # it has printed its traceback
                os._exit(1)
            await self._sleep_until(self._now() + node.COUNTER_INTERVAL)

    def _stop(self, cleanly: bool) -> None:
        self._bridge.close()
        if cleanly:
            self._bridge.record("node_stopped", epoch=self._epoch)
            self._thread.join(ADAPTER_STOP_TIMEOUT)
        for _, daemon in self._host.daemons:
            daemon.send_signal(signal.SIGTERM if cleanly else signal.SIGKILL)
            with suppress(subprocess.TimeoutExpired):  # the supervisor kills whatever remains
                daemon.wait(DAEMON_STOP_TIMEOUT)
