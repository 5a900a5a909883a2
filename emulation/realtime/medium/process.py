"""The medium's process: drives the world's carrier, applies faults to radios, flushes files and counts drops."""

import gc
import math
import os
import select
import time
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

from roamcast.emulation.linux import kernel
from roamcast.emulation.realtime import virtual
from roamcast.emulation.realtime.clock import RealTimeScheduler
from roamcast.emulation.realtime.fidelity import NEIGHBORS
from roamcast.emulation.realtime.ipc import Channel
from roamcast.emulation.realtime.medium.stations import Stations
from roamcast.emulation.realtime.plan import CarrierContext, Plan
from roamcast.emulation.record_writer import RecordWriter
from roamcast.emulation.records import DiskFull, Flushable, flush_all
from roamcast.topologies.scenario.inputs.churn import absence_records
from roamcast.topologies.scenario.schema.faults import LinkFault

MAX_SLEEP = 0.5  # s
# In a large run, one wake-up serves several timers. Frames still wake the medium at once, and keep their airtimes.
MIN_SLEEP_PER_HOST = 2e-6  # s
MAX_COALESCING = 0.001  # s
MAX_READY = 32  # devices read between two looks at the timers
TICK = 1.0  # s between two records of the traffic
FLUSH = 0.1 if virtual.has_virtual_time() else 0.01  # s between flushes, one file at a time
EXIT_TIMEOUT = 60.0  # s that the hosts' programs have to end
GC_THRESHOLD = 50_000


class Drops(NamedTuple):
    """Kernel drop counts by host: datagrams at full sockets, and frames at the device."""

    sockets: list[int]
    devices: list[int]


class MediumProcess:
    """The medium's event loop. `endpoints` and `namespaces` hold each host's device and namespace descriptors."""

    def __init__(self, plan: Plan, endpoints: list[int], namespaces: list[int], channel: Channel) -> None:
        self._plan = plan
        self._namespaces = namespaces
        self._channel = channel
        self._up = set(range(plan.hosts)) - plan.churn.late  # hosts whose radios are on by the scenario
        self._running = True
        self.scheduler = RealTimeScheduler()
        self.stations = Stations(plan.hosts, plan.ports, plan.devices.macs)
        world = RecordWriter(plan.path / "world.jsonl", -1, self.scheduler.now)
        self._record = world.record
        self.carrier = plan.backend.carrier(
            CarrierContext(
                plan, endpoints, namespaces, self.stations, self.scheduler, world.record, self._battery_empty
            )
        )
        self._files: list[Flushable] = [world, *self.carrier.files()]
        self._initial_drops = Drops([0] * plan.hosts, [0] * plan.hosts)
        plan.poll.register(channel.fileno(), select.EPOLLIN)

    def self_check(self) -> None:
        """Carry the probes of the self-check, with the hosts where they are at time 0, until it is stopped."""
        scheduler = RealTimeScheduler()
        self.carrier.self_check(scheduler)
        self._channel.send({"probing": True})
        scheduler.began = time.monotonic()
        self._event_loop(scheduler, math.inf)

    def prepare(self) -> None:
        """Do the work that must precede the run and takes long with many hosts."""
        self._initial_drops = self._count_drops()
        gc.collect()
        gc.freeze()

    def run(self, began: float, epoch: float) -> None:
        """Carry frames until the run ends.

        It starts at monotonic time `began`, which is `epoch` in Unix seconds. Raises DiskFull.
        """
        scheduler = self.scheduler
        carrier = self.carrier
        scheduler.call_at(0.0, self._start)
        carrier.begin(epoch)
        scheduler.call_at(FLUSH, partial(self._flush, 0))
        time.sleep(max(began - time.monotonic(), 0.0))
        carrier.discard()
        scheduler.began = began
        try:
            self._event_loop(scheduler, self._plan.scenario.run.duration)
        finally:
            carrier.end()
            carrier.record_traffic()
            flush_all(self._files)

    def report(self) -> dict[str, Any]:
        """Return the final report for the supervisor."""
        now = self._count_drops()
        before = self._initial_drops
        sockets, devices = (
            [max(count - first, 0) for count, first in zip(*both, strict=True)]
            for both in zip(now, before, strict=True)
        )
        return {
            "receptions": self.carrier.air.receptions,
            "ended": self.scheduler.now(),
            "tap_refused": self.carrier.refused,
            "ports": self.stations.manifest_entries(),
            "disturbances": self.stations.disturbances(),
            "socket_drops": sum(sockets),
            "device_drops": sum(devices),
            "socket_drops_of": sockets,
            **self.carrier.manifest_entries(),
        }

    # ---- running ---------------------------------------------------------------------------------
    def _start(self) -> None:
        late = self._plan.churn.late
        for host in range(self._plan.hosts):
            if host not in late:
                self._record("host_up", host=host, epoch=1)
        for at, kind, fields in absence_records(self._plan.movement):
            self.scheduler.call_at(at, partial(self._record, kind, **fields))
        for fault in self._plan.scenario.faults:
            if isinstance(fault, LinkFault):
                action = getattr(self.carrier.air.neighborhood, fault.action)
                self.scheduler.call_at(fault.at, partial(action, *fault.link))
        self.scheduler.call_at(TICK, self._tick)

    def _tick(self) -> None:
        air = self.carrier.air
        self.carrier.record_traffic()
        for host, stats in enumerate(self._plan.nodes):
            stats.counters[NEIGHBORS] = len(air.neighborhood.of[host])
        self.scheduler.call_at(self.scheduler.now() + TICK, self._tick)

    def _battery_empty(self, host: int) -> None:
        self._channel.send({"battery_empty": host})

    def _flush(self, turn: int) -> None:
        self._files[turn % len(self._files)].flush()
        self.scheduler.call_at(self.scheduler.elapsed() + FLUSH, partial(self._flush, turn + 1))

    def _event_loop(self, scheduler: RealTimeScheduler, until: float) -> None:
        """Process input and timers until `until` seconds, or until the supervisor asks to end."""
        self._running = True
        poll = self._plan.poll
        channel = self._channel.fileno()
        read = self.carrier.read
        descriptors = [poll.fileno()]  # select() takes microseconds, epoll's own wait only milliseconds
        min_sleep = min(MIN_SLEEP_PER_HOST * self._plan.hosts, MAX_COALESCING)
        while self._running and scheduler.time < until:
            due = scheduler.due()
            wait = (until if due is None or due > until else due) - scheduler.elapsed()
            readable = wait <= 0.0 or select.select(descriptors, (), (), min(max(wait, min_sleep), MAX_SLEEP))[0]
            ready = poll.poll(0, MAX_READY) if readable else ()
            scheduler.advance(until)
            for descriptor, _ in ready:
                if descriptor == channel:
                    self._handle_request()
                else:
                    read(descriptor)
        scheduler.advance(until)

    # ---- requests from the supervisor ------------------------------------------------------------
    def _handle_request(self) -> None:
        request = self._channel.receive()
        if request is None or "end" in request:
            self._running = False
            return
        host = request["host"]
        fields = request["fields"]
        if "record" in request:  # record the cause before its effects, as the simulator does
            self._record(request["record"], host=host, **fields)
        self._apply(request["do"], host, fields)

    def _apply(self, action: str, host: int, fields: dict[str, Any]) -> None:
        """A radio is on while the scenario has its host up and its interface is not down."""
        stations = self.stations
        air = self.carrier.air
        if action == "station":
            stations.set_mac(host, bytes.fromhex(fields["address"].replace(":", "")))
        elif action == "name":
            stations.rename(host, fields["name"])
        elif action == "unplug":
            stations.unplug(host)
            self.carrier.switch_interface(host, False)
        elif action == "roam":  # a station without an access point must stay on the air, to find the next
            stations.disturbed.add(host)
        elif action == "plug":
            stations.plug(host)
            if host in self._up:
                self.carrier.switch_interface(host, True)
        elif action == "up":
            self._up.add(host)
            if host not in stations.unplugged:
                air.host_up(host)
        elif action in ("leave", "down"):
            self._up.discard(host)
            (air.host_leaves if action == "leave" else air.host_down)(host)

    def _count_drops(self) -> Drops:
        drops = Drops([0] * len(self._namespaces), [0] * len(self._namespaces))
        for host, namespace in enumerate(self._namespaces):
            if namespace < 0:
                continue  # a real device's host
            os.setns(namespace, os.CLONE_NEWNET)
            snmp = [
                line.split()[1:]
                for line in Path("/proc/self/net/snmp").read_text().splitlines()
                if line.startswith("Udp:")
            ]
            drops.sockets[host] = int(dict(zip(*snmp, strict=True)).get("RcvbufErrors", 0))
            # drops caused by taking an interface down are not a sign of overload
            if host not in self.stations.disturbed:
                with suppress(OSError):  # removed in the last moment
                    drops.devices[host] = self.carrier.dropped(host, self.stations.name(host))
        return drops


def run(plan: Plan, endpoints: list[int], namespaces: list[int], channel: Channel) -> None:
    """Run the medium's process: the self-check, the run and the final report."""
    gc.set_threshold(GC_THRESHOLD, *gc.get_threshold()[1:])
    kernel.minimize_timer_slack()
    process = MediumProcess(plan, endpoints, namespaces, channel)
    report: dict[str, Any] = {"priority": kernel.request_realtime()}
    if plan.self_check:
        process.self_check()
    process.prepare()
    channel.send({"prepared": True})
    if (request := channel.receive()) is None:
        return  # the run ended before it began
    setup_cpu = time.process_time()
    try:
        process.run(request["began"], request["epoch"])
    except DiskFull as error:
        report["disk_full"] = str(error)
    processor = time.process_time() - setup_cpu
    channel.send(
        {"report": {**report, **process.report(), "processor": processor, "total_processor": time.process_time()}}
    )
    while channel.receive(EXIT_TIMEOUT):
        pass  # the hosts have their interfaces until their programs have ended, and the channel is closed
