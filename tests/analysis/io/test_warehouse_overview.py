"""The rule: with an overview, a query reads no commit marker, and gets what it would get from all of them."""

import shutil
from contextlib import chdir
from unittest.mock import patch

import pytest
from pyarrow import fs

import roamcast
from roamcast.analysis import AnalysisError, analyse, load
from roamcast.analysis.api import write_overview
from roamcast.analysis.io import analyser, compaction, filesystem, warehouse_overview
from roamcast.analysis.io.warehouse import OVERVIEW_FILE, RunTables, Warehouse
from roamcast.analysis.spark import launch, parquet, session
from roamcast.experiments.studies import engine
from tests.analysis.support import small_study
from tests.analysis.support.summaries import marker

WARNING = {"code": "recording-problem", "key": "", "message": "a torn line"}


@pytest.fixture(autouse=True)
def few_are_many(monkeypatch):
    monkeypatch.setattr(warehouse_overview, "MIN_RUNS", 3)


@pytest.fixture
def markers_read(monkeypatch):
    ids = []
    read = RunTables.marker
    monkeypatch.setattr(RunTables, "marker", lambda tables: ids.append(tables.run_id) or read(tables))
    return ids


def add(warehouse, *names, code=None):
    with compaction.updating(warehouse):
        for name in names:
            content = marker(numbers={"ratio": 0.5}, setting=name, inputs=name + (code or analyser.signature()))
            content["summary"]["diagnostics"] = [WARNING]
            warehouse.partition(name).commit(**content)
    write_overview(warehouse)


def from_markers(path):
    with patch.object(warehouse_overview, "open_runs", lambda path: None):
        return load(path)


@pytest.mark.parametrize(("code", "warnings"), [(None, 1), ("@other@0.1", 2)])
def test_the_number_of_runs_and_their_warnings_need_no_marker(tmp_path, markers_read, code, warnings):
    add(Warehouse(tmp_path), *"abc", code=code)
    expected = from_markers(tmp_path)
    markers_read.clear()
    results = analyse(tmp_path, reports=False).where({})
    assert (len(results), results.warnings, markers_read) == (3, expected.warnings, [])
    assert len(results.warnings) == warnings
    assert results.runs == expected.runs
    assert len(results.where(setting="b")) == 1


@pytest.mark.extended
def test_results_never_change_unnoticed_after_they_were_loaded(tmp_path):
    add(Warehouse(tmp_path), *"abc")
    early, late = load(tmp_path), load(tmp_path)
    add(Warehouse(tmp_path))
    assert len(early.runs) == 3
    add(Warehouse(tmp_path), "d")
    assert (len(early.runs), len(load(tmp_path))) == (3, 4)
    with pytest.raises(AnalysisError, match="has changed since it was loaded"):
        late.metrics()


@pytest.mark.extended
def test_a_warehouse_has_no_overview_during_an_update_with_few_runs_or_with_results_of_different_code(tmp_path):
    warehouse = Warehouse(tmp_path)
    add(warehouse, *"ab")
    assert warehouse_overview.open_runs(tmp_path) is None
    add(warehouse, "c")
    assert warehouse_overview.open_runs(tmp_path)
    warehouse.begin_update()  # as a killed command leaves it
    write_overview(warehouse)
    assert warehouse_overview.open_runs(tmp_path) is None
    add(warehouse, "d", code="@other@0.1")
    assert warehouse_overview.open_runs(tmp_path) is None


@pytest.fixture
def study(tmp_path_factory):
    folder = small_study.copy(tmp_path_factory)
    with chdir(folder), patch.object(engine, "run_all", small_study.run_here):
        roamcast.sweep("small.toml", "studies/small")
    return folder / "studies/small"


def rows(frame):
    return sorted(str(sorted(row.asDict().items())) for row in frame.collect())


@pytest.mark.extended
def test_queries_over_a_study_give_the_same_rows_and_errors_without_its_markers(study, spark, markers_read):
    expected = from_markers(study)
    tables = {name: rows(expected.table(name)) for name in ("runs", "study_runs", "repairs", "misordered", "bins")}
    markers_read.clear()
    results = load(study)
    assert {name: rows(results.table(name)) for name in tables} == tables
    assert (results.warnings, results.failed, markers_read) == (expected.warnings, [], [])
    for name, message in (("delivered", "kept no records"), ("frames", "has no captures")):
        with pytest.raises(AnalysisError, match=message):
            results.table(name)
    assert len(set(markers_read)) == 1

    unread = load(study)
    Warehouse(study / "tables").begin_update()
    assert rows(unread.table("repairs")) == tables["repairs"]


@pytest.mark.expensive_after(1)
@pytest.mark.extended
@pytest.mark.parametrize("is_merged", [True, False])
def test_the_tasks_share_a_folder_in_an_object_store(study, tmp_path, monkeypatch, is_merged):
    source = Warehouse(study / "tables")
    expected = source.read("repairs")
    shutil.copytree(source.root / "repairs", tmp_path / "lab/repairs")
    if not is_merged:
        shutil.rmtree(tmp_path / "lab/repairs")
        for tables in source.partitions():
            RunTables(tmp_path / "lab", tables.run_id).write("repairs", tables.read("repairs"))
    monkeypatch.setattr(filesystem, "_connect", lambda *_: fs.SubTreeFileSystem(str(tmp_path), fs.LocalFileSystem()))
    monkeypatch.setattr(parquet, "parallelism", lambda spark: 4)
    monkeypatch.setattr(parquet, "map_indices", lambda spark, count, tasks, read, schema: map(read, range(count)))
    by_task = parquet.read_folder(None, Warehouse("s3://lab"), "repairs")
    found = [row for tables in by_task for table in tables for row in table.to_pylist()]
    assert sorted(map(str, found)) == sorted(map(str, expected.to_pylist())) != []


@pytest.mark.extended
def test_only_a_large_table_turns_on_adaptive_execution_and_only_in_roamcasts_own_spark(study, spark, monkeypatch):
    (study / "tables" / OVERVIEW_FILE).unlink()
    own, foreign = spark.newSession(), spark.newSession()
    foreign.conf.set(launch.IS_TUNED, "")

    def settings(session):
        load(study, spark=session).table("outcomes")
        return {session.conf.get(key) for key in launch.FOR_LARGE_INPUTS}

    assert settings(own) == {"false"}
    monkeypatch.setattr(session, "LARGE_INPUT", 1000)
    assert (settings(own), settings(foreign)) == ({"true"}, {"false"})
