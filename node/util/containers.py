"""Containers of bounded size."""

from collections import OrderedDict

KEY_LIFETIME = 5.0  # s; far longer than a message is in transit


class BoundedDict[K, V](OrderedDict[K, V]):
    """An ordered dict that `put` keeps within `capacity` entries by evicting the oldest."""

    def __init__(self, capacity: int) -> None:
        super().__init__()
        self.capacity = capacity

    def put(self, key: K, value: V) -> tuple[K, V] | None:
        """Store the entry as the newest. Return the evicted entry, if any."""
        self[key] = value
        self.move_to_end(key)
        return self.popitem(last=False) if len(self) > self.capacity else None


class SeenSet[K](BoundedDict[K, None]):
    """Detects duplicates among the most recently added keys."""

    def add_if_new(self, key: K) -> bool:
        """Add the key and return True, or return False if it is present."""
        if key in self:
            return False
        self[key] = None
        if len(self) > self.capacity:
            self.popitem(last=False)
        return True


class ExpiringSet[K](BoundedDict[K, float]):
    """A SeenSet whose keys expire, so that a forged future sequence number cannot block the genuine one."""

    def add_if_new(self, key: K, now: float) -> bool:
        """Add the key and return True, or return False if it was added within KEY_LIFETIME of `now` (s)."""
        while self and now - next(iter(self.values())) >= KEY_LIFETIME:
            self.popitem(last=False)
        if key in self:
            return False
        self.put(key, now)
        return True


type Window = tuple[int, int]  # the highest number, and a bitmap whose bit i marks `highest - i` as received


def update_window(highest: int, bits: int, number: int, mask: int) -> Window | None:
    """Add a sequence number to an anti-replay window (RFC 4303, section 3.4.3). Return None for a duplicate.

    `mask` has a one for each position of the window. The number must not lie below the window.
    """
    ahead = number - highest
    if ahead > 0:
        return number, (bits << ahead | 1) & mask if ahead < mask.bit_length() else 1
    return None if bits >> -ahead & 1 else (highest, bits | 1 << -ahead)
