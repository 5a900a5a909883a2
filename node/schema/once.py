"""Objects of JSON in which no name stands twice: which of the two is meant, nobody knows."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any


class Twice(ValueError):
    """An object has a name twice; str() is the name."""


def once(pairs: Sequence[tuple[str, Any]]) -> dict[str, Any]:
    """For `object_pairs_hook` of json.loads, which takes the last of two without a word. Raises Twice."""
    found: dict[str, Any] = {}
    for name, value in pairs:
        if name in found:
            raise Twice(name)
        found[name] = value
    return found
