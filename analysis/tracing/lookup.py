"""Finds the event that a user has named, in a selection of analysed runs."""

from collections import Counter
from collections.abc import Sequence
from typing import Any

import pyarrow.compute as pc

from roamcast.analysis.errors import AnalysisError, file_errors
from roamcast.analysis.io import catalog
from roamcast.analysis.io.catalog import RunSummary
from roamcast.analysis.io.run import read
from roamcast.analysis.io.warehouse import RunTables
from roamcast.analysis.tracing import sample
from roamcast.analysis.tracing.trace import Trace, read_records, read_trace


def tables_of(runs: Sequence[RunSummary]) -> RunTables:
    """Return the tables of the only run. Raises AnalysisError if there are several, or it has no records."""
    if len(runs) != 1:
        example = f", such as {runs[0].path}" if runs and runs[0].path else ""
        raise AnalysisError(f"found {len(runs)} runs, and an event belongs to one; select a single run{example}")
    return catalog.partitions(runs, "published")[0]


def find_trace(runs: Sequence[RunSummary], event: str) -> Trace:
    """Return the trace of an event in the only run. Raises AnalysisError."""
    tables = tables_of(runs)
    path = runs[0].path
    with file_errors(tables.root):
        run = read(path) if path is not None and (path / "captures").is_dir() else None
        if (trace := read_trace(tables, event, run)) is not None:
            return trace
        published = tables.read("published", ["event"])["event"].to_pylist()
    counts = Counter(other.rpartition(".")[0] for other in published)
    prefix = event.rpartition(".")[0]
    if prefix in counts:
        advice = f"this publisher has {counts[prefix]:,} events, numbered from {prefix}.1"
    else:
        advice = f"give an id such as {published[0]}" if published else "the run has no events"
    raise AnalysisError(f"{event}: no such event was published in {runs[0]}; {advice}")


def outcomes_of(tables: RunTables, event: str) -> list[dict[str, Any]]:
    """Return the `sample.COLUMNS` of an event's expected pairs, by host. Raises OSError."""
    rows = read_records(tables, "outcomes", sample.COLUMNS[1:], [event])
    outcomes = [dict(zip(sample.COLUMNS, (event, *row), strict=True)) for _, row in rows]
    return sorted(outcomes, key=lambda outcome: (outcome["node"], outcome["client"]))


def waits_of(tables: RunTables, event: str) -> list[dict[str, Any]]:
    """Return the rows of `waits` for an event. Raises OSError."""
    return [row for batch in tables.batches("waits") for row in batch.filter(pc.field("event") == event).to_pylist()]
