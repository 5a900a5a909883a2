"""Merging a warehouse's files changes no reader's rows, even if it is interrupted."""

from __future__ import annotations

import os
import shutil

import pandas as pd
import pyarrow as pa
import pytest

from roamcast.analysis.io import compaction
from roamcast.analysis.io.compaction import MAX_GENERATIONS, compact, updating
from roamcast.analysis.io.schema import arrow_schema
from roamcast.analysis.io.warehouse import RunTables, Warehouse, conform
from tests.analysis.support.summaries import marker

TABLES = ("uptime", "moves", "outcomes")


def add(warehouse: Warehouse, name: str, nodes=(1, 2, 3)) -> None:
    tables = warehouse.partition(name)
    tables.clear()
    for part, node in enumerate(nodes):
        intervals = pa.table({"node": [node], "up": [0.0], "down": [float(ord(name))]})
        tables.write("uptime", conform(intervals, "uptime"), part)
    tables.write("moves", pd.DataFrame())
    tables.commit(**marker(setting=name))


def rows(warehouse: Warehouse) -> dict:
    return {(run.run_id, table): run.read(table) for run in warehouse.partitions() for table in TABLES}


def files(warehouse: Warehouse, table: str = "uptime") -> set:
    return set((warehouse.root / table).rglob("*.parquet"))


@pytest.fixture
def warehouse(tmp_path, monkeypatch):
    monkeypatch.setattr(compaction, "BATCH_ROWS", 4)  # so that a run spans row groups
    warehouse = Warehouse(tmp_path / "tables")
    add(warehouse, "a")
    add(warehouse, "b")
    add(warehouse, "c", nodes=(7,))
    return warehouse


def test_each_run_keeps_its_rows_in_one_file_per_table(warehouse):
    before = rows(warehouse)
    compact(warehouse)
    assert rows(warehouse) == before
    assert [len(files(warehouse, table)) for table in TABLES] == [1, 1, 1]
    assert warehouse.partition("b").marker()["setting"] == "b"
    assert warehouse.partition("c").read("uptime", ["node", "absent"]).to_pylist() == [{"node": 7}]
    assert list(pd.read_parquet(warehouse.root / "uptime")["run_id"]) == list("aaabbbc")
    assert pd.read_parquet(warehouse.root / "moves").empty
    assert list(pd.read_parquet(warehouse.root / "outcomes")) == [*arrow_schema("outcomes").names, "run_id"]
    assert list(pd.read_parquet(warehouse.root / "runs")["setting"]) == list("abc")


def test_the_rows_of_an_unfinished_analysis_are_deleted(warehouse):
    add(warehouse, "d")
    (warehouse.root / "_commits/d.json").unlink()
    compact(warehouse)
    assert set(pd.read_parquet(warehouse.root / "uptime")["run_id"]) == set("abc")


def test_runs_of_an_earlier_schema_get_the_current_one(warehouse, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(compaction, "schema_digest", lambda: "earlier")
        patch.setattr(compaction, "arrow_schema", lambda table: arrow_schema(table).remove(2))
        patch.setattr(compaction, "conform", lambda rows, table: rows.remove_column(2))
        compact(warehouse)
    add(warehouse, "d")
    compact(warehouse)
    assert len(files(warehouse)) == 1
    assert list(pd.read_parquet(warehouse.root / "uptime")["down"].notna()) == [False] * 7 + [True] * 3


def test_the_last_of_two_writers_compacts(warehouse):
    with updating(warehouse):
        with updating(warehouse):
            add(warehouse, "d")
        assert not list(warehouse.root.glob("uptime/merged-*"))
    assert len(files(warehouse)) == 1


def test_new_runs_leave_earlier_files_alone_until_there_are_too_many(warehouse):
    compact(warehouse)
    for name in "defg"[: MAX_GENERATIONS - 1]:
        earlier = files(warehouse)
        add(warehouse, name)
        compact(warehouse)
        compact(warehouse)
        assert files(warehouse) > earlier
    assert len(files(warehouse)) == MAX_GENERATIONS
    add(warehouse, "z")
    before = rows(warehouse)
    compact(warehouse)
    assert (len(files(warehouse)), rows(warehouse)) == (1, before)


def test_a_repeated_run_replaces_its_merged_rows(warehouse):
    compact(warehouse)
    add(warehouse, "a", nodes=(9,))
    assert warehouse.read("uptime")["node"].to_pylist() == [9, 1, 2, 3, 7]
    compact(warehouse)
    assert list(pd.read_parquet(warehouse.root / "uptime")["node"]) == [9, 1, 2, 3, 7]


def test_a_deleted_table_is_empty(warehouse):
    compact(warehouse)
    shutil.rmtree(warehouse.root / "uptime")
    assert len(warehouse.read("uptime")) == 0


@pytest.mark.extended
def test_a_kill_at_any_step_loses_nothing(warehouse, tmp_path, monkeypatch):
    compact(warehouse)
    add(warehouse, "a", nodes=(9,))
    add(warehouse, "d")
    expected = rows(warehouse)
    states = []

    def copy_before(function):
        def step(*arguments, **options):
            states.append(Warehouse(shutil.copytree(warehouse.root, tmp_path / str(len(states)))))
            return function(*arguments, **options)

        return step

    with monkeypatch.context() as patch:
        for name in ("fsync", "replace", "unlink", "rmdir"):
            patch.setattr(os, name, copy_before(getattr(os, name)))
        compact(warehouse)
    assert len(states) > 20
    for state in states:
        assert rows(state) == expected
        compact(state)
        assert rows(state) == expected
        assert len(pd.read_parquet(state.root / "uptime")) == 8
        assert not list(state.root.glob("*/run_id=*"))


def test_a_full_disk_leaves_no_partial_file(warehouse, monkeypatch):
    def fail(descriptor):
        raise OSError("no space left")

    before = files(warehouse, ".")
    monkeypatch.setattr(os, "fsync", fail)
    with pytest.raises(OSError, match="no space"):
        compact(warehouse)
    assert files(warehouse, ".") == before


@pytest.mark.expensive
def test_spark_reads_only_the_current_rows_of_the_selected_runs(warehouse, spark):
    from roamcast.analysis.spark.parquet import read_parquet

    compact(warehouse)
    add(warehouse, "a", nodes=(9,))
    selected = [RunTables(warehouse.root, name) for name in "ac"]
    found = read_parquet(spark, selected, "uptime", arrow_schema("uptime")).collect()
    assert sorted((row.run_id, row.node) for row in found) == [("a", 9), ("c", 7)]
    assert read_parquet(spark, warehouse.partitions(), "moves", arrow_schema("moves")).count() == 0
