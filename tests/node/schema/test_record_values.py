"""The enumerations of record fields are complete."""

import ast
import re
from collections.abc import Iterator

import pytest

from roamcast.node import schema
from roamcast.node.schema import record_values
from roamcast.node.schema.record_values import TEXT_PATTERNS
from tests.node.support.malformed import REASONS
from tests.support.checkout import node_modules
from tests.support.record_values import enumerations, unknown_values

# Free text: names, hashes and sentences.
FREE = set(
    "version client filter hash name s op events added removed setting ours theirs what machine key value address "
    "detail cell error after before access_point precedes fields data outcome".split()
)
FIELDS = [(kind, field) for kind, fields in enumerations().items() for field in fields]


def texts(name: str, field_type: schema.RecordType) -> Iterator[str]:
    if field_type.kind == "text":
        yield name
    for item in field_type.items:
        yield from texts(name, item)
    for inner, kind in field_type.fields:
        yield from texts(f"{name}.{inner}", kind)


def test_every_text_field_is_classified():
    entries = {
        (kind, field)
        for kind, entry in schema.records().items()
        for name, field_type in entry.fields.items()
        for field in texts(name, field_type)
    }
    assert set(FIELDS) <= entries
    assert {field.rpartition(".")[2] for _, field in entries - set(FIELDS)} <= FREE | TEXT_PATTERNS.keys()


def test_documented_values_are_known():
    for kind, field in FIELDS:
        if listed := re.search(rf"\b{field}: ((?:\w+, )+\w+)(?:;|$)", schema.records()[kind].doc):
            assert set(listed[1].split(", ")) <= enumerations()[kind][field], kind


def test_values_in_the_nodes_source_are_known():
    sources = (text for path in node_modules() if re.search(r'(reason|cause|outcome)="', text := path.read_text()))
    calls = [call for text in sources for call in ast.walk(ast.parse(text)) if isinstance(call, ast.Call)]
    entries = [
        (kind.value, key.arg, key.value.value)
        for call in calls
        for kind in call.args[:1]
        for key in call.keywords
        if isinstance(kind, ast.Constant) and isinstance(key.value, ast.Constant) and (kind.value, key.arg) in FIELDS
    ]
    assert len(entries) > 5
    assert [entry for entry in entries if entry[2] not in enumerations()[entry[0]][entry[1]]] == []


@pytest.mark.parametrize(("kind", "field"), FIELDS)
def test_an_unknown_value_is_reported(kind, field):
    def record_with(word: str | None) -> dict:
        entries = {"kind": kind}
        for name, known in enumerations()[kind].items():
            outer, _, inner = name.partition(".")
            value = word if word is not None and name == field else min(known)
            entries[outer] = [{inner: value}] if inner else value
        return entries

    message = f"{kind}.{field} 'n\\x1bo'"
    assert list(unknown_values(record_with("n\x1bo"))) == [message]
    assert not list(unknown_values(record_with(None)))


@pytest.mark.parametrize(
    ("field", "valid", "invalid"),
    [
        ("event", ["0.1.0", "4294967295.4294967295.9007199254740992"], ["1.0.1", "01.1.1", "1.1", "1.1.01"]),
        ("new_link", ["0-4294967295.0000beef"], ["1-2.beef", "1-2.0000BEEF", "1.2.0000beef"]),
        ("x", ["", "00ff"], ["0", "0g"]),
    ],
)
def test_a_pattern_accepts_exactly_the_text_that_a_node_writes(field, valid, invalid):
    assert [text for text in valid + invalid if re.fullmatch(TEXT_PATTERNS[field], text)] == valid


def test_a_number_has_the_range_of_its_name_or_else_that_of_its_type():
    hosts = "from to host neighbor peer publisher leader parent received_from broker device previous_broker"
    assert {record_values.number_range(name, True) for name in f"{hosts} counter crc".split()} == {(0, 2**32 - 1)}
    whole = {"epoch": (1, 2**32 - 1), "hops": (0, 255), "signal": (-128, 127), "messages": (0, 2**53)}
    assert {name: record_values.number_range(name, True) for name in whole} == whole
    assert record_values.number_range("seconds", False)[0] == 0
    assert record_values.number_range("y", False)[0] < -1e9
    for quoted in ("n", "published", "cost", "expected"):  # another node chooses these
        assert record_values.number_range(quoted, False)[1] > 1e308


def test_each_reason_of_the_link_layer_is_known_in_the_records_of_its_users():
    known = enumerations()
    assert set(REASONS) <= known["traffic"]["dropped.reason"]
    assert known["event_rejected"]["reason"] <= known["traffic"]["dropped.reason"]
    assert (
        {"silent", "one_way", "restarted", "channel"}
        <= known["neighbor_down"]["reason"]
        <= known["link_lost"]["reason"]
    )
    for kind in ("link_lost", "device_detached", "session_suspended"):
        assert {"channel", "reset", "overflow", "malformed", "out_of_sync"} <= known[kind]["reason"]


def test_every_row_is_checked_and_the_classes_of_a_strategy_are_known_types():
    sent = [{"type": name} for name in (record_values.counted_type("Ping"), "NO_SUCH_MESSAGE_AT_ALL", "HELLO", "SUB:x")]
    record = {"kind": "traffic", "sent": sent, "received": [], "dropped": []}
    assert list(unknown_values(record)) == ["traffic.sent.type 'NO_SUCH_MESSAGE_'", "traffic.sent.type 'SUB:x'"]
