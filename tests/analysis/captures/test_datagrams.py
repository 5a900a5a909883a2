"""The schema-driven datagram decoder, against the node's codec."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from roamcast.analysis.captures import datagrams, headers
from roamcast.analysis.captures.packet import Packet
from roamcast.node import schema, wire
from roamcast.node.core.link import traffic
from roamcast.node.schema import encryption
from roamcast.node.types import Peer
from tests.analysis.support import captures as build
from tests.node.support.mac import MAC_CONTEXT

BEATS = [build.hello(host, count, heard=(1 - host,)) for count in range(1, 6) for host in (0, 1)]


@given(st.binary(max_size=300))
def test_random_bytes_raise_only_malformed(data):
    for payload in (data, schema.header().magic + data, BEATS[0][:19] + data):
        try:
            datagrams.decode_datagram(payload)
        except datagrams.Malformed as error:
            assert ":" in str(error)
    for link in headers.LINK_NAMES:
        headers.decode_headers(link, len(data), data)


@given(st.data())
def test_datagrams_are_read_as_the_node_reads_them(data):
    payload = bytearray(data.draw(st.sampled_from(BEATS)))
    for _ in range(data.draw(st.integers(0, 3))):
        payload[data.draw(st.integers(0, len(payload) - 1))] ^= 1 << data.draw(st.integers(0, 7))
    try:
        expected = wire.decode(bytes(payload))
    except wire.Malformed:
        return
    actual = datagrams.decode_datagram(bytes(payload))
    assert actual is not None
    assert (actual.sender, actual.counter) == (expected.sender.node, expected.counter)
    assert [item.type for item in actual.messages] == [type(item).name for item in expected.messages]
    assert sum(item.bytes for item in actual.messages) == len(payload)


def test_envelopes_addressees_and_events():
    event = build.message(
        "EVENT", source=3, epoch=2, sequence=9, published=1.5, hop_count=1, attributes={"a": 1}, payload=b"x"
    )
    data = build.message("DATA", recipients=[[4, 77, 5], [6, 78, 8]], message=event)
    (item,) = datagrams.decode_datagram(build.datagram(3, 1, data)).messages
    assert (item.type, item.envelope, item.event) == ("EVENT", "DATA", "3.2.9")
    assert item.to == [(4, 77, 5), (6, 78, 8)]
    assert '"payload":"78"' in item.fields


@pytest.mark.parametrize(
    "table",
    [item for item in schema.messages().values() if "message" in (field.name for field in item.fields)],
    ids=lambda table: table.name,
)
def test_frames_and_records_agree_on_what_is_an_envelope(table):
    outer = build.message(table.name, message=build.message("UNSUB"))
    [actual] = datagrams.decode_datagram(build.datagram(1, 1, outer)).messages
    assert actual.type == ("UNSUB" if wire.CLASSES[table.name] in traffic._ENVELOPES else table.name)


@pytest.mark.parametrize("to", [None, 5])
def test_a_keyed_datagram_is_read(to):
    context = MAC_CONTEXT._replace(destination=to)
    payload = wire.encode(Peer(17, 3), 12, [wire.Challenge(bytes(8)), wire.Reply(b"n" * 8)], context)
    actual = datagrams.decode_datagram(payload)
    assert actual[:4] == (17, 3, 12, True)
    assert [item.type for item in actual.messages] == ["CHALLENGE", "REPLY"]
    assert sum(item.bytes for item in actual.messages) == len(payload)


def test_another_wire_version_is_malformed():
    recorded = bytes.fromhex("5263060000000008000000010000000c818504011a78b8b5370200")
    with pytest.raises(datagrams.Malformed, match="version: 6"):
        datagrams.decode_datagram(recorded)


def test_a_strategys_message_has_the_same_type_as_in_the_records():
    payload = wire.encode(Peer(1, 1), 1, [wire.Relay(1, wire.Routed((1, 2), wire.StrategyControl("Ping", b"\x80")))])
    assert [message.type for message in datagrams.decode_datagram(payload).messages] == ["STRATEGY_CONTROL:Ping"]


@pytest.mark.parametrize(
    ("flags", "overhead", "tag"),
    [(0, 0, 0), (1, 0, build.HEADER.tag_bytes), (1 | encryption.FLAG, encryption.OVERHEAD, build.HEADER.tag_bytes)],
    ids=["plain", "authenticated", "encrypted"],
)
def test_the_original_size_of_a_cut_datagram_must_be_possible(flags, overhead, tag):
    header = build.patched(BEATS[0], 3, bytes([flags]))[: datagrams.HEADER_BYTES]
    smallest = len(header) + 1 + tag + overhead
    largest = build.HEADER.max_datagram + overhead
    for size in (smallest, largest):
        assert datagrams.decode_datagram(header, size=size).messages == [("TRUNCATED", None, size, [], None, None)]
    for size, error in ((len(header), "short: a datagram of"), (smallest - 1, "short"), (largest + 1, "oversize")):
        with pytest.raises(datagrams.Malformed, match=error):
            datagrams.decode_datagram(header, size=size)


def test_a_partial_header_is_malformed_unless_the_capture_has_cut_it():
    assert datagrams.decode_datagram(BEATS[0][:5], size=len(BEATS[0])) is None
    with pytest.raises(datagrams.Malformed, match="short: a datagram of 5 bytes"):
        datagrams.decode_datagram(BEATS[0][:5])


def test_fields_can_be_limited_to_some_types():
    payload = build.datagram(1, 1, build.message("BEAT"), build.message("RESET", link_token=9))
    messages = datagrams.decode_datagram(payload, with_fields=frozenset({"RESET"})).messages
    assert [item.fields for item in messages] == [None, '{"link_token":9}']


def with_field(message: list, name: str, value: object) -> list:
    [spec] = [spec for spec in schema.messages().values() if spec.code == message[0]]
    index = 1 + [field.name for field in spec.fields].index(name)
    return [*message[:index], value, *message[index + 1 :]]


EVENT = build.event_message(1)
RESET = build.message("RESET", link_token=9)


@pytest.mark.parametrize(
    ("payload", "error"),
    [
        (build.datagram(1, 1, RESET, epoch=0), "epoch: 0"),
        (build.patched(build.datagram(1, 1, RESET), 3, bytes([encryption.FLAG])), "flags: 0x4"),
        (build.datagram(1, 1), "message: none in the datagram"),
        (build.datagram(1, 1, [250]), "message: not in the schema"),
        (build.datagram(1, 1, RESET[:1]), "message: RESET has 1 fields, found 0"),
        (build.datagram(1, 1, [*RESET, 1]), "message: RESET has 1 fields, found 2"),
        (build.datagram(1, 1, RESET)[:-1] + b"\x18\x09", "noncanonical"),
        (build.datagram(1, 1, with_field(EVENT, "epoch", 0)), "field: EVENT.epoch"),
        (build.datagram(1, 1, with_field(EVENT, "hop_count", 256)), "field: EVENT.hop_count"),
        (build.datagram(1, 1, with_field(EVENT, "source", True)), "field: EVENT.source"),
        (build.datagram(1, 1, with_field(EVENT, "published", 1)), "field: EVENT.published"),
        (build.datagram(1, 1, with_field(EVENT, "attributes", {"a": []})), "field: EVENT.attributes"),
        (build.datagram(1, 1, build.message("REPLY", nonce=bytes(99))), "field: REPLY.nonce"),
        (build.datagram(1, 1, build.message("DATA", recipients=[[4, 7]], message=EVENT)), "field: DATA.recipients"),
        (build.datagram(1, 1, build.message("DATA", recipients=[[4, 7, 1]], message=[250])), "message: not in"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_what_a_node_refuses_is_malformed_with_its_reason(payload, error):
    with pytest.raises(wire.Malformed):
        wire.decode(payload)
    with pytest.raises(datagrams.Malformed, match=error):
        datagrams.decode_datagram(payload)


def test_the_first_message_counts_the_header_and_an_acknowledgement_names_its_channel():
    payload = build.datagram(1, 1, build.message("ACK", recipient=5, link_token=77, sack=0), RESET)
    messages = datagrams.decode_datagram(payload).messages
    assert [(item.bytes, item.to) for item in messages] == [(len(payload) - 3, [(5, 77, None)]), (3, [])]


def test_any_of_the_given_keys_opens_an_encrypted_frame():
    plain, key = build.datagram(1, 1, RESET), bytes(32)
    header = build.patched(plain, 3, bytes([1 | encryption.FLAG]))[: datagrams.HEADER_BYTES]
    payload = header + encryption.encrypt(key, header, bytes(8), plain[len(header) :]) + bytes(build.HEADER.tag_bytes)
    assert list(map(datagrams.is_encrypted, (payload, build.patched(plain, 3, b"\1"), b"text"))) == [True, False, False]
    frame = build.ethernet(1, payload)
    packet = Packet(0, len(frame), 0, headers.ETHERNET, len(frame), frame)
    for secrets, name in (((b"other",), "ENCRYPTED"), ((b"other", key), "RESET")):
        [batch] = build.decode_frames([packet], "a", secrets=secrets)
        assert [(item["type"], item["bytes"]) for item in batch["messages"][0].as_py()] == [(name, len(payload))]
