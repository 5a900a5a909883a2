"""Every type of message inside every envelope, and inside two. Random messages seldom hit one of these pairs."""

from collections.abc import Callable, Iterator
from contextlib import suppress

import pytest

from roamcast.node import schema, wire
from roamcast.node.filters import parse
from roamcast.node.types import LinkId
from tests.node.support.intruder import Intruder
from tests.node.support.radio_world import RadioWorld

ATTACKER = 9
SAMPLES = {"bool": True, "text": "busy", "bytes": b"\0", "f64": 1.0, "attributes": {"x": 1}, "filter": parse("x = 1")}
TYPES = [table for table in schema.messages().values() if table.inside]
ENVELOPES = [table for table in TYPES if any(field.type.contains("message") for field in table.fields)]
CONFIGS = [
    {},
    {"forwarding": "simple", "make_before_break": "on"},
    {"reconcile": "path", "recovery": "combined"},
    {"strategy": "wrapped", "advertisements": "on"},
    {"tree": "colored", "strategy": "colored", "diameter": 3, "lease": 600.0},
]


def sample_message(table: schema.MessageSchema, inner: wire.Message | None = None) -> wire.Message:
    """Each number is 1, and each list has one item."""

    def value(kind: schema.Type) -> object:
        if kind.kind in ("list", "tuple"):
            return tuple(map(value, kind.items))
        if kind.kind == "optional":
            return value(kind.items[0])
        return inner if kind.kind == "message" else SAMPLES.get(kind.kind, 1)

    return wire.CLASSES[table.name](*(value(field.type) for field in table.fields))


def nested(twice: bool) -> Iterator[bytes]:
    """Encode the nested messages, skipping those that exceed the wire's depth limit."""
    plain = [sample_message(table) for table in TYPES if table not in ENVELOPES]
    once = [sample_message(table, inner) for table in ENVELOPES for inner in plain]
    for message in plain + once + [sample_message(table, inner) for table in ENVELOPES for inner in once if twice]:
        with suppress(wire.Malformed):
            wire.decode_message(encoded := wire.encode_message(message))
            yield encoded


def survives(intruder: Intruder, link: LinkId, alive: Callable[[], object], twice: bool) -> bool:
    """Return whether the broker survives all the messages on this link."""
    for sequence, encoded in enumerate(nested(twice)):
        alive()
        intruder.acknowledge(link)
        intruder.say(ATTACKER, wire.ChannelFragment(((0, link.link_token, sequence),), True, encoded))
        intruder.world.run(0.07)
    return intruder.broker.links.received_position(link) == sequence + 1


@pytest.mark.parametrize("config", CONFIGS, ids=lambda config: " ".join(map(str, config.values())) or "default")
@pytest.mark.expensive
def test_no_message_in_any_envelope_crashes_a_broker(config):
    """A MOVE_IN inside FOR_TABLE once crashed any broker, because its field `filters` is a number."""
    intruder = Intruder(RadioWorld(1, **config), 0)
    intruder.meet(ATTACKER)
    assert survives(intruder, intruder.join(ATTACKER), lambda: intruder.beacon(ATTACKER), twice=not config)


def test_no_message_from_a_device_crashes_a_broker():
    intruder = Intruder(RadioWorld(1), 0)
    assert survives(intruder, intruder.attach(ATTACKER, 1), lambda: intruder.say(ATTACKER, wire.Alive(1)), twice=False)
