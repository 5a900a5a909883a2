"""Find lines that repeat earlier ones, as after a bad copy (node/schema/duplicate_records.py has the rule)."""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from roamcast.analysis.io import records
from roamcast.analysis.io.splits import FileSplit, file_name, read_blocks
from roamcast.node.schema.duplicate_records import DELIVERY_KINDS, DuplicateDetector


class Duplicates(NamedTuple):
    """The repeated lines of a run."""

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
