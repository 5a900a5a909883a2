"""The node's cache of event ids (extensions/papers/optimize/bloom.py), for events that are all known before the run.

The node adds ids one at a time, which would dominate the run time. This vectorized version reads them from arrays. It
uses the same hashes and gives the same answers, false positives included; a test compares whole runs.
"""

from collections import deque
from collections.abc import Callable
from functools import lru_cache

import numpy as np
from numpy.typing import NDArray

from roamcast.extensions.papers.experiments.thesis.costs import Groups
from roamcast.extensions.papers.experiments.thesis.jobs import Workload
from roamcast.extensions.papers.optimize.bloom import HASHES, Cache, Sample, digest, layout
from roamcast.node.types import EventId

type Positions = NDArray[np.uint32]  # (events, HASHES): the bits of each id in a filter
_BATCH = 10_000  # events that are hashed together
_SPAN = 2048  # events that are looked up together


def event_id(number: int) -> EventId:
    """The id of a workload's event. It does not name the publisher, so that all runs can share the hashes."""
    return EventId(0, 1, number)


@lru_cache(maxsize=100)
def _digests(batch: int) -> bytes:
    return b"".join([digest(event_id(number)) for number in range(batch * _BATCH, (batch + 1) * _BATCH)])


def _positions(events: int, size: int) -> Positions:
    count, width = layout(size)
    words = np.frombuffer(b"".join(map(_digests, range(events // _BATCH + 1))), ">u4").reshape(-1, 1 + HASHES)
    found: Positions = words[:, :1] % count * (8 * width) + words[:, 1:] % (8 * width)
    return found


def _bit_set(bits: NDArray[np.bool_]) -> int:
    return int.from_bytes(np.packbits(bits, bitorder="little").tobytes(), "little")


class _Filter(bytes):
    """Many brokers query nearly the same events, so the result is computed once for a whole range of events."""

    bits: NDArray[np.bool_]
    passing: dict[int, int]  # by span: a bit for each event

    def look_up(self, span: int, positions: Positions) -> int:
        asked = positions[span * _SPAN : (span + 1) * _SPAN]
        passes = self.bits.take(asked[:, 0])
        left = passes.nonzero()[0]  # the first hash rules out the majority
        passes[left] = np.logical_and.reduce(self.bits.take(asked.take(left, axis=0).T))
        self.passing[span] = found = _bit_set(passes)
        return found


class _Sample(Sample):
    def __init__(self, events: Groups, positions: Positions) -> None:
        self._positions = positions
        self._spans: list[tuple[int, int]] = []  # each with a bit for each of its events
        if len(events):
            first, last = int(events[0]) // _SPAN, int(events[-1]) // _SPAN
            own = np.zeros((last - first + 1) * _SPAN, bool)
            own[events - first * _SPAN] = True
            self._spans = list(enumerate(map(_bit_set, own.reshape(-1, _SPAN)), first))

    def found_in(self, bloom: bytes) -> int:
        assert isinstance(bloom, _Filter)
        found = 0
        for span, own in self._spans:
            passing = bloom.passing.get(span)
            found = found << _SPAN | own & (bloom.look_up(span, self._positions) if passing is None else passing)
        return found


class _Cache(Cache):
    def __init__(
        self, capacity: int, periods: int, size: int, events: Groups, positions: Positions, published: Callable[[], int]
    ) -> None:
        self._most_ids = capacity
        self._bytes = size
        self._events = events
        self._positions = positions
        self._published = published
        self._ends = deque([0] * (periods + 1), maxlen=periods + 1)  # how many ids it had seen when each period ended

    def add(self, event: EventId) -> None:
        """Do nothing, since `events` has the whole workload."""

    def end_period(self) -> tuple[bytes, Sample]:
        ends = self._ends
        ends.append(int(self._events.searchsorted(self._published())))
        first = max(ends[0], ends[-1] - self._most_ids)
        kept = self._events[first : ends[-1]]
        sample = kept if first > ends[0] else self._events[ends[1] : ends[-2]]
        bloom = _Filter()
        bloom.bits = np.zeros(8 * self._bytes, bool)
        bloom.passing = {}
        bloom.bits.put(self._positions.take(kept, axis=0), True)
        return bloom, _Sample(sample, self._positions)


def caches(workload: Workload, capacity: int, periods: int, size: int, now: Callable[[], float]) -> list[Cache]:
    """A `Cache(capacity, periods, size)` for each broker, in which its events appear when they are published.

    `now` gives the time in ticks.
    """
    groups = workload.event_groups()
    times = workload.event_times
    positions = _positions(len(times), size)
    brokers = groups.ravel()
    events = np.argsort(brokers, kind="stable") // groups.shape[1]  # by broker, then by time
    ends = np.bincount(brokers, minlength=workload.scenario.brokers).cumsum()
    return [
        _Cache(capacity, periods, size, own, positions, lambda: int(times.searchsorted(now())))
        for own in np.split(events, ends[:-1])
    ]
