"""The output of SUMO's `traceExporter.py --gpsdat-output`: docs/formats/gpsdat.md."""

from __future__ import annotations

import re
from collections.abc import Iterator

import numpy as np

from roamcast.mobility.io.base import Format, Head, Match, Source
from roamcast.mobility.io.samples import RECORDED, Samples
from roamcast.mobility.io.simulators.common import SKIPPED, coarse, fixed_step, usual_step
from roamcast.mobility.io.textfile import NotUnderstood, TraceError, read_lines
from roamcast.mobility.io.values import number
from roamcast.mobility.movement import Movement

_ROW = re.compile(r"([^\t]+)\t(\d{4}-\d\d-\d\d \d\d:\d\d:[\d.]+(?:[-+]\d\d:\d\d)?)\t(\S+)\t(\S+)\t(\d+)\t[-+.\deE]+")
_STATUS = "70"  # in every row that SUMO writes


def _recognize(head: Head) -> Match:
    """Sure only with SUMO's status: the export of any database can have such rows, with the latitude first."""
    rows = [_ROW.fullmatch(line) for line in head.lines]
    if not rows or not rows[0]:
        return Match.NO
    return Match.SURE if all(row[5] == _STATUS for row in rows if row) else Match.MAYBE


def _read(source: Source) -> Movement:
    path, samples, coordinates = source.path, Samples(source), source.options.coordinates
    small = True  # every position could be in degrees
    for line, text in enumerate(read_lines(path, samples.notes), 1):
        if row := _ROW.fullmatch(text.strip()):
            x, y = number(path, line, row[3]), number(path, line, row[4])
            small = small and abs(x) <= 180 and abs(y) <= 90
            samples.add(line, row[1], samples.timestamps.read(path, line, row[2]), x, y)
        elif text.strip():
            cure = "expected id, time, x, y, status and speed, separated by tabs"
            raise NotUnderstood(path, line, f"found another kind of line; {cure}")
    if small and len(samples) and not coordinates:
        raise TraceError(path, None, 'found x and y that could be degrees; give coordinates = "meters" or "degrees"')
    movement = samples.movement(degrees=coordinates == "degrees")
    answered = source.options.max_gap or source.options.gaps == "line"
    return movement if answered else movement.replace(notes=(*movement.notes, *_left_out(movement)))


def _left_out(movement: Movement) -> Iterator[str]:
    """SUMO lists each vehicle at each timestep while it is on the road."""
    yield from coarse(usual_step(movement))
    steps = np.concatenate([np.diff(way.times) for way in movement.trajectories])
    if len(steps) and len(skips := steps[steps > SKIPPED * fixed_step(steps)]):
        yield (
            f"timesteps are missing or leave out vehicles that return ({len(skips)} times, for up to {skips.max():g} "
            's): short of a gap, they stay up and move in a straight line; set max_gap and gaps = "down" if they were '
            "off the road"
        )


FORMAT = Format(
    name="gpsdat",
    title="SUMO's gpsdat",
    endings=(".gpsdat",),
    recognize=_recognize,
    read=_read,
    options=(*RECORDED, "coordinates"),
)
