"""Finding the runs that a user's paths name."""

import pytest

from roamcast.analysis import AnalysisError, load
from roamcast.analysis.io.catalog import find
from roamcast.analysis.io.warehouse import Warehouse


def test_a_folder_yields_single_runs_and_those_of_seeds(tmp_path, monkeypatch):
    wanted = ["calm/s2", "calm/s10", "path/fast/s1", "single"]
    for name in (*wanted, "swept/runs/s1", ".trash/s1"):
        (tmp_path / name).mkdir(parents=True)
        (tmp_path / name / "scenario.toml").touch()
    (tmp_path / "swept/study").touch()
    (tmp_path / "figure.png").touch()
    monkeypatch.setenv("HOME", str(tmp_path))
    assert list(find(["~"])) == [tmp_path / name for name in wanted]
    with pytest.raises(AnalysisError, match="figure.png: not a folder"):
        load("~/figure.png")


@pytest.mark.parametrize("second_ratio, warnings", [(0.5, 0), (0.9, 1)])
def test_a_repeated_run_counts_once_and_warns_if_its_results_differ(tmp_path, second_ratio, warnings):
    for name, ratio in (("before", 0.5), ("later", second_ratio)):
        summary = {
            "scenario": "park",
            "seed": 1,
            "window": [0, 9],
            "title": "",
            "diagnostics": [],
            "invalid_because": [],
        }
        summary["numbers"] = {"ratio": ratio, "latency_median": None}
        tables = Warehouse(tmp_path / name).partition("s1")
        tables.commit(summary=summary, scenario={}, setting="", version="1", commit="", path=name)
    results = load(tmp_path / "*")
    assert [run.metrics["ratio"] for run in results.runs] == [second_ratio]
    assert len(results.warnings) == warnings


def test_a_folder_yields_its_studies_with_or_without_their_records(tmp_path):
    for name in ("kept/runs", "discarded/tables"):
        (tmp_path / name).mkdir(parents=True)
        (tmp_path / name).with_name("runs.parquet").touch()
    assert list(find([tmp_path])) == [tmp_path / "kept", tmp_path / "discarded"]
