"""Convert a run's record files to Parquet tables, and summarize them for the later stages."""

import os
from collections import defaultdict
from collections.abc import Iterable, Sequence
from contextlib import ExitStack
from typing import NamedTuple

import pandas as pd
import pyarrow as pa

from roamcast.analysis.io import records
from roamcast.analysis.io.filesystem import AnyPath
from roamcast.analysis.io.splits import FileSplit, file_name, read_blocks
from roamcast.analysis.io.summaries import AGGREGATES, KEPT, summarize_block
from roamcast.analysis.io.warehouse import RunTables
from roamcast.node.schema.duplicate_records import DELIVERY_KINDS, DuplicateDetector

MIN_CLOCK_JUMP = 1.0  # s; smaller steps back come from aligning the clocks of a field run

type Summaries = dict[str, pa.Table]  # by name; see summaries.py


class RecordSummary(NamedTuple):
    """A summary of a run's record files. Times are in s, and files are given by name."""

    tables: dict[str, pd.DataFrame]  # the records of the kinds in summaries.KEPT
    sums: dict[str, pd.DataFrame]  # partial sums for each name in summaries.AGGREGATES; no columns if empty
    segments: pd.DataFrame  # `node`, first `line` and `last` time of the stretches between a node's starts and stops
    counts: dict[str, int]  # records by kind
    unknown: dict[str, int]  # records by kind, for kinds that the schema lacks
    nodes: list[int]  # the nodes that wrote records
    last: float  # time of the last record
    last_by_node: dict[int, float]  # the same by node
    nodes_without: dict[str, list[int]]  # by kind, the nodes that wrote no such record
    malformed: dict[str, int]  # invalid lines by file, including torn ones
    defects: dict[str, int]  # as in records.ParsedLines
    torn: int  # files that end within a line
    misplaced: dict[str, int]  # by file, the skipped records of other nodes
    duplicates: dict[str, int]  # by file, the skipped lines that repeat earlier ones
    double_deliveries: dict[str, int]  # by file, the deliveries that occur twice in one instant; both count
    clock_jumps: dict[str, int]  # by file, the steps back in time
    traffic_gaps: dict[int, tuple[int, float]]  # by node, the number of gaps between traffic records, and the longest


def parse_splits(splits: Sequence[FileSplit], tables: RunTables, part: int, max_gap: float) -> Summaries:
    """Write the records in `splits` as file number `part` of each kind's table, and return their summaries.

    `max_gap` is the longest normal time (s) between a node's traffic records. Raises OSError.
    """
    summaries = defaultdict(list)
    with ExitStack() as stack:
        writers = {}
        for lines in read_blocks(splits):
            parsed = records.parse(lines)
            for name, summary in summarize_block(lines, parsed, max_gap):
                summaries[name].append(summary)
            for kind, table in parsed.tables.items():
                if kind not in writers:
                    writers[kind] = stack.enter_context(tables.writer(kind, table.schema, part))
                writers[kind](table)
    return {name: pa.concat_tables(blocks) for name, blocks in summaries.items()}


def merge_partitions(
    partitions: Sequence[Sequence[FileSplit]], summaries: Sequence[Summaries], tables: RunTables, max_gap: float
) -> RecordSummary:
    """Combine the results of `parse_splits`. Partitions with duplicate lines are parsed again, without those."""
    splits = [split for partition in partitions for split in partition]
    summaries = list(summaries)
    duplicates = find_duplicates(splits, _may_have_duplicates(summaries))
    for part, partition in enumerate(partitions):
        if duplicates.rows.keys() & partition:
            for kind in records.schemas():  # no record of some kind may remain to overwrite its file
                tables.file(kind, part).unlink(missing_ok=True)
            cleaned = [split._replace(skipped_rows=frozenset(duplicates.rows.get(split, ()))) for split in partition]
            summaries[part] = parse_splits(cleaned, tables, part, max_gap)
    return _merge(summaries, duplicates, {split.owner: split.path for split in splits}, max_gap)


def _may_have_duplicates(summaries: Sequence[Summaries]) -> list[int]:
    """Return the owners of the files in which the time steps back, or a line recurs that should be unique."""
    steps = _steps(summaries, "ascending_spans")
    candidates = _concat(summaries, "repeat_candidates")
    return sorted({*steps["owner"][steps["step"] < 0], *candidates["owner"][candidates.duplicated()]})


def _merge(
    summaries: Sequence[Summaries], duplicates: Duplicates, paths: dict[int, AnyPath], max_gap: float
) -> RecordSummary:
    lines = _concat(summaries, "line_counts")
    valid = lines[lines["kind"].notna()]
    malformed = lines[lines["kind"].isna() & ~lines["misplaced"]]
    defects = _concat(summaries, "defects")
    counts = valid.groupby("kind")["n"].sum().to_dict()
    last_times = valid.groupby("node")["t"].max().to_dict()
    nodes = sorted(last_times.keys() - {records.WORLD_NODE})
    recorded = set(zip(valid["kind"], valid["node"], strict=True))
    steps = _steps(summaries, "ascending_spans")
    pauses = _steps(summaries, "reporting_spans")
    gaps = pauses[(pauses["step"] > max_gap) & (pauses["kind"] == "traffic")]
    return RecordSummary(
        tables={kind: _concat(summaries, kind) for kind in KEPT},
        sums={name: _concat(summaries, name) for name in AGGREGATES},
        segments=_concat(summaries, "segments"),
        counts={kind: count for kind, count in counts.items() if kind in records.schemas()},
        unknown={kind: count for kind, count in counts.items() if kind not in records.schemas()},
        nodes=nodes,
        last=max(last_times.values(), default=0.0),
        last_by_node=last_times,
        nodes_without={kind: [node for node in nodes if (kind, node) not in recorded] for kind in records.schemas()},
        malformed=_count_by_file(malformed),
        defects={} if defects.empty else defects.groupby("defect")["n"].sum().to_dict(),
        torn=sum(_is_torn(paths[owner]) for owner in set(malformed["owner"])),
        misplaced=_count_by_file(lines[lines["misplaced"]]),
        duplicates=duplicates.by_file,
        double_deliveries=duplicates.ambiguous_by_file,
        clock_jumps=_count_by_file(steps[steps["step"] < -MIN_CLOCK_JUMP].assign(n=1)),
        traffic_gaps={int(node): (len(group), float(group["step"].max())) for node, group in gaps.groupby("owner")},
    )


def _steps(summaries: Sequence[Summaries], name: str) -> pd.DataFrame:
    """Return a table of spans with `step`, the time since the end of the file's previous span."""
    spans = _concat(summaries, name)
    return spans.assign(step=spans["first"] - spans.groupby("owner")["last"].shift())


def _concat(summaries: Sequence[Summaries], name: str) -> pd.DataFrame:
    if parts := [summary[name] for summary in summaries if name in summary]:
        return to_frame(pa.concat_tables(parts))
    if name in KEPT:
        return to_frame(records.table_schema(name).empty_table())
    return pd.DataFrame()


def to_frame(table: pa.Table) -> pd.DataFrame:
    """Convert records to pandas. `line` becomes a sortable number, and other nested values become lists and dicts.

    A missing number is NaN, and any other missing value is None.
    """
    columns = {}
    for name, column in zip(table.column_names, table.columns, strict=True):
        if name == "line":
            block, row = column.flatten()
            columns[name] = block.to_numpy() + row.to_numpy()  # a block has fewer rows than bytes
        elif pa.types.is_nested(column.type):
            columns[name] = column.to_pylist()
        else:  # with pandas' own type for text, a missing one would be NaN, which counts as true
            values = column.to_numpy()
            columns[name] = pd.Series(values, dtype=values.dtype)
    return pd.DataFrame(columns)


def _count_by_file(lines: pd.DataFrame) -> dict[str, int]:
    return {file_name(owner): int(count) for owner, count in lines.groupby("owner")["n"].sum().items()}


def _is_torn(path: AnyPath) -> bool:
    with path.open("rb") as file:
        file.seek(-1, os.SEEK_END)
        return bool(file.read(1) != b"\n")


class Duplicates(NamedTuple):
    """The lines that repeat earlier ones, as after a bad copy (node/schema/duplicate_records.py has the rule)."""

    rows: dict[FileSplit, set[int]]
    by_file: dict[str, int]  # the number of those rows
    ambiguous_by_file: dict[str, int]  # deliveries that occur twice in one instant, which a faulty node may have made


def find_duplicates(splits: Sequence[FileSplit], owners: Iterable[int]) -> Duplicates:
    """Search the files of `owners`. Each is read in order, because a copy and its original may be in two splits."""
    duplicates = Duplicates({}, {}, {})
    for owner in owners:
        detector: DuplicateDetector[tuple[FileSplit, int]] = DuplicateDetector()
        for split in (split for split in splits if split.owner == owner):
            for lines in read_blocks([split]):
                parsed = records.parse(lines)
                columns = lines.row, parsed.t, parsed.kind, lines.text
                for row, t, kind, text in zip(*(column.tolist() for column in columns), strict=True):
                    if kind is not None:
                        detector.add((split, row), t, kind, text)
        if positions := detector.found():
            duplicates.by_file[file_name(owner)] = len(positions)
        for split, row in positions:
            duplicates.rows.setdefault(split, set()).add(row)
        if ambiguous := sum(detector.ambiguous[kind] for kind in DELIVERY_KINDS):
            duplicates.ambiguous_by_file[file_name(owner)] = ambiguous
    return duplicates
