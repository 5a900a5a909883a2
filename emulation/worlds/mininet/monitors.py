"""The 802.11 captures of the world mininet, taken from a monitor interface on each station's radio.

The radios of access points get one too, so that their frames count as traffic. They have no capture file.

A monitor shows each received frame with its signal, and each sent frame with the retries and outcome that wmediumd
reported (net/mac80211/status.c). hwsim0 shows neither, and mixes in the radios of every other run on the machine.
"""

import math
import os
import select
import socket
import struct
import time
from contextlib import suppress

from roamcast.emulation.capture import radiotap
from roamcast.emulation.capture.pcap import AIR, RADIOTAP, file_header
from roamcast.emulation.capture.sniffer import Monitor, Ring, SnifferError, open_ring
from roamcast.emulation.realtime.plan import PathLoss, Plan
from roamcast.emulation.records import AppendOnlyFile
from roamcast.emulation.worlds.mininet import snr
from roamcast.emulation.worlds.mininet.queueing_delay import QueueingDelay
from roamcast.emulation.worlds.mininet.traffic import Traffic
from roamcast.topologies import Scenario
from roamcast.topologies.scenario.schema.radio import LogDistanceRadio

INTERFACE = "air0"
ACCESS_POINT = -1  # in place of a host's id
BLOCKS = 8  # of 256 KiB, in which a station's frames wait


def path_loss(scenario: Scenario) -> PathLoss | None:
    """Return the model of the mean signal, or None if the signal depends on more than a power of the distance."""
    radio = scenario.radio
    if not isinstance(radio, LogDistanceRadio) or radio.ground_gain is not None or scenario.radio_overrides:
        return None
    nearest = radio.tx_power - radio.reference_loss + snr.signal_offset(radio)
    return PathLoss(nearest, radio.reference_distance, radio.exponent)


def add(interface: str, name: str = INTERFACE) -> None:
    """Add the monitor to the radio of an interface. If that fails, `Monitors.missing` lists the host."""
    with suppress(SnifferError):
        Monitor(interface, name).add()


class Monitors:
    """Counts the radios' traffic, and writes captures/N.air.pcap unless the scenario disables captures."""

    def __init__(self, plan: Plan, namespaces: list[int]) -> None:
        """`namespaces`: each host's network namespace. Registers the descriptors in `hosts` with `plan.poll`."""
        self.hosts: dict[int, int] = {}  # by descriptor; ACCESS_POINT for the radio of one
        self.files: dict[int, AppendOnlyFile] = {}  # by host
        self.missing: list[int] = []  # hosts without a monitor
        self._rings: dict[int, Ring] = {}  # by descriptor
        self._epoch = math.inf  # s since 1970, before which nothing is captured
        self._end = math.inf
        self._off: dict[int, tuple[float, float]] = {}  # s since 1970: each host's latest time off the air
        self.traffic = Traffic()
        self.queueing_delay = QueueingDelay()
        home = os.open("/proc/self/ns/net", os.O_RDONLY)
        for host, namespace in enumerate(namespaces):
            os.setns(namespace, os.CLONE_NEWNET)
            self._open(plan, host, INTERFACE)
        for namespace, interface in plan.access_points:
            os.setns(namespace, os.CLONE_NEWNET)
            monitor = f"air{socket.if_nametoindex(interface)}"  # access points share a namespace
            add(interface, monitor)
            self._open(plan, ACCESS_POINT, monitor)
        os.setns(home, os.CLONE_NEWNET)
        os.close(home)
        if not plan.scenario.mininet:  # a user's radios stay on
            for host in plan.churn.late:
                self.switch(host, False)

    def _open(self, plan: Plan, host: int, monitor: str) -> None:
        try:
            sock, _ = open_ring(monitor, BLOCKS)
        except SnifferError:
            if host == ACCESS_POINT or not plan.interface(host).wired:
                self.missing.append(host)
            return
        self.hosts[sock.fileno()] = host
        self._rings[sock.fileno()] = Ring(sock, BLOCKS)
        if plan.scenario.run.capture and host != ACCESS_POINT:
            self.files[host] = AppendOnlyFile(
                plan.path / "captures" / f"{host}{AIR}", file_header(RADIOTAP), plan.scenario.run.capture_limit
            )
        plan.poll.register(sock, select.EPOLLIN)

    @property
    def dropped(self) -> int:
        """Frames that were not read in time."""
        return sum(ring.dropped for ring in self._rings.values())

    def begin(self, epoch: float) -> None:
        """Capture from `epoch` (s since 1970) on."""
        self._epoch = epoch

    def end(self) -> None:
        """Ignore frames that are sent from now on."""
        self._end = time.time()

    def discard(self) -> None:
        """Reset the drop counts at the start of the run."""
        for descriptor, ring in self._rings.items():
            self.read(descriptor)
            ring.dropped = 0

    def switch(self, host: int, on: bool) -> None:
        """A host went on or off the air. Its radio keeps sending beacons, which reach nobody and are left out."""
        since, until = self._off.get(host, (0.0, 0.0))
        if on:
            self._off[host] = since, min(until, time.time())
        elif until != math.inf:
            self._off[host] = time.time(), math.inf

    def read(self, descriptor: int) -> None:
        """Capture the pending frames of a descriptor in `hosts`. Raises DiskFull."""
        host = self.hosts[descriptor]
        ring = self._rings[descriptor]
        (since, until) = self._off.get(host, (0.0, 0.0))
        ring.socket.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)  # or an interface that went down stays readable
        for header, data in ring.records():
            seconds, nanoseconds = struct.unpack_from("<II", header)
            at = seconds + nanoseconds * 1e-9
            if self._epoch <= at <= self._end and not since <= at < until and not radiotap.is_beacon_copy(data):
                status = radiotap.transmit_status(data)
                self.traffic.add(status)
                if status is not None and host != ACCESS_POINT:
                    self.queueing_delay.sent(host, at, status)
                if host in self.files:
                    self.files[host].append(header + data)
