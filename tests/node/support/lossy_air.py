"""A small deterministic network with loss, duplication and reordering, for the real link layer without a broker."""

from __future__ import annotations

import random
from collections import Counter
from collections.abc import Callable
from functools import cached_property, lru_cache

from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.core.base.interfaces import TreeStatus
from roamcast.node.core.base.layer import Layers
from roamcast.node.core.link.congestion import CongestionMonitor
from roamcast.node.core.link.discovery.neighbors import Neighbors
from roamcast.node.core.link.reliable.channels import ChannelManager
from roamcast.node.environment import Timer
from roamcast.node.storage.memory import Disk, MemoryStorage
from roamcast.node.types import LinkId, NodeId, Peer
from roamcast.node.util.ratelimit import RateLimiter
from roamcast.node.util.workqueue import WorkQueue
from tests.node.support.clocked_world import ClockedWorld

decode = lru_cache(maxsize=1024)(wire.decode)


class Air(ClockedWorld):
    """A fully connected network, in which `loss`, `duplication` and `delay` apply to each datagram.

    `loss` is a probability or a function (from, to) -> probability; `delay` is drawn for each datagram and
    receiver from (low, high) seconds, so a wide range reorders.
    """

    def __init__(
        self,
        seed: int = 1,
        loss: float | Callable[[NodeId, NodeId], float] = 0.0,
        delay: tuple[float, float] = (0.001, 0.002),
        duplication: float = 0.0,
    ) -> None:
        super().__init__()
        self.random = random.Random(seed)
        self.loss = loss if callable(loss) else (lambda _from, _to: loss)
        self.delay = delay
        self.duplication = duplication
        self.hosts: dict[NodeId, Host] = {}

    def run(self, until: float, stop: Callable[[], bool] = lambda: False) -> None:
        """Run until that time, or until `stop` returns true."""
        while not stop():
            if not self.advance(until):
                self.run_until(until)
                return

    def carry(self, sender: Host, receivers: list[NodeId], datagram: bytes) -> None:
        assert len(datagram) <= wire.MAX_DATAGRAM
        for node in receivers:
            copies = 1 + (self.random.random() < self.duplication)
            for _ in range(copies):
                if self.random.random() >= self.loss(sender.local.node, node):
                    when = self.time + self.random.uniform(*self.delay)
                    self.at(when, lambda n=node: self._arrive(n, datagram))

    def _arrive(self, node: NodeId, datagram: bytes) -> None:
        host = self.hosts.get(node)
        if host is not None and host.running:
            host.datagram_received(datagram)


class Host:
    """Stands in for the environment, the endpoint and the broker of one node."""

    def __init__(self, air: Air, node: NodeId, epoch: int = 1, *, guarded: bool = True, **config) -> None:
        self.air = air
        self.local = Peer(node, epoch)
        self.config = NodeConfig(**config)
        self.env = self
        self.layers = Layers()
        self.random = random.Random(f"{node}.{epoch}.{air.random.random()}")
        self.counter = 0
        self.running = True
        self.guarded = guarded  # datagrams pass through `heard`; otherwise duplicates reach the channels
        self.records: list[dict] = []
        self.drops: Counter = Counter()
        self.sent: list[tuple[float, NodeId | None, tuple[wire.Message, ...]]] = []
        self.received: dict[LinkId, list[wire.Message]] = {}
        self.failed: list[tuple[float, LinkId, str]] = []
        self.changes: list[tuple[float, str, Peer, str]] = []  # time, up or down, who, why
        self.unanswered: list[tuple[LinkId, float]] = []
        self.suspicions: list[tuple[float, Peer]] = []
        self.hellos: list[tuple[Peer, wire.Hello]] = []
        self.pending: set[LinkId] = set()
        self.beacon_digests: list[tuple] = []  # digests for the beacons
        self.on_message: Callable[[LinkId, wire.Message], None] = lambda link, message: None
        self.monitor = CongestionMonitor(self.config.data_rate)
        self.is_idle = False
        self.lost_unicasts: list[NodeId] = []
        self.overheard: list[tuple[NodeId, wire.Message]] = []
        self.neighbors = Neighbors(self, self, self.monitor, is_idle=lambda: self.is_idle)
        self.links = ChannelManager(self, self.neighbors, self, self.monitor, self.lost_unicasts.append)
        self.links.on_overheard = lambda *data: self.overheard.append(data)
        self.handlers = {**self.neighbors.hop_handlers, **self.links.hop_handlers}
        air.hosts[node] = self

    # ---- environment
    def now(self) -> float:
        return self.air.time

    def call_later(self, delay: float, action: Callable[[], None]) -> Timer:
        assert delay >= 0
        return self.air.call_later(delay, lambda: action() if self.running else None)

    def record(self, kind: str, **fields: object) -> None:
        self.records.append({"t": self.air.time, "kind": kind, **fields})

    def recorded(self, kind: str) -> list[dict]:
        return [r for r in self.records if r["kind"] == kind]

    # ---- core
    @property
    def keyed(self) -> bool:
        return bool(self.config.secret)

    def datagram_received(self, datagram: bytes) -> None:
        sender, counter, messages = decode(datagram)
        if self.guarded and not self.neighbors.heard(sender, counter):
            self.drops["stale"] += 1
            return
        for message in messages:
            self.handlers[type(message)](sender, message)

    def broadcast(self, *messages: wire.Message) -> None:
        self.sent.append((self.air.time, None, messages))
        others = [n for n, host in self.air.hosts.items() if host is not self]
        self.air.carry(self, others, self._datagram(messages))

    def unicast(self, to: NodeId, *messages: wire.Message) -> None:
        self.sent.append((self.air.time, to, messages))
        self.air.carry(self, [to], self._datagram(messages))

    def reply(self, to: NodeId, message: wire.Message) -> bool:
        """Reply without a rate limit. The endpoint's limit is tested with complete brokers."""
        self.unicast(to, message)
        return True

    def _datagram(self, messages: tuple[wire.Message, ...]) -> bytes:
        self.counter += 1
        return wire.encode(self.local, self.counter, messages)

    def two_way(self) -> dict[NodeId, Peer]:
        return self.neighbors.two_way

    def tree_neighbors(self) -> list[NodeId]:
        return [peer for peer, _ in self.links._by_token]

    def tree_status(self) -> TreeStatus:
        return TreeStatus(self.local.node, 0, None, False)

    def digests(self) -> list[tuple]:
        return self.beacon_digests

    @cached_property
    def limiter(self):
        return RateLimiter(self.env)

    @cached_property
    def work(self) -> WorkQueue:
        return WorkQueue(self.env, self.limiter)

    def dropped(self, reason: str) -> None:
        self.drops[reason] += 1

    def neighbor_up(self, peer: Peer) -> None:
        self.changes.append((self.air.time, "up", peer, ""))

    def neighbor_down(self, peer: Peer, reason: str) -> None:
        self.changes.append((self.air.time, "down", peer, reason))

    def suspected(self, peer: Peer, tries: int) -> None:
        self.suspicions.append((self.air.time, peer))

    def hello_received(self, peer: Peer, hello: wire.Hello, digests: list[tuple], repeated: bool) -> None:
        self.hellos.append((peer, hello))

    def link_message(self, link: LinkId, message: wire.Message) -> None:
        self.received.setdefault(link, []).append(message)
        self.on_message(link, message)

    def link_unanswered(self, link: LinkId, since: float) -> None:
        self.unanswered.append((link, since))

    def link_failed(self, link: LinkId, reason: str) -> None:
        self.failed.append((self.air.time, link, reason))
        self.links.close(link)

    def link_pending(self, link: LinkId) -> bool:
        return link in self.pending

    def confirm_pending_link(self, link: LinkId) -> None:
        self.pending.discard(link)
        self.links.open(link)


class LoneHost(Host):
    """Host 1, whose peers are played by the test. Every jitter takes its mean value."""

    reports_failures = False

    def __init__(self, **config) -> None:
        super().__init__(Air(), 1, **{"greetings": False} | config)  # test_greetings.py has those
        self.random.random = lambda: 0.5
        self.storage = MemoryStorage(Disk(), self.now, self.call_later)
        self._counters: Counter = Counter()

    def receive(self, node: NodeId, *messages: wire.Message) -> None:
        """Handle the next datagram of a peer."""
        self._counters[node] += 1
        if self.neighbors.heard(Peer(node, 1), self._counters[node]):
            for message in messages:
                self.handlers[type(message)](Peer(node, 1), message)

    def hello(self, node: NodeId, *sequences: int, **fields) -> None:
        """Handle HELLOs with these numbers, which list this host unless `fields` say otherwise."""
        for sequence in sequences:
            self.receive(node, wire.Hello(sequence, 500, ((1, 1),), 1, 1, 0, False, ())._replace(**fields))

    def wait(self, seconds: float = 0.0) -> None:
        self.air.run(self.air.time + seconds)

    def messages(self, *kinds: type) -> list[wire.Message]:
        """Return the sent messages of these types."""
        return [message for _, _, messages in self.sent for message in messages if type(message) in kinds]

    def times(self, *kinds: type) -> list[float]:
        """Return the times of the sent datagrams with a message of these types, rounded to microseconds."""
        return [round(t, 6) for t, _, messages in self.sent if any(type(message) in kinds for message in messages)]

    def limits(self) -> dict[str, int]:
        """Return the limits that were reached, by name."""
        return {record["name"]: record["limit"] for record in self.recorded("limit_reached")}


def event(number: int, payload: bytes = b"", source: NodeId = 1) -> wire.Event:
    return wire.Event(source, 1, number, 0.0, 0, {"kind": "k", "n": number}, payload)


def linked(*hosts: Host, link_token: int = 7) -> list[LinkId]:
    """Open a link from the first host to each of the others, at both ends."""
    first, *others = hosts
    links = [LinkId.between(first.local.node, other.local.node, link_token) for other in others]
    for link, other in zip(links, others):
        first.links.open(link)
        other.links.open(link)
    return links


def event_of_size(size: int, number: int = 0) -> wire.Event:
    """Return an event whose encoding has `size` bytes, at least 300."""
    overhead = len(wire.encode_message(event(number, bytes(size)))) - size
    return event(number, bytes(size - overhead))
