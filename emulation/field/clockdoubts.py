"""Aligned clocks, held against the records once more: a sentence for each thing that does not fit."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping
from itertools import groupby, pairwise

from roamcast.emulation.field.clocks.alignment import APART, DRIFT, MINUTE, Aligned, Clock, Life, LifeId, datagrams

LONGEST = 1.0  # s that a datagram takes, and by which an estimate may move
SLEW = 10 * DRIFT  # by which a time daemon may make two clocks part
CAUSE = "a host was paused or slept unnoticed, or records are wrong"


def notes(lives: Mapping[LifeId, Life], aligned: Aligned) -> Iterator[str]:
    """`lives`: each node's in the order of its file."""
    clocks = aligned.clocks
    for name, clock in sorted(clocks.items()):
        if math.isinf(clock.wrong):
            yield (
                f"node {name[0]}, life {name[1]}: only events place it, and no recorded datagram; an event may come "
                "long after its publication, and all times of this life are then off by as much"
            )
        yield from _jumps(name, clock)
        for other in sorted(lives[name].heard.keys() & clocks.keys()):
            if (min(name, other), max(name, other)) not in aligned.disagreeing:  # those have their note
                yield from _misfits(other, name, lives, clocks)
    for a, b in pairwise(sorted((name for name in lives if name in clocks), key=lambda name: name[0])):
        early = clocks[a].run_time(lives[a].last) - clocks[b].run_time(lives[b].first)
        if a[0] == b[0] and early > APART:
            yield (
                f"node {a[0]}: life {b[1]} seems to begin {early:,.1f} s before life {a[1]} ends, though its records "
                "come later: the times of one are off, or two devices had this id"
            )


def disputes(aligned: Aligned) -> Iterator[str]:
    """Samples that contradict each other: those that were left out, and where nothing tells which are true."""
    for (a, b), (count, worst) in aligned.disagreeing.items():
        yield (
            f"{count:,} {'record' if count == 1 else 'records'} of when nodes {a[0]} and {b[0]} heard each other left "
            f"out of the alignment of their clocks: up to {worst:.3g} s off from the rest"
        )
    for (a, b), doubt in aligned.doubts.items():
        if {a, b} <= aligned.clocks.keys():
            yield (
                f"the records of when nodes {a[0]} and {b[0]} heard each other contradict each other or those of other "
                "nodes, and nothing proves which are true: datagrams were forged, or a clock jumped or was slewed; "
                f"clocks that depend on them may be off by {doubt:,.2f} s, and their error bounds, if any, include that"
            )


def _jumps(name: LifeId, clock: Clock) -> Iterator[str]:
    """Where the offset changes faster than clocks drift, nothing tells when it did."""
    knots = pairwise(zip(clock.at, clock.offsets, strict=True))
    jumps = [(t + a, u + b, abs(b - a)) for (t, a), (u, b) in knots if abs(b - a) > LONGEST + SLEW * (u - t)]
    if jumps:
        times = [t for jump in jumps for t in jump[:2]]
        yield (
            f"node {name[0]}: its clock moves by {sum(jump[2] for jump in jumps):,.1f} s against the reference between "
            f"{min(times):.1f} and {max(times):.1f} s, and its times there may be off by as much: {CAUSE}"
        )


def _misfits(a: LifeId, b: LifeId, lives: Mapping[LifeId, Life], clocks: Mapping[LifeId, Clock]) -> Iterator[str]:
    """Datagrams of `a` that reach `b` before they were sent, or late for longer than a minute. A host that stalled
    reads its late ones all at once."""
    slack = LONGEST + sum(clocks[name].wrong for name in (a, b) if math.isfinite(clocks[name].wrong))
    times = sorted((clocks[b].run_time(t), clocks[a].run_time(sent)) for sent, t in datagrams(lives[a], a, lives[b]))
    odd: list[tuple[float, float]] = []
    for off, run in groupby(((t, t - sent) for t, sent in times), key=lambda one: abs(one[1]) > slack):
        row = list(run)
        if off and (row[-1][0] - row[0][0] > MINUTE or any(delay < 0 for _, delay in row)):
            odd += row
    if odd:
        yield (
            f"the aligned clocks of node {a[0]} and node {b[0]} do not fit {len(odd):,} of {len(times):,} datagrams "
            f"between them, from {odd[0][0]:.1f} s on, by up to {max(abs(delay) for _, delay in odd):,.1f} s: {CAUSE}"
        )
