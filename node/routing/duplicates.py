"""Which events were seen: the memory that keeps an event from being handled twice.

jaeger-self-managing-thesis, definition 5 (nothing twice). An event's id is (source, boot epoch, sequence). Each source
has a window of sequence numbers, and one more if they jumped. What is older than the windows counts as seen, so a
source that was not evicted, and did not jump twice, is never delivered twice.

Whoever passes events on can forge them. Three rules keep a forger from silencing a source once he has stopped:

- A number far ahead leaves the old window in place, so the source's next event is new in one or the other.
- A window keeps a mark of each event's publication time, which a forger cannot know in advance. An event with a known
  id and another mark is a *rival*, and is new once.
- An event that is too old to tell by its number starts a window if it was published STALE_AFTER seconds after the latest in
  its source's highest window. No honest copy travels that long without stating its age.

A window takes memory for the events that have come, not for the numbers between them.
"""

from __future__ import annotations

import math
import struct
from array import array
from collections import OrderedDict
from collections.abc import Callable

from roamcast.node import capacity
from roamcast.node.types import Epoch, NodeId
from roamcast.node.util.containers import SeenSet, update_window
from roamcast.node.util.ratelimit import RateLimiter

WINDOW = 4096  # sequence numbers remembered per (source, epoch)
MASK = (1 << WINDOW) - 1
MAX_RIVALS = 4096
STALE_AFTER = 20.0  # s
PRIME = 65521  # the largest of 16 bits


def _life(source: NodeId, epoch: Epoch) -> int:
    """Both as one number, which takes a quarter of the memory of a pair."""
    return source << 32 | epoch


def _version(life: int, sequence: int, published: float) -> bytes:
    return struct.pack("QQd", life, sequence, published)


class _Window:
    """The latest sequence numbers that have come, as in node/util/containers.py, and their marks."""

    __slots__ = ("bits", "highest", "marks")

    def __init__(self, sequence: int) -> None:
        self.highest, self.bits = sequence, 0
        self.marks = array("H")  # one for each bit that is set, the lowest number first

    def holds(self, sequence: int) -> bool:
        return sequence <= self.highest and bool(self.bits >> self.highest - sequence & 1)

    def place(self, sequence: int) -> int:
        """Where the mark of a number that has come stands."""
        return len(self.marks) - 1 - (self.bits & (1 << self.highest - sequence) - 1).bit_count()

    def add(self, sequence: int, mark: int) -> int | None:
        """By how many the marks have grown; None if the number has come before."""
        moved = update_window(self.highest, self.bits, sequence, MASK)
        if moved is None:
            return None
        left = (self.bits >> max(WINDOW - (moved[0] - self.highest), 0)).bit_count()
        if left:
            del self.marks[:left]
        self.highest, self.bits = moved
        self.marks.insert(self.place(sequence) + 1, mark)
        return 1 - left


class _Source:
    __slots__ = ("before", "floor", "heard", "window")

    def __init__(self, sequence: int) -> None:
        self.window = _Window(sequence)
        self.before: _Window | None = None  # from before the numbers jumped
        self.floor = 0  # the highest number that belongs to `before`
        self.heard = 0.0  # s, when the last new event came into `window`

    def window_of(self, sequence: int) -> _Window | None:
        if -WINDOW < sequence - self.window.highest < WINDOW:
            return self.window
        if self.before is not None and sequence <= self.floor and -WINDOW < sequence - self.before.highest < WINDOW:
            return self.before
        return None

    def size(self) -> int:
        return len(self.window.marks) + (0 if self.before is None else len(self.before.marks))


class SeenEvents:
    def __init__(
        self, now: Callable[[], float] = float, signed: bool = False, limiter: RateLimiter | None = None
    ) -> None:
        """`now`: the clock (s). A world without forgers needs none. `signed`: events cannot be forged, so the last rule
        is off; it would only let old ones be played again."""
        self._stale = math.inf if signed else STALE_AFTER
        self._now = now
        self._sources: OrderedDict[int, _Source] = OrderedDict()  # least recently used first
        self._limiter = limiter
        self._rivals: SeenSet[bytes] = SeenSet(MAX_RIVALS)
        self._marks = 0

    def add_if_new(
        self, source: NodeId, epoch: Epoch, sequence: int, published: float, published_at: float | None = None
    ) -> bool:
        """Remember the event; False if it was seen or is too old to tell.

        `published_at`: about when it was published (s by our clock), if it comes from a cache or a replay."""
        key = _life(source, epoch)
        known = self._sources[key] = self._sources.get(key) or _Source(sequence)
        self._sources.move_to_end(key)
        window = known.window_of(sequence)
        if window is None:
            if self._too_old(known, sequence, published_at):
                return False
            window = self._start_window(known, sequence)
        mark = hash(published) % PRIME
        more = window.add(sequence, mark)
        if more is None:
            place = window.place(sequence)
            return window.marks[place] != mark and self._rivals.add_if_new(_version(key, sequence, published))
        if window is known.window:  # or true events would keep a forged window fresh, until they run into it
            known.heard = self._now()
        self._marks += more
        while len(self._sources) > capacity.SEEN_SOURCES or self._marks > capacity.SEEN_EVENTS:
            self._marks -= self._sources.popitem(last=False)[1].size()
            if self._limiter is not None:
                self._limiter.limit_reached("duplicate_filter_sources", len(self._sources))
        return True

    def has(
        self, source: NodeId, epoch: Epoch, sequence: int, published: float, published_at: float | None = None
    ) -> bool:
        """Whether `add_if_new` would say False; changes nothing."""
        known = self._sources.get(key := _life(source, epoch))
        if known is None:
            return False
        window = known.window_of(sequence)
        if window is None:
            return self._too_old(known, sequence, published_at)
        return window.holds(sequence) and (
            window.marks[window.place(sequence)] == hash(published) % PRIME
            or _version(key, sequence, published) in self._rivals
        )

    def contains(self, source: NodeId, epoch: Epoch, sequence: int, published_at: float = -math.inf) -> bool:
        """Whether an event with this id was seen, or is too old to tell if it was published at `published_at` (s)."""
        known = self._sources.get(_life(source, epoch))
        if known is None:
            return False
        window = known.window_of(sequence)
        return self._too_old(known, sequence, published_at) if window is None else window.holds(sequence)

    def is_outside_window(self, source: NodeId, epoch: Epoch, sequence: int) -> bool:
        """Of an event that `add_if_new` has just turned away: whether it was only too old to tell."""
        return self._sources[_life(source, epoch)].window_of(sequence) is None

    def _too_old(self, known: _Source, sequence: int, published_at: float | None) -> bool:
        return (
            sequence < known.window.highest
            and (self._now() if published_at is None else published_at) - known.heard < self._stale
        )

    def _start_window(self, known: _Source, sequence: int) -> _Window:
        self._marks -= known.size()
        new, old = _Window(sequence), known.window
        if sequence < old.highest:
            known.before = new
        else:
            # of the two that are left behind, the fuller one is more likely the source's own
            if known.before is None or old.bits.bit_count() >= known.before.bits.bit_count():
                known.before = old
            known.window = new
        known.floor = known.window.highest - WINDOW
        self._marks += known.size()
        return new


class RecoveredEvents(SeenEvents):
    """Unsigned events that came from caches. Here nothing is too old to tell, so a forged answer affects only its
    own id; the memory of what the tree brought judges that."""

    def _too_old(self, known: _Source, sequence: int, published_at: float | None) -> bool:
        return False
