"""Computes the exact times at which two hosts come into range and leave it.

While both hosts keep their velocities their squared distance is a quadratic in time, so the
instants are its roots: no contact is missed by sampling. Candidates come from a spatial index over slabs
of time, so that the cost grows with the encounters and not with hosts squared times time.
"""

import functools
import itertools
from typing import NamedTuple

import numpy as np
import scipy

from roamcast.errors import RoamcastError
from roamcast.mobility.segments import Segments

CONTACT = np.dtype([("i", np.int32), ("j", np.int32), ("up", np.float64), ("down", np.float64)])

# A contact that goes on over a waypoint is computed in two parts whose common border is computed
# twice; rounding can leave a gap of some 1e-12 s there, which is no loss of contact.
MAX_ROUNDING_GAP = 1e-9  # s
NOISE = 1e-7  # m, and m/s, of relative motion; UTM coordinates are rounded to 1e-9 m
CHUNK = 200_000  # spans worked on at a time, to bound memory
MAX_SLABS = 100_000
FEW_HOSTS = 100  # up to here, trying all pairs is faster than importing scipy.spatial, which loads on first use
MAX_PAIRS = 20_000_000  # near each other at once, to bound memory: 6,000 hosts in one place


class TooDense(RoamcastError):
    """Too many hosts are too close together for their contacts to be counted; str() is one sentence."""


class _Slab(NamedTuple):
    """One interval of time, with the segments and the bounding disc of each host."""

    start: float
    end: float
    low: np.ndarray  # (n,) first and last segment of each host in the slab
    high: np.ndarray
    center: np.ndarray  # (n, d), NaN for a host that is absent throughout
    reach: np.ndarray  # (n,)


def clip_contacts(contacts: np.recarray, start: float, end: float) -> np.recarray:
    """Return a copy of the contacts that overlap [start, end] (s), clipped to it and sorted by up, then i, j."""
    kept = contacts[(contacts.down >= start) & (contacts.up <= end)].view(np.recarray)
    kept.up = np.maximum(kept.up, start)
    kept.down = np.minimum(kept.down, end)
    return np.asarray(kept)[np.lexsort((kept.j, kept.i, kept.up))].view(np.recarray)


def merge_contacts(contacts: np.ndarray) -> np.recarray:
    """Merge overlapping or touching contacts of any order and direction into the form of `find_contacts`."""
    i, j = (np.tile(end(contacts["i"], contacts["j"]), 2) for end in (np.minimum, np.maximum))
    times = np.concatenate((contacts["up"], contacts["down"]))
    order = np.lexsort((times, j, i))  # stable, so at one instant contacts begin before others end
    begins = order < len(contacts)
    depth = np.cumsum(np.where(begins, 1, -1))
    first, last = order[begins & (depth == 1)], order[depth == 0]
    result = np.empty(len(first), dtype=CONTACT)
    result["i"] = i[first]
    result["j"] = j[first]
    result["up"] = times[first]
    result["down"] = times[last]
    return result[np.argsort(result["up"], kind="stable")].view(np.recarray)


def find_contacts(
    segments: Segments, radius: float, start: float, end: float, of: np.ndarray | None = None
) -> np.recarray:
    """Return a record array of i < j (host indices), up, down (s), sorted by up, then i, j.

    Hosts are in contact while both exist and their distance is <= radius; `up` and `down` are
    clipped to [start, end], so a contact that is open at an end of it has that end as its instant.
    A mere touch has up == down. Gaps below 1e-9 s are bridged. Raises ValueError for radius <= 0, and TooDense.

    of: host indices; with them, only contacts of these hosts are computed, which costs less.
    """
    if not radius > 0:
        raise ValueError(f"radius: found {radius}; expected above 0 m")
    ended = []
    parts = [np.empty(0, dtype=CONTACT)]
    waiting = 0
    if end > start and len(segments.first) > 2:
        borders = _slab_borders(segments, radius, start, end)
        low = np.zeros(len(segments.first) - 1, dtype=np.intp) + segments.first[:-1]
        for a, b in itertools.pairwise(borders):
            slab = _slab(segments, low, a, b)
            result = _contacts_in(segments, slab, radius, of)
            parts += result
            low = slab.high
            waiting = waiting + sum(map(len, result))
            if waiting > CHUNK:  # a contact has a part in every slab, too many to keep until the end
                merged = _merge(np.concatenate(parts))
                over = merged["down"] + MAX_ROUNDING_GAP < b
                ended.append(merged[over])
                parts = [merged[~over]]
                waiting = 0
    merged = np.concatenate([*ended, _merge(np.concatenate(parts))])
    return merged[np.lexsort((merged["j"], merged["i"], merged["up"]))].view(np.recarray)


def search_cost(segments: Segments, radius: float, start: float, end: float) -> int:
    """Return the number of positions that `find_contacts` evaluates: hosts times slabs of time."""
    return (len(segments.first) - 1) * (len(_slab_borders(segments, radius, start, end)) - 1)


def _slab_borders(segments: Segments, radius: float, start: float, end: float) -> np.ndarray:
    """Return the borders of slabs of time in which most hosts move less than a quarter of the radius.

    Only the cost depends on this choice: a slab's discs bound any movement.
    """
    inside = (segments.end > start) & (segments.begin < end)
    duration = np.minimum(segments.end[inside], end) - np.maximum(segments.begin[inside], start)
    speed = np.linalg.norm(segments.velocity[inside], axis=1)
    order = np.argsort(speed)
    share = np.cumsum(duration[order])
    typical_speed = speed[order][np.searchsorted(share, 0.95 * share[-1])] if len(order) else 0.0
    length = radius / (4 * typical_speed) if typical_speed > 0 else np.inf
    count = int(np.ceil((end - start) / max(length, (end - start) / MAX_SLABS)))
    return np.linspace(start, end, max(1, count) + 1)


def _slab(segments: Segments, low: np.ndarray, start: float, end: float) -> _Slab:
    low = _advance(segments, low, start, closed=True)
    high = _advance(segments, low, end, closed=False)
    spans = high - low + 1
    index = _ranges(low, spans)
    begin = np.maximum(segments.begin[index], start)
    until = np.minimum(segments.end[index], end)
    ends = np.stack(
        [
            segments.origin[index] + segments.velocity[index] * (t - segments.reference[index])[:, None]
            for t in (begin, until)
        ]
    )
    offset = np.concatenate(([0], np.cumsum(spans)[:-1]))
    # fmin and fmax ignore the NaN of absent segments
    lower = np.fmin.reduceat(ends.min(axis=0), offset)
    upper = np.fmax.reduceat(ends.max(axis=0), offset)
    return _Slab(start, end, low, high, (lower + upper) / 2, np.linalg.norm(upper - lower, axis=1) / 2)


def _advance(segments: Segments, index: np.ndarray, t: float, closed: bool) -> np.ndarray:
    """Return the segment of each host that holds at `t` (closed) or just before it."""
    index = index.copy()
    ended = np.less_equal if closed else np.less
    late = np.flatnonzero(ended(segments.end[index], t))
    while len(late):
        index[late] += 1
        late = late[ended(segments.end[index[late]], t)]
    return index


def _ranges(first: np.ndarray, count: np.ndarray) -> np.ndarray:
    """Concatenate range(first[k], first[k] + count[k]) over all k."""
    total = int(count.sum())
    return np.repeat(first - np.concatenate(([0], np.cumsum(count)[:-1])), count) + np.arange(total)


def _row_sums(rows: np.ndarray) -> np.ndarray:
    """Like rows.sum(axis=1), which is slow for short rows. So is rows[index], hence `take` and `compress` below."""
    return np.asarray(functools.reduce(np.add, rows.T))


def _contacts_in(segments: Segments, slab: _Slab, radius: float, of: np.ndarray | None) -> list[np.ndarray]:
    pairs = _candidates(slab, radius) if of is None else _candidates_of(slab, radius, of)
    work = _row_sums((slab.high - slab.low + 1)[pairs])
    result = []
    at = 0
    borders = np.searchsorted(np.cumsum(work), np.arange(CHUNK, work.sum() + CHUNK, CHUNK)) + 1
    for border in borders:
        if at < len(pairs):
            result.append(_solve(segments, slab, pairs[at:border], radius))
            at = border
    return result


def _candidates(slab: _Slab, radius: float) -> np.ndarray:
    """Return the pairs (m, 2) of hosts i < j whose discs come within `radius` of each other."""
    present = np.flatnonzero(~np.isnan(slab.center[:, 0]))
    if len(present) < 2:
        return np.empty((0, 2), dtype=np.intp)
    center = slab.center[present]
    reach = slab.reach[present]
    slack = 1 + 1e-9  # rounding in the discs must not lose a touch
    pairs = _pairs_near(center, (radius + 2 * reach.max()) * slack, slab.start)
    offset = center.take(pairs[:, 0], axis=0) - center.take(pairs[:, 1], axis=0)
    pairs = pairs.compress(np.sqrt(_row_sums(offset * offset)) <= (radius + _row_sums(reach[pairs])) * slack, axis=0)
    return np.asarray(present[pairs])


def _pairs_near(points: np.ndarray, distance: float, time: float) -> np.ndarray:
    """Return pairs (m, 2) of indices i < j that include all those within `distance`. Raises TooDense."""
    if len(points) <= FEW_HOSTS:
        return np.column_stack(np.triu_indices(len(points), 1))
    tree = scipy.spatial.cKDTree(points)
    if len(points) > np.sqrt(2 * MAX_PAIRS) and tree.count_neighbors(tree, distance) > 2 * MAX_PAIRS:
        raise TooDense(
            f"at {time:g} s more than {MAX_PAIRS:,} pairs of hosts are within {distance:g} m of each "
            "other, too many to track; use fewer hosts, a larger area or a shorter range"
        )
    return np.asarray(tree.query_pairs(distance, output_type="ndarray"))


def _candidates_of(slab: _Slab, radius: float, of: np.ndarray) -> np.ndarray:
    """Return the candidate pairs that include one of the hosts `of`. Raises TooDense."""
    present, selected = (
        hosts[~np.isnan(slab.center[hosts, 0])]
        for hosts in (np.arange(len(slab.center)), np.asarray(of, dtype=np.intp))
    )
    if len(present) < 2 or not len(selected):
        return np.empty((0, 2), dtype=np.intp)
    tree = scipy.spatial.cKDTree(slab.center[present])
    max_reach = slab.reach[present].max()
    near = (radius + slab.reach[selected] + max_reach) * (1 + 1e-9)
    counts = tree.query_ball_point(slab.center[selected], near, return_length=True)
    if counts.sum() > MAX_PAIRS:
        raise TooDense(
            f"at {slab.start:g} s more than {MAX_PAIRS:,} pairs of hosts are near each other, too many to "
            "track; use fewer hosts, a larger area or a shorter range"
        )
    others = present[np.concatenate(tree.query_ball_point(slab.center[selected], near)).astype(np.intp)]
    pairs = np.sort(np.column_stack((np.repeat(selected, counts), others)), axis=1)
    pairs = np.unique(pairs[pairs[:, 0] != pairs[:, 1]], axis=0)
    apart = np.linalg.norm(slab.center[pairs[:, 0]] - slab.center[pairs[:, 1]], axis=1)
    return np.asarray(pairs[apart <= (radius + slab.reach[pairs].sum(axis=1)) * (1 + 1e-9)])


def _solve(segments: Segments, slab: _Slab, pairs: np.ndarray, radius: float) -> np.ndarray:
    """Return the part of each contact in every span in which neither host turns, in order of the spans."""
    pair, p, q = _common_spans(segments, slab, pairs)
    begin = np.maximum(np.maximum(segments.begin[p], segments.begin[q]), slab.start)
    end = np.minimum(np.minimum(segments.end[p], segments.end[q]), slab.end)
    velocity = [segments.velocity.take(k, axis=0) for k in (p, q)]
    at = [
        segments.origin.take(k, axis=0) + v * (begin - segments.reference[k])[:, None] for k, v in zip((p, q), velocity)
    ]
    enter, leave = _within(at[0] - at[1], velocity[0] - velocity[1], radius, end - begin)
    hit = np.flatnonzero(enter <= leave)  # false for the NaN of absent hosts
    hit = hit[np.argsort(begin[hit], kind="stable")]
    result = np.empty(len(hit), dtype=CONTACT)
    result["i"] = pairs[pair[hit], 0]
    result["j"] = pairs[pair[hit], 1]
    # a part that fills its span takes the span's own borders, so that parts join without a gap
    result["up"] = begin[hit] + enter[hit]
    result["down"] = np.where(leave[hit] >= (end - begin)[hit], end[hit], begin[hit] + leave[hit])
    return result


def _common_spans(segments: Segments, slab: _Slab, pairs: np.ndarray) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """Return the row of `pairs` and the segments of its two hosts, once for each segment that begins.

    A common span begins with the slab or where one of the two hosts turns; the segment of the other one at that
    instant is computed by bisection. (Both turning at once gives the same span twice: harmless.)
    """
    low, high = slab.low[pairs], slab.high[pairs]
    result = [(np.arange(len(pairs)), low[:, 0], low[:, 1])]
    for one, other in ((0, 1), (1, 0)):
        counts = high[:, one] - low[:, one]
        pair = np.repeat(np.arange(len(pairs)), counts)
        turning = _ranges(low[:, one] + 1, counts)
        concurrent = _bisect(segments.begin, low[pair, other], high[pair, other], segments.begin[turning])
        result.append((pair, turning, concurrent) if one == 0 else (pair, concurrent, turning))
    pair, p, q = (np.concatenate(column) for column in zip(*result))
    return pair, p, q


def _bisect(values: np.ndarray, low: np.ndarray, high: np.ndarray, wanted: np.ndarray) -> np.ndarray:
    """Return for each row the last index in low..high whose value is <= wanted, or low if there is none."""
    while (low < high).any():
        middle = (low + high + 1) // 2
        below = values[middle] <= wanted
        low, high = np.where(below, middle, low), np.where(below, high, middle - 1)
    return low


def _within(
    offset: np.ndarray, velocity: np.ndarray, radius: float, duration: np.ndarray
) -> tuple[np.ndarray, np.ndarray]:
    """Solve |offset + velocity * t| <= radius in [0, duration]. Return (enter, leave); enter > leave means never."""
    a = _row_sums(velocity * velocity)
    b = _row_sums(offset * velocity)
    c = _row_sums(offset * offset) - radius * radius
    with np.errstate(divide="ignore", invalid="ignore", over="ignore"):
        root = np.sqrt(b * b - a * c)  # NaN where they never meet
        far = -(b + np.copysign(root, b))  # the root without cancellation; the other from the product
        one, other = far / a, c / far
        enter = np.where(c <= 0, 0.0, np.fmin(one, other))
        leave = np.fmax(one, other)
    enter = np.where(np.isnan(root), np.nan, np.maximum(enter, 0.0))
    leave = np.minimum(leave, duration)
    still = np.sqrt(a) * np.maximum(duration, 1.0) <= NOISE  # as in a convoy, whose velocities differ only by rounding
    # in floating point, hosts at 210.1 and 310.1 m are a little over 100 m apart
    within_rounding = np.round(np.sqrt(_row_sums(offset * offset)), 6) <= radius
    enter = np.where(still, np.where((c <= 0) | within_rounding, 0.0, np.nan), enter)
    leave = np.where(still, duration, leave)
    return enter, leave


def _merge(parts: np.ndarray) -> np.ndarray:
    """Join the parts of a contact that meet at the borders of spans and slabs. Each pair's must be in order of time."""
    if not len(parts):
        return parts
    narrow = np.min_scalar_type(parts["j"].max())  # up to 16 bits sort in linear time
    parts = parts.take(np.lexsort([parts[k].astype(narrow) for k in ("j", "i")]))
    new = np.ones(len(parts), dtype=bool)
    new[1:] = (
        (parts["i"][1:] != parts["i"][:-1])
        | (parts["j"][1:] != parts["j"][:-1])
        | (parts["up"][1:] > parts["down"][:-1] + MAX_ROUNDING_GAP)
    )
    first = np.flatnonzero(new)
    merged = parts[first]
    merged["down"] = np.maximum.reduceat(parts["down"], first)
    return merged
