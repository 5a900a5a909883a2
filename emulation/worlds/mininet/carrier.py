"""The carrier of the world mininet: updates wmediumd's links, and captures the stations' frames.

Updates are sent ten times a second and whenever a link appears or vanishes, and their lateness is measured. wmediumd
does not report its own lateness, but the radios count the frames that it failed to read.
"""

import math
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
from roamcast.emulation.capture.sniffer import BLOCK_TIMEOUT, Ring
from roamcast.emulation.linux import kernel, port
from roamcast.emulation.realtime.clock import RealTimeScheduler
from roamcast.emulation.realtime.ipc import Channel
from roamcast.emulation.realtime.medium.carrier import BATCH, READ_BYTES, device_drops
from roamcast.emulation.realtime.medium.ports import Port
from roamcast.emulation.realtime.plan import CarrierContext, Plan
from roamcast.emulation.records import AppendOnlyFile
from roamcast.emulation.scheduler import Scheduler
from roamcast.emulation.worlds.hwsim import radio
from roamcast.emulation.worlds.mininet import station
from roamcast.emulation.worlds.mininet.access_category import QosMaps
from roamcast.emulation.worlds.mininet.custom import ObservedNetwork
from roamcast.emulation.worlds.mininet.monitors import Monitors
from roamcast.emulation.worlds.mininet.snr import LinkSnrs

STEP = 0.1  # s between updates
# The QoS maps are renewed, and unmatched broadcasts are forgotten, at intervals of this many seconds.
MAINTENANCE_INTERVAL = 1.0
DRAIN_TIME = 0.1  # s for a stopping host's last frames to leave its radio
_RECORD_HEADER = struct.Struct("<IIII")  # of a pcap file's record


class NetworkEnded(kernel.Unsupported):
    """Mininet-WiFi or wmediumd went away during a run."""


class PlannedLinks:
    """A `RadioState` whose links follow the scenario. A host that is down has no links."""

    def __init__(
        self, scheduler: Scheduler, plan: Plan, record: Callable[..., None], switch: Callable[[int, bool], None]
    ) -> None:
        """`switch(host, on)` is called when a host goes on or off the air."""
        self._snrs = LinkSnrs(scheduler, plan, record)
        self.neighborhood = self._snrs.neighborhood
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

    def update(self, time: float) -> dict[str, Any]:
        """Return the request that brings wmediumd to `time` (s)."""
        return {"snrs": self._snrs.changes(time)}


class DriverClient:
    """Sends updates to the driver. One is in flight at a time, and later ones are coalesced."""

    def __init__(self, plan: Plan, scheduler: RealTimeScheduler, update: Callable[[float], dict[str, Any]]) -> None:
        """`update(time)` returns the next request."""
        assert plan.network is not None  # made by network.begin
        self.channel: Channel = plan.network
        self._update = update
        self._scheduler = scheduler
        self._positions = plan.positions
        self._pending: list[float] = []  # due times of the update in flight, in s
        self._deferred: list[float] = []  # due times of the updates that wait for it

    def step(self) -> None:
        """Request an update now, and again after every STEP."""
        self.request_update()
        self._scheduler.call_at(self._scheduler.now() + STEP, self.step)

    def request_update(self) -> None:
        """Send an update once the current action has finished."""
        now = self._scheduler.now()
        if now not in self._deferred[-1:]:
            self._deferred.append(now)
            self._scheduler.call_at(now, self._send)

    def receive(self) -> dict[str, Any]:
        """Return the reply to the update in flight. Raises NetworkEnded."""
        reply: dict[str, Any] | None = self.channel.receive()
        if reply is None or "failed" in reply:
            raise NetworkEnded((reply or {}).get("failed", "Mininet-WiFi's process was killed"))
        self._record_lateness(self._pending)
        self._pending = []
        if self._deferred:
            self._scheduler.call_at(self._scheduler.now(), self._send)
        return reply

    def end(self) -> None:
        """Record the lateness of unfinished updates."""
        self._record_lateness([*self._pending, *self._deferred])

    def _send(self) -> None:
        if self._deferred and not self._pending:
            self._pending = self._deferred
            self._deferred = []
            self.channel.send(self._update(self._scheduler.elapsed()))

    def _record_lateness(self, due: list[float]) -> None:
        for at in due:
            self._positions.late(self._scheduler.elapsed() - at, at)


def _radios(plan: Plan, namespaces: list[int]) -> list[tuple[int, str]]:
    """Return the namespace and the interface of each radio of the hosts and the access points."""
    radios = list(plan.access_points)
    for host, namespace in enumerate(namespaces):
        interface = plan.interface(host)
        if not interface.wired:
            radios += [(namespace, name) for name in interface.radios or [interface.name]]
    return radios


class WmediumdCarrier:
    """A `Carrier` that leaves frames to wmediumd, and only forwards those of real devices."""

    def __init__(self, context: CarrierContext) -> None:
        plan = context.plan
        self._context = context
        self._scheduler = context.scheduler
        self._stations = context.stations
        self.refused = 0
        # The ports are opened first, while this process is still in the machine's own namespace.
        self._port_descriptors = {host: port.open_port(interface) for host, interface in plan.ports.items()}
        self._port_hosts = {descriptor: host for host, descriptor in self._port_descriptors.items()}
        self._ports = {host: Port(context, host, descriptor) for host, descriptor in self._port_descriptors.items()}
        self._start_ns = 0  # Unix time; earlier frames are not captured
        self._end_ns = math.inf
        self._monitors = Monitors(plan, context.namespaces)
        self._qos_maps = QosMaps(_radios(plan, context.namespaces))
        self._observed = ObservedNetwork(plan, context.scheduler.now, context.record) if plan.scenario.mininet else None
        self._network = DriverClient(plan, context.scheduler, self._update)
        self.air: ObservedNetwork | PlannedLinks = self._observed or PlannedLinks(
            context.scheduler, plan, self._record_link, self._monitors.switch
        )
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
        # A real device gets its station's frames from a plain socket, because the capture ring would hold them back.
        self._radio_sockets: dict[int, int] = {}  # the descriptor of such a socket -> its host
        for host in plan.ports:
            os.setns(context.namespaces[host], os.CLONE_NEWNET)
            self._radio_sockets[port.open_port(addresses.INTERFACE)] = host
        for descriptor in (
            *context.endpoints,
            *self._port_hosts,
            *self._radio_sockets,
            self._network.channel.fileno(),
        ):
            plan.poll.register(descriptor, select.EPOLLIN)
        for host, own in plan.interfaces.items():
            self._stations.rename(host, own.name)
            self._stations.set_mac(host, bytes.fromhex(own.mac))

    def self_check(self, scheduler: RealTimeScheduler) -> None:
        """wmediumd carries the probes."""

    def begin(self, epoch: float) -> None:
        self._start_ns = round(epoch * 1e9)
        self._monitors.begin(epoch)
        self._scheduler.call_at(0.0, self._network.step)
        self._scheduler.call_at(0.0, self._maintain)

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
        elif descriptor in self._radio_sockets:
            self._to_device(self._radio_sockets[descriptor], descriptor)
        else:
            self._from_ring(self._hosts[descriptor], descriptor)

    def switch_interface(self, host: int, on: bool) -> None:
        """Record a change that the host has already made."""
        self._monitors.switch(host, on)
        (self.air.neighborhood.up if on else self.air.neighborhood.down)(host)

    def record_traffic(self) -> None:
        if self._monitors.hosts:
            self._monitors.traffic.record(self._context.record)

    def end(self) -> None:
        self._network.end()
        self._read_last_frames()
        if self._observed is not None:
            self._observed.end()

    def files(self) -> Iterable[AppendOnlyFile]:
        return [*self._captures, *self._monitors.files.values()]

    def dropped(self, host: int, interface: str) -> int:
        # only the radios show overload: bat0 counts the frames for which it has no route
        devices = self._context.plan.interface(host).radios or [interface]
        return sum(device_drops(device) + radio.dropped(device) for device in devices)

    def manifest_entries(self) -> dict[str, object]:
        """Return the gaps in the captures, the waiting in wmediumd, and the observations of a user's network."""
        return {
            "capture_drops": sum(ring.dropped for ring in self._rings.values()) + self._monitors.dropped,
            "without_monitor": len(self._monitors.missing),
            "queueing_delay": self._monitors.queueing_delay.summary(),
            **(self._observed.manifest_entries() if self._observed else {}),
        }

    def _maintain(self) -> None:
        self._qos_maps.apply()
        self._monitors.queueing_delay.expire(time.time())
        self._scheduler.call_at(self._scheduler.now() + MAINTENANCE_INTERVAL, self._maintain)

    def _update(self, time: float) -> dict[str, Any]:
        return self.air.update(time)

    def _record_link(self, kind: str, **fields: int) -> None:
        self._context.record(kind, **fields)
        self._network.request_update()

    # ---- input -----------------------------------------------------------------------------------
    def _read_last_frames(self) -> None:
        """Wait until the kernel releases the rings' current blocks, which takes up to two timeouts."""
        self._end_ns = time.time_ns()
        self._monitors.end()
        time.sleep(2.5e-3 * max(station.RETIRE, BLOCK_TIMEOUT))
        for descriptor in (*self._rings, *self._monitors.hosts):
            self.read(descriptor)

    def _from_driver(self) -> None:
        reply = self._network.receive()
        if self._observed is not None:
            self._observed.follow(reply["survey"])

    def _from_ring(self, host: int, descriptor: int) -> None:
        """Process the frames captured on a station's interface."""
        start_ns = self._start_ns
        own = self._stations.mac(host)
        file = self._captures[host] if self._captures else None
        ring = self._rings[descriptor]
        # clear the pending error, or an interface that is down stays readable
        ring.socket.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
        for header, data in ring.records():
            seconds, nanoseconds = struct.unpack_from("<II", header)
            if not start_ns or not start_ns <= seconds * 1_000_000_000 + nanoseconds <= self._end_ns:
                continue
            if file is not None:
                file.append(header + data)
            if self._observed is not None:
                self._observed.on_frame(host, data)
            if data[6:12] != own:
                self.air.receptions += 1
            else:
                self._monitors.queueing_delay.queued(host, seconds + nanoseconds * 1e-9, data)

    def _to_device(self, host: int, descriptor: int) -> None:
        """Forward the frames that a station's radio has received to its real device."""
        with suppress(OSError):  # there are no more, or the radio is off
            for _ in range(BATCH):
                if (frame := self._ports[host].to_device(read(descriptor, READ_BYTES))) is not None:
                    self._forward(self._port_descriptors[host], frame)

    def _from_device(self, host: int, descriptor: int) -> None:
        """Forward a real device's frames to its station's radio, if they carry the station's MAC address."""
        try:
            for _ in range(BATCH):
                if (frame := self._ports[host].to_medium(read(descriptor, READ_BYTES))) is None:
                    continue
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
