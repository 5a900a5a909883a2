"""Each field that holds one of a few words has a list of them, the list is complete, and any other word is named."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from pathlib import Path

import pandas as pd
import pyarrow as pa
import pytest

from roamcast.analysis.driver import analyse_run
from roamcast.analysis.io import records
from roamcast.analysis.io import run as runs
from roamcast.analysis.metrics import overhead
from roamcast.analysis.network import roaming
from roamcast.node import schema
from roamcast.node.schema.record_values import TEXT_PATTERNS, enumerations, unknown_values
from tests.support.field_logs import node_records, notes, record

NODE = Path(__file__).parents[3] / "node"
# Texts that are no words: names, hashes and sentences. The analysis names an unknown `op`, `setting` or `what` itself.
FREE = set(
    "version client filter hash name s op events removed setting ours theirs what machine key value address "
    "detail".split()
)
FIELDS = [(kind, field) for kind, fields in enumerations().items() for field in fields]


def texts(name: str, of: schema.RecordType) -> Iterator[str]:
    if of.kind == "text":
        yield name
    for item in of.items:
        yield from texts(name, item)
    for inner, kind in of.fields:
        yield from texts(f"{name}.{inner}", kind)


def test_every_text_of_a_record_has_words_or_a_form_or_is_free():
    found = {
        (kind, field)
        for kind, one in schema.records().items()
        for name, of in one.fields.items()
        for field in texts(name, of)
    }
    assert set(FIELDS) <= found
    assert {field.rpartition(".")[2] for _, field in found - set(FIELDS)} <= FREE | TEXT_PATTERNS.keys()


def test_the_words_that_the_schema_lists_in_its_docs_are_known():
    for kind, field in FIELDS:
        if listed := re.search(rf"\b{field}: ((?:\w+, )+\w+)(?:;|$)", schema.records()[kind].doc):
            assert set(listed[1].split(", ")) <= enumerations()[kind][field], kind


def test_the_words_that_a_node_writes_in_so_many_letters_are_known():
    sources = (text for path in NODE.rglob("*.py") if re.search(r'(reason|cause|outcome)="', text := path.read_text()))
    calls = [call for text in sources for call in ast.walk(ast.parse(text)) if isinstance(call, ast.Call)]
    found = [
        (kind.value, key.arg, key.value.value)
        for call in calls
        for kind in call.args[:1]
        for key in call.keywords
        if isinstance(kind, ast.Constant) and isinstance(key.value, ast.Constant) and (kind.value, key.arg) in FIELDS
    ]
    assert len(found) > 5 and [one for one in found if one[2] not in enumerations()[one[0]][one[1]]] == []


@pytest.mark.parametrize(("kind", "field"), FIELDS)
def test_both_readers_name_an_unknown_word(kind, field):
    def holding(word: str | None) -> dict:
        found = {"kind": kind}
        for name, known in enumerations()[kind].items():
            outer, _, inner = name.partition(".")
            value = word if word is not None and name == field else min(known)
            found[outer] = [{inner: value}] if inner else value
        return found

    said = f"{kind}.{field} 'n\\x1bo'"
    assert list(unknown_values(holding("n\x1bo"))) == [said] and not list(unknown_values(holding(None)))
    table = pa.Table.from_pylist([holding("n\x1bo"), holding(None), holding("n\x1bo")])
    assert list(records.unknown_words(kind, table)) == [(said, 2)]


def test_the_messages_of_older_nodes_are_counted_without_a_warning():
    counts = [{"type": name, "messages": 1, "bytes": 9, "filters": 0} for name in ("CLAIM", "INVITE", "KNOCK", "LACK")]
    traffic = {"kind": "traffic", "sent": counts, "received": counts, "dropped": [{"reason": "attach_too_often"}]}
    assert not list(records.unknown_words("traffic", pa.Table.from_pylist([traffic])))
    sent = overhead.by_type({"sent": pd.DataFrame(counts)})
    assert list(sent["family"]) == ["links", "clients", "clients", "links"]
    assert {"KNOCK", "INVITE"} <= set(roaming.CONTROL)


@pytest.mark.extended
def test_the_analysis_has_a_note_on_unknown_words(tmp_path):
    life = node_records(0, None, until=3)
    life.insert(-1, record(3, 0, "event_dropped", event="0.100.3", link="0-1.0000000a", reason="overflov"))
    notes(tmp_path, n0=life)
    said = analyse_run(runs.read(tmp_path / "run")).notes
    assert any(note.endswith("counted wrongly: event_dropped.reason 'overflov' (1)") for note in said)
