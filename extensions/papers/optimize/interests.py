"""The Bloom filters of nearby brokers, and the traffic that this broker shares with them.

jaeger-self-managing-thesis, section 5.5.4, `env` in algorithm 17. The costs that the thesis also keeps here travel in
the messages, so that all brokers of a cycle use the same numbers.
"""

from roamcast.extensions.papers.optimize.bloom import Sample
from roamcast.node.types import NodeId
from roamcast.node.util.containers import BoundedDict

MAX_BROKERS = 512


class _Entry:
    __slots__ = ("bloom", "count", "matches", "sample", "received_at")

    def __init__(self, bloom: bytes, received_at: float) -> None:
        self.bloom = bloom
        self.received_at = received_at
        self.sample: Sample | None = None  # the sample for which `matches` and `count` are valid
        self.matches = self.count = 0


class InterestTable:
    """Estimates `Interests`. A filter expires after `lifetime` seconds (the thesis's updateInterval)."""

    def __init__(self, sample: Sample, lifetime: float) -> None:
        self._sample = sample
        self._lifetime = lifetime
        self._entries: BoundedDict[NodeId, _Entry] = BoundedDict(MAX_BROKERS)

    def __len__(self) -> int:
        return len(self._entries)

    def renew(self, sample: Sample, now: float) -> None:
        """Replace the sample of local events, and remove expired filters."""
        self._sample = sample
        for node in [node for node in self._entries if not self.knows(node, now)]:
            del self._entries[node]

    def store(self, node: NodeId, bloom: bytes, now: float) -> None:
        self._entries.put(node, _Entry(bloom, now))

    def knows(self, node: NodeId, now: float) -> bool:
        entry = self._entries.get(node)
        return entry is not None and now - entry.received_at <= self._lifetime

    def shared(self, j: NodeId) -> int:
        return self._compared(j).count

    def shared_by_both(self, k: NodeId, j: NodeId) -> int:
        return (self._compared(k).matches & self._compared(j).matches).bit_count()

    def _compared(self, node: NodeId) -> _Entry:
        """Return a known broker's entry. The costly comparison is lazy and cached."""
        entry = self._entries[node]
        if entry.sample is not self._sample:
            entry.sample = self._sample
            entry.matches = self._sample.found_in(entry.bloom)
            entry.count = entry.matches.bit_count()
        return entry
