"""The UDP transport for `tree = "fixed"`: unicasts to any IPv4 address and port, along the kernel's routes."""

import socket
from collections.abc import Callable

from roamcast.node.host import DaemonError
from roamcast.node.host.network.udp import UdpTransport
from roamcast.node.host.settings import Settings
from roamcast.node.schema import seeds
from roamcast.node.types import Address, NodeId


class RoutedTransport(UdpTransport):
    """The interface only supplies the node's address. Datagrams may leave and arrive on any interface."""

    def __init__(self, settings: Settings, enter_namespace: Callable[[], None] = lambda: None) -> None:
        if settings.family != "ipv4":
            raise DaemonError('family: found ipv6, whose link-local addresses are not routed; tree "fixed" needs ipv4')
        if settings.more_interfaces:
            raise DaemonError(
                'interface: found several with tree "fixed", which follows the routes of the kernel; give the one '
                "whose address all other brokers can reach"
            )
        super().__init__(settings, enter_namespace=enter_namespace)

    def unicast(self, destination: NodeId | Address, datagram: bytes) -> None:
        if isinstance(destination, bytes) and len(destination) == seeds.ADDRESS_BYTES:
            self._send(datagram, *seeds.unpack(destination))
            self._sample(datagram)

    def describe(self) -> str:
        return f"{self.interface} ({self.address}, routed unicast, UDP port {self.port})"

    def warn(self) -> None:
        """Do nothing: broadcasts and the radio's mode do not matter."""

    def _source_of(self, address: str, port: int) -> bytes:
        return socket.inet_aton(address) + port.to_bytes(2, "big")

    def _is_echo(self, address: str, port: int, datagram: bytes) -> bool:
        return (address, port) == (self.address, self.port)  # a seed is another address of this host

    def _bind(self, sock: socket.socket) -> None:
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 0)  # destinations come from other brokers
        sock.bind(("", self.port))
