"""Hosts whose records seem to be in other units than the rest, as when each device has written its own file.

Hosts differ a lot by themselves, so no single measure decides: a unit changes several of them by one factor.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

import numpy as np

from roamcast.mobility.io.options import METERS
from roamcast.mobility.io.values import quoted
from roamcast.mobility.movement import Movement
from roamcast.mobility.trajectory import Trajectory

_MOVES = 5  # of a host, at least, to judge it
_MUCH = 20.0  # times; less than the 60 of minutes and the 100 of cm, by what hosts differ anyway
_ALIKE = 5.0  # times by which the paths of hosts in one area differ in size
_DEGREES = 1e4  # times as slow; a degree has up to 111 km
_SEVERAL, _CLOSE = 3, 1.5  # other hosts that agree within this factor, against which even feet stand out


class _Scale(NamedTuple):
    speed: float  # m/s, on average
    step: float  # s between records, usually
    size: float  # m from end to end of the path
    reach: float  # m: the largest coordinate


def notes(movement: Movement) -> Iterator[str]:
    """A note on the hosts that do not fit the one of median speed."""
    scales = {name: scale for name, way in zip(movement.names, movement.trajectories) if (scale := _scale(way))}
    if len(scales) < 2:
        return
    usual = sorted(scales, key=lambda name: scales[name].speed)[len(scales) // 2]
    feet = None if movement.projected else _in_feet(scales)
    odd = [
        (name, why)
        for name, own in scales.items()
        if (why := _difference(own, scales[usual], movement.projected) or name == feet and _reaches(own, scales[usual]))
    ]
    if odd:
        name, why = odd[0]
        yield (
            f"hosts may have other units than the rest ({len(odd)}, the first: {quoted(name)} moves at "
            f"{scales[name].speed:.3g} m/s and {quoted(usual)} at {scales[usual].speed:.3g}, {why}); give all records "
            "the same units"
        )


def _scale(way: Trajectory) -> _Scale | None:
    if len(way.times) <= _MOVES:
        return None
    points, took = np.asfortranarray(way.points[:, :2]), np.diff(way.times)
    lengths = np.hypot(*np.diff(points, axis=0).T)
    if np.count_nonzero(lengths) < _MOVES or not took.any():
        return None
    speed, size = lengths.sum() / took.sum(), np.ptp(points, axis=0).max()
    return _Scale(float(speed), float(np.median(took[took > 0])), float(size), float(np.abs(points).max()))


def _difference(own: _Scale, usual: _Scale, projected: bool) -> str | None:
    """What shows another unit besides the speed, if anything."""
    slow, fast = sorted((own, usual))
    if fast.speed < _MUCH * slow.speed:
        return None
    if slow.step > _MUCH * fast.step and fast.size < _ALIKE * slow.size:
        return f"with records every {own.step:.3g} and {usual.step:.3g} s"
    degrees = slow.size < 1 and slow.reach <= 180 and fast.speed > _DEGREES * slow.speed
    if not projected and (degrees or fast.reach > _MUCH * slow.reach):
        return _reaches(own, usual)
    return None


def _reaches(own: _Scale, usual: _Scale) -> str:
    return f"with coordinates of up to {own.reach:.4g} and {usual.reach:.4g} m"


def _in_feet(scales: dict[str, _Scale]) -> str | None:
    """The fastest host, if the others are alike, and its speed and coordinates are theirs in feet."""
    name = max(scales, key=lambda name: scales[name].speed)
    rest = np.array([(scale.speed, scale.reach) for other, scale in scales.items() if other != name])
    ratios = np.array((scales[name].speed, scales[name].reach)) * METERS["ft"] / rest
    return name if len(rest) >= _SEVERAL and ((1 / _CLOSE < ratios) & (ratios < _CLOSE)).all() else None
