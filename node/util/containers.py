"""A memory that is bounded: of more than it holds, what was remembered longest ago is forgotten."""

from __future__ import annotations

from collections import OrderedDict
from typing import TypeVar

K = TypeVar("K")
V = TypeVar("V")

LATELY = 5.0  # s; far longer than a copy of a message is under way


class BoundedDict(OrderedDict[K, V]):
    """A dict of at most `most` entries, the one remembered longest ago first. (A plain dict that loses its first
    entries is slow to find the next one.)"""

    def __init__(self, most: int) -> None:
        super().__init__()
        self.most = most

    def put(self, key: K, value: V) -> tuple[K, V] | None:
        """Enter it, or enter it anew; what had to be forgotten for it."""
        self[key] = value
        self.move_to_end(key)
        return self.popitem(last=False) if len(self) > self.most else None


class SeenSet(BoundedDict[K, None]):
    """What has come before."""

    def add_if_new(self, key: K) -> bool:
        """Remember it; False if it has come before, as far back as is remembered."""
        if key in self:
            return False
        self.put(key, None)
        return True


class ExpiringSet(BoundedDict[K, float]):
    """What has come within LATELY seconds. For numbers that count up: a forger can claim them in advance, and `SeenSet`
    would keep his claims until their owner gets there."""

    def add_if_new(self, key: K, now: float) -> bool:
        """Remember it; False if it has come lately, as far back as is remembered."""
        if key in self and now - self[key] < LATELY:
            return False
        self.put(key, now)
        return True


Window = tuple[int, int]  # the highest number; bits: bit i is set when `highest - i` has come


def update_window(highest: int, bits: int, number: int, mask: int) -> Window | None:
    """The window with this number in it, None if it has come before. `mask`: as many ones as the window is wide; the
    number must not lie below that."""
    ahead = number - highest
    if ahead > 0:
        return number, (bits << ahead | 1) & mask if ahead < mask.bit_length() else 1
    return None if bits >> -ahead & 1 else (highest, bits | 1 << -ahead)
