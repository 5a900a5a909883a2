"""Meshtastic's range test, a row for each packet with the positions of both ends: docs/reference/formats/gps.md."""

from collections import Counter

import numpy as np

from roamcast.mobility.io.base import Format, Match, Source
from roamcast.mobility.io.options import SECONDS, TABLE_OPTIONS
from roamcast.mobility.io.samples import GAP_OPTIONS, NO_FIX, Samples
from roamcast.mobility.io.tables.headings import roles_by_heading
from roamcast.mobility.io.tables.table import Kind, Table, read_table
from roamcast.mobility.io.tables.times import read_moments
from roamcast.mobility.movement import Movement

RECEIVER = "receiver"  # the file does not name it
_NEEDED = {
    "time": "time",
    "sender": "from",
    "tx_lat": "senderlat",
    "tx_lon": "senderlong",
    "rx_lat": "rxlat",
    "rx_lon": "rxlong",
}
_KIND = Kind(
    roles=roles_by_heading(_NEEDED | {"date": "date", "host": "sendername"}),
    select=lambda index, headings: index if index.keys() >= _NEEDED.keys() else {},
    missing="of a range test",
    hint="expected time, from, sender lat, sender long, rx lat and rx long",
    may_break_off=True,
    unquoted="host",
)


def _read(source: Source) -> Movement:
    table = read_table(source.path, source, _KIND)
    times = read_moments(table, "time")
    seconds = table.columns["time"].require(times.seconds)
    ends = {
        end: np.column_stack([table.numbers(table.columns[f"{end}_{axis}"]) for axis in ("lon", "lat")])
        for end in ("tx", "rx")
    }
    if times.is_clock:
        seconds = _with_set_clock(source, seconds, ends["rx"])
    samples = Samples(source)
    for points, hosts in ((ends["tx"], _senders(table)), (ends["rx"], [RECEIVER] * len(seconds))):
        lacks_fix = np.isnan(points).any(axis=1) | ~points.any(axis=1)
        for line, host, time, point, is_skipped in zip(
            table.lines, hosts, seconds.tolist(), points.tolist(), lacks_fix
        ):
            samples.declare(line, host)
            if is_skipped:
                source.count(NO_FIX)
            else:
                samples.add(line, host, time, *point)
    return samples.movement(degrees=True, stay=True, recorded=True)


def _with_set_clock(source: Source, seconds: np.ndarray, points: np.ndarray) -> np.ndarray:
    """Return the times (s) without the leap of a clock that counts from the device's start until it is set.

    If the receiver has gone on meanwhile, the rows before the leap get no time, so that they are skipped.
    """
    pauses = np.diff(seconds)
    leap = int(np.argmax(np.append(pauses > SECONDS["h"], True)))
    if len(pauses) < 2 or leap == len(pauses) or seconds[leap] >= SECONDS["h"]:
        return seconds
    steps = np.hypot(*np.diff(points, axis=0).T)
    joins_up = steps[leap] <= 2 * np.median(np.delete(steps, leap))
    shift = pauses[leap] - np.median(np.delete(pauses, leap)) if joins_up else np.nan
    source.count("rows from before the clock was set", leap + 1)
    return np.concatenate((seconds[: leap + 1] + shift, seconds[leap + 1 :]))


def _senders(table: Table) -> list[str]:
    """Return each row's sender by its name, or by its number if it has no name of its own."""
    numbers = table.columns["sender"].cells
    names = {
        number: name for number, name in zip(numbers, table.columns.get("host", table.columns["sender"]).cells) if name
    }
    uses = Counter([*names.values(), RECEIVER])
    return [names[number] if uses[names.get(number, "")] == 1 else number for number in numbers]


FORMAT = Format(
    name="meshtastic",
    title="Meshtastic's range test",
    endings=(),
    recognize=lambda head: Match.SURE if _KIND.has_header(head) else Match.NO,
    read=_read,
    options=(*GAP_OPTIONS, *TABLE_OPTIONS, "truncated"),
)
