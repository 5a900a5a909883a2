"""A simulated network under observation, and an attacker who can reach every host."""

import hashlib
from collections import Counter, deque
from collections.abc import Callable
from functools import partial
from itertools import product
from typing import Any, NamedTuple

from roamcast.node import wire
from roamcast.node.broker.broker import Broker
from roamcast.node.core.link.auth.keys import Key, Keyring
from roamcast.node.roaming_node import RoamingNode
from roamcast.node.types import LinkId, Peer
from tests.node.support.overlay.fixed_world import address
from tests.node.support.radio_world import RadioWorld

SECRET = "emulated"
GROUP_KEY = Keyring.from_passphrase(SECRET).sending_key
WRONG_KEY = Key(GROUP_KEY.number, bytes(32))
ATTACKER_ADDRESS = b"attacker"
MAX_U32 = 2**32 - 1
RECOVERY_TIME = 60.0  # s from the end of an attack to normal delivery
WARM_UP = 10.0  # s


class Frame(NamedTuple):
    """A datagram that an honest host sent."""

    sender: int
    receivers: frozenset[int]
    datagram: bytes


class RecordSummary:
    """Replaces the list of records, so that memory measurements see only the nodes."""

    def __init__(self) -> None:
        self.drops: Counter[str] = Counter()  # datagrams, by reason
        self.hash = hashlib.blake2s()  # of all records except the traffic counters

    def append(self, record: dict[str, Any]) -> None:
        if record["kind"] == "traffic":
            self.drops.update({row["reason"]: row["datagrams"] for row in record["dropped"]})
        else:
            self.hash.update(repr(record).encode())


class Network(RadioWorld):
    """A chain of brokers, and devices with the following ids in range of broker 0.

    Every host publishes and subscribes. The radio has a fixed delay and no loss, so only the nodes can make two runs
    with one seed differ.
    """

    def __init__(self, brokers: int = 4, devices: int = 0, seed: int = 1, **config: Any) -> None:
        if config.get("tree") == "fixed":
            config["seeds"] = "10.0.0.1"
        super().__init__(0, seed, make=self._make_host, **config)
        self.hosts = range(brokers + devices)
        self.devices = range(brokers, brokers + devices)
        self.keyed = bool(self.config.secret)
        self.records = RecordSummary()
        self.decode = wire.decode
        self.capture: deque[Frame] = deque(maxlen=256)  # the latest frames that have arrived
        self.sniffers: list[Callable[[int | None, bytes], None]] = []  # get the destination and each sent datagram
        self.published = 0
        self._probes = range(0)
        self._deliveries: Counter[tuple[int, int]] = Counter()
        self.hears = {host: set() for host in self.hosts}
        self.link(*range(brokers))
        for device in self.devices:
            self.link(0, device)
        for host in self.hosts:
            self.boot(host)

    def boot(self, node: int) -> Broker | RoamingNode:
        host = super().boot(node)
        host.attach("app", partial(self._on_event, node))
        host.advertise("app", "x >= 0")
        host.subscribe("app", self.subscription(node))
        return host

    def subscription(self, node: int) -> str:
        return f"x >= 0 and x != {node}.5"

    def source(self, node: int) -> bytes:
        return address(node) if self.config.tree == "fixed" else b"host %d" % node

    def inject(self, receiver: int, datagram: bytes, source: bytes) -> bool:
        """Hand a datagram to a host at once, and return whether the host accepted it."""
        return self.brokers[receiver].datagram_received(datagram, None, source)

    def read(self, datagram: bytes) -> wire.Datagram:
        """Decode an honest host's datagram."""
        if self.config.encryption:
            datagram = wire.decrypt(datagram, {GROUP_KEY.number: GROUP_KEY})
        return wire.decode(datagram, self.keyed)

    def run_workload(self, seconds: float) -> None:
        """Publish two events per second, from each host in turn."""
        for _ in range(round(2 * seconds)):
            self.published += 1
            self.brokers[self.published % len(self.hosts)].publish("app", {"x": self.published}, b"honest")
            self.run(0.5)

    def delivery_errors(self) -> list[tuple[int, int, int]]:
        """Publish at every host at once. Return (publisher, subscriber, deliveries) for each wrong count."""
        self._probes = range(self.published + 1, self.published + 1 + len(self.hosts))
        self.published = self._probes[-1]
        for host, x in enumerate(self._probes):
            self.brokers[host].publish("app", {"x": x}, b"honest")
        self.run(3.0)
        pairs = product(enumerate(self._probes), self.hosts)
        counts = [(source, host, self._deliveries[host, x]) for (source, x), host in pairs]
        return [(source, host, n) for source, host, n in counts if n not in self._correct_counts(source, host)]

    def _correct_counts(self, publisher: int, subscriber: int) -> tuple[int, ...]:
        """Return how often an event may be delivered: once, except that selfish brokers let it travel only one hop."""
        if not self.config.selfish:
            return (1,)
        a, b = (min(self.hears[host]) if host in self.devices else host for host in (publisher, subscriber))
        if a == b or not set(self.brokers[a].routing.links).isdisjoint(self.brokers[b].routing.links):
            return (1,)
        return (0, 1) if b in self.hears[a] else (0,)  # a radio neighbor may overhear it

    def drops(self) -> Counter[str]:
        """Return the number of datagrams that all hosts have dropped, by reason."""
        for host in self.brokers.values():
            host.flush_records()
        return self.records.drops.copy()

    def _make_host(self, node: int, epoch: int, config: Any, env: Any, decode: Any) -> Broker | RoamingNode:
        env.broadcast = partial(self._send, node, None)
        env.unicast = partial(self._send, node)
        if node in self.devices:
            return RoamingNode(node, epoch, config, env, decode, bytes([node]) * 16)
        return Broker(node, epoch, config, env, decode)

    def _send(self, sender: int, destination: int | bytes | None, datagram: bytes) -> None:
        reachable = self.hears[sender]
        if isinstance(destination, bytes):  # routed
            reachable = self.hosts
            if (destination := next((host for host in reachable if self.source(host) == destination), None)) is None:
                return
        for sniffer in self.sniffers:
            sniffer(destination, datagram)
        receivers = frozenset(host for host in reachable if destination in (None, host))
        self.at(self.time + 0.002, partial(self._arrive, Frame(sender, receivers, datagram)))

    def _arrive(self, frame: Frame) -> None:
        for receiver in sorted(frame.receivers & self.brokers.keys()):
            self.inject(receiver, frame.datagram, self.source(frame.sender))
        self.capture.append(frame)

    def _on_event(self, node: int, event: wire.Event) -> None:
        if event.payload == b"honest" and (x := event.attributes.get("x")) in self._probes:
            self._deliveries[node, x] += 1


class Attacker:
    """Overhears every datagram, and sends in any name and from any address. `key` is used if the network has one."""

    def __init__(self, network: Network, key: Key = GROUP_KEY) -> None:
        self.network = network
        self.key = key if network.keyed else None
        self.sent = self.accepted = 0
        self.counters: Counter[int] = Counter()  # the latest packet counter of each honest host
        self.latest: dict[tuple[int, type], wire.Message] = {}  # by sender and type, without a RELAY envelope
        self.links: dict[tuple[int, int], LinkId] = {}  # the latest channel between two hosts, in both orders
        network.sniffers.append(self._overhear)

    def inject(self, receiver: int, datagram: bytes, source: bytes) -> None:
        self.sent += 1
        self.accepted += self.network.inject(receiver, datagram, source)

    def encode(self, sender: Peer, counter: int, message: wire.Message, source: bytes, receiver: int) -> bytes:
        salt = bytes(8) if self.network.config.encryption else b""
        return wire.encode(sender, counter, [message], self.key and wire.MacContext(self.key, source, receiver), salt)

    def send(self, sender: Peer, counter: int, receiver: int, message: wire.Message) -> None:
        """Send from the address of `sender`, and answer the challenge that this may cause."""
        source = self.network.source(sender.node)
        self.latest.pop((receiver, wire.Challenge), None)
        self.inject(receiver, self.encode(sender, counter, message, source, receiver), source)
        if challenge := self.latest.get((receiver, wire.Challenge)):
            self.inject(receiver, self.encode(sender, counter, wire.Reply(challenge.nonce), source, receiver), source)

    def spoof(self, sender: int, receiver: int, message: wire.Message) -> None:
        """Send in the name of an honest host, with its next packet counter."""
        self.counters[sender] += 1
        self.send(self.network.brokers[sender].local, self.counters[sender], receiver, message)

    def next_segment(self, sender: int, receiver: int, ahead: int = 0) -> tuple[tuple[int, int, int]]:
        """Return the recipient list of the segment that the receiver expects. ACKs reveal the same, only later."""
        link = self.links[sender, receiver]
        return ((receiver, link.link_token, self.network.brokers[receiver].links.received_position(link) + ahead),)

    def spoof_in_channel(self, sender: int, receiver: int, message: wire.Message, ahead: int = 0) -> None:
        self.spoof(sender, receiver, wire.Data(self.next_segment(sender, receiver, ahead), message))

    def _overhear(self, destination: int | None, datagram: bytes) -> None:
        (sender, _), counter, messages = self.network.read(datagram)
        self.counters[sender] = max(self.counters[sender], counter)
        for message in messages:
            inner = message.message if type(message) is wire.Relay else message
            self.latest[sender, type(inner)] = inner
            for receiver, link_token, _ in message.recipients if type(message) is wire.Data else ():
                if receiver in self.network.hosts:
                    link = LinkId.between(sender, receiver, link_token)
                    self.links[sender, receiver] = self.links[receiver, sender] = link


def warmed_up(brokers: int = 4, devices: int = 0, key: Key = GROUP_KEY, **config: Any) -> tuple[Network, Attacker]:
    """Return a network that delivers normally, and an attacker who has listened since its start."""
    network = Network(brokers, devices, **config)
    attacker = Attacker(network, key)
    network.run_workload(WARM_UP)
    assert not network.delivery_errors()
    return network, attacker


def hello(sequence: int, *heard: int, leader: int = 0) -> wire.Hello:
    """Return a beacon that lists the first incarnations of these hosts."""
    return wire.Hello(sequence, 2000, tuple((host, 1) for host in heard), len(heard), leader, 0, False, ())


def scatter(number: int) -> int:
    """Map consecutive numbers to distinct 32-bit numbers that are far apart (Knuth's multiplicative hash)."""
    return number * 2654435761 % 2**32
