"""The ONE's external movement (ExternalMovementReader) and its LocationSnapshotReport: docs/formats/one.md."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

import numpy as np

from roamcast.mobility.io.base import Files, Format, Head, Holds, Match, Source, Target
from roamcast.mobility.io.samples import MOST_NAME, RECORDED, Samples
from roamcast.mobility.io.sampling import extent
from roamcast.mobility.io.simulators.common import (
    Snapshot,
    collect,
    left_out,
    lines,
    numbers,
    one_width,
    sampled,
    sure,
    unexpected,
    until,
)
from roamcast.mobility.io.unread import heading
from roamcast.mobility.io.values import is_number, number
from roamcast.mobility.movement import Movement

_SLACK = 0.01  # m by which a rounded position may exceed the bounds


def _recognize(head: Head) -> Match:
    rows = [line.split() for line in head.lines]
    if len(rows) < 2 or len(rows[0]) not in (6, 8) or not all(map(is_number, rows[0])) or head.text.startswith("#3D"):
        return Match.NO
    bounds = list(map(float, rows[0]))
    ordered = all(low <= high for low, high in zip(bounds[::2], bounds[1::2]))
    return sure(ordered and all(len(row) in (4, 5) for row in rows[1:]))


def _read(source: Source) -> Movement:
    path, samples = source.path, Samples(source)
    rows = lines(path, samples, heading(("t", "id", *"xy"), ("t", "id", *"xyz")))
    line, header = next(rows, (1, ""))
    if len(header.split()) not in (6, 8):
        raise unexpected(path, line, "minTime maxTime minX maxX minY maxY [minZ maxZ]")
    bounds = np.reshape(numbers(path, line, header.split()), (-1, 2))
    for line, words in one_width(((line, text.split()) for line, text in rows), samples.notes):
        if len(words) not in (4, 5):
            raise unexpected(path, line, "time id x y [z]")
        samples.add(line, words[1], *numbers(path, line, (words[0], *words[2:])))
    movement = until(left_out(samples.movement(unnamed=True), source.options), bounds[0, 1])
    notes, (low, high) = list(movement.notes), bounds[1 : 1 + movement.dimensions].T
    first = extent(movement)[0]
    if first < bounds[0, 0] - 1e-6 or bounds[0, 0] < min(0, first - 1e-6):  # The ONE would count from there
        notes.append(f"the header begins at {bounds[0, 0]:.15g} s, but the trace at its first sample at {first:.15g} s")
    if low[:2].any():
        notes.append(f"coordinates are kept as written; The ONE would subtract {low[0]:g} from x and {low[1]:g} from y")
    if len(low) < movement.dimensions:
        notes.append("the fifth number of a line is read as z, although the header has no bounds for z")
    points = np.vstack([way.points[:, : len(low)] for way in movement.trajectories])
    if (points < low - _SLACK).any() or (points > high + _SLACK).any():
        notes.append("some positions lie outside the bounds in the header; they are kept")
    return movement.replace(notes=notes)


def _write(movement: Movement, target: Target) -> Files:
    points = np.vstack([way.points for way in movement.trajectories])
    bounds = np.column_stack((points.min(axis=0).clip(max=0), points.max(axis=0)))  # The ONE subtracts the minima
    rows = [" ".join(map(str, (*extent(movement), *bounds.ravel().tolist())))]
    for time, places in sampled(movement, target):
        rows += [" ".join(map(str, (time, name, *point))) for name, point in places]
    return {target.path: "\n".join(rows) + "\n"}


def _snapshots(path: Path, samples: Samples) -> Iterator[Snapshot]:
    step = None
    for line, text in lines(path, samples):
        if text[0] == "[" and text[-1] == "]":
            if step:
                yield step
            step = Snapshot(path, line, number(path, line, text[1:-1]))
        elif step and len(words := text.split()) == 3:
            step.add(line, words[0], numbers(path, line, words[1:]))
        else:
            raise unexpected(path, line, "name x y" if step else "[time]")
    if step:
        yield step


def _read_snapshots(source: Source) -> Movement:
    samples = Samples(source)
    samples.notes.append("hosts move in straight lines between snapshots; their actual paths are not in the file")
    return samples.movement(span=collect(_snapshots(source.path, samples), samples))


FORMAT = Format(
    name="one",
    title="The ONE's external movement",
    endings=(".one",),
    recognize=_recognize,
    read=_read,
    write=_write,
    holds=Holds(
        motion="samples",
        names=rf"[\w!-~]{{1,{MOST_NAME}}}",
        heights=True,
        odd_heights="heights are a fifth number, which The ONE ignores",
    ),
    options=RECORDED,
    asks_absent=True,
)
SNAPSHOTS = Format(
    name="one-snapshots",
    title="The ONE's location snapshots",
    endings=("locationsnapshotreport.txt",),
    recognize=lambda head: sure(re.fullmatch(r"\[[\d.]+\]\n\S+ \S+ \S+", "\n".join(head.lines[:2]))),
    read=_read_snapshots,
    options=("duplicates", "absent"),
    asks_absent=True,
)
