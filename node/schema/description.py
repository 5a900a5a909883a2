"""The schemas of datagrams and records as plain data, which a run carries so that any later version can read it."""

import json
from dataclasses import dataclass
from functools import cache
from typing import Any

from roamcast.migrations import runs
from roamcast.node import schema
from roamcast.node.schema import encryption

type Description = dict[str, dict[str, Any]]  # the tables `header`, `flags`, `messages` and `records`
_FLAGS = {"authenticated": 1, "encrypted": encryption.FLAG, "reserved": 8}  # masks for the header's flags


@dataclass(frozen=True, eq=False)
class Wire:
    """One version of the wire format. A flag that it lacks has the mask 0."""

    header: schema.HeaderSchema
    flags: dict[str, int]
    messages: dict[str, schema.MessageSchema]


@cache
def describe() -> Description:
    """Return this version's schemas without their prose, and without what only guides the node's code."""
    return {
        "header": _without_docs(schema.read("header.toml")),
        "flags": _FLAGS,
        "messages": {name: _on_the_wire(table) for name, table in schema.read("messages.toml").items()},
        "records": {kind: table["fields"] for kind, table in schema.read("records.toml").items()},
    }


def to_json(description: Description) -> str:
    """Return a description with one line for each message and each kind of record."""
    tables = []
    for name, table in description.items():
        lines = [f"{json.dumps(key)}: {json.dumps(value, separators=(',', ':'))}" for key, value in table.items()]
        tables.append(f'"{name}": {{\n ' + ",\n ".join(lines) + "\n}")
    return "{\n" + ",\n".join(tables) + "\n}\n"


@cache
def current_wire() -> Wire:
    """Return the wire format of this version."""
    return Wire(schema.header(), _FLAGS, schema.messages())


def wire_from(description: Description) -> Wire:
    """Return the wire format in a description. Raises KeyError, TypeError or SchemaError if that is damaged."""
    flags = {name: int(description["flags"][name]) for name in _FLAGS}
    header = schema.header_from(_with_field_docs(description["header"]))
    messages = {name: _with_field_docs(table) | {"doc": ""} for name, table in description["messages"].items()}
    return Wire(header, flags, schema.messages_from(messages))


def wires_of(version: int, own: Wire | None = None) -> list[Wire]:
    """Return the wire formats that a datagram with this version may have. `own` is that of the datagram's run.

    There can be several, because two releases changed their messages under one number.
    """
    for wire in (own, current_wire()):
        if wire is not None and wire.header.version == version:
            return [wire]
    return [wire for wire in _released_wires() if wire.header.version == version]


@cache
def all_families() -> dict[str, str]:
    """Return the family of each message type of this version, or else of a release."""
    wires = (*_released_wires(), current_wire())
    return {name: message.family for wire in wires for name, message in wire.messages.items()}


@cache
def _released_wires() -> list[Wire]:
    return [wire_from(description) for description in runs.released_schemas()]


def _on_the_wire(message: dict[str, Any]) -> Any:
    return _without_docs({key: value for key, value in message.items() if key not in schema.LOCAL_KEYS})


def _without_docs(value: Any) -> Any:
    if isinstance(value, dict):
        return {key: _without_docs(item) for key, item in value.items() if key != "doc"}
    if isinstance(value, list):
        return [_without_docs(item) for item in value]
    return value


def _with_field_docs(table: dict[str, Any]) -> dict[str, Any]:
    return table | {"fields": [field | {"doc": ""} for field in table["fields"]]}
