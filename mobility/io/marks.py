"""Numbers of a trace that stand for something else than times and places: marks of absence, speeds, times of a
clock."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence

import numpy as np

from roamcast.mobility.io.options import METERS
from roamcast.mobility.io.values import quoted
from roamcast.mobility.trajectory import Trajectory

_ENOUGH = 5  # legs whose height is their speed
_LIKE = 0.1  # share by which a speed that a device measured may differ from that of its leg
_OTHERS = 10  # places that others have, from which on one may be told to be far from them
_MOST_TIMES = 100_000  # that are looked at
_READINGS = 12  # of a clock; that so many times have no second above 59 by chance is one case in 400
_SECONDS = 5  # different ones among them
_EVEN = 0.8  # or else this share of them follow each other at one interval
_DATED = 1e9  # from here on, a number has enough digits for a date and a time
_SEVERAL = 3  # cells, from which on counting is no accident
_RADIUS, _TROPICAL = 6378137.0, 0.15  # of Web Mercator (m), and the y in radii at which it stretches by 1 %
_UTM = (1e5, 0.0), (9e5, 1e7)  # m: its x and y are within these
_APART, _SOON = 10.0, 30.0  # a change of receivers is a step of at least so many m, in at most so many s
_RETURNS, _UNDONE = 12, 0.5  # such steps in a row, each of which undoes the one before but for this share
_FIXES, _DECIMALS = 50, 3  # so many fixes with no more decimals are not written by hand
_DIGITS = (0.001, 0.01, 0.1, 1.0)  # degrees by which such fixes hop
_MADE_UP = 0.05  # degrees from the equator, or radians across a region
DEEPEST = -9999.0  # m: loggers write this or less for an unknown height
# what loggers, elevation models and tables write for no data: nines, and the ends of 16-bit integers
NO_DATA = (-999, -999.25, -999.9, -999.99, -9999, -9999.9, -99999, -32767, -32768)
MARKS = (*NO_DATA, 9999, 9999.9, 9999.99, 99999, 99999.9, 999999, 32767, 65535)
_ENDLESS = (*(mark for mark in MARKS if mark > 0), *(10**n - 1 for n in range(7, 13)), 2**31 - 1, 2**32 - 1)
_NO_FIX = ((0.0, 0.0), (-1.0, -1.0))  # marks that are also likely places
_LEAP = 2.0  # times as long and as fast as all other legs of its host
_ALONE = 200.0  # m from all other values; a diver or a pilot passes through such a value


def nowhere(trajectories: Sequence[Trajectory], cure: str = "use DisasterArea's dialect for absence") -> Iterator[str]:
    """Places that others write for a host that is not there: x and y are -1, and no others are below 0."""
    below, total = _below_zero(trajectories, (-1,))
    if (count := len(below)) and (below < 0).all():
        yield (
            f"{count} of {total} places {'are' if count > 1 else 'is'} -1, -1 and no others are below 0: read as "
            f"places in m, not as absence; {cure}"
        )


def _below_zero(trajectories: Sequence[Trajectory], marks: Sequence[float]) -> tuple[np.ndarray, int]:
    """The places (k, 2) with a coordinate below 0, if all these are one of the marks in m, ft or cm; and how many
    places there are in all."""
    values, found = np.outer([METERS[unit] for unit in ("m", "ft", "cm")], marks).round(6), []
    for points in (t.points[:, :2] for t in trajectories):
        if len(below := points[(points[:, 0] < 0) | (points[:, 1] < 0)]):
            if not np.isin(below[below < 0].round(6), values).all():
                return np.empty((0, 2)), 0
            found.append(below)
    below = np.concatenate([np.empty((0, 2)), *found])
    return below if len(np.unique(below[below < 0])) == 1 else below[:0], sum(len(t.times) for t in trajectories)


def places(trajectories: Sequence[Trajectory], cure: str = "") -> Iterator[str]:
    """A place far from all others that hosts leave or come to several times: 0, 0 where a GPS had no fix, -9999."""
    ways = [np.asfortranarray(t.points[:, :2]) for t in trajectories]  # by column, min and max are far faster
    low, high = (np.array([of(way, axis=0) for way in ways]) for of in (np.min, np.max))
    total = sum(map(len, ways))
    told = {(-1.0, -1.0)} if any(nowhere(trajectories)) else set()
    for place in sorted(_corners(ways, low, high) - told):
        some = np.flatnonzero(((low <= place) & (place <= high)).all(axis=1)).tolist()
        at = {k: (ways[k] == place).all(axis=1) for k in some}
        count = sum(int(there.sum()) for there in at.values())
        rest = [way for k in some if len(way := ways[k][~at[k]])]
        others = np.concatenate([np.delete(low, some, axis=0), np.delete(high, some, axis=0), *rest])
        where = _beyond(place, others) if total - count >= _OTHERS else None
        if where and _comes_and_goes([(trajectories[k], there) for k, there in at.items()], place):
            yield (
                f"{count} of {total} places are {place[0]:.15g}, {place[1]:.15g}, "
                f"{where} all others: they are read as places in m, not as absence "
                "or a missing fix" + (f"; {cure}" if cure else ", which DisasterArea's dialect can express")
            )
            return
    if len(below := _below_zero(trajectories, NO_DATA)[0]):
        yield (
            f"{len(below)} of {total} places have x or y = {below.min():g} m and no others are below 0: they are read "
            "as places, not as absence or a missing fix"
        )


def _corners(ways: Sequence[np.ndarray], low: np.ndarray, high: np.ndarray) -> set[tuple[float, ...]]:
    """The places farthest out in each direction; `low` and `high` are those of each way."""
    return {
        tuple(ways[k][at(ways[k][:, axis])].tolist())
        for axis in (0, 1)
        for at, k in ((np.argmin, int(low[:, axis].argmin())), (np.argmax, int(high[:, axis].argmax())))
    }


def _beyond(place: tuple[float, ...], others: np.ndarray) -> str | None:
    """Words for a place that is farther from all others than these are from each other. For a mark it is enough to be
    beyond them in both x and y."""
    low, high = others.min(axis=0), others.max(axis=0)
    out = np.maximum(low - place, place - high)
    if place in _NO_FIX and (out > 0).all():
        return "below" if (low > place).all() else "beyond"
    far = _is_no_data(place) and (out > _ALONE).all() or out.max() > (high - low).max() > 0
    return "far from" if far else None


def _is_no_data(place: Sequence[float] | np.ndarray) -> bool:
    return bool(place[0] == place[1] and place[0] in MARKS)


def _comes_and_goes(at: Sequence[tuple[Trajectory, np.ndarray]], place: tuple[float, ...]) -> bool:
    """Whether a host comes to 0, 0 or -1, -1 from another place, or leaps from there; or, far away, whether the place
    is one of several times, and not only of hosts that always stand there. `at`: ways, and which of their places it is.
    """
    if place in _NO_FIX:
        return any((there[1:] & ~there[:-1]).any() or _leaps_off(way, int(there.sum())) for way, there in at)
    if _is_no_data(place):
        return True
    return sum(int(there.sum()) for _, there in at) > 1 and not all(there.all() for _, there in at if there.any())


def _leaps_off(way: Trajectory, waits: int) -> bool:
    """Whether a host leaves its first `waits` places as it never moves again: they came before its first fix."""
    if not 0 < waits < len(way.times):
        return False
    took, far = np.diff(way.times[waits - 1 :]), np.hypot(*np.diff(way.points[waits - 1 :, :2], axis=0).T)
    if waits < _SEVERAL and np.count_nonzero(far[1:]) < _ENOUGH:  # a few waypoints, written by hand
        return False
    return bool(((far[0] >= _LEAP * far[1:]) & (far[0] * took[1:] >= _LEAP * far[1:] * took[0])).all())


def endless(times: np.ndarray, unit: float) -> Iterator[str]:
    """A last time that is a mark of no data and follows the longest wait of all, or a round one far beyond all others.

    times: s, distinct and in order. unit: of the file's times, in s.
    """
    if len(times) > 1:
        mark, waits = round(times[-1] / unit, 2), np.diff(times)
        far = len(times) >= _READINGS and mark % 1000 == 0 and waits[-1] > 10 * waits[:-1].sum()
        if far or mark in _ENDLESS and waits[-1] > waits[:-1].max(initial=0.0):
            yield (
                f"the last time, {mark:.15g}, may stand for an unknown end: it makes the trace last until "
                f"{times[-1]:.15g} s, though all other times end at {times[-2]:.15g} s"
            )


def heights(trajectories: Sequence[Trajectory]) -> Iterator[str]:
    """Heights that are the speeds of the legs before or behind them, `t x y speed`."""
    behind, before, legs = 0, 0, 0
    for t in trajectories:
        took, way = np.diff(t.times), np.hypot(*np.diff(t.points[:, :2], axis=0).T)
        moves = (took > 0) & (way > 0)
        speed = way[moves] / took[moves]
        legs += len(speed)
        behind += int(np.isclose(t.points[:-1, 2][moves], speed, rtol=_LIKE, atol=0.01).sum())
        before += int(np.isclose(t.points[1:, 2][moves], speed, rtol=_LIKE, atol=0.01).sum())
    if legs >= _ENOUGH and max(behind, before) > 0.8 * legs:
        yield (
            "the fourth numbers of its waypoints are the speeds of its legs: they are read as z in m; leave them "
            "out, or every host flies"
        )


def unknown_heights(trajectories: Sequence[Trajectory], elevations: bool) -> Iterator[str]:
    """Heights that loggers write when they have none. elevations: they count from sea level, so 0 may be one too."""
    levels, counts = np.unique(np.concatenate([t.points[:, 2:].ravel() for t in trajectories]), return_counts=True)
    then = "are read as heights, not as unknown; see dimensions = 2"
    if count := counts[levels <= DEEPEST].sum():
        yield f"heights of {DEEPEST:g} m or less ({count}) {then}"
        return
    marked = np.isin(levels.round(3), np.outer((1, METERS["ft"]), MARKS).round(3)) | (elevations & (levels == 0))
    for level, count in zip(levels[marked], counts[marked]):
        if not (np.abs(levels[~marked] - level) < _ALONE).any():
            yield f"heights of {level:g} m ({count}) {then}"
            return


def zero_heights(trajectories: Sequence[Trajectory]) -> list[str]:
    """What `unknown_heights` says only of elevations."""
    return [] if any(unknown_heights(trajectories, False)) else list(unknown_heights(trajectories, True))


def other_heights(trajectories: Sequence[Trajectory]) -> Iterator[str]:
    """Heights that are the ids of their hosts, or by which hosts go up and down more than along: headings, levels of
    signals."""
    heights = [t.points[:, 2] for t in trajectories]
    first = [float(z[0]) for z in heights]
    if (
        len(first) > 2
        and all((z == z[0]).all() for z in heights)
        and sorted(first) == [min(first) + k for k in range(len(first))]
    ):
        yield (
            f"the fourth numbers of its waypoints are constant for each host, {min(first):.15g} to "
            f"{max(first):.15g}, as ids are: they are read as z in m"
        )
        return
    along = sum(float(np.hypot(*np.diff(t.points[:, :2], axis=0).T).sum()) for t in trajectories)
    up = sum(float(np.abs(np.diff(z)).sum()) for z in heights)
    if up > along > 0:
        yield (
            f"its hosts go up and down {up:.4g} m over a distance of {along:.4g} m: the fourth numbers of its "
            "waypoints are read as z in m; leave them out if they are headings, accuracies or the like"
        )


def clock(trajectories: Sequence[Trajectory], unit: float = 1.0) -> Iterator[str]:
    """Times such as 120059, 120100: hours, minutes and seconds in one number, as NMEA writes them. A date may
    come before them: 2405011259, 2405011300."""
    times = np.unique(np.concatenate([t.times[:_MOST_TIMES] for t in trajectories[: _MOST_TIMES // 100]]))
    return clock_times(times, unit)


def clock_times(times: np.ndarray, unit: float = 1.0) -> Iterator[str]:
    """The same for distinct times in rising order, and for those with a point in place of a colon: 10.45, 11.00.

    times: s. unit: of the file's times, in s.
    """
    yield from _coarse(times, unit)
    scaled = (np.clip(times / max(unit, 1.0), -_DATED, _DATED) * 100).round(6)
    pointed = len(times) >= _READINGS and (scaled % 100).any() and not (scaled % 1).any() and (scaled % 100 < 60).all()
    if pointed and (_ticks(scaled) or _fill_a_dial(scaled)):
        yield (
            f"its times could be minutes and seconds, or hours and minutes, with a point between them "
            f"({scaled[0] / 100:.2f} to {scaled[-1] / 100:.2f}): they are read as decimal numbers"
        )
    minutes, seconds = np.floor(times / 100), times % 100
    dated = times[0] >= _DATED
    short = 100 <= times[0] and times[-1] < 2400 and not (times % 1).any()  # 0905, which takes more evidence
    short = short and len(times) >= 2 * _READINGS and len(np.unique(minutes)) >= _SEVERAL
    early = times[-1] < 10_000 and len(np.unique(minutes)) >= _SEVERAL  # so does the first hour
    early = early and (_ticks(times) or _fill_a_dial(times))
    if (
        len(times) < _READINGS
        or not (dated or short or times[0] >= 0 and (early or 10_000 <= times[-1] < 240_000))
        or minutes[0] == minutes[-1]
        or not ((seconds < 60) & (minutes % 100 < 60)).all()
        or (len(np.unique(np.floor(seconds))) < _SECONDS and not _ticks(times))
    ):
        return
    digits = "a date and a time of day" if dated else "hours and minutes" if short else "hours, minutes and seconds"
    pause = f", with a pause after each {'hour' if short else 'minute'}"
    yield (
        f"its times could be clock times, with {digits} in one number ({times[0]:.15g} to {times[-1]:.15g}): they "
        "are read in s" + ("; write them as 2020-12-18T06:15:50Z" if dated else pause)
    )


def _coarse(times: np.ndarray, unit: float) -> Iterator[str]:
    """Unix times that have been through a 32-bit float, which holds only every 128th second."""
    written = (times[(times >= 2**29) & (times < 2**32)] / unit).round()
    single = written.astype(np.float32)
    if unit > 1 or len(written) < _READINGS:
        return
    # pandas and numpy print the shortest digits that stand for such a float: 1.7000001e+09
    if (single == written).all() or all(float(str(one)) == time for one, time in zip(single, written, strict=True)):
        yield (
            f"its times all fit 32-bit floats, which round them to steps of {np.spacing(single[0]) * unit:.3g} s; if "
            "they were finer, export them with 64 bits"
        )


def _fill_a_dial(times: np.ndarray) -> bool:
    """Whether the last two digits take most values below 60, in several hundreds. By chance, some would be above."""
    return len(np.unique(np.floor(times % 100))) > 35 and len(np.unique(times // 100)) >= _SEVERAL and len(times) > 60


def _ticks(times: np.ndarray) -> bool:
    """Whether rising times are evenly spaced only as readings of a clock: 120000, 120030, 120100."""
    read = times // 10_000 * 3600 + times // 100 % 100 * 60 + times % 100
    even, as_they_are = (np.unique(np.diff(one).round(3), return_counts=True)[1].max() for one in (read, times))
    return bool(even > max(as_they_are, _EVEN * (len(times) - 1)))


def numbered(line: int, cells: Sequence[str]) -> Iterator[str]:
    """A first row 0, 1, 2, ..: the header that pandas writes for columns without names, after an empty one for its
    index."""
    given = list(filter(None, map(str.strip, cells)))
    if len(given) >= _SEVERAL and given == list(map(str, range(len(given)))):
        yield f"line {line} counts 0, 1, 2, .., as names of columns do: it is read as data; delete it if it is a header"


def mercator(
    trajectories: Sequence[Trajectory], confirmable: bool, cure: str = "give degrees instead"
) -> Iterator[str]:
    """Lengths that may be a web map's coordinates. From 1 to 8 degrees east, the same numbers are places in UTM too, so
    the note says where on Earth they would be. confirmable: the format takes `coordinates`."""
    points = np.concatenate([way.points[:, :2] for way in trajectories])
    far = np.abs(points[:, 1]) > _TROPICAL * _RADIUS
    if 2 * far.sum() < len(far):  # most points decide: a stray one near zero says nothing of the others
        return
    points = points[far]
    x, y = points[np.abs(points[:, 1]).argmin()] / _RADIUS
    if _TROPICAL < abs(y) < math.pi and abs(x) <= math.pi:
        utm = ((_UTM[0] < points) & (points < _UTM[1])).all()
        place = f"latitude {math.degrees(math.atan(math.sinh(y))):.1f}, longitude {math.degrees(x):.1f}"
        found = "which is right for UTM" if utm else "but look like map coordinates other than UTM"
        yield (
            f"x and y are read as lengths, {found}; if they are Web Mercator, distances are {math.cosh(y):.2f} times "
            f"too long (at {place}), so {cure}" + '; otherwise set coordinates = "meters"' * confirmable
        )


def rounded(degrees: np.ndarray, hosts: np.ndarray) -> Iterator[str]:
    """Degrees (k, 2) that a spreadsheet or an anonymizer has rounded, so that hosts stand and then hop. `hosts`: whose
    they are; a host's fixes follow each other in time. It may be only some hosts, or only one axis."""
    own, lengths = hosts.astype(int), np.abs(np.diff(degrees, axis=0))
    fine = np.abs(degrees - degrees.round(_DECIMALS)) > 1e-9
    coarse = np.column_stack([np.bincount(own, axis) == 0 for axis in fine.T])[own]
    hops = ((lengths > 0) & coarse[1:]).any(axis=1)
    for axis, name in enumerate(("longitudes", "latitudes")):
        steps = coarse[1:, axis] & (np.diff(own) == 0)
        by_a_digit = np.isin(lengths[steps, axis].round(_DECIMALS), _DIGITS).any()  # which an outlier is not
        if coarse[:, axis].sum() >= _FIXES and by_a_digit and hops[steps].mean() < 0.9:
            yield (
                f"the {name} of {len(np.unique(own[coarse[:, axis]]))} of its hosts have at most {_DECIMALS} decimals, "
                "so places and distances are rounded to about 100 m or more; export them with 5 decimals or more"
            )
            return


def radians(degrees: np.ndarray) -> Iterator[str]:
    """Longitudes and latitudes (k, 2) that all lie in the sea around 0, 0. Those very near it are made up."""
    size = np.abs(degrees)
    if (size <= (math.pi, math.pi / 2)).all() and size[:, 1].min() > _MADE_UP and np.ptp(size, axis=0).max() < _MADE_UP:
        yield "its latitudes and longitudes lie in the Gulf of Guinea; if they are radians, convert them to degrees"


def two_receivers(ways: Mapping[str, Trajectory], degrees: bool) -> Iterator[str]:
    """The first host whose fixes alternate between two paths. In meters, it may be planned so."""
    for name, way in ways.items():
        if len(way.times) > _RETURNS and (found := _alternation(way)):
            if not degrees and _is_planned(way):
                continue
            yield (
                f"host {quoted(name)} jumps back and forth between places about {found[1]:.0f} m apart, from "
                f"{found[0]:.15g} s on; if its records come from two receivers, give each its own file or name"
            )
            return


def _is_planned(way: Trajectory) -> bool:
    """Whether it shuttles between a few places, or sweeps an area: long and short legs at about one speed."""
    lengths, took = np.hypot(*np.diff(way.points[:, :2], axis=0).T), np.diff(way.times)
    if len(np.unique(way.points, axis=0)) <= _RETURNS:
        return True
    moves = (lengths > 0) & (took > 0)
    if not moves.any():
        return False
    (short, long), (slow, fast) = (
        np.percentile(one, (25, 75)) for one in (lengths[moves], lengths[moves] / took[moves])
    )
    return bool(long > 2 * short and fast < 2 * slow)


def _alternation(way: Trajectory) -> tuple[float, float] | None:
    """When (s) a series of jumps there and back begins, and the length (m) of the first.

    The receivers may move, and each may give several fixes in a row. So ever longer steps are left out as movement.
    """
    steps = np.diff(way.points[:, :2], axis=0)
    lengths, least = np.hypot(*steps.T), _APART
    jumps = np.flatnonzero(np.diff(way.times) <= _SOON)
    while len(jumps := jumps[lengths[jumps] >= least]) > _RETURNS:
        there, back = jumps[:-1], jumps[1:]
        undone = np.hypot(*(steps[there] + steps[back]).T) < _UNDONE * lengths[there]
        undone &= way.times[back] - way.times[there] <= _SOON
        if len(series := np.flatnonzero(np.convolve(undone, np.ones(_RETURNS), "valid") == _RETURNS)):
            first = jumps[series[0]]
            return float(way.times[first]), float(lengths[first])
        least *= 1.5
    return None
