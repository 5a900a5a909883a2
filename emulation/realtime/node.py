"""The node daemon in a host's namespace, driven by the scenario's workload.

Unlike `roamcast node`, it takes its epoch, random stream and time origin from the run, writes every record immediately
so that a crash loses none, and measures the lateness of its timers.
"""

from __future__ import annotations

import math
import os
import signal
import time
from dataclasses import replace
from pathlib import Path

import trio

from roamcast.emulation import devices
from roamcast.emulation.corruption import Corrupter
from roamcast.emulation.linux import kernel
from roamcast.emulation.radio import keyed_random
from roamcast.emulation.realtime.fidelity import (
    BROADCASTS_SENT,
    DELIVERED,
    LAST_HEARTBEAT,
    NODE_RECEIVED,
    PUBLISHED,
    RECORDS_LOST,
    REFUSED,
    SETUP_CPU,
    UNSENT,
    ProcessStats,
)
from roamcast.emulation.realtime.ipc import Channel
from roamcast.emulation.realtime.live import control_socket
from roamcast.emulation.realtime.plan import Plan
from roamcast.emulation.scheduler import Clock
from roamcast.emulation.workload.driver import Driver
from roamcast.node.broker import Broker
from roamcast.node.config import NodeConfig
from roamcast.node.host import daemon
from roamcast.node.host.control import ControlServer
from roamcast.node.host.environment import HostEnvironment
from roamcast.node.host.logs import JournalFile, RecordLog
from roamcast.node.host.network.routed import RoutedTransport
from roamcast.node.host.network.udp import UdpTransport
from roamcast.node.host.settings import Settings
from roamcast.node.roaming.device import Device

END_SIGNAL = signal.SIGUSR1  # tells a node that the run is over
COUNTER_INTERVAL = 0.5  # s between updates of the shared counters
CLOCK_TOLERANCE = 0.005  # s; a larger difference means a clock step or preemption between two readings


class UnbufferedRecords(RecordLog):
    """Each record is in the file when `append` returns."""

    def append(self, t: float, kind: str, fields: dict[str, object]) -> None:
        super().append(t, kind, fields)
        self.flush()


def run(plan: Plan, host: int, epoch: int, began: float | None, channel: Channel) -> None:
    """Run a host's node for one epoch, until SIGTERM. Raises daemon.DaemonError.

    `began` is the run's start on the monotonic clock. If it is None, the supervisor sends it on `channel`.
    """
    kernel.raise_priority()
    trio.run(_serve, plan, host, epoch, began, channel)


async def _serve(plan: Plan, host: int, epoch: int, began: float | None, channel: Channel) -> None:
    control_path = control_socket(host)
    settings = Settings(
        node=host,
        interface=plan.interface(host).name,
        broadcast="255.255.255.255" if host in plan.interfaces else None,  # Mininet-WiFi sets no broadcast address
        control=control_path,
        journal=Path("journals", f"{host}.journal") if plan.scenario.run.journal else None,
        config=NodeConfig(**plan.scenario.node.model_dump()),
    )
    stats = plan.nodes[host]
    radio = (RoutedTransport if settings.config.tree == "fixed" else UdpTransport)(settings)
    control = None
    try:
        first = began is None
        origin = await await_start(channel) if began is None else began
        port = _port(settings, radio, epoch, plan, origin)
        journal = None if settings.journal is None else JournalFile(settings.journal)
        broker = _make_node(plan, settings, port, journal)
        control = ControlServer(control_path, broker, port.tick, port.records, port.totals)
        client = _Client(plan, host, port, broker, journal)
        if first:
            await trio.sleep(max(origin - time.monotonic(), 0.0))
            stats.late(time.monotonic() - origin)
        stats.counters[SETUP_CPU] += time.process_time_ns()
        await daemon.serve(
            port,
            broker,
            control,
            client.drive,
            client.count,
            client.end,
            lambda: radio.follow(port.tick),
            started=client.start,
        )
    finally:
        if control is not None:
            control.close()
        radio.close()
    port.records.close()


def _make_node(plan: Plan, settings: Settings, port: HostEnvironment, journal: JournalFile | None) -> Broker | Device:
    """Return the host's broker, or its device if the host roams."""
    if settings.node in plan.scenario.workload.roam:
        return Device(
            settings.node,
            port.epoch,
            settings.config,
            port,
            token=devices.device_key(plan.scenario.run.seed, settings.node),
            keys=settings.keys,
        )
    return daemon.make_broker(settings, port, journal)


async def await_start(channel: Channel) -> float:
    """Report readiness, and return the run's start on the monotonic clock."""
    channel.send({"prepared": True})
    await trio.lowlevel.wait_readable(channel.fileno())
    answer = channel.receive()
    if answer is None:
        raise SystemExit(1)  # the run ended before it began
    return float(answer["began"])


def _port(settings: Settings, radio: UdpTransport, epoch: int, plan: Plan, began: float) -> HostEnvironment:
    """Return a port whose time counts from monotonic time `began`, even if the wall clock is stepped."""
    stats = plan.nodes[settings.node]
    error = 1.0
    while abs(error) > CLOCK_TOLERANCE:
        wall = time.time() - (time.monotonic() - began)
        port = HostEnvironment(replace(settings, began=wall), radio, epoch)
        error = port.tick() - (time.monotonic() - began)
    port.random = keyed_random.stream(plan.scenario.run.seed, "node", settings.node, epoch)
    port.records = UnbufferedRecords(Path("nodes", f"{settings.node}.jsonl"), settings.node)
    port.on_timer = lambda seconds: stats.late_at(port.now(), seconds)
    return port


class SharedCounts:
    """Workload counters in shared memory, accumulated over a host's restarts."""

    def __init__(self, stats: ProcessStats) -> None:
        self._counters = stats.counters

    @property
    def published(self) -> int:
        return self._counters[PUBLISHED]

    @published.setter
    def published(self, count: int) -> None:
        self._counters[PUBLISHED] = count

    @property
    def delivered(self) -> int:
        return self._counters[DELIVERED]

    @delivered.setter
    def delivered(self, count: int) -> None:
        self._counters[DELIVERED] = count


class _Client:
    """Runs the host's share of the workload, with the same random streams as in `sim`."""

    def __init__(
        self, plan: Plan, host: int, port: HostEnvironment, broker: Broker | Device, journal: JournalFile | None
    ) -> None:
        self._host, self._port, self._broker, self._journal = host, port, broker, journal
        self._stats = plan.nodes[host]
        # totals of earlier epochs
        self._previous = {
            k: self._stats.counters[k] for k in (RECORDS_LOST, UNSENT, REFUSED, BROADCASTS_SENT, NODE_RECEIVED)
        }
        self._clock = Clock()
        self._up = False
        scenario, start = plan.scenario, plan.churn.last_start(host, port.tick() + CLOCK_TOLERANCE)
        self._workload = Driver(
            self._clock,
            scenario.workload,
            plan.hosts,
            scenario.run.seed,
            scenario.run.duration,
            self._running_broker,
            only=[host],
            counts=SharedCounts(self._stats),
            log=scenario.logged_publications(),
            advertise=scenario.node.advertisements == "on",
            trajectories=plan.movement.trajectories,
            down=plan.churn.silent_periods(host, start),
        )
        self._corrupter = Corrupter(self._clock, scenario, [host], self._running_broker, Path("saved"))
        # skip the actions of the downtime, but keep those that fell due while this process started
        self._clock.run(start)

    def _running_broker(self, host: int) -> Broker | Device | None:
        return self._broker if self._up else None

    def start(self) -> None:
        self._up = True
        self._workload.started(self._host, self._broker)
        self._corrupter.started(self._host, self._port.now() + CLOCK_TOLERANCE)

    async def drive(self) -> None:
        """Run each workload action when it is due."""
        ready = self._port.tick()
        while (due := self._clock.due()) is not None:
            await trio.sleep(max(due - self._port.tick(), 0.0))
            now = self._port.tick()
            self._stats.late_at(now, now - max(due, ready))
            self._clock.run(math.nextafter(due, math.inf))

    async def end(self) -> None:
        """Wait for the end of the run, record the final counts, and exit without sending anything."""
        with trio.open_signal_receiver(END_SIGNAL) as signals:
            await anext(signals)
            self._port.tick()
            self._broker.flush_records()
            self._count()
            os._exit(0)  # every record is in its file already

    async def count(self) -> None:
        """Update the shared counters periodically, which also serves as a heartbeat."""
        due = self._port.tick()
        while True:
            now = self._port.tick()
            self._stats.late_at(now, now - due)
            self._count()
            due = max(due + COUNTER_INTERVAL, now)
            await trio.sleep(due - now)

    def _count(self) -> None:
        counters, port = self._stats.counters, self._port
        assert isinstance(port.transport, UdpTransport)
        ended = self._journal is not None and self._journal.ended  # with a line that could not be written
        for k, count in (
            (RECORDS_LOST, port.records.lost + ended),
            (UNSENT, port.transport.unsent),
            (REFUSED, port.transport.refused),
            (BROADCASTS_SENT, port.transport.broadcasts_sent),
            (NODE_RECEIVED, port.transport.received),
        ):
            counters[k] = self._previous[k] + count
        counters[LAST_HEARTBEAT] = int(port.now() * 1e9)
