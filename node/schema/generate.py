"""Generates Python from the schemas, for editors and type checkers.

    python -m roamcast.node.schema.generate    # rewrites outdated files and prints their paths

A test checks that the generated files are current.
"""

from __future__ import annotations

import json
from pathlib import Path

from roamcast.node.schema import FOLDER, UNSIGNED, Field, MessageSchema, Type, config, messages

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
_MESSAGES = '''\
"""Written by `python -m roamcast.node.schema.generate` from schema/messages.toml; do not edit."""

from collections.abc import Mapping
from typing import Any, ClassVar, NamedTuple

from roamcast.node.filters.language import Filter, Value
from roamcast.node.types import Epoch, NodeId

__all__ = [
    "Message",
{names}
]

class Message(tuple[Any, ...]):
    code: ClassVar[int]
    name: ClassVar[str]
    family: ClassVar[str]
    scope: ClassVar[str]

CLASSES: Mapping[str, type[Message]]

{classes}'''


_KEYS = '''\
"""Written by `python -m roamcast.node.schema.generate` from schema/config.toml; do not edit."""
from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Keys:
    """The keys of a node's configuration with their defaults."""

{fields}
'''


def files() -> dict[Path, str]:
    """Return the expected text of each generated file."""
    return {NODE / "wire" / "messages.pyi": _messages(), FOLDER / "config_types.py": _keys()}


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
    tables = messages().values()
    return _MESSAGES.format(
        names="\n".join(f'    "{table.class_name}",' for table in tables),
        classes="\n".join(_class(table) for table in tables),
    )


def _class(table: MessageSchema) -> str:
    """Return the stub of a message: two classes, because a NamedTuple cannot have a second base."""
    fields = [
        f"    {field.name}: {_python(field.type)}{' = ...' * field.omissible}"
        + "  # type: ignore[assignment]" * hasattr(tuple, field.name)  # `index` and `count` hide tuple methods
        + f"  # {_unit(field)}{field.doc}"
        for field in table.fields
    ]
    return "\n".join(
        [
            f"class _{table.class_name}(NamedTuple):",
            *(fields or ["    pass"]),
            "",
            f"class {table.class_name}(_{table.class_name}, Message):",
            f'    """{table.doc}"""',
            "",
        ]
    )


def _unit(item: Field | config.Key) -> str:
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
