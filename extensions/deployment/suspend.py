"""Detect and measure system suspend, as when a laptop's lid is closed.

The monotonic clock of the records stops during suspend, so the wall clock appears to jump. Setting the wall clock looks
the same locally, but only a suspension changes the offset to other nodes.
"""

import math
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from itertools import combinations
from statistics import median_low
from typing import NamedTuple

from roamcast.emulation.clocks.alignment import (
    DATAGRAMS,
    MIN_WALL_TIME,
    ONE_WAY,
    Clock,
    Network,
    Observations,
    delays,
)
from roamcast.emulation.clocks.bounds import MAX_DRIFT, Bound, IncarnationId
from roamcast.emulation.clocks.drift import MINUTE

MIN_JUMP = 0.1  # s; smaller steps of a wall clock are ignored
SLACK = 2.0  # s by which the delays on the two sides of a jump may differ
SAMPLES_PER_SIDE = 5  # datagrams on each side of a jump that are compared
MAX_OTHER_JUMPS = 8  # further jumps between those datagrams that are tried as sleeps
MAX_BOOT_TIME = 180.0  # s of a machine's monotonic clock within which a node starts at boot


class Jump(NamedTuple):
    """A forward step of a wall clock."""

    at: float  # local time (s)
    step: float  # s


class Suspensions:
    """Classification of wall-clock jumps. `published` holds (publisher, local time) for each event.

    `confirmed` lists each incarnation's suspensions, and `undecided` the jumps that no datagram explains.
    """

    def __init__(
        self,
        network: Network,
        jumps: Mapping[IncarnationId, Sequence[Jump]],
        published: Iterable[tuple[IncarnationId, float]] = (),
    ) -> None:
        self.confirmed: dict[IncarnationId, list[Jump]] = defaultdict(list)
        self.undecided: dict[IncarnationId, list[Jump]] = defaultdict(list)
        first_event = dict(sorted((item for item in published if item[0] in jumps), reverse=True))  # earliest wins
        for name, local in jumps.items():
            sampled, offsets = (
                [
                    (series, jumps.get(other, ()))
                    for other in network
                    for sent in (True, False)
                    if other != name and (series := _offsets(name, other, network, sent, with_events))
                ]
                for with_events in (False, True)
            )
            for jump in local:
                verdicts = {_classify(jump, series, local, remote) for series, remote in sampled} - {None}
                # Events queue up for a suspended host, so they can confirm a suspension but not refute it.
                verdicts = verdicts or {_classify(jump, series, local, remote) for series, remote in offsets} - {False}
                has_met = any(series[0][0] < jump.at for series, _ in offsets)
                if True in verdicts:
                    self.confirmed[name].append(jump)
                elif False not in verdicts and (
                    has_met or not _is_boot(jump, network[name], local, first_event.get(name, math.inf))
                ):
                    self.undecided[name].append(jump)
        self._errors: dict[
            tuple[IncarnationId, float], float
        ] = {}  # (incarnation, jump time) -> error of the duration (s)
        for name, slept in self.confirmed.items():
            for k, jump in enumerate(slept):
                lengths = (self._measure(name, jump, other, network) for other in network if other != name)
                error, length = min(filter(None, lengths), default=(SLACK, jump.step))
                if abs(length - jump.step) > error:
                    slept[k] = Jump(jump.at, length)
                self._errors[name, jump.at] = error + abs(length - slept[k].step)

    def _measure(
        self, name: IncarnationId, jump: Jump, other: IncarnationId, network: Network
    ) -> tuple[float, float] | None:
        """Return (error, duration) of a suspension in s, or None without two-way traffic before and after it."""
        local, remote = (
            [item.at for item in (*self.confirmed.get(n, ()), *self.undecided.get(n, ()))] for n in (name, other)
        )
        directions = [_offsets(name, other, network, sent, False) for sent in (True, False)]
        bounds = []  # on the offset: upper before, upper after, lower before, lower after
        for series, sign in zip(directions, (1, -1), strict=True):
            before, after = _around(jump, series)
            if not before:
                continue
            for side in (before, after):
                near = [
                    sign * offset + MAX_DRIFT * abs(t - jump.at)
                    for t, offset in side
                    if not any(at != jump.at and (t < at) != (jump.at < at) for at in local)
                    and not any((t + offset < at) != (sum(before[-1]) < at) for at in remote)
                ]
                if near:
                    bounds.append(sign * min(near))
        if len(bounds) < 4 or bounds[0] < bounds[2] or bounds[1] < bounds[3]:  # one of them is false
            return None
        shortest = bounds[3] - bounds[0]
        longest = bounds[1] - bounds[2]
        return ((longest - shortest) / 2, (longest + shortest) / 2) if longest - shortest < SLACK else None

    def widen_errors(self, clocks: Mapping[IncarnationId, Clock]) -> dict[IncarnationId, Clock]:
        """Add the errors of all suspensions to the clocks, since any path may lead through a suspended host."""
        error = sum(bound for (name, _), bound in self._errors.items() if name in clocks)
        return {
            name: clock._replace(error=clock.error + error * (clock.method in (DATAGRAMS, ONE_WAY)))
            for name, clock in clocks.items()
        }

    def time(self, name: IncarnationId, t: float) -> float:
        """Return local time `t` (s) as if the clock had kept running."""
        return t + sum(jump.step for jump in self.confirmed.get(name, ()) if t >= jump.at)

    def correct(self, name: IncarnationId, observed: Observations) -> None:
        """Add the time spent in suspend to an incarnation's observations, in place."""
        if not self.confirmed:
            return
        observed.first, observed.last = self.time(name, observed.first), self.time(name, observed.last)
        observed.sent = {counter: self.time(name, t) for counter, t in observed.sent.items()}
        for heard in observed.heard.values():
            heard[:] = [(counter, self.time(name, t)) for counter, t in heard]
        for other, events in observed.deliveries.items():
            events[:] = [(self.time(other, published), self.time(name, t)) for published, t in events]
        if name in self.confirmed:  # the wall clock as it stands at the end
            observed.wall_offsets = [
                wall - sum(jump.step for jump in self.confirmed[name]) for wall in observed.wall_offsets[-1:]
            ]


def _offsets(
    name: IncarnationId, other: IncarnationId, network: Network, sent: bool, with_events: bool
) -> list[tuple[float, float]]:
    """Return sorted (local time, offset of `other`) samples from traffic sent to `other`, or received from it."""
    sender, receiver = (name, other) if sent else (other, name)
    datagrams, events = delays(network[sender], sender, network[receiver], at_receiver=not sent)
    samples = datagrams + events if with_events else datagrams
    return sorted((t, delay if sent else -delay) for t, delay in samples)


def _around(jump: Jump, offsets: Sequence[Bound]) -> tuple[list[Bound], list[Bound]]:
    """Return the nearest samples before and after a jump."""
    before = [(t, offset) for t, offset in offsets if t < jump.at]
    after = [(t, offset) for t, offset in offsets if t >= jump.at]
    return before[-SAMPLES_PER_SIDE:], after[:SAMPLES_PER_SIDE]


def _is_boot(jump: Jump, observed: Observations, local: Sequence[Jump], published: float) -> bool:
    """Return whether a jump looks like the clock being set at boot. `published` is the first publication (s)."""
    if jump.at > MINUTE or observed.zero > MAX_BOOT_TIME:
        return False
    wall_before = observed.wall_offsets[-1] + jump.at - sum(item.step for item in local if item.at >= jump.at)
    return published >= jump.at or wall_before < MIN_WALL_TIME


def _classify(
    jump: Jump, offsets: Sequence[tuple[float, float]], local: Sequence[Jump], remote: Sequence[Jump]
) -> bool | None:
    """Return True for a suspension, False for a clock that was set, and None if both or neither fit.

    Other jumps of either host between the samples may be suspensions too, and can cancel this one.
    """
    before, after = _around(jump, offsets)
    if not before or not after:
        return None
    offset_before = median_low(offset for _, offset in before)
    offset_after = median_low(offset for _, offset in after)
    gained = offset_after - offset_before

    # The other jumps matter as far as the medians reach.
    start, start_offset = before[(len(before) - 1) // 2]
    end, end_offset = after[len(after) // 2]
    remote_start = start + start_offset
    remote_end = end + end_offset
    steps = [other.step for other in local if other != jump and start < other.at <= end]
    steps += [-other.step for other in remote if remote_start < other.at <= remote_end]
    if len(steps) > MAX_OTHER_JUMPS or MAX_DRIFT * (end - start) > jump.step / 2:
        return None

    residuals = []  # the gain that remains for each choice of the other jumps that were suspensions
    for count in range(len(steps) + 1):
        for slept in combinations(steps, count):
            residuals.append(gained - sum(slept))
    elapsed = after[-1][0] - before[0][0] + jump.step
    slack = min(SLACK + MAX_DRIFT * elapsed, jump.step / 2)
    is_sleep = any(abs(residual - jump.step) < slack for residual in residuals)
    is_set = any(abs(residual) < slack for residual in residuals)
    if is_sleep == is_set:
        return None
    return is_sleep
