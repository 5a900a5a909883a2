"""A bounded decoder for untrusted CBOR, which accepts only the canonical form of built-in types."""

from collections.abc import Iterator, Mapping
from typing import Any, NoReturn

import cbor2

NESTED = 4  # steps of an array or a map
_STRINGS, _CONTAINERS = (2, 3), (4, 5)  # major types (RFC 8949, section 3.1)
_CONTAINER_HEADS = bytes(range(0x80, 0xC0))
_ERRORS = (cbor2.CBORError, ValueError, TypeError, OverflowError)


class _NoTags(Mapping[int, NoReturn]):
    """Rejects every CBOR tag, since cbor2 would build dates or regular expressions from some."""

    def __getitem__(self, tag: int) -> NoReturn:
        raise ValueError(f"tag {tag}")

    def __iter__(self) -> Iterator[int]:
        return iter(())

    def __len__(self) -> int:
        return 0


_NO_TAGS = _NoTags()


class NotCanonical(Exception):
    """The input is CBOR, but not in canonical form."""


class NotCbor(Exception):
    """The input is not CBOR, or uses a feature that is not allowed."""


def steps(encoded: bytes, limit: int) -> int:
    """Return the cost of decoding: one step per item, NESTED per array or map. Stops counting beyond `limit`."""
    count = 0
    offset = 0
    end = len(encoded)
    while offset < end and count <= limit:
        first = encoded[offset]
        kind = first >> 5
        size = first & 0x1F
        offset += 1
        extra = 1 << size - 24 if 24 <= size < 28 else 0  # bytes that hold the size instead
        if kind in _STRINGS:
            offset += int.from_bytes(encoded[offset : offset + extra], "big") if extra else size
        offset += extra
        count += NESTED if kind in _CONTAINERS else 1
    return count


def exceeds(encoded: bytes, limit: int) -> bool:
    """Return whether `steps` is above `limit`, with a shortcut for short inputs."""
    containers = len(encoded) - len(encoded.translate(None, _CONTAINER_HEADS))
    return len(encoded) + (NESTED - 1) * containers > limit and steps(encoded, limit) > limit


def first_value(encoded: bytes, max_depth: int) -> Any:
    """Decode the value at the start of the input, in any form. Raises only NotCbor."""
    try:
        return cbor2.loads(
            encoded,
            max_depth=max_depth,
            allow_indefinite=False,
            allow_duplicate_keys=False,
            strict_hashable_types=True,
            semantic_decoders=_NO_TAGS,
        )
    except _ERRORS as error:
        raise NotCbor(str(error)) from None


def loads(encoded: bytes, max_depth: int) -> Any:
    """Decode a value. Raises only NotCbor and NotCanonical."""
    value = first_value(encoded, max_depth)
    try:
        reencoded = cbor2.dumps(value)
    except _ERRORS as error:
        raise NotCbor(str(error)) from None
    if reencoded != encoded:
        raise NotCanonical
    return value
