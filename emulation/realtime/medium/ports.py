"""Translates the Ethernet addresses of frames that pass between a real device and the emulated medium.

A radio sends and acknowledges frames only under its own address. Behind a radio, the port therefore speaks for all
emulated hosts with that address, and tells their unicasts apart by the IPv4 address, as with proxy ARP (RFC 1027).

A device that the run has started is known by its Ethernet address. It appears in the medium under its host's planned
address, and the link's other traffic, such as SSH, stays out.
"""

import os
import socket

from roamcast.emulation import addresses
from roamcast.emulation.linux import port
from roamcast.emulation.realtime.plan import CarrierContext

_IPV4 = b"\x08\x00"
_ARP = b"\x08\x06"
_UDP = 17
# An Ethernet frame with an ARP message or with a UDP datagram has at least this many bytes.
_MIN_BYTES = 42


class Port:
    """The link to the device of one host. `descriptor` is from `linux.port.open_port`, and is not closed here."""

    def __init__(self, context: CarrierContext, host: int, descriptor: int) -> None:
        self._host = host
        self._hosts = context.plan.hosts
        self._stations = context.stations
        self._now = context.scheduler.now
        self._device = context.plan.devices.macs.get(host)
        self._planned = addresses.mac(host)
        self._ip = addresses.ipv4(host).packed
        with socket.socket(fileno=os.dup(descriptor)) as sock:
            interface, *_, self._own = sock.getsockname()
        self._is_radio = port.is_radio(interface) or interface in context.plan.devices.radio_ports

    def to_medium(self, frame: bytes) -> bytes | None:
        """Return a frame from the link as the medium must see it, or None if it is no part of the run."""
        destination = frame[:6]
        source = frame[6:12]
        if self._device is not None and not self._is_from_device(frame):
            return None
        if destination == self._own:
            if not self._is_radio or (receiver := self._receiver(frame)) is None:
                return None  # for this machine itself
            destination = self._stations.mac(receiver)
        self._stations.heard(self._host, source, self._now(), is_unicast=not destination[0] & 1)
        if self._device is None:
            return _readdress(frame, destination, source) if self._is_radio else frame
        return _without_udp_checksum(_readdress(frame, destination, self._planned))

    def to_device(self, frame: bytes) -> bytes | None:
        """Return a frame from the medium as the device must see it, or None if the device has no use for it."""
        destination = frame[:6]
        source = frame[6:12]
        is_unicast = not destination[0] & 1
        if self._device is not None:
            if not _is_ipv4_or_arp(frame):
                return None
            if is_unicast:
                destination = self._device
        self._stations.forwarded(self._host, is_unicast)
        if self._is_radio:
            return _readdress(frame, destination, self._own)
        return frame if self._device is None else _readdress(frame, destination, source)

    def _is_from_device(self, frame: bytes) -> bool:
        if frame[6:12] != self._device or not _is_ipv4_or_arp(frame):
            return False
        sender = frame[28:32] if frame[12:14] == _ARP else frame[26:30]
        return sender == self._ip

    def _receiver(self, frame: bytes) -> int | None:
        """Return the host that has a frame's target IPv4 address, if any."""
        if not _is_ipv4_or_arp(frame):
            return None
        target = frame[38:42] if frame[12:14] == _ARP else frame[30:34]
        host = int.from_bytes(target) - int(addresses.ipv4(0))
        return host if 0 <= host < self._hosts else None


def _is_ipv4_or_arp(frame: bytes) -> bool:
    return frame[12:14] in (_IPV4, _ARP) and len(frame) >= _MIN_BYTES


def _readdress(frame: bytes, destination: bytes, source: bytes) -> bytes:
    """Replace the Ethernet addresses in a frame's header, and in its ARP message (RFC 826)."""
    result = bytearray(frame)
    result[:12] = destination + source
    if frame[12:14] == _ARP and len(frame) >= _MIN_BYTES:
        result[22:28] = source
        if frame[32:38] == frame[:6]:
            result[32:38] = destination
    return bytes(result)


def _without_udp_checksum(frame: bytes) -> bytes:
    """Mark the UDP checksum as absent (RFC 768), because a container's virtual cable leaves it half computed."""
    is_first_fragment = not int.from_bytes(frame[20:22]) & 0x1FFF
    if frame[12:14] != _IPV4 or frame[23] != _UDP or not is_first_fragment:
        return frame
    checksum = 14 + 4 * (frame[14] & 0x0F) + 6
    return frame[:checksum] + bytes(2) + frame[checksum + 2 :]
