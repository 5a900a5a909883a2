"""Small inputs for the tests of parsing and storage."""

import math
from pathlib import Path

from roamcast.analysis.io import ingest, splits
from roamcast.analysis.io.warehouse import RunTables
from tests.analysis.support.rundirs import Log


def ingest_text(
    folder: Path, text: bytes, partition_bytes: int = splits.PARTITION_BYTES, max_gap: float = math.inf
) -> tuple[ingest.RecordSummary, RunTables]:
    """Write `text` as the file of node 0, and return its summary and tables."""
    folder.mkdir(exist_ok=True)
    (folder / "0.jsonl").write_bytes(text)
    tables = RunTables(folder / "tables", "test")
    partitions = splits.partition_files([folder / "0.jsonl"], partition_bytes)
    summaries = [ingest.parse_splits(files, tables, part, max_gap) for part, files in enumerate(partitions)]
    return ingest.merge_partitions(partitions, summaries, tables, max_gap), tables


def tiny_run(path: Path, seed: int = 1, **sections: dict) -> Path:
    """Write a run in which one of two subscribers receives the only event. `sections` extend its scenario."""
    log = Log(3, 20.0, deadline=5.0, seed=seed)
    log.scenario |= sections
    log.up(0, 1, 2)
    log.contact(0, 1, 0.0)
    log.link(0, 1, 0.5)
    for host in (1, 2):
        log.subscribe(host, 1.0, "app", [], "00")
    log.publish(0, 10.0, "0.1.1", {})
    log.deliver(1, 10.1, "0.1.1", 1, 10.0)
    return log.write(path)
