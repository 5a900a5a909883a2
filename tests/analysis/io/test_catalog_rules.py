"""The summaries of runs, from commit markers, lists of members and the tables of studies."""

import math
from dataclasses import replace
from pathlib import Path

import pytest

from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.io import catalog, membership, study_table
from roamcast.analysis.io.catalog import RunSummary
from roamcast.analysis.io.membership import Member, Membership
from roamcast.analysis.io.study_table import Row
from roamcast.analysis.io.warehouse import Warehouse
from roamcast.diagnostics import Diagnostic
from roamcast.migrations.tables import TABLES
from tests.analysis.support.summaries import marker


def commit(root, run_id, seed=1, **fields):
    content = marker(**fields)
    content["summary"]["seed"] = seed
    Warehouse(root).partition(run_id).commit(**content)


def summary(run_id="r", keys=(), metrics=(), **fields):
    return RunSummary(run_id, "park", 3, dict(keys), dict(metrics), **fields)


def write_table(folder, *rows, **fields):
    keys = [study_table.Column(key, "", "", "") for key in rows[0].values]
    study_table.write(folder, study_table.Table(keys, list(rows), **fields))


def test_a_summary_has_the_measured_window_and_the_users_names_before_the_scenarios_keys(tmp_path):
    warning = Diagnostic("recording-problem", "3.jsonl", "damaged", "copy it again")
    content = marker(
        {"run": {"window": [0, 50]}, "faults": [{"at": 3}, {"at": 7}], "mobility": {"trace": "copy.gz"}, "churn": {}},
        {"ratio": 0.5, "jitter": None},
        provenance={"sha256.movement": "abc", "mobility.trace": "walk-{seed}.csv", "speed": 2},
        input_files={"mobility.trace": "walk-1.csv"},
        setting="new: speed=2",
        study="grid",
        version="1.2",
        commit="0123456789abcdef",
        path="/runs/a",
    )
    content["summary"] |= {"title": "A park", "diagnostics": [warning.to_dict()], "invalid_because": ["too slow"]}
    run = catalog.summarize(Warehouse(tmp_path).partition("a"), content)
    assert list(run.keys.items()) == [
        ("mobility.trace", "walk-{seed}.csv"),
        ("speed", 2),
        ("run.window", [0, 9]),
        ("faults[0].at", 3),
        ("faults[1].at", 7),
        ("churn", {}),
        ("sha256.movement", "abc"),
    ]
    assert run.metrics == pytest.approx({"ratio": 0.5, "jitter": math.nan}, nan_ok=True)
    assert (run.name, run.title, run.version, run.path) == ("park", "A park", "1.2 01234567", Path("/runs/a"))
    assert (run.diagnostics, run.invalid_because) == ((warning,), ("too slow",))
    assert run.files == {"mobility.trace": "walk-1.csv"}
    keys = ("study", "setting", "label", "run_id", "speed", "absent")
    assert [run.value(key) for key in keys] == ["grid", "new: speed=2", "new", "a", 2, None]


def test_a_run_is_named_by_its_setting_or_else_by_its_folder_and_paired_by_its_seed_or_files():
    runs = [summary(path=Path("a")), summary(path=Path("a"), setting="new: x=1"), summary(pooled_files="walk.csv")]
    assert [(str(run), run.has_label, run.repetition) for run in runs] == [
        ("a", False, 3),
        ("new: x=1, seed 3", True, 3),
        ("park, seed 3", False, "walk.csv"),
    ]


def test_a_warehouse_lists_each_study_in_its_order_and_then_the_other_runs_by_seed(tmp_path):
    root = tmp_path / "tables"
    for run_id, seed, study in [("a", 1, ""), ("b", 2, ""), ("c", 9, ""), ("d", 4, ""), ("e", 5, "unfinished")]:
        commit(root, run_id, seed, study=study)
    own = [Member(run_id, "walk", f"x={run_id}", {"x": run_id}) for run_id in ("b", "gone", "a")]
    membership.write(Warehouse(root), Membership("own", "", own))
    membership.write(Warehouse(root), Membership("copied", "/studies/copied", [Member("a", "ride", "fast", {})]))
    runs = catalog.read_warehouse(root)
    assert [(run.study, run.study_folder, run.run_id, run.name, run.setting, run.value("x")) for run in runs] == [
        ("copied", "/studies/copied", "a", "ride", "fast", None),
        ("own", str(tmp_path), "b", "walk", "x=b", "b"),
        ("own", str(tmp_path), "a", "walk", "x=a", "a"),
        ("unfinished", str(tmp_path), "e", "park", "", None),
        ("", "", "d", "park", "", None),
        ("", "", "c", "park", "", None),
    ]


def test_a_study_names_its_own_files_and_what_differs_between_their_seeds_is_no_setting(tmp_path):
    members = []
    for seed in (1, 2):
        scenario = {"run": {"seed": seed}, "workload": {"flows": seed}, "mobility": {"speed": [1, 2]}}
        written = {"mobility.trace": "walk-{seed}.csv", "radio.links": "old.csv"}
        files = {"mobility.trace": f"walk-{seed}.csv", "radio.links": "old.csv"}
        commit(tmp_path, str(seed), seed, scenario=scenario, provenance=written, input_files=files)
        values = {"mobility.trace": f"walk-{seed}.csv", "radio.links": "new.csv", "mobility.speed": "[1, 2]"}
        members.append(Member(str(seed), "park", "slow", values))
    membership.write(Warehouse(tmp_path), Membership("grid", "", members))
    _, run = catalog.read_warehouse(tmp_path)
    assert list(run.keys.items())[:3] == [
        ("mobility.trace", "walk-{seed}.csv"),
        ("radio.links", "new.csv"),
        ("mobility.speed", [1, 2]),
    ]
    assert run.files == {"mobility.trace": "walk-2.csv", "radio.links": "new.csv"}
    assert run.repetition_keys == {"run.seed", "workload.flows"}


@pytest.mark.parametrize(
    ("folders", "names"),
    [(["/a/x", "/a/x"], ["grid", "grid"]), (["/a/x", "/a/y"], ["x", "y"]), (["/a/x", "/b/x"], ["/a/x", "/b/x"])],
)
def test_studies_of_one_name_are_told_apart_by_as_little_of_their_folders_as_suffices(folders, names):
    runs = catalog.combine([summary(study="grid", study_folder=folder)] for folder in folders)
    assert [run.study for run in runs] == names


def test_one_end_of_a_range_that_a_study_varies_is_a_key_of_all_runs():
    varied = {"mobility.maxspeed": 5}
    sources = [summary(keys=varied, study_values=varied)], [summary(keys={"mobility.speed": [1, 8]})]
    runs = catalog.combine(sources)
    assert [(run.keys["mobility.maxspeed"], run.study_values["mobility.maxspeed"]) for run in runs] == [(5, 5), (8, 8)]


def test_runs_of_two_formats_are_two_settings_and_the_earlier_definition_gets_its_own_key_and_a_warning():
    earlier = summary(metrics={"bytes": 1.0, "ratio": 0.5}, marker={"schema_version": 13})
    runs = catalog.combine([[earlier, summary(metrics={"bytes": 2.0, "ratio": 0.75})]])
    assert [(run.keys, run.metrics, len(run.diagnostics)) for run in runs] == [
        ({"stored.format": 13}, {"bytes_v13": 1, "ratio": 0.5}, 1),
        ({"stored.format": TABLES.version}, {"bytes": 2, "ratio": 0.75}, 0),
    ]
    assert catalog.combine([[earlier]]) == [earlier]


def test_of_the_copies_of_a_run_the_last_counts_unless_only_an_equal_earlier_one_has_the_records():
    kept = summary(metrics={"ratio": 0.5, "jitter": math.nan}, path=Path("kept"))
    equal, changed = summary(metrics={"ratio": 0.5, "jitter": 2.0, "energy": 1.0}), summary(metrics={"ratio": 0.9})
    moved, other = replace(kept, path=Path("moved")), replace(equal, run_id="other")
    assert [catalog.best_copies([kept, later]) for later in (equal, changed, moved)] == [[kept], [changed], [moved]]
    assert catalog.best_copies([equal, other, replace(equal, study="b")]) == [replace(equal, study="b"), other]
    assert catalog.distinct([kept, equal, changed, other]) == [kept, changed, other]


def test_a_moved_study_has_its_runs_from_their_tables_or_their_rows_and_names_the_failed_ones(tmp_path):
    commit(tmp_path / "tables", "kept", 2, numbers={"ratio": 0.5}, path="/before/runs/kept")
    commit(tmp_path / "tables", "discarded", 1, numbers={"ratio": 0.25})
    (tmp_path / "runs/kept").mkdir(parents=True)
    (tmp_path / "runs/kept/report.html").touch()
    numbers = {"ratio": 0.75, "twice": 1.0}
    write_table(
        tmp_path,
        Row("near", {"radio.range": 50}, 2, {}, run_id="kept"),
        Row("near", {"radio.range": 50}, 1, {}, run_id="discarded"),
        Row("far", {"radio.range": 90}, 1, {}, failed="no memory"),
        Row("far", {"radio.range": 90}, 2, numbers, notes="first\nsecond", version="1.2", commit="abc"),
        study="grid",
        missing=3,
    )
    runs, failed = catalog.read_study(tmp_path)
    assert failed == ["far, seed 1: no memory"]
    assert [(run.setting, run.seed, run.keys["radio.range"], run.metrics["ratio"], run.path) for run in runs] == [
        ("near", 2, 50, 0.5, tmp_path / "runs/kept"),
        ("near", 1, 50, 0.25, None),
        ("far", 2, 90, 0.75, None),
    ]
    assert [run.report for run in runs] == [tmp_path / "runs/kept/report.html", None, None]
    assert {(run.study, run.study_folder) for run in runs} == {("grid", str(tmp_path))}
    unfinished = "the sweep is not complete: it lacks 3 of its runs"
    assert [warning.message for warning in runs[2].diagnostics] == ["first", "second", unfinished]
    assert (runs[2].tables, runs[2].version, runs[2].marker["summary"]["correct"]) == (None, "1.2 abc", False)


def test_a_study_without_its_table_has_the_runs_that_its_sweep_has_finished(tmp_path):
    folder = tmp_path / "grid"
    commit(folder / "tables", "a", study="grid", path="/before/runs/a")
    commit(folder / "tables", "stranger")
    (folder / "study").touch()
    assert list(catalog.find([tmp_path])) == [folder]
    [run], failed = catalog.read_study(folder)
    assert (run.path, failed) == (folder / "runs/a", [])
    assert [warning.message for warning in run.diagnostics] == [
        "the sweep is not complete: it is in progress or was killed"
    ]


def test_a_study_stands_for_its_run_directories_only_if_it_has_kept_them_all(tmp_path):
    (tmp_path / "runs").mkdir()
    write_table(tmp_path, *(Row("", {}, 1, {}, run_id=run_id) for run_id in "ba"))
    commit(tmp_path / "tables", "a", path="/before/a")
    for path, expected in [("/before/b", [tmp_path / "runs/b", tmp_path / "runs/a"]), (None, [tmp_path])]:
        commit(tmp_path / "tables", "b", path=path)
        assert list(catalog.expand_studies([tmp_path, tmp_path / "single"])) == [*expected, tmp_path / "single"]


def test_a_table_is_read_once_for_a_shared_run_and_records_only_if_they_were_kept(tmp_path):
    run = summary(tables=Warehouse(tmp_path).partition("r"), study="grid")
    assert catalog.partitions([run, replace(run, study="other")], "outcomes") == [run.tables]
    assert catalog.partitions([replace(run, path=tmp_path)], "delivered") == [run.tables]
    for table, message in [("delivered", "the study grid kept no records"), ("handoff", "did you mean handoffs")]:
        with pytest.raises(AnalysisError, match=message):
            catalog.partitions([run], table)
    with pytest.raises(AnalysisError, match="has metrics but no tables"):
        catalog.partitions([summary()], "outcomes")


def test_wildcards_skip_files_and_a_folder_without_runs_stands_for_itself(tmp_path):
    for name in ("a/manifest.json", "b/1/2/3/4/scenario.toml", "figure.png"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).touch()
    assert list(catalog.find([tmp_path / "*"])) == [tmp_path / "a", tmp_path / "b"]
    assert list(catalog.find([tmp_path])) == [tmp_path / "a"]
    with pytest.raises(AnalysisError, match="absent: no such folder"):
        list(catalog.find([tmp_path / "a", tmp_path / "absent"]))
