"""How strong the frames were that radios heard, where a capture tells: 802.11 frames behind radiotap headers.

The worlds hwsim and mininet write such captures, as does `roamcast capture --monitor` in the field. The sender of a
frame is known from its datagram, and from then on by its address. Frames are read as everywhere
(analysis/frames/).
"""

from __future__ import annotations

import math
import sys
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import numpy as np
import pyarrow as pa

from roamcast.analysis.captures import datagrams, fades, headers, pcap, pcapng
from roamcast.analysis.io import warehouse
from roamcast.analysis.io.run import Run, some
from roamcast.analysis.metrics.facts import Fades, Signals

CAPTURED = pa.schema(
    [
        ("receiver", pa.int64()),
        ("sender", pa.int64()),
        ("t", pa.float64()),
        ("signal", pa.int64()),
        ("rate", pa.float64()),
        ("bytes", pa.int64()),
    ]
)
SCHEMA = pa.schema([*CAPTURED, *((name, pa.float64()) for name in ("distance", "model", "fade"))])
WITH_SIGNALS = ("hwsim", "mininet", "field")  # worlds whose captures have some, or should
ASTRAY = 5.0  # s before or behind a run that a capture may be by its clock
# datagrams that a capture has again, at least so many and this share: more than a damaged driver makes
LEAST_AGAIN = (10, 0.1)
NEEDS = (  # of a frame whose signal counts
    "has a radiotap header",
    "has a signal in dBm, which not every driver reports",
    "with a signal has a time",
    f"is from another known host, which a whole datagram over UDP port {datagrams.PORT} would show",
)

Row = tuple[int, int, float, int, float | None, int]  # of CAPTURED


def captured(run: Run) -> tuple[dict[int, Path], list[str]]:
    """The captures that can hold signals, by host, and notes on files in the folder `captures` that are skipped.
    Captures of worlds without signals are skipped silently."""
    folder = run.path / "captures"
    files, notes = [file for file in sorted(folder.glob("*")) if pcap.NAME.fullmatch(file.name)], list[str]()
    found: dict[int, Path] = {}
    for path in files:
        name = pcap.name_of(path)
        host = int(name) if name.isascii() and name.isdecimal() and str(int(name)) == name else -1
        if host not in run.hosts:
            why = (
                "its name is not NUMBER.pcap with the number of one of the run's hosts; `roamcast frames` reads it as "
                + ("a sniffer's" if host < 0 else f"that of a host {host}")
            )
        else:
            link = _link(path)
            if isinstance(link, str):
                why = f"it is not a capture ({link})"
            elif link is None or link == headers.RADIOTAP:
                found[host] = path
                continue
            elif run.world in WITH_SIGNALS:
                why = "its frames have no radiotap headers, which hold the signal"
            else:
                continue
        notes.append(f"captures/{path.name} is excluded from the signals: {why}")
    if found and run.began is None:
        notes.append(
            "the manifest has neither an epoch nor a start with a time zone: times in the table signals are "
            "those of the wall clock, in s since 1970"
        )
    if folder.is_file():
        notes.append("captures is not a folder and was skipped")
    return dict(sorted(found.items())), notes


def _link(path: Path) -> int | str | None:
    """The link layer of a pcap file; None for one in pcapng, where each interface has its own; what is wrong with any
    other."""
    try:
        part = pcap.parts(path, sys.maxsize)[0]
    except OSError as error:
        return f"cannot be read: {error.strerror}"
    if part.form == "pcapng":
        return None
    return part.interfaces[0].link if part.form == "pcap" else part.form


class Heard(NamedTuple):
    """What captures told."""

    levels: Counter[int]  # signal in dBm -> frames received so
    damaged: dict[int, int]  # host -> places where its capture is damaged or cut, or missed packets
    without: dict[int, str]  # host whose capture tells no signal -> why
    spans: dict[int, tuple[float, float]]  # host -> s of the run, the earliest and the latest frame that counts
    fades: tuple[float, ...] = (0.0, 0.0, 0.0)  # their number, sum (dB) and sum of squares
    strangers: frozenset[int] = frozenset()  # senders that are not hosts of the run
    doubts: tuple[str, ...] = ()  # notes on captures that may not be their host's alone


class Read(NamedTuple):
    """What one capture told."""

    rows: list[Row]
    damaged: int  # places where it is damaged or cut, or says that it missed packets
    why_none: str  # why there are no rows, if there are none
    doubts: tuple[str, ...] = ()  # as of Heard


def signals(
    run: Run, captures: dict[int, Path], tables: warehouse.RunTables, model: fades.Model | None = None
) -> Heard:
    """Write `out`/signals.parquet, one row a frame that was received and whose sender is known, one Spark job.

    `t` in s of the run, `signal` in dBm, `rate` in bit/s (null where the header has none), `bytes` of the 802.11 frame
    with its check sequence; `receiver` is the number in the capture's name. Frames whose check sequence is wrong do not
    count, nor what the host itself sent, by whichever of its radios that was captured. `distance` (m), `model`
    (dBm) and `fade` (dB) are null without a `model`.
    """
    began = run.began or 0.0
    hosts, copied = frozenset(run.hosts), run.world == "field"  # elsewhere the world names and writes the captures

    def written(host: int, path: str) -> Heard:
        rows, damaged, why_none, doubts = heard(host, Path(path), began)
        columns = zip(*rows, strict=True) if rows else [()] * len(CAPTURED)
        table = pa.table(
            [pa.array(column, field.type) for column, field in zip(columns, CAPTURED, strict=True)], schema=CAPTURED
        )
        table = _with_fades(table, host, model)
        faded = table["fade"].drop_null().to_numpy()
        tables.write("signals", table, host)
        times = [row[2] for row in rows]
        return Heard(
            Counter(row[3] for row in rows),
            {host: damaged} if damaged else {},
            {} if rows else {host: why_none},
            {host: (min(times), max(times))} if times else {},
            (len(faded), float(faded.sum()), float(faded @ faded)),
            frozenset(row[1] for row in rows) - hosts,
            doubts if copied else (),
        )

    files = [(host, str(path.resolve())) for host, path in captures.items()]
    found = [written(*file) for file in files]
    return Heard(
        sum((one.levels for one in found), Counter()),
        {host: count for one in found for host, count in one.damaged.items()},
        {host: why for one in found for host, why in one.without.items()},
        {host: span for one in found for host, span in one.spans.items()},
        tuple(sum(one.fades[k] for one in found) for k in range(3)),
        frozenset(sender for one in found for sender in one.strangers),
        tuple(doubt for one in found for doubt in one.doubts),
    )


def _with_fades(table: pa.Table, receiver: int, model: fades.Model | None) -> pa.Table:
    distance = expected = np.full(len(table), np.nan)
    if model is not None:
        distance = model.distances(receiver, table["sender"].to_numpy(), table["t"].to_numpy())
        expected = model.expected(distance) + [model.gains.get(sender, 0.0) for sender in table["sender"].to_pylist()]
    more = (distance, expected, table["signal"].to_numpy() - expected)
    return pa.table([*table.columns, *(pa.array(values, mask=np.isnan(values)) for values in more)], schema=SCHEMA)


def broken_off(found: Heard, ended: float = math.inf) -> list[str]:
    """Notes on captures that are damaged, hold no signals after all, or were made at another time than the run."""
    notes = [
        f"the capture of host {host} is damaged or cut in {count:,} place{'s' if count > 1 else ''}: the readable "
        "parts are used; packets that the capturing host missed count as such places, and `roamcast frames` lists all"
        for host, count in sorted(found.damaged.items())
    ]
    notes += [
        f"the capture of host {host} has no signals: none of its frames {why}"
        for host, why in sorted(found.without.items())
    ]
    notes += found.doubts
    if count := sum(frames for level, frames in found.levels.items() if headers.is_placeholder(level)):
        notes.append(f"the captures have {count:,} frames {headers.PLACEHOLDER}")
    if found.strangers:
        notes.append(f"the signals include frames from nodes that are not in this run: {some(sorted(found.strangers))}")
    return notes + [
        f"the capture of host {host} was made from {first:,.0f} to {last:,.0f} s of the run, which "
        f"ended at {ended:g} s: its clock was wrong, or it covers other times too; its signals are "
        "counted anyway"
        for host, (first, last) in sorted(found.spans.items())
        if last > ended + ASTRAY or first < -ASTRAY
    ]


def facts(found: Heard | None) -> Signals | None:
    """None where no capture tells signals."""
    if found is None or not found.levels:
        return None
    levels = sorted(found.levels)
    return Signals(np.repeat(np.array(levels, dtype=np.int16), [found.levels[level] for level in levels]))


def fade_facts(found: Heard | None) -> Fades | None:
    """None where no signal could be compared with a model."""
    if found is None or not found.fades[0]:
        return None
    count, total, squares = found.fades
    return Fades(total / count, math.sqrt(max(squares / count - (total / count) ** 2, 0.0)))


def heard(receiver: int, path: Path, began: float) -> Read:
    """The rows of one capture. Raises OSError."""
    rows: list[Row] = []
    stations: dict[str, int] = {}
    sent_as: set[int] = set()  # the ids in what the capturing radio sent
    seen: Counter[bytes] = Counter()  # headers of datagrams that it received, without the radio's retries
    interfaces: set[int] = set()  # of its rows
    damaged = filtered = timeless = furthest = 0  # `furthest`: how many of NEEDS the best frame met
    for packet in pcap.packets(pcap.parts(path, sys.maxsize)[0]):
        damaged += packet.fault not in (None, pcapng.FILTERED)
        filtered += packet.fault == pcapng.FILTERED
        if packet.link != headers.RADIOTAP:
            continue
        found = headers.read(packet.link, packet.length or 0, packet.data)
        snapped = packet.fault is None and len(packet.data) < (packet.length or 0)  # its signal is there all the same
        unexplained = found.fault not in (None, headers.DAMAGED, headers.BAD_PLCP) and not snapped  # by the air
        damaged += packet.fault is None and (unexplained or str(found.fault).startswith("radiotap"))
        timeless += packet.fault is None and packet.time is None and found.signal is not None
        furthest = max(furthest, 1 if found.signal is None else 2 if packet.time is None else 3)
        if packet.fault == pcapng.GARBLED:
            continue
        is_sent = found.failed is not None and found.signal is None and found.kind != headers.RELAYED
        if is_sent and (sender := _sender(found, receiver)) is not None:
            sent_as.add(sender)
        if (found.fault and not snapped) or found.station is None or found.signal is None or packet.time is None:
            continue  # an acknowledgement names no sender; what the radio sent itself has no signal
        if found.kind != headers.RELAYED and (sender := _sender(found, stations.get(found.station))) is not None:
            stations[found.station] = sender
            if found.payload and not found.retry and sender != receiver:
                seen[found.payload[: datagrams.HEADER.layout.size]] += 1
        if stations.get(found.station, receiver) != receiver:  # a host's second radio hears the first, at its antenna
            rows.append(
                (receiver, stations[found.station], packet.time / 1e9 - began, found.signal, found.rate, found.air or 0)
            )
            interfaces.add(packet.interface)
    partial = _partial(receiver, timeless, bool(filtered), len(interfaces)) if rows else ()
    return Read(rows, damaged, NEEDS[furthest], (*_doubts(receiver, sent_as, seen), *partial))


def _partial(receiver: int, timeless: int, filtered: bool, interfaces: int) -> Iterator[str]:
    """Notes on signals that are not simply all that one radio received."""
    its = f"the capture of host {receiver}"
    if timeless:
        yield f"{its} has {timeless:,} frames without a time: their signals are left out"
    if filtered:
        yield f"{its} was made with a capture filter: the signals lack what it left out"
    if interfaces > 1:
        yield f"{its} has signals from {interfaces} interfaces: all count as that host's"


def _doubts(receiver: int, sent_as: set[int], seen: Counter[bytes]) -> Iterator[str]:
    if sent_as and receiver not in sent_as:
        yield (
            f"the capture of host {receiver} was made by the radio of node {some(sorted(sent_as))}, by the frames that "
            f"it sent: its signals count as host {receiver}'s; name it after that node"
        )
    least, share = LEAST_AGAIN
    if (again := seen.total() - len(seen)) >= max(least, share * seen.total()):
        yield (
            f"the capture of host {receiver} repeats {again:,} of its {seen.total():,} datagrams although no radio "
            "retransmitted them, as happens in merged captures: the signals count every copy"
        )


def _sender(found: headers.Layers, known: int | None) -> int | None:
    """Who sent the datagram of ours in a frame; None for any other frame. A device may restart with another id than the
    `known` one. Only then is the datagram read whole, which takes long."""
    if found.payload is None or found.ports is None or datagrams.PORT not in found.ports:
        return None
    if known is not None and datagrams.claimed_sender(found.payload) == known:
        return known
    try:
        datagram = datagrams.read(found.payload)
    except datagrams.Malformed:
        return None
    return None if datagram is None else datagram.sender
