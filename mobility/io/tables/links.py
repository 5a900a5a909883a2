"""Link tables as CSV and similar text, including k7 (docs/reference/formats/links.md)."""

from __future__ import annotations

import csv
import io
import json
import math
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import pairwise
from pathlib import Path
from typing import NamedTuple

from roamcast.mobility.io.base import Capabilities, Format, Head, Match, Source
from roamcast.mobility.io.link_rows import LinkRows, host_name
from roamcast.mobility.io.options import SECONDS
from roamcast.mobility.io.tables import delimited
from roamcast.mobility.io.tables.columns import HEADINGS, parse_heading, roles_by_heading
from roamcast.mobility.io.tables.times import MISSING, TimeParser, decimal, with_date
from roamcast.mobility.io.textfile import TraceError, read_lines, write_files
from roamcast.mobility.io.values import infer_time_unit, is_number, quote
from roamcast.mobility.link_table import LinkTable
from roamcast.mobility.movement import Movement

LINKS = "links.csv"  # the link table in a run directory
ASSUMED_POWER = 16.0  # dBm with which measured signals are taken to be sent; the default of radio.tx_power
_ROLES = roles_by_heading(
    {
        "time": f"{HEADINGS['time']} at",
        "date": HEADINGS["date"],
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
_UNIT = re.compile(r"(?i)(%|percent|pct|dbm|db)[)\]]?\s*$")
_COLUMNS_HINT = 'expected a header such as "time,src,dst,pdr", with loss, path_loss or rssi in place of pdr'
_END_HINT = (
    "give the file as mobility.trace with max_gap, the seconds after which a silent link is gone, "
    "or end such links with a row whose pdr is 0"
)
# A link has fallen silent if it has had no row for this many times its longest pause between rows.
SILENCE_FACTOR = 5


def _parse_heading(cell: str) -> tuple[str | None, str | None]:
    """Return the known name and the unit, which may also be "%" or "dB"."""
    if not (suffix := _UNIT.search(cell)):
        return parse_heading(cell, _ROLES)
    name = parse_heading(cell[: suffix.start()].rstrip(" \t_(["), _ROLES)[0]
    unit = "dB" if suffix[1].lower().startswith("db") else "%"
    return "pathloss" if (name, unit) == ("loss", "dB") else name, unit


def _assign_roles(headings: Sequence[str]) -> dict[str, int]:
    names = [_parse_heading(cell.strip(' "'))[0] for cell in headings]
    index = {role: names.index(name) for name, role in reversed(_ROLES.items()) if name in names}
    if "time" not in index and "date" in index:
        index["time"] = index.pop("date")
    return index


def _is_header(cells: Sequence[str]) -> bool:
    roles = _assign_roles(cells).keys()
    return roles >= {"sender", "receiver"} and not roles.isdisjoint(_VALUES)


def _recognize(head: Head) -> Match:
    is_table = not head.tags and delimited.find_header(head.lines, _is_header) is not None
    return Match.SURE if is_table else Match.NO


def _k7_channels(path: Path) -> list[str] | None:
    """Return the channels in the JSON header of a k7 file, or None for any other file."""
    with suppress(ValueError, RecursionError):
        match json.loads(next(iter(read_lines(path, errors="backslashreplace")), "")):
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


class _Reader:
    """Reads one table. All methods raise TraceError."""

    def __init__(self, source: Source) -> None:
        self._source = source
        self._path = path = source.path
        self._rows = delimited.read_rows(path, source, _is_header)
        line, self._first = next(self._rows, (0, ()))
        self._headings = headings = source.options.columns.split(",") if source.options.columns else self._first
        if not _is_header(headings):
            raise TraceError(path, line, f"found no columns for sender, receiver and link quality; {_COLUMNS_HINT}")
        self._index = _assign_roles(headings)
        self._units = {role: _parse_heading(headings[column])[1] for role, column in self._index.items()}
        self._time_unit = source.options.time_unit or self._units.get("time")
        if self._time_unit and self._time_unit not in SECONDS:
            raise TraceError(path, line, f"found time in {quote(self._time_unit)}; expected {' or '.join(SECONDS)}")
        self._records = list(self._parse_rows(line))
        is_log = len({record.get("time") for _, record in self._records}) > 1
        if is_log and self._index.keys() & _VALUES == {"signal"} and not source.options.max_gap:
            found = "found signals over time, as in a log of received frames, in which no row ends a link"
            raise TraceError(path, line, f"{found}; {_END_HINT}")
        self._times = TimeParser(source, lambda: (record["time"] for _, record in self._records))

    def _parse_rows(self, first_line: int) -> Iterator[tuple[int, dict[str, str]]]:
        """Yield the line and the cells by role of each row."""
        values = [column for role, column in self._index.items() if role in _VALUES]
        has_header = not any(is_number(cell) for column, cell in enumerate(self._first) if column in values)
        rows = list(self._rows)
        if not has_header:
            rows.insert(0, (first_line, self._first))
        for line, cells in rows:
            if not any(cells) or (has_header and cells == self._first):
                continue
            if len(cells) <= max(self._index.values()) or any(cells[len(self._headings) :]):
                raise TraceError(self._path, line, f"found {len(cells)} columns; expected {len(self._headings)}")
            record = {role: cells[column].strip() for role, column in self._index.items()}
            if "date" in record:
                record["time"] = with_date(record["date"], record["time"])
            yield line, record

    def read(self) -> Movement:
        measurements = sorted(self._measurements())
        channels = {one.channel for one in measurements if one.channel}
        if (surveyed := _k7_channels(self._path)) is not None:
            channels.update(surveyed)
            self._apply_first_round(measurements)
        elif len({(one.link, one.channel) for one in measurements}) == len({one.link for one in measurements}):
            channels.clear()  # this is no survey of channels: each link has its own, as in a mesh with several radios
        links = LinkRows(self._source)
        by_channel: dict[tuple[str, str, bool], dict[str, float]] = {}  # the latest values of each link and column
        for time, line, link, channel, is_ratio, value in measurements:
            # A survey lists only what has arrived. No path loss stands for that, so their mean is of the others.
            values = by_channel.setdefault((*link, is_ratio), dict.fromkeys(channels if is_ratio else (), 0.0))
            values.update(dict.fromkeys([channel] if channel else channels or [""], value))
            mean = math.fsum(values.values()) / len(values)
            links.add(line, time, *link, *((mean, math.nan) if is_ratio else (math.nan, mean)))
        if not len(links):
            raise TraceError(self._path, None, "found no link; expected rows with two hosts and a link quality")
        if len(channels) > 1:
            self._source.assume(f"{len(channels)} channels averaged, with a ratio of 0 where a link has no row")
        if max_gap := self._source.options.max_gap:
            self._end_silent_links(links, measurements, max_gap)
        elif surveyed is None:
            self._warn_about_silent_links(measurements)
        return links.movement()

    def _measurements(self) -> Iterator[_Measurement]:
        for time, line, record in self._timed_records():
            role = next((role for role in _VALUES if record.get(role, "") not in MISSING), None)
            if role is None or not record["sender"] or not record["receiver"]:  # k7 has such rows for averages
                self._source.count("rows without a link or a value skipped")
                continue
            link = host_name(record["sender"]), host_name(record["receiver"])
            value = self._value(line, role, record[role])
            yield _Measurement(time, line, link, record.get("channel", ""), role in ("ratio", "loss"), value)

    def _apply_first_round(self, measurements: list[_Measurement]) -> None:
        """Move the rows before the first repeated one to the start, as the 6TiSCH simulator does with k7 files.

        A survey visits one sender and channel at a time, so a link's first row says nothing about its beginning.
        """
        self._source.assume("first round of the survey applied from the start")
        measured = set()
        for index, one in enumerate(measurements):
            if (one.link, one.channel) in measured:
                return
            measured.add((one.link, one.channel))
            measurements[index] = one._replace(time=measurements[0].time)

    def _end_silent_links(self, links: LinkRows, measurements: Sequence[_Measurement], max_gap: float) -> None:
        """End each link `max_gap` seconds after a row, unless another row has come by then."""
        next_times: dict[tuple[str, str], float] = {}
        for one in reversed(measurements):
            end = round(one.time + max_gap, 6)
            if next_times.get(one.link, math.inf) > end:
                links.add(one.line, end, *one.link, 0.0)
                self._source.count(f"links ended after {max_gap:g} s without a row")
            next_times[one.link] = one.time

    def _warn_about_silent_links(self, measurements: Sequence[_Measurement]) -> None:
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
            self._source.warn("silent-links", message, _END_HINT)

    def _timed_records(self) -> Iterator[tuple[float, int, dict[str, str]]]:
        numbers = (float(text) for _, record in self._records if is_number(text := record.get("time", "0")))
        unit = self._time_unit or infer_time_unit(max(numbers, default=0.0))
        if unit != "s":
            self._source.assume(f"times in {unit}")
        for line, record in self._records:
            link = f"{record['sender']} {record['receiver']}"
            yield self._times.parse(self._path, line, record.get("time", "0"), SECONDS[unit], link), line, record

    def _value(self, line: int, role: str, text: str) -> float:
        """Return a cell as a delivery ratio, or as a path loss in dB."""
        value = decimal(self._path, line, text.removesuffix("%"), 1.0)
        if role == "path_loss":
            return value
        if role == "signal":
            self._source.assume(f"signals taken as sent with {ASSUMED_POWER:g} dBm")
            if value > ASSUMED_POWER:
                raise TraceError(self._path, line, f"found a signal of {text[:40]}; expected dBm, such as -70")
            return ASSUMED_POWER - value
        in_percent = self._units[role] == "%" or text.endswith("%")
        share = value / 100 if in_percent else value
        if not 0 <= share <= 1:
            heading = self._headings[self._index[role]].strip()
            limits = (
                "0 to 100 %" if in_percent else f"0 to 1, or percentages under the heading {quote(heading + ' (%)')}"
            )
            raise TraceError(
                self._path,
                line,
                f"found a {'delivery' if role == 'ratio' else role} ratio of {text[:40]}; expected {limits}",
            )
        return share if role == "ratio" else 1 - share


def write(table: LinkTable, names: Sequence[str] | Mapping[int, str], path: Path) -> None:
    """Write a table as CSV that reads back exactly. Raises TraceError."""
    text = io.StringIO()
    writer = csv.writer(text, lineterminator="\n")
    width = 5 if table.has_path_loss else 4
    writer.writerow(("time", "sender", "receiver", "delivery_ratio", "path_loss")[:width])
    for time, sender, receiver, *values in table.rows.tolist():
        cells = (time, names[sender], names[receiver], *("" if math.isnan(value) else value for value in values))
        writer.writerow(cells[:width])
    write_files(path, {path: text.getvalue()})


FORMAT = Format(
    name="links",
    title="a table of link quality (CSV or k7)",
    endings=(".k7", ".links.csv"),
    recognize=_recognize,
    read=lambda source: _Reader(source).read(),
    capabilities=Capabilities(motion="contacts"),
    options=("columns", "time_unit", "max_gap"),
)
