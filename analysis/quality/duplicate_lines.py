"""Finds the lines of logs that are copies of earlier ones (node/schema/duplicate_records.py).

A copy may lie in another task's portion than its original. So the tasks only hand back a few lines that show whether a
file can hold any (`portion.telling`), and the driver reads such a file once more, in order.
"""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np
import pyarrow as pa

from roamcast.analysis.io import records
from roamcast.analysis.io.splits import Piece, blocks
from roamcast.node.schema.duplicate_records import DELIVERY_KINDS, DuplicateDetector

COUNTS = pa.schema([("owner", pa.int64()), ("copies", pa.int64()), ("doubtful", pa.int64())])


def search(tasks: Sequence[Sequence[Piece]], telling: Sequence[pa.Table]) -> tuple[list[list[Piece]], pa.Table]:
    """The tasks with their copies marked, and COUNTS for each file that was searched."""
    marked: dict[Piece, set[int]] = {piece: set() for pieces in tasks for piece in pieces}
    counts = []
    for owner in _suspects(telling):
        copies: DuplicateDetector[tuple[Piece, int]] = DuplicateDetector()
        for piece in (piece for piece in marked if piece.owner == owner):
            for lines in blocks([piece]):
                parsed = records.parse(lines)
                for row, t, kind, text in zip(lines.row.tolist(), parsed.t, parsed.kind, lines.text, strict=True):
                    if kind is not None:
                        copies.add((piece, row), t, kind, text)
        for piece, row in copies.found():
            marked[piece].add(row)
        doubtful = sum(
            copies.ambiguous[kind] for kind in DELIVERY_KINDS
        )  # of the others, the fingerprints or `collect` tell
        counts.append({"owner": owner, "copies": len(copies.found()), "doubtful": doubtful})
    again = [[piece._replace(copies=frozenset(marked[piece])) for piece in pieces] for pieces in tasks]
    return again, pa.Table.from_pylist(counts, COUNTS)


def _suspects(telling: Sequence[pa.Table]) -> list[int]:
    """The owners of files in which the time steps back, or a line stands twice that should not."""
    if not telling:
        return []
    rows = pa.concat_tables(telling).to_pandas()
    back = (np.diff(rows["owner"], prepend=-2) == 0) & (np.diff(rows["t"], prepend=0.0) < 0)
    return sorted(set(map(int, rows.loc[back | (rows.duplicated() & (rows["sum"] >= 0)), "owner"])))
