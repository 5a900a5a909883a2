"""Which retained values cross the bridge."""

import pytest

from roamcast.node.mqtt.connection import Message
from roamcast.node.mqtt.retained import RetainedValues

FROM_MESH = Message("a", b"same", True, "2.1.1")


@pytest.mark.parametrize(
    ("payload", "event", "flag", "published"),
    [
        (b"same", None, "", True),
        (b"same", None, "stored", False),
        (b"same", None, "late", False),
        (b"same", "2.1.1", "", False),
        (b"same", "3.1.1", "late", True),
        (b"other", None, "stored", True),
        (b"other", None, "own", False),
        (b"other", "3.1.1", "own", True),
    ],
)
def test_the_mesh_wins_unless_it_repeats_the_brokers_value_or_an_older_one(payload, event, flag, published):
    values = RetainedValues()
    values.update(Message("a", payload, True, event))
    flags = {name: name == flag for name in ("own", "stored", "late")}
    assert [values.accept(FROM_MESH, **flags) for _ in range(2)] == [published, False]


@pytest.mark.parametrize(
    ("payload", "own", "missing"), [(b"same", True, False), (b"new", True, True), (b"new", False, False)]
)
def test_a_stored_message_is_missing_only_if_the_mesh_has_an_older_one_from_this_broker(payload, own, missing):
    values = RetainedValues()
    stored = Message("a", payload, True)
    values.update(stored)
    values.offer(stored)
    values.accept(FROM_MESH, own, stored=False, late=True)
    assert values.take_missing() == [stored] * missing
    assert values.take_missing() == []
