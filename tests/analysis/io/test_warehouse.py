"""The warehouse: visibility, run ids, change detection and schemas across runs."""

import os
import shutil

import pandas as pd
import pytest

from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.io import replacement, warehouse
from roamcast.analysis.io.run import read
from roamcast.analysis.io.schema import arrow_schema
from roamcast.analysis.io.warehouse import Warehouse, input_fingerprint, run_id, run_tables
from roamcast.migrations import tables as migrations
from roamcast.migrations.formats import NewerFormatError
from tests.analysis.support.in_memory import record_table
from tests.analysis.support.ingest import tiny_run

UPTIME = pd.DataFrame({"node": [3], "cause": [None], "up": [0.0], "down": [9.0], "in_window": [True]})


def commit_empty(path):
    run = read(path)
    tables = run_tables(run)
    with replacement.drafting(tables) as draft:
        draft.write("outcomes", pd.DataFrame())
        replacement.commit(run, tables, replacement.Outputs({"inputs": input_fingerprint(run), "summary": {}}, None))
    return tables


def test_only_committed_runs_are_visible(tmp_path):
    store = Warehouse(tmp_path)
    for name in "abc":
        store.partition(name).write("uptime", UPTIME)
    for name in "ab":
        store.partition(name).commit()
    store.partition("a").clear()
    assert store.read("uptime").to_pylist() == [{"run_id": "b", **UPTIME.to_dict("records")[0]}]


def test_pandas_reads_a_table_folder_directly(tmp_path):
    for name in "ab":
        Warehouse(tmp_path).partition(name).write("uptime", UPTIME)
    assert list(pd.read_parquet(tmp_path / "uptime")["run_id"]) == ["a", "b"]


@pytest.mark.parametrize("table", ["misordered", "delivered"])
def test_an_absent_table_is_empty_with_its_schema(tmp_path, table):
    assert Warehouse(tmp_path).read(table).drop_columns("run_id") == arrow_schema(table).empty_table()


def test_a_run_id_depends_on_content_and_not_on_location(tmp_path):
    first, second = (tiny_run(tmp_path / str(seed) / "my run", seed) for seed in (1, 2))
    copy = shutil.copytree(first, tmp_path / "copy" / "my run")
    assert run_id(read(copy)) == run_id(read(first)) != run_id(read(second))
    assert run_id(read(first)).startswith("my_run-")


def test_a_renamed_run_keeps_its_tables(tmp_path):
    commit_empty(tiny_run(tmp_path / "old"))
    run = read((tmp_path / "old").rename(tmp_path / "new"))
    assert run_tables(run).is_current(run)


@pytest.mark.parametrize(
    ("name", "old", "new"),
    [("nodes/1.jsonl", "10.1", "10.25"), ("scenario.toml", "= 5.0", "= 4.0"), ("manifest.json", "complete", "failed")],
)
def test_a_changed_input_is_detected_and_its_tables_are_replaced(tmp_path, name, old, new):
    path = tiny_run(tmp_path / "run")
    tables = commit_empty(path)
    assert tables.is_current(read(path))
    (path / name).write_text((path / name).read_text().replace(old, new))
    assert not tables.is_current(read(path))
    assert [commit_empty(path)] == Warehouse(path / "tables").partitions()


@pytest.mark.parametrize("change", ["schema", "plugin", "source"])
def test_changed_analysis_code_makes_tables_stale(tmp_path, monkeypatch, change):
    monkeypatch.setattr(warehouse.plugins, "discover", lambda group: ["plugin"])
    monkeypatch.setattr(warehouse.plugins, "source_digest", str.lower)
    path = tiny_run(tmp_path / "run")
    tables = commit_empty(path)
    if change == "schema":
        later = migrations.TABLES._replace(version=migrations.TABLES.version + 1)
        monkeypatch.setattr(migrations, "TABLES", later)
    elif change == "plugin":
        monkeypatch.setattr(warehouse.plugins, "source_digest", str.upper)
    else:
        monkeypatch.setattr(warehouse.analyser, "source_digest", lambda sources: "edited")
    assert not tables.is_current(read(path))
    assert tables.is_outdated(read(path))


def test_a_studys_run_keeps_its_id_and_only_its_own_study_writes_into_its_folder(tmp_path):
    run = read(tiny_run(tmp_path / "grid/runs/s1"))
    study, separate = Warehouse(tmp_path / "grid/tables"), Warehouse(tmp_path / "all")
    assert study.partition_of(run).run_id == run_id(run)
    (tmp_path / "grid/study").touch()
    assert warehouse.find_tables(run) == run_tables(run)
    study.partition("s1").commit()
    assert warehouse.find_tables(run) == study.partition_of(run) == study.partition("s1")
    separate.partition("s1").commit(path="/another/runs/s1")
    assert separate.partition_of(run).run_id == run_id(run)
    separate.partition("s1-changed").commit(path=str(run.path))
    assert [store.partition_of(run).report_path(run) for store in (study, separate)] == [
        run.path / "report.html",
        tmp_path / "all/reports/s1-changed.html",
    ]
    own = commit_empty(run.path)
    assert warehouse.find_tables(run) == own


@pytest.mark.parametrize("name", ["captures/0.pcap", "control/0.pcap", "trace.movements.gz"])
def test_a_new_file_time_asks_for_an_analysis_but_only_other_content_outdates_the_results(tmp_path, name):
    run = read(tiny_run(tmp_path / "run"))
    file = run.path / name
    file.parent.mkdir(exist_ok=True)
    file.write_text("first")
    tables = commit_empty(run.path)
    os.utime(file, (1, 1))
    assert (tables.is_current(run), tables.is_outdated(run)) == (False, False)
    file.write_text("second")
    assert tables.is_outdated(run)


def test_tables_without_their_outcomes_are_not_current(tmp_path):
    tables = commit_empty(tiny_run(tmp_path / "run"))
    shutil.rmtree(tables.root / "outcomes")
    assert not tables.is_current(read(tmp_path / "run"))


def test_a_warehouse_has_its_stated_version_or_else_that_of_its_earliest_run(tmp_path):
    store = Warehouse(tmp_path)
    assert store.version() == migrations.TABLES.version
    for name, version in (("a", 18), ("b", 13), ("c", 16)):
        store.partition(name).commit(schema_version=version)
    assert store.version() == 13
    (tmp_path / "_format").write_text("16\n")
    assert store.version() == 16
    for text, error in ((str(migrations.TABLES.version + 1), NewerFormatError), ("new", AnalysisError)):
        (tmp_path / "_format").write_text(text)
        with pytest.raises(error):
            store.version()


def test_a_run_can_lose_its_records_alone_and_its_files_are_read_in_the_order_of_their_numbers(tmp_path):
    store = Warehouse(tmp_path)
    for name in "ab":
        tables = store.partition(name)
        tables.write("delivered", record_table("delivered", {"t": 1.0}))
        for part in (10, 2):
            tables.write("uptime", UPTIME.assign(node=part), part)
        tables.staging.mkdir(parents=True)
        tables.commit()
        assert not tables.staging.exists()
    store.partition("a").drop_records()
    assert store.read("delivered", ["t"]).to_pylist() == [{"run_id": "b", "t": 1}]
    assert store.read("uptime", ["node"]).to_pydict() == {"run_id": list("aabb"), "node": [2, 10, 2, 10]}
