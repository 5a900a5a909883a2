"""Selects what most deserves an explanation: losses, the slowest deliveries, and the costliest disruptions."""

import math
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping
from typing import TYPE_CHECKING, Any

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

from roamcast.analysis.definitions.reasons import is_decided

if TYPE_CHECKING:
    from roamcast.analysis.io.warehouse import RunTables

# The columns of `outcomes` that describe a pair.
COLUMNS = [
    *("event", "node", "client", "source", "published", "delivered", "in_time", "latency", "clocks_apart"),
    *("reason", "detail", "near", "far", "node_down", "disruption", "part"),
]
_GOLDEN_RATIO = (1 + 5**0.5) / 2


def sample_losses(tables: RunTables, count: int) -> tuple[list[dict[str, Any]], int]:
    """Return the COLUMNS of up to `count` of the `lost_pairs`, spread over the run, and the number of all."""
    times = np.concatenate([[], *(batch["published"].to_numpy() for batch in lost_pairs(tables, ["published"]))])
    selected = np.zeros(len(times), dtype=bool)
    selected[np.argsort(times, kind="stable")[even_order(len(times))[:count]]] = True
    rows = []
    offset = 0
    for batch in lost_pairs(tables, COLUMNS):  # a second pass bounds the memory
        rows += batch.filter(selected[offset : offset + len(batch)]).to_pylist()
        offset += len(batch)
    return sorted(rows, key=lambda row: (row["published"], row["event"], row["node"], row["client"])), len(times)


def slowest_deliveries(tables: RunTables, count: int) -> list[dict[str, Any]]:
    """Return the COLUMNS of the `count` pairs in time with the highest latency, the slowest first."""
    order = [("latency", "descending"), ("event", "ascending"), ("node", "ascending"), ("client", "ascending")]
    parts = [batch.sort_by(order).slice(0, count) for batch in _timed_deliveries(tables)]
    return list(pa.concat_tables(parts).sort_by(order).slice(0, count).to_pylist()) if parts else []


def costliest[R: Mapping[str, Any]](rows: Iterable[R]) -> list[R]:
    """Return the rows that cost something avoidable, those with the most losses and then with the most delay first."""
    return sorted((row for row in rows if any(_cost(row))), key=_cost, reverse=True)


def _cost(row: Mapping[str, Any]) -> tuple[float, float]:
    """Without radio links, and in runs of earlier releases, nothing tells what was avoidable."""
    if row["avoidable_pairs"] is None or math.isnan(row["avoidable_pairs"]):
        return row["lost_expected_pairs"], row["delayed_pairs"]
    return row["avoidable_pairs"], row["avoidable_delay"]


def costliest_disruptions(tables: RunTables) -> list[dict[str, Any]]:
    """Return all rows of `disruptions`: first the `costliest`, and then by the pairs that nobody could have saved."""
    order = [("lost_pairs", "descending"), ("delayed_pairs", "descending")]
    rows = tables.read("disruptions").sort_by(order).to_pylist()
    return list({row["id"]: row for row in [*costliest(rows), *rows]}.values())


def losses_by_disruption(tables: RunTables, column: str = "node") -> defaultdict[str | None, Counter[Any]]:
    """Return the number of `lost_pairs` by the disruption's id and the values of another column."""
    losses: defaultdict[str | None, Counter[Any]] = defaultdict(Counter)
    for batch in lost_pairs(tables, ["disruption", column]):
        counts = batch.group_by(["disruption", column]).aggregate([([], "count_all")]).sort_by(column)
        for row in counts.to_pylist():
            losses[row["disruption"]][row[column]] += row["count_all"]
    return losses


def pairs_of(tables: RunTables, disruption: str) -> list[dict[str, Any]]:
    """Return the COLUMNS of the pairs that the disruption with this id lost or delayed, in order of publication."""
    batches = (batch.filter(pc.field("disruption") == disruption) for batch in tables.batches("outcomes", COLUMNS))
    rows = [row for batch in batches for row in batch.to_pylist()]
    return sorted(rows, key=lambda row: (row["published"], row["event"], row["node"]))


def even_order(count: int) -> np.ndarray:
    """Return a permutation of range(count) whose every prefix is spread evenly (a low-discrepancy sequence)."""
    return np.argsort((np.arange(count) * _GOLDEN_RATIO) % 1.0, kind="stable")


def decided_pairs(tables: RunTables, columns: list[str]) -> Iterator[pa.Table]:
    """Yield the pairs that count in `ratio_all`, and so also those whose subscriber's host was down."""
    needed = dict.fromkeys([*columns, "local", "detail"])
    for batch in tables.batches("outcomes", list(needed)):
        yield batch.filter(is_decided()).select(columns)


def lost_pairs(tables: RunTables, columns: list[str]) -> Iterator[pa.Table]:
    """Yield those of the `decided_pairs` that did not arrive in time."""
    needed = dict.fromkeys([*columns, "in_time"])
    for batch in decided_pairs(tables, list(needed)):
        yield batch.filter(~pc.field("in_time")).select(columns)


def _timed_deliveries(tables: RunTables) -> Iterator[pa.Table]:
    """Yield the COLUMNS of the pairs that count for the latency."""
    is_timed = pc.field("latency").is_valid() & ~pc.field("local") & ~pc.field("node_down")
    for batch in tables.batches("outcomes", [*COLUMNS, "local"]):
        yield batch.filter(is_timed).select(COLUMNS)
