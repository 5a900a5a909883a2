"""CBOR in its one canonical form, of Python's own types only: the bounded decoder for all that strangers send or
recorded."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, NoReturn

import cbor2

NESTED = 4  # steps of an array or a map
_STRINGS, _CONTAINERS = (2, 3), (4, 5)  # major types (RFC 8949, section 3.1)
_CONTAINER_HEADS = bytes(range(0x80, 0xC0))


class _NoTags(Mapping[int, NoReturn]):
    """Stands for a decoder of every CBOR tag, and refuses: cbor2 has some that make dates or regexes."""

    def __getitem__(self, tag: int) -> NoReturn:
        raise ValueError(f"tag {tag}")

    def __iter__(self) -> Iterator[int]:
        return iter(())

    def __len__(self) -> int:
        return 0


_NO_TAGS = _NoTags()


class NotCanonical(Exception):
    """It is CBOR, in another form than the one that is allowed."""


class NotCbor(Exception):
    """It is no CBOR, or none that is allowed."""


def steps(encoded: bytes, most: int) -> int:
    """What it takes to decode and check these bytes: a step for each item, and NESTED for an array or a map. A step
    takes about a microsecond. Counting builds nothing, takes any bytes, and stops beyond `most`."""
    count, at, end = 0, 0, len(encoded)
    while at < end and count <= most:
        first = encoded[at]
        kind, size = first >> 5, first & 0x1F
        at += 1
        more = 1 << size - 24 if 24 <= size < 28 else 0  # bytes that hold the size instead
        if kind in _STRINGS:
            at += int.from_bytes(encoded[at : at + more], "big") if more else size
        at += more
        count += NESTED if kind in _CONTAINERS else 1
    return count


def exceeds(encoded: bytes, most: int) -> bool:
    """Whether `steps` is above `most`. Most messages are too short for that, even if each byte were an item."""
    containers = len(encoded) - len(encoded.translate(None, _CONTAINER_HEADS))
    return len(encoded) + (NESTED - 1) * containers > most and steps(encoded, most) > most


def loads(encoded: bytes, max_depth: int) -> Any:
    """The value that these bytes are. Raises NotCbor and NotCanonical, and nothing else."""
    try:
        value = cbor2.loads(
            encoded,
            max_depth=max_depth,
            allow_indefinite=False,
            allow_duplicate_keys=False,
            strict_hashable_types=True,
            semantic_decoders=_NO_TAGS,
        )
        again = cbor2.dumps(value)
    except (cbor2.CBORError, ValueError, TypeError, OverflowError) as error:
        raise NotCbor(str(error)) from None
    if again != encoded:
        raise NotCanonical
    return value
