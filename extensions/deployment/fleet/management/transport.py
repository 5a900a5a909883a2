"""The UDP socket of the management protocol, on the node's first interface and the port above the node's."""

import socket
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any

import trio

from roamcast.node import schema
from roamcast.node.host import DaemonError
from roamcast.node.host.network.interface import InterfaceState, bind_to_device, interface_name, interface_state

CHECK_INTERVAL = 1.0  # s between two looks at the interface
RECEIVE_BYTES = 2048


class Transport:
    """Follows an interface that may be down, change its address or be replaced. `keys` are those of node.toml."""

    def __init__(self, keys: Mapping[str, Any]) -> None:
        self._keys = keys
        self._family = keys.get("family", "ipv4")
        self._port = keys.get("port", schema.header().port) + 1
        self._open: tuple[socket.socket, InterfaceState] | None = None

    def send(self, datagram: bytes, address: str | None) -> None:
        """Send a datagram, or broadcast it if there is no address. An error counts as a loss."""
        if self._open is not None:
            sock, state = self._open
            scope = (0, state.number) if self._family == "ipv6" else ()
            with suppress(OSError):
                sock.sendto(datagram, (address or state.broadcast, self._port, *scope))

    async def run(self, on_datagram: Callable[[bytes, str], object]) -> None:
        """Pass on each received datagram with its source address, until cancelled. Raises OSError."""
        family = socket.AF_INET6 if self._family == "ipv6" else socket.AF_INET
        while True:
            if (interface := self._interface()) is None:
                await trio.sleep(CHECK_INTERVAL)
                continue
            name, state = interface
            with socket.socket(family, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK) as sock:
                sock.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
                sock.setsockopt(socket.SOL_SOCKET, socket.SO_DONTROUTE, 1)  # a neighbor may be outside the subnet
                bind_to_device(sock, name)
                sock.bind(("", self._port))
                self._open = sock, state
                while self._interface() == interface:
                    with trio.move_on_after(CHECK_INTERVAL):
                        await _receive(sock, on_datagram)
                self._open = None

    def _interface(self) -> tuple[str, InterfaceState] | None:
        try:
            name = interface_name(self._keys.get("interface"), self._keys.get("address"))
        except DaemonError:
            return None
        state = interface_state(name, self._family)
        return (name, state) if state and state.address else None


async def _receive(sock: socket.socket, on_datagram: Callable[[bytes, str], object]) -> None:
    while True:
        await trio.lowlevel.wait_readable(sock)
        try:
            datagram, source = sock.recvfrom(RECEIVE_BYTES)
        except OSError:
            continue
        on_datagram(datagram, source[0])
