"""One round of the campaign: five whole brokers at work, and an attacker who hears everything and reaches everyone.

The attacker knows the schema and remembers the air. It replays datagrams, damages them, changes single fields of real
messages, and makes up messages of every type from values that it has overheard. It puts link messages into the right
channel at the right position, and sends in the name and from the address of members. It never has the key.
"""

from __future__ import annotations

import contextlib
import random
from collections import Counter, defaultdict, deque
from dataclasses import asdict
from typing import Any, NamedTuple

from node import schema, wire
from node.config import NodeConfig
from node.filters import parse
from node.ids import Peer
from node.keyring import Key
from node.schema import config
from tests.node import memory
from tests.node.radio_world import RadioWorld

NODES, RATE = 5, 1000  # brokers; hostile datagrams a second
CALM, HEALING = 10.0, 60.0  # s before the attack, and after it
TIMES = {"lease": 4.0, "refresh": 1.0, "hop_delay_max": 0.05, "diameter": NODES, "optimize_interval": 2.0}
FILTERS = [parse(text) for text in ("*", "x = 1", "x < 2", "x >= 0", 'x = "a"', "x in [2, 3]", "x != 2 and y > 1e300")]
TYPES = list(schema.messages().values())
BY_NAME = schema.messages()
INSIDE = [one for one in TYPES if one.inside and not any(field.type.contains("message") for field in one.fields)]
GUESSED = wire.Seal(Key(0, bytes(32)), b"stranger", None)


def configuration(chance: random.Random) -> dict[str, Any]:
    """Choices that go together. Every choice of every key comes up, whatever config.toml has."""
    choices = [(name, value) for name, key in config.keys().items() for value in key.choices]
    chosen: dict[str, Any] = {}
    for name, value in chance.sample(choices, 12):
        for more in ({name: value}, {name: value, "strategy": "colored"}, {name: value, "strategy": "flood"}):
            if not chosen.keys() & more.keys() and not any(NodeConfig(**TIMES | chosen | more).mismatches()):
                chosen |= more
                break
    return {name: value for name, value in chosen.items() if value != asdict(NodeConfig())[name]}


class Field(RadioWorld):
    """A ring with a chord. Frames take a fixed time, so that only the nodes can make two rounds differ."""

    def __init__(self, seed: int, keyed: bool) -> None:
        self.chosen = configuration(random.Random(seed))
        self.air: deque[tuple[int, bytes]] = deque(maxlen=256)
        super().__init__(NODES, seed, **TIMES | self.chosen, secret="emulated" if keyed else "")
        self.link(*range(NODES), 0, 2)
        self.got: Counter[tuple[int, int]] = Counter()
        for node, broker in self.brokers.items():
            broker.attach("c", lambda event, node=node: self.got.update([(node, event.attributes.get("x"))]))
            broker.advertise("c", "x >= 0")
            broker.subscribe("c", f"x >= 0 and x != {node}.5")
        self.published = 0

    def source(self, node: int) -> bytes:
        return b"host %d" % node

    def transmit(self, sender: int, receiver: int, datagram: bytes) -> bool:
        self.at(self.time + 0.002, lambda: self.arrive(sender, receiver, datagram))
        return True

    def arrive(self, sender: int, receiver: int, datagram: bytes) -> None:
        super().arrive(sender, receiver, datagram)
        self.air.append((sender, datagram))

    def work(self, seconds: float) -> None:
        """Two events a second, from one broker after the other."""
        for _ in range(round(2 * seconds)):
            self.published += 1
            self.brokers[self.published % NODES].publish("c", {"x": self.published})
            self.run(0.5)

    def is_whole(self) -> bool:
        """Whether an event of each broker reaches every client, once."""
        first = self.published + 1
        self.work(NODES / 2)
        self.run(2.0)
        return all(self.got[node, x] == 1 for node in range(NODES) for x in range(first, first + NODES))

    def history(self) -> list[dict[str, Any]]:
        """All that the nodes recorded, but for the counts of datagrams."""
        return [record for record in self.records if record["kind"] != "traffic"]


class Attacker:
    def __init__(self, field: Field, seed: int, keyed: bool) -> None:
        self._field, self._keyed, self._chance = field, keyed, random.Random(f"{seed} attacker")
        self._overheard: dict[str, deque[Any]] = defaultdict(lambda: deque(maxlen=16))  # values, by a field's name
        self.sent = 0

    def strike(self) -> None:
        chance, field = self._chance, self._field
        sender, real = chance.choice(field.air)
        target = chance.randrange(NODES)
        source = field.source(sender) if chance.random() < 0.7 else GUESSED.source
        datagram = None
        while datagram is None:
            with contextlib.suppress(ValueError):  # too large, or out of bounds: the damaged ones stand for those
                datagram = self._datagram(real, sender, target)
        if self._keyed and datagram == real:
            source = GUESSED.source if target not in field.hears[sender] else source  # else it is a longer antenna
        self.sent += 1
        field.brokers[target].datagram_received(datagram, None, source)

    def _datagram(self, real: bytes, sender: int, target: int) -> bytes:
        chance, how = self._chance, self._chance.random()
        if how < 0.1:
            return real
        if how < 0.2:
            at = chance.randrange(len(real))
            return real[:at] + chance.randbytes(chance.randrange(3)) + real[at + 1 :]
        life, counter, messages = wire.decode(real, self._keyed)
        for message in messages:
            self._learn(message)
        if how < 0.45:
            message = self._changed(chance.choice(messages))
        elif how < 0.6:
            message = self._made(chance.choice([one for one in TYPES if one.scope == "hop"]))
        else:
            message = self._in_channel(self._made(chance.choice(INSIDE)), sender, target)
        if chance.random() < 0.1:
            life = Peer(self._number("node", 32), max(self._number("epoch", 32), 1))
        counter = min(counter + chance.choice((1, 2, 8, 64, chance.randrange(2000))), 2**32 - 1)
        return wire.encode(life, counter, [message], GUESSED if self._keyed else None)

    def _in_channel(self, message: wire.Message, sender: int, target: int) -> wire.Message:
        """As the next message of a tree link. Listening would tell the position; asking the broker is quicker."""
        broker = self._field.brokers[target]
        link = next((link for link in broker.routing.links if link.far_end(target) == sender), None)
        if link is None or self._chance.random() < 0.2:
            return wire.Relay(self._number("request", 32), message)
        return wire.Data(((target, link.nonce, broker.links.received_position(link)),), message)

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
        return chance.randrange(NODES + 1) if how < 0.85 else chance.choice((2**bits - 1, chance.getrandbits(bits)))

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
            return self._made(chance.choice(INSIDE))
        if kind.kind == "bytes":
            return chance.randbytes(min(kind.bound, chance.choice((0, 1, 8, 16, self._field.config.optimize_filter))))
        return chance.choice(
            {
                "f64": (0.0, 1.0, -1.0, 1e308, -1e308, 5e-324, self._field.time),
                "bool": (False, True),
                "text": ("", "busy", "timeout", "link_lost", "no_path", "gone", "\x1b[2J"),
                "filter": FILTERS,
                "attributes": ({}, {"x": -1}, {"x": 0.25}, {"x": "a", "y": b"\0"}),
            }[kind.kind]
        )


class Round(NamedTuple):
    seed: int
    keyed: bool
    chosen: dict[str, Any]
    datagrams: int
    whole: bool  # HEALING after the attack
    untouched: bool | None  # with a key: all records equal those of the same round without the attacker
    kept: int  # bytes by which the process has grown since before the attack


def play(seed: int, keyed: bool, seconds: float) -> Round:
    """One round with an attack of so many seconds. Whatever a node raises comes through."""
    field = Field(seed, keyed)
    attacker = Attacker(field, seed, keyed)
    field.work(CALM)
    before = memory.in_use()

    def strike(left: int) -> None:
        attacker.strike()
        if left > 1:
            field.at(field.time + 1 / RATE, lambda: strike(left - 1))

    field.at(field.time, lambda: strike(round(seconds * RATE)))
    field.work(seconds + HEALING)
    whole, untouched = field.is_whole(), None
    if keyed:
        untouched = field.history() == _without_attacker(seed, seconds)
    field.records.clear()
    field.decode.cache_clear()
    return Round(seed, keyed, field.chosen, attacker.sent, whole, untouched, memory.in_use() - before)


def _without_attacker(seed: int, seconds: float) -> list[dict[str, Any]]:
    field = Field(seed, keyed=True)
    field.work(CALM + seconds + HEALING)
    field.is_whole()
    return field.history()
