"""Whether a finished run has the files that its sweep is to keep."""

import pytest

from roamcast.analysis.io.study_table import RUN_DIRECTORIES
from roamcast.analysis.io.warehouse import Warehouse
from roamcast.experiments.studies.stored_runs import StoredRuns


@pytest.mark.parametrize(
    ("keep", "journals", "files", "path", "has_files"),
    [
        ("tables", True, "", None, True),
        ("records", False, "summary.json nodes/0", "runs/r", True),
        ("records", False, "summary.json nodes/0", None, False),
        ("records", False, "nodes/0", "runs/r", False),
        ("captures", False, "summary.json nodes/0", "runs/r", False),
        ("captures", True, "summary.json captures/0", "runs/r", False),
        ("captures", True, "summary.json captures/0 journals/0", "runs/r", True),
    ],
)
def test_a_run_needs_its_summary_and_every_wanted_folder(tmp_path, keep, journals, files, path, has_files):
    warehouse = Warehouse(tmp_path / "warehouse")
    warehouse.partition("r").commit(path=path)
    for name in files.split():
        file = tmp_path / RUN_DIRECTORIES / "r" / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.touch()
    assert StoredRuns(tmp_path, warehouse, keep).has_files("r", journals) == has_files
