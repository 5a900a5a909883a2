"""An episode, and the gaps of which it consists. All times are in s.

A *gap* stands in for a missing link, so that the parts of the network and the open gaps always form one tree. Each gap
thus divides all hosts into two sides. An episode lasts until its last gap has closed.
"""

import math
from bisect import bisect_right
from collections.abc import Iterable
from dataclasses import dataclass, field

from roamcast.analysis.disruptions.host_sets import HostSet
from roamcast.analysis.disruptions.service import ServiceLink

type Span = tuple[float, float]  # a start and an end


@dataclass(eq=False)
class Gap:
    """A missing link."""

    episode: int  # its index
    lost_link: ServiceLink | None  # None for a host that went down, or has yet to join
    owner: int | None  # the client without a broker, or the host that has had no link to a broker since its start
    sides: list[tuple[float, HostSet]]  # the hosts on one side, from each time on
    path_changes: list[float] = field(default_factory=list)  # radio contact across it began, ended, began, ...
    closed: float = math.inf
    new_link: ServiceLink | None = None  # that closed it; None if the cut-off host went down instead
    joined_parts: tuple[HostSet, HostSet] = (0, 0)  # by the new link; the first had been cut off

    @property
    def side(self) -> HostSet:
        """The hosts that are on one side now."""
        return self.sides[-1][1]

    @property
    def cut_off(self) -> HostSet:
        """The hosts that the break cut off."""
        return self.sides[0][1]

    def has_path(self, t: float) -> bool:
        """Return whether a radio contact crosses the gap at this time, or last did if it is closed by then."""
        return bisect_right(self.path_changes, t) % 2 == 1


@dataclass(eq=False)
class Episode:
    """A disruption, with the columns of its row that the break determines. A broken route has no gaps."""

    kind: str
    cause: str
    broke: float
    host: int | None = None
    peer: int | None = None
    links: list[str] = field(default_factory=list)
    gaps: list[Gap] = field(default_factory=list)
    restarted: float = math.nan
    search_began: float = math.inf  # It ends the detection.
    without_tree: bool = False  # Mere contacts stood in for service links, so no record shows its phases.

    @property
    def closed(self) -> float:
        """When its last gap closed, or inf."""
        return max((gap.closed for gap in self.gaps), default=self.broke)

    def gaps_by_end(self) -> list[Gap]:
        return sorted(self.gaps, key=lambda gap: gap.closed)

    def is_fall_of(self, host: int) -> bool:
        return self.kind == "host" and self.host == host

    def is_return_of(self, publisher: int, subscriber: int) -> bool:
        """Return whether the episode is the absence of one of a pair's own hosts."""
        return self.kind in ("host", "startup") and self.host in (publisher, subscriber)


def times_with_path(gaps: Iterable[Gap], end: float) -> list[Span]:
    """Return the times before `end` in which a radio contact crossed one of these gaps. They may overlap."""
    spans: list[Span] = []
    for gap in gaps:
        changes = [*gap.path_changes, min(gap.closed, end)]
        spans += zip(changes[::2], changes[1::2], strict=False)
    return spans


def covered(spans: Iterable[Span], start: float, end: float) -> float:
    """Return how much of the time from `start` to `end` lies in any of the spans."""
    total = 0.0
    counted_until = start
    for up, down in sorted(spans):
        total += max(min(down, end) - max(up, counted_until), 0.0)
        counted_until = max(counted_until, down)
    return round(total, 6)
