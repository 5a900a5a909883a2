"""Checks for input that Python's parsers would alter silently."""

from __future__ import annotations

import math
from collections.abc import Sequence
from decimal import Context, Decimal, InvalidOperation
from typing import Any


def loses_precision(text: str) -> bool:
    """Whether a decimal number says more than the nearest double holds: 9007199254740993.0, which would become
    another number. 0.1 does not, although its double is a little more: as far as it is written, it is that."""
    held = float(text)
    if len(text) <= 15 and 1e-300 < abs(held) < 1e300 or not math.isfinite(held):
        return False  # 15 digits are always held
    try:
        written = Decimal(text)
    except InvalidOperation:  # an exponent beyond all that can be calculated with
        return True
    if written == Decimal(repr(held)):
        return False
    digits = max(len(written.as_tuple().digits), 1)
    return written != Context(prec=digits).create_decimal(held)


class DuplicateKeyError(ValueError):
    """An object has a name twice; str() is the name."""


def unique_keys(pairs: Sequence[tuple[str, Any]]) -> dict[str, Any]:
    """For `object_pairs_hook` of json.loads, which takes the last of two without a word. Raises Twice."""
    found: dict[str, Any] = {}
    for name, value in pairs:
        if name in found:
            raise DuplicateKeyError(name)
        found[name] = value
    return found
