"""The schema files are valid, their notation is parsed as documented, and errors in them are reported."""

import copy

import pytest

from roamcast.node import schema
from roamcast.node.schema import RecordType, SchemaError, Type

GOOD = {
    "PING": {
        "code": 1,
        "scope": "hop",
        "family": "test",
        "doc": "a test",
        "fields": [{"name": "a", "type": "u8", "doc": "a number"}],
    }
}


def test_the_schema_files_load_completely():
    assert list(schema.messages())[:5] == ["HELLO", "DATA", "CHANNEL_FRAGMENT", "ACK", "RESET"]
    assert {"published", "delivered", "traffic", "radio_up"} <= set(schema.records())
    head = schema.header()
    assert (head.magic, head.layout.size) == (b"Rc", 16)
    assert head.layout.size + head.tag_bytes < head.max_datagram <= 1200
    assert [name for name, _, _ in head.fields] == ["magic", "version", "flags", "sender", "epoch", "counter"]


def test_every_message_and_field_is_documented():
    for message in schema.messages().values():
        assert message.doc
        assert message.family
        assert all(field.doc for field in message.fields)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("u32", Type("u32")),
        ("epoch?", Type("optional", 0, (Type("epoch"),))),
        ("text:64", Type("text", 64)),
        ("list:16:(node, u32)", Type("list", 16, (Type("tuple", 2, (Type("node"), Type("u32"))),))),
        ("list:2:bytes:8", Type("list", 2, (Type("bytes", 8),))),
        ("list:2:list:3:filter", Type("list", 2, (Type("list", 3, (Type("filter"),)),))),
        (
            "(node,list:4:u8,bool?)",
            Type(
                "tuple",
                3,
                (Type("node"), Type("list", 4, (Type("u8"),)), Type("optional", 0, (Type("bool"),))),
            ),
        ),
        ("(u8,u8)?", Type("optional", 0, (Type("tuple", 2, (Type("u8"), Type("u8"))),))),
    ],
)
def test_types_of_fields(text, expected):
    assert schema.parse_type(text) == expected


@pytest.mark.parametrize(
    "text",
    [
        "",
        "u33",
        "text",
        "text:",
        "text:x",
        "list:4",
        "list:4:",
        "list:x:u8",
        "(u8",
        "(u8,",
        "()",
        "(u8;u8)",
        "u8 u8",
        "u8)",
        "u8??x",
        "int",
    ],
)
def test_invalid_field_types(text):
    with pytest.raises(ValueError):
        schema.parse_type(text)


def test_types_of_records():
    assert schema.parse_record_type("list<int>?") == RecordType("list", True, (RecordType("int"),))
    assert schema.parse_record_type("list<{type: text, n: int?}>") == RecordType(
        "list",
        items=(RecordType("struct", fields=(("type", RecordType("text")), ("n", RecordType("int", nullable=True)))),),
    )
    value = schema.parse_record_type("value")
    assert [name for name, _ in value.fields] == ["n", "s", "b", "x"]
    assert schema.parse_record_type("constraint").fields[2] == ("values", RecordType("list", items=(value,)))
    for text in (
        "",
        "number",
        "list<",
        "list<int",
        "{",
        "{a}",
        "{a: int",
        "{a: int; b: int}",
        "int int",
        "{}",
    ):
        with pytest.raises(ValueError):
            schema.parse_record_type(text)


@pytest.mark.parametrize(
    ("change", "error"),
    [
        ({"colour": 1}, r"messages.toml: \[PING\] colour: no such key"),
        ({"code": None}, r"\[PING\] code: is missing"),
        ({"doc": None}, r"\[PING\] doc: is missing"),
        ({"code": 256}, r"\[PING\] code: 256 is not a number from 0 to 255"),
        ({"code": "1"}, "code: '1' is not a number"),
        ({"code": True}, "code: True is not a number"),
        ({"scope": "tree"}, r"scope: 'tree' is neither \"hop\" nor \"link\""),
        ({"scope": "link"}, 'inside: messages of scope "link" travel in others; say inside = true'),
        ({"fields": [{"name": "a", "type": "u8"}]}, "fields: doc: is missing"),
        ({"fields": [{"name": "a", "type": "u8", "doc": "x", "size": 3}]}, "fields: size: no such key"),
        ({"fields": [{"name": "a", "type": "u8", "doc": "x"}] * 2}, "a appears twice"),
        (
            {"fields": [{"name": "a", "type": "text", "doc": "x"}]},
            r"\[PING\] a: type 'text': `text` needs a bound, as in `text:16`",
        ),
    ],
)
def test_errors_in_message_definitions_are_reported(change, error):
    tables = copy.deepcopy(GOOD)
    tables["PING"] = {key: value for key, value in (tables["PING"] | change).items() if value is not None}
    with pytest.raises(SchemaError, match=error):
        schema.messages_from(tables)


def test_duplicate_message_codes_are_refused():
    with pytest.raises(SchemaError, match=r"messages.toml: \[PONG\] code: 1 is PING's; 2 is free"):
        schema.messages_from(GOOD | {"PONG": GOOD["PING"]})
    assert list(schema.messages_from(GOOD)) == ["PING"]


COMMON = {"t": 1.5, "node": 3}


@pytest.mark.parametrize(
    "record",
    [
        {"kind": "tree_state", "leader": 1, "depth": 0, "parent": None, "repairing": False},
        {
            "kind": "repair_ended",
            "reconfiguration_id": None,
            "cause": "repair",
            "outcome": "joined",
            "attempts": 1,
            "seconds": 2,
        },
        {"kind": "identity_conflict", "peer": 3, "epochs": [1, 2]},
        {
            "kind": "published",
            "client": "c",
            "event": "1.1.1",
            "bytes": 3,
            "attributes": [{"name": "a", "value": {"n": 1.0, "s": None}}],
        },
    ],
)
def test_valid_records(record):
    assert schema.record_errors(COMMON | record) == []


@pytest.mark.parametrize(
    ("record", "fault"),
    [
        ({"kind": "nonsense"}, "kind: 'nonsense' is not in records.toml"),
        ({"kind": "link_abandoned"}, "link_abandoned.reconfiguration_id: is missing"),
        ({"kind": "link_abandoned", "reconfiguration_id": None}, "link_abandoned.reconfiguration_id: must not be null"),
        ({"kind": "link_abandoned", "reconfiguration_id": 3}, "link_abandoned.reconfiguration_id: 3 is not text"),
        ({"kind": "link_abandoned", "reconfiguration_id": "x", "why": 1}, "link_abandoned.why: no such field"),
        (
            {"kind": "link_abandoned", "reconfiguration_id": "x", "t": None},
            "link_abandoned: t (a number) and node (an int) belong in every record",
        ),
        (
            {"kind": "identity_conflict", "peer": True, "epochs": []},
            "identity_conflict.peer: True is not int",
        ),
        (
            {"kind": "identity_conflict", "peer": 1, "epochs": [1, "2"]},
            "identity_conflict.epochs[1]: '2' is not int",
        ),
        (
            {
                "kind": "published",
                "client": "c",
                "event": "e",
                "bytes": 1,
                "attributes": [{"name": "a", "value": {"z": 1}}],
            },
            "published.attributes[0].value.z: no such field",
        ),
        (
            {"kind": "published", "client": "c", "event": "e", "bytes": 1, "attributes": [{"name": "a"}]},
            "published.attributes[0].value: must not be null",
        ),
    ],
)
def test_invalid_records(record, fault):
    assert schema.record_errors(COMMON | record) == [fault]


def test_a_message_keeps_its_options_and_only_its_last_bytes_may_be_omitted():
    number = {"name": "a", "type": "u8", "doc": "a number", "unit": "ms"}
    tail = {"name": "b", "type": "bytes:4", "doc": "a tail", "omissible": True}
    table = GOOD["PING"] | {"inside": True, "priority": "urgent", "exchange": "unaffected", "fields": [number, tail]}
    message = schema.messages_from({"LONG_PING": table})["LONG_PING"]
    fields = schema.Field("a", Type("u8"), "a number", "ms"), schema.Field("b", Type("bytes", 4), "a tail", "", True)
    assert message == ("LONG_PING", 1, "hop", "test", True, "a test", fields, "urgent", "unaffected", (), (), "")
    assert (message.class_name, message.required) == ("LongPing", 1)
    for change in ({"fields": [tail, number]}, {"fields": [number | {"omissible": True}]}, {"priority": "high"}):
        with pytest.raises(SchemaError, match="omissible|none of normal, urgent, backfill"):
            schema.messages_from({"PING": table | change})


def test_a_bound_is_that_of_the_field_or_of_the_type_at_a_path_inside():
    assert (schema.bound("HELLO", "heard"), schema.bound("HELLO", "heard", 0)) == (64, 2)


def test_a_records_units_are_declared_or_follow_from_the_names():
    records = schema.records()
    assert records["published"].units == {"bytes": "B", "lifetime": "s"}
    assert (records["unheard"].units, records["event_rejected"].units) == ({"seconds": "s"}, {"published": "s"})
    suffixed = [one.units.get(name) for one in records.values() for name in one.fields if name.endswith("_seconds")]
    assert set(suffixed) == {"s"}
