"""An episode, and the gaps of which it consists. All times are in s.

A *gap* stands in for a missing link, so that the parts of the network and the open gaps always form one tree. Each gap
thus divides all hosts into two sides. An episode lasts until its last gap has closed.
"""

import math
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from roamcast.analysis.disruptions.host_sets import HostSet
    from roamcast.analysis.disruptions.service import ServiceLink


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

    @property
    def has_path(self) -> bool:
        """Whether a radio contact crosses the gap now."""
        return len(self.path_changes) % 2 == 1


@dataclass
class Episode:
    """A disruption, with the columns of its row that the break determines."""

    kind: str
    cause: str
    broke: float
    host: int | None = None
    peer: int | None = None
    links: list[str] = field(default_factory=list)
    gaps: list[Gap] = field(default_factory=list)

    def gaps_by_end(self) -> list[Gap]:
        return sorted(self.gaps, key=lambda gap: gap.closed)


def disruption_id(index: int) -> str:
    """Return the name by which tables and users refer to an episode."""
    return f"disruption-{index}"


def seconds_with_path(gaps: Iterable[Gap], end: float) -> float:
    """Return for how long before `end` a radio contact crossed any of these gaps."""
    intervals: list[tuple[float, float]] = []
    for gap in gaps:
        changes = [*gap.path_changes, min(gap.closed, end)]
        beginnings = changes[::2]
        ends = changes[1::2]
        intervals += zip(beginnings, ends, strict=False)
    total = 0.0
    counted_until = -math.inf
    for up, down in sorted(intervals):
        total += max(down - max(up, counted_until), 0.0)
        counted_until = max(counted_until, down)
    return round(total, 6)
