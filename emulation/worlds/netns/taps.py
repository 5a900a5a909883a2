"""Ethernet frame I/O on the hosts' TAP devices and on the ports of real devices."""

from os import write
from pathlib import Path

from roamcast.emulation.capture.pcap import Captures
from roamcast.emulation.linux import port
from roamcast.emulation.radio.frame import Frame
from roamcast.emulation.realtime.fidelity import BROADCASTS_READ, INTERFACE_RECEIVED
from roamcast.emulation.realtime.medium.carrier import Power, RadioModel, device_drops
from roamcast.emulation.realtime.medium.ports import Port
from roamcast.emulation.realtime.plan import CarrierContext
from roamcast.node import wire
from roamcast.node.schema.ieee80211 import EXTRA_HEADER_BYTES

ETHER_TYPES = {b"\x08\x00", b"\x08\x06", b"\x86\xdd"}  # IPv4, ARP, IPv6
_NODE_PORT = wire.PORT.to_bytes(2)
_UDP = 17
_FRAGMENT, _LATER_FRAGMENT = 0x3FFF, 0x1FFF  # bits of the IPv4 header that any fragment has, and any but the first


class Taps:
    """`Devices` for TAPs. Also counts the nodes' datagrams, to detect losses inside a host."""

    overhead = EXTRA_HEADER_BYTES

    def __init__(self, context: CarrierContext, power: Power) -> None:
        self.refused = 0
        self._endpoints = context.endpoints
        self._stations = context.stations
        self._scheduler = context.scheduler  # its time stands at 0 until the run begins
        self._nodes = context.plan.nodes
        # frames of unknown protocols, which the kernel counts as drops
        self._unhandled = [0] * context.plan.hosts
        self._ports = {host: Port(context, host, context.endpoints[host]) for host in context.stations.ports}

    def frame(self, host: int, data: bytes) -> Frame | None:
        if host in self._ports:
            if (translated := self._ports[host].to_medium(data)) is None:
                return None
            data = translated
        if len(data) > port.MAX_FRAME_BYTES:
            self.refused += 1
            return None
        to = self._stations.owner(data)
        if to is None and self._scheduler.time > 0.0 and _is_node_datagram(data, _LATER_FRAGMENT):
            self._nodes[host].counters[BROADCASTS_READ] += 1
        return Frame(host, to, data)

    def delay(self, frame: Frame) -> float:
        return 0.0

    def deliver(self, receiver: int, frame: Frame) -> None:
        data = frame.payload
        if receiver in self._ports:
            if (translated := self._ports[receiver].to_device(data)) is None:
                return
            data = translated
        try:
            write(self._endpoints[receiver], data)
        except OSError:
            self.refused += 1
            return
        if self._scheduler.time > 0.0 and _is_node_datagram(data, _FRAGMENT):
            self._nodes[receiver].counters[INTERFACE_RECEIVED] += 1
        elif data[12:14] not in ETHER_TYPES:
            self._unhandled[receiver] += 1

    def done(self, frame: Frame) -> None:
        """Do nothing: TAP devices take no transmission status."""

    def captures(self, folder: Path, max_bytes: int | None) -> Captures:
        return Captures(folder, len(self._endpoints), 0.0, lambda frame: frame.payload, max_bytes=max_bytes)

    def dropped(self, host: int, interface: str) -> int:
        return device_drops(interface) - self._unhandled[host]


def carrier(context: CarrierContext) -> RadioModel:
    """Return the carrier of the world netns."""
    return RadioModel(context, Taps)


def _is_node_datagram(frame: bytes, fragment_mask: int) -> bool:
    """Return whether a frame holds a node's datagram, excluding fragments that match the mask."""
    return (
        frame[36:38] == _NODE_PORT
        and frame[12:14] == b"\x08\x00"
        and frame[23] == _UDP
        and not (frame[20] << 8 | frame[21]) & fragment_mask
    )
