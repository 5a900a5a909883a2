"""Messages that a strategy declares as named tuples."""

from typing import NamedTuple

import cbor2
import pytest
from hypothesis import given
from hypothesis import strategies as st

from roamcast.node import wire
from roamcast.node.core.parts import message_codec
from roamcast.node.filters import parse
from roamcast.node.strategies.strategy import EventId, Filter


class Everything(NamedTuple):
    number: int
    weights: dict[int, float]
    events: list[EventId]
    filters: tuple[Filter, ...]
    pair: tuple[str, bytes]
    flag: bool | None


SAMPLE = Everything(-3, {7: 0.5}, (EventId(1, 2, 3),), (parse('x > 1 and y in ["a", "b"]'),), ("é", b"\0"), None)
SCALARS = st.none() | st.booleans() | st.integers() | st.floats() | st.text(max_size=2) | st.binary(max_size=2)


def test_a_field_may_name_a_type_alias():
    type Route = tuple[int, ...]

    class Request(NamedTuple):
        routes: dict[str, Route]

    assert message_codec.decode(Request, message_codec.encode(Request({"a": [1, 2]}))) == Request({"a": (1, 2)})


def test_a_message_arrives_equal_and_immutable():
    decoded = message_codec.decode(Everything, message_codec.encode(SAMPLE._replace(events=[(1, 2, 3)])))
    assert decoded == SAMPLE
    assert decoded.events[0].sequence == 3
    with pytest.raises(TypeError):
        decoded.weights[1] = 1.0


@pytest.mark.parametrize(
    "change", [{"number": 1.5}, {"weights": {1: float("nan")}}, {"pair": ("a",)}, {"filters": ["x"]}]
)
def test_a_wrong_field_is_an_error_at_the_sender(change):
    with pytest.raises(ValueError, match="Everything: found"):
        message_codec.encode(SAMPLE._replace(**change))


@given(st.integers(0, 5), st.recursive(SCALARS, lambda inner: st.lists(inner, max_size=3), max_leaves=6))
def test_a_receiver_gets_the_declared_types_or_nothing(index, value):
    fields = cbor2.loads(message_codec.encode(SAMPLE))
    fields[index] = value
    if (decoded := message_codec.decode(Everything, cbor2.dumps(fields))) is not None:
        assert type(decoded.number) is int
        assert message_codec.decode(Everything, message_codec.encode(decoded)) == decoded


def test_an_unsupported_type_is_reported():
    with pytest.raises(TypeError, match=r"set\[int\]; use int, float"):
        message_codec.check(NamedTuple("Bad", [("nodes", set[int])]))


class Reading(NamedTuple):
    value: float
    count: int | None
    data: bytes = b""


def test_an_integer_serves_as_a_float_and_an_optional_zero_stays_zero():
    decoded = message_codec.decode(Reading, message_codec.encode(Reading(3, 0)))
    assert (decoded, type(decoded.value)) == ((3.0, 0, b""), float)


def test_a_message_may_exceed_a_datagram_but_not_its_limit():
    long = Reading(0.5, None, bytes(2 * wire.MAX_BODY))
    assert message_codec.decode(Reading, message_codec.encode(long)) == long
    with pytest.raises(wire.TooLong, match="bytes of Reading"):
        message_codec.encode(long._replace(data=bytes(message_codec.MAX_BYTES)))


@pytest.mark.parametrize("cls", [dict, NamedTuple("Either", [("value", int | str)])])
def test_a_message_must_be_a_named_tuple_without_alternatives(cls):
    with pytest.raises(TypeError, match="message"):
        message_codec.check(cls)
