"""The captures of a run in its tables: `tables/frames.parquet`, divided by capture, which `roamcast ingest` writes
once.

Tasks read parts of captures and write parts of the table; only counts come back. Whether captures changed since is told
by analysis/io/warehouse.py's rule: by their fingerprints and times of change.
"""

from __future__ import annotations

import shutil
from collections import Counter
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple
from urllib.parse import quote, unquote

import pyarrow as pa
import pyarrow.parquet as pq
from pyspark import SparkContext

from roamcast.analysis.captures import agree, decode, job
from roamcast.analysis.captures import pcap as capture
from roamcast.analysis.captures.airtime import BASE_RATE, DATA_RATE
from roamcast.analysis.captures.flat import Asked
from roamcast.analysis.captures.tables import HOST
from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.io import fingerprints, warehouse
from roamcast.analysis.io.run import Run, version_notes
from roamcast.analysis.quality import records as record_checks
from roamcast.analysis.quality.notes import format_note


class Frames(NamedTuple):
    """What was read of the captures of a run."""

    rows: int
    malformed: dict[str, int]  # what is wrong, in a word -> rows
    files: int
    notes: list[str]  # about files that were left out
    fresh: bool  # they were read now, and not before


def check(runs: Sequence[Run], version: str) -> list[str]:
    """What must be said before runs are ingested by this `version` of Roamcast. Raises AnalysisError for two of one id,
    and one that has no manifest."""
    ids: dict[tuple[object, ...], Run] = {}
    notes = []
    for run in runs:
        if not run.manifest:
            raise AnalysisError(
                f"{run.path}: has no readable manifest.json, so its files cannot be attributed to a run; wait for "
                "the run to end, or run it again"
            )
        name = (run.name, run.world, run.seed, str(run.manifest.get("started")), run.digest)
        if name in ids:
            raise AnalysisError(
                f"{run.path} and {ids[name].path} are the same run ({run.name}, {run.world}, seed {run.seed}, "
                f"started {name[3]}); give it once"
            )
        ids[name] = run
        notes += version_notes(run, version)
    return notes


class Ingested(NamedTuple):
    """What was done to a run's tables."""

    records: bool  # they were read now, and not before
    frames: Frames
    notes: list[str]  # where frames and records disagree


def all_current(run: Run) -> bool:
    """Whether records and frames are as their files are now."""
    return warehouse.has_records(run) and warehouse.has_frames(run) and _compared(run)


def ingest(context: SparkContext, run: Run) -> Ingested:
    """Bring the tables of a run up to date with its records and captures. Raises AnalysisError."""
    read, found = bring(context, run)
    if not _compared(run):  # who was interrupted does not read frames again
        ask = asked(run)
        compare(run, job.told(context, pieces(run, ask), ask, None), ask)
    return Ingested(read, found, warehouse.notes(run))


def bring(context: SparkContext, run: Run) -> tuple[bool, Frames]:
    """As `ingest`, without the comparison; and whether records were read. Raises AnalysisError."""
    if read := not warehouse.has_records(run):
        with warehouse.growing(run) as folder:
            warehouse.records(context, run, folder)
    return read, frames(context, run)


def compare(run: Run, told: Mapping[str, pa.Table], ask: Asked) -> pa.Table:
    """Where frames and records disagree (agree.py); notes on it are kept with the tables."""
    found = agree.disagreements(told, run, ask)
    warehouse.write_state(run.tables, {**warehouse.state(run), "disagreements": agree.notes(found)})
    return found


def _compared(run: Run) -> bool:
    found = warehouse.state(run)
    return not found.get("rows") or "disagreements" in found


def about(run: Run) -> list[str]:
    """Notes on a run whose records are ingested: on its files, on lines that were left out, and why it is not valid."""
    return [
        *warehouse.captures(run)[1],
        *run.notes,
        *map(str, record_checks.check_lines(run, warehouse.ingested(run))),
        *(f"the run is not valid: {reason}" for reason in run.invalid_because),
    ]


def unchanged(run: Run) -> str:
    """As `told`, of a run that was ingested before."""
    lines = [format_note(note) for note in (*about(run), *warehouse.notes(run))]
    return "\n".join([f"{run.path}: nothing has changed since it was ingested", *lines])


def told(run: Run, found: Ingested) -> str:
    """What was ingested, in a few lines."""
    what = found.frames
    captures = f"{what.rows:,} frames of {what.files} captures" if what.files else "no captures"
    lines = [
        f"{run.path}: {'records' if found.records else 'records as before'}, "
        f"{captures}{'' if what.fresh else ' as before'}"
    ]
    return "\n".join([*lines, *(format_note(note) for note in (*about(run), *found.notes))])


def frames(context: SparkContext, run: Run) -> Frames:
    """The captures of a run as its table of frames, unless they are already. Raises AnalysisError."""
    files, notes = warehouse.captures(run)
    before = warehouse.state(run)
    if warehouse.has_frames(run):
        return Frames(int(before["rows"]), dict(before["malformed"]), len(files), notes, False)
    signs, new = warehouse.signs(files), run.tables / ".frames.part"
    try:
        shutil.rmtree(new, ignore_errors=True)
        new.mkdir()
        found = _written(context, files, new)
        shutil.rmtree(run.tables / warehouse.FRAMES, ignore_errors=True)
        new.rename(run.tables / warehouse.FRAMES)
        rows, malformed = sum(count for count, _ in found), sum((bad for _, bad in found), Counter[str]())
        before.pop("disagreements", None)  # it was of other frames
        before["frame_checksum"] = fingerprints.checksum(run.tables, "frames")
        warehouse.write_state(run.tables, {**before, "captures": signs, "rows": rows, "malformed": dict(malformed)})
    except ConnectionError:  # Spark's: session.reaching
        raise
    except OSError as error:
        raise AnalysisError(f"{run.tables}: cannot be written: {error.strerror}; frames are stored there") from None
    finally:
        warehouse.discard(new)
    return Frames(rows, dict(malformed), len(files), notes, True)


def _written(context: SparkContext, files: Sequence[Path], folder: Path) -> list[tuple[int, Counter[str]]]:
    """One job: each task writes its part of the table. Returns for each its rows, and those that are malformed by a
    word."""
    tasks = list(enumerate(capture.cut(list(files))))
    place = str(folder.resolve())

    def write(task: tuple[int, capture.Captured]) -> tuple[int, Counter[str]]:
        number, captured = task
        inside = Path(place, f"capture={quote(captured.capture, safe='')}")
        inside.mkdir(exist_ok=True)
        rows, bad = 0, Counter[str]()
        schema = decode.SCHEMA.remove(decode.SCHEMA.get_field_index("capture"))
        with (
            (inside / f"part-{number}.parquet").open("wb") as file,
            pq.ParquetWriter(file, schema, compression="zstd") as writer,
        ):
            for batch in decode.batches(*captured):
                rows += len(batch)
                bad.update(why.partition(":")[0] for why in batch["malformed"].to_pylist() if why)
                writer.write_batch(batch.select(schema.names))
        return rows, bad

    return context.parallelize(tasks, len(tasks)).map(write).collect() if tasks else []


def asked(run: Run, rates: tuple[float, float] = (BASE_RATE, DATA_RATE)) -> Asked:
    """What tasks must know of a run whose captures are in its tables."""
    names = sorted(
        {unquote(folder.name.partition("=")[2]) for folder in (run.tables / warehouse.FRAMES).glob("capture=*")}
    )
    began, medium = round(1e9 * (run.began or 0.0)), run.world in ("sim", "netns", "hwsim")
    return Asked(tuple(names), tuple(map(_host, names)), True, rates, began, medium)


def _host(capture: str) -> int | None:
    """Whose radio a capture is of; None for a sniffer's."""
    return int(capture) if HOST.fullmatch(capture) and int(capture) < 1 << 63 else None


def _in_order(file: Path) -> tuple[Path, int, str]:
    """Sorts part-2 before part-10, as in their capture."""
    return file.parent, len(file.name), file.name


def pieces(run: Run, ask: Asked) -> list[job.Piece]:
    """What tasks read of the tables of a run."""
    numbers = {name: number for number, name in enumerate(ask.captures)}
    place = run.tables.resolve()
    found = [
        job.Piece(
            "frames", str(file), numbers[unquote(file.parent.name.partition("=")[2])], pq.read_metadata(file).num_rows
        )
        for file in sorted((place / warehouse.FRAMES).glob("capture=*/part-*.parquet"), key=_in_order)
    ]
    return found + [
        job.Piece(kind, str(file), 0, 0)
        for kind in ("traffic", "delivered")
        for file in sorted((place / f"{kind}.parquet").glob("part-*"))
    ]
