"""Running an evaluation: resuming, corrupt results, failed runs and the output folder."""

from __future__ import annotations

import csv
import dataclasses
import fcntl
import hashlib
import math
import os
import re
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest

from roamcast.analysis import AnalysisError
from roamcast.emulation.reproduction import aggregate
from roamcast.emulation.reproduction.evaluation import Panel, Series, required_runs
from roamcast.emulation.reproduction.papers.dynamic_topology import DYNAMIC_TOPOLOGY
from roamcast.emulation.reproduction.papers.dynamic_topology.figures import curves
from roamcast.emulation.reproduction.runner import pending_runs, reproduce
from roamcast.emulation.reproduction.simulators import OVERLAY
from roamcast.emulation.studies import store
from tests.support.command import ENVIRONMENT

SMALL = {"dispatchers": 12, "available": 12, "patterns": 2, "subscribers": 0.5}
TINY = (
    Panel(14, "a", "Tiny", "cost", "cost", ("rate", (3, 6)), "rate", curves("strawman", "informed"), SMALL),
    Panel(14, "b", "Tiny", "improvement", "%", ("rate", (3, 6)), "rate", curves("informed"), SMALL),
)
SMALL_ONE = dataclasses.replace(DYNAMIC_TOPOLOGY, panels=TINY)  # the evaluation with one small figure


def found_page(out: Path) -> str:
    return re.sub(r"\s+", " ", (out / "reproduction.html").read_text())


@pytest.mark.expensive
def test_a_resumed_sweep_repeats_runs_with_damaged_results(tmp_path):
    first = reproduce(SMALL_ONE, tmp_path, (14,), seeds=2)
    assert (first.done, first.damaged, first.tables.runs, first.tables.wrong) == (8, 0, 8, 0)
    files = sorted((tmp_path / "results").iterdir())
    assert len(files) == 8
    before = {path.name: path.read_bytes() for path in files}
    points = dict(first.tables.points)

    assert reproduce(SMALL_ONE, tmp_path, (14,), seeds=2).done == 0

    files[0].write_bytes(before[files[0].name][:-40])  # torn
    files[1].write_bytes(before[files[1].name].replace(b'"SUB":{"messages":', b'"SUB":{"messages":1', 1))  # altered
    files[2].unlink()
    kept = files[3].stat().st_mtime_ns
    files[4].write_bytes(before[files[5].name])  # intact, but from another run
    for path, body in ((files[6], ""), (files[7], "[1]")):  # an empty file, and JSON that is not a result
        digest = hashlib.sha256(body.encode()).hexdigest()
        path.write_text(f"{store.FORMAT} {digest}\n{body}\n" if body else "")
    (tmp_path / "results" / ".0123.part").write_text("left by a killed process")
    again = reproduce(SMALL_ONE, tmp_path, (14,), seeds=2)
    assert (again.done, again.damaged) == (6, 5)
    assert again.tables.points == points  # the same to the last bit
    assert files[3].stat().st_mtime_ns == kept
    assert sorted((tmp_path / "results").iterdir()) == files

    store.write(files[3], store.read(files[3]) | {"code": "older"})
    assert reproduce(SMALL_ONE, tmp_path, (14,), seeds=2, reuse_old=True).tables.other_code == 1
    assert "1 of 8 results come from a different version of the code" in found_page(tmp_path)

    more = reproduce(SMALL_ONE, tmp_path, (14,), seeds=3)
    assert (more.done, more.other_code, more.tables.other_code) == (5, 1, 0)
    with (tmp_path / "figure-14a.csv").open() as file:
        rows = list(csv.DictReader(file))
    assert {(row["series"], row["rate"]) for row in rows} == {
        (p, r) for p in ("strawman", "informed") for r in ("3", "6")
    }
    assert all(row["runs"] == "3" and float(row["low"]) < float(row["mean"]) < float(row["high"]) for row in rows)
    assert (tmp_path / "figure-14b.svg").read_text().count("<svg") == 1
    assert "sent to neighbors are not remembered" in found_page(tmp_path)
    assert (tmp_path / "figure-14b.png").stat().st_size > 5000


@pytest.mark.expensive
def test_a_run_that_fails_is_one_missing_point(tmp_path):
    bad = (TINY[0]._replace(series=(*TINY[0].series, Series("path", {"protocol": "path", "degree": 2}))), TINY[1])
    evaluation = dataclasses.replace(DYNAMIC_TOPOLOGY, panels=bad)
    found = reproduce(evaluation, tmp_path, (14,), seeds=1)
    assert found.tables.runs == 4
    assert len(found.tables.missing) == 2
    assert "degree: found 2; expected 3 or more" in found.tables.missing[0]
    assert math.isnan(found.tables.at("14a", "path", 3).mean)
    assert not math.isnan(found.tables.at("14a", "informed", 3).mean)
    assert "2 runs are missing" in found.page.read_text()
    assert reproduce(evaluation, tmp_path, (14,), seeds=1).retried == 2


@pytest.mark.expensive
def test_unwritable_results_end_the_sweep_with_a_one_line_error(tmp_path, monkeypatch):
    """As on a full disk: no run is marked as failed, and the remaining runs are not started."""
    (tmp_path / "results").mkdir()
    for one in required_runs(SMALL_ONE, TINY, 1, SMALL_ONE.options):
        (tmp_path / "results" / f"{store.key(one)}.json").mkdir()
    monkeypatch.setattr(store, "lookup", lambda path, code: store.Miss.ABSENT)
    with pytest.raises(AnalysisError, match=r"\.json: cannot be written: it is a folder; .*; finished runs are kept"):
        reproduce(SMALL_ONE, tmp_path, (14,), seeds=1)
    assert all(path.is_dir() for path in (tmp_path / "results").iterdir())


def test_a_folder_belongs_to_one_evaluation_and_one_process_at_a_time(tmp_path):
    out = tmp_path / "out"
    out.mkdir()
    with (out / "evaluation").open("w") as other:
        fcntl.flock(other, fcntl.LOCK_EX)
        with pytest.raises(AnalysisError, match="out: another process is using it"):
            reproduce(SMALL_ONE, out, (14,), seeds=1)
        print("mobile", file=other)
    with pytest.raises(
        AnalysisError, match="out: holds the evaluation 'mobile', whose page would be lost; give another"
    ):
        reproduce(SMALL_ONE, out, (14,), seeds=1)
    (tmp_path / "file").touch()
    with pytest.raises(AnalysisError, match="file/results: cannot be created: Not a directory; give another `out=`"):
        reproduce(SMALL_ONE, tmp_path / "file", (14,), seeds=1)


def test_a_result_of_another_version_of_the_code_is_a_missing_point_that_says_so(tmp_path):
    for given in required_runs(SMALL_ONE, TINY, 1, SMALL_ONE.options):
        store.write(tmp_path / f"{store.key(given)}.json", {"parameters": given, "cpu": 0.0, "code": "old"})
    found = aggregate.build(SMALL_ONE, TINY, 1, SMALL_ONE.options, tmp_path)
    assert found.missing
    assert all("is from another version of the code and lacks" in line for line in found.missing)
    assert math.isnan(found.at("14a", "informed", 3).mean)


def slow():
    return dataclasses.replace(
        DYNAMIC_TOPOLOGY, panels=tuple(panel._replace(base=panel.base | {"publish": 40.0}) for panel in TINY)
    )


@pytest.mark.expensive
def test_an_interrupted_sweep_keeps_finished_runs(tmp_path):
    out = tmp_path / "out"
    program = f"""
from roamcast.emulation.reproduction.runner import reproduce
from tests.emulation.reproduction.test_runner import slow
reproduce(slow(), __import__("pathlib").Path({str(out)!r}), (14,), seeds=30)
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
    assert all("failed" not in store.read(path) for path in done)
    todo, misses = pending_runs(out / "results", required_runs(slow(), slow().panels, 30, slow().options))
    assert len(todo) == misses[store.Miss.ABSENT] == 120 - len(done)


def test_unknown_figures_and_invalid_seeds_are_reported(tmp_path):
    with pytest.raises(AnalysisError, match="figure 11: section V has 12 to 29"):
        reproduce(DYNAMIC_TOPOLOGY, tmp_path, (11,))
    with pytest.raises(AnalysisError, match="figure fourteen: section V has 12 to 29"):
        reproduce(DYNAMIC_TOPOLOGY, tmp_path, ("fourteen",))
    for seeds in (0, -1, 10**9):
        with pytest.raises(AnalysisError, match=f"seeds: found {seeds}; give 1 to 1000"):
            reproduce(DYNAMIC_TOPOLOGY, tmp_path, (14,), seeds=seeds)
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize("reuse_old, repeated_seeds", [(False, [2, 3, 4]), (True, [3, 4])])
def test_results_of_other_code_are_reused_only_on_request(tmp_path, reuse_old, repeated_seeds):
    stored = {1: {"code": OVERLAY.code}, 2: {"code": "older"}, 3: {"code": OVERLAY.code, "failed": "out of memory"}}
    for seed, result in stored.items():
        store.write(tmp_path / f"{store.key({'seed': seed})}.json", result)
    pending, _ = pending_runs(tmp_path, [{"seed": seed} for seed in (1, 2, 3, 4)], reuse_old)
    assert [params["seed"] for params in pending] == repeated_seeds
