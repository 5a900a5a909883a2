"""Warnings about a movement that do not depend on the format of its trace."""

import unicodedata
from collections.abc import Iterator, Sequence

import numpy as np

from roamcast.diagnostics import Diagnostic
from roamcast.mobility.movement import Movement

_MAX_TAIL_SHARE = 0.05  # of the time in use
_MIN_POSITIONS = 10  # needed to call another position far away


def check_tail(movement: Movement, key: str, start: float, end: float) -> Iterator[Diagnostic]:
    """Warn if the tail covers over 5 % of [start, end] (s)."""
    stop = movement.end
    if movement.tail and end - (stop + movement.end_margin) > _MAX_TAIL_SHARE * (end - start):
        message = f"no leg begins after {stop:.0f} s, and hosts stop one by one until {movement.duration:.0f} s"
        yield Diagnostic("trace-tail", key, message, "use only the time for which the trace was generated")


def check_names(names: Sequence[str], key: str) -> Iterator[Diagnostic]:
    """Warn if the names of two hosts differ only in letter case, Unicode form or a stray punctuation mark."""
    spellings: dict[str, str] = {}
    for name in names:
        first = spellings.setdefault(unicodedata.normalize("NFKC", name).casefold().strip(" .,;"), name)
        if first != name:
            message = f"{ascii(first)} and {ascii(name)} count as two hosts"
            yield Diagnostic("similar-names", key, message, "if they are one, spell its name in one way")
            return


def check_overlap(movement: Movement, key: str) -> Iterator[Diagnostic]:
    """Warn if there are several hosts, but never two at a time."""
    spans = np.concatenate([trajectory.presence for trajectory in movement.trajectories])
    spans = spans[spans[:, 0].argsort()]
    if len(movement) > 1 and (spans[1:, 0] >= spans[:-1, 1]).all():
        message = f"no two of the {len(movement)} hosts are recorded at the same time, so they never meet"
        hint = "check the dates and time zones; in a folder, all tracks of a file are one host"
        yield Diagnostic("disjoint-hosts", key, message, hint)


def check_placeholders(movement: Movement, key: str) -> Iterator[Diagnostic]:
    """Warn if hosts repeatedly move to a point that is farther from all others than those are from each other."""
    paths = [trajectory.points[:, :2] for trajectory in movement.trajectories]
    x, y = np.concatenate([path[1:][(path[1:] != path[:-1]).any(axis=1)] for path in paths]).T
    if len(x) <= _MIN_POSITIONS:
        return
    for extreme in (x.argmin(), x.argmax(), y.argmin(), y.argmax()):
        others = (x != x[extreme]) | (y != y[extreme])
        visits = len(x) - others.sum()
        if visits < 2 or others.sum() < _MIN_POSITIONS:
            continue
        distance = np.hypot(x[others] - x[extreme], y[others] - y[extreme]).min()
        if distance > np.hypot(np.ptp(x[others]), np.ptp(y[others])):
            message = f"hosts move to {x[extreme]:g}, {y[extreme]:g} {visits} times, far from all other positions"
            yield Diagnostic("placeholder-position", key, message, "remove these records if they mean 'no position'")
            return
