"""A rate on the records that strangers and local programs can provoke, so that they cannot fill a field node's disk."""

from __future__ import annotations

from collections import Counter
from collections.abc import Hashable, Mapping

from roamcast.node.bucket import Bucket

# kind -> the field that names whom it is about
PROVOKED = {
    "datagram_heard": "other",
    "identity_conflict": "other",
    "acknowledgement_forged": "neighbor",
    "settings_differ": "neighbor",
    "neighbor_up": "neighbor",
    "neighbor_down": "neighbor",
    "link_gained": "link",
    "link_lost": "link",
    "link_replaced": "",
    "tree_state": "",
    "buffer_dropped": "",
    "refused": "",
}
STRANGERS = 256, 1.0  # records of one kind: at once (a full table of neighbors), and per second
NEIGHBORS = 1024, 8.0  # the same for datagram_heard of two-way neighbors: 256 datagrams a second
BUFFERS = 16384, 64.0  # the same for buffer_dropped: one event can cause one for each of 256 devices
PAUSE = 10.0  # s between two reports of what was left out


class Rates:
    def __init__(self) -> None:
        self._buckets: dict[Hashable, Bucket] = {}
        self._left_out: Counter[str] = Counter()
        self._reported = 0.0

    def admits(self, t: float, kind: str, fields: Mapping[str, object], neighbor: bool) -> bool:
        """Whether to keep a record of PROVOKED. `neighbor`: it is about a two-way neighbor."""
        if str(fields.get("what")).startswith("event "):  # the reason for a lost event; its publication is recorded too
            return True
        # Apart, so that a flood of one does not hide the others: limits, and the samples that align neighbors' clocks.
        sample = neighbor and kind == "datagram_heard"
        key = kind, fields.get("limit"), sample
        if key not in self._buckets:
            self._buckets[key] = Bucket(
                *(NEIGHBORS if sample else BUFFERS if kind == "buffer_dropped" else STRANGERS), t
            )
        if self._buckets[key].take(1, t):
            return True
        self._left_out[kind] += 1
        return False

    def left_out(self, t: float, final: bool = False) -> dict[str, int]:
        """How many records of each kind were not admitted since the last report, if the next is due."""
        if not self._left_out or t < self._reported + PAUSE and not final:
            return {}
        counts, self._left_out, self._reported = self._left_out, Counter(), t
        return counts
