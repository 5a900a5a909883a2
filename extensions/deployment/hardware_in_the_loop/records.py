"""Brings the records of real devices into a run directory, in the run's time.

The emulated hosts keep the run's time. A device's clock is known from the comparisons over SSH, so its records can be
aligned even if the scenario keeps its host out of everybody's range.
"""

import json
from collections.abc import Iterator, Mapping
from pathlib import Path

from roamcast.emulation.clocks.alignment import Clock
from roamcast.emulation.clocks.bounds import IncarnationId
from roamcast.emulation.records import AppendOnlyFile
from roamcast.extensions.deployment import logs
from roamcast.extensions.deployment.hardware_in_the_loop.monitor import Sample, node_clock
from roamcast.extensions.deployment.logs import NodeLog, Record
from roamcast.extensions.deployment.span import Span

type Clocks = Mapping[IncarnationId, Clock]


def clocks_of(log: NodeLog, samples: list[Sample], began: float) -> dict[IncarnationId, Clock]:
    """Return the clock of each incarnation in a device's log. `began` is as in `node_clock`."""
    clocks = {}
    for name, record in log.records():
        if record["kind"] == "machine_clock":
            clocks[name] = node_clock(samples, record["monotonic_start"], began)
    return clocks


def write_device_log(log: NodeLog, clocks: Clocks, ended: float, path: Path) -> None:
    """Write a device's records up to the run time `ended` (s). `clocks` has those of all devices. Raises DiskFull."""
    file = AppendOnlyFile(path)
    for _, record in Span(dict(clocks), 0.0, ended).trim(_in_run_time(log, clocks)):
        file.write(logs.format_line(record))
    file.flush()


def _in_run_time(log: NodeLog, clocks: Clocks) -> Iterator[tuple[IncarnationId, Record]]:
    for name, record in log.records(keep_starts=True):
        if name in clocks:
            record["t"] = _run_time(clocks[name], record["t"])
            _convert_publication_time(record, clocks)
            yield name, record


def convert_emulated_log(path: Path, clocks: Clocks) -> None:
    """Convert the publication times of the devices' events in an emulated host's log. Raises DiskFull."""
    markers = [f'"event":"{node}.{epoch}.' for node, epoch in clocks]
    converted = path.with_suffix(".part")
    file = AppendOnlyFile(converted)
    try:
        with path.open(encoding="utf-8") as lines:
            for line in lines:
                if line.endswith("\n") and any(marker in line for marker in markers):
                    record = json.loads(line)
                    _convert_publication_time(record, clocks)
                    line = logs.format_line(record)
                file.write(line)
        file.flush()
        if converted.exists():
            converted.replace(path)
    finally:
        converted.unlink(missing_ok=True)


def _convert_publication_time(record: Record, clocks: Clocks) -> None:
    """Convert the time in a record that the event's publisher took from its own clock."""
    if logs.has_publication_time(record) and (clock := clocks.get(logs.publisher(record["event"]))):
        record["published"] = _run_time(clock, record["published"])


def _run_time(clock: Clock, t: float) -> float:
    return max(round(clock.run_time(t), 6), 0.0)
