"""The simulator's radio model in real time, which carries the frames of every real-time world.

Each world supplies the device I/O (`Devices`). Frames are captured per host, and attempts are logged (frame_log.py).
"""

import select
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from functools import partial
from os import read
from pathlib import Path
from typing import NamedTuple, Protocol

from roamcast.emulation.radio.energy import EnergyMeter
from roamcast.emulation.radio.frame import Capture, Frame
from roamcast.emulation.radio.medium import Medium
from roamcast.emulation.realtime import gauges, probe, virtual
from roamcast.emulation.realtime.clock import RealTimeScheduler
from roamcast.emulation.realtime.fidelity import ProcessStats
from roamcast.emulation.realtime.medium.frame_log import FrameLog
from roamcast.emulation.realtime.plan import CarrierContext
from roamcast.emulation.records import AppendOnlyFile
from roamcast.mobility import Movement
from roamcast.node.schema import config
from roamcast.topologies.scenario.schema.radio import LogDistanceRadio, UnitDiskRadio

READ_BYTES = 4096  # enough for an MTU of 1500 plus headers
BATCH = 16  # frames read from one host before the others have their turn
HEARTBEAT = 0.005  # s between lateness samples; queued frames carry no timestamp

type Power = Callable[[int, int], float]  # (sender, receiver) -> current received power in dBm


class FrameCaptures(Capture, Protocol):
    """The capture files of all radios."""

    def begin(self, epoch: float) -> None:
        """Set the wall-clock time of the run's start, in Unix seconds."""

    def files(self) -> Sequence[AppendOnlyFile]: ...


class Devices(Protocol):
    """The medium's side of the hosts' network devices."""

    overhead: int  # bytes transmitted per frame in addition to its payload
    refused: int  # frames that a device did not take, or that were too long

    def frame(self, host: int, data: bytes) -> Frame | None:
        """Parse data read from a host's device. Return None if there is nothing to transmit."""

    def delay(self, frame: Frame) -> float:
        """Return the seconds after which a frame enters its radio's queue."""

    def deliver(self, receiver: int, frame: Frame) -> None:
        """Write a frame to the receiver's device."""

    def done(self, frame: Frame) -> None:
        """Handle the end of a frame's transmission. Called exactly once per frame."""

    def captures(self, folder: Path, max_bytes: int | None) -> FrameCaptures: ...

    def dropped(self, host: int, interface: str) -> int:
        """See `plan.Carrier.dropped`."""


class Layout(NamedTuple):
    """The radios that a medium serves. See `Medium` for the fields."""

    movement: Movement
    radio: UnitDiskRadio | LogDistanceRadio
    overrides: Mapping[int, float]
    off: Collection[int]


class RadioModel:
    """A `Carrier` with one simulated medium for the self-check and another for the run."""

    def __init__(
        self,
        context: CarrierContext,
        make_devices: Callable[[CarrierContext, Power], Devices],
        layout: Layout | None = None,
    ) -> None:
        """A `layout` replaces the scenario's hosts and radio. Several radios may have the same endpoint."""
        plan = context.plan
        scenario = plan.scenario
        self._layout = layout or Layout(plan.movement, scenario.radio, scenario.radio_overrides, plan.churn.late)
        self._context = context
        self._scheduler = context.scheduler
        self._poll = plan.poll
        self._hosts = {descriptor: host for host, descriptor in enumerate(context.endpoints)}
        self._devices = make_devices(context, self.power)
        self._captures: FrameCaptures | None = None
        self._frame_log: FrameLog | None = None
        if plan.scenario.run.capture:
            self._captures = self._devices.captures(plan.path / "captures", plan.scenario.run.capture_limit)
            if layout is None:  # the log names hosts, and not radios
                self._frame_log = FrameLog(plan.path / "captures" / "medium.jsonl")
        scheduler = self._scheduler
        stats = plan.medium
        scheduler.late = lambda seconds: stats.late(seconds, scheduler.time)
        devices = self._devices
        self.air = Medium(
            scheduler,
            self._layout.movement,
            self._layout.radio,
            plan.scenario.run.seed,
            devices.deliver,
            self._track_lateness(context.record, plan.positions),
            end=plan.scenario.run.duration,
            overrides=self._layout.overrides,
            off=self._layout.off,
            overhead=devices.overhead,
            capture=self._captures,
            done=devices.done,
            tried=None if self._frame_log is None else self._frame_log.tried,
        )
        self._energy = EnergyMeter(plan.scenario, scheduler, self.air, context.record, context.battery_empty)
        if layout is None and config.selected_plugins(scenario.node.model_dump()):  # no built-in part reads them
            self._update_gauges()
        self._active = self.air
        self._clock = scheduler  # of the active medium
        for descriptor in self._hosts:
            plan.poll.register(descriptor, select.EPOLLIN)

    @property
    def refused(self) -> int:
        return self._devices.refused

    def power(self, sender: int, receiver: int) -> float:
        """Return the current received power in dBm."""
        return self._active.power(sender, receiver)

    def self_check(self, scheduler: RealTimeScheduler) -> None:
        plan = self._context.plan
        devices = self._devices
        self._clock = scheduler
        self._active = Medium(
            scheduler,
            probe.freeze(self._layout.movement),
            self._layout.radio,
            plan.scenario.run.seed,
            devices.deliver,
            lambda kind, **fields: None,
            overrides=self._layout.overrides,
            off=self._layout.off,
            overhead=devices.overhead,
            done=devices.done,
        )

    def begin(self, epoch: float) -> None:
        self._active = self.air
        self._clock = self._scheduler
        if self._captures is not None:
            self._captures.begin(epoch)
        if not virtual.has_virtual_time():  # where nothing is late, and every wake-up is expensive
            self._scheduler.call_at(HEARTBEAT, self._heartbeat)

    def discard(self) -> None:
        for descriptor, host in self._hosts.items():
            try:
                while True:
                    if (frame := self._devices.frame(host, read(descriptor, READ_BYTES))) is not None:
                        self._devices.done(frame)
            except OSError:
                continue

    def read(self, descriptor: int) -> None:
        host = self._hosts[descriptor]
        frame_of = self._devices.frame
        try:
            for _ in range(BATCH):
                frame = frame_of(host, read(descriptor, READ_BYTES))
                if frame is None:
                    continue
                if delay := self._devices.delay(frame):
                    self._clock.call_at(self._clock.now() + delay, partial(self._queue, frame))
                else:
                    self._queue(frame)
        except BlockingIOError:
            pass
        except OSError:
            if host in self._context.stations.ports:
                self._context.stations.went_down(host, self._scheduler.elapsed())
            else:  # the interface was removed; the supervisor reports that
                self._poll.unregister(descriptor)

    def switch_interface(self, host: int, on: bool) -> None:
        (self.air.host_up if on else self.air.host_down)(host)

    def record_traffic(self) -> None:
        self.air.record_traffic()

    def end(self) -> None:
        """Record the radios' times. The hosts keep their devices until their programs have ended."""
        self._energy.record_times()

    def files(self) -> Iterable[AppendOnlyFile]:
        logs = [] if self._frame_log is None else [self._frame_log.file]
        captures = [] if self._captures is None else self._captures.files()
        return [*logs, *captures]

    def dropped(self, host: int, interface: str) -> int:
        return self._devices.dropped(host, interface)

    def manifest_entries(self) -> Mapping[str, object]:
        return {}

    def _queue(self, frame: Frame) -> None:
        if frame.destination == frame.sender or not self._active.queue(frame):
            self._devices.done(frame)

    def _heartbeat(self) -> None:
        """Sample the medium's lateness. Missed heartbeats are caught up, so a stall counts for its full length."""
        self._scheduler.call_at(self._scheduler.now() + HEARTBEAT, self._heartbeat)

    def _update_gauges(self) -> None:
        plan = self._context.plan
        for host in range(plan.hosts):
            plan.gauges.update(host, self._energy.battery(host), len(self.air.queued(host)))
        self._scheduler.call_at(self._scheduler.now() + gauges.INTERVAL, self._update_gauges)

    def _track_lateness(self, record: Callable[..., None], stats: ProcessStats) -> Callable[..., None]:
        """Wrap `record` to measure the lateness of link changes."""
        scheduler = self._scheduler

        def recording(kind: str, **fields: object) -> None:
            if kind.startswith("radio_") and scheduler.time > 0.0 and "from" in fields:
                stats.late(scheduler.elapsed() - scheduler.time, scheduler.time)
            record(kind, **fields)

        return recording


def device_drops(interface: str) -> int:
    """Return the receive and transmit drops of an interface in this namespace. Raises OSError."""
    for line in Path("/proc/self/net/dev").read_text().splitlines():
        name, _, counts = line.partition(":")
        if name.strip() == interface:
            numbers = counts.split()
            return int(numbers[3]) + int(numbers[11])
    return 0
