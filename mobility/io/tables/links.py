"""Link tables as CSV and similar text, including k7 (docs/reference/formats/links.md)."""

import json
import math
import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from itertools import groupby, pairwise
from pathlib import Path
from statistics import fmean
from typing import NamedTuple

import numpy as np

from roamcast.mobility.io.base import Capabilities, Format, Head, Match, Source
from roamcast.mobility.io.link_rows import LinkRows
from roamcast.mobility.io.options import TABLE_OPTIONS
from roamcast.mobility.io.tables import periods, states
from roamcast.mobility.io.tables.accounting import read_accounted
from roamcast.mobility.io.tables.column import MISSING
from roamcast.mobility.io.tables.containers import head_rows
from roamcast.mobility.io.tables.headings import DATE_HEADINGS, TIME_HEADINGS, find_roles, roles_by_heading, unit_in
from roamcast.mobility.io.tables.table import SKIPPED, Kind, Table, listed
from roamcast.mobility.io.tables.times import Times, read_ends, read_moments
from roamcast.mobility.io.textfile import TraceError, write_files
from roamcast.mobility.io.values import quote
from roamcast.mobility.link_table import LinkTable
from roamcast.mobility.movement import Movement
from roamcast.util import csv_export

LINKS = "links.csv"  # the link table in a run directory
_WRITTEN_HEADINGS = ["time", "sender", "receiver", "delivery_ratio", "path_loss"]
ASSUMED_POWER = 16.0  # dBm with which measured signals are taken to be sent; the default of radio.tx_power
_ROLES = roles_by_heading(
    {
        "time": f"{TIME_HEADINGS} at start starttime begin since",
        "date": DATE_HEADINGS,
        "sender": "sender src source from tx transmitter srcid sourceid senderid srcnode fromnode txnode",
        "receiver": "receiver dst dest destination to rx target dstid destinationid receiverid dstnode tonode rxnode",
        "ratio": "deliveryratio pdr prr packetdeliveryratio packetreceptionratio deliveryrate delivery ratio "
        "linkquality quality lq",
        "loss": "loss lossratio lossrate packetloss per",
        "path_loss": "pathloss attenuation",
        "signal": "rssi meanrssi avgrssi signal",
        "channel": "channel",
        "end": "end endtime stop stoptime until",
        "duration": "duration",
        "state": "state",
    }
)
_VALUES = ("ratio", "loss", "path_loss", "signal")  # of several in one row, the earliest here counts
_COLUMNS_HINT = 'expected a header such as "time,src,dst,pdr", with loss, path_loss or rssi in place of pdr'
_END_HINT = "use max_gap = SECONDS, after which a silent link is gone, or end such links with a row whose pdr is 0"
# In an irregular log, a link has fallen silent if it has had no row for this many times its longest pause between rows.
SILENCE_FACTOR = 5
_MIN_PROBES = 3
_MIN_POLLS = 5  # rows of the usual link; fewer may be regular by chance


def _select(index: dict[str, int], headings: Sequence[str], is_named: bool = False) -> dict[str, int]:
    if "loss" in index and unit_in(headings[index["loss"]]) == "dB":
        index["path_loss"] = index.pop("loss")
    period = find_roles(headings, {"from": "time", "to": "end"})  # these may also head the hosts
    index = {
        role: column for role, column in period.items() if column not in index.values() and len(period) == 2
    } | index
    if "end" in index:
        index.pop("duration", None)
    if not is_named:  # in a header, "state" may mean anything
        index.pop("state", None)
    return index if index.keys() >= {"sender", "receiver"} and index.keys() & _VALUES else {}


_KIND = Kind(
    roles=_ROLES,
    select=_select,
    missing="for sender, receiver and link quality",
    hint=_COLUMNS_HINT,
    optional=(*_VALUES, "end", "duration", "state"),
)


def has_ratios(head: Head) -> bool:
    """Return whether a file has the header of a link table with delivery ratios."""
    return any(_KIND.assign(cells).keys() & {"ratio", "loss"} for cells in head_rows(head, _KIND.is_header))


def _k7_channels(table: Table) -> list[str] | None:
    """Return the channels in the JSON header of a k7 file, or None for any other file."""
    with suppress(ValueError, RecursionError):
        match json.loads(next(iter(table.container.titles), "")):
            case {"channels": list(channels)}:
                return list(map(str, channels))
    return None


class _Measurement(NamedTuple):
    time: float  # s
    line: int
    link: tuple[str, str]  # the sender and the receiver
    channel: str  # empty for all channels
    is_ratio: bool  # or else `value` is a path loss (dB)
    value: float
    end: float = math.inf  # s


type Series = dict[tuple[tuple[str, str], str], list[_Measurement]]  # by link and channel


def _read(source: Source) -> Movement:
    options = source.options
    table = read_accounted(source.path, source, replace(_KIND, select=partial(_select, is_named=bool(options.columns))))
    end = next((role for role in ("end", "duration") if role in table.columns and table.columns[role].shapes), None)
    is_log = "time" in table.columns and len(set(table.columns["time"].cells)) > 1
    states_ends = end or options.max_gap or options.gaps or "state" in table.columns
    if is_log and table.columns.keys() & _VALUES == {"signal"} and not states_ends:
        found = "found signals over time, as in a log of received frames, in which no row ends a link"
        raise table.error(f"{found}; {_END_HINT}")
    times = Times(np.zeros(len(table.lines)))
    pairs = list(zip(map(sys.intern, table.columns["sender"].cells), map(sys.intern, table.columns["receiver"].cells)))
    if "time" in table.columns:
        times = read_moments(table, "time", pairs)
        table.columns["time"].require(times.seconds)
    ends = np.full(len(pairs), math.inf)
    if end:
        ends = np.nan_to_num(read_ends(table, end, times), nan=math.inf, posinf=math.inf)
        table.columns[end].refuse(ends < times.seconds, "expected start <= end, but the period ends before it starts")
    measurements = sorted(_measurements(table, times.seconds, ends, pairs))
    if end == "duration" and not options.columns:
        _refuse_probes(table, measurements)
    measurements = sorted(_changes_of_periods(source, measurements) if end else _one_per_instant(table, measurements))
    channels = {one.channel for one in measurements if one.channel}
    if (surveyed := _k7_channels(table)) is not None:
        channels.update(surveyed)
        source.assume("first round of the survey applied from the start")
        _apply_first_round(measurements)
    elif len({(one.link, one.channel) for one in measurements}) == len({one.link for one in measurements}):
        channels.clear()  # this is no survey of channels: each link has its own, as in a mesh with several radios
    links = LinkRows(source)
    by_channel: dict[tuple[str, str, bool], dict[str, float]] = {}  # the latest values of each link and column
    for time, line, link, channel, is_ratio, value, _ in measurements:
        # A survey lists only what has arrived. No path loss stands for that, so their mean is of the others.
        values = by_channel.setdefault((*link, is_ratio), dict.fromkeys(channels if is_ratio else (), 0.0))
        values.update(dict.fromkeys([channel] if channel else channels or [""], value))
        mean = math.fsum(values.values()) / len(values)
        links.add(line, time, *link, *((mean, math.nan) if is_ratio else (math.nan, mean)))
    if not len(links):
        raise TraceError(source.path, None, "found no link; expected rows with two hosts and a link quality")
    if len(channels) > 1:
        source.assume(f"{len(channels)} channels averaged, with a ratio of 0 where a link has no row")
    silent, gap = [], options.max_gap or 0.0
    if gap:
        silent = list(_before_gaps(measurements, gap))
    elif surveyed is None and not end and options.gaps in (None, "down"):
        silent, gap = _before_silences(table, measurements)
    for one in silent:
        links.add(one.line, round(one.time + gap, 6), *one.link, 0.0)
    source.count(f"links ended after {gap:g} s without a row", len(silent))
    return links.movement(times.is_clock)


def _measurements(
    table: Table, times: np.ndarray, ends: np.ndarray, links: Sequence[tuple[str, str]]
) -> Iterator[_Measurement]:
    columns = table.columns
    channels = columns["channel"].cells if "channel" in columns else [""] * len(links)
    values = np.full(len(links), math.nan)
    are_ratios = np.zeros(len(links), dtype=bool)
    for role in filter(columns.__contains__, _VALUES):
        is_open = np.isnan(values)
        values[is_open] = _values(table, role, is_open)[is_open]
        are_ratios[is_open] = role in ("ratio", "loss")
    if "state" in columns:
        is_down = states.down_rows(columns["state"])
        values[is_down], are_ratios[is_down] = 0.0, True
    fields = (times.tolist(), table.lines, links, channels, are_ratios.tolist(), values.tolist(), ends.tolist())
    for one in map(_Measurement, *fields):
        if all(one.link) and not MISSING.issuperset(one.link) and not math.isnan(one.value):  # one may be called NA
            yield one
        else:  # k7 has such rows for averages
            table.source.count("rows without a link or a value skipped")


def _values(table: Table, role: str, is_used: np.ndarray) -> np.ndarray:
    """Return a column as delivery ratios, or as path losses in dB. Only the rows in use are checked."""
    column = table.columns[role]
    values = column.scaled(table.numbers(column.without("%")), 1.0)
    if role == "path_loss":
        return values
    if role == "signal":
        if not np.isnan(values[is_used]).all():
            table.source.assume(f"signals taken as sent with {ASSUMED_POWER:g} dBm")
        column.refuse(is_used & (values > ASSUMED_POWER), "expected a signal in dBm, such as -70")
        return ASSUMED_POWER - values
    is_percent = column.where(lambda cell: cell.endswith("%"))
    largest = np.fmax.reduce(values[~is_percent], initial=0.0)
    if column.unit == "%" and table.container.kind == "workbook" and 0 < largest <= 1:  # calamine reads no formats
        hint = "delete the % in the heading if the cells are formatted as percent, or else save the table as CSV"
        if role == "loss":  # unlike a delivery ratio, it may well be below 1 % on all links
            raise table.error(f"found {largest:g} under {quote(column.heading)}, which has two readings; {hint}")
        table.source.guess(f"{largest:g} under {quote(column.heading)} is read as {largest:.0%}", hint)
    elif column.unit == "%":
        is_percent[:] = True
    shares = np.where(is_percent, values / 100, values)
    limits = f"0 to 1, or 0 to 100 with % in the cell or in the heading, as in {quote(f'{column.heading} (%)')}"
    column.refuse(is_used & ((shares < 0) | (shares > 1)), f"expected {limits}")
    return shares if role == "ratio" else 1 - shares


def _by_series(measurements: Sequence[_Measurement]) -> Series:
    series: Series = {}
    for one in measurements:
        series.setdefault((one.link, one.channel), []).append(one)
    return series


def _one_per_instant(table: Table, measurements: Sequence[_Measurement]) -> Iterator[_Measurement]:
    """Yield one row for each link, channel and time. Signals are averaged. Raises TraceError for ratios that differ."""
    for own in _by_series(measurements).values():
        for _, group in groupby(own, lambda one: one.time):
            first, *others = rows = list(group)
            other = next((one for one in others if (one.is_ratio, one.value) != (first.is_ratio, first.value)), None)
            if other and any(one.is_ratio for one in rows):
                found = f"found a second quality of {_describe(first.link)} for the time of line {first.line}"
                unused = f" (unused: {listed(list(table.unused.values()))})" if table.unused else ""
                raise TraceError(table.path, other.line, f"{found}{unused}; keep one, or give each its own time")
            table.source.count("rows of one link and time averaged", len(others))
            yield first._replace(value=fmean(one.value for one in rows)) if other else first


def _refuse_probes(table: Table, measurements: Sequence[_Measurement]) -> None:
    """Refuse regular rows that are all equally brief, since their duration may be that of a measurement."""
    lengths = {round(one.end - one.time, 3) for one in measurements}
    series = [[one.time for one in own] for own in _by_series(measurements).values()]
    if len(lengths) == 1 and lengths.pop() < (periods.poll_interval(series, _MIN_PROBES) or 0.0):
        found = f"found the column {quote(table.columns['duration'].heading)}, which could be of links or of probes"
        aside = table.columns_key({"duration": SKIPPED})
        raise table.error(f"{found}; use {table.columns_key()} if a link is gone in between, or else {aside}")


def _changes_of_periods(source: Source, measurements: Sequence[_Measurement]) -> Iterator[_Measurement]:
    """Yield a row for the start of each period, and one with a ratio of 0 for an end that no period follows."""
    last = max((one.end for one in measurements), default=0.0)
    for (link, channel), own in _by_series(measurements).items():
        if all(one.is_ratio and not one.value for one in own) and max(one.end for one in own) < last:
            found = f"found an outage of {_describe(link)}, but not its quality afterwards"
            raise TraceError(source.path, own[0].line, f"{found}; add a period around it that has one")
        spans = [periods.Span(one.time, one.end, (one.is_ratio, one.value), one.line) for one in own]
        flat = periods.flatten(source, _describe(link), spans)
        starts = {span.start for span in flat}
        for start, end, value, line in flat:
            yield _Measurement(start, line, link, channel, *value)
            if end < math.inf and end not in starts:
                yield _Measurement(end, line, link, channel, True, 0.0)


def _describe(link: tuple[str, str]) -> str:
    return f"the link from {quote(link[0])} to {quote(link[1])}"


def _apply_first_round(measurements: list[_Measurement]) -> None:
    """Move the rows before the first repeated one to the start, as the 6TiSCH simulator does with k7 files.

    A survey visits one sender and channel at a time, so a link's first row says nothing about its beginning.
    """
    measured = set()
    for index, one in enumerate(measurements):
        if (one.link, one.channel) in measured:
            return
        measured.add((one.link, one.channel))
        measurements[index] = one._replace(time=measurements[0].time)


def _before_gaps(measurements: Sequence[_Measurement], max_gap: float) -> Iterator[_Measurement]:
    """Yield the rows that no other one of their link follows within `max_gap` seconds."""
    next_times: dict[tuple[str, str], float] = {}
    for one in reversed(measurements):
        if next_times.get(one.link, math.inf) > round(one.time + max_gap, 6):
            yield one
        next_times[one.link] = one.time


def _before_silences(table: Table, measurements: Sequence[_Measurement]) -> tuple[list[_Measurement], float]:
    """Return the rows of a log of polls after which their link is missing, and the time (s) between the polls.

    A list of changes has no such rows. Raises TraceError for a table that could be either.
    """
    series = list(_by_series(measurements).values())
    last = measurements[-1].time
    repeats = any(a.value == b.value for own in series for a, b in pairwise(own))
    is_written = table.header[:4] == _WRITTEN_HEADINGS[:4]  # by `write`, which lists changes
    interval = None if is_written else _poll_interval(series, measurements, repeats)
    if interval:
        by_link: dict[tuple[str, str], list[_Measurement]] = {}
        for one in measurements:
            by_link.setdefault(one.link, []).append(one)
        silent = []
        for own in by_link.values():
            silent += [own[index] for index in periods.before_silences([one.time for one in own], interval, last)]
        return [one for one in silent if one.value], round(interval, 6)
    for own in series:
        pause = max((b.time - a.time for a, b in pairwise(own)), default=0.0)
        if repeats and len(own) > 2 and own[-1].value and 0 < SILENCE_FACTOR * pause < last - own[-1].time:
            found = f"the rows of {_describe(own[-1].link)} stop early"
            if not is_written:
                choices = f'use max_gap = {2 * pause:g} if it is then gone, or gaps = "stay" if it keeps its quality'
                raise TraceError(table.path, own[-1].line, f"found that {found}; {choices}")
            table.source.warn("silent-links", f"{found}, in line {own[-1].line}, and it keeps its quality", _END_HINT)
    return [], 0.0


def _poll_interval(
    series: Sequence[Sequence[_Measurement]], rows: Sequence[_Measurement], repeats: bool
) -> float | None:
    """Return the time (s) between the rows of a link if they are polls, and not changes."""
    interval = periods.poll_interval([[one.time for one in own] for own in series], _MIN_POLLS)
    if interval is None:
        return None
    never_pauses = not any(True for _ in periods.before_silences([one.time for one in rows], interval, rows[-1].time))
    ends_links_itself = any(one.is_ratio and not one.value for one in rows)
    return interval if repeats or (never_pauses and not ends_links_itself) else None


def write(table: LinkTable, names: Sequence[str] | Mapping[int, str], path: Path) -> None:
    """Write a table as CSV that reads back exactly. Raises TraceError."""
    width = 5 if table.has_path_loss else 4
    rows: list[Sequence[object]] = [_WRITTEN_HEADINGS[:width]]
    for time, sender, receiver, *values in table.rows.tolist():
        cells = (time, names[sender], names[receiver], *("" if math.isnan(value) else value for value in values))
        rows.append(cells[:width])
    write_files(path, {path: csv_export.from_rows(rows)})


FORMAT = Format(
    name="links",
    title="a table of link quality (CSV or k7)",
    endings=(".k7", ".links.csv"),
    recognize=lambda head: Match.SURE if _KIND.has_header(head) else Match.NO,
    is_header=_KIND.is_header,
    read=_read,
    capabilities=Capabilities(motion="contacts"),
    options=(*TABLE_OPTIONS, "max_gap", "gaps"),
    folder=True,
)
