"""Keep a copy of a study before a sweep replaces any of its results. The copy is a study itself."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from roamcast.analysis.io import collection, locks, study_table
from roamcast.analysis.io.filesystem import remove_tree
from roamcast.analysis.io.run import REPORT_FILE
from roamcast.analysis.io.warehouse import SWEEP, Warehouse
from roamcast.experiments.studies import archive_contents

FOLDER_PREFIX = "results-"  # followed by a number, from 1
_CONTENTS = (
    *(study_table.STUDY_FILE, study_table.NAME, study_table.CSV_NAME, "columns.csv", REPORT_FILE),
    *(study_table.WAREHOUSE, study_table.RUN_DIRECTORIES, "failed", archive_contents.FOLDER),
)
type Markers = Mapping[str, Mapping[str, Any]]  # by run id


def keep(study: Path, replaced: Markers) -> Path:
    """Return a folder in the study that has the `replaced` runs. The caller has locked the study. Raises OSError.

    A sweep that resumes finds the copy that it made before its interruption.
    """
    numbers = [path.name.removeprefix(FOLDER_PREFIX) for path in study.glob(f"{FOLDER_PREFIX}*")]
    last = max((int(number) for number in numbers if number.isdecimal()), default=0)
    if _has_runs(latest := study / f"{FOLDER_PREFIX}{last}", replaced):
        return latest
    partial = study / ".results"
    remove_tree(partial)  # of a sweep that was killed
    try:
        with locks.exclusive(study / study_table.WAREHOUSE):
            _copy(study, partial)
        return partial.rename(study / f"{FOLDER_PREFIX}{last + 1}")
    finally:
        remove_tree(partial)


def _has_runs(copy: Path, markers: Markers) -> bool:
    """A compaction changes a marker, so only the entries that say how the run was made are compared."""
    kept = collection.stored_markers(Warehouse(copy / study_table.WAREHOUSE))
    return all(run_id in kept and _origin(kept[run_id]) == _origin(marker) for run_id, marker in markers.items())


def _origin(marker: Mapping[str, Any]) -> tuple[object, object]:
    return marker.get("inputs"), marker.get(SWEEP)


def _copy(study: Path, target: Path) -> None:
    target.mkdir()
    for name in _CONTENTS:
        if (study / name).exists():
            (study / name).copy_into(target, preserve_metadata=True)
