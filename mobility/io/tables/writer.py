"""Writes a movement as a CSV or Parquet table."""

import io

import numpy as np

from roamcast.mobility.io.base import Files, Target
from roamcast.mobility.io.sampling import extent, segments
from roamcast.mobility.io.tables.positions import WRITTEN_HEADINGS
from roamcast.mobility.movement import Movement
from roamcast.mobility.trajectory import present_at
from roamcast.util import csv_export


def _table(movement: Movement) -> tuple[list[str], list[tuple[object, ...]]]:
    """Return headings and rows. Each host has rows at the first and last time; empty coordinates mark an absence."""
    origin = movement.origin
    (first, last) = extent(movement)
    axes = (["lat", "lon", "alt_m"] if origin else ["x_m", "y_m", "z_m"])[: movement.dimensions]
    rows: list[tuple[object, ...]] = []
    for name, trajectory in zip(movement.names, movement.trajectories):
        parts = list(segments(trajectory, first, last)) or [(np.array([first]), trajectory.points[:1])]
        absent = (name, *[None] * len(axes))
        if parts[0][0][0] > first:
            rows.append((first, *absent))
        for times, points in parts:
            if origin:
                points = np.column_stack((origin.to_degrees(points), points[:, 2:]))
            rows += [(time, name, *point) for time, point in zip(times.tolist(), points.tolist())]
            if not present_at(trajectory, times[-1:])[0]:
                rows.append((float(times[-1]), *absent))
        if parts[-1][0][-1] < last:
            rows.append((last, *absent))
    return [*WRITTEN_HEADINGS, *axes], rows


def write_csv(movement: Movement, target: Target) -> Files:
    """Return the CSV file of a movement."""
    headings, rows = _table(movement)
    return {target.path: csv_export.from_rows([headings, *rows])}


def write_parquet(movement: Movement, target: Target) -> Files:
    """Return the Parquet file of a movement, with page checksums."""
    import pyarrow as pa  # slow to import
    import pyarrow.parquet as pq

    headings, rows = _table(movement)
    data = io.BytesIO()
    pq.write_table(pa.table(dict(zip(headings, zip(*rows)))), data, write_page_checksum=True)
    return {target.path: data.getvalue()}
