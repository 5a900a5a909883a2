"""What `roamcast frames` prints and writes."""

from __future__ import annotations

import contextlib
import math
import os
import re
import shutil
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

import pyarrow as pa
import pyarrow.compute as pc
import pyarrow.parquet as pq
from pyspark import SparkContext

from roamcast.analysis.captures import job, store
from roamcast.analysis.captures import pcap as capture
from roamcast.analysis.captures.airtime import BASE_RATE, DATA_RATE
from roamcast.analysis.captures.flat import Asked
from roamcast.analysis.captures.packet import Part
from roamcast.analysis.captures.signal import ASTRAY, LEAST_AGAIN
from roamcast.analysis.captures.tables import doubled, doubts, notes, walk
from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.io import run as runs
from roamcast.analysis.io import warehouse
from roamcast.analysis.io.run import Run
from roamcast.analysis.quality.notes import Info, format_note
from roamcast.topologies.errors import one_line

NOTES = "notes.txt"  # beside the tables that --out writes
MOST = job.FIRST - 1  # rows of a table that are printed
MOST_ALIKE = 3  # notes of one kind
NUMBER = re.compile("[0-9]+")  # a capture so named must not be taken for the node
TITLES = {
    "hearing": "Who heard whom (receiver: a capture or a node; said: beacons of the receiver that name the sender)",
    "airtime": "Airtime by message",
    "channels": "Retransmissions over channels",
    "rates": "Rates and retries of the capturing radios",
    "hidden": "Hidden terminals: never heard each other, shared receivers (as far as the captures show)",
    "events": "Events on the air",
    "malformed": "Malformed",
    "disagreements": "Frames against records",
}
ORDER = {
    "hearing": ("receiver", "sender"),
    "airtime": ("-airtime", "type"),
    "channels": ("-again", "sender", "receiver"),
    "rates": ("-retries", "capture", "target", "rate"),
    "hidden": ("a", "b"),
    "events": ("first", "event"),
    "malformed": ("capture", "-rows", "what"),
    "disagreements": ("node", "what"),
}
SMALLEST = 100  # bytes of a capture for a frame, about, and rather too few
Tables = dict[str, pa.Table]
UNITS = {
    "signal_median": "dBm",
    "signal_weak": "dBm",
    "bytes": "B",
    "airtime": "s",
    "first": "s",
    "last": "s",
    "rate": "bit/s",
}


def divided(paths: Sequence[Path]) -> tuple[list[Run], list[Path]]:
    """The run directories, and the captures. Raises AnalysisError for what is neither."""
    found: list[Run] = []
    captures: dict[str, Path] = {}
    for path in paths:
        if not path.exists() and capture.NAME.fullmatch(path.name):
            raise AnalysisError(f"{path}: no such file; give a capture, or a run directory")
        if not path.is_file():
            run = runs.read(path)
            if not warehouse.captures(run)[0]:
                raise AnalysisError(f"{path}: has no captures; run it with run.capture = true, or give a capture")
            found.append(run)
            continue
        why = _unread(path)
        if why is not None:
            raise AnalysisError(f"{path}: not a capture ({why}); give a file in the format pcap or pcapng")
        name = capture.name_of(path)
        if name in captures:
            raise AnalysisError(
                f"{path} and {captures[name]} have the same name, but the tables identify captures by name; rename one"
            )
        captures[name] = path
    return found, list(captures.values())


def _unread(path: Path) -> str | None:
    try:
        form = capture.parts(path)[0].form
    except OSError as error:
        raise AnalysisError(f"{path}: cannot be read: {error.strerror}") from None
    return None if form in ("pcap", "pcapng") else form


def places(out: Path | None, runs: Sequence[Run], captures: Sequence[Path]) -> list[str]:
    """Where in the folder `out` the tables of each run go, and those of the captures behind them. Raises AnalysisError
    where the folder cannot be made."""
    if out is None:
        return [""] * (len(runs) + bool(captures))
    found: dict[str, Path] = {}
    if len(runs) + bool(captures) == 1:
        found = {".": Path()}
    for run in runs if not found else ():
        name = run.path.resolve().name
        if name in found:
            raise AnalysisError(
                f"{run.path} and {found[name]} have the same name, but --out stores their tables by name; rename one"
            )
        found[name] = run.path
    if out.exists() or out.is_symlink():
        raise AnalysisError(f"{out}: exists already; choose another folder with --out, or remove it")
    if not out.absolute().parent.is_dir():
        raise AnalysisError(f"{out}: there is no folder {out.absolute().parent}; make it, or choose another with --out")
    return [*found, *(["captures"] if captures and runs else [])]


@contextlib.contextmanager
def _writing(place: Path) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise AnalysisError(
            f"{place}: cannot be written: {error.strerror or error}; choose another folder with --out"
        ) from None


@contextlib.contextmanager
def growing(out: Path | None) -> Iterator[Path | None]:
    """A folder that becomes `out` if all goes well. Raises AnalysisError where it cannot be written."""
    if out is None:
        yield None
        return
    new = out.absolute().with_name(f".{out.name}.part")
    try:
        shutil.rmtree(new, ignore_errors=True)  # of a command that was killed
        with _writing(out):
            new.mkdir()
        yield new
        with _writing(out):
            new.rename(out)
    finally:
        warehouse.discard(new)


def texts(context: SparkContext, run: Run | None, captures: Sequence[Path], out: Path | None) -> Iterator[str]:
    """The tables of one run, or of captures, as text; written into `out` as well. Raises AnalysisError."""
    rates, known = (BASE_RATE, DATA_RATE), False
    if run is not None:
        rates, known = _rates(run.scenario)
        known &= run.world != "field"  # there, they are what the nodes assume of their radios, maybe by default
    tables, counts, merged = (
        of_captures(context, captures, rates, out) if run is None else of_run(context, run, rates, out)
    )
    yield (
        f"{', '.join(map(str, captures)) if run is None else f'{run.path}: {run.name}'}\n"
        f"{counts['frames']:,} frames, {counts['ours']:,} of Roamcast, {counts['malformed']:,} malformed"
    )
    about = _numbered(captures) if run is None else [*store.about(run), *_timeless(run), *_hostless(run)]
    said = [format_note(note) for note in (*notes(), *about, *merged)]
    if counts["unrated"]:
        said.insert(
            0,
            f"{'' if known else 'note: '}{counts['unrated']:,} frames have no rate: airtime as at "
            f"{rates[0] / 1e6:g} Mbit/s to all and {rates[1] / 1e6:g} Mbit/s to one host, "
            f"{'by the scenario' if known else 'a guess'}; retries count only if the frames show them",
        )
    if out is not None:
        with _writing(out / NOTES):
            (out / NOTES).write_text("".join(f"{one_line(line)}\n" for line in said), encoding="utf-8")
    yield from said
    # "none" would suggest that there were no retries, or that cut captures were compared and agree
    untold = {"rates", *(["disagreements"] if run is not None and run.manifest.get("captures_cut") else [])}
    for name, table in tables.items():
        if name == "disagreements" and run is not None and set(store.asked(run).hosts) <= {None}:
            yield f"\n{TITLES[name]}: not compared, because no capture is named after a host, as 3.pcap is"
        elif name not in untold or len(table):
            yield _table(TITLES[name], ordered(name, table))


def _timeless(run: Run) -> list[str]:
    if run.began is not None:
        return []
    return ["the manifest has neither an epoch nor a start with a time zone: times are in s since 1970"]


def _hostless(run: Run) -> list[str]:
    odd = [host for host in store.asked(run).hosts if host is not None and host not in run.hosts]
    if not odd:
        return []
    return [
        f"captures are named after hosts that this run does not have ({runs.some(sorted(odd))}), and count as "
        "theirs; if they are sniffers', give them names that are not numbers"
    ]


def ordered(name: str, table: pa.Table) -> pa.Table:
    """A table's rows in the order in which they are printed."""
    keys, columns = table, list(ORDER[name])
    if name == "hearing":  # only the first rows are printed: those with signal and loss lead, and 2 comes before 10
        keys = keys.append_column("hearsay", pc.is_null(table["frames"]))
        keys = keys.append_column("digits", pc.utf8_length(table["receiver"]))
        columns = ["hearsay", "digits", *columns]
    order = [
        (column.removeprefix("-"), "descending" if column.startswith("-") else "ascending", "at_start")
        for column in columns
    ]
    return table.take(pc.sort_indices(keys, sort_keys=order))


def of_run(
    context: SparkContext, run: Run, rates: tuple[float, float], out: Path | None
) -> tuple[Tables, dict[str, int], list[str]]:
    """The tables, how many frames there are, and notes."""
    store.bring(context, run)
    ask = store.asked(run, rates)
    told = job.told(context, store.pieces(run, ask), ask, _events(out))
    if run.world != "field":  # one clock stamped all, and a late frame has waited in a queue
        told["later"] = told["later"][:0]
        sniffers = [capture for capture, host in enumerate(ask.hosts) if host is None]  # the world merged none
        told["doubled"] = told["doubled"].filter(pc.is_in(told["doubled"]["capture"], pa.array(sniffers, pa.int64())))
    tables = {**walk(told, ask)._asdict(), "disagreements": store.compare(run, told, ask)}
    _write(tables, out)
    return tables, _counts(told), _capture_notes(told, ask, [*_astray(told, ask, run), *_strangers(told, ask, run)])


def _astray(told: Mapping[str, pa.Table], ask: Asked, run: Run) -> Iterator[str]:
    """Notes on captures that were copied into a run, and hold datagrams of another time."""
    spans = told["signals"].group_by("capture", use_threads=False).aggregate([("first", "min"), ("last", "max")])
    for row in spans.drop_null().sort_by("capture").to_pylist() if run.began is not None else ():
        first, last = ((row[end] - ask.began) / 1e9 for end in ("first_min", "last_max"))
        is_copied = run.world == "field" or ask.hosts[row["capture"]] is None
        if is_copied and (first < -ASTRAY or last > run.duration + ASTRAY):
            yield (
                f"{ask.captures[row['capture']]} has datagrams from {first:,.0f} to {last:,.0f} s of a run of "
                f"{run.duration:,.0f} s: its clock was wrong, or it covers other times too; all its frames count"
            )


def _strangers(told: Mapping[str, pa.Table], ask: Asked, run: Run) -> Iterator[str]:
    """Notes on sniffers that heard another network. What the hosts heard of one is among the disagreements."""
    heard = told["signals"].group_by("capture", use_threads=False).aggregate([("sender", "distinct")])
    for row in heard.sort_by("capture").to_pylist():
        if ask.hosts[row["capture"]] is None and (odd := sorted(set(row["sender_distinct"]) - run.hosts.keys())):
            yield (
                f"{ask.captures[row['capture']]} has datagrams of nodes that are not hosts of this run "
                f"({runs.some(odd)}): their messages, airtime and events count too"
            )


def of_captures(
    context: SparkContext, captures: Sequence[Path], rates: tuple[float, float], out: Path | None
) -> tuple[Tables, dict[str, int], list[str]]:
    """As `of_run`, of captures."""
    names = sorted(capture.name_of(path) for path in captures)
    ask = Asked(
        tuple(f"capture {name}" if NUMBER.fullmatch(name) else name for name in names),
        (None,) * len(names),
        False,
        rates,
        0,
    )
    pieces = [
        job.Piece("capture", part, names.index(part.capture), _size(part.part) // SMALLEST)
        for part in capture.cut(list(captures))
    ]
    told = job.told(context, pieces, ask, _events(out))
    tables = walk(told, ask)._asdict()
    _write(tables, out)
    return tables, _counts(told), _capture_notes(told, ask)


def _capture_notes(told: Mapping[str, pa.Table], ask: Asked, more: Iterable[str] = ()) -> list[str]:
    """Notes on captures that were merged from several or are in the file twice, other doubts, and `more`."""
    least, share = LEAST_AGAIN
    merged = [
        f"{name} repeats {again:,} of its {datagrams:,} datagrams although no radio retransmitted them, as happens "
        "in merged captures: frames, messages and airtime count every copy; give the captures one by one"
        for name, datagrams, again in doubled(told, ask)
        if again >= max(least, share * datagrams)
    ]
    kinds: dict[str, list[str]] = {}  # by their ends, which name neither a capture nor a number
    for note in (*merged, *doubts(told, ask), *more):
        kinds.setdefault(note.rpartition(": ")[2], []).append(note)
    return [
        note
        for alike in kinds.values()
        for note in alike[:MOST_ALIKE]
        + [f"and {len(alike) - MOST_ALIKE} more of this kind"] * (len(alike) > MOST_ALIKE)
    ]


def _size(part: Part) -> int:
    """Bytes."""
    return (os.stat(part.path).st_size if part.end is None else part.end) - part.start


def _counts(told: Mapping[str, pa.Table]) -> dict[str, int]:
    found = told["counts"].to_pylist()
    return found[0] if found else dict.fromkeys(told["counts"].column_names, 0)


def _events(out: Path | None) -> Path | None:
    """Where tasks write the table of events, which may have many rows."""
    if out is None:
        return None
    folder = out / "events.parquet"
    with _writing(folder):
        folder.mkdir(parents=True)
    return folder


def _write(tables: Tables, out: Path | None) -> None:
    for name, table in tables.items():
        if out is not None and name != "events":
            with _writing(out / f"{name}.parquet"), (out / f"{name}.parquet").open("wb") as file:
                pq.write_table(table, file)


def _rates(scenario: Mapping[str, Any]) -> tuple[tuple[float, float], bool]:
    """Rates (bit/s) of broadcasts and unicasts, and whether the scenario states both. A field run has them with its
    nodes."""
    places = [place for place in (scenario.get("radio"), scenario.get("node")) if isinstance(place, dict)]
    found = [
        next((float(place[key]) for place in places if _is_rate(place.get(key))), None)
        for key in ("base_rate", "data_rate")
    ]
    return (found[0] or BASE_RATE, found[1] or DATA_RATE), None not in found


def _is_rate(value: object) -> bool:
    return isinstance(value, int | float) and not isinstance(value, bool) and math.isfinite(value) and value > 0


def _numbered(captures: Sequence[Path]) -> list[str]:
    return [
        Info(
            f"{path}: given without its run, so it is treated as a sniffer's capture, "
            f'which the tables call "capture {name}"'
        )
        for path in captures
        if NUMBER.fullmatch(name := capture.name_of(path))
    ]


def _table(title: str, table: pa.Table) -> str:
    rows = table[: MOST + 1].to_pylist()
    if not rows:
        return f"\n{title}: none"
    names = [name for name in table.column_names if any(row[name] is not None for row in rows)]
    lines = [
        [f"{name} ({UNITS[name]})" if name in UNITS else name.replace("_", " ") for name in names],
        *([_text(name, row[name]) for name in names] for row in rows[:MOST]),
    ]
    widths = [max(len(line[place]) for line in lines) for place in range(len(names))]
    body = "\n".join(
        "  " + "  ".join(text.rjust(width) for text, width in zip(line, widths, strict=True)) for line in lines
    )
    return f"\n{title}\n{body}" + ("\n  ... more rows: --out DIR writes all" if len(rows) > MOST else "")


def _text(name: str, value: object) -> str:
    if value is None:
        return "-"
    if isinstance(value, list):
        return ", ".join(map(str, value[:8])) + (" ..." if len(value) > 8 else "")
    if name == "rate":
        return f"{value:,.0f}"
    if isinstance(value, float):
        return f"{value:.1%}" if name in ("loss", "share") else f"{value:.3f}"
    return (
        f"{value:,}"
        if isinstance(value, int) and name not in ("a", "b", "sender", "receiver", "node", "source")
        else str(value)
    )
