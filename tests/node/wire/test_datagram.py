"""Round trips of messages and datagrams, and the errors of encoding and decoding."""

import copy
import pickle
import re
import struct

import cbor2
import pytest
from hypothesis import given
from hypothesis import strategies as st

from roamcast.node import filters as filter_language
from roamcast.node import schema, wire
from roamcast.node.core.link.auth.keys import Key
from roamcast.node.types import LinkId, Peer
from tests.node.support.filter_strategies import filters
from tests.node.support.mac import MAC_CONTEXT, verify_and_decode
from tests.node.support.malformed import REASONS
from tests.node.support.message_strategies import hop_messages, inside_messages, peers

LOCAL = Peer(17, 3)
EVENT = wire.Event(17, 3, 9, 12.5, 0, {"kind": "temp", "on": True, "n": 1, "f": 1.0, "b": b"\x01"}, b"payload")
DATA = wire.Data(((18, 99, 1),), EVENT)
HELLO = wire.Hello(1, 1000, ((18, 1),), 1, 17, 0, False, ((18, 99, 4, bytes(8)),))


COMPILED = not wire.messages.__file__.endswith(".py")
VERSION = schema.header().version


def datagram(*items: object, flags: int = 0, epoch: int = 3, magic: bytes = b"Rc", version: int = VERSION) -> bytes:
    return struct.pack("!2sBBIII", magic, version, flags, 17, epoch, 1) + cbor2.dumps(list(items))


def reason(data: bytes, mac: wire.MacContext | None = None) -> str:
    with pytest.raises(wire.Malformed) as found:
        verify_and_decode(data, mac)
    assert found.value.reason in REASONS
    return found.value.reason


@given(
    peers(),
    st.integers(0, 2**32 - 1),
    st.lists(hop_messages(), min_size=1, max_size=3),
    st.sampled_from([None, MAC_CONTEXT]),
)
def test_datagram_round_trip(sender, counter, messages, mac):
    try:
        data = wire.encode(sender, counter, messages, mac)
    except ValueError as error:
        assert "a datagram has at most" in str(error)
        return
    assert verify_and_decode(data, mac) == (sender, counter, tuple(messages))
    assert len(data) == wire.overhead(mac is not None) + sum(map(wire.encoded_size, messages)) <= wire.MAX_DATAGRAM
    assert wire.encode(sender, counter, verify_and_decode(data, mac).messages, mac) == data


@given(inside_messages())
def test_message_round_trip(message):
    encoded = wire.encode_message(message)
    found = wire.decode_message(encoded)
    assert found == message
    assert type(found) is type(message)
    assert wire.encode_message(found) == encoded


def test_every_message_has_its_class_and_its_names():
    for table in schema.messages().values():
        cls = wire.CLASSES[table.name]
        assert (cls.code, cls.name, cls.family, cls.scope) == (
            table.code,
            table.name,
            table.family,
            table.scope,
        )
        assert cls._fields == tuple(field.name for field in table.fields)
        assert issubclass(cls, wire.Message)
        assert COMPILED or cls.__doc__ == table.doc  # mypyc drops docstrings


def test_messages_have_value_semantics():
    assert wire.Ack(1, 2, 3, 4, 0) == wire.Ack(1, 2, 3, 4, 0)
    assert hash(wire.Ack(1, 2, 3, 4, 0)) == hash(wire.Ack(1, 2, 3, 4, 0))
    assert wire.Sub((), None) != wire.Unsub(())
    assert not wire.Sub((), None) == wire.Unsub(())
    assert wire.Sub((), None) != ((),)
    assert pickle.loads(pickle.dumps(HELLO)) == HELLO == copy.deepcopy(HELLO)
    assert EVENT._replace(hop_count=1).hop_count == 1
    assert EVENT.hop_count == 0
    assert repr(wire.Reset(5)) == "Reset(link_token=5)"
    assert isinstance(HELLO, wire.Message)


def test_decoded_attributes_are_read_only():
    """The simulator decodes a datagram once for all receivers."""
    event = wire.decode(wire.encode(LOCAL, 1, [DATA])).messages[0].message
    with pytest.raises((TypeError, AttributeError)):
        event.attributes["kind"] = "x"
    hello = wire.decode(wire.encode(LOCAL, 1, [HELLO])).messages[0]
    assert hash(hello) == hash(HELLO)
    assert type(hello.heard) is tuple
    assert type(hello.heard[0]) is tuple


def test_value_types_are_preserved():
    found = wire.decode(wire.encode(LOCAL, 1, [DATA])).messages[0].message
    assert {name: type(value) for name, value in found.attributes.items()} == {
        "kind": str,
        "on": bool,
        "n": int,
        "f": float,
        "b": bytes,
    }
    assert list(found.attributes) == list(EVENT.attributes)
    assert type(found.published) is float
    assert type(wire.decode(wire.encode(LOCAL, 1, [HELLO])).messages[0].seeking) is bool


@given(filters())
def test_filter_round_trip(f):
    message = wire.Sub((f,), None)
    assert wire.decode_message(wire.encode_message(message)).filters[0] == f


# ---- the header ------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("data", "expected"),
    [
        (b"", "short"),
        (b"Rc", "short"),
        (datagram()[:15], "short"),
        (datagram()[:16], "cbor"),
        (datagram(), "short"),
        (datagram([5, 1], magic=b"RC"), "magic"),
        (datagram([5, 1], version=VERSION + 1), "version"),
        (datagram([5, 1], version=VERSION - 1), "version"),
        (datagram([5, 1], flags=2), "flags"),
        (datagram([5, 1], flags=253), "flags"),
        (datagram([5, 1], flags=4), "flags"),
        (datagram([5, 1], flags=1 | 2 | 8), "flags"),
        (datagram([5, 1], epoch=0), "epoch"),
        (datagram([5, 1], flags=1), "authenticated"),
        (datagram([5, 1]) + bytes(1200), "oversize"),
    ],
)
def test_invalid_headers_are_refused(data, expected):
    assert reason(data) == expected


def test_authentication():
    signed = wire.encode(LOCAL, 1, [HELLO], MAC_CONTEXT)
    assert verify_and_decode(signed).messages == (HELLO,)
    assert verify_and_decode(wire.encode(LOCAL, 1, [HELLO], MAC_CONTEXT._replace(destination=None))).messages == (
        HELLO,
    )
    assert reason(signed, MAC_CONTEXT._replace(key=Key(11, bytes(32)))) == "forged"
    assert reason(signed, MAC_CONTEXT._replace(key=Key(12, MAC_CONTEXT.key.secret))) == "key"
    assert reason(signed, MAC_CONTEXT._replace(source=b"else")) == "forged"
    for other in (0, 6):
        assert reason(wire.encode(LOCAL, 1, [HELLO], MAC_CONTEXT._replace(destination=other)), MAC_CONTEXT) == "forged"
    assert reason(signed) == "authenticated"
    assert reason(wire.encode(LOCAL, 1, [HELLO]), MAC_CONTEXT) == "unauthenticated"
    assert reason(signed[:23], MAC_CONTEXT) == "short"
    for place in range(len(signed)):
        changed = bytearray(signed)
        changed[place] ^= 0x10
        assert reason(bytes(changed), MAC_CONTEXT) in ("forged", "key", "magic", "version", "flags", "epoch")
    cut = [reason(signed[:size], MAC_CONTEXT) for size in range(len(signed))]
    assert set(cut) == {"short", "forged"}


# ---- the body --------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("items", "expected"),
    [
        ([1], "message"),
        ([[]], "message"),
        ([["x"]], "message"),
        ([[True, 1]], "message"),
        ([[5.0, 1]], "message"),
        ([[-1]], "message"),
        ([[250, 1]], "message"),
        ([[2**70]], "cbor"),
        ([{"a": 1}], "message"),
        ([None], "message"),
        ([[20, []]], "scope"),
        ([[22]], "scope"),
        ([[2, [], [1]]], "scope"),
        ([[2, [], [2, [], [20, []]]]], "scope"),
        ([[5]], "field"),
        ([[5, 1, 2]], "field"),
        ([[5, -1]], "field"),
        ([[5, 2**32]], "field"),
        ([[5, 2**80]], "cbor"),
        ([[5, True]], "field"),
        ([[5, 1.0]], "field"),
        ([[5, "1"]], "field"),
        ([[5, None]], "field"),
        ([[5, [1]]], "field"),
        ([[5, {}]], "field"),
        ([[5, 1], [5, "x"]], "field"),
        ([[2, [], 7]], "message"),
        ([[2, [[1, 2, 3]] * 17, [20, []]]], "field"),
        ([[2, [[1, 2]], [20, []]]], "field"),
        ([[2, [[1, 2, True]], [20, []]]], "field"),
        ([[2, [1], [20, []]]], "field"),
        ([[2, {}, [20, []]]], "field"),
        ([[2, "", [20, []]]], "field"),
        ([[3, [], 1, b""]], "field"),
        ([[3, [], True, ""]], "field"),
        ([[3, [], True, bytes(1101)]], "field"),
        ([[2, [], [20, {}]]], "field"),
        ([[2, [], [20, [[["x", "=", 1.0]]]]]], "field"),
        ([[2, [], [21, [bytes(17)]]]], "field"),
    ],
)
def test_invalid_bodies_are_refused(items, expected):
    assert reason(datagram(*items)) == expected


def event_item(**changes: object) -> list:
    values = {
        "source": 17,
        "epoch": 3,
        "sequence": 9,
        "published": 12.5,
        "hop_count": 0,
        "attributes": {},
        "payload": b"",
    }
    return [22, *(values | changes).values()]


@pytest.mark.parametrize(
    "changes",
    [
        {"epoch": 0},
        {"source": -1},
        {"sequence": 2**32},
        {"hop_count": 256},
        {"hop_count": False},
        {"published": 12},
        {"published": float("nan")},
        {"published": float("inf")},
        {"published": True},
        {"published": "1"},
        {"payload": "text"},
        {"payload": []},
        {"attributes": []},
        {"attributes": None},
        {"attributes": {"": 1}},
        {"attributes": {"x" * 65: 1}},
        {"attributes": {"é" * 33: 1}},
        {"attributes": {"x": None}},
        {"attributes": {"x": []}},
        {"attributes": {"x": {}}},
        {"attributes": {"x": float("nan")}},
        {"attributes": {"x": float("-inf")}},
        {"attributes": {"x": 2**53 + 1}},
        {"attributes": {"x": -(2**53) - 1}},
        {"attributes": {"x": -(2**60)}},
        {"attributes": {"x": 2**63}},
        {"attributes": {"x": "é" * 513}},
        {"attributes": {"x": b"x" * 1025}},
        {"attributes": {f"x{i}": 1 for i in range(129)}},
        {"attributes": {"x": cbor2.undefined}},
        {"attributes": {"x": cbor2.CBORSimpleValue(99)}},
    ],
)
def test_invalid_events_are_refused(changes):
    with pytest.raises(wire.Malformed) as found:
        wire.decode_message(cbor2.dumps(event_item(**changes)))
    assert found.value.reason == "field"


def test_an_event_at_its_bounds():
    changes = {
        "attributes": {"é" * 32: "é" * 512, "i": 2**53, "j": -(2**53), "b": bytes(1024)}
        | {f"x{i}": True for i in range(28)},
        "payload": bytes(32768),
    }
    assert wire.decode_message(cbor2.dumps(event_item(**changes))).attributes["i"] == 2**53


RESET = struct.pack("!2sBBIII", b"Rc", VERSION, 0, 17, 3, 1)


@pytest.mark.parametrize(
    ("body", "expected"),
    [
        ("81820500" + "00", "noncanonical"),  # trailing byte
        ("8182051800", "noncanonical"),  # 0 in two bytes
        ("818205c24105", "cbor"),  # tag 2: a big integer
        ("818205c249010000000000000000", "cbor"),
        ("818205c074323031332d30332d32315432303a30343a30305a", "cbor"),  # tag 0: a date
        ("818205d8236128", "cbor"),  # tag 35: a regular expression
        ("818205d9d9f700", "cbor"),  # tag 55799
        ("8182d81c0500", "cbor"),
        ("81d81c81d81d00", "cbor"),  # shared references, cyclic
        ("9f820500ff", "cbor"),
        ("819f0500ff", "cbor"),  # indefinite lengths
        ("8182057f6161ff", "cbor"),
        ("8182055f4161ff", "cbor"),
        ("a0", "message"),
        ("00", "message"),
        ("f6", "message"),
        ("60", "message"),
        ("80", "short"),
        ("ff", "cbor"),
        ("1c", "cbor"),
        ("fc", "cbor"),
        ("f800", "cbor"),
        ("818205f90000", "noncanonical"),
        ("818205fa00000000", "noncanonical"),
        ("818205f97e00", "field"),
        ("818205a2616100616101", "cbor"),  # duplicate key
        ("818205a10000", "cbor"),  # non-string key
        ("81820561ff", "cbor"),
        ("81820563eda080", "cbor"),  # invalid UTF-8: half a surrogate pair
        ("81" * 8 + "00", "message"),
        ("81" * 9 + "00", "cbor"),
        ("81" * 1100 + "00", "cbor"),  # deeper than allowed
        ("c6" * 1100 + "00", "cbor"),
        ("a16161" * 300 + "00", "cbor"),
        ("9bffffffffffffffff", "cbor"),
        ("9a7fffffff", "cbor"),
        ("9affffffff", "cbor"),
        ("bbffffffffffffffff", "cbor"),
        ("baffffffff00", "cbor"),
        ("5bffffffffffffffff", "cbor"),
        ("5a7fffffff", "cbor"),
        ("7b7fffffffffffffff", "cbor"),
        ("9a00ffffff" * 8, "cbor"),
        ("ba00ffffff61619a00ffffff" * 4, "cbor"),
    ],
)
def test_unsupported_cbor_is_refused(body, expected):
    assert reason(RESET + bytes.fromhex(body)) == expected


def test_canonical_encoding_is_accepted():
    assert wire.decode(RESET + bytes.fromhex("81820500")).messages == (wire.Reset(0),)


# ---- sending ---------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("messages", "error"),
    [
        (list, "at least one message"),
        (lambda: [EVENT], "EVENT does not travel by itself"),
        (lambda: [wire.Data((), HELLO)], "HELLO does not travel inside others"),
        (lambda: [wire.Reset(2**32)], r"RESET.link_token is not an integer from 0 to 4294967295"),
        (lambda: [wire.Missed((True,))], "MISSED.nodes"),
        (lambda: [wire.Reset(-1)], "RESET.link_token"),
        (lambda: [wire.Reset(None)], "RESET.link_token"),
        (lambda: [HELLO._replace(heard=((1, 1),) * 65)], "HELLO.heard is not an array of at most 64 items"),
        (lambda: [HELLO._replace(heard=((1, 0),))], "HELLO.heard is not an integer from 1"),
        (lambda: [HELLO._replace(heard=((1, 1, 1),))], "HELLO.heard is not an array of 2 items"),
        (lambda: [HELLO._replace(heard=5)], "HELLO.heard"),
        (lambda: [HELLO._replace(seeking=1)], "HELLO.seeking is not a bool"),
        (lambda: [wire.Data((), EVENT._replace(published=float("nan")))], "EVENT.published is not a finite double"),
        (lambda: [wire.Data((), EVENT._replace(published="soon"))], "EVENT.published"),
        (
            lambda: [wire.Data((), EVENT._replace(attributes={"x": None}))],
            'EVENT.attributes is invalid: attribute "x": found a value of type NoneType',
        ),
        (lambda: [wire.Data((), EVENT._replace(attributes={"\ud800": 1}))], "EVENT.attributes.*surrogate"),
        (lambda: [wire.Data((), EVENT._replace(attributes=3))], "EVENT.attributes"),
        (lambda: [wire.Data((), wire.Sub(("x = 1",), None))], "SUB.filters is not a Filter"),
        (lambda: [wire.Data((), wire.Unsub((bytes(17),)))], "UNSUB.filters"),
        (lambda: [wire.Data((), 7)], "7 is not a message"),
        (lambda: [(5, 1)], "is not a message"),
        (lambda: [wire.Data((), EVENT._replace(payload=bytes(1200)))], "bytes of DATA; a datagram has at most 1200"),
    ],
)
def test_invalid_messages_are_not_encoded(messages, error):
    with pytest.raises((ValueError, TypeError) if COMPILED else ValueError) as found:  # mypyc checks the types first
        wire.encode(LOCAL, 1, messages())
    assert found.type is TypeError or found.match(error)


def test_lists_named_tuples_and_integer_seconds_can_be_sent():
    link = LinkId(3, 17, 99)
    assert wire.decode(wire.encode(LOCAL, 1, [wire.Data((link, list(link)), EVENT)])).messages == (
        wire.Data(((3, 17, 99),) * 2, EVENT),
    )
    event = wire.decode(wire.encode(LOCAL, 1, [wire.Data((), EVENT._replace(published=3))])).messages[0].message
    assert event.published == 3.0
    assert type(event.published) is float


def test_a_message_too_large_for_fragments():
    huge = EVENT._replace(payload=bytes(262144), attributes={f"{i:064}": "x" * 1024 for i in range(48)})
    with pytest.raises(ValueError, match=r"bytes of EVENT; a message has at most 307200"):
        wire.encode_message(huge)
    with pytest.raises(wire.Malformed) as found:
        wire.decode_message(bytes(307201))
    assert found.value.reason == "oversize"
    with pytest.raises(wire.Malformed) as found:
        wire.decode_message(cbor2.dumps([5, 1]))
    assert found.value.reason == "scope"


def test_the_largest_filter_fits_a_message():
    texts = [chr(97 + i) * 1005 for i in range(4)]
    f = filter_language.Filter(filter_language.Constraint("x", "contains", (text,)) for text in texts)
    assert 4000 < len(f.key) <= 4096
    assert wire.decode_message(wire.encode_message(wire.Snapshot(0, True, (f,)))).filters == (f,)


def test_reasons_are_slugs():
    assert all(re.fullmatch("[a-z]+", one) for one in REASONS)
    assert len(set(REASONS)) == len(REASONS)
    assert str(wire.Malformed("field", "RESET.link_token is wrong")) == "field: RESET.link_token is wrong"


@pytest.mark.parametrize("destination", [None, 0, 5])
def test_a_replaced_mac_is_that_of_the_new_address_and_a_broadcast_stays_one(destination):
    before = MAC_CONTEXT._replace(source=b"before", destination=destination)
    signed = wire.encode(LOCAL, 1, [HELLO], before)
    replaced = wire.replace_mac(signed, MAC_CONTEXT._replace(destination=5 if destination is None else destination))
    assert replaced == wire.encode(LOCAL, 1, [HELLO], MAC_CONTEXT._replace(destination=destination))
    assert wire.is_unicast(signed) == (destination is not None)


def test_the_claimed_sender_is_read_even_from_a_truncated_datagram():
    data = wire.encode(LOCAL, 9, [HELLO])
    assert wire.claimed_sender(data) == wire.claimed_sender(data[:8]) == 17


def test_a_message_fits_exactly_if_its_authenticated_datagram_does():
    size = 300 + wire.MAX_BODY - wire.encoded_size(wire.Data((), EVENT._replace(payload=bytes(300))))
    largest, larger = (wire.Data((), EVENT._replace(payload=bytes(size + more))) for more in (0, 1))
    assert len(wire.encode(LOCAL, 1, [largest], MAC_CONTEXT)) == wire.MAX_DATAGRAM
    assert [wire.fits(one) for one in (largest, larger, wire.Missed((1,) * 17))] == [True, False, False]
