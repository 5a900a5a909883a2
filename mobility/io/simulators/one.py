"""The ONE's external movement and its LocationSnapshotReport: docs/reference/formats/simulators.md."""

import re
from collections.abc import Iterator
from pathlib import Path

import numpy as np

from roamcast.mobility.io.base import Capabilities, Files, Format, Head, Match, Source, Target
from roamcast.mobility.io.samples import GAP_OPTIONS, MAX_NAME, Samples
from roamcast.mobility.io.sampling import extent
from roamcast.mobility.io.simulators.common import (
    Snapshot,
    add_snapshots,
    content_lines,
    extend_to,
    line_error,
    numbers,
    sample_snapshots,
    sure_if,
)
from roamcast.mobility.io.values import is_number, number
from roamcast.mobility.movement import Movement


def _recognize(head: Head) -> Match:
    rows = [line.split() for line in head.lines]
    if len(rows) < 2 or len(rows[0]) not in (6, 8) or not all(map(is_number, rows[0])) or head.text.startswith("#3D"):
        return Match.NO
    bounds = list(map(float, rows[0]))
    ordered = all(low <= high for low, high in zip(bounds[::2], bounds[1::2]))
    return sure_if(ordered and all(len(row) in (4, 5) for row in rows[1:]))


def _read(source: Source) -> Movement:
    path = source.path
    samples = Samples(source)
    rows = content_lines(path)
    line, header = next(rows, (1, ""))
    if len(header.split()) not in (6, 8):
        raise line_error(path, line, "minTime maxTime minX maxX minY maxY [minZ maxZ]")
    bounds = np.reshape(numbers(path, line, header.split()), (-1, 2))
    for line, text in rows:
        if len(words := text.split()) not in (4, 5):
            raise line_error(path, line, "time id x y [z]")
        samples.add(line, words[1], *numbers(path, line, (words[0], *words[2:])))
    return extend_to(samples.movement(), bounds[0, 1], source)


def _write(movement: Movement, target: Target) -> Files:
    points = np.vstack([trajectory.points for trajectory in movement.trajectories])
    bounds = np.column_stack((points.min(axis=0).clip(max=0), points.max(axis=0)))  # The ONE subtracts the minima
    rows = [" ".join(map(str, (*extent(movement), *bounds.ravel().tolist())))]
    for time, places in sample_snapshots(movement, target):
        rows += [" ".join(map(str, (time, name, *point))) for name, point in places]
    return {target.path: "\n".join(rows) + "\n"}


def _snapshots(path: Path) -> Iterator[Snapshot]:
    step = None
    for line, text in content_lines(path):
        if text[0] == "[" and text[-1] == "]":
            if step:
                yield step
            step = Snapshot(path, line, number(path, line, text[1:-1]))
        elif step and len(words := text.split()) == 3:
            step.add(line, words[0], numbers(path, line, words[1:]))
        else:
            raise line_error(path, line, "name x y" if step else "[time]")
    if step:
        yield step


def _read_snapshots(source: Source) -> Movement:
    samples = Samples(source)
    return samples.movement(span=add_snapshots(_snapshots(source.path), samples))


FORMAT = Format(
    name="one",
    title="The ONE's external movement",
    endings=(".one",),
    recognize=_recognize,
    read=_read,
    write=_write,
    capabilities=Capabilities(
        motion="samples",
        names=rf"[\w!-~]{{1,{MAX_NAME}}}",
        heights=True,
        heights_caveat="heights are a fifth number, which The ONE ignores",
    ),
    options=GAP_OPTIONS,
)
SNAPSHOTS = Format(
    name="one-snapshots",
    title="The ONE's location snapshots",
    endings=("locationsnapshotreport.txt",),
    recognize=lambda head: sure_if(re.fullmatch(r"\[[\d.]+\]\n\S+ \S+ \S+", "\n".join(head.lines[:2]))),
    read=_read_snapshots,
    options=("duplicates", "absent"),
)
