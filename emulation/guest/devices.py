"""Real devices in a run in the guest, which then keeps real time.

A device's frames pass through a packet socket of this machine, which is an interface in the guest. SSH stays outside,
so the supervisor's requests to the devices travel through mailboxes, with their times on this machine's clock.
"""

import fcntl
import math
import select
import socket
import struct
import threading
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple

from roamcast.emulation.guest import uml
from roamcast.emulation.guest.init import IFF_UP, SIOCSIFFLAGS
from roamcast.emulation.guest.relay import POLL, Mailbox
from roamcast.emulation.realtime.ipc import Channel
from roamcast.emulation.realtime.plan import RealDevices

NOTE = "this run used the guest (user-mode Linux) in real time: all emulated hosts shared one core"
SIOCSIFNAME = 0x8923  # netdevice(7)
CLOCK_SAMPLES = 50


class Devices(NamedTuple):
    """What the guest must know of a run's devices. The last three are those of `RealDevices`."""

    interfaces: list[str]  # in the order of the ports on the kernel's command line
    controlled: list[int]  # the hosts whose devices the run starts and stops
    radio_ports: frozenset[str]
    macs: dict[int, bytes]
    start_delay: float  # s


class _ClockRequest(NamedTuple):
    """Asks for this machine's monotonic time."""


class _ClockResult(NamedTuple):
    error: float  # s


class _Announcement(NamedTuple):
    began: float  # s


class _Request(NamedTuple):
    """A message of a device's `Channel`, in either direction."""

    host: int
    message: dict[str, Any]


class Outside:
    """This machine's end, which serves `devices` as a run outside a guest does."""

    def __init__(self, scratch: Path, devices: RealDevices) -> None:
        self._incoming = Mailbox(scratch, "to-devices")
        self._outgoing = Mailbox(scratch, "from-devices")
        self._devices = devices

    def exchange(self) -> None:
        """Pass on all pending messages. Raises OSError."""
        for message in self._incoming.received():
            match message:
                case _ClockRequest():
                    self._outgoing.send(time.monotonic())
                    self._incoming.wait(POLL)  # for the next request, since any delay adds to the error
                case _ClockResult(error):
                    self._devices.clock_error = error
                case _Announcement(began):
                    self._devices.announce(began)
                case _Request(host, request):
                    self._devices.channels[host].send(request)
        for host, channel in self._devices.channels.items():
            while reply := channel.receive(0.0):
                self._outgoing.send(_Request(host, reply))


class Inside:
    """The guest's end. The supervisor gets `channels`, and its start goes to `announce`."""

    def __init__(self, scratch: Path, hosts: Sequence[int]) -> None:
        self._incoming = Mailbox(scratch, "from-devices")
        self._outgoing = Mailbox(scratch, "to-devices")
        self._ends: dict[int, Channel] = {}
        self.channels: dict[int, Channel] = {}
        for host in hosts:
            self._ends[host], self.channels[host] = Channel.pair()
        self._offset = 0.0  # s; the outer monotonic clock minus the guest's

    def compare_clocks(self) -> None:
        """Measure the clocks' offset with Cristian's algorithm. Both count the same ticks, so it never changes."""
        samples = []
        for _ in range(CLOCK_SAMPLES):
            sent = time.monotonic()
            self._outgoing.send(_ClockRequest())
            self._incoming.wait(math.inf)
            outer = next(self._incoming.received())
            samples.append((outer - time.monotonic(), outer - sent))
        lowest = max(low for low, _ in samples)
        highest = min(high for _, high in samples)
        self._offset = (lowest + highest) / 2
        self._outgoing.send(_ClockResult((highest - lowest) / 2))

    def announce(self, began: float) -> None:
        """Report the run's start on the monotonic clock, and forward messages from now on."""
        self._outgoing.send(_Announcement(began + self._offset))
        threading.Thread(target=self._forward, daemon=True).start()

    def _forward(self) -> None:
        while True:
            readable, _, _ = select.select(list(self._ends.values()), [], [], POLL)
            for host, end in self._ends.items():
                if end not in readable:
                    continue
                if (request := end.receive()) is None:
                    return
                self._outgoing.send(_Request(host, {**request, "sent": request["sent"] + self._offset}))
            for host, reply in self._incoming.received():
                self._ends[host].send(reply)


def name_ports(interfaces: Sequence[str]) -> None:
    """Give the guest's ports the names that they have outside, and bring them up. Raises OSError."""
    with socket.socket() as any_socket:
        for number, interface in enumerate(interfaces):
            name = interface.encode()
            fcntl.ioctl(any_socket, SIOCSIFNAME, struct.pack("16s16s8x", uml.port_name(number).encode(), name))
            # The port shares its Ethernet address with the outer interface, and must send nothing of its own.
            Path(f"/proc/sys/net/ipv6/conf/{interface}/disable_ipv6").write_text("1")
            fcntl.ioctl(any_socket, SIOCSIFFLAGS, struct.pack("16sH22x", name, IFF_UP))
