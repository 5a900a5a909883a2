"""Many runs on Spark: the number of jobs, incremental analysis, failures and progress."""

import functools
import logging
import re

import pytest

from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.io.warehouse import Warehouse
from roamcast.analysis.spark import scheduling, session
from roamcast.analysis.spark.scheduling import analyse_runs
from roamcast.cli.errors import FAILED
from roamcast.cli.main import main
from tests.analysis.support import reference
from tests.analysis.support.crashes import crashing
from tests.analysis.support.ingest import tiny_run


def tiny_runs(folder, count):
    return [tiny_run(folder / f"seed-{seed}" / "run", seed) for seed in range(count)]


def states(statuses):
    return [status.state for status in statuses]


def job_count(spark) -> int:
    return spark.sparkContext._jsc.sc().dagScheduler().numTotalJobs()


@pytest.mark.expensive
@pytest.mark.parametrize("count", [10, 100])
def test_one_job_analyses_all_runs_but_the_damaged_one(spark, tmp_path, capsys, count):
    runs = tiny_runs(tmp_path, count)
    warehouse = Warehouse(tmp_path / "warehouse")
    unreadable = runs[7] / "nodes" / "2.jsonl"
    unreadable.unlink()
    unreadable.symlink_to(tmp_path)
    before = job_count(spark)
    assert main(["analyse", *map(str, runs), "--warehouse", str(warehouse.root), "--no-reports"]) == FAILED
    assert job_count(spark) - before == 1
    [failure] = [line for line in capsys.readouterr().err.splitlines() if "failed" in line]
    assert str(unreadable) in failure
    rows = warehouse.read("runs", ["seed", "ratio"]).to_pylist()
    assert {row["seed"]: row["ratio"] for row in rows} == {seed: 0.5 for seed in range(count) if seed != 7}


def test_only_new_runs_are_analysed(spark, tmp_path):
    runs = tiny_runs(tmp_path, 2)
    warehouse = Warehouse(tmp_path / "warehouse")
    analyse_runs(spark, runs[:1], warehouse)
    written = {path: path.stat().st_mtime_ns for path in warehouse.root.rglob("*") if path.is_file()}
    assert states(analyse_runs(spark, runs, warehouse)) == ["unchanged", "analysed"]
    assert written == {path: path.stat().st_mtime_ns for path in written}
    statuses = analyse_runs(lambda: pytest.fail("Spark is not needed"), [*runs, tmp_path / "absent"], warehouse)
    assert states(statuses) == ["unchanged", "unchanged", "failed"]
    assert statuses[0].summary["numbers"]["ratio"] == 0.5
    assert "absent" in statuses[2].error


@pytest.mark.expensive
def test_a_changed_run_replaces_its_earlier_analysis(spark, tmp_path):
    run = tiny_run(tmp_path / "run")
    warehouse = Warehouse(tmp_path / "warehouse")
    analyse_runs(spark, [run], warehouse)
    scenario = run / "scenario.toml"
    scenario.write_text(scenario.read_text().replace("deadline = 5.0", "deadline = 0.05"))
    analyse_runs(spark, [run], warehouse)
    assert warehouse.read("runs")["ratio"].to_pylist() == [0.0]


@pytest.mark.expensive
def test_a_report_is_added_on_request(spark, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)  # the workers have another working directory
    name = "glob[1]*{a,b}? %20c#d\\fé漢"
    tiny_run(tmp_path / name)
    assert analyse_runs(spark, [name])[0].report is None
    assert analyse_runs(spark, [name], reports=True)[0].report.samefile(tmp_path / name / "report.html")


@pytest.mark.expensive
def test_a_killed_worker_leaves_no_partial_run_and_a_rerun_completes_it(spark, tmp_path):
    class CrashingWarehouse(Warehouse):
        def partition(self, run_id):
            return crashing(super().partition(run_id), after="outcomes")

    runs = tiny_runs(tmp_path, 2)
    warehouse = Warehouse(tmp_path / "warehouse")
    analyse_runs(spark, runs[:1], warehouse)
    with pytest.raises(AnalysisError, match="worker died"):
        analyse_runs(spark, runs[1:], CrashingWarehouse(warehouse.root))
    assert len(list(warehouse.root.glob("**/outcomes/*/*.parquet"))) == 2
    assert len(warehouse.read("outcomes")) == 2
    assert states(analyse_runs(spark, runs, warehouse)) == ["unchanged", "analysed"]
    assert len(warehouse.read("outcomes")) == 4


@pytest.mark.expensive
def test_small_and_large_runs_show_progress(spark, tmp_path, monkeypatch, caplog):
    monkeypatch.setattr(scheduling, "MAX_SMALL_RUN", 1_000_000)
    monkeypatch.setattr(session, "running_jobs", functools.partial(session.running_jobs, progress_interval=0.1))
    runs = [reference.extract(name, tmp_path) for name in ("churn", "flood", "order")]
    with caplog.at_level(logging.INFO, "roamcast.progress"):
        statuses = analyse_runs(spark, runs)
    assert re.search(r"(?s)3 of 3 runs.* of 2 tasks done.*churn: parse.*churn: evaluate", caplog.text)
    for status in statuses:
        reference.assert_reproduced(status.path, status.tables)
