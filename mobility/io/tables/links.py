"""Link tables as CSV and similar text, including k7 (docs/reference/formats/links.md)."""

import json
import math
import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import pairwise
from pathlib import Path
from typing import NamedTuple

import numpy as np

from roamcast.mobility.io.base import Capabilities, Format, Match, Source
from roamcast.mobility.io.link_rows import LinkRows
from roamcast.mobility.io.options import TABLE_OPTIONS
from roamcast.mobility.io.tables.column import MISSING
from roamcast.mobility.io.tables.headings import DATE_HEADINGS, TIME_HEADINGS, roles_by_heading, unit_in
from roamcast.mobility.io.tables.table import Kind, Table, read_table
from roamcast.mobility.io.tables.times import Times, read_moments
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
    }
)
_VALUES = ("ratio", "loss", "path_loss", "signal")  # of several in one row, the earliest here counts
_COLUMNS_HINT = 'expected a header such as "time,src,dst,pdr", with loss, path_loss or rssi in place of pdr'
_END_HINT = (
    "give the file as mobility.trace with max_gap, the seconds after which a silent link is gone, "
    "or end such links with a row whose pdr is 0"
)
# A link has fallen silent if it has had no row for this many times its longest pause between rows.
SILENCE_FACTOR = 5


def _select(index: dict[str, int], headings: Sequence[str]) -> dict[str, int]:
    if "loss" in index and unit_in(headings[index["loss"]]) == "dB":
        index["path_loss"] = index.pop("loss")
    return index if index.keys() >= {"sender", "receiver"} and index.keys() & _VALUES else {}


_KIND = Kind(
    roles=_ROLES, select=_select, missing="for sender, receiver and link quality", hint=_COLUMNS_HINT, optional=_VALUES
)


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


def _read(source: Source) -> Movement:
    table = read_table(source.path, source, _KIND)
    is_log = "time" in table.columns and len(set(table.columns["time"].cells)) > 1
    if is_log and table.columns.keys() & _VALUES == {"signal"} and not source.options.max_gap:
        found = "found signals over time, as in a log of received frames, in which no row ends a link"
        raise table.error(f"{found}; {_END_HINT}")
    times = Times(np.zeros(len(table.lines)))
    pairs = list(zip(map(sys.intern, table.columns["sender"].cells), map(sys.intern, table.columns["receiver"].cells)))
    if "time" in table.columns:
        times = read_moments(table, "time", pairs)
        table.columns["time"].require(times.seconds)
    measurements = sorted(_measurements(table, times.seconds, pairs))
    channels = {one.channel for one in measurements if one.channel}
    if (surveyed := _k7_channels(table)) is not None:
        channels.update(surveyed)
        source.assume("first round of the survey applied from the start")
        _apply_first_round(measurements)
    elif len({(one.link, one.channel) for one in measurements}) == len({one.link for one in measurements}):
        channels.clear()  # this is no survey of channels: each link has its own, as in a mesh with several radios
    links = LinkRows(source)
    by_channel: dict[tuple[str, str, bool], dict[str, float]] = {}  # the latest values of each link and column
    for time, line, link, channel, is_ratio, value in measurements:
        # A survey lists only what has arrived. No path loss stands for that, so their mean is of the others.
        values = by_channel.setdefault((*link, is_ratio), dict.fromkeys(channels if is_ratio else (), 0.0))
        values.update(dict.fromkeys([channel] if channel else channels or [""], value))
        mean = math.fsum(values.values()) / len(values)
        links.add(line, time, *link, *((mean, math.nan) if is_ratio else (math.nan, mean)))
    moments = {(one.time, one.link, one.channel, one.is_ratio) for one in measurements}
    source.count("rows replaced by a later one for the same link and time", len(measurements) - len(moments))
    if not len(links):
        raise TraceError(source.path, None, "found no link; expected rows with two hosts and a link quality")
    if len(channels) > 1:
        source.assume(f"{len(channels)} channels averaged, with a ratio of 0 where a link has no row")
    if max_gap := source.options.max_gap:
        for one in _before_gaps(measurements, max_gap):
            links.add(one.line, round(one.time + max_gap, 6), *one.link, 0.0)
            source.count(f"links ended after {max_gap:g} s without a row")
    elif surveyed is None:
        _warn_about_silent_links(source, measurements)
    return links.movement(times.is_clock)


def _measurements(table: Table, times: np.ndarray, links: Sequence[tuple[str, str]]) -> Iterator[_Measurement]:
    columns = table.columns
    channels = columns["channel"].cells if "channel" in columns else [""] * len(links)
    values = np.full(len(links), math.nan)
    are_ratios = np.zeros(len(links), dtype=bool)
    for role in filter(columns.__contains__, _VALUES):
        is_open = np.isnan(values)
        values[is_open] = _values(table, role, is_open)[is_open]
        are_ratios[is_open] = role in ("ratio", "loss")
    for one in map(_Measurement, times.tolist(), table.lines, links, channels, are_ratios.tolist(), values.tolist()):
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


def _warn_about_silent_links(source: Source, measurements: Sequence[_Measurement]) -> None:
    """Warn if a periodic log stops listing links. Unlike a list of changes, such a log repeats values."""
    by_link: dict[tuple[tuple[str, str], str], list[_Measurement]] = {}
    for one in measurements:
        by_link.setdefault((one.link, one.channel), []).append(one)
    if all(a.value != b.value for own in by_link.values() for a, b in pairwise(own)):
        return
    silent: dict[tuple[str, str], int] = {}  # the last line of each link
    for own in by_link.values():
        pause = max((b.time - a.time for a, b in pairwise(own)), default=0.0)
        if len(own) > 2 and own[-1].value and 0 < SILENCE_FACTOR * pause < measurements[-1].time - own[-1].time:
            silent[own[-1].link] = own[-1].line
    if silent:
        (sender, receiver), line = next(iter(silent.items()))
        example = f"such as {sender} to {receiver} after line {line}"
        message = f"links whose rows stop early keep their last quality ({len(silent):,}, {example})"
        source.warn("silent-links", message, _END_HINT)


def write(table: LinkTable, names: Sequence[str] | Mapping[int, str], path: Path) -> None:
    """Write a table as CSV that reads back exactly. Raises TraceError."""
    width = 5 if table.has_path_loss else 4
    rows: list[Sequence[object]] = [("time", "sender", "receiver", "delivery_ratio", "path_loss")[:width]]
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
    options=(*TABLE_OPTIONS, "max_gap"),
    folder=True,
)
