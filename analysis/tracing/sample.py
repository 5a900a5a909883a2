"""Selects the pairs whose traces matter most: losses, and the slowest deliveries."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

if TYPE_CHECKING:
    from roamcast.analysis.io.warehouse import RunTables

# The columns of `outcomes` that describe a pair.
COLUMNS = [
    *("event", "node", "client", "source", "published", "delivered", "in_time", "latency"),
    *("reason", "detail", "near", "far"),
]
_GOLDEN_RATIO = (1 + 5**0.5) / 2


def sample_losses(tables: RunTables, count: int) -> tuple[list[dict[str, Any]], int]:
    """Return the COLUMNS of up to `count` lost pairs that are spread over the run, and the number of all."""
    times = np.concatenate(
        [[], *(batch["published"].to_numpy() for batch in _counted(tables, "reason", ["published"]))]
    )
    selected = np.zeros(len(times), dtype=bool)
    selected[np.argsort(times, kind="stable")[even_order(len(times))[:count]]] = True
    rows = []
    offset = 0
    for batch in _counted(tables, "reason", COLUMNS):  # a second pass bounds the memory
        rows += batch.filter(selected[offset : offset + len(batch)]).to_pylist()
        offset += len(batch)
    return sorted(rows, key=lambda row: (row["published"], row["event"], row["node"], row["client"])), len(times)


def slowest_deliveries(tables: RunTables, count: int) -> list[dict[str, Any]]:
    """Return the COLUMNS of the `count` pairs in time with the highest latency, the slowest first."""
    order = [("latency", "descending"), ("event", "ascending"), ("node", "ascending"), ("client", "ascending")]
    parts = [batch.sort_by(order).slice(0, count) for batch in _counted(tables, "latency", COLUMNS)]
    return list(pa.concat_tables(parts).sort_by(order).slice(0, count).to_pylist()) if parts else []


def even_order(count: int) -> np.ndarray:
    """Return a permutation of range(count) whose every prefix is spread evenly (a low-discrepancy sequence)."""
    return np.argsort((np.arange(count) * _GOLDEN_RATIO) % 1.0, kind="stable")


def _counted(tables: RunTables, required: str, columns: list[str]) -> Iterator[pa.Table]:
    """Yield the pairs that count for the delivery ratio and have a value in the column `required`."""
    for batch in tables.batches("outcomes", list(dict.fromkeys([*columns, required, "local", "node_down"]))):
        is_excluded = pc.or_(batch["local"], batch["node_down"])
        yield batch.filter(pc.and_not(pc.is_valid(batch[required]), is_excluded)).select(columns)
