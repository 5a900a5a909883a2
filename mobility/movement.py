"""The movement of all hosts in a run: named trajectories with a common duration."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any

import numpy as np
from scipy.spatial import cKDTree

from roamcast.diagnostics import Diagnostic
from roamcast.mobility.contacts import TooDense, clipped, effort, find_contacts, united
from roamcast.mobility.geo import Origin
from roamcast.mobility.segments import Pieces, pieces
from roamcast.mobility.trajectory import Trajectory, shifted

GLANCES = 4  # instants


@dataclass(frozen=True)
class Trouble:
    """Something that a trace leaves open, and the reader option that resolves it."""

    option: str
    found: str
    cure: str
    at: float  # s in the file: when it first occurs

    def __str__(self) -> str:
        return f"found {self.found}; {self.cure}"


class Movement:
    """names[h] and trajectories[h] belong to host h; times run from 0 to `duration` (s).

    `duration` is what the trace declares, or else the time of the last waypoint. Positions exist
    for all times: a host stays at its first waypoint before it, and at its last one after it.

    warnings: consequences on which the user probably has to act.
    assumptions: short phrases for `summary` on what was cleaned or assumed, such as "heights ignored".
    notes: deprecated, like `units`, `trouble`, `unplaced` and `zero`; use `warnings` and `summary`.
    lasts: where the duration comes from, and how to declare a longer one; "" without a trace.
    units: the units in which the trace's bare numbers were read, as a sentence; "" if none were assumed.
    tail: s at the end of `duration` in which the last legs only run out, if the trace does not say when it ends.
    zero: the time in the file (s) that is 0 here.
    origin: where x = y = 0 is on Earth, if that is known.
    projected: the trace was in degrees, so its axes are known to fit the origin.
    unplaced: hosts that a trace names without a starting position; they need not be among `names`.
    trouble: what a trace leaves open and no option resolved; a run refuses it.
    links: for a contact trace, its contacts in the form of `contacts.find_contacts`. Its trajectories then say only
        when hosts exist, and asking for positions raises ValueError.
    """

    def __init__(
        self,
        names: Sequence[str],
        trajectories: Sequence[Trajectory],
        duration: float,
        notes: Sequence[str] = (),
        lasts: str = "",
        *,
        warnings: Sequence[Diagnostic] = (),
        assumptions: Sequence[str] = (),
        units: str = "",
        tail: float = 0.0,
        zero: float = 0.0,
        origin: Origin | None = None,
        projected: bool = False,
        links: np.recarray | None = None,
        unplaced: Sequence[str] = (),
        trouble: Sequence[Trouble] = (),
    ) -> None:
        if len(names) != len(trajectories):
            raise ValueError(f"found {len(names)} names for {len(trajectories)} trajectories; expected one for each")
        if len(set(names)) != len(names):
            raise ValueError("host names must differ")
        self.names = [str(name) for name in names]
        self.trajectories = list(trajectories)
        self.duration = float(duration)
        self.notes = tuple(notes)
        self.warnings, self.assumptions = tuple(warnings), tuple(assumptions)
        self.lasts, self.units, self.tail, self.zero = lasts, units, tail, zero
        self.origin, self.projected = origin, projected
        self.unplaced = tuple(unplaced)
        self.trouble = tuple(trouble)
        self.links = None if links is None else _checked(links, len(names))
        self.dimensions = max((t.points.shape[1] for t in self.trajectories), default=2)
        self._pieces: Pieces | None = None
        self._span = (np.inf, np.inf)  # while the current pieces hold
        self._current = np.empty(0, dtype=np.intp)

    @classmethod
    def of_contacts(
        cls, names: Sequence[str], links: np.ndarray, duration: float, notes: Sequence[str] = (), lasts: str = ""
    ) -> Movement:
        """A contact trace whose hosts always exist. `links`: of dtype CONTACT, in any order. Raises ValueError."""
        nowhere = Trajectory(np.zeros(1), np.zeros((1, 2)))
        return cls(names, [nowhere] * len(names), duration, notes, lasts, links=links.view(np.recarray))

    def __len__(self) -> int:
        return len(self.names)

    def summary(self) -> str:
        """Return one line on what was read, cleaned and assumed."""
        return "; ".join(filter(None, (f"{len(self)} hosts, {self.duration:g} s", self.units, *self.assumptions)))

    @property
    def pieces(self) -> Pieces:
        if self.links is not None:
            raise ValueError("a contact trace has no positions")
        if self._pieces is None:
            self._pieces = pieces(self.trajectories, self.dimensions)
        return self._pieces

    def positions(self, t: float) -> np.ndarray:
        """All hosts at `t`: a new array (n, dimensions) in m, NaN where a host is absent.

        Cheap when `t` advances in small steps: the current pieces are remembered.
        """
        if not self._span[0] <= t < self._span[1]:
            self._seek(t)
        return np.asarray(self._origin + self._velocity * (t - self._reference))

    def present(self, t: float) -> np.ndarray:
        """(n,) of bool: which hosts exist at `t`."""
        if self.links is not None:
            return np.array([way.present(t) for way in self.trajectories], dtype=bool)
        return np.asarray(~np.isnan(self.positions(t)[:, 0]))

    def contacts(self, radius: float, start: float = 0.0, end: float | None = None) -> np.recarray:
        """Every contact within `radius` (m) in [start, end], in the form of `contacts.find_contacts`.

        A contact trace has the same contacts for every radius. As with positions, an absent host has none.
        """
        end = self.duration if end is None else end
        if self.links is not None:
            return clipped(_while_present(self.links, self.trajectories), start, end)
        return find_contacts(self.pieces, radius, start, end)

    def met(self, radius: float, most: int) -> np.ndarray | None:
        """(n,) of bool: which hosts are ever within `radius` (m) of another one, from 0 to the duration.

        Exact. None if that takes more than `most` positions, or if there are too many contacts to count.
        """
        found = np.zeros(len(self), dtype=bool)
        if self.links is not None:
            contacts = self.contacts(radius)
            found[contacts.i] = found[contacts.j] = True
            return found
        if effort(self.pieces, radius, 0.0, self.duration) > most:
            return None
        for t in np.linspace(0.0, self.duration, GLANCES):  # most hosts meet somebody soon, and need no more
            here = self.positions(t)
            there = np.flatnonzero(~np.isnan(here[:, 0]))
            if len(there) > 1:
                found[there] |= (
                    cKDTree(here[there]).query(here[there], k=2, distance_upper_bound=radius)[0][:, 1] < np.inf
                )
        try:
            contacts = find_contacts(self.pieces, radius, 0.0, self.duration, np.flatnonzero(~found))
        except TooDense:
            return None
        found[contacts.i] = found[contacts.j] = True
        return found

    def window(self, start: float, duration: float) -> Movement:
        """`duration` seconds from `start`, with times relative to `start`."""
        parts = [trajectory.window(start, duration) for trajectory in self.trajectories]
        links = None if self.links is None else clipped(self.links, start, start + duration)
        if links is not None:
            links.up = np.minimum(shifted(links.up, start), duration)
            down = shifted(links.down, start).clip(links.up, duration)
            links.down = np.where(links.down == start + duration, duration, down)
        return Movement(self.names, parts, duration, self.notes, origin=self.origin, links=links)

    def first(self, count: int, names: Sequence[str] | None = None) -> Movement:
        """The first `count` hosts, under other names if given."""
        links = None if self.links is None else self.links[self.links.j < count].view(np.recarray)
        names, trajectories = names or self.names[:count], self.trajectories[:count]
        return Movement(names, trajectories, self.duration, self.notes, self.lasts, origin=self.origin, links=links)

    def replace(self, **changes: Any) -> Movement:
        """A copy with some of the constructor's arguments changed."""
        kept = "names trajectories duration notes lasts units tail zero origin projected links unplaced trouble".split()
        kept += ["warnings", "assumptions"]
        return Movement(**{name: getattr(self, name) for name in kept} | changes)

    def _seek(self, t: float) -> None:
        """Find the piece of every host that holds at `t`, from the last ones if time went on."""
        p = self.pieces
        forward = t >= self._span[1]
        current = self._current if forward else p.first[:-1].copy()
        late = np.flatnonzero(p.end[current] <= t)
        while len(late):
            current[late] += 1
            late = late[p.end[current[late]] <= t]
        self._current = current
        self._span = (p.begin[current].max(initial=-np.inf), p.end[current].min(initial=np.inf))
        self._origin, self._velocity = p.origin[current], p.velocity[current]
        self._reference = p.reference[current][:, None]


def _while_present(links: np.recarray, ways: Sequence[Trajectory]) -> np.recarray:
    """The parts of the contacts during which both hosts exist."""
    comes = np.array([not way.always_present for way in ways], dtype=bool)
    doubtful = comes[links.i] | comes[links.j]
    if not doubtful.any():
        return links
    lives = [way.lives.ravel().tolist() for way in ways]
    parts = [
        (i, j, *part)
        for i, j, up, down in links[doubtful].tolist()
        for span in _cut(lives[i], up, down)
        for part in _cut(lives[j], *span)
    ]
    return united(np.concatenate((links[~doubtful], np.array(parts, dtype=links.dtype))))


def _cut(borders: list[float], up: float, down: float) -> Iterator[tuple[float, float]]:
    """The parts of a span within the lives that have these borders; all in s."""
    for k in range(bisect_right(borders, up) // 2 * 2, len(borders), 2):
        if borders[k] > up and borders[k] >= down:
            return
        yield max(up, borders[k]), min(down, borders[k + 1])


def _checked(links: np.recarray, hosts: int) -> np.recarray:
    """The links in the form of `contacts.find_contacts`. Raises ValueError."""
    low, high = np.minimum(links.i, links.j), np.maximum(links.i, links.j)
    if not ((low >= 0) & (low < high) & (high < hosts) & (links.up <= links.down)).all():
        raise ValueError("a contact must join two different hosts of the movement, and must not end before it begins")
    return united(links)
