"""A `Log` as the inputs of the analysis's stages, without the cost of writing and parsing its files."""

from collections import Counter
from dataclasses import fields, replace
from functools import cache
from pathlib import Path

import pandas as pd
import pyarrow as pa

from roamcast.analysis.io.ingest import RecordSummary, to_frame
from roamcast.analysis.io.records import table_schema
from roamcast.analysis.io.run import Run
from roamcast.analysis.io.summaries import AGGREGATES, COUNTED, KEPT, summarize_records
from roamcast.analysis.metrics.result import RunResult
from tests.analysis.support.rundirs import Log

_SUMMED = {*COUNTED, "published", "forwarded", "traffic"}


def record_table(kind: str, *rows: dict) -> pa.Table:
    """Return records of one kind, in the order of their lines. Omitted fields are null."""
    numbered = [{"line": {"block": 0, "row": number}} | row for number, row in enumerate(rows)]
    return pa.Table.from_pylist(numbered, table_schema(kind))


@cache
def _no_records(kind: str) -> pd.DataFrame:
    return to_frame(record_table(kind))


def summary_of(log: Log, **changes) -> RecordSummary:
    """Return the summary of a log's intact records. Each record is a segment of its own."""
    by_kind, last, segments = {}, {}, []
    for node, lines in log.lines.items():
        for row, (t, record) in enumerate(sorted(lines, key=lambda line: line[0])):
            by_kind.setdefault(record["kind"], []).append(record | {"line": {"block": 0, "row": row}})
            segments.append((node, row, t))
            last[node] = t
    tables = {kind: to_frame(record_table(kind, *by_kind[kind])) for kind in KEPT.keys() & by_kind.keys()}
    sums = dict.fromkeys(AGGREGATES, pd.DataFrame())
    for kind in _SUMMED & by_kind.keys():
        sums |= {name: to_frame(rows) for name, rows in summarize_records(kind, record_table(kind, *by_kind[kind]))}
    known = {
        "tables": {kind: _no_records(kind) for kind in KEPT} | tables,
        "sums": sums,
        "segments": pd.DataFrame(segments, columns=["node", "line", "last"]),
        "counts": {kind: len(rows) for kind, rows in by_kind.items()},
        "nodes": sorted(last.keys() - {-1}),
        "last": max(last.values(), default=0.0),
        "last_by_node": last,
        "torn": 0,
    }
    return RecordSummary(**{name: {} for name in RecordSummary._fields} | known | changes)


def run_of(log: Log, **changes) -> Run:
    """Return the description of a log's run, whose folder does not exist."""
    settings = log.scenario["run"]
    run = Run(
        path=Path("made"),
        **{key: settings[key] for key in ("name", "world", "seed", "duration", "warm_up", "grace", "deadline")},
        ended=log.manifest["ended"],
        window=tuple(settings["window"]),
        hosts=dict(enumerate(log.scenario["hosts"]["names"])),
        area=None,
        scenario=log.scenario,
        manifest=log.manifest,
        has_world_records=True,
    )
    return replace(run, **changes)


def result_of(run: Run, ingest: RecordSummary, **parts) -> RunResult:
    """Return a result with only these parts. The others are None."""
    missing = {field.name: None for field in fields(RunResult)} | {"file_problems": []}
    return RunResult(**missing | {"run": run, "ingest": ingest, "totals": Counter(), "unknown_since": {}} | parts)


def values(table: pd.DataFrame, columns: str) -> list[tuple]:
    """Return the rows of the columns, whose names are separated by spaces."""
    return list(zip(*(table[name].tolist() for name in columns.split()), strict=True))
