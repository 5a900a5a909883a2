"""Checks for input that Python's parsers would alter silently."""

import math
from collections.abc import Sequence
from decimal import Context, Decimal, InvalidOperation
from typing import Any


def loses_precision(text: str) -> bool:
    """Return whether a decimal number differs from the nearest double within the digits given.

    True for 9007199254740993.0, and False for 0.1.
    """
    nearest = float(text)
    if (len(text) <= 15 and 1e-300 < abs(nearest) < 1e300) or not math.isfinite(nearest):
        return False  # 15 digits always fit
    try:
        written = Decimal(text)
    except InvalidOperation:  # a huge exponent
        return True
    if written == Decimal(repr(nearest)):
        return False
    digits = max(len(written.as_tuple().digits), 1)
    return written != Context(prec=digits).create_decimal(nearest)


class DuplicateKeyError(ValueError):
    """A JSON object repeats a key. The message is that key."""


def unique_keys(pairs: Sequence[tuple[str, Any]]) -> dict[str, Any]:
    """Build a dict, as `object_pairs_hook` for json.loads. Raises DuplicateKeyError."""
    found: dict[str, Any] = {}
    for name, value in pairs:
        if name in found:
            raise DuplicateKeyError(name)
        found[name] = value
    return found
