"""The output of SUMO's `traceExporter.py --gpsdat-output`: docs/reference/formats/simulators.md."""

import re

from roamcast.mobility.io.base import Format, Head, Match, Source
from roamcast.mobility.io.samples import GAP_OPTIONS, Samples
from roamcast.mobility.io.textfile import FormatMismatch, TraceError, read_lines
from roamcast.mobility.io.values import number, timestamp
from roamcast.mobility.movement import Movement

_ROW = re.compile(r"([^\t]+)\t(\d{4}-\d\d-\d\d \d\d:\d\d:[\d.]+(?:[-+]\d\d:\d\d)?)\t(\S+)\t(\S+)\t(\d+)\t[-+.\deE]+")
_STATUS = "70"  # in every row that SUMO writes


def _recognize(head: Head) -> Match:
    """Require SUMO's status code for certainty: a database export can have such rows, with the latitude first."""
    rows = [_ROW.fullmatch(line) for line in head.lines]
    if not rows or not rows[0]:
        return Match.NO
    return Match.SURE if all(row[5] == _STATUS for row in rows if row) else Match.MAYBE


def _read(source: Source) -> Movement:
    path = source.path
    samples = Samples(source)
    coordinates = source.options.coordinates
    for line, text in enumerate(read_lines(path), 1):
        if row := _ROW.fullmatch(text.strip()):
            x, y = number(path, line, row[3]), number(path, line, row[4])
            samples.add(line, row[1], timestamp(path, line, row[2]), x, y)
        elif text.strip():
            hint = "expected id, time, x, y, status and speed, separated by tabs"
            raise FormatMismatch(path, line, f"found another kind of line; {hint}")
    if samples.could_be_degrees() and not coordinates:
        raise TraceError(path, None, 'found x and y that could be degrees; give coordinates = "meters" or "degrees"')
    return samples.movement(degrees=coordinates == "degrees")


FORMAT = Format(
    name="gpsdat",
    title="SUMO's gpsdat",
    endings=(".gpsdat",),
    recognize=_recognize,
    read=_read,
    options=(*GAP_OPTIONS, "coordinates"),
)
