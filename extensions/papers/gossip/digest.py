"""Digests: the event identifiers in a gossip message.

Source: costa-epidemic-reliability, figures 2 and 3. An identifier is a tuple that ends with a sequence number.
Identifiers with the same prefix form a group, `(*prefix, numbers)`. A digest fits a datagram with the longest route.
"""

from collections.abc import Iterable, Iterator, Sequence
from random import Random
from typing import Any

MAX_GROUPS = 40
MAX_BYTES = 760
SOURCE_PREFIX_BYTES, HASH_PREFIX_BYTES, NUMBER_BYTES = 16, 20, 5  # largest encodings
MAX_IDENTIFIERS = MAX_BYTES // NUMBER_BYTES

type Identifier = tuple[Any, ...]
type Digest = tuple[tuple[Any, ...], ...]


def pack(identifiers: Iterable[Identifier]) -> Digest:
    """Return a digest of as many identifiers as fit, preferring the first."""
    groups: dict[tuple[Any, ...], list[int]] = {}
    size = 0
    for identifier in identifiers:
        prefix = identifier[:-1]
        if prefix not in groups:
            if len(groups) == MAX_GROUPS:
                continue
            size += HASH_PREFIX_BYTES if type(prefix[0]) is bytes else SOURCE_PREFIX_BYTES
        size += NUMBER_BYTES
        if size > MAX_BYTES:
            break
        groups.setdefault(prefix, []).append(identifier[-1])
    return tuple((*prefix, tuple(numbers)) for prefix, numbers in groups.items())


def unpack(digest: Digest) -> Iterator[Identifier]:
    return ((*prefix, number) for *prefix, numbers in digest for number in numbers)


def too_large(digest: Digest) -> bool:
    return len(digest) > MAX_GROUPS or sum(len(group[-1]) for group in digest) > MAX_IDENTIFIERS


def select(oldest_first: Sequence[Identifier], rng: Random) -> Sequence[Identifier]:
    """Alternate between the newest identifiers and random ones, so that a digest of any length holds both."""
    newest = oldest_first[: -MAX_IDENTIFIERS - 1 : -1]
    drawn = rng.sample(oldest_first, len(newest))
    return list(dict.fromkeys(identifier for pair in zip(newest, drawn) for identifier in pair))
