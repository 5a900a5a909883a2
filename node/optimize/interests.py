"""What a broker knows of the interests of the brokers around it: their filters, and the events it shares with them.

jaeger-self-managing-thesis, section 5.5.4, `env` in algorithm 17. The costs that the thesis also keeps here travel in
the messages, so that all brokers of a cycle judge by the same numbers.
"""

from __future__ import annotations

from roamcast.node.optimize.bloom import Sample
from roamcast.node.types import NodeId
from roamcast.node.util.containers import BoundedDict

BROKERS = 512  # the most that are remembered


class _Heard:
    __slots__ = ("at", "bloom", "count", "found", "own")

    def __init__(self, bloom: bytes, at: float) -> None:
        self.bloom, self.at = bloom, at
        self.own: Sample | None = None  # the ids that `found` and `count` were worked out for
        self.found = self.count = 0


class Environment:
    def __init__(self, own: Sample, lifetime: float) -> None:
        """A filter counts for `lifetime` seconds: the thesis's updateInterval."""
        self._own = own
        self._lifetime = lifetime
        self._heard: BoundedDict[NodeId, _Heard] = BoundedDict(BROKERS)

    def __len__(self) -> int:
        return len(self._heard)

    def renew(self, own: Sample, now: float) -> None:
        """Compare with these ids from now on, and forget stale filters."""
        self._own = own
        for node in [node for node in self._heard if not self.knows(node, now)]:
            del self._heard[node]

    def heard(self, node: NodeId, bloom: bytes, now: float) -> None:
        self._heard.put(node, _Heard(bloom, now))

    def knows(self, node: NodeId, now: float) -> bool:
        heard = self._heard.get(node)
        return heard is not None and now - heard.at <= self._lifetime

    def shared(self, j: NodeId) -> int:
        """I_ij: how many of this broker's events the known broker j has also consumed, false positives included."""
        return self._compared(j).count

    def shared_by_both(self, k: NodeId, j: NodeId) -> int:
        """I_ikj: the same for two known brokers."""
        return (self._compared(k).found & self._compared(j).found).bit_count()

    def _compared(self, node: NodeId) -> _Heard:
        """The comparison is the costly step, so it waits until it is needed, and its result is kept."""
        heard = self._heard[node]
        if heard.own is not self._own:
            heard.own, heard.found = self._own, self._own.found_in(heard.bloom)
            heard.count = heard.found.bit_count()
        return heard
