"""The link table that radio.links gives as a file or as a list."""

import math
from contextlib import suppress
from functools import lru_cache
from pathlib import Path

from roamcast import mobility
from roamcast.mobility import LinkTable, Movement, TraceError
from roamcast.mobility.io.options import TableOptions
from roamcast.mobility.io.tables.times import MIN_UNIX_TIME
from roamcast.topologies.scenario.hosts import HostError, Naming
from roamcast.topologies.scenario.schema.radio import RadioLink

_OTHER_FORMATS = ("eel", "graph")  # any other file is read as CSV


def read(file: str, options: TableOptions | None = None) -> Movement:
    """Return the hosts and the link table of a file, cached until it changes. Raises TraceError."""
    stamp = None
    with suppress(OSError, ValueError):  # the reader reports it
        status = Path(file).stat()
        stamp = status.st_mtime_ns, status.st_size
    return _read_cached(file, options or TableOptions(), stamp)


@lru_cache(maxsize=4)
def _read_cached(file: str, options: TableOptions, stamp: object) -> Movement:
    detected = None
    with suppress(TraceError):
        detected = mobility.format_of(file)
    movement = mobility.read(file, detected if detected in _OTHER_FORMATS else "links", **dict(options))
    if movement.link_table is None:
        raise TraceError(file, None, "found no link quality; give this file as mobility.trace")
    return movement


def of_file(file: str, naming: Naming, trace_zero: float, options: TableOptions | None = None) -> LinkTable:
    """Return a file's table with the scenario's host ids. Raises TraceError, also for an unknown host.

    `trace_zero` is the trace's `time_offset` (s). If both files have dates, the table counts from that time as well.
    """
    movement = read(file, options)
    table = movement.link_table
    assert table is not None
    ids = {}
    for host, name in enumerate(movement.names):
        if name not in table.lines:
            continue  # it has only positions
        try:
            ids[host] = naming.host(name)
            if ids[host] >= naming.count:
                raise HostError(f'"{name}", which is not a host', f"expected an id from 0 to {naming.count - 1}")
        except HostError as error:
            raise TraceError(file, table.lines[name], f"found {error.found}; {error.hint}") from None
    if min(trace_zero, movement.time_offset) >= MIN_UNIX_TIME:
        table = table.counted_from(round(trace_zero - movement.time_offset, 6))
    return LinkTable(table.renumbered(ids).rows)


def of_list(links: tuple[RadioLink, ...]) -> LinkTable:
    """Return the table of [[radio.links]], whose rows hold for the whole run."""
    return LinkTable((0.0, link.from_, link.to, 1.0 - link.loss, math.nan) for link in links)
