"""The codec agrees with cbor2, and its caches give the same results as encoding and decoding."""

from types import MappingProxyType

import cbor2
import pytest
from hypothesis import given
from hypothesis import strategies as st

from roamcast.node import wire
from roamcast.node.filters import parse
from roamcast.node.schema import canonical
from roamcast.node.types import LinkId, Peer
from tests.node.support.mac import MAC_CONTEXT
from tests.node.support.malformed import REASONS
from tests.node.support.message_strategies import as_cbor, hop_messages, inside_messages

LOCAL = Peer(17, 3)
ATTRIBUTES = {"kind": "temp", "on": True, "n": -300, "f": 1.0, "b": b"\x01"}
EVENT = wire.Event(17, 3, 9, 12.5, 0, MappingProxyType(ATTRIBUTES), b"payload")
BOUNDARIES = [0, 23, 24, 251, 255, 256, 65535, 65536, 2**32 - 1]


def outcome(decode, datagram: bytes, authenticated: bool = False) -> str:
    """Return the reason for rejection, or the result as a string, which tells True from 1 and lists from tuples."""
    try:
        return repr(decode(datagram, authenticated))
    except wire.Malformed as error:
        return error.reason


def send(*messages, mac=None, salt=b"") -> tuple[wire.DecodeCache, bytes]:
    cache = wire.DecodeCache()
    datagram = wire.encode(LOCAL, 1, messages, mac, salt)
    cache.add(datagram, LOCAL, 1, messages)
    return cache, datagram


def check(message: wire.Message) -> str:
    cache, datagram = send(message)
    assert datagram[16:] == cbor2.dumps([as_cbor(message)])
    assert outcome(cache, datagram) == outcome(wire.decode, datagram)
    return outcome(cache, datagram)


@given(hop_messages().filter(wire.fits))
def test_datagram_encoding_matches_cbor2(message):
    check(message)


@given(inside_messages())
def test_message_encoding_matches_cbor2(message):
    assert wire.encode_message(message) == wire.encode_message(message) == cbor2.dumps(as_cbor(message))


@pytest.mark.expensive
def test_every_byte_changed_to_every_value():
    for messages in (
        [wire.Data(((18, 99, 1),), EVENT), wire.Ack(18, 99, 5, 2**64 - 1, 0)],
        [wire.Hello(1, 1000, ((18, 1), (19, 2**20)), 2, 17, 0, False, ((18, 99, 4, bytes(8)),))],
        [wire.Data((), wire.Sub((parse("x > 30"),), None))],
    ):
        cache, datagram = send(*messages)
        for place in range(16, len(datagram)):
            assert outcome(cache, datagram[:place]) == "cbor"
            for byte in range(256):
                changed = datagram[:place] + bytes([byte]) + datagram[place + 1 :]
                if outcome(cache, changed) not in REASONS:
                    assert cbor2.dumps(as_cbor(cache(changed, False).messages)) == changed[16:]


@pytest.mark.parametrize("length", [0, 1, 23, 24, 255, 256, 500])
def test_length_boundaries(length):
    event = EVENT._replace(attributes=MappingProxyType({"t": "x" * length, "b": bytes(length)}))
    for message in event, wire.Unsub((b"1",) * min(length, 256)):
        assert repr(message) in check(wire.Data((), message))


@pytest.mark.parametrize("number", [*BOUNDARIES, 2**32, 2**53])
def test_integer_boundaries(number):
    event = EVENT._replace(attributes=MappingProxyType({"n": number, "m": -number}))
    for message in wire.Ack(0, 1, 2, number, 0), wire.Data((), event):
        assert repr(message) in check(message)


@pytest.mark.parametrize(("message", "envelopes"), [(EVENT, 4), (wire.Sub((parse("x = 1"),), None), 2)])
def test_nesting_is_limited(message, envelopes):
    for count in range(7):
        assert (check(wire.Data((), message)) == "cbor") == (count > envelopes)
        message = wire.Routed((1, 2), message)


def test_receivers_share_the_senders_message():
    cache, datagram = send(message := wire.Data(((18, 99, 1),), wire.Late(5, EVENT)))
    assert cache(bytes(bytearray(datagram)), False).messages[0] is message


def test_values_that_decoding_changes_or_rejects_are_not_shared():
    assert "LinkId" not in check(wire.Data((LinkId(3, 17, 99),), EVENT))
    assert check(wire.Data((), wire.Rec((1, 2, 3), (parse("*"),) * 1000, ()))) == "field"
    assert "published=3.0" in outcome(*send(wire.Data((), EVENT._replace(published=3))))


def test_mutable_values_are_not_shared():
    attributes = {"x": 1}
    cache, datagram = send(wire.Data((), EVENT._replace(attributes=attributes)))
    attributes["x"] = 2
    assert cache(datagram, False).messages[0].message.attributes == {"x": 1}


def test_the_cache_checks_for_a_mac():
    assert outcome(*send(wire.Reset(1)), True) == "unauthenticated"
    assert outcome(*send(wire.Reset(1), mac=MAC_CONTEXT), False) == "authenticated"


def test_the_cache_does_not_decrypt():
    pytest.importorskip("cryptography")
    assert outcome(*send(wire.Reset(1), mac=MAC_CONTEXT, salt=bytes(8)), True) == "encrypted"


@given(*[st.sampled_from(BOUNDARIES[1:])] * 3, st.sampled_from([0, 22, 23, 24, 254, 255]), st.binary(max_size=2))
def test_forwarding_patches_the_hop_count(source, epoch, sequence, hops, options):
    event = EVENT._replace(source=source, epoch=epoch, sequence=sequence, hop_count=hops, options=options)
    onward = wire.forwarded(wire.decode_message(wire.encode_message(event)))
    assert onward == event._replace(hop_count=min(hops + 1, 255))
    assert bool(onward.encoded) == (hops < 23)
    assert wire.encode_message(onward) == cbor2.dumps(as_cbor(onward))


def test_the_size_of_an_event_counts_its_payload_names_and_strings_in_bytes():
    assert wire.event_bytes({"é": "üü", "raw": b"12345", "n": 10**9}, bytes(100)) == 100 + (2 + 4) + (3 + 5) + 1


def test_an_event_may_reach_its_limit_but_a_receiver_refuses_a_larger_one():
    attributes = {f"{number:02}": bytes(998) for number in range(30)}
    largest = EVENT._replace(attributes=attributes, payload=bytes(wire.MAX_EVENT - 30_000))
    assert wire.decode_message(wire.encode_message(largest)) == largest
    with pytest.raises(wire.Malformed, match="oversize"):
        wire.decode_message(wire.encode_message(largest._replace(payload=largest.payload + b"x")))


@pytest.mark.parametrize("text", ["*", "a exists", "a in [1, 2, 3] and b > 2.5"])
def test_senders_price_a_filter_as_the_decoder_does(text):
    assert wire.filter_steps(parse(text)) == canonical.steps(parse(text).key, 1000)


def test_a_message_with_filters_has_a_lower_limit():
    long = parse(" and ".join(f"{name} = '{'x' * 1000}'" for name in "abcd"))
    assert wire.encode_message(wire.Sub((long,) * 16, None))
    with pytest.raises(wire.TooLong, match="at most 65536"):
        wire.encode_message(wire.Sub((long,) * 17, None))
    with pytest.raises(wire.Malformed, match="65536 bytes"):
        wire.decode_message(cbor2.dumps(as_cbor(wire.Sub((long,) * 17, None))))


def test_forwarding_changes_only_the_hop_count_of_either_kind_of_event():
    event = EVENT._replace(hop_count=4, signature=b"s", options=b"o", silences=b"q")
    for one in (event, wire.TaggedEvent(*event[:7], ((b"1", 3),), (9,), *event[7:])):
        assert wire.forwarded(one) == one._replace(hop_count=5)
