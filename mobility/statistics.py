"""Statistics of a movement: area, speeds, and the network that its contacts form.

Nothing is sampled: the values follow from the legs and from the instants at which contacts begin and end. Absent hosts
do not count. The tests compare the values with BonnMotion's Statistics and LinkDump (Aschenbruck et al., BonnMotion: a
mobility scenario generation and analysis tool, SIMUTools 2010).
"""

import math
from dataclasses import dataclass
from typing import NamedTuple

import numpy as np

from roamcast.mobility.movement import Movement

INSTANT = 1e-6  # s; a shorter leg comes from rounding, or is the instant of a host's last record
SNAPSHOT = 1.0  # s that a trace without a duration counts as
IDLE = 0.99  # share of a trace; if nothing happens for that long, its clock did not start at 0


def period(movement: Movement) -> tuple[float, float]:
    """Return the start and end (s) of the statistics: from the first record, but not before 0, up to the tail.

    Contact traces and ns-2 files may begin at 0 long before their first contact or move; they then count from that.
    A snapshot, which has no duration, counts as one second.
    """
    start = max(0.0, min(float(trajectory.times[0]) for trajectory in movement.trajectories))
    if movement.duration < start:  # it can only count from the first record
        return start, start + (movement.duration or SNAPSHOT)
    links = movement.links
    events = movement.segments.begin[movement.segments.velocity.any(axis=1)] if links is None else links.up
    if start == 0 and len(events) and IDLE * movement.end < events.min() < movement.end:
        start = float(events.min())
    return start, movement.end if movement.end > start else start + SNAPSHOT


def run_duration(movement: Movement, start: float) -> float | None:
    """Return the duration (s) of a run that replays a trace from `start` (s), in whole seconds if it is that long.

    Return None for a graph or a snapshot, which fit any duration, and if nothing follows `start`.
    """
    remaining = round(period(movement)[1] - start, 6)
    if movement.is_graph or movement.duration <= 0 or remaining <= 0:
        return None
    return int(remaining) or remaining


def before_zero(movement: Movement) -> float:
    """Return how long (s) the trace goes on before 0, where `period` begins at the earliest."""
    if movement.links is not None:
        return -float(movement.links.up.min(initial=0.0))
    return -min(0.0, *(float(trajectory.times[0]) for trajectory in movement.trajectories))


class Distribution(NamedTuple):
    """A distribution in six numbers. Quantiles are values that occur; they are not interpolated."""

    mean: float
    minimum: float
    p10: float
    median: float
    p90: float
    maximum: float


def spread(values: np.ndarray, weights: np.ndarray | None = None) -> Distribution | None:
    """Return the distribution of (k,) values, ignoring those of weight 0. None if there are no others."""
    weights = np.ones(len(values)) if weights is None else weights
    values = values[weights > 0]
    weights = weights[weights > 0]
    if not len(values):
        return None
    order = np.argsort(values)
    below = np.cumsum(weights[order])
    quantiles = values[order[np.searchsorted(below, below[-1] * np.array((0.1, 0.5, 0.9)))]]
    return Distribution(*map(float, (np.average(values, weights=weights), values.min(), *quantiles, values.max())))


@dataclass(frozen=True, eq=False)
class Legs:
    """The straight moves and pauses of hosts while they are present, by host and then by time. A jump is not a leg."""

    host: np.ndarray  # (k,) indices
    ends: np.ndarray  # (k, 2, d) m: from, to
    seconds: np.ndarray  # (k,)
    speed: np.ndarray  # (k,) m/s

    def area(self) -> np.ndarray:
        """Return (2, d) in m: the lowest and the highest coordinates. Raises ValueError if there are no legs."""
        return np.array([self.ends.min(axis=(0, 1)), self.ends.max(axis=(0, 1))])

    def speeds(self) -> Distribution | None:
        """Return the speeds in m/s, weighted by time, including pauses."""
        return spread(self.speed, self.seconds * (self.seconds > INSTANT))

    def paused(self) -> float:
        """Return the share of their time that hosts stand still."""
        return float(self.seconds[self.speed == 0].sum() / self.seconds.sum())


def legs(movement: Movement, start: float, end: float) -> Legs:
    """Return the legs of a movement that has positions, clipped to [start, end] (s)."""
    p = movement.segments
    kept = (p.end > start) & (p.begin < end) & ~np.isnan(p.origin[:, 0])
    times = np.column_stack((p.begin[kept], p.end[kept])).clip(start, end)
    ends = p.origin[kept, None] + p.velocity[kept, None] * (times - p.reference[kept, None])[..., None]
    return Legs(p.host[kept], ends, times[:, 1] - times[:, 0], np.linalg.norm(p.velocity[kept], axis=1))


@dataclass(frozen=True, eq=False)
class Network:
    """The network over time. Entry k of `hosts`, `links` and `partitions` holds from times[k] until times[k + 1]."""

    contacts: np.recarray  # in the form of `contacts.find_contacts`
    times: np.ndarray  # (k + 1,) s
    hosts: np.ndarray  # (k,) how many are present
    links: np.ndarray  # (k,) pairs in contact
    partitions: np.ndarray  # (k,) an isolated host is a partition too

    def degree(self) -> np.ndarray:
        """Return (k,): the mean number of links of the hosts that are present; NaN while there are none."""
        return np.asarray(2 * self.links / np.where(self.hosts > 0, self.hosts, np.nan))

    def over_time(self, values: np.ndarray) -> Distribution | None:
        """Return the distribution of (k,) values over the time during which any host is present."""
        return spread(values, np.diff(self.times) * (self.hosts > 0))

    def durations(self) -> np.ndarray:
        """Return each contact's duration (s), counting only the part between the first and the last of `times`."""
        return np.asarray(self.contacts.down - self.contacts.up)

    def complete(self) -> np.ndarray:
        """Return a mask of the contacts that are cut off by neither the first nor the last of `times`."""
        return np.asarray((self.contacts.up > self.times[0]) & (self.contacts.down < self.times[-1]))

    def inter_contact_times(self) -> np.ndarray:
        """Return the times (s) from the end of a contact to the start of the same pair's next one."""
        c = self.contacts[np.lexsort((self.contacts.up, self.contacts.j, self.contacts.i))]
        same = (c["i"][1:] == c["i"][:-1]) & (c["j"][1:] == c["j"][:-1])
        return np.asarray((c["up"][1:] - c["down"][:-1])[same])

    def contacts_per_pair(self) -> np.ndarray:
        """Return the number of contacts of each pair that ever meets."""
        return np.unique(self.contacts.i.astype(np.int64) << 32 | self.contacts.j, return_counts=True)[1]

    def contacts_per_host(self, count: int) -> np.ndarray:
        """Return (count,): the number of contacts of each of the movement's `count` hosts."""
        return np.bincount(np.concatenate((self.contacts.i, self.contacts.j)), minlength=count)


def network(movement: Movement, radius: float, start: float, end: float) -> Network:
    """Return the network within `radius` (m; a contact trace ignores it) from `start` to a later `end` (s).

    Raises TooDense.
    """
    contacts = movement.contacts(radius, start, end)
    presence = np.concatenate([trajectory.presence for trajectory in movement.trajectories]).clip(start, end)
    times = np.unique(np.concatenate(([start, end], presence.ravel(), contacts.up, contacts.down)))

    def open_spans(since: np.ndarray, until: np.ndarray) -> np.ndarray:
        begun, ended = (np.searchsorted(np.sort(edges), times[:-1], side="right") for edges in (since, until))
        return np.asarray(begun - ended)

    hosts = open_spans(presence[:, 0], presence[:, 1])
    joins = open_spans(_join_times(contacts, len(movement)), contacts.down)
    return Network(contacts, times, hosts, open_spans(contacts.up, contacts.down), hosts - joins)


def _join_times(contacts: np.recarray, count: int) -> np.ndarray:
    """Return the time (at most `down`) from which earlier contacts no longer connect each contact's hosts.

    From then until its `down`, it lowers the number of partitions by one. This is union-find with links that expire
    (Smirnov and Morozov, Triplet Merge Trees, 2017): host h stays connected to parent[h] < h until expiry[h]. It takes
    a few steps per contact, whereas a graph search would visit all hosts at every change.
    """
    rank = np.random.default_rng(0).permutation(count)  # keeps the trees shallow; the result does not depend on it
    parent = list(range(count))
    expiry = [-math.inf] * count
    join_times = np.empty(len(contacts))
    columns = (rank[contacts.i], rank[contacts.j], contacts.up, contacts.down)
    for row, (a, b, now, until) in enumerate(zip(*(np.ascontiguousarray(column).data for column in columns))):
        while until > now:
            while expiry[a] >= until:
                a = parent[a]
            while expiry[b] >= until:
                b = parent[b]
            if a == b:
                break
            a, b = max(a, b), min(a, b)
            displaced = parent[a], expiry[a]
            parent[a] = b
            expiry[a] = until
            a, until = displaced  # the former parent stays connected too, for a shorter time
        join_times[row] = max(now, until)
    return join_times
