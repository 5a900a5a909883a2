"""Parsing and validation of record lines."""

import json

import numpy as np
import pyarrow as pa
import pytest

from roamcast.analysis.io import records
from roamcast.extensions.deployment import logs
from roamcast.node import schema
from roamcast.node.schema import parse_record_type


def test_types_are_read_from_their_notation():
    result = records.arrow_type(parse_record_type("list<{reason: text, n: int?, at: list<float>}>"))
    assert result == pa.list_(pa.struct([("reason", pa.string()), ("n", pa.int64()), ("at", pa.list_(pa.float64()))]))
    assert [f.name for f in records.arrow_type(parse_record_type("value"))] == ["n", "s", "b", "x"]


def test_every_kind_has_a_table_and_the_two_from_fields_stay_distinct():
    known = records.schemas()
    assert known.keys() == schema.records().keys()
    assert known["radio_up"].field("from").type == pa.int64()
    assert known["forwarded"].field("from").type == pa.string()


VALID = b'{"t":1.5,"node":3,"kind":"neighbor_up","neighbor":1,"epoch":2}'
MALFORMED = [
    b"null",
    b"5",
    b"[]",
    b"{}",
    b"{",
    b"}",
    b'"text"',
    b"nonsense",
    b"\x00" * 40,
    VALID[:-1],
    VALID + VALID,
    VALID + b"null" + VALID,
    VALID + b" null {}",
    VALID + b"]",
    b"[" + VALID + b"]",
    b"\xef\xbb\xbf" + VALID,
    b'{"a":' * 3000 + b"1" + b"}" * 3000,
    b'{"a":' + b"[" * 50_000 + b"}",
    *(
        VALID.replace(*change)
        for change in [
            (b"1.5", b'"1.5"'),
            (b"1.5", b"-1"),
            (b"1.5", b"NaN"),
            (b"1.5", b"1e300"),
            (b"1.5", b"1e999"),
            (b"1.5", b"null"),
            (b"1.5", b'1.5,"t":2.5'),
            (b'"node":3', b'"node":3.0'),
            (b'"node":3', b'"node":true'),
            (b'"node":3', b'"node":1' + b"0" * 30),
            (b'"neighbor_up"', b"7"),
            (b'"neighbor_up"', b'"\\ud800"'),
            (b'"neighbor_up"', b"null"),
            (b'"epoch":2', b'"epoch":"2"'),
            (b'"epoch":2', b'"epoch":null'),
            (b',"epoch":2', b""),
            (b'"neighbor":1', b'"neighbor":-1'),
            (b'"neighbor":1', b'"neighbor":4294967296'),
            (b'"epoch":2', b'"epoch":[2]'),
        ]
    ),
    *(character.encode() + VALID for character in ("\x0b", "\x0c", "\x85", "\u2028")),
    *(VALID.replace(b",", f",{character}".encode(), 1) for character in ("\x0b", "\x0c", "\x85", "\u2028")),
    b'{"t":1,"node":3,"kind":"forwarded","event":"1.1.1","from":null,"to":["1-2.0000000a",null]}',
    b'{"t":1,"node":3,"kind":"forwarded","event":"1.1","from":null,"to":[]}',
    b'{"t":1,"node":3,"kind":"subscribed","client":"a","filter":"","hash":"","constraints":[{"name":"a","op":"=","values":7}]}',
]


def parse(lines: list[bytes]) -> records.ParsedLines:
    count = len(lines)
    return records.parse(
        records.Lines(
            pa.array(lines, pa.binary()), np.full(count, 3), np.zeros(count, dtype=np.int64), np.arange(count)
        )
    )


@pytest.mark.parametrize("group_size", [1, 2, 7])
def test_a_malformed_line_affects_no_other(group_size):
    lines = []
    expected = []
    for start in range(0, len(MALFORMED), group_size):
        bad = MALFORMED[start : start + group_size]
        lines += [VALID, *bad, VALID]
        expected += ["neighbor_up", *[None] * len(bad), "neighbor_up"]
    result = parse(lines)
    assert dict(zip(enumerate(lines), result.kind.tolist(), strict=True)) == dict(
        zip(enumerate(lines), expected, strict=True)
    )
    rows = result.tables["neighbor_up"].to_pylist()
    assert [row["line"]["row"] for row in rows] == [at for at, kind in enumerate(expected) if kind]
    assert {(row["t"], row["node"], row["neighbor"], row["epoch"]) for row in rows} == {(1.5, 3, 1, 2)}


def test_spacing_key_order_and_extra_fields_are_accepted():
    lines = [
        VALID.replace(b",", b" , "),
        b'{"epoch":2,"kind":"neighbor_up","x":[{"}":"} {"}],"neighbor":1,"node":3,"t":15e-1}',
        VALID.replace(b"}", b',"more":{"t":"x"}}'),
        VALID.replace(b"}", b',"more":"} x"}'),
    ]
    assert parse(lines).tables["neighbor_up"].drop(["line"]).to_pylist() == [
        {"t": 1.5, "node": 3, "neighbor": 1, "epoch": 2}
    ] * len(lines)


PUBLISHED = {"t": 1, "node": 3, "kind": "published", "client": "a", "event": "3.1.1", "bytes": 0}


@pytest.mark.parametrize(
    "value", [{}, None, {"n": "5"}, {"s": 5}, {"x": "a"}, {"x": "AB"}, {"n": float("inf")}, {"n": 5, "s": "x"}], ids=str
)
def test_an_attribute_needs_exactly_one_valid_value(value):
    lines = [json.dumps(PUBLISHED | {"attributes": [{"name": "a", "value": v}]}).encode() for v in ({"x": "ab"}, value)]
    assert parse(lines).kind.tolist() == ["published", None]


LINK = {"link": "1-2.0000000a", "neighbor": 2}
EVENT = {"client": "a", "event": "0.1.1"}
DELIVERED = {"kind": "delivered", **EVENT, "hops": 1, "published": 1.0, "recovered": False}


@pytest.mark.parametrize(
    "record, name, values, invalid",
    [
        (
            {"kind": "link_gained", **LINK},
            "link",
            ["0-4294967295.ffffffff"],
            ["1-2.a", "1-2.00000000a", "1-2.0000000A", "01-2.0000000a", "1.0000000a", ""],
        ),
        ({"kind": "link_gained", **LINK}, "neighbor", [0, 2**32 - 1], [-1, 2**32]),
        (
            DELIVERED,
            "event",
            ["4294967295.1.0", "0.4294967295.9007199254740991"],
            ["0.0.1", "0.1", "00.1.1", "0.1.01", "0.1.1.", ""],
        ),
        (DELIVERED, "hops", [0, 255], [-1, 256]),
        (DELIVERED, "published", [-1.7e308, 1.7e308], [float("-inf"), float("inf"), float("nan")]),
        (
            {"kind": "tree_state", "leader": 0, "depth": 1, "parent": None, "repairing": False},
            "depth",
            [0, 65536],
            [-1, 65537],
        ),
        ({"kind": "node_stopped", "epoch": 1}, "epoch", [1, 2**32 - 1], [0, 2**32]),
        ({"kind": "clock", "unix_time": 1.0}, "unix_time", [0.0, 1e10], [-1.0, 1.1e10]),
        ({"kind": "slow_sync", "seconds": 1.0}, "seconds", [0.0, 1e8], [-0.5, 1.1e8]),
        ({"kind": "datagram_sent", "counter": 1}, "counter", [0, 2**32 - 1], [-1, 2**32]),
        ({"kind": "published", **EVENT, "attributes": [], "bytes": 1}, "bytes", [0, 2**53], [-1, 2**53 + 2]),
        ({"kind": "published", **EVENT, "attributes": [], "bytes": 1}, "t", [0.0, 1e8], [1.1e8]),
    ],
)
def test_collect_and_analyse_accept_the_same_values(tmp_path, record, name, values, invalid):
    lines = [json.dumps({"t": 1.0, "node": 0, **record, name: value}).encode() for value in values + invalid]
    zeros = np.zeros(len(lines), dtype=np.int64)
    analysed = records.parse(records.Lines(pa.array(lines), zeros, zeros, zeros)).kind.is_valid().tolist()
    (tmp_path / "0.jsonl").write_bytes(b"\n".join(lines) + b"\n")
    collected = [line.record is not None for line in logs.read(tmp_path / "0.jsonl")]
    assert analysed == collected == [True] * len(values) + [False] * len(invalid)
