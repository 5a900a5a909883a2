"""One round of the campaign: brokers and devices at work, and an attacker who hears everything and reaches everyone.

The attacker knows the schema and remembers the air. It replays datagrams, damages them, changes single fields of real
messages, and makes up messages of every type from values that it has overheard. It puts link messages into the right
channel at the right position, also inside envelopes, and sends in the name and from the address of members. It never
has the key.
"""

from __future__ import annotations

import hashlib
import random
from collections import Counter, defaultdict, deque
from collections.abc import Sequence
from dataclasses import asdict
from functools import lru_cache, partial
from itertools import product
from typing import Any, NamedTuple

from roamcast.node import schema, wire
from roamcast.node.broker import Broker
from roamcast.node.config import NodeConfig
from roamcast.node.filters import parse
from roamcast.node.ids import Peer
from roamcast.node.keyring import Key
from roamcast.node.roaming.device import Device
from roamcast.node.schema import config
from tests.node import memory
from tests.node.radio_world import RadioWorld

NODES, DEVICES = 5, 2  # brokers, and hosts that roam among them
BURST = 5  # hostile datagrams at one instant
CALM, HEALING = 10.0, 60.0  # s before the attack, and after it
STAY, SETTLING = 8.0, 15.0  # s that a device stays with a broker; s that it stands still before the verdict
TIMES = {"lease": 4.0, "refresh": 1.0, "hop_delay_max": 0.05, "diameter": NODES, "optimize_interval": 2.0}
FILTERS = [parse(text) for text in ("*", "x = 1", "x < 2", "x >= 0", 'x = "a"', "x in [2, 3]", "x != 2 and y > 1e300")]
VALUES = {
    "bool": (False, True),
    "text": ("", "busy", "timeout", "link_lost", "no_path", "gone", "\x1b[2J"),
    "filter": FILTERS,
    "attributes": ({}, {"x": -1}, {"x": 0.25}, {"x": "a", "y": b"\0"}),
}
TYPES = list(schema.messages().values())
BY_NAME = schema.messages()
HOP = [one for one in TYPES if one.scope == "hop"]
INSIDE = [one for one in TYPES if one.inside and not any(field.type.contains("message") for field in one.fields)]
ENVELOPES = [one for one in TYPES if one.inside and one not in INSIDE]
TAG = schema.header().tag_bytes
GUESSED = wire.Seal(Key(0, bytes(32)), b"stranger", None)


def choices() -> list[tuple[str, Any]]:
    """Every choice of every key, and both sides of every switch, whatever config.toml has."""
    return [
        (name, value)
        for name, key in config.keys().items()
        for value in ((False, True) if type(key.default) is bool else key.choices)
    ]


def configuration(chance: random.Random, keyed: bool) -> dict[str, Any]:
    """Choices that go together."""
    chosen: dict[str, Any] = {"secret": "emulated"} if keyed else {"signatures": False}  # they need a key
    for name, value in chance.sample(choices(), 14):
        for more in ({name: value}, *({name: value, "strategy": one} for one in ("colored", "flood", "leased"))):
            if not chosen.keys() & more.keys() and not any(NodeConfig(**TIMES | chosen | more).mismatches()):
                chosen |= more
                break
    return {name: value for name, value in chosen.items() if value != asdict(NodeConfig())[name]}


class Chance(random.Random):
    """Draws with one call each. The standard ones take a third of a round's time."""

    def randrange(self, stop: int) -> int:
        return int(self.random() * stop)

    def randint(self, low: int, high: int) -> int:
        return low + int(self.random() * (high - low + 1))

    def choice(self, among: Sequence[Any]) -> Any:
        return among[int(self.random() * len(among))]


class History:
    """A digest of all that the nodes record, but for the counts of datagrams. It takes no memory."""

    def __init__(self, kept: bool) -> None:
        self.kept, self.digest = kept, hashlib.blake2s()

    def append(self, record: dict[str, Any]) -> None:
        if self.kept and record["kind"] != "traffic":
            self.digest.update(repr(record).encode())


class Overheard(NamedTuple):
    sender: int
    hearers: frozenset[int]
    datagram: bytes


def _node(node: int, epoch: int, config: NodeConfig, env: Any, decode: Any) -> Broker | Device:
    if node < NODES:
        return Broker(node, epoch, config, env, decode)
    return Device(node, epoch, config, env, decode, bytes([node]) * 16)


class Field(RadioWorld):
    """Brokers in a ring with a chord, and devices that walk around it if the configuration allows roaming. Frames take
    a fixed time, so that only the nodes can make two rounds differ."""

    def __init__(self, seed: int, keyed: bool, chosen: dict[str, Any] | None = None) -> None:
        self.chosen = chosen or configuration(random.Random(seed), keyed)
        self.air: deque[Overheard] = deque(maxlen=256)
        roaming = not self.chosen.keys() & {"tree", "advertisements"}  # as topologies/validation/scenario.py has it
        self.hosts = NODES + (DEVICES if roaming else 0)
        super().__init__(0, seed, make=_node, **TIMES | self.chosen)
        self.records, self.decode = History(keyed), wire.decode
        self.hears = {node: set() for node in range(self.hosts)}
        self.link(*range(NODES), 0, 2)
        self.got: Counter[tuple[int, int]] = Counter()
        self.published, self.watched = 0, range(0)
        for node in range(self.hosts):
            host = self.boot(node)
            host.attach("c", partial(self._delivered, node))
            host.advertise("c", "x >= 0")
            host.subscribe("c", f"x >= 0 and x != {node}.5")

    def _delivered(self, node: int, event: wire.Event) -> None:
        if (x := event.attributes.get("x")) in self.watched:
            self.got[node, x] += 1

    def source(self, node: int) -> bytes:
        return b"host %d" % node

    def transmit(self, sender: int, receiver: int, datagram: bytes) -> bool:
        heard = Overheard(sender, frozenset(self.hears[sender]), datagram)

        def arrive() -> None:
            self.brokers[receiver].datagram_received(datagram, None, self.source(sender))
            self.air.append(heard)

        self.at(self.time + 0.002, arrive)
        return True

    def work(self, seconds: float, walking: bool = True) -> None:
        """Two events a second, from one host after the other."""
        for _ in range(round(2 * seconds)):
            if walking:
                self._walk()
            self.published += 1
            self.brokers[self.published % self.hosts].publish("c", {"x": self.published})
            self.run(0.5)

    def _walk(self) -> None:
        for device in range(NODES, self.hosts):
            for broker in list(self.hears[device]):
                self.unlink(device, broker)
            self.link(device, (2 * device + int(self.time / STAY)) % NODES)

    def missing(self) -> list[tuple[int, int, int]]:
        """(publisher, subscriber, deliveries) wherever a new event of each host does not reach every client once."""
        self.watched = range(self.published + 1, self.published + 1 + self.hosts)
        self.work(self.hosts / 2, walking=False)
        self.run(2.0)
        pairs = product(self.watched, range(self.hosts))
        return [(x % self.hosts, node, self.got[node, x]) for x, node in pairs if self.got[node, x] != 1]


class Attacker:
    def __init__(self, field: Field, seed: int, keyed: bool) -> None:
        self._field, self._keyed, self._chance = field, keyed, Chance(f"{seed} attacker")
        self._overheard: dict[str, deque[Any]] = defaultdict(lambda: deque(maxlen=16))  # values, by a field's name
        self._read = lru_cache(512)(self._study)
        self._stock: dict[str, deque[wire.Message]] = defaultdict(lambda: deque(maxlen=32))
        self.sent = self.accepted = 0

    def burst(self) -> None:
        """BURST datagrams. With a key, nodes read nothing behind a wrong tag, so all but the first guess its tag."""
        host, datagram, source = self._strike()
        for _ in range(BURST - 1):
            if self._keyed:
                self._send(host, datagram[:-TAG] + self._chance.randbytes(TAG), source)
            else:
                self._strike()

    def _send(self, host: Broker | Device, datagram: bytes, source: bytes) -> None:
        self.sent += 1
        self.accepted += host.datagram_received(datagram, None, source)

    def _strike(self) -> tuple[Broker | Device, bytes, bytes]:
        chance, field = self._chance, self._field
        sender, hearers, real = chance.choice(field.air)
        target = chance.randrange(field.hosts)
        source = field.source(sender) if chance.random() < 0.7 else GUESSED.source
        datagram = None
        while datagram is None:
            try:
                datagram = self._datagram(real, sender, target)
            except ValueError:  # too large, or out of bounds: the damaged ones stand for those
                continue
        if self._keyed and datagram == real and target not in hearers:
            source = GUESSED.source  # else it is a longer antenna
        self._send(field.brokers[target], datagram, source)
        return field.brokers[target], datagram, source

    def _datagram(self, real: bytes, sender: int, target: int) -> bytes:
        chance, how = self._chance, self._chance.random()
        if how < 0.1:
            return real
        if how < 0.2:
            at = chance.randrange(len(real))
            return real[:at] + chance.randbytes(chance.randrange(3)) + real[at + 1 :]
        life, counter, messages = self._read(real)
        if how < 0.45:
            message = self._changed(chance.choice(messages))
        elif how < 0.6:
            message = self._one_of("hop", HOP)
        elif how < 0.7:
            message = self._in_channel(self._one_of("envelope", ENVELOPES), sender, target)
        else:
            message = self._in_channel(self._one_of("inside", INSIDE), sender, target)
        if chance.random() < 0.1:
            life = Peer(self._number("node", 32), max(self._number("epoch", 32), 1))
        counter = min(counter + chance.choice((1, 2, 8, 64, chance.randrange(2000))), 2**32 - 1)
        return wire.encode(life, counter, [message], GUESSED if self._keyed else None)

    def _study(self, real: bytes) -> wire.Datagram:
        opened = wire.decode(real, self._keyed)
        for message in opened.messages:
            self._learn(message)
        return opened

    def _one_of(self, place: str, types: list[schema.MessageSchema]) -> wire.Message:
        """A new message, or half of the time a recent one, which then reaches other nodes over other links."""
        stock = self._stock[place]
        if stock and self._chance.random() < 0.5:
            return self._chance.choice(stock)
        stock.append(self._made(self._chance.choice(types)))
        return stock[-1]

    def _in_channel(self, message: wire.Message, sender: int, target: int) -> wire.Message:
        """As the next message of a channel. Listening would tell the position; asking the node is quicker."""
        host = self._field.brokers[target]
        links = (*host.routing.links, *host.sessions.links) if target < NODES else filter(None, [host.uplink._link])
        link = next((link for link in links if link.far_end(target) == sender), None)
        if link is None or self._chance.random() < 0.2:
            return wire.Relay(self._number("request", 32), message)
        return wire.Data(((target, link.nonce, host.links.received_position(link)),), message)

    def _learn(self, message: wire.Message) -> None:
        for name, value in zip(message._fields, message, strict=True):
            if isinstance(value, wire.Message):
                self._learn(value)
            elif type(value) is int:
                self._overheard[name].append(value)

    def _changed(self, message: wire.Message) -> wire.Message:
        fields = BY_NAME[message.name].fields
        if not fields:
            return message
        field = self._chance.choice(fields)
        old = getattr(message, field.name)
        new = self._changed(old) if isinstance(old, wire.Message) else self._value(field.type, field.name)
        return message._replace(**{field.name: new})

    def _made(self, table: schema.MessageSchema) -> wire.Message:
        return getattr(wire, table.class_name)(*(self._value(field.type, field.name) for field in table.fields))

    def _number(self, name: str, bits: int) -> int:
        chance, how = self._chance, self._chance.random()
        if how < 0.4 and self._overheard[name]:
            return chance.choice(self._overheard[name]) % 2**bits
        return (
            chance.randrange(NODES + DEVICES + 1)
            if how < 0.85
            else chance.choice((2**bits - 1, chance.getrandbits(bits)))
        )

    def _value(self, kind: schema.Type, name: str) -> Any:
        chance = self._chance
        if kind.kind in schema.UNSIGNED:
            return max(self._number(name, schema.UNSIGNED[kind.kind]), int(kind.kind == "epoch"))
        if kind.kind == "list" and kind.items[0].kind == "node" and chance.random() < 0.7:  # a plausible path
            return tuple(chance.sample(range(NODES), chance.randint(1, min(NODES, kind.bound))))
        if kind.kind == "list":
            return tuple(self._value(kind.items[0], name) for _ in range(chance.randint(0, min(kind.bound, 4))))
        if kind.kind == "tuple":
            return tuple(self._value(item, name) for item in kind.items)
        if kind.kind == "optional":
            return None if chance.random() < 0.3 else self._value(kind.items[0], name)
        if kind.kind == "message":
            if name in ("event", "events") and chance.random() < 0.8:
                return self._made(BY_NAME["EVENT"])
            return self._made(chance.choice(ENVELOPES if chance.random() < 0.15 else INSIDE))
        if kind.kind == "bytes":
            return chance.randbytes(min(kind.bound, chance.choice((0, 1, 8, 16, self._field.config.optimize_filter))))
        if kind.kind == "f64":
            return chance.choice((0.0, 1.0, -1.0, 1e308, -1e308, 5e-324, self._field.time))
        return chance.choice(VALUES[kind.kind])


class Round(NamedTuple):
    seed: int
    keyed: bool
    chosen: dict[str, Any]
    hosts: int
    datagrams: int
    accepted: int  # of them: passed the checks of header, tag, source and counter
    missing: list[tuple[int, int, int]]  # see `Field.missing`; HEALING after the attack
    untouched: bool | None  # with a key: none accepted, and the records are those of a round without the attacker
    kept: list[int]  # bytes by which the process has grown: halfway through the attack, at its end, after healing


def play(seed: int, keyed: bool, seconds: float, rate: int = 1000) -> Round:
    """One round with an attack of `rate` datagrams a second. Whatever a node raises comes through."""
    field = Field(seed, keyed)
    attacker = Attacker(field, seed, keyed)
    field.work(CALM)
    before, kept = memory.in_use(), []

    def strike(left: int) -> None:
        attacker.burst()
        if left > 1:
            field.at(field.time + BURST / rate, lambda: strike(left - 1))

    field.at(field.time, lambda: strike(round(seconds * rate / BURST)))
    for part in (seconds / 2, seconds / 2):
        field.work(part)
        kept.append(memory.in_use() - before)
    missing = _heal(field)
    kept.append(memory.in_use() - before)
    untouched = None
    if keyed:
        untouched = field.records.digest.digest() == _without_attacker(seed, seconds) and not attacker.accepted
    return Round(seed, keyed, field.chosen, field.hosts, attacker.sent, attacker.accepted, missing, untouched, kept)


def _heal(field: Field) -> list[tuple[int, int, int]]:
    """The devices stop in time to settle, so that a handoff under way does not count as damage."""
    field.work(HEALING - SETTLING)
    field.work(SETTLING, walking=False)
    return field.missing()


def _without_attacker(seed: int, seconds: float) -> bytes:
    field = Field(seed, keyed=True)
    field.work(CALM + seconds)
    _heal(field)
    return field.records.digest.digest()
