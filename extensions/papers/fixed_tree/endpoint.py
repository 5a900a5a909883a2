"""The endpoint of a broker on a routed network, which has no broadcasts, and its cache of other brokers' addresses."""

import math
from collections.abc import Collection, Iterable
from dataclasses import replace
from typing import Any, NamedTuple

from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.core.link.endpoint import AcceptSender, Endpoint
from roamcast.node.schema.seeds import ADDRESS_BYTES
from roamcast.node.types import Address, Epoch, NodeId
from roamcast.node.util.containers import BoundedDict

MAX_CACHED = 256
FRESH = 60.0  # s after a broker's last datagram for which its address is passed on, and not replaced by a reported one

type BrokerAddress = tuple[NodeId, Address]


class _Entry(NamedTuple):
    address: Address
    heard_at: float  # s; minus infinity if only others have reported the broker


class PeerCache:
    """The paper's global cache. Silent brokers stay until they are evicted, so that a partition can heal."""

    def __init__(self, endpoint: Endpoint) -> None:
        self._env = endpoint.env
        self._local = endpoint.local.node
        self._entries: BoundedDict[NodeId, _Entry] = BoundedDict(MAX_CACHED)

    def heard(self, node: NodeId, address: Address) -> None:
        if len(address) == ADDRESS_BYTES:
            self._entries.put(node, _Entry(address, self._env.now()))

    def learn(self, contacts: Iterable[BrokerAddress]) -> None:
        """Store addresses that another broker has reported."""
        for node, address in contacts:
            if node != self._local and len(address) == ADDRESS_BYTES and not self._is_fresh(node):
                self._entries.put(node, _Entry(address, -math.inf))

    def address(self, node: NodeId) -> Address | None:
        return entry.address if (entry := self._entries.get(node)) else None

    def contacts(self, nodes: Iterable[NodeId]) -> tuple[BrokerAddress, ...]:
        """Return these brokers with their addresses, as far as they are known."""
        return tuple((node, self._entries[node].address) for node in nodes if node in self._entries)

    def sample(self, count: int, exclude: Collection[NodeId] = (), fresh: bool = False) -> tuple[BrokerAddress, ...]:
        """Return up to `count` random brokers; with `fresh`, only those that were heard lately."""
        nodes = [node for node in self._entries if node not in exclude and (not fresh or self._is_fresh(node))]
        return self.contacts(self._env.random.sample(nodes, min(count, len(nodes))))

    def _is_fresh(self, node: NodeId) -> bool:
        return node in self._entries and self._env.now() - self._entries[node].heard_at < FRESH


class RoutedEndpoint(Endpoint):
    """Sends only unicasts. A broadcast becomes one unicast to each of `neighbors`."""

    def __init__(self, node: NodeId, epoch: Epoch, config: NodeConfig, *arguments: Any) -> None:
        super().__init__(node, epoch, replace(config, multicast=False), *arguments)
        self.cache = PeerCache(self)
        self.address = self._env.source()
        self.neighbors: Collection[NodeId] = ()
        self._unverified: BrokerAddress | None = None  # the sender being checked, who may get a challenge

    def received(self, datagram: bytes, source: bytes, accept: AcceptSender) -> wire.Datagram | None:
        self._unverified = wire.claimed_sender(datagram), source
        accepted = super().received(datagram, source, accept)
        self._unverified = None
        if accepted is not None:
            self.cache.heard(accepted.sender.node, source)
        return accepted

    def broadcast(self, *messages: wire.Message) -> None:
        if self.running and self._challenges is not None:
            messages += self._challenges.piggyback(messages)
        for node in self.neighbors:
            self.unicast(node, *messages)

    def unicast(self, destination: NodeId, *messages: wire.Message) -> None:
        sender = self._unverified
        address = sender[1] if sender and sender[0] == destination else self.cache.address(destination)
        if address is not None and (datagram := self._encode(messages, destination)):
            self._env.unicast(address, datagram)

    def send_to(self, address: Address, message: wire.Message) -> None:
        """Send a message to whichever broker has this address."""
        if datagram := self._encode((message,), None):
            self._env.unicast(address, datagram)
