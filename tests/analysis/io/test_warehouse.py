"""The warehouse: visibility, run ids, change detection and schemas across runs."""

from __future__ import annotations

import shutil

import pandas as pd
import pytest

from roamcast.analysis.io import warehouse
from roamcast.analysis.io.run import read
from roamcast.analysis.io.schema import arrow_schema
from roamcast.analysis.io.warehouse import Warehouse, begin_analysis, run_id, run_tables
from roamcast.migrations import tables as migrations
from tests.analysis.support.ingest import tiny_run

UPTIME = pd.DataFrame({"node": [3], "up": [0.0], "down": [9.0], "in_window": [True]})


def commit_empty(path):
    run = read(path)
    tables = run_tables(run)
    inputs = begin_analysis(run, tables)
    tables.write("outcomes", pd.DataFrame())
    tables.commit(inputs=inputs)
    return tables


def test_only_committed_runs_are_visible(tmp_path):
    store = Warehouse(tmp_path)
    for name in "abc":
        store.partition(name).write("uptime", UPTIME)
    for name in "ab":
        store.partition(name).commit()
    store.partition("a").clear()
    assert store.read("uptime").to_pylist() == [{"run_id": "b", "node": 3, "up": 0.0, "down": 9.0, "in_window": True}]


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


@pytest.mark.parametrize("change", ["schema", "plugin"])
def test_changed_analysis_code_makes_tables_stale(tmp_path, monkeypatch, change):
    monkeypatch.setattr(warehouse.plugins, "discover", lambda group: ["plugin"])
    monkeypatch.setattr(warehouse.plugins, "source_digest", str.lower)
    path = tiny_run(tmp_path / "run")
    tables = commit_empty(path)
    if change == "schema":
        later = migrations.TABLES._replace(version=migrations.TABLES.version + 1)
        monkeypatch.setattr(migrations, "TABLES", later)
    else:
        monkeypatch.setattr(warehouse.plugins, "source_digest", str.upper)
    assert not tables.is_current(read(path))
