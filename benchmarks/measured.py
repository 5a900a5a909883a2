"""What the benchmarks need to write their measurements into the documentation."""

import csv
from collections.abc import Iterable, Sequence
from pathlib import Path

from roamcast.extensions.papers.experiments.measured import END, begin, block, stamp, table, with_provenance, write

__all__ = ["END", "ROOT", "begin", "block", "stamp", "table", "with_provenance", "write", "write_csv"]

ROOT = Path(__file__).resolve().parents[1]


def write_csv(path: Path, heading: Sequence[object], rows: Iterable[Sequence[object]]) -> None:
    """Save a table that is too long for its page."""
    path.parent.mkdir(parents=True, exist_ok=True)
    with path.open("w", encoding="utf-8", newline="") as file:
        csv.writer(file, lineterminator="\n").writerows([heading, *rows])
