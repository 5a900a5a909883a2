"""Generates files from the schemas: the message classes, the types of the settings, and the catalog of extensions.

    python -m roamcast.node.schema.generate    # rewrites outdated files and prints their paths

A test checks that the generated files are current.
"""

import json
from pathlib import Path
from typing import Any

from roamcast import installed
from roamcast.node.schema import FOLDER, UNSIGNED, Field, MessageSchema, Type, config, messages, read_file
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
_MESSAGES = '''\
"""Written by `python -m roamcast.node.schema.generate` from {source}; do not edit."""

from collections.abc import Mapping
from typing import Any, Final, final

from roamcast.node.filters.language import Filter, Value
from roamcast.node.schema.message import Message
from roamcast.node.types import Epoch, NodeId


{classes}'''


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
"""Written by `python -m roamcast.node.schema.generate` from each config.toml; do not edit."""

from dataclasses import dataclass

@dataclass(frozen=True, slots=True)
class Keys:
    """The keys of a node's configuration with their defaults."""

{fields}
'''


def files() -> dict[Path, str]:
    """Return the expected text of each generated file."""
    generated = {
        NODE / "wire" / "messages.py": _messages(FOLDER / "messages.toml", "schema/messages.toml"),
        FOLDER / "config_types.pyi": _keys(),
        installed.CATALOG: _catalog(),
    }
    for path in installed.files("messages.toml"):
        generated[path.with_suffix(".py")] = _messages(path, path.name)
    return generated


def _catalog() -> str:
    """Return the names that each extension offers to users. A deleted extension keeps its entry."""
    catalog = json.loads(installed.CATALOG.read_bytes())
    for name in installed.names():
        catalog[name] = _offered(installed.FOLDER / name)
    return json.dumps(catalog, indent=2, sort_keys=True) + "\n"


def _offered(extension: Path) -> dict[str, list[str]]:
    settings = extension / "config.toml"
    tables = read_file(settings) if settings.exists() else {}
    offered = {
        "keys": [key for key, table in tables.items() if "type" in table],
        "choices": [f"{key}={choice}" for key, table in tables.items() for choice in _new_choices(table)],
    }
    for kind in ("commands", "adapters"):
        members = installed.members(kind).items()
        offered[kind] = [name for name, module in members if f".{extension.name}.{kind}." in module]
    return offered


def _new_choices(table: dict[str, Any]) -> list[str]:
    """Return the choices that a table adds to a key of the core. Those without a `doc` only get further fields."""
    return [] if "type" in table else [name for name, choice in table.get("choices", {}).items() if "doc" in choice]


def _keys() -> str:
    return _KEYS.format(
        fields="\n".join(
            f"    {key.name}: {key.python.__name__} = {_literal(key.default)}  # {_unit(key)}{key.doc}"
            for key in config.builtin_keys().values()
        )
    )


def _literal(value: object) -> str:
    return json.dumps(value) if isinstance(value, str) else repr(value)


def _messages(path: Path, source: str) -> str:
    classes = [_class(messages()[name]) for name in read_file(path)]
    return _MESSAGES.format(source=source, classes="\n\n".join(classes))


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
