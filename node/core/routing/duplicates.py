"""The duplicate filter, which keeps a broker from handling an event twice (jaeger-self-managing-thesis, definition 5).

An event's id is (source, epoch, sequence). Each source has a sliding window of sequence numbers, and a second window
after a jump. Older numbers count as seen. Duplicates can pass only if a source is evicted or jumps twice.

Any forwarder can forge unsigned events. Three rules restore a source's delivery after such an attack:

- A number far ahead leaves the previous window in place, so the source's next event is new in one of the two.
- A window stores a checksum of each publication time, which a forger cannot predict. An event with a known id and
  another checksum is a *conflict*, and is accepted once.
- An event below the windows starts a new one if it was published STALE_AFTER seconds after the highest window's last
  update. No honest copy travels that long without stating its age.
"""

import math
import struct
from array import array
from collections import OrderedDict
from collections.abc import Callable
from typing import Final

from roamcast.node.core.base import capacity
from roamcast.node.types import Epoch, NodeId
from roamcast.node.util.containers import SeenSet
from roamcast.node.util.ratelimit import RateLimiter

WINDOW: Final = 4096  # sequence numbers remembered per (source, epoch)
MASK: Final = (1 << WINDOW) - 1
MAX_CONFLICTS: Final = 4096
STALE_AFTER: Final = 20.0  # s
PRIME: Final = 65521  # the largest of 16 bits


def _incarnation(source: NodeId, epoch: Epoch, receiver: int = 0) -> int:
    """Pack all three into one integer, which takes a quarter of a tuple's memory."""
    return receiver << 64 | source << 32 | epoch


def _version(incarnation: int, sequence: int, published: float) -> bytes:
    return incarnation.to_bytes(16, "big") + struct.pack("Qd", sequence, published)


class _Window:
    """A bitmap of the latest sequence numbers received, with their checksums."""

    __slots__ = ("bits", "highest", "checksums")

    def __init__(self, sequence: int) -> None:
        self.highest = sequence
        self.bits = 0
        self.checksums = array("H")  # one for each bit that is set, the lowest number first

    def holds(self, sequence: int) -> bool:
        return sequence <= self.highest and bool(self.bits >> self.highest - sequence & 1)

    def index(self, sequence: int) -> int:
        """Return the position of a received number in `checksums`."""
        return len(self.checksums) - 1 - (self.bits & (1 << self.highest - sequence) - 1).bit_count()

    def add(self, sequence: int, checksum: int) -> int | None:
        """Add a number within WINDOW of the highest. Return the growth of `checksums`, or None for a duplicate."""
        ahead = sequence - self.highest
        if ahead <= 0:
            if self.holds(sequence):
                return None
            self.bits |= 1 << -ahead
            self.checksums.insert(self.index(sequence) + 1, checksum)
            return 1
        self.highest = sequence
        self.bits = self.bits << ahead | 1
        self.checksums.append(checksum)
        if self.bits <= MASK:
            return 1
        expired = (self.bits >> WINDOW).bit_count()
        del self.checksums[:expired]
        self.bits &= MASK
        return 1 - expired


class _Source:
    __slots__ = ("previous", "previous_limit", "updated_at", "window")

    def __init__(self, sequence: int) -> None:
        self.window = _Window(sequence)
        self.previous: _Window | None = None  # from before the numbers jumped
        self.previous_limit = 0  # the highest number that belongs to `previous`
        self.updated_at = 0.0  # s, when the last new event came into `window`

    def window_of(self, sequence: int) -> _Window | None:
        if -WINDOW < sequence - self.window.highest < WINDOW:
            return self.window
        if (
            self.previous is not None
            and sequence <= self.previous_limit
            and -WINDOW < sequence - self.previous.highest < WINDOW
        ):
            return self.previous
        return None

    def size(self) -> int:
        return len(self.window.checksums) + (0 if self.previous is None else len(self.previous.checksums))


class SeenEvents:
    """The events seen by one node. `signed` turns the third rule off, since it would only permit replay attacks.

    `published` is the event's own timestamp. `published_at` estimates a late event's publication by the clock `now`
    (s).
    """

    def __init__(
        self, now: Callable[[], float] = float, signed: bool = False, limiter: RateLimiter | None = None
    ) -> None:
        self._stale_after = math.inf if signed else STALE_AFTER
        self._now = now
        self._sources: OrderedDict[int, _Source] = OrderedDict()  # least recently used first
        self._limiter = limiter
        self._conflicts: SeenSet[bytes] = SeenSet(MAX_CONFLICTS)
        self._event_count = 0

    def add_if_new(
        self,
        source: NodeId,
        epoch: Epoch,
        sequence: int,
        published: float,
        published_at: float | None = None,
        receiver: int = 0,
    ) -> bool:
        """Remember the event and return True, or return False if it was seen or is below the windows.

        Each `receiver` has its own windows, within the common capacity. The queries below concern receiver 0.
        """
        key = _incarnation(source, epoch, receiver)
        state = self._sources.get(key)
        if state is None:
            state = self._sources[key] = _Source(sequence)
        self._sources.move_to_end(key)
        window = state.window_of(sequence)
        if window is None:
            if self._too_old(state, sequence, published_at):
                return False
            window = self._start_window(state, sequence)
        checksum = hash(published) % PRIME
        growth = window.add(sequence, checksum)
        if growth is None:
            index = window.index(sequence)
            return window.checksums[index] != checksum and self._conflicts.add_if_new(
                _version(key, sequence, published)
            )
        if window is state.window:  # otherwise genuine events would keep a forged window fresh
            state.updated_at = self._now()
        self._event_count += growth
        while len(self._sources) > capacity.SEEN_SOURCES or self._event_count > capacity.SEEN_EVENTS:
            self._event_count -= self._sources.popitem(last=False)[1].size()
            if self._limiter is not None:
                self._limiter.limit_reached("duplicate_filter_sources", len(self._sources))
        return True

    def remove_receiver(self, receiver: int) -> None:
        """Free a receiver's share of the capacity."""
        for key in [key for key in self._sources if key >> 64 == receiver]:
            self._event_count -= self._sources.pop(key).size()

    def has(
        self, source: NodeId, epoch: Epoch, sequence: int, published: float, published_at: float | None = None
    ) -> bool:
        """Return whether `add_if_new` would reject the event."""
        state = self._sources.get(key := _incarnation(source, epoch))
        if state is None:
            return False
        window = state.window_of(sequence)
        if window is None:
            return self._too_old(state, sequence, published_at)
        return window.holds(sequence) and (
            window.checksums[window.index(sequence)] == hash(published) % PRIME
            or _version(key, sequence, published) in self._conflicts
        )

    def contains(self, source: NodeId, epoch: Epoch, sequence: int, published_at: float = -math.inf) -> bool:
        """Like `has`, for an event of which only the id is known."""
        state = self._sources.get(_incarnation(source, epoch))
        if state is None:
            return False
        window = state.window_of(sequence)
        return self._too_old(state, sequence, published_at) if window is None else window.holds(sequence)

    def is_outside_window(self, source: NodeId, epoch: Epoch, sequence: int) -> bool:
        """Return whether `add_if_new` has just rejected this event for its age, rather than as a known duplicate."""
        return self._sources[_incarnation(source, epoch)].window_of(sequence) is None

    def _too_old(self, state: _Source, sequence: int, published_at: float | None) -> bool:
        return (
            sequence < state.window.highest
            and (self._now() if published_at is None else published_at) - state.updated_at < self._stale_after
        )

    def _start_window(self, state: _Source, sequence: int) -> _Window:
        self._event_count -= state.size()
        new, old = _Window(sequence), state.window
        if sequence < old.highest:
            state.previous = new
        else:
            # Keep the fuller of the two older windows, which is more likely genuine.
            if state.previous is None or old.bits.bit_count() >= state.previous.bits.bit_count():
                state.previous = old
            state.window = new
        state.previous_limit = state.window.highest - WINDOW
        self._event_count += state.size()
        return new


class RecoveredEvents(SeenEvents):
    """Unsigned events recovered from caches. None is too old, so a forged reply affects only its own id."""

    def _too_old(self, state: _Source, sequence: int, published_at: float | None) -> bool:
        return False
