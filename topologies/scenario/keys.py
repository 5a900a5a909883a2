"""Dotted keys and their values, as `--set` and studies use them: `run.seed = 3`."""

import json
import re
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from typing import Any

from roamcast import toml_file
from roamcast.node.schema import secret
from roamcast.topologies.scenario.errors import ScenarioError, show

type Tables = dict[str, Any]
# The keys that name files.
PATH_KEYS = (
    "mobility.trace",
    "workload.log",
    "workload.flows",
    "radio.links",
    "radio.obstacles.file",
    "mininet.topology",
    "churn.trace",
    *("imported.publications", "imported.receptions", "imported.subscriptions", "imported.captures"),
)
# The lists of tables below which a key holds for each table, so that a study can vary it.
WORKLOAD_LISTS = ("workload.subscribe", "workload.publish", "workload.flows")
# The keys of [mobility] that hold two values, with BonnMotion's names for each half.
PAIRS = {"area": ("x", "y"), "speed": ("minspeed", "maxspeed"), "pause": ("minpause", "maxpause")}
_GROUP_TRACE = re.compile(r"groups\..+\.mobility\.trace")
_KEY_PART = re.compile(r"""\s*+(?:("(?:[^"\\\n]|\\.)*+"|'[^'\n]*+')|([\w-]++))\s*+(\.|\Z)""")


def is_path_key(key: str) -> bool:
    """Return whether a dotted key names a file."""
    return key in PATH_KEYS or bool(_GROUP_TRACE.fullmatch(key))


def split_key(key: str) -> list[str]:
    """Return the parts of a dotted key, which may be quoted as in TOML. Raises ScenarioError."""
    names = []
    position = 0
    with suppress(toml_file.TomlError):
        while match := _KEY_PART.match(key, position):
            names.append(toml_file.parse(f"name = {match[1]}")["name"] if match[1] else match[2])
            if not match[3]:
                return names
            position = match.end()
    if "[" in key:
        raise ScenarioError([f"found the key {show(key)}; a list can only be set as a whole, as in faults=[{{...}}]"])
    hint = 'give names joined by dots, and put one with characters other than _ and - in quotes: workload.event."a.b"'
    raise ScenarioError([f"found the key {show(key)}; {hint}"])


def join_key(names: Iterable[str]) -> str:
    """Return the dotted key for these parts, quoted where necessary."""
    return ".".join(name if re.fullmatch(r"[\w-]+", name) else json.dumps(name, ensure_ascii=False) for name in names)


def parent_keys(key: str) -> list[str]:
    """Return the keys of the enclosing tables: "a" and "a.b" for "a.b.c"."""
    parts = split_key(key)[: toml_file.MAX_KEY_PARTS + 1]
    return [join_key(parts[:count]) for count in range(1, len(parts))]


def flatten(tables: Mapping[str, Any], prefix: str = "") -> Iterator[tuple[str, Any]]:
    """Yield (dotted key, value) for nested tables. An empty table is a value, and top-level names may be dotted."""
    for name, value in tables.items():
        key = f"{prefix}.{join_key([name])}" if prefix else join_key(split_key(name))
        if isinstance(value, dict) and value:
            yield from flatten(value, key)
        else:
            yield key, value


def duplicate_key(values: Iterable[tuple[str, Any]]) -> str | None:
    """Return a key to which the (dotted key, value) pairs assign two values, or None."""
    keys = Counter(key for name, value in values for key, inner in flatten({name: value}) if inner != {})
    return next((key for key, count in keys.items() if count > 1 or any(map(keys.get, parent_keys(key)))), None)


def parse_value(text: str) -> Any:
    """Parse a TOML value. Any other text, such as `802.11g` or `node,up,down`, is a string and needs no quotes.

    Raises ValueError for a malformed list, table or quoted string, and for `True` and `NaN`.
    """
    try:
        return _parse_toml_value(text)
    except ValueError:
        is_toml = text.startswith(("[", '"', "'")) or (text.startswith("{") and "=" in text)
        if is_toml or not text.isprintable() or text.lower() in ("", "true", "false", "inf", "nan"):
            raise
        return text


def _parse_toml_value(text: str) -> Any:
    tables = toml_file.parse(f"value = {text}")  # its errors are ValueErrors
    if tables.keys() != {"value"}:
        raise ValueError(text)
    toml_file.parse(f"value = [{text}]")  # fails if # has turned the end of the text into a comment
    return tables["value"]


def has_secret(values: Mapping[str, Any]) -> bool:
    """Return whether the values, under dotted keys or in tables, include a private node.secret."""
    return any(
        list(split_key(key)) == ["node", "secret"] and secret.is_private(value) for key, value in flatten(values)
    )
