"""The copy of the results that an earlier release stored."""

import json
import math

import pytest

from roamcast.analysis.io import earlier_results
from roamcast.analysis.io.locks import LOCK_FILE
from roamcast.migrations.tables import TABLES
from tests.analysis.support.in_memory import run_of
from tests.analysis.support.rundirs import Log


def analysed(folder, version, text, **numbers):
    (folder / "tables" / "outcomes").mkdir(parents=True, exist_ok=True)
    for name in ("tables/outcomes/part", f"tables/{LOCK_FILE}", "report.html"):
        (folder / name).write_text(text)
    (folder / "summary.json").write_text(json.dumps({"rules": version, "numbers": numbers}))
    return run_of(Log(1, 60.0), path=folder)


@pytest.mark.parametrize(("summary", "tables"), [(16, TABLES.version), (18, 16)])
def test_the_first_complete_copy_stays_under_the_earlier_of_the_two_versions(tmp_path, summary, tables):
    for text in ("first", "second"):
        earlier_results.keep(analysed(tmp_path, summary, text), tables)
    kept = {path.name: path.read_text() for path in (tmp_path / "results-v16").rglob("*") if path.is_file()}
    assert kept == {"part": "first", "report.html": "first", "summary.json": (tmp_path / "summary.json").read_text()}


def test_current_results_are_not_copied(tmp_path):
    earlier_results.keep(analysed(tmp_path, TABLES.version, "now"), TABLES.version)
    assert not list(tmp_path.glob("results-*"))


def test_only_a_stored_value_that_todays_analysis_lacks_is_named(tmp_path):
    run = analysed(tmp_path, 10, "", ratio=1.0, energy=0.0, jitter=None, lost_apart=2, dual_share=0.5)
    earlier_results.keep(run, 10)
    [note] = earlier_results.check(run, {"ratio": 0.9, "energy": math.nan, "lost_no_end_to_end_path": 0})
    assert note.message.endswith("no value for energy, dual_share")
