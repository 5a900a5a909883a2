"""Parse the text of one record file."""

from __future__ import annotations

import math
from pathlib import Path

from roamcast.analysis.io import ingest, splits
from roamcast.analysis.io.warehouse import RunTables


def ingest_text(
    folder: Path, text: bytes, partition_bytes: int = splits.PARTITION_BYTES, max_gap: float = math.inf
) -> tuple[ingest.Ingest, RunTables]:
    """Write `text` as the file of node 0, and return its summary and tables."""
    folder.mkdir(exist_ok=True)
    (folder / "0.jsonl").write_bytes(text)
    tables = RunTables(folder / "tables", "test")
    partitions = splits.partition_files([folder / "0.jsonl"], partition_bytes)
    summaries = [ingest.parse_splits(files, tables, part, max_gap) for part, files in enumerate(partitions)]
    return ingest.merge_partitions(partitions, summaries, tables, max_gap), tables
