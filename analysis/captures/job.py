"""The Spark job in which frames tell: one, whatever there is to read; of few frames in one task, without a shuffle.

Each task reads its pieces of the captures, or of the tables that `roamcast ingest` wrote, and makes flat rows of them
(flat.py). These meet by their sender (senders.py), and what that tells of events meets by event (reached.py). What is
small goes along to the driver; the table of events the tasks write themselves.
"""

from __future__ import annotations

import zlib
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc
import pyarrow.parquet as pq
from pyspark import SparkContext

from roamcast.analysis.captures import decode, flat, links, reached
from roamcast.analysis.captures.flat import Asked
from roamcast.analysis.captures.pcap import Captured

TOGETHER = 100_000  # frames for a task that has senders; it holds them in memory
FEW = {"frames": 50_000, "capture": 10_000}  # that one task reads and judges by itself: packets of captures take longer
ROWS = 20_000  # of a table that are read at once
ORDER = [("first", "ascending", "at_start"), ("event", "ascending", "at_start")]  # of the table of events
# rows of the table of events that the driver gets: as many as are printed, and one that shows that there are more
FIRST = 21
RECORDED = pa.schema([("node", pa.int64()), ("type", pa.string()), ("messages", pa.int64()), ("bytes", pa.int64())])
SMALL = {**flat.SUMS, **links.SUMS, "recorded": RECORDED, "events": reached.SCHEMA, "unseen": reached.UNSEEN}
Named = tuple[str, pa.Table]


class Piece(NamedTuple):
    """What a task reads at once."""

    kind: str  # capture: a part of one; frames, traffic, delivered: a file of that table
    source: Captured | str
    capture: int  # the number of its capture; 0 for tables of records
    frames: int  # about how many it has


def told(context: SparkContext, pieces: Sequence[Piece], asked: Asked, out: Path | None) -> dict[str, pa.Table]:
    """The tables of SMALL, whole; of events the first. `out`: a folder for all of these. Raises what tasks raise."""
    frames, place = sum(piece.frames for piece in pieces), None if out is None else str(out.resolve())
    numbered = sorted(enumerate(pieces), key=lambda one: -one[1].frames)
    if all(sum(piece.frames for piece in pieces if piece.kind == kind) <= few for kind, few in FEW.items()):
        found = context.parallelize([numbered], 1).flatMap(lambda few: _alone(few, asked, place)).collect()
    else:
        tasks, readers = -(-frames // TOGETHER), min(len(pieces), 8 * context.defaultParallelism)
        found = (
            context.parallelize([numbered[reader::readers] for reader in range(readers)], readers)
            .flatMap(lambda some: _scattered(_flat(some, asked), tasks))
            .partitionBy(tasks, int)
            .values()
            .mapPartitions(lambda rows: _scattered(_by_sender(rows, asked), tasks))
            .partitionBy(tasks, int)
            .values()
            .mapPartitionsWithIndex(lambda part, rows: _by_event(part, rows, asked, place))
            .collect()
        )
    return _added(_gathered(found, SMALL))


def _added(tables: dict[str, pa.Table]) -> dict[str, pa.Table]:
    return {name: flat.added(name, rows) if name in flat.SUMS else rows for name, rows in tables.items()}


def _alone(pieces: Iterable[tuple[int, Piece]], asked: Asked, out: str | None) -> Iterator[Named]:
    return _by_event(0, _by_sender(_flat(pieces, asked), asked), asked, out)


def _gathered(rows: Iterable[Named], kinds: dict[str, pa.Schema]) -> dict[str, pa.Table]:
    """Of each kind the rows as one table."""
    found: dict[str, list[pa.Table]] = {name: [kind.empty_table()] for name, kind in kinds.items()}
    for name, rows_of in rows:
        found[name].append(rows_of)
    return {name: pa.concat_tables(tables).combine_chunks() for name, tables in found.items()}


def _flat(pieces: Iterable[tuple[int, Piece]], asked: Asked) -> Iterator[Named]:
    """The first step."""
    for number, piece in pieces:
        if piece.kind == "traffic":
            yield "recorded", _recorded(str(piece.source))
        elif piece.kind == "delivered":
            yield "delivered", _delivered(str(piece.source))
        else:
            first = number << 32
            for batch in _batches(piece):
                yield from flat.flat(batch, piece.capture, first, asked)
                first += len(batch)


def _batches(piece: Piece) -> Iterator[pa.RecordBatch]:
    if isinstance(piece.source, Captured):
        yield from decode.batches(*piece.source)
        return
    with open(piece.source, "rb") as file:
        yield from pq.ParquetFile(file).iter_batches(ROWS, columns=list(flat.COLUMNS), use_threads=False)


def _recorded(path: str) -> pa.Table:
    """What records say was sent, by node and type of message; type null: datagrams."""
    with open(path, "rb") as file:
        traffic = pq.read_table(file, columns=["node", "datagrams_sent", "sent"])
    whole = traffic.group_by("node").aggregate([("datagrams_sent", "sum")])
    sent = traffic["sent"].combine_chunks()
    items, node = sent.flatten(), traffic["node"].combine_chunks().take(pc.list_parent_indices(sent))
    each = (
        pa.table({"node": node, **{name: pc.struct_field(items, name) for name in ("type", "messages", "bytes")}})
        .group_by(["node", "type"])
        .aggregate([("messages", "sum"), ("bytes", "sum")])
    )
    none = pa.nulls(len(whole))
    return pa.concat_tables(
        [
            pa.table(columns, names=RECORDED.names).cast(RECORDED)
            for columns in (
                [whole["node"], none, whole["datagrams_sent_sum"], none],
                [each["node"], each["type"], each["messages_sum"], each["bytes_sum"]],
            )
        ]
    )


def _delivered(path: str) -> pa.Table:
    with open(path, "rb") as file:
        rows = pq.read_table(file, columns=["event", "node"])
    return rows.filter(pc.not_equal(links.source_of(rows["event"]), rows["node"])).cast(links.EVENTS["delivered"])


def _by_sender(rows: Iterable[Named], asked: Asked) -> Iterator[Named]:
    """The second step; what is for others goes on."""
    mine: list[Named] = []
    for name, rows_of in rows:
        if name in flat.FLAT:
            mine.append((name, rows_of))
        else:
            yield name, rows_of
    yield from links.told(_gathered(mine, flat.FLAT), asked)


def _by_event(part: int, rows: Iterable[Named], asked: Asked, out: str | None) -> Iterator[Named]:
    """The last step: the tables of SMALL."""
    mine: list[Named] = []
    small: list[Named] = []
    for name, rows_of in rows:
        (mine if name in links.EVENTS else small).append((name, rows_of))
    whole = _gathered(mine, links.EVENTS)
    found = reached.events(whole, asked.began)
    if out is not None:
        with Path(out, f"part-{part}.parquet").open("wb") as file:
            pq.write_table(found.sort_by(ORDER), file)
    yield "events", first(found)
    yield "unseen", reached.unseen(whole)
    yield from ((name, rows_of) for name, rows_of in _added(_gathered(small, SMALL)).items() if len(rows_of))


def first(events: pa.Table) -> pa.Table:
    """Of events the first."""
    return events.take(pc.sort_indices(events, sort_keys=ORDER)[:FIRST])


def _scattered(rows: Iterable[Named], tasks: int) -> Iterator[tuple[int, Named]]:
    """Rows by the task that takes them: by sender, or by event. What is small goes along with the first."""
    small: list[Named] = []
    for name, rows_of in rows:
        if name in flat.FLAT:
            to = rows_of["sender"].to_numpy() % tasks
        elif name in links.EVENTS:
            to = _of_event(rows_of["event"], tasks)
        else:
            small.append((name, rows_of))
            continue
        for task in np.unique(to):
            yield int(task), (name, rows_of.filter(pa.array(to == task)))
    yield from ((0, (name, rows_of)) for name, rows_of in _added(_gathered(small, SMALL)).items() if len(rows_of))


def _of_event(events: pa.ChunkedArray, tasks: int) -> np.ndarray:
    """Which task takes an event; every process finds the same."""
    names = events.combine_chunks().dictionary_encode()
    tasks_of = np.array([zlib.crc32(name.encode()) % tasks for name in names.dictionary.to_pylist()], dtype=np.int64)
    found: np.ndarray = tasks_of[names.indices.to_numpy()]
    return found
