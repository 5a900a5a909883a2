"""The schemas of datagrams, messages and records, read from the TOML files in this folder and in extensions.

The codec, the analysis tables and the dissectors are all built from them. The analysis imports no other part of the
node, so this package imports none either.
"""

from __future__ import annotations

import re
import struct
from collections.abc import Collection
from functools import cache
from pathlib import Path
from typing import Any, NamedTuple

from roamcast import installed

FOLDER = Path(__file__).resolve().parent


class SchemaError(ValueError):
    """A schema file is invalid; the message names the file, the location and the fix."""


class Type(NamedTuple):
    """The type of a message's field. `bound` is a size in bytes or items, `items` the types inside."""

    kind: str
    bound: int = 0
    items: tuple[Type, ...] = ()

    def contains(self, kind: str) -> bool:
        return self.kind == kind or any(item.contains(kind) for item in self.items)


class Field(NamedTuple):
    name: str
    type: Type
    doc: str
    unit: str = ""
    omissible: bool = False  # if it and all later fields are empty, the message's array ends before it


class MessageSchema(NamedTuple):
    name: str  # key in messages.toml, "CHANNEL_FRAGMENT"
    code: int  # first item of the message's array
    scope: str  # "hop" or "link"
    family: str
    inside: bool  # may be carried by a field of type `message`
    doc: str
    fields: tuple[Field, ...]
    priority: str = "normal"  # in a channel
    exchange: str = "normal"  # the treatment during a planned exchange
    traits: tuple[str, ...] = ()  # of TRAITS
    filters: tuple[str, ...] = ()  # the fields that hold filters or their hashes
    reveals: str = ""  # the only choice of `tree` that sends it

    @property
    def class_name(self) -> str:
        return "".join(word.capitalize() for word in self.name.split("_"))

    @property
    def required(self) -> int:
        """The number of fields before the omissible ones."""
        return sum(not field.omissible for field in self.fields)


class HeaderSchema(NamedTuple):
    version: int
    magic: bytes
    max_datagram: int  # bytes, header and MAC included
    max_depth: int
    tag_bytes: int
    port: int
    fields: tuple[tuple[str, str, str], ...]  # name, struct format, doc

    @property
    def layout(self) -> struct.Struct:
        return struct.Struct("!" + "".join(form for _, form, _ in self.fields))


class RecordType(NamedTuple):
    """The type of a record's field: kind is int, float, text, bool, list (of `items[0]`) or struct.

    A struct's `fields` are (name, type) pairs; the types named value, attribute and constraint in
    records.toml come out as the structs that they stand for.
    """

    kind: str
    nullable: bool = False
    items: tuple[RecordType, ...] = ()
    fields: tuple[tuple[str, RecordType], ...] = ()


class RecordSchema(NamedTuple):
    kind: str
    doc: str
    fields: dict[str, RecordType]
    optional: tuple[str, ...]
    units: dict[str, str]  # of the fields that have one


UNSIGNED = {"u8": 8, "u16": 16, "u32": 32, "u64": 64, "node": 32, "epoch": 32}
BOUNDED = ("text", "bytes", "list")
PLAIN = (*UNSIGNED, "f64", "bool", "attributes", "filter", "message")
MESSAGE_OPTIONS = {"priority": ("normal", "urgent", "backfill"), "exchange": ("normal", "unaffected", "table_update")}
TRAITS = ("envelope", "carries_events", "wraps_event", "droppable", "recovery", "updates_routes")
# These keys of a message guide the node's code. They are no part of the wire format, so runs do not store them.
LOCAL_KEYS = ("traits", "filters", "reveals")
RECORD_PLAIN = ("int", "float", "text", "bool")
# The named structs of records.toml, in its own notation.
RECORD_NAMES = {
    "value": "{n: float?, s: text?, b: bool?, x: text?}",
    "attribute": "{name: text, value: value}",
    "constraint": "{name: text, op: text, values: list<value>}",
}


def bound(message: str, field: str, *path: int) -> int:
    """Return the most items or bytes that a field of a message may hold. Raises KeyError for an unknown name.

    `path` leads to a nested type: 0 selects a list's items, and n the n-th member of a tuple.
    """
    found = {one.name: one.type for one in messages()[message].fields}[field]
    for index in path:
        found = found.items[index]
    return found.bound


def parse_type(text: str) -> Type:
    """Parse a type in the notation described at the top of messages.toml. Raises ValueError if it is invalid."""
    found, rest = _message_type(text.replace(" ", ""))
    if rest:
        raise ValueError(f"`{rest}` is left over")
    return found


def _message_type(text: str, in_list: bool = False) -> tuple[Type, str]:
    """Parse a type at the start of `text`, and return the rest too. A `?` after a list's item applies to the list."""
    if text.startswith("("):
        items: list[Type] = []
        rest = text
        while not rest.startswith(")"):
            item, rest = _message_type(rest[1:])
            items.append(item)
            if not rest.startswith((",", ")")):
                raise ValueError(f"a tuple continues with `,` or `)`, not `{rest}`")
        found = Type("tuple", len(items), tuple(items))
        rest = rest[1:]
    else:
        word = _word(text)
        rest = text[len(word) :]
        if word in BOUNDED:
            number = _word(rest[1:])
            if not rest.startswith(":") or not number.isdecimal():
                raise ValueError(f"`{word}` needs a bound, as in `{word}:16`")
            rest = rest[1 + len(number) :]
            inside: tuple[Type, ...] = ()
            if word == "list":
                if not rest.startswith(":"):
                    raise ValueError("a list needs a type for its items, as in `list:16:node`")
                inner, rest = _message_type(rest[1:], in_list=True)
                inside = (inner,)
            found = Type(word, int(number), inside)
        elif word in PLAIN:
            found = Type(word)
        else:
            raise ValueError(f"`{word or text}` is not a type; known are {', '.join((*PLAIN, *BOUNDED))}")
    if rest.startswith("?") and not in_list:
        found = Type("optional", 0, (found,))
        rest = rest[1:]
    return found, rest


def _word(text: str) -> str:
    return re.split(r"\W", text, maxsplit=1)[0]


def parse_record_type(text: str) -> RecordType:
    """Parse a type in the notation described at the top of records.toml. Raises ValueError if it is invalid."""
    found, rest = _record_type(text.replace(" ", ""))
    if rest:
        raise ValueError(f"`{rest}` is left over")
    return found


def _record_type(text: str) -> tuple[RecordType, str]:
    if text.startswith("{"):
        fields: list[tuple[str, RecordType]] = []
        rest = text
        while not rest.startswith("}"):
            name = _word(rest[1:])
            if not name or not rest[1 + len(name) :].startswith(":"):
                raise ValueError(f"a struct has `name: type` pairs, not `{rest[1:]}`")
            inner, rest = _record_type(rest[2 + len(name) :])
            fields.append((name, inner))
            if not rest.startswith((",", "}")):
                raise ValueError(f"a struct continues with `,` or `}}`, not `{rest}`")
        found = RecordType("struct", fields=tuple(fields))
        rest = rest[1:]
    elif text.startswith("list<"):
        inner, rest = _record_type(text[5:])
        if not rest.startswith(">"):
            raise ValueError("a list ends with `>`")
        found = RecordType("list", items=(inner,))
        rest = rest[1:]
    else:
        word = _word(text)
        rest = text[len(word) :]
        if word in RECORD_NAMES:
            found = parse_record_type(RECORD_NAMES[word])
        elif word in RECORD_PLAIN:
            found = RecordType(word)
        else:
            known = ", ".join((*RECORD_PLAIN, "list<>", "{}", *RECORD_NAMES))
            raise ValueError(f"`{word or text}` is not a type; known are {known}")
    if rest.startswith("?"):
        found = found._replace(nullable=True)
        rest = rest[1:]
    return found, rest


@cache
def header() -> HeaderSchema:
    return header_from(read("header.toml"))


def header_from(table: dict[str, Any]) -> HeaderSchema:
    fields = tuple((field["name"], field["struct"], field["doc"]) for field in table["fields"])
    values: dict[str, Any] = {**table, "magic": table["magic"].encode("ascii"), "fields": fields}
    return HeaderSchema(**values)


@cache
def messages() -> dict[str, MessageSchema]:
    """Return all messages by name, in the order of messages.toml."""
    return messages_from(read("messages.toml"))


def messages_from(tables: dict[str, Any]) -> dict[str, MessageSchema]:
    """Parse message tables. Raises SchemaError if one is invalid, or if two share a code."""
    found: dict[str, MessageSchema] = {}
    codes: dict[int, str] = {}
    for name, table in tables.items():
        message = _message(name, table)
        if message.code in codes:
            raise SchemaError(
                f"messages.toml: [{name}] code: {message.code} is {codes[message.code]}'s; {max(codes) + 1} is free"
            )
        codes[message.code] = name
        found[name] = message
    return found


def check_keys(where: str, table: Collection[str], required: str, optional: str) -> None:
    """Raise SchemaError for an unknown or missing key. Key names are separated by spaces."""
    known = sorted(f"{required} {optional}".split())
    if unknown := set(table) - set(known):
        raise SchemaError(f"{where} {min(unknown)}: no such key; known are {', '.join(known)}")
    if missing := set(required.split()) - set(table):
        raise SchemaError(f"{where} {min(missing)}: is missing")


def _message(name: str, table: dict[str, Any]) -> MessageSchema:
    where = f"messages.toml: [{name}]"
    check_keys(where, table, "code scope family doc fields", " ".join(["inside", *MESSAGE_OPTIONS, *LOCAL_KEYS]))
    options = {key: table[key] for key in MESSAGE_OPTIONS if key in table}
    for key, value in options.items():
        if value not in MESSAGE_OPTIONS[key]:
            raise SchemaError(f"{where} {key}: {value!r} is none of {', '.join(MESSAGE_OPTIONS[key])}")
    if unknown := set(table.get("traits", ())) - set(TRAITS):
        raise SchemaError(f"{where} traits: {min(unknown)!r} is none of {', '.join(TRAITS)}")
    options |= {key: tuple(table.get(key, ())) for key in ("traits", "filters")}
    options["reveals"] = table.get("reveals", "")
    if type(table["code"]) is not int or not 0 <= table["code"] <= 255:
        raise SchemaError(f"{where} code: {table['code']!r} is not a number from 0 to 255")
    if table["scope"] not in ("hop", "link"):
        raise SchemaError(f'{where} scope: {table["scope"]!r} is neither "hop" nor "link"')
    inside = table.get("inside", False)
    if table["scope"] == "link" and not inside:
        raise SchemaError(f'{where} inside: messages of scope "link" travel in others; say inside = true')
    fields: list[Field] = []
    for entry in table["fields"]:
        check_keys(f"{where} fields:", entry, required="name type doc", optional="unit omissible")
        if entry["name"] in [field.name for field in fields]:
            raise SchemaError(f"{where} fields: {entry['name']} appears twice")
        try:
            kind = parse_type(entry["type"])
        except ValueError as error:
            raise SchemaError(f"{where} {entry['name']}: type {entry['type']!r}: {error}") from None
        rest = table["fields"][len(fields) :]
        if "omissible" in entry and (kind.kind != "bytes" or not all("omissible" in later for later in rest)):
            raise SchemaError(f"{where} {entry['name']}: only a last field of type bytes can be omissible")
        fields.append(Field(entry["name"], kind, entry["doc"], entry.get("unit", ""), entry.get("omissible", False)))
    return MessageSchema(
        name, table["code"], table["scope"], table["family"], inside, table["doc"], tuple(fields), **options
    )


@cache
def records() -> dict[str, RecordSchema]:
    """Return all record kinds, in the order of records.toml. Every record also has t, node and kind."""
    found = {}
    for kind, table in read("records.toml").items():
        fields = {}
        for name, text in table["fields"].items():
            try:
                fields[name] = parse_record_type(text)
            except ValueError as error:
                raise SchemaError(f"records.toml: [{kind}] {name}: type {text!r}: {error}") from None
        units = {name: unit for name in fields if (unit := _unit_by_name(name))} | table.get("units", {})
        found[kind] = RecordSchema(kind, table["doc"], fields, tuple(table.get("optional", ())), units)
    return found


def _unit_by_name(field: str) -> str | None:
    """Return the unit that a record field's name implies."""
    if field in ("published", "seconds") or field.endswith("_seconds"):
        return "s"
    return "B" if field == "bytes" else None


def record_errors(record: dict[str, Any]) -> list[str]:
    """Return the ways in which a decoded record violates records.toml."""
    kind = record.get("kind")
    schema = records().get(str(kind))
    if schema is None:
        return [f"kind: {kind!r} is not in records.toml"]
    errors = []
    if type(record.get("t")) not in (int, float) or type(record.get("node")) is not int:
        errors.append(f"{kind}: t (a number) and node (an int) belong in every record")
    expected = schema.fields.keys() | {"t", "node", "kind"}
    errors += [f"{kind}.{name}: is missing" for name in sorted(expected - {*record, *schema.optional})]
    errors += [f"{kind}.{name}: no such field" for name in sorted(record.keys() - expected)]
    for name, declared in schema.fields.items():
        if name in record:
            errors += _value_errors(f"{kind}.{name}", record[name], declared)
    return errors


_PYTHON_TYPES: dict[str, tuple[Any, ...]] = {
    "int": (int,),
    "float": (int, float),
    "text": (str,),
    "bool": (bool,),
    "list": (list, tuple),
    "struct": (dict,),
}


def _value_errors(where: str, value: Any, declared: RecordType) -> list[str]:
    if value is None:
        return [] if declared.nullable else [f"{where}: must not be null"]
    if not isinstance(value, _PYTHON_TYPES[declared.kind]) or (isinstance(value, bool) and declared.kind != "bool"):
        return [f"{where}: {value!r} is not {declared.kind}"]
    if declared.kind == "list":
        return [
            error for i, item in enumerate(value) for error in _value_errors(f"{where}[{i}]", item, declared.items[0])
        ]
    if declared.kind != "struct":
        return []
    names = dict(declared.fields)
    found = [f"{where}.{name}: no such field" for name in sorted(set(value) - set(names))]
    for name, inner in declared.fields:
        if name in value or not inner.nullable:
            found += _value_errors(f"{where}.{name}", value.get(name), inner)
    return found


@cache
def read(name: str) -> dict[str, Any]:
    """Return the tables of a schema file, with those that extensions add under its name. All callers share them."""
    tables = read_file(FOLDER / name)
    for path in installed.files(name):
        _merge(tables, read_file(path), str(path))
    return tables


def read_file(path: Path) -> dict[str, Any]:
    """Return the tables of one schema file. Raises SchemaError."""
    import tomllib  # programs that only talk to a node read no schema

    try:
        return tomllib.loads(path.read_text(encoding="utf-8"))
    except (OSError, tomllib.TOMLDecodeError) as error:
        raise SchemaError(f"{path.name}: {error}") from error


def _merge(tables: dict[str, Any], additions: dict[str, Any], where: str) -> None:
    """Add tables, keys and the items of lists. Raises SchemaError for a second value, since nothing is replaced."""
    for key, value in additions.items():
        if key not in tables:
            tables[key] = value
        elif isinstance(value, dict):
            _merge(tables[key], value, f"{where}: {key}")
        elif isinstance(value, list):
            tables[key] += value
        else:
            raise SchemaError(f"{where}: {key} is defined already; an extension can only add to a schema")
