"""A set of hosts is an integer with one bit per host, so `|`, `&` and `^` combine sets in one step."""

from collections.abc import Iterable, Iterator

import numpy as np

HostSet = int


def only(host: int) -> HostSet:
    return 1 << host


def set_of(hosts: Iterable[int]) -> HostSet:
    """Return the set of these distinct hosts."""
    return sum(map(only, hosts))


def holds(hosts: HostSet, host: int) -> bool:
    return bool(hosts >> host & 1)


def members(hosts: HostSet) -> Iterator[int]:
    """Yield the ids in the set, in ascending order."""
    while hosts:
        lowest = hosts & -hosts
        yield lowest.bit_length() - 1
        hosts ^= lowest


def as_mask(hosts: HostSet, count: int) -> np.ndarray:
    """Return the set as booleans of shape (count,)."""
    packed = np.frombuffer(hosts.to_bytes(count // 8 + 1, "little"), np.uint8)
    return np.unpackbits(packed, count=count, bitorder="little").view(bool)
