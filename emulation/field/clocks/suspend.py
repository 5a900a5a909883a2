"""Hosts that slept during a walk, as a laptop does when its lid is closed.

The clock of a node's records stands still meanwhile, and its wall clock jumps ahead when it wakes. A wall clock also
jumps when it is set. The datagrams of others tell the two apart: after a sleep, they seem to come that much earlier.
They also measure the sleep, whose length a wall clock often knows only to a second.
"""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from itertools import combinations
from statistics import median_low
from typing import NamedTuple

from roamcast.emulation.field.clocks.alignment import (
    BORN,
    DATAGRAMS,
    DRIFT,
    MINUTE,
    ONE_WAY,
    Clock,
    Life,
    LifeId,
    delays,
)
from roamcast.emulation.field.clocks.bounds import Bound

STEP = 0.1  # s by which a wall clock jumps ahead; no sleep is shorter
SLACK = 2.0  # s by which the delays on the two sides of a jump may differ
NEAR = 5  # datagrams on each side of a jump that are compared
MOST = 8  # further jumps between those datagrams that are tried as sleeps
BOOTING = 180.0  # s of a machine's monotonic clock within which a node starts at boot


class Jump(NamedTuple):
    """Of a wall clock, ahead."""

    at: float  # s by the life's own clock
    step: float  # s


class Sleeps:
    """What the jumps of all lives were. `slept`: by life, in order. `unknown`: those of which no datagram tells,
    except where a life that has met nobody yet has just booted (`_is_boot`). `published`: who did, and when."""

    def __init__(
        self,
        lives: Mapping[LifeId, Life],
        jumps: Mapping[LifeId, Sequence[Jump]],
        published: Iterable[tuple[LifeId, float]] = (),
    ) -> None:
        self.slept: dict[LifeId, list[Jump]] = defaultdict(list)
        self.unknown: dict[LifeId, list[Jump]] = defaultdict(list)
        began = dict(sorted((one for one in published if one[0] in jumps), reverse=True))  # the first of each life
        for name, own in jumps.items():
            sampled, offsets = (
                [
                    (series, jumps.get(other, ()))
                    for other in lives
                    for way in (True, False)
                    if other != name and (series := _offsets(name, other, lives, way, with_events))
                ]
                for with_events in (False, True)
            )
            for jump in own:
                found = {_was_sleep(jump, series, own, its) for series, its in sampled} - {None}
                # Events wait for a host that sleeps, and then look as if no time had passed. So they rule out no sleep.
                found = found or {_was_sleep(jump, series, own, its) for series, its in offsets} - {False}
                has_met = any(series[0][0] < jump.at for series, _ in offsets)
                if True in found:
                    self.slept[name].append(jump)
                elif False not in found and (
                    has_met or not _is_boot(jump, lives[name], own, began.get(name, math.inf))
                ):
                    self.unknown[name].append(jump)
        self.wrong: dict[tuple[LifeId, float], float] = {}  # s by which each sleep's length may be off, by its `at`
        self.assumed: set[tuple[LifeId, float]] = set()  # those of them that no datagram measured
        for name, slept in self.slept.items():
            for k, jump in enumerate(slept):
                lengths = (self._length(name, jump, other, lives) for other in lives if other != name)
                if not (measured := list(filter(None, lengths))):
                    self.assumed.add((name, jump.at))
                wrong, length = min(measured, default=(SLACK, jump.step))
                if abs(length - jump.step) > wrong:
                    slept[k] = Jump(jump.at, length)
                self.wrong[name, jump.at] = wrong + abs(length - slept[k].step)

    def _length(
        self, name: LifeId, jump: Jump, other: LifeId, lives: Mapping[LifeId, Life]
    ) -> tuple[float, float] | None:
        """The error and the length (s) of a sleep by another life's clock. It takes datagrams in both directions,
        before and after, without a further sleep of either in between."""
        own, its = ([one.at for one in (*self.slept.get(n, ()), *self.unknown.get(n, ()))] for n in (name, other))
        ways = [_offsets(name, other, lives, sent, False) for sent in (True, False)]
        bounds = []  # of the offset at the jump: the most before and after, then the least
        for series, sign in zip(ways, (1, -1), strict=True):
            before, after = _around(jump, series)
            for side in (before, after) if before else ():
                near = [
                    sign * offset + DRIFT * abs(t - jump.at)
                    for t, offset in side
                    if not any(at != jump.at and (t < at) != (jump.at < at) for at in own)
                    and not any((t + offset < at) != (sum(before[-1]) < at) for at in its)
                ]
                bounds += [sign * min(near)] if near else []
        if len(bounds) < 4 or bounds[0] < bounds[2] or bounds[1] < bounds[3]:  # one of them is false
            return None
        least, most = bounds[3] - bounds[0], bounds[1] - bounds[2]
        return ((most - least) / 2, (most + least) / 2) if most - least < SLACK else None

    def widened(self, clocks: Mapping[LifeId, Clock]) -> dict[LifeId, Clock]:
        """The clocks, with the errors of the sleeps. Any clock may have been aligned by way of a sleeper's."""
        wrong = sum(error for (name, _), error in self.wrong.items() if name in clocks)
        return {
            name: clock._replace(wrong=clock.wrong + wrong * (clock.by in (DATAGRAMS, ONE_WAY)))
            for name, clock in clocks.items()
        }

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


def _offsets(
    name: LifeId, other: LifeId, lives: Mapping[LifeId, Life], sent: bool, with_events: bool
) -> list[tuple[float, float]]:
    """(own time, the other's time less that) of what a life sent to another, or else heard of it; by time."""
    if sent:
        return sorted(delays(lives[name], name, lives[other], with_events=with_events))
    return sorted(
        (t, -late) for t, late in delays(lives[other], other, lives[name], there=True, with_events=with_events)
    )


def _around(jump: Jump, offsets: Sequence[Bound]) -> tuple[list[Bound], list[Bound]]:
    """The nearest before a jump, and after it."""
    return [one for one in offsets if one[0] < jump.at][-NEAR:], [one for one in offsets if one[0] >= jump.at][:NEAR]


def _is_boot(jump: Jump, life: Life, own: Sequence[Jump], published: float) -> bool:
    """Whether a jump may pass as a clock that is set after booting. `published`: when the life first did (s). Had it
    slept after that, those events would be counted against the hosts that it meets later."""
    if jump.at > MINUTE or life.zero > BOOTING:
        return False
    was = life.walls[-1] + jump.at - sum(one.step for one in own if one.at >= jump.at)
    return published >= jump.at or was < BORN


def _was_sleep(
    jump: Jump, offsets: Sequence[tuple[float, float]], own: Sequence[Jump], its: Sequence[Jump]
) -> bool | None:
    """True if only a sleep explains what the other clock gained, False if only a clock that was set does, else None.
    Each further jump between the datagrams, `own` or `its`, may be a sleep too: two equal sleeps gain nothing."""
    before, after = _around(jump, offsets)
    if not before or not after:
        return None
    gained = median_low(offset for _, offset in after) - median_low(offset for _, offset in before)
    first, last = before[(len(before) - 1) // 2], after[len(after) // 2]  # as far as the medians reach
    steps = [one.step for one in own if one != jump and first[0] < one.at <= last[0]]
    steps += [-one.step for one in its if sum(first) < one.at <= sum(last)]
    if len(steps) > MOST or DRIFT * (last[0] - first[0]) > jump.step / 2:
        return None
    rests = [gained - sum(slept) for count in range(len(steps) + 1) for slept in combinations(steps, count)]
    slack = min(SLACK + DRIFT * (after[-1][0] - before[0][0] + jump.step), jump.step / 2)
    is_sleep, is_set = (any(abs(rest - step) < slack for rest in rests) for step in (jump.step, 0.0))
    return None if is_sleep == is_set else is_sleep
