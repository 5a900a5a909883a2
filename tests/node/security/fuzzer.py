"""A schema-aware fuzzer for whole networks. benchmarks/security/bench_fuzzing.py runs many rounds of it.

The fuzzer replays and corrupts captured datagrams, mutates single fields, and generates messages of every type from
values that it has overheard. Link messages go into an open channel at the expected sequence number.

Forged headers soon cut a host off, after which little input reaches the protocols. So a fuzzer that can authenticate
spends most of a round as a compromised host, with the right address, epoch and packet counter.
"""

import random
from collections import defaultdict, deque
from collections.abc import Sequence
from contextlib import suppress
from functools import lru_cache
from typing import Any, NamedTuple

from roamcast.node import schema, wire
from roamcast.node.config import NodeConfig
from roamcast.node.filters import parse
from roamcast.node.schema import config
from roamcast.node.types import Peer
from tests.node.security.network import (
    ATTACKER_ADDRESS,
    GROUP_KEY,
    MAX_U32,
    RECOVERY_TIME,
    SECRET,
    WARM_UP,
    WRONG_KEY,
    Attacker,
    Frame,
    Network,
)
from tests.node.support import memory

ROLES = ("no key", "outsider", "key holder")
BROKERS = 5
DEVICES = 2
COMPROMISED_SHARE = 0.7  # of a round
BURST = 5  # datagrams at one instant
DWELL_TIME = 8.0  # s that a device stays in range of one broker
MAX_GROWTH = 32e6  # bytes of memory growth allowed per round, over all hosts
TIMERS = {"lease": 4.0, "refresh": 1.0, "hop_delay_max": 0.05, "diameter": BROKERS, "optimize_interval": 2.0}
TIMERS["flood_probability"] = TIMERS["link_fraction"] = 1.0  # every event must arrive
TIMERS["tree"] = "maodv"  # so that any other tree appears in the reported settings
DEFAULTS = config.defaults() | config.implied_defaults(TIMERS)
# Settings that make another one valid.
COMPANIONS = ({}, {"strategy": "colored"}, {"strategy": "flood"}, {"strategy": "leased"}, {"tree": "none"})
FILTERS = [parse(text) for text in ("*", "x = 1", "x < 2", "x >= 0", 'x = "a"', "x in [2, 3]", "x != 2 and y > 1e300")]
VALUES = {
    "bool": (False, True),
    "text": ("", "busy", "timeout", "link_lost", "no_path", "gone", "accept", "up", "\x1b[2J"),
    "filter": FILTERS,
    "attributes": ({}, {"x": -1}, {"x": 0.25}, {"x": "a", "y": b"\0"}),
}
SCHEMAS = schema.messages()
_INNER = [message for message in SCHEMAS.values() if message.inside]
_ENVELOPES = [message for message in _INNER if any(field.type.contains("message") for field in message.fields)]
MESSAGE_GROUPS = {
    "hop": [message for message in SCHEMAS.values() if message.scope == "hop"],
    "envelope": _ENVELOPES,
    "inner": [message for message in _INNER if message not in _ENVELOPES],
}


def setting_choices() -> list[tuple[str, Any]]:
    """Return every (name, value) of the node's enumerated and boolean settings."""
    return [
        (name, value)
        for name, key in config.keys().items()
        if name != "preset"  # it only sets other keys
        for value in ((False, True) if type(key.default) is bool else key.choices)
    ]


def random_settings(seed: int, keyed: bool) -> dict[str, Any]:
    """Return a valid combination of settings, without those at their default."""
    chosen: dict[str, Any] = {"secret": SECRET} if keyed else {"signatures": False, "encryption": False}
    for name, value in random.Random(seed).sample(setting_choices(), 14):
        for more in (companion | {name: value} for companion in COMPANIONS):
            if not chosen.keys() & more.keys() and not any(NodeConfig(**TIMERS | chosen | more).conflicts()):
                chosen |= more
                break
    return {name: value for name, value in chosen.items() if value != DEFAULTS[name]}


def ring(seed: int, settings: dict[str, Any], roam_until: float) -> Network:
    """Return a ring of brokers with one chord. If the settings allow devices, these roam until the given time (s)."""
    devices = 0 if settings.keys() & {"tree", "advertisements"} else DEVICES
    network = Network(BROKERS, devices, seed, **TIMERS | settings)
    network.link(BROKERS - 1, 0, 2)

    def move_devices() -> None:
        for device in network.devices:
            network.unlink(device, *network.hears[device])
            network.link(device, (2 * device + round(network.time / DWELL_TIME)) % BROKERS)
        if network.time + DWELL_TIME < roam_until:
            network.at(network.time + DWELL_TIME, move_devices)

    move_devices()
    return network


class FastRandom(random.Random):
    """Draws with one call each. The standard methods take a third of a round's time."""

    def randrange(self, stop: int) -> int:
        return int(self.random() * stop)

    def choice(self, options: Sequence[Any]) -> Any:
        return options[int(self.random() * len(options))]


class Fuzzer(Attacker):
    def __init__(self, network: Network, seed: int, role: str) -> None:
        super().__init__(network, WRONG_KEY if role == "outsider" else GROUP_KEY)
        self._compromised = False
        self._rng = FastRandom(f"{seed} fuzzer")
        self._numbers: dict[str, deque[int]] = defaultdict(lambda: deque(maxlen=16))  # overheard, by field name
        self._recent: dict[str, deque[wire.Message]] = defaultdict(lambda: deque(maxlen=32))  # generated, by group
        self._decode = lru_cache(512)(self._decode_and_learn)

    def start(self, datagrams: int, rate: float) -> None:
        """Send this many datagrams in total, at `rate` per second, while the network runs."""
        self._compromised = self.key is not WRONG_KEY and self.sent < COMPROMISED_SHARE * datagrams
        for _ in range(BURST):
            self._send_one()
        if self.sent < datagrams:
            self.network.at(self.network.time + BURST / rate, lambda: self.start(datagrams, rate))

    def _send_one(self) -> None:
        rng = self._rng
        network = self.network
        frame = rng.choice(network.capture)
        receiver = rng.choice(sorted(frame.receivers) if frame.receivers and rng.random() < 0.8 else network.hosts)
        source = network.source(frame.sender) if self._compromised or rng.random() < 0.7 else ATTACKER_ADDRESS
        datagram = None
        while datagram is None:
            with suppress(ValueError):  # not encodable; the corrupted datagrams cover such input
                datagram = self._datagram(frame, receiver, source)
        if self.key is WRONG_KEY and datagram == frame.datagram and receiver not in frame.receivers:
            source = ATTACKER_ADDRESS  # a wormhole is outside the threat model
        self.inject(receiver, datagram, source)

    def _datagram(self, frame: Frame, receiver: int, source: bytes) -> bytes:
        rng = self._rng
        draw = self._rng.uniform(0.2 if self._compromised else 0.0, 1.0)
        if draw < 0.1:
            return frame.datagram
        if draw < 0.2:
            offset = rng.randrange(len(frame.datagram))
            return frame.datagram[:offset] + rng.randbytes(rng.randrange(3)) + frame.datagram[offset + 1 :]
        sender, _, messages = self._decode(frame.datagram)
        if draw < 0.45:
            message = self._mutate(rng.choice(messages))
        elif draw < 0.6:
            message = self._pick("hop")
        else:
            message = self._wrap(self._pick("envelope" if draw < 0.7 else "inner"), frame.sender, receiver)
        if self._compromised:
            endpoint = self.network.brokers[frame.sender].endpoint
            endpoint.counter += 1
            return self.encode(sender, endpoint.counter, message, source, receiver)
        if rng.random() < 0.1:
            sender = Peer(self._number("node", 32), max(self._number("epoch", 32), 1))
        self.counters[frame.sender] += rng.choice((1, 1, 2, 8, 64))
        return self.encode(sender, min(self.counters[frame.sender], MAX_U32), message, source, receiver)

    def _decode_and_learn(self, datagram: bytes) -> wire.Datagram:
        decoded = self.network.read(datagram)
        for message in decoded.messages:
            self._learn(message)
        return decoded

    def _learn(self, message: wire.Message) -> None:
        for name, value in zip(message._fields, message, strict=True):
            if isinstance(value, wire.Message):
                self._learn(value)
            elif type(value) is int:
                self._numbers[name].append(value)

    def _pick(self, group: str) -> wire.Message:
        """Return a new message, or half of the time a recent one, which then also arrives over other links."""
        recent = self._recent[group]
        if recent and self._rng.random() < 0.5:
            return self._rng.choice(recent)
        recent.append(self._generate(self._rng.choice(MESSAGE_GROUPS[group])))
        return recent[-1]

    def _wrap(self, message: wire.Message, sender: int, receiver: int) -> wire.Message:
        if (sender, receiver) not in self.links or self._rng.random() < 0.2:
            return wire.Relay(self._number("request", 32), message)
        return wire.Data(self.next_segment(sender, receiver), message)

    def _mutate(self, message: wire.Message) -> wire.Message:
        fields = SCHEMAS[message.name].fields
        if not fields:
            return message
        field = self._rng.choice(fields)
        old = getattr(message, field.name)
        new = self._mutate(old) if isinstance(old, wire.Message) else self._value(field.type, field.name)
        return message._replace(**{field.name: new})

    def _generate(self, message: schema.MessageSchema) -> wire.Message:
        return wire.CLASSES[message.name](*(self._value(field.type, field.name) for field in message.fields))

    def _number(self, name: str, bits: int) -> int:
        rng = self._rng
        draw = self._rng.random()
        if draw < 0.4 and self._numbers[name]:
            return rng.choice(self._numbers[name]) % 2**bits
        return rng.randrange(BROKERS + DEVICES + 1) if draw < 0.85 else rng.choice((2**bits - 1, rng.getrandbits(bits)))

    def _value(self, field_type: schema.Type, name: str) -> Any:
        rng = self._rng
        kind = field_type.kind
        items = field_type.items
        bound = field_type.bound
        if kind in schema.UNSIGNED:
            return max(self._number(name, schema.UNSIGNED[kind]), int(kind == "epoch"))
        if kind == "list" and items[0].kind == "node" and rng.random() < 0.7:  # a plausible route
            return tuple(rng.sample(range(BROKERS), 1 + rng.randrange(min(BROKERS, bound))))
        if kind == "list":
            return tuple(self._value(items[0], name) for _ in range(rng.randrange(min(bound, 4) + 1)))
        if kind == "tuple":
            return tuple(self._value(item, name) for item in items)
        if kind == "optional":
            return None if rng.random() < 0.3 else self._value(items[0], name)
        if kind == "message":
            if name in ("event", "events") and rng.random() < 0.8:
                return self._generate(SCHEMAS["EVENT"])
            return self._generate(rng.choice(MESSAGE_GROUPS["envelope" if rng.random() < 0.15 else "inner"]))
        if kind == "bytes":
            return rng.randbytes(min(bound, rng.choice((0, 1, 8, 16, self.network.config.optimize_filter))))
        if kind == "f64":
            return rng.choice((0.0, 1.0, -1.0, 1e308, -1e308, 5e-324, self.network.time))
        return rng.choice(VALUES[kind])


class Result(NamedTuple):
    datagrams: int
    accepted: int  # passed the checks of header, MAC, address and packet counter
    growth: int  # bytes of memory growth, at the end of the attack or of the recovery
    violations: list[str]  # of the threat model


def run_round(seed: int, role: str, datagrams: int, seconds: float) -> Result:
    """Fuzz a network with random settings for `seconds` of virtual time. A node's exception propagates."""
    settings = random_settings(seed, keyed=role != "no key")
    # The devices stop early, so that a handoff in progress does not count as damage.
    roam_until = WARM_UP + seconds + RECOVERY_TIME - 2 * DWELL_TIME
    network = ring(seed, settings, roam_until)
    fuzzer = Fuzzer(network, seed, role)
    network.run_workload(WARM_UP)
    baseline = memory.in_use()
    growth = 0
    violations = []
    fuzzer.start(datagrams, datagrams / seconds)
    for phase in (seconds, RECOVERY_TIME):
        network.run_workload(phase)
        network.sniffers.clear()
        growth = max(growth, memory.in_use() - baseline)
    if growth > MAX_GROWTH:
        violations.append(f"memory grew by {growth:,} bytes")
    if role == "outsider":
        control = ring(seed, settings, roam_until)
        control.run_workload(WARM_UP + seconds + RECOVERY_TIME)
        if fuzzer.accepted:
            violations.append(f"accepted {fuzzer.accepted} datagrams")
        if control.records.hash.digest() != network.records.hash.digest():
            violations.append("records differ from a run without the attacker")
    if errors := network.delivery_errors():
        violations.append(f"wrong (publisher, subscriber, deliveries) with {settings}: {errors}")
    return Result(fuzzer.sent, fuzzer.accepted, growth, violations)
