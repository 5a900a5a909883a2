"""Deleting from a dict so that its memory follows its size.

A dict keeps the room of its largest size. A member could fill and empty thousands of small ones, and leave one filter
in each; the limits on memory count only that filter (docs/security.md).
"""

from __future__ import annotations

from typing import TypeVar

K = TypeVar("K")
V = TypeVar("V")

LEAST, ENTRY = 512, 256  # bytes; a dict that has only grown takes at most about 110 for each entry


def take(table: dict[K, V], key: K) -> V:
    """Remove an entry and return its value; the others keep their order. KeyError if it is missing."""
    value = table.pop(key)
    if table.__sizeof__() > LEAST + ENTRY * len(table):
        kept = table.copy()
        table.clear()
        table.update(kept)
    return value
