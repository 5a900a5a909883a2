"""The scheduler's decisions. Its tasks run in this process, and each analysis only commits an empty table."""

import os
from contextlib import nullcontext
from functools import partial

import pandas as pd
import pytest

from roamcast.analysis.io import replacement, unfinished
from roamcast.analysis.io.run import read
from roamcast.analysis.io.warehouse import SWEEP, Warehouse, input_fingerprint
from roamcast.analysis.pipeline import driver
from roamcast.analysis.spark import distributed, scheduling, session, tasks
from roamcast.analysis.spark.scheduling import analyse_runs
from tests.analysis.support.ingest import tiny_run

SPARK = object()


@pytest.fixture
def analysed(monkeypatch):
    """Collect the folder's name, the plan and the wish for a report of each analysis. That of `damaged` fails."""
    calls = []

    def analyse(plan, run, tables, report, superseded, progress=None):
        calls.append((run.path.name, plan, report))
        marker = {"inputs": input_fingerprint(run), "path": str(run.path), "summary": {"seed": run.seed}}
        with replacement.drafting(tables) as draft:
            draft.write("outcomes", pd.DataFrame())
            if run.path.name == "damaged":
                raise ValueError("no events")
            replacement.commit(run, tables, replacement.Outputs(marker, "page" if report else None), superseded)

    monkeypatch.setattr(driver, "analyse_run", partial(analyse, "small"))
    monkeypatch.setattr(distributed, "analyse_large_run", lambda _, *given, **named: analyse("large", *given, **named))
    monkeypatch.setattr(tasks, "run_tasks", lambda spark, count, function: list(map(function, range(count))))
    monkeypatch.setattr(session, "running_jobs", nullcontext)
    monkeypatch.setattr(session, "is_local", lambda spark: True)
    monkeypatch.setattr(session, "parallelism", lambda spark: 2)
    return calls


def test_a_failed_run_is_named_leaves_no_rows_and_affects_no_other(tmp_path, analysed):
    runs = [tiny_run(tmp_path / name, seed) for seed, name in enumerate(("first", "damaged", "last"))]
    warehouse = Warehouse(tmp_path / "all")
    lines = []
    statuses = analyse_runs(SPARK, [tmp_path / "absent", *runs], warehouse, progress=lines.append)
    assert [(status.path.name, status.state, status.summary) for status in statuses] == [
        ("absent", "failed", {}),
        ("first", "analysed", {"seed": 0}),
        ("damaged", "failed", {}),
        ("last", "analysed", {"seed": 2}),
    ]
    assert statuses[0].error.startswith(f"{tmp_path / 'absent'}: no such folder")
    assert statuses[2].error == f"{runs[1]}: the analysis failed with ValueError('no events')"
    assert lines == ["3 of 4 runs need analysis"]
    assert len(os.listdir(warehouse.root / "outcomes")) == 2


@pytest.mark.parametrize("plan", ["small", "large"])
def test_a_report_is_added_on_request_and_stays_when_the_run_changes(tmp_path, monkeypatch, analysed, plan):
    monkeypatch.setattr(scheduling, "MAX_SMALL_RUN", 0 if plan == "large" else 10**9)
    run = tiny_run(tmp_path / "run")
    warehouse = Warehouse(tmp_path / "all")
    statuses = [analyse_runs(SPARK, [run], warehouse, reports=reports)[0] for reports in (False, True, True)]
    tables = statuses[0].tables
    tables.commit(**tables.marker() | {SWEEP: "how it was made"})
    os.utime(run / "world.jsonl", (1, 1))
    statuses += analyse_runs(SPARK, [run], warehouse)
    report = tables.report_path(read(run))
    assert [(status.state, status.report) for status in statuses] == [
        ("analysed", None),
        ("analysed", report),
        ("unchanged", report),
        ("analysed", report),
    ]
    assert analysed == [("run", plan, False), ("run", plan, True), ("run", plan, True)]
    assert tables.marker()[SWEEP] == "how it was made"


def test_a_run_directory_with_other_content_replaces_only_its_own_earlier_run(tmp_path, analysed):
    warehouse = Warehouse(tmp_path / "all")
    run = tiny_run(tmp_path / "run")
    for name in ("earlier", "other"):
        warehouse.partition(name).commit(path=str(run if name == "earlier" else tmp_path / name))
    [status] = analyse_runs(SPARK, [run], warehouse)
    assert warehouse.run_ids() == ["other", status.tables.run_id]


@pytest.mark.parametrize(
    ("min_large", "max_small", "plans"),
    [(0, 10**9, ["small", "large"]), (10**9, 10**9, ["small", "small"]), (10**9, 0, ["large", "large"])],
)
def test_a_run_is_divided_if_it_would_leave_a_processor_idle_and_its_signals_count(
    tmp_path, monkeypatch, analysed, min_large, max_small, plans
):
    monkeypatch.setattr(scheduling, "MIN_LARGE_RUN", min_large)
    monkeypatch.setattr(scheduling, "MAX_SMALL_RUN", max_small)
    runs = [tiny_run(tmp_path / world, run={"duration": 20, "world": world}) for world in ("sim", "hwsim")]
    for run, size in zip(runs, (90_000, 9000), strict=True):
        (run / "captures").mkdir()
        (run / "captures/0.pcap").write_bytes(bytes(size))
    analyse_runs(SPARK, runs, Warehouse(tmp_path / "all"))
    assert analysed == [("sim", plans[0], False), ("hwsim", plans[1], False)]


@pytest.mark.parametrize("max_small", [0, 10**9])
def test_a_runs_own_tables_get_their_format_and_are_readable_afterwards(tmp_path, monkeypatch, analysed, max_small):
    monkeypatch.setattr(scheduling, "MAX_SMALL_RUN", max_small)
    [status] = analyse_runs(lambda: SPARK, [tiny_run(tmp_path / "run")])
    assert (tmp_path / "run/tables/_format").is_file()
    assert not list(status.tables.root.rglob(unfinished.FILE))
