"""The memory that a decoded message takes. It can be a hundred times its bytes on the air, so whoever keeps messages
for many neighbors counts this (docs/security.md)."""

from __future__ import annotations

from collections.abc import Mapping

from roamcast.node.filters import Filter

_SCALARS = frozenset({int, float, bool, type(None)})


def footprint_of(item: object) -> int:
    """Of a message or one of its fields, in bytes, about."""
    if isinstance(item, tuple):
        size = 56
        for one in item:  # without a call for what long lists consist of
            size += 32 if type(one) in _SCALARS else 56 + len(one) if type(one) is bytes else 8 + footprint_of(one)
        return size
    if type(item) in _SCALARS:  # before the test for a Mapping, which is slow
        return 24
    if isinstance(item, (bytes, str)):
        return 48 + len(item) * (1 if isinstance(item, bytes) or item.isascii() else 4)
    if isinstance(item, Filter):
        return item.footprint // 4 + 5 * len(item.key)
    if isinstance(item, Mapping):
        return 224 + sum([88 + len(name) + footprint_of(value) for name, value in item.items()])
    return 24
