"""Finds the events from before this node's start that one neighbor has and another lacks. Times are in seconds.

No client here wants such events. But a host that has just restarted may be the only relay between two partitions.
"""

from collections.abc import Iterator, Mapping
from typing import Final, NamedTuple

from roamcast.node.strategies.mesh.mpl.history import Tag
from roamcast.node.strategies.mesh.mpl.requests import Listing
from roamcast.node.types import NodeId
from roamcast.node.util.recency import put_newest

# The latest summaries of this many neighbors are kept. Each new summary is compared with all of them, so the limit
# bounds that work.
MAX_SUMMARIES: Final = 16


class Summary(NamedTuple):
    since: float  # all events that the neighbor has received from this time on are listed
    tags: frozenset[Tag]
    skipped: Mapping[Tag, Listing]  # those that are too old for this node


class SummaryComparison:
    """Keeps the latest summary of a few neighbors."""

    def __init__(self) -> None:
        self._summaries: dict[NodeId, Summary] = {}

    def add(self, neighbor: NodeId, summary: Summary) -> Iterator[tuple[NodeId, Tag, Listing]]:
        """Yield the holder, tag and listing of each skipped event that another summary lacks."""
        put_newest(self._summaries, neighbor, summary, MAX_SUMMARIES)
        for other, earlier in self._summaries.items():
            if not summary.skipped and not earlier.skipped:
                continue
            for holder, having, lacking in ((neighbor, summary, earlier), (other, earlier, summary)):
                for tag, listing in having.skipped.items():
                    if listing.published_at >= lacking.since and tag not in lacking.tags:
                        yield holder, tag, listing
