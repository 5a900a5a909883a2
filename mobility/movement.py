"""The movement of all hosts in a run: named trajectories with a common duration."""

from bisect import bisect_right
from collections.abc import Iterator, Mapping, Sequence
from inspect import signature
from typing import Any

import numpy as np
import scipy

from roamcast.diagnostics import Diagnostic
from roamcast.mobility.contacts import FEW_HOSTS, TooDense, clip_contacts, find_contacts, merge_contacts, search_cost
from roamcast.mobility.geo import Origin
from roamcast.mobility.link_table import LinkTable
from roamcast.mobility.segments import Segments, split_segments
from roamcast.mobility.trajectory import Trajectory, present_at, shifted
from roamcast.util.phrases import counted

_PROBES = 4  # instants at which `Movement.met` looks before it computes contacts


class Movement:
    """The trajectories of all hosts; names[h] and trajectories[h] belong to host h.

    A host stays at its first waypoint until that time, and at its last one afterwards.

    Attributes:
        duration: s; as declared by the trace, or else the time of the last waypoint.
        duration_source: The origin of `duration`, such as "from its header"; "" without a trace.
        warnings: Consequences on which the user probably has to act.
        assumptions: Phrases for `summary` on the cleaning and the defaults, such as "heights ignored".
        tail: s at the end in which the last legs only run out (see `extent`).
        end_margin: s by which the generator may have stopped later than the estimate `end`.
        open_ended: Whether the hosts are meant to stay where their paths end, so that a run may outlast `duration`.
        final_velocities: m/s by name, if the trace says how its hosts go on after `duration`. `window` follows them.
        time_offset: The time in the file (s) that is 0 here.
        origin: The point on Earth at x = y = 0, if known.
        projected: Whether the trace was in degrees, so that x points east and y north.
        links: The contacts of a contact trace, in the form of `contacts.find_contacts`. Its trajectories say only
            when hosts exist, and asking for positions raises ValueError.
        link_table: The quality of directed links, which takes precedence over positions and contacts.
    """

    def __init__(
        self,
        names: Sequence[str],
        trajectories: Sequence[Trajectory],
        duration: float,
        *,
        duration_source: str = "",
        warnings: Sequence[Diagnostic] = (),
        assumptions: Sequence[str] = (),
        tail: float = 0.0,
        end_margin: float = 0.0,
        open_ended: bool = False,
        final_velocities: Mapping[str, Sequence[float]] = {},
        time_offset: float = 0.0,
        origin: Origin | None = None,
        projected: bool = False,
        links: np.recarray | None = None,
        link_table: LinkTable | None = None,
    ) -> None:
        if len(names) != len(trajectories):
            raise ValueError(f"found {len(names)} names for {len(trajectories)} trajectories; expected one for each")
        if len(set(names)) != len(names):
            raise ValueError("host names must differ")
        self.names = [str(name) for name in names]
        self.trajectories = list(trajectories)
        self.duration = float(duration)
        self.warnings = tuple(warnings)
        self.assumptions = tuple(assumptions)
        self.duration_source = duration_source
        self.tail = tail
        self.end_margin = end_margin
        self.open_ended = open_ended
        self.final_velocities = final_velocities
        self.time_offset = time_offset
        self.origin = origin
        self.projected = projected
        self.links = None if links is None else _validate_links(links, len(names))
        self.link_table = link_table
        self.dimensions = max((t.points.shape[1] for t in self.trajectories), default=2)
        self._segments: Segments | None = None
        self._span = (np.inf, np.inf)  # while the current segments hold
        self._current = np.empty(0, dtype=np.intp)

    @classmethod
    def of_contacts(
        cls, names: Sequence[str], links: np.ndarray, duration: float, duration_source: str = ""
    ) -> Movement:
        """Return a contact trace whose hosts always exist. `links` has dtype CONTACT. Raises ValueError."""
        placeholder = Trajectory(np.zeros(1), np.zeros((1, 2)))
        return cls(
            names, [placeholder] * len(names), duration, duration_source=duration_source, links=links.view(np.recarray)
        )

    @classmethod
    def of_link_table(cls, names: Sequence[str], table: LinkTable, duration: float) -> Movement:
        """Return hosts without positions, which have only the links of a table."""
        complete = LinkTable(table.rows, True, table.lines)
        return cls.of_contacts(names, table.contacts(), duration).replace(link_table=complete)

    def __len__(self) -> int:
        return len(self.names)

    @property
    def end(self) -> float:
        """The time (s) at which the `tail` begins, or else the duration."""
        return round(self.duration - self.tail, 6) if self.tail else self.duration

    @property
    def is_graph(self) -> bool:
        """Whether this is a static topology, whose links never end."""
        if self.link_table is not None and self.link_table.rows["time"].any():
            return False
        return self.links is not None and len(self.links) > 0 and bool(np.isinf(self.links.down).all())

    def summary(self, with_speed: bool = True) -> str:
        """Return one line on the hosts, duration, area and mean speed, followed by the cleaning and assumptions."""
        facts = [counted(len(self), "host"), f"{round(self.end, 3):.15g} s"]
        if self.link_table is not None and self.link_table.complete:
            del facts[1]
        elif self.links is not None and self.is_graph:
            facts[1] = counted(len(self.links), "permanent link")
        elif self.links is not None:
            facts.append(counted(len(self.links), "contact"))
        elif self.trajectories:
            paths = [trajectory.points[:, :2] for trajectory in self.trajectories]
            width, depth = np.ptp(np.concatenate(paths), axis=0)
            facts.append(f"{width:.0f} x {depth:.0f} m")
            if with_speed and (speed := self.mean_speed()) is not None:
                facts.append(f"mean speed {speed:.3g} m/s")
        if self.link_table is not None:
            facts.append(self.link_table.summary())
        return "; ".join((", ".join(facts), *self.assumptions))

    def mean_speed(self) -> float | None:
        """Return the mean horizontal speed (m/s) of the hosts while they exist, before the `tail`.

        Return None without positions, or if no host exists for any time.
        """
        end = self.end
        if self.links is not None or end <= 0:
            return None
        distance = seconds = 0.0
        for whole in self.trajectories:
            trajectory = whole if 0 <= whole.times[0] and whole.times[-1] <= end else whole.window(0.0, end)
            middles = trajectory.times[:-1] + np.diff(trajectory.times) / 2
            is_present = present_at(trajectory, np.nextafter(middles, -np.inf))  # a jump at an arrival is no move
            distance += np.hypot(*np.diff(trajectory.points[:, :2], axis=0).T)[is_present].sum()
            seconds += np.diff(trajectory.presence.clip(0.0, end)).sum()
        return float(distance / seconds) if seconds else None

    @property
    def segments(self) -> Segments:
        if self.links is not None:
            raise ValueError("a contact trace has no positions")
        if self._segments is None:
            self._segments = split_segments(self.trajectories, self.dimensions)
        return self._segments

    def positions(self, t: float) -> np.ndarray:
        """Return all positions at `t` as a new (n, dimensions) array in m, with NaN for absent hosts.

        Cheap when `t` advances in small steps: the current segments are remembered.
        """
        if not self._span[0] <= t < self._span[1]:
            self._seek(t)
        return np.asarray(self._origin + self._velocity * (t - self._reference))

    def present(self, t: float) -> np.ndarray:
        """Return an (n,) mask of the hosts that exist at `t`."""
        if self.links is not None:
            return np.array([trajectory.present(t) for trajectory in self.trajectories], dtype=bool)
        return np.asarray(~np.isnan(self.positions(t)[:, 0]))

    def contacts(self, radius: float, start: float = 0.0, end: float | None = None) -> np.recarray:
        """Return the contacts within `radius` (m) in [start, end], in the form of `contacts.find_contacts`.

        A contact trace has the same contacts for every radius. As with positions, an absent host has none.
        """
        end = self.duration if end is None else end
        if self.links is not None:
            return clip_contacts(_clip_to_presence(self.links, self.trajectories), start, end)
        return find_contacts(self.segments, radius, start, end)

    def met(self, radius: float, max_effort: int) -> np.ndarray | None:
        """Return an (n,) mask of the hosts that ever come within `radius` (m) of another host.

        Return None if the search needs more than `max_effort` positions, or finds too many contacts.
        """
        has_met = np.zeros(len(self), dtype=bool)
        if self.links is None and search_cost(self.segments, radius, 0.0, self.duration) > max_effort:
            return None
        if self.links is not None or len(self) <= FEW_HOSTS:
            contacts = self.contacts(radius)
            has_met[contacts.i] = has_met[contacts.j] = True
            return has_met
        for t in np.linspace(0.0, self.duration, _PROBES):  # most hosts have a neighbor at one of these times
            positions = self.positions(t)
            present = np.flatnonzero(~np.isnan(positions[:, 0]))
            if len(present) > 1:
                tree = scipy.spatial.cKDTree(positions[present])
                has_met[present] |= tree.query(positions[present], k=2, distance_upper_bound=radius)[0][:, 1] < np.inf
        try:
            contacts = find_contacts(self.segments, radius, 0.0, self.duration, np.flatnonzero(~has_met))
        except TooDense:
            return None
        has_met[contacts.i] = has_met[contacts.j] = True
        return has_met

    def window(self, start: float, duration: float) -> Movement:
        """Return `duration` seconds from `start`, with times relative to `start`."""
        parts = [trajectory.window(start, duration) for trajectory in self._continued(start + duration)]
        links = None if self.links is None else clip_contacts(self.links, start, start + duration)
        if links is not None:
            links.up = np.minimum(shifted(links.up, start), duration)
            down = shifted(links.down, start).clip(links.up, duration)
            links.down = np.where(links.down == start + duration, duration, down)
        table = self.link_table and self.link_table.window(start, duration)
        return Movement(self.names, parts, duration, origin=self.origin, links=links, link_table=table)

    def _continued(self, end: float) -> Iterator[Trajectory]:
        """Yield the trajectories, with their final velocities kept up until `end` (s)."""
        for name, path in zip(self.names, self.trajectories):
            if name in self.final_velocities and path.times[-1] < end:
                velocity = np.array(self.final_velocities[name][: path.points.shape[1]])
                last = path.points[-1] + velocity * (end - path.times[-1])
                path = Trajectory(np.append(path.times, end), np.vstack((path.points, last)), path.presence)
            yield path

    def first(self, count: int, names: Sequence[str] | None = None) -> Movement:
        """Return the first `count` hosts, renamed if `names` is given."""
        links = None if self.links is None else self.links[self.links.j < count].view(np.recarray)
        names = names or self.names[:count]
        renamed = zip(names, self.names)
        trajectories = self.trajectories[:count]
        return Movement(
            names,
            trajectories,
            self.duration,
            duration_source=self.duration_source,
            final_velocities={new: self.final_velocities[old] for new, old in renamed if old in self.final_velocities},
            origin=self.origin,
            links=links,
            link_table=self.link_table and self.link_table.renumbered({host: host for host in range(count)}),
        )

    def replace(self, **changes: Any) -> Movement:
        """Return a copy with some of the constructor's arguments changed."""
        return Movement(**{name: getattr(self, name) for name in signature(Movement).parameters} | changes)

    def _seek(self, t: float) -> None:
        """Find each host's segment at `t`, continuing from the current segments if `t` is later."""
        p = self.segments
        forward = t >= self._span[1]
        current = self._current if forward else p.first[:-1].copy()
        late = np.flatnonzero(p.end[current] <= t)
        while len(late):
            current[late] += 1
            late = late[p.end[current[late]] <= t]
        self._current = current
        self._span = (p.begin[current].max(initial=-np.inf), p.end[current].min(initial=np.inf))
        self._origin = p.origin[current]
        self._velocity = p.velocity[current]
        self._reference = p.reference[current][:, None]


def _clip_to_presence(links: np.recarray, trajectories: Sequence[Trajectory]) -> np.recarray:
    """Return the parts of the contacts during which both hosts exist."""
    intermittent = np.array([not trajectory.always_present for trajectory in trajectories], dtype=bool)
    affected = intermittent[links.i] | intermittent[links.j]
    if not affected.any():
        return links
    presence = [trajectory.presence.ravel().tolist() for trajectory in trajectories]
    parts = [
        (i, j, *part)
        for i, j, up, down in links[affected].tolist()
        for span in _intersect(presence[i], up, down)
        for part in _intersect(presence[j], *span)
    ]
    return merge_contacts(np.concatenate((links[~affected], np.array(parts, dtype=links.dtype))))


def _intersect(borders: list[float], up: float, down: float) -> Iterator[tuple[float, float]]:
    """Yield the parts of [up, down] within the intervals whose starts and ends alternate in `borders`."""
    for k in range(bisect_right(borders, up) // 2 * 2, len(borders), 2):
        if borders[k] > up and borders[k] >= down:
            return
        yield max(up, borders[k]), min(down, borders[k + 1])


def _validate_links(links: np.recarray, hosts: int) -> np.recarray:
    """Return the links in the form of `contacts.find_contacts`. Raises ValueError."""
    low, high = np.minimum(links.i, links.j), np.maximum(links.i, links.j)
    if not ((low >= 0) & (low < high) & (high < hosts) & (links.up <= links.down)).all():
        raise ValueError("a contact must join two different hosts of the movement, and must not end before it begins")
    return merge_contacts(links)
