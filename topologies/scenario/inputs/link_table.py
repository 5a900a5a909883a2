"""The link table that radio.links gives as a file or as a list."""

import math
from contextlib import suppress
from functools import lru_cache

from roamcast import mobility
from roamcast.mobility import LinkTable, Movement, TraceError
from roamcast.mobility.io.tables.times import DAY, MIN_UNIX_TIME
from roamcast.topologies.scenario.hosts import HostError, Naming
from roamcast.topologies.scenario.inputs import clock
from roamcast.topologies.scenario.schema.radio import LinksOptions, RadioLink
from roamcast.util.checksums import stamp

_OTHER_FORMATS = ("eel", "graph")  # any other file is read as CSV


def read(file: str, options: LinksOptions | None = None) -> Movement:
    """Return the hosts and the link table of a file, cached until it changes. Raises TraceError."""
    return _read_cached(file, options or LinksOptions(), stamp(file))


@lru_cache(maxsize=4)
def _read_cached(file: str, options: LinksOptions, file_stamp: object) -> Movement:
    detected = None
    with suppress(TraceError):
        detected = mobility.format_of(file)
    keys = options.model_dump(exclude={"start"})
    movement = mobility.read(file, detected if detected in _OTHER_FORMATS else "links", **keys)
    if movement.link_table is None:
        raise TraceError(file, None, "found no link quality; give this file as mobility.trace")
    return movement


def place(file: str, axis: clock.Axis, options: LinksOptions | None) -> clock.Placement:
    """Return the time in the table of `read` at which the run begins. Raises TraceError or InputError."""
    movement = read(file, options)
    zero = movement.time_offset
    given = options.start if options else None
    is_clock = zero < DAY if zero else movement.link_table is not None and movement.link_table.is_clock
    key = "radio.links_options.start"
    extent = clock.Extent(zero, zero + movement.duration, is_dated=bool(zero), is_clock=is_clock)
    if not zero and given is None and not (is_clock and clock.follows(extent, axis)):
        return clock.Placement(axis.start - axis.zero)  # its numbers count from the start of the trace
    if given is None and MIN_UNIX_TIME <= extent.last < axis.zero:  # a row holds from its time on, as after a survey
        return clock.guess(round(axis.start - zero, 6), key, "all rows come before the movement, so the last ones hold")
    start, guesses = clock.place(extent, axis, key, given)
    if guesses and given is None:  # its first row belongs to the start of the trace, as its numbers would
        return clock.Placement(axis.start - axis.zero, guesses)
    return clock.Placement(round(start - zero, 6), guesses)


def of_file(file: str, naming: Naming, options: LinksOptions | None = None) -> LinkTable:
    """Return a file's table with the scenario's host ids. Raises TraceError, also for an unknown host."""
    movement = read(file, options)
    table = movement.link_table
    assert table is not None
    ids = {}
    for host, name in enumerate(movement.names):
        if name not in table.lines:
            continue  # it has only positions
        try:
            ids[host] = naming.existing(name)
        except HostError as error:
            raise TraceError(file, table.lines[name], f"found {error}") from None
    own = table.renumbered(ids)
    if len(own.rows) < len(table.rows):
        found = "found two rows for one link and time, with a host's name in one and its id in the other"
        raise TraceError(file, None, f"{found}; write each host in one way")
    return LinkTable(own.rows)


def of_list(links: tuple[RadioLink, ...]) -> LinkTable:
    """Return the table of [[radio.links]], whose rows hold for the whole run."""
    return LinkTable((0.0, link.from_, link.to, 1.0 - link.loss, math.nan) for link in links)
