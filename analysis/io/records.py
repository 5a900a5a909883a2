"""Parse JSON lines into one Arrow table per record kind, and validate them against node/schema/records.toml.

Each line is parsed twice: first for the three fields that all records share, then with the schema of its kind. One pass
would not do, because two kinds may give a field different types (`from` is a host or a link).
"""

import json
from collections import Counter
from collections.abc import Iterator
from functools import cache, reduce
from typing import NamedTuple

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc
import pyarrow.json

from roamcast.node.schema import RecordType, parse_record_type
from roamcast.node.schema import records as record_kinds
from roamcast.node.schema.record_values import HOST_FIELDS, MAX_UPTIME, TEXT_PATTERNS, WORLD_KIND_PREFIXES, number_range

WORLD_NODE = -1  # the `node` of the world's records
NO_NODE = -2
# Arrays are indexed by the ids of a run's own hosts. A node's records may still name any id that a datagram claims.
MAX_HOST_ID = 100_000
# A line's position, which orders the records of one instant: the offset of its file split, and its row in that split.
LINE = pa.struct([pa.field("block", pa.int64(), False), pa.field("row", pa.int64(), False)])

_ATTRIBUTE_VALUE = parse_record_type("value")  # a union: exactly one field is set
_SCALARS = {"int": pa.int64(), "float": pa.float64(), "text": pa.string(), "bool": pa.bool_()}
_HEADER = pa.schema([("t", pa.float64()), ("node", pa.int64()), ("kind", pa.string())])
# Possibly two values on one line, which Arrow would read as two rows.
_CONCATENATED = r"\}[ \t\r]*[^\s\v,}\]]"


class Lines(NamedTuple):
    """Consecutive lines of record files. All fields have one element per line."""

    text: pa.BinaryArray  # stripped and not empty
    owner: np.ndarray  # the node whose file holds the line
    block: np.ndarray  # see LINE
    row: np.ndarray


class ParsedLines(NamedTuple):
    """The result of `parse`. The arrays have one element per line."""

    t: np.ndarray  # s; NaN without a valid header
    node: np.ndarray  # NO_NODE without a valid header
    kind: pa.StringArray  # null if the line is malformed or misplaced
    misplaced: np.ndarray  # the record is in another node's file
    tables: dict[str, pa.Table]  # the records of each known kind, with `table_schema`
    defects: Counter[str]  # of the malformed records of known kinds, such as "repair_ended.cause is missing"


def arrow_type(field_type: RecordType) -> pa.DataType:
    """Return the Arrow type of a record field."""
    if field_type.kind == "list":
        return pa.list_(arrow_type(field_type.items[0]))
    if field_type.kind == "struct":
        return pa.struct([(name, arrow_type(member)) for name, member in field_type.fields])
    return _SCALARS[field_type.kind]


@cache
def schemas() -> dict[str, pa.Schema]:
    """Return the fields of each record kind, without `t`, `node` and `kind`."""
    return {
        kind: pa.schema([(name, arrow_type(field_type)) for name, field_type in record.fields.items()])
        for kind, record in record_kinds().items()
    }


def table_schema(kind: str) -> pa.Schema:
    """Return the columns of a kind's table: `t`, `node`, `line`, then the kind's fields."""
    return pa.schema([_HEADER.field("t"), _HEADER.field("node"), pa.field("line", LINE), *schemas()[kind]])


def publishers(events: pa.ChunkedArray) -> pa.ChunkedArray:
    """Return the host in each event's id."""
    return pc.list_element(pc.split_pattern(events, ".", max_splits=1), 0).cast(pa.int64())


def parse(lines: Lines) -> ParsedLines:
    """Parse and validate lines. Unknown fields are ignored, and a malformed line affects no other."""
    t, node, kind = _parse_headers(lines.text)
    misplaced = (node != lines.owner) & (node != NO_NODE)
    is_valid = (node != NO_NODE) & ~misplaced

    tables = {}
    defects: Counter[str] = Counter()
    encoded = pc.if_else(is_valid, kind, None).dictionary_encode(null_encoding="encode")
    for code, name in enumerate(encoded.dictionary.to_pylist()):
        if name in schemas():
            candidates = np.flatnonzero(encoded.indices.to_numpy() == code)
            fields, rows = _parse_fields(name, lines.text, candidates, defects)
            is_valid[candidates] = False
            is_valid[rows] = True
            line = pa.StructArray.from_arrays([lines.block[rows], lines.row[rows]], fields=list(LINE))
            tables[name] = pa.table([t[rows], node[rows], line, *fields], schema=table_schema(name))
    return ParsedLines(t, node, pc.if_else(is_valid, kind, None), misplaced, tables, defects)


def _parse_headers(text: pa.BinaryArray) -> tuple[np.ndarray, np.ndarray, pa.StringArray]:
    """Return `t`, `node` and `kind` of each line."""
    t = np.full(len(text), np.nan)
    node = np.full(len(text), NO_NODE)
    kinds = [pa.array([], pa.string())]
    for headers, rows in _read_json(text, _object_rows(text), _HEADER):
        valid = _valid_headers(headers)
        headers = headers.filter(valid)
        t[rows[valid]] = headers["t"]
        node[rows[valid]] = headers["node"]
        kinds += headers["kind"].chunks
    kind = pc.replace_with_mask(pa.nulls(len(text), pa.string()), pa.array(node != NO_NODE), pa.concat_arrays(kinds))
    return t, node, kind


def _parse_fields(
    kind: str, text: pa.BinaryArray, candidates: np.ndarray, defects: Counter[str]
) -> tuple[list[pa.ChunkedArray], np.ndarray]:
    """Return the columns of the valid records among the `candidates`, and their indices in `text`.

    The faulty fields of the other candidates are counted in `defects`.
    """
    schema = pa.schema([_HEADER.field("node"), *schemas()[kind]])  # a table without columns would have no rows
    tables = [schema.empty_table()]
    accepted = [candidates[:0]]
    is_mistyped = np.zeros(len(text), dtype=bool)
    is_mistyped[candidates] = True
    for table, rows in _read_json(text, candidates, schema):
        is_mistyped[rows] = False
        valid = pa.repeat(True, len(rows))
        for name, field_type in record_kinds()[kind].fields.items():
            values = table[name].combine_chunks()
            valid_values = _valid_values(name, field_type, values)
            if name in HOST_FIELDS and kind.startswith(WORLD_KIND_PREFIXES):
                valid_values = pc.and_(valid_values, _in_range(values, 0, MAX_HOST_ID))
            if valid_values.false_count:
                missing = values.filter(pc.invert(valid_values)).null_count
                invalid = valid_values.false_count - missing
                defects += Counter({f"{kind}.{name} is missing": missing, f"{kind}.{name} is invalid": invalid})
            valid = pc.and_(valid, valid_values)
        tables.append(table.filter(valid))
        accepted.append(rows[valid.to_numpy(zero_copy_only=False)])
    for row in np.flatnonzero(is_mistyped).tolist():
        defects.update(_type_defects(kind, text[row : row + 1]))
    return pa.concat_tables(tables).columns[1:], np.concatenate(accepted)


def _type_defects(kind: str, line: pa.BinaryArray) -> Iterator[str]:
    """Yield a defect for each field whose value Arrow cannot read as the field's type."""
    for field in schemas()[kind]:
        if not any(_read_json(line, np.array([0]), pa.schema([field]))):
            yield f"{kind}.{field.name} has the wrong type"


def _valid_headers(headers: pa.Table) -> np.ndarray:
    in_range = pc.and_(_in_range(headers["t"], 0.0, MAX_UPTIME), _in_range(headers["node"], WORLD_NODE, MAX_HOST_ID))
    return np.asarray(pc.and_(in_range, pc.is_valid(headers["kind"])), dtype=bool)


def _valid_values(name: str, field_type: RecordType, values: pa.Array) -> pa.Array:
    """Return for each value whether the field may hold it (node/schema/record_values.py)."""
    valid = present = pc.is_valid(values)
    if field_type.kind in ("int", "float"):
        valid = _in_range(values, *number_range(name, field_type.kind == "int"))
    elif field_type.kind == "text" and name in TEXT_PATTERNS:
        valid = pc.match_substring_regex(values, f"^{TEXT_PATTERNS[name]}$")
    elif field_type.kind == "struct":
        members = values.flatten()
        for (member_name, member_type), member in zip(field_type.fields, members, strict=True):
            valid = pc.and_(valid, _valid_values(member_name, member_type, member))
        if field_type == _ATTRIBUTE_VALUE:
            members_set = reduce(pc.add, [pc.is_valid(member).cast(pa.int8()) for member in members])
            valid = pc.and_(valid, pc.equal(members_set, 1))
    elif field_type.kind == "list":
        valid_items = _valid_values(name, field_type.items[0], pc.list_flatten(values))
        valid = np.ones(len(values), dtype=bool)
        valid[pc.list_parent_indices(values).filter(pc.invert(valid_items)).to_numpy()] = False
    return pc.if_else(present, valid, field_type.nullable)


def _in_range(values: pa.Array, low: float, high: float) -> pa.Array:
    """Return whether low <= value <= high, which is false for null and NaN."""
    return pc.fill_null(pc.and_(pc.greater_equal(values, low), pc.less_equal(values, high)), False)


def _object_rows(text: pa.BinaryArray) -> np.ndarray:
    """Return the indices of the lines that may hold exactly one JSON object."""
    is_object = np.array(pc.and_(pc.starts_with(text, "{"), pc.ends_with(text, "}")))
    for row in pc.indices_nonzero(pc.match_substring_regex(text, _CONCATENATED)).to_pylist():
        is_object[row] &= _is_json(text[row].as_py())
    return np.flatnonzero(is_object)


def _is_json(line: bytes) -> bool:
    try:
        json.loads(line)
    except ValueError, RecursionError:
        return False
    return True


def _read_json(text: pa.BinaryArray, rows: np.ndarray, schema: pa.Schema) -> Iterator[tuple[pa.Table, np.ndarray]]:
    """Yield tables of those `rows` of `text` that have the types of `schema`, each with its row indices.

    Arrow rejects a whole buffer for one bad line, so bad lines are isolated by bisection.
    """
    selected = text if len(rows) == len(text) else text.take(rows)
    buffer = pc.binary_join(pa.ListArray.from_arrays([0, len(rows)], selected), b"\n")[0].as_buffer()
    try:
        table = pa.json.read_json(
            pa.BufferReader(buffer),
            pa.json.ReadOptions(use_threads=False, block_size=len(buffer) + 1),
            pa.json.ParseOptions(explicit_schema=schema, unexpected_field_behavior="ignore"),
        )
    except pa.ArrowInvalid:
        table = None
    if table is not None and len(table) == len(rows):
        yield table, rows
    elif len(rows) > 1:
        for half in np.array_split(rows, 2):
            yield from _read_json(text, half, schema)
