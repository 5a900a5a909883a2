"""Running an evaluation: resuming, corrupt results, failed runs and the output folder."""

import csv
import fcntl
import hashlib
import os
import re
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest

from roamcast.analysis import AnalysisError
from roamcast.experiments.studies import store
from roamcast.extensions.papers.experiments import result_files
from roamcast.extensions.papers.experiments.runner import MAX_SEEDS, pending_runs, reproduce
from roamcast.extensions.papers.experiments.simulators import OVERLAY
from tests.support.command import ENVIRONMENT
from tests.support.evaluations import ARITHMETIC, run_arithmetic, run_in_process, tiny


def found_page(out: Path) -> str:
    return re.sub(r"\s+", " ", (out / "reproduction.html").read_text())


@pytest.mark.expensive
def test_a_resumed_sweep_repeats_runs_with_damaged_results(tmp_path):
    first = reproduce(tiny(), tmp_path, seeds=2)
    assert first.executed == {result_files.Miss.ABSENT: 8}
    assert "left 0 wrong entries" in found_page(tmp_path)
    files = sorted((tmp_path / "results").iterdir())
    assert len(files) == 8
    before = {path.name: path.read_bytes() for path in files}
    points = first.findings.charts[0][1]

    assert reproduce(tiny(), tmp_path, seeds=2).executed == {}

    files[0].write_bytes(before[files[0].name][:-40])  # torn
    files[1].write_bytes(before[files[1].name].replace(b'"SUB":{"messages":', b'"SUB":{"messages":1', 1))  # altered
    files[2].unlink()
    kept = files[3].stat().st_mtime_ns
    files[4].write_bytes(before[files[5].name])  # intact, but from another run
    for path, body in ((files[6], ""), (files[7], "[1]")):  # an empty file, and JSON that is not a result
        digest = hashlib.sha256(body.encode()).hexdigest()
        path.write_text(f"{result_files.FORMAT} {digest}\n{body}\n" if body else "")
    (tmp_path / "results" / ".0123.part").write_text("left by a killed process")
    again = reproduce(tiny(), tmp_path, seeds=2)
    assert again.executed == {result_files.Miss.ABSENT: 1, result_files.Miss.CORRUPT: 5}
    assert again.findings.charts[0][1] == points  # the same to the last bit
    assert files[3].stat().st_mtime_ns == kept
    assert sorted((tmp_path / "results").iterdir()) == files

    result_files.write(files[3], result_files.read(files[3]) | {"code": "older"})
    assert reproduce(tiny(), tmp_path, seeds=2, reuse_old=True).findings.other_code == 1
    assert "1 of 8 results come from a different version of the code" in found_page(tmp_path)

    more = reproduce(tiny(), tmp_path, seeds=3)
    assert (more.executed, more.findings.other_code) == (
        {result_files.Miss.ABSENT: 4, result_files.Miss.OTHER_CODE: 1},
        0,
    )
    with (tmp_path / "figure-14.csv").open() as file:
        rows = list(csv.DictReader(file))
    assert {(row["series"], row["x"]) for row in rows} == {(p, r) for p in ("strawman", "informed") for r in ("3", "6")}
    assert all(row["runs"] == "3" and float(row["low"]) < float(row["mean"]) < float(row["high"]) for row in rows)
    assert (tmp_path / "figure-14.svg").read_text().count("<svg") == 1
    assert (tmp_path / "figure-14.png").stat().st_size > 5000


@pytest.mark.extended
def test_a_run_that_fails_is_missing_and_is_tried_again(tmp_path, monkeypatch):
    run_in_process(monkeypatch)
    outcome = reproduce(tiny(degree=2), tmp_path, seeds=1)
    assert len(outcome.findings.missing) == 4
    assert "degree: found 2; expected 3 or more" in outcome.findings.missing[0]
    assert {judgment.verdict for judgment in outcome.findings.judgments} == {"unmeasured"}
    assert "4 runs are missing" in found_page(tmp_path)
    assert reproduce(tiny(degree=2), tmp_path, seeds=1).executed == {result_files.Miss.FAILED: 4}


@pytest.mark.expensive
def test_unwritable_results_end_the_sweep_with_a_one_line_error(tmp_path, monkeypatch):
    """As on a full disk: no run is marked as failed, and the remaining runs are not started."""
    (tmp_path / "results").mkdir()
    for one in tiny().required_runs(1):
        (tmp_path / "results" / f"{store.key(one)}.json").mkdir()
    monkeypatch.setattr(result_files, "lookup", lambda path, code: result_files.Miss.ABSENT)
    with pytest.raises(AnalysisError, match=r"\.json: cannot be written: it is a folder; .*; finished runs are kept"):
        reproduce(tiny(), tmp_path, seeds=1)
    assert all(path.is_dir() for path in (tmp_path / "results").iterdir())


def test_a_folder_belongs_to_one_evaluation_and_one_process_at_a_time(tmp_path):
    out = tmp_path / "out"
    out.mkdir()
    with (out / "evaluation").open("w") as other:
        fcntl.flock(other, fcntl.LOCK_EX)
        with pytest.raises(AnalysisError, match="out: another process is using it"):
            reproduce(tiny(), out, seeds=1)
        print("epidemic", file=other)
    with pytest.raises(
        AnalysisError, match="out: holds the evaluation 'epidemic', whose page would be lost; give another"
    ):
        reproduce(tiny(), out, seeds=1)
    (tmp_path / "file").touch()
    with pytest.raises(AnalysisError, match="file: cannot be created: File exists; give another `out=`"):
        reproduce(tiny(), tmp_path / "file", seeds=1)


def test_an_old_result_without_a_quantity_gives_a_one_line_error(tmp_path):
    (tmp_path / "results").mkdir()
    for given in tiny().required_runs(1):
        result_files.write(tmp_path / "results" / f"{store.key(given)}.json", {"parameters": given, "code": "old"})
    with pytest.raises(AnalysisError, match="another version of the code lacks 'sent'; run again without --reuse-old"):
        reproduce(tiny(), tmp_path, seeds=1, reuse_old=True)


@pytest.mark.expensive
def test_an_interrupted_sweep_keeps_finished_runs(tmp_path):
    out = tmp_path / "out"
    program = f"""
from roamcast.extensions.papers.experiments.runner import reproduce
from tests.support.evaluations import tiny
reproduce(tiny(publish=40.0), __import__("pathlib").Path({str(out)!r}), seeds=30)
"""
    process = subprocess.Popen(
        [sys.executable, "-c", program],
        env=ENVIRONMENT,
        start_new_session=True,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
    )
    try:
        until = time.monotonic() + 600
        while process.poll() is None and time.monotonic() < until and len(list(out.glob("results/*.json"))) < 2:
            time.sleep(0.05)
        os.killpg(process.pid, signal.SIGINT)
        process.wait(600)
    finally:
        if process.poll() is None:
            os.killpg(process.pid, signal.SIGKILL)
    done = list(out.glob("results/*.json"))
    assert 2 <= len(done) < 120
    assert all("failed" not in result_files.read(path) for path in done)
    todo, misses = pending_runs(out / "results", tiny(publish=40.0).required_runs(30))
    assert len(todo) == misses[result_files.Miss.ABSENT] == 120 - len(done)


def test_unknown_figures_and_invalid_seeds_are_reported(tmp_path):
    with pytest.raises(AnalysisError, match="figure 11: dynamic-topology has 14, 15"):
        tiny().select(["11"])
    for seeds in (0, -1, MAX_SEEDS + 1, 10**9):
        with pytest.raises(AnalysisError, match=f"seeds: found {seeds}; give 1 to 1000"):
            reproduce(tiny(), tmp_path, seeds=seeds)
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize("reuse_old, repeated_seeds", [(False, [2, 3, 4]), (True, [3, 4])])
def test_results_of_other_code_are_reused_only_on_request(tmp_path, reuse_old, repeated_seeds):
    stored = {1: {"code": OVERLAY.code}, 2: {"code": "older"}, 3: {"code": OVERLAY.code, "failed": "out of memory"}}
    for seed, result in stored.items():
        result_files.write(tmp_path / f"{store.key({'seed': seed})}.json", result)
    pending, _ = pending_runs(tmp_path, [{"seed": seed} for seed in (1, 2, 3, 4)], reuse_old)
    assert [params["seed"] for params in pending] == repeated_seeds


def test_progress_counts_the_finished_and_the_failed_runs(tmp_path, monkeypatch):
    run_arithmetic(monkeypatch, failing_seeds=[2])
    reports = []
    reproduce(ARITHMETIC.select(["1"]), tmp_path, progress=lambda *counts: reports.append(counts))
    assert reports == [(0, 3, 0), (1, 3, 0), (2, 3, 1), (3, 3, 1)]


def test_a_second_start_executes_only_the_failed_and_the_additional_runs(tmp_path, monkeypatch):
    run_arithmetic(monkeypatch, failing_seeds=[1])
    assert reproduce(ARITHMETIC, tmp_path, seeds=2).executed == {result_files.Miss.ABSENT: 4}
    assert "2 runs are missing" in found_page(tmp_path)

    run_arithmetic(monkeypatch)
    assert reproduce(ARITHMETIC, tmp_path).executed == {result_files.Miss.FAILED: 2, result_files.Miss.ABSENT: 2}
    assert "Claims: 1 agrees, 1 unsure, 2 differs" in found_page(tmp_path)
    with (tmp_path / "verdicts.csv").open() as file:
        assert [row["mean"] for row in csv.DictReader(file)] == ["12", "12", "52", "52"]
