"""The enumerations of record fields are complete."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from roamcast.node import schema
from roamcast.node.schema.record_values import TEXT_PATTERNS, enumerations, unknown_values

NODE = Path(__file__).parents[3] / "node"
# Free text: names, hashes and sentences.
FREE = set(
    "version client filter hash name s op events added removed setting ours theirs what machine key value address "
    "detail cell error after before access_point precedes".split()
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
    sources = (text for path in NODE.rglob("*.py") if re.search(r'(reason|cause|outcome)="', text := path.read_text()))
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
