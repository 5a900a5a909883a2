"""The description of a key, and the check of its values.

Node settings, plugin parameters, the node file and control requests all use it, because a node has no pydantic.
"""

from __future__ import annotations

import json
import reprlib
from collections.abc import Callable, Iterable, Iterator, Mapping
from difflib import get_close_matches
from typing import TYPE_CHECKING, Any, NamedTuple

from roamcast import installed
from roamcast.node.schema import SchemaError, check_keys

if TYPE_CHECKING:
    from roamcast.node.schema.plugins import Plugin

type Finding = tuple[str, str, str]  # key, the value found, and what would work
KINDS: dict[str, tuple[type, str]] = {  # the Python type, and its name in errors
    "int": (int, "a whole number"),
    "float": (float, "a number"),
    "bool": (bool, "true or false"),
    "text": (str, "a string"),
    "choice": (str, "a string"),
    "path": (str, "a string"),
    "list": (list, "a list of strings"),
    "table": (dict, "a mapping of names to values"),
    "any": (object, "a value"),  # the reader of the key checks it
}
CHOICE_LISTS = ("supplies", "needs", "excludes", "keys")


class Choice(NamedTuple):
    """One choice of a key. The header of config.toml explains the fields."""

    name: str
    doc: str
    part: str = ""
    supplies: tuple[str, ...] = ()
    needs: tuple[str, ...] = ()
    excludes: tuple[str, ...] = ()
    keys: tuple[str, ...] = ()
    compared: tuple[str, ...] = ()
    tables: int = 1
    plugin: Plugin | None = None  # its value is the class
    base: str = ""  # the built-in choice that a plugin extends, and counts as
    parameters: Mapping[str, Key] = {}  # a plugin's own keys, in the table `parameters`


class Key(NamedTuple):
    """One key. The header of config.toml explains the fields."""

    name: str
    kind: str  # `type`, a key of KINDS
    default: Any = None
    doc: str = ""
    unit: str = ""
    range: tuple[float, float] | None = None
    at_least: str = ""
    at_most: str = ""
    longest: int = 0
    needs: str = ""  # `with`
    keys: tuple[str, ...] = ()
    choices: Mapping[str, Choice] = {}
    basic: bool = False
    shared: bool = False
    secret: bool = False
    real_time: bool = False
    required: bool = False
    other_choices: str = ""  # for errors: how to add a choice

    @property
    def python(self) -> type:
        return KINDS[self.kind][0]

    @property
    def type_name(self) -> str:
        return KINDS[self.kind][1]

    def has_type(self, value: object) -> bool:
        """Return whether a value has this key's type. A whole number counts as a number, but a boolean does not."""
        if self.kind == "list":
            return isinstance(value, list) and all(type(item) is str for item in value)
        return type(value) is KINDS[self.kind][0] or self.kind == "any" or (self.kind == "float" and type(value) is int)

    def error(self, value: Any) -> Finding | None:
        """Return (name, found, expected) if a value has the wrong type or is out of bounds, or else None."""
        if not self.has_type(value):
            return self.name, "another type" if self.secret else reprlib.repr(value), self.type_name
        if self.range is not None and not self.range[0] <= value <= self.range[1]:
            found = reprlib.repr(value) if type(value) is int else f"{value:g}"
            unit = f" ({self.unit})" if self.unit else ""
            return self.name, found, f"a number from {self.range[0]:g} to {self.range[1]:.10g}{unit}"
        if self.longest and len(value) > self.longest:
            return self.name, f"{len(value)} characters", f"at most {self.longest}"
        if self.choices and value not in self.choices:
            if remedy := installed.why_missing("choices", f"{self.name}={value}"):
                return self.name, quote(value), f"{alternatives(self.choices)}; {remedy}"
            others = f", or {self.other_choices}" if self.other_choices else ""
            return self.name, quote(value), alternatives(self.choices) + others
        return None


def table_errors(
    keys: Mapping[str, Key], table: Mapping[str, Any], why_missing: Callable[[str], str | None] = lambda name: None
) -> Iterator[str]:
    """Yield "KEY: problem" for each unknown key, invalid value and missing key of a table.

    `why_missing` may explain an unknown key.
    """
    misspelled: list[str] = []
    for name, value in table.items():
        if name not in keys and (remedy := why_missing(name)):
            yield f"{name}: {remedy}"
        elif name not in keys:
            near = get_close_matches(name, keys, 1)
            misspelled += near
            yield f"{name}: no such key" + (f"; did you mean {near[0]}?" if near else "")
        elif error := keys[name].error(value):
            yield "{}: found {}; expected {}".format(*error)
    for name, key in keys.items():
        if key.required and name not in table and name not in misspelled:
            yield f"{name}: not found; give {key.doc}"


def parse_key(file: str, name: str, table: Mapping[str, Any]) -> Key:
    """Return the key that a table of a schema file defines. Raises SchemaError."""
    where = f"{file}: [{name}]"
    optional = "default range at_least at_most longest unit basic shared secret real_time required with keys choices"
    check_keys(where, table, "type doc", optional)
    if table["type"] not in KINDS:
        raise SchemaError(f"{where} type: {table['type']!r} is none of {', '.join(KINDS)}")
    if (table["type"] in ("int", "float")) != ("range" in table) or (table["type"] == "choice") != ("choices" in table):
        raise SchemaError(f"{where}: a number has a range, a choice has choices, and nothing else has them")
    choices = {
        choice: parse_choice(f"{file}: [{name}.choices.{choice}]", choice, inner)
        for choice, inner in table.get("choices", {}).items()
    }
    fields: dict[str, Any] = {key: tuple(value) if isinstance(value, list) else value for key, value in table.items()}
    fields |= {"kind": fields.pop("type"), "needs": fields.pop("with", ""), "choices": choices}
    return Key(name, **fields)


def parse_choice(where: str, name: str, table: Mapping[str, Any]) -> Choice:
    """Return the choice that a table defines. Raises SchemaError, which starts with `where`."""
    check_keys(where, table, required="doc", optional="part supplies needs excludes keys compared tables")
    lists: dict[str, Any] = {key: tuple(table.get(key, ())) for key in (*CHOICE_LISTS, "compared")}
    return Choice(name, table["doc"], table.get("part", ""), tables=table.get("tables", 1), **lists)


def quote(value: object) -> str:
    """Format a value, with a string in double quotes."""
    return json.dumps(value) if isinstance(value, str) else str(value)


def alternatives(names: Iterable[object]) -> str:
    """Format names as `"a", "b" or "c"`."""
    *first, last = map(quote, names)
    return f"{', '.join(first)} or {last}" if first else last
