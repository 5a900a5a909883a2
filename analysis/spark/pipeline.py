"""All that names an event, brought together event by event and judged: one Spark job, the second of an analysis."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any
from zlib import crc32

import numpy as np
import pyarrow as pa
import pyarrow.parquet as pq

from roamcast.analysis.delivery.event import EVENT_FIELDS, event_columns
from roamcast.analysis.delivery.outcomes import EventTotals, evaluate_events
from roamcast.analysis.delivery.state import NetworkState
from roamcast.analysis.metrics import aggregate
from roamcast.analysis.spark.local import Context

TOGETHER = 200_000  # records that name events, for a task that judges; it holds them in memory
ROWS = 50_000  # of a table that are read at once

Told = tuple[str, pa.Table]  # a kind and some of its records, as event.named has them
FOUND = "found"
RESULTS = (FOUND, *aggregate.WAYS)
Result = tuple[str, Any]  # one of these names, with a EventTotals or a table of breakdown.count


def judge(
    context: Context, known: NetworkState, counts: dict[str, int], folder: Path
) -> tuple[list[EventTotals], aggregate.Breakdown]:
    """Judge all events of the tables in `folder` and write `outcomes.parquet` there.

    Returns what each task found, and the counted outcomes. `counts`: records by kind.
    Every task has the whole of its events and a copy of `known`.
    """
    kinds = [kind for kind in EVENT_FIELDS if counts.get(kind)]
    files = [(kind, str(path)) for kind in kinds for path in sorted((folder.resolve() / f"{kind}.parquet").iterdir())]
    out = folder.resolve() / "outcomes.parquet"
    out.mkdir()
    shared = context.broadcast(known)
    tasks = -(-sum(counts[kind] for kind in kinds) // TOGETHER)

    def judged(part: int, told: Iterable[Told]) -> list[Result]:
        verdict = evaluate_events(shared.value, told)
        pq.write_table(verdict.outcomes, out / f"part-{part}.parquet")
        return [(FOUND, verdict.totals), *aggregate.count(verdict.outcomes, shared.value.rules.window).items()]

    if tasks <= 1:  # nothing to bring together
        told = context.parallelize([files], 1).flatMap(lambda few: (one for file in few for one in _read(*file)))
        whole = dict(_summed(0, told.mapPartitionsWithIndex(judged).collect()))
    else:
        whole = dict(
            context.parallelize(files, min(len(files), 4 * context.defaultParallelism))
            .flatMap(lambda file: _scattered(*file, tasks))
            .partitionBy(tasks, int)
            .values()
            .mapPartitionsWithIndex(judged)
            .partitionBy(min(len(RESULTS), context.defaultParallelism), RESULTS.index)
            .mapPartitionsWithIndex(_summed)  # in tasks, because exact percentiles need every latency
            .collect()
        )
    shared.unpersist()
    return whole.pop(FOUND), aggregate.breakdown(whole, known.rules.window)


def _summed(_: int, results: Iterable[Result]) -> list[Result]:
    """The results of all tasks by name: a list of EventTotals, and one frame for each way to count."""
    parts: dict[str, list[Any]] = {}
    for name, part in results:
        parts.setdefault(name, []).append(part)
    return [(name, own if name == FOUND else aggregate.together(name, own)) for name, own in parts.items()]


def _read(kind: str, path: str) -> Iterator[Told]:
    with open(path, "rb") as file:
        for batch in pq.ParquetFile(file).iter_batches(ROWS):
            yield kind, event_columns(pa.Table.from_batches([batch]), kind)


def _scattered(kind: str, path: str, tasks: int) -> Iterator[tuple[int, Told]]:
    """The records of a file by the task that judges their events."""
    for _, table in _read(kind, path):
        names = table["event"].combine_chunks().dictionary_encode()
        to = np.array([_task(name, tasks) for name in names.dictionary.to_pylist()], dtype=np.int64)
        to = to[names.indices.to_numpy()]
        shares = np.split(np.argsort(to, kind="stable"), np.cumsum(np.bincount(to))[:-1])
        yield from ((task, (kind, table.take(rows))) for task, rows in enumerate(shares) if len(rows))


def _task(event: str, tasks: int) -> int:
    """Which task judges an event; every process finds the same."""
    return crc32(event.encode()) % tasks
