"""Hosts that slept during a walk, as a laptop does when its lid is closed.

The clock of a node's records stands still meanwhile, and its wall clock jumps ahead when it wakes. A wall clock also
jumps when it is set. The datagrams of others tell the two apart: after a sleep, they seem to come that much earlier.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from statistics import median
from typing import NamedTuple

from emulation.alignment import DRIFT, MINUTE, Life, LifeId, delays

STEP = 2.0  # s by which a wall clock jumps ahead; less is correction
NEAR = 5  # datagrams on each side of a jump that are compared


class Jump(NamedTuple):
    """Of a wall clock, ahead."""

    at: float  # s by the life's own clock
    step: float  # s


class Sleeps:
    """What the jumps of all lives were. `slept`: by life, in order. `unknown`: those of which no datagram tells,
    except in the first minute of a life that has met nobody yet: that is a clock being set after booting."""

    def __init__(self, lives: Mapping[LifeId, Life], jumps: Mapping[LifeId, Sequence[Jump]]) -> None:
        self.slept: dict[LifeId, list[Jump]] = defaultdict(list)
        self.unknown: dict[LifeId, list[Jump]] = defaultdict(list)
        for name, own in jumps.items():
            offsets = [_offsets(name, other, lives, way) for other in lives if other != name for way in (True, False)]
            for jump in own:
                found = {_was_sleep(jump, series) for series in offsets}
                if True in found:
                    self.slept[name].append(jump)
                elif False not in found and (jump.at > MINUTE or any(one and one[0][0] < jump.at for one in offsets)):
                    self.unknown[name].append(jump)

    def time(self, name: LifeId, t: float) -> float:
        """A time of a life's clock, had it kept running."""
        return t + sum(jump.step for jump in self.slept.get(name, ()) if t >= jump.at)

    def mend(self, name: LifeId, life: Life) -> None:
        """Change the times of a life to those of clocks that kept running."""
        if not self.slept:
            return
        life.first, life.last = self.time(name, life.first), self.time(name, life.last)
        life.sent = {counter: self.time(name, t) for counter, t in life.sent.items()}
        for heard in life.heard.values():
            heard[:] = [(counter, self.time(name, t)) for counter, t in heard]
        for other, events in life.followed.items():
            events[:] = [(self.time(other, published), self.time(name, t)) for published, t in events]
        if name in self.slept:  # the wall clock as it stands at the end
            life.walls = [wall - sum(jump.step for jump in self.slept[name]) for wall in life.walls[-1:]]


def _offsets(name: LifeId, other: LifeId, lives: Mapping[LifeId, Life], sent: bool) -> list[tuple[float, float]]:
    """(own time, the other's time less that) of what a life sent to another, or else heard of it; by time."""
    if sent:
        return sorted(delays(lives[name], name, lives[other]))
    return sorted((t, -late) for t, late in delays(lives[other], other, lives[name], there=True))


def _was_sleep(jump: Jump, offsets: Sequence[tuple[float, float]]) -> bool | None:
    """True if the other clock gained the step, False if it gained nothing, else None."""
    before = [one for one in offsets if one[0] < jump.at][-NEAR:]
    after = [one for one in offsets if one[0] >= jump.at][:NEAR]
    if not before or not after:
        return None
    gained = median(offset for _, offset in after) - median(offset for _, offset in before)
    slack = min(STEP + DRIFT * (after[-1][0] - before[0][0] + jump.step), jump.step / 2)
    return True if abs(gained - jump.step) < slack else False if abs(gained) < slack else None
