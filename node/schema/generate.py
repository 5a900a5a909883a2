"""Generates Python from the schemas: the message classes and the configuration keys.

    python -m roamcast.node.schema.generate    # rewrites outdated files and prints their paths

A test checks that the generated files are current.
"""

import json
from pathlib import Path

from roamcast.node.schema import FOLDER, UNSIGNED, Field, MessageSchema, Type, config, messages
from roamcast.node.schema.key import Key

NODE = FOLDER.parent
_PYTHON = dict.fromkeys(UNSIGNED, "int") | {
    "node": "NodeId",
    "epoch": "Epoch",
    "f64": "float",
    "bool": "bool",
    "text": "str",
    "bytes": "bytes",
    "attributes": "Mapping[str, Value]",
    "filter": "Filter",
    "message": "Message",
}
# The sets of message classes, each with the key and the value in messages.toml that select its members.
_SETS = {
    "URGENT": ("priority", "urgent"),
    "BACKFILL": ("priority", "backfill"),
    "UNAFFECTED_BY_EXCHANGE": ("exchange", "unaffected"),
    "TABLE_UPDATES": ("exchange", "table_update"),
}
_MESSAGES = '''\
"""Written by `python -m roamcast.node.schema.generate` from schema/messages.toml; do not edit."""

from collections.abc import Mapping
from typing import Any, Final, final

from roamcast.node.filters.language import Filter, Value
from roamcast.node.types import Epoch, NodeId
from roamcast.node.wire.message import Message, describe_classes


{classes}

CLASSES: Final[dict[str, type[Message]]] = describe_classes()
{sets}
'''


_CLASS = '''\
@final
class {table.class_name}(Message):
    """{table.doc}"""

    __slots__ = {names}

    def __init__(self{parameters}) -> None:
{assignments}        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return {values}
'''


_KEYS = '''\
"""Written by `python -m roamcast.node.schema.generate` from schema/config.toml; do not edit."""
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Keys:
    """The keys of a node's configuration with their defaults."""

{fields}
'''


def files() -> dict[Path, str]:
    """Return the expected text of each generated file."""
    return {NODE / "wire" / "messages.py": _messages(), FOLDER / "config_types.py": _keys()}


def _keys() -> str:
    return _KEYS.format(
        fields="\n".join(
            f"    {key.name}: {key.python.__name__} = {_literal(key.default)}  # {_unit(key)}{key.doc}"
            for key in config.builtin_keys().values()
        )
    )


def _literal(value: object) -> str:
    return json.dumps(value) if isinstance(value, str) else repr(value)


def _messages() -> str:
    return _MESSAGES.format(
        sets="\n".join(_set(name, key, value) for name, (key, value) in _SETS.items()),
        classes="\n\n".join(_class(table) for table in messages().values()),
    )


def _set(name: str, key: str, value: str) -> str:
    members = ", ".join(table.class_name for table in messages().values() if getattr(table, key) == value)
    return f"{name}: Final[frozenset[type[Message]]] = frozenset({{{members}}})"


def _class(table: MessageSchema) -> str:
    fields = table.fields
    return _CLASS.format(
        table=table,
        names=_tuple([f'"{field.name}"' for field in fields]),
        parameters="".join(f", {field.name}: {_python(field.type)}" + ' = b""' * field.omissible for field in fields),
        assignments="".join(f"        self.{f.name}: Final = {f.name}  # {_unit(f)}{f.doc}\n" for f in fields),
        values=_tuple([f"self.{field.name}" for field in fields]),
    )


def _tuple(items: list[str]) -> str:
    return f"({items[0]},)" if len(items) == 1 else f"({', '.join(items)})"


def _unit(item: Field | Key) -> str:
    return f"{item.unit}: " if item.unit else ""


def _python(kind: Type) -> str:
    """Return the annotation for a decoded value of this type."""
    if kind.kind == "list":
        return f"tuple[{_python(kind.items[0])}, ...]"
    if kind.kind == "tuple":
        return f"tuple[{', '.join(map(_python, kind.items))}]"
    if kind.kind == "optional":
        return f"{_python(kind.items[0])} | None"
    return _PYTHON[kind.kind]


if __name__ == "__main__":
    for path, text in files().items():
        if not path.exists() or path.read_text(encoding="utf-8") != text:
            path.write_text(text, encoding="utf-8")
            print(path)
