"""The transport of a node with several interfaces, such as a radio and a cable.

The broker sees one neighborhood. A broadcast leaves on every interface, and a unicast on the one that delivered the
neighbor's latest datagram. If a neighbor shares two links, the replay window discards the second copies.
"""

from collections.abc import Callable
from contextlib import ExitStack, closing
from dataclasses import replace
from functools import partial
from types import SimpleNamespace

import trio

from roamcast.node import wire
from roamcast.node.core.link.auth.keys import Keyring
from roamcast.node.host.network.udp import MAX_ADDRESSES, InputClock, Receiver, UdpTransport
from roamcast.node.host.settings import Settings
from roamcast.node.types import Address, NodeId
from roamcast.node.util.containers import BoundedDict


class GatewayTransport:
    """One `UdpTransport` per interface. Only the first needs an address at the start. Raises DaemonError."""

    def __init__(self, settings: Settings) -> None:
        self.keys: Callable[[], Keyring | None] = lambda: None  # returns the broker's current keys
        with ExitStack() as stack:
            self.transports = [stack.enter_context(closing(UdpTransport(settings)))]
            for name in settings.more_interfaces:
                transport = UdpTransport(replace(settings, interface=name), needs_address=False)
                transport.samples_sent = False
                self.transports.append(stack.enter_context(closing(transport)))
            self._resources = stack.pop_all()
        self._routes: BoundedDict[NodeId, UdpTransport] = BoundedDict(MAX_ADDRESSES)
        self._first_source: BoundedDict[NodeId, tuple[UdpTransport, bytes]] = BoundedDict(MAX_ADDRESSES)
        # While a datagram is handled:
        self._reading = self.transports[0]
        self._sender: NodeId | None = None

    def close(self) -> None:
        self._resources.close()

    @property
    def record(self) -> Callable[..., None] | None:
        return self.transports[0].record

    @record.setter
    def record(self, record: Callable[..., None] | None) -> None:
        for transport in self.transports:
            transport.record = record

    # ---- sending
    def source(self) -> bytes:
        return self.transports[0].source()

    def broadcast(self, datagram: bytes) -> None:
        for transport in self.transports:
            if transport.address:
                transport.broadcast(self._authenticate(datagram, transport, None))

    def unicast(self, destination: NodeId | Address, datagram: bytes) -> None:
        assert isinstance(destination, int)
        transport = self._reading if destination == self._sender else self._routes.get(destination)
        if transport is not None and transport.address:
            transport.unicast(destination, self._authenticate(datagram, transport, destination))

    def _authenticate(self, datagram: bytes, transport: UdpTransport, destination: NodeId | None) -> bytes:
        """The MAC covers the source address, and the broker has computed it for the first interface."""
        if transport is self.transports[0] or (keys := self.keys()) is None:
            return datagram
        return wire.replace_mac(datagram, wire.MacContext(keys.sending_key, transport.source(), destination))

    # ---- receiving
    def listen(self, env: InputClock, broker: Receiver) -> None:
        for transport in self.transports:
            dispatch = partial(self.dispatch, transport, broker)
            transport.listen(env, SimpleNamespace(datagram_received=dispatch, is_established=broker.is_established))

    def dispatch(self, via: UdpTransport, broker: Receiver, datagram: bytes, signal: int | None, source: bytes) -> bool:
        """Pass a datagram to the broker, and learn the sender's interface. Return whether it was accepted."""
        self._reading = via
        self._sender = node = wire.claimed_sender(datagram)
        transport, first_source = self._first_source.get(node, (self._reading, source))
        if transport is not self._reading and self.keys() is None:
            source = first_source  # without a key, a second address would look like a duplicate id (binding.py)
        accepted = broker.datagram_received(datagram, signal, source)
        self._sender = None
        if accepted:
            self._routes.put(node, self._reading)
            self._first_source.put(node, (transport, source))
        return accepted

    # ---- the interfaces
    def describe(self) -> str:
        return " and ".join(
            transport.describe() if transport.address else f"{transport.interface} (waiting for an address)"
            for transport in self.transports
        )

    def warn(self) -> None:
        for transport in self.transports:
            transport.warn()

    async def follow(self, tick: Callable[[], object]) -> None:
        async with trio.open_nursery() as nursery:
            for transport in self.transports:
                nursery.start_soon(transport.follow, tick)
