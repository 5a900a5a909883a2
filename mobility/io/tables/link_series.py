"""What the rows of a link table say about each link over time: by periods, by instants and by silences."""

import math
from collections.abc import Iterator, Sequence
from itertools import groupby, pairwise
from statistics import fmean
from typing import NamedTuple

from roamcast.mobility.io.base import Source
from roamcast.mobility.io.tables import periods
from roamcast.mobility.io.tables.table import SKIPPED, Table, listed
from roamcast.mobility.io.textfile import TraceError
from roamcast.mobility.io.values import quote

WRITTEN_HEADINGS = ["time", "sender", "receiver", "delivery_ratio", "path_loss"]
END_HINT = "use max_gap = SECONDS, after which a silent link is gone, or end such links with a row whose pdr is 0"
# In an irregular log, a link has fallen silent if it has had no row for this many times its longest pause between rows.
SILENCE_FACTOR = 5
_MIN_PROBES = 3  # rows of the usual link that show an interval between measurements
_MIN_POLLS = 5  # rows of the usual link; fewer may be regular by chance
type Series = dict[tuple[tuple[str, str], str], list[Measurement]]  # by link and channel


class Measurement(NamedTuple):
    """One row of a link table."""

    time: float  # s
    line: int
    link: tuple[str, str]  # the sender and the receiver
    channel: str  # empty for all channels
    is_ratio: bool  # or else `value` is a path loss (dB)
    value: float
    end: float = math.inf  # s


def _by_series(measurements: Sequence[Measurement]) -> Series:
    series: Series = {}
    for one in measurements:
        series.setdefault((one.link, one.channel), []).append(one)
    return series


def one_per_instant(table: Table, measurements: Sequence[Measurement]) -> Iterator[Measurement]:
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


def refuse_probes(table: Table, measurements: Sequence[Measurement]) -> None:
    """Refuse regular rows that are all equally brief, since their duration may be that of a measurement."""
    lengths = {round(one.end - one.time, 3) for one in measurements}
    series = [[one.time for one in own] for own in _by_series(measurements).values()]
    if len(lengths) == 1 and lengths.pop() < (periods.poll_interval(series, _MIN_PROBES) or 0.0):
        found = f"found the column {quote(table.columns['duration'].heading)}, which could be of links or of probes"
        aside = table.columns_key({"duration": SKIPPED})
        raise table.error(f"{found}; use {table.columns_key()} if a link is gone in between, or else {aside}")


def changes_of_periods(source: Source, measurements: Sequence[Measurement]) -> Iterator[Measurement]:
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
            yield Measurement(start, line, link, channel, *value)
            if end < math.inf and end not in starts:
                yield Measurement(end, line, link, channel, True, 0.0)


def _describe(link: tuple[str, str]) -> str:
    return f"the link from {quote(link[0])} to {quote(link[1])}"


def before_gaps(measurements: Sequence[Measurement], max_gap: float) -> Iterator[Measurement]:
    """Yield the rows that no other one of their link follows within `max_gap` seconds."""
    next_times: dict[tuple[str, str], float] = {}
    for one in reversed(measurements):
        if next_times.get(one.link, math.inf) > round(one.time + max_gap, 6):
            yield one
        next_times[one.link] = one.time


def before_silences(table: Table, measurements: Sequence[Measurement]) -> tuple[list[Measurement], float]:
    """Return the rows of a log of polls after which their link is missing, and the time (s) between the polls.

    A list of changes has no such rows. Raises TraceError for a table that could be either.
    """
    series = list(_by_series(measurements).values())
    last = measurements[-1].time
    repeats = any(a.value == b.value for own in series for a, b in pairwise(own))
    is_written = table.header[:4] == WRITTEN_HEADINGS[:4]  # by `write`, which lists changes
    interval = None if is_written else _poll_interval(series, measurements, repeats)
    if interval:
        by_link: dict[tuple[str, str], list[Measurement]] = {}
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
            table.source.warn("silent-links", f"{found}, in line {own[-1].line}, and it keeps its quality", END_HINT)
    return [], 0.0


def _poll_interval(series: Sequence[Sequence[Measurement]], rows: Sequence[Measurement], repeats: bool) -> float | None:
    """Return the time (s) between the rows of a link if they are polls, and not changes."""
    interval = periods.poll_interval([[one.time for one in own] for own in series], _MIN_POLLS)
    if interval is None:
        return None
    never_pauses = not any(True for _ in periods.before_silences([one.time for one in rows], interval, rows[-1].time))
    ends_links_itself = any(one.is_ratio and not one.value for one in rows)
    return interval if repeats or (never_pauses and not ends_links_itself) else None
