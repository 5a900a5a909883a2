"""Link tables as CSV and similar text, including k7 (docs/reference/formats/links.md)."""

import json
import math
import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path

import numpy as np

from roamcast.mobility.io.base import Capabilities, Format, Head, Match, Source
from roamcast.mobility.io.link_rows import LinkRows
from roamcast.mobility.io.options import TABLE_OPTIONS
from roamcast.mobility.io.tables import link_series, states
from roamcast.mobility.io.tables.accounting import read_accounted
from roamcast.mobility.io.tables.column import MISSING
from roamcast.mobility.io.tables.containers import head_rows
from roamcast.mobility.io.tables.headings import DATE_HEADINGS, TIME_HEADINGS, find_roles, roles_by_heading, unit_in
from roamcast.mobility.io.tables.link_series import END_HINT, WRITTEN_HEADINGS, Measurement
from roamcast.mobility.io.tables.table import Kind, Table
from roamcast.mobility.io.tables.times import Times, read_ends, read_moments
from roamcast.mobility.io.textfile import TraceError, write_files
from roamcast.mobility.io.values import quote
from roamcast.mobility.link_table import LinkTable
from roamcast.mobility.movement import Movement
from roamcast.util import csv_export

LINKS = "links.csv"  # the link table in a run directory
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


def _select(index: dict[str, int], headings: Sequence[str], is_named: bool = False) -> dict[str, int]:
    if "loss" in index and unit_in(headings[index["loss"]]) == "dB":
        index["path_loss"] = index.pop("loss")
    period = find_roles(headings, {"from": "time", "to": "end"})  # these may also head the hosts
    if len(period) == 2 and not {*period.values()} & {*index.values()}:
        index = period | index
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


def _read(source: Source) -> Movement:
    options = source.options
    table = read_accounted(source.path, source, replace(_KIND, select=partial(_select, is_named=bool(options.columns))))
    end = next((role for role in ("end", "duration") if role in table.columns and table.columns[role].shapes), None)
    is_log = "time" in table.columns and len(set(table.columns["time"].cells)) > 1
    states_ends = end or options.max_gap or options.gaps or "state" in table.columns
    if is_log and table.columns.keys() & _VALUES == {"signal"} and not states_ends:
        found = "found signals over time, as in a log of received frames, in which no row ends a link"
        raise table.error(f"{found}; {END_HINT}")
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
        link_series.refuse_probes(table, measurements)
    measurements = sorted(
        link_series.changes_of_periods(source, measurements)
        if end
        else link_series.one_per_instant(table, measurements)
    )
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
        silent = list(link_series.before_gaps(measurements, gap))
    elif surveyed is None and not end and options.gaps in (None, "down"):
        silent, gap = link_series.before_silences(table, measurements)
    for one in silent:
        links.add(one.line, round(one.time + gap, 6), *one.link, 0.0)
    source.count(f"links ended after {gap:g} s without a row", len(silent))
    return links.movement(times.is_clock)


def _measurements(
    table: Table, times: np.ndarray, ends: np.ndarray, links: Sequence[tuple[str, str]]
) -> Iterator[Measurement]:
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
        columns["state"].refuse(
            np.isnan(values) & columns["state"].where(bool), "expected the link's quality beside it"
        )
    fields = (times.tolist(), table.lines, links, channels, are_ratios.tolist(), values.tolist(), ends.tolist())
    for one in map(Measurement, *fields):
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


def _apply_first_round(measurements: list[Measurement]) -> None:
    """Move the rows before the first repeated one to the start, as the 6TiSCH simulator does with k7 files.

    A survey visits one sender and channel at a time, so a link's first row says nothing about its beginning.
    """
    measured = set()
    for index, one in enumerate(measurements):
        if (one.link, one.channel) in measured:
            return
        measured.add((one.link, one.channel))
        measurements[index] = one._replace(time=measurements[0].time)


def write(table: LinkTable, names: Sequence[str] | Mapping[int, str], path: Path) -> None:
    """Write a table as CSV that reads back exactly. Raises TraceError."""
    width = 5 if table.has_path_loss else 4
    rows: list[Sequence[object]] = [WRITTEN_HEADINGS[:width]]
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
