"""The carrier of the world mininet: moves the stations, captures their frames and records the radio links.

Positions are updated ten times a second, and the lateness of these updates is measured. wmediumd does not report its
own lateness, but the radios count the frames that it failed to read. Links are computed from the trace and the range.
"""

from __future__ import annotations

import os
import select
import socket
import struct
import time
from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import partial
from os import read, write
from typing import Any

from roamcast.emulation import addresses
from roamcast.emulation.capture.pcap import ETHERNET, file_header
from roamcast.emulation.capture.sniffer import Ring
from roamcast.emulation.linux import kernel, port
from roamcast.emulation.radio.medium import propagation_of
from roamcast.emulation.radio.neighborhood import Neighborhood
from roamcast.emulation.realtime.carrier import BATCH, READ_BYTES, device_drops
from roamcast.emulation.realtime.clock import RealTimeScheduler
from roamcast.emulation.realtime.ipc import Channel
from roamcast.emulation.realtime.plan import CarrierContext, Plan
from roamcast.emulation.records import AppendOnlyFile
from roamcast.emulation.scheduler import Scheduler
from roamcast.emulation.worlds.hwsim import radio
from roamcast.emulation.worlds.mininet import real_devices, station
from roamcast.emulation.worlds.mininet.custom import ObservedNetwork
from roamcast.emulation.worlds.mininet.drops import Drops
from roamcast.emulation.worlds.mininet.monitors import Monitors
from roamcast.emulation.worlds.mininet.wmediumd import PositionUpdates

STEP = 0.1  # s between position updates
DRAIN_TIME = 0.1  # s for a stopping host's last frames to leave its radio
_RECORD_HEADER = struct.Struct("<IIII")  # of a pcap file's record


class NetworkEnded(kernel.Unsupported):
    """Mininet-WiFi or wmediumd went away during a run."""


class PlannedLinks:
    """An `RadioState` that tracks radios and links from the scenario, without carrying frames."""

    def __init__(
        self, scheduler: Scheduler, plan: Plan, record: Callable[..., None], switch: Callable[[int, bool], None]
    ) -> None:
        """`switch(host, on)` switches a station's radio."""
        scenario = plan.scenario
        propagation = propagation_of(scenario.radio, plan.movement, scenario.run.seed)
        self.neighborhood = Neighborhood(
            scheduler,
            plan.movement,
            propagation,
            lambda sender, receiver: 0.0,
            record,
            scenario.run.duration,
            plan.late(),
        )
        self.receptions = 0
        self._scheduler = scheduler
        self._switch = switch
        self._leaving: dict[int, float] = {}  # s at which the radios of hosts that stopped go off

    def host_up(self, host: int) -> None:
        if self._leaving.pop(host, None) is None:  # else it restarts, and its radio is still on
            self._switch(host, True)
        self.neighborhood.up(host)

    def host_leaves(self, host: int) -> None:
        self._leaving[host] = due = self._scheduler.now() + DRAIN_TIME
        self._scheduler.call_at(due, partial(self._finish_leaving, host, due))

    def _finish_leaving(self, host: int, due: float) -> None:
        if self._leaving.get(host) == due:
            self.host_down(host)

    def host_down(self, host: int) -> None:
        self._leaving.pop(host, None)
        self._switch(host, False)
        self.neighborhood.down(host)

    def record_traffic(self) -> None:
        """Do nothing: wmediumd reports no traffic."""


class DriverClient:
    """Sends requests to the driver. One position update is in flight at a time, and later ones are coalesced."""

    def __init__(self, plan: Plan, scheduler: RealTimeScheduler, observed: ObservedNetwork | None) -> None:
        assert plan.network is not None  # made by network.begin
        self.channel: Channel = plan.network
        self._observed = observed
        self._moves = PositionUpdates(plan.movement)
        self._moves.moved(0.0)  # the stations already have their initial positions
        self._scheduler = scheduler
        self._positions = plan.positions
        self._pending: list[float] = []  # due times of the update in flight, in s
        self._deferred: list[float] = []  # due times of the updates that wait for it

    def step(self) -> None:
        """Move the stations to their current positions, and schedule the next update."""
        now = self._scheduler.now()
        if self._pending:
            self._deferred.append(now)
        else:
            self._send_positions([now])
        self._scheduler.call_at(now + STEP, self.step)

    def switch(self, host: int, on: bool) -> None:
        """Request a radio switch. A failure surfaces when the reply is read."""
        self.channel.send({"radio": [host, on]})

    def receive(self) -> int | None:
        """Process one reply. Return the host whose radio it switched on, if any. Raises NetworkEnded."""
        reply: dict[str, Any] | None = self.channel.receive()
        if reply is None or "failed" in reply:
            raise NetworkEnded((reply or {}).get("failed", "Mininet-WiFi's process was killed"))
        if reply["done"] is not None:
            host, on = reply["done"]
            return int(host) if on else None
        if self._observed is not None:
            self._observed.follow(reply["survey"], self._moves.positions)
        self._record_lateness(self._pending)
        due = self._deferred
        self._pending = []
        self._deferred = []
        if due:
            self._send_positions(due)
        return None

    def end(self) -> None:
        """Record the lateness of unfinished updates."""
        self._record_lateness([*self._pending, *self._deferred])

    def _send_positions(self, due: list[float]) -> None:
        self._pending = due
        self.channel.send({"at": self._moves.moved(self._scheduler.elapsed())})

    def _record_lateness(self, due: list[float]) -> None:
        for at in due:
            self._positions.late(self._scheduler.elapsed() - at, at)


class WmediumdCarrier:
    """A `Carrier` that leaves frames to wmediumd, and only forwards those of real devices."""

    def __init__(self, context: CarrierContext) -> None:
        plan = context.plan
        self._context = context
        self._scheduler = context.scheduler
        self._stations = context.stations
        self._namespaces = context.namespaces
        self.refused = 0
        self._home_namespace = os.open("/proc/self/ns/net", os.O_RDONLY)
        self._start_ns = 0  # Unix time; earlier frames are not captured
        self._monitors = Monitors(plan, context.namespaces)
        self._drops = Drops(self._device_drops)
        self._observed = ObservedNetwork(plan, context.scheduler.now, context.record) if plan.scenario.mininet else None
        self._network = DriverClient(plan, context.scheduler, self._observed)
        self.air = self._observed or PlannedLinks(context.scheduler, plan, context.record, self._switch)
        self._captures: list[AppendOnlyFile] = []
        if plan.scenario.run.capture:
            header = file_header(ETHERNET)
            self._captures = [
                AppendOnlyFile(plan.path / "captures" / f"{host}.pcap", header, plan.scenario.run.capture_limit)
                for host in range(plan.hosts)
            ]
        self._hosts = {descriptor: host for host, descriptor in enumerate(context.endpoints)}
        self._rings = {
            descriptor: Ring(socket.socket(fileno=descriptor), station.BLOCKS) for descriptor in context.endpoints
        }
        self._port_hosts: dict[int, int] = {}  # the descriptor of a port -> its host
        self._ports: dict[int, int] = {}
        for host, interface in plan.ports.items():
            kernel.setns(context.namespaces[host], kernel.CLONE_NEWNET)
            self._ports[host] = opened = port.open_port(interface)
            self._port_hosts[opened] = host
        for descriptor in (*context.endpoints, *self._port_hosts, self._network.channel.fileno()):
            plan.poll.register(descriptor, select.EPOLLIN)
        for host, own in plan.interfaces.items():
            self._stations.rename(host, own.name)
            self._stations.set_mac(host, bytes.fromhex(own.mac))
        for host in () if self._observed else plan.late():
            self._request_switch(host, False)

    def self_check(self, scheduler: RealTimeScheduler) -> None:
        """wmediumd carries the probes."""

    def begin(self, epoch: float) -> None:
        self._start_ns = round(epoch * 1e9)
        self._monitors.begin(epoch)
        self._scheduler.call_at(0.0, self._network.step)

    def discard(self) -> None:
        for descriptor, ring in self._rings.items():
            self.read(descriptor)
            ring.dropped = 0
        self._monitors.discard()

    def read(self, descriptor: int) -> None:
        if descriptor == self._network.channel.fileno():
            self._from_driver()
        elif descriptor in self._monitors.hosts:
            self._monitors.read(descriptor)
        elif descriptor in self._port_hosts:
            self._from_device(self._port_hosts[descriptor], descriptor)
        else:
            self._from_ring(self._hosts[descriptor], descriptor)

    def switch_interface(self, host: int, on: bool) -> None:
        """Record a change that the host has already made."""
        self._monitors.switch(host, on)
        (self.air.neighborhood.up if on else self.air.neighborhood.down)(host)

    def end(self) -> None:
        self._network.end()
        if self._observed is not None:
            self._observed.end()
        for host, interface in self._context.plan.ports.items():
            kernel.setns(self._namespaces[host], kernel.CLONE_NEWNET)
            real_devices.move_back(interface, self._home_namespace)

    def files(self) -> Iterable[AppendOnlyFile]:
        return [*self._captures, *self._monitors.files.values()]

    def dropped(self, host: int, interface: str) -> int:
        return self._drops.count(host)

    def _device_drops(self, host: int) -> int:
        """Enters the host's namespace. Raises OSError."""
        kernel.setns(self._namespaces[host], kernel.CLONE_NEWNET)
        # only the radios show overload: bat0 counts the frames for which it has no route
        devices = self._context.plan.interface(host).radios or [self._stations.name(host)]
        return sum(device_drops(device) + radio.dropped(device) for device in devices)

    def manifest_entries(self) -> dict[str, object]:
        """Return the gaps in the captures, and the observations of a user's network."""
        return {
            "capture_drops": sum(ring.dropped for ring in self._rings.values()) + self._monitors.dropped,
            "without_monitor": len(self._monitors.missing),
            **(self._observed.manifest_entries() if self._observed else {}),
        }

    def _switch(self, host: int, on: bool) -> None:
        self._monitors.switch(host, on)
        self._request_switch(host, on)

    def _request_switch(self, host: int, on: bool) -> None:
        with suppress(OSError):  # the interface was removed
            self._drops.switch(host, on)
        self._network.switch(host, on)

    # ---- input -----------------------------------------------------------------------------------
    def _from_driver(self) -> None:
        host = self._network.receive()
        if host is None:
            return
        with suppress(OSError):  # the interface was removed
            self._drops.went_on(host)
        if host in self._ports or host in self._stations.unplugged:  # gone, or put down by hand
            return
        kernel.setns(self._namespaces[host], kernel.CLONE_NEWNET)  # restore the IPv6 addresses lost in the outage
        station.address(self._context.plan, host)

    def _from_ring(self, host: int, descriptor: int) -> None:
        """Process the frames captured on a station's interface."""
        start_ns = self._start_ns
        own = self._stations.mac(host)
        file = self._captures[host] if self._captures else None
        device = self._ports.get(host)
        ring = self._rings[descriptor]
        # clear the pending error, or an interface that is down stays readable
        ring.socket.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
        for header, data in ring.records():
            seconds, nanoseconds = struct.unpack_from("<II", header)
            if not start_ns or seconds * 1_000_000_000 + nanoseconds < start_ns:
                continue
            if file is not None:
                file.append(header + data)
            if self._observed is not None:
                self._observed.on_frame(host, data)
            if data[6:12] != own:
                self.air.receptions += 1
                if device is not None:
                    self._forward(device, data)

    def _from_device(self, host: int, descriptor: int) -> None:
        """Forward a real device's frames to its station's radio, if they carry the station's MAC address."""
        try:
            for _ in range(BATCH):
                frame = read(descriptor, READ_BYTES)
                self._stations.heard(host, frame[6:12])
                if frame[6:12] != addresses.mac(host) or len(frame) > port.MAX_FRAME_BYTES:
                    self.refused += 1
                    continue
                self._forward(self._context.endpoints[host], frame)
                if self._captures and self._start_ns:  # a socket does not see what it sends itself
                    stamp = divmod(time.time_ns(), 1_000_000_000)
                    self._captures[host].append(_RECORD_HEADER.pack(*stamp, len(frame), len(frame)) + frame)
        except BlockingIOError:
            pass
        except OSError:
            self._stations.went_down(host, self._scheduler.elapsed())

    def _forward(self, descriptor: int, frame: bytes) -> None:
        try:
            write(descriptor, frame)
        except OSError:
            self.refused += 1
