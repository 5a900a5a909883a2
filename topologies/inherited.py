"""Notes on what a scenario on top of another may not expect: tables that it displaces, and keys that it inherits
although it replaces what they describe. The finished scenario no longer shows either."""

from __future__ import annotations

import json
import os
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from topologies import file

FILES = ("trace", "file")  # keys whose values are paths
# key -> the keys beside it that describe its value
DESCRIBED = {
    "choice": ("weights",),
    "trace": ("start", "columns", "time_unit", "length_unit", "coordinates", "origin", "step", "dimensions"),
    "file": ("origin",),
    "name": ("parameters",),
}


@dataclass(frozen=True)
class Inherited:
    """Scenarios are equal however they were put together."""

    notes: tuple[str, ...] = field(default=(), compare=False)


def inherited(layers: Sequence[tuple[Path, file.Tables]]) -> Inherited:
    """`layers`: as from `file.layers`, the topmost first."""
    notes: list[str] = []
    below: file.Tables = {}
    for path, own in reversed(layers):
        merged = file.on_top(below, own)
        notes += _notes(below, own, merged, path.parent, ())
        below = merged
    return Inherited(tuple(dict.fromkeys(notes)))


def _notes(
    below: Mapping[str, Any], above: Mapping[str, Any], merged: Mapping[str, Any], folder: Path, place: tuple[str, ...]
) -> Iterator[str]:
    for name, new in above.items():
        if name not in below:
            continue
        old, key = below[name], file.dotted((*place, name))
        if isinstance(old, dict) and isinstance(new, dict):
            yield from _notes(old, new, merged[name], folder, (*place, name))
        elif _are_tables(old) and _are_tables(new):
            if lost := len(set(map(_text, old)) - set(map(_text, new))):
                yield (
                    f"{key}: this list replaces the one that it would inherit, which drops {lost} of its "
                    f"{len(old)} tables; repeat those that you want to keep"
                )
        elif _differ(name, old, new, folder):
            if kept := [other for other in DESCRIBED.get(name, ()) if merged.get(other) and other not in above]:
                yield (
                    f"{key}: the new value inherits {', '.join(kept)} from the one that it replaces; repeat or "
                    f"change {'it' if len(kept) == 1 else 'them'}"
                )


def _are_tables(value: object) -> bool:
    return isinstance(value, list) and bool(value) and isinstance(value[0], dict)


def _text(table: object) -> str:
    return json.dumps(table, sort_keys=True, default=str)


def _differ(name: str, old: object, new: object, folder: Path) -> bool:
    if name in FILES and isinstance(old, str) and isinstance(new, str):
        return os.path.abspath(folder / old) != os.path.abspath(folder / new)
    return old != new
