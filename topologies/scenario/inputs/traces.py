"""The traces of [mobility] and of groups: reading them, and placing them in the time of a run.

All functions raise mobility.TraceError.
"""

from collections.abc import Mapping, Sequence
from functools import lru_cache
from pathlib import Path
from typing import Any

from roamcast import mobility
from roamcast.mobility.io.tables.times import MIN_UNIX_TIME
from roamcast.topologies.scenario.inputs import clock
from roamcast.topologies.scenario.schema.mobility import Trace, reader_options
from roamcast.util.checksums import stamp


def axis_of(main: Trace | None, groups: Sequence[Trace], duration: float) -> clock.Axis:
    """Return a run of `duration` s in the own times of the first trace with dates, or else of mobility.trace."""
    axes = [_axis(table, duration) for table in filter(None, (main, *groups))]
    undated = axes[0] if main else clock.Axis(duration=duration)
    return next((axis for axis in axes if axis.zero >= MIN_UNIX_TIME), undated)


def _axis(table: Trace, duration: float) -> clock.Axis:
    trace = read_trace(table.model_dump())
    start = trace.time_offset + table.start
    zero = trace.time_offset or (start if start >= MIN_UNIX_TIME else 0.0)  # with time_zero = "file"
    return clock.Axis(zero, start, max(trace.time_offset + trace.duration, start + duration), duration, True)


def start_in(table: Trace, axis: clock.Axis) -> float:
    """Return the time (s) in a group's trace at which the run begins. Raises InputError if their dates are apart."""
    trace = read_trace(table.model_dump())
    if table.start or trace.time_offset < MIN_UNIX_TIME:
        return table.start
    extent = clock.Extent(trace.time_offset, trace.time_offset + trace.duration, is_dated=True, is_clock=False)
    return round(clock.place(extent, axis, "the group's mobility.start", None).start - trace.time_offset, 6)


def paths_in(table: Trace, names: Sequence[str], axis: clock.Axis) -> list[mobility.Trajectory]:
    """Return the paths of a group's members in the run: those with their `names`, or else the first ones."""
    trace = read_trace(table.model_dump()).window(start_in(table, axis), axis.duration)
    by_name = dict(zip(trace.names, trace.trajectories))
    return [by_name[name] for name in names] if by_name.keys() >= set(names) else trace.trajectories


def read_trace(table: Mapping[str, Any]) -> mobility.Movement:
    """Return the trace of a table [mobility], cached until one of its files changes. Raises mobility.TraceError."""
    options = tuple(sorted(reader_options(table).items()))
    trace = _read_cached(table["trace"], table["format"], options, _file_stamps(table["trace"]))
    start = table.get("start")
    beyond_end = isinstance(start, int | float) and start >= max(trace.duration, trace.time_offset)
    if beyond_end and trace.time_offset > 0 and not table.get("time_zero"):
        return read_trace({**table, "time_zero": "file"})  # `start` can only be one of the file's own times
    return trace


def _file_stamps(trace: str) -> tuple[object, ...] | None:
    """Return the modification time and size of each file of a trace, as a cache key."""
    try:
        return tuple((path, stamp(path)) for path in mobility.files_of(Path(trace)))
    except OSError, ValueError, mobility.TraceError:  # the reader reports it
        return None


@lru_cache(maxsize=16)
def _read_cached(trace: str, format: str, options: tuple[tuple[str, object], ...], stamps: object) -> mobility.Movement:
    return mobility.read(trace, format, **dict(options))
