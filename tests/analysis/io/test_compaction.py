"""Merging a warehouse's files changes no reader's rows, even if it is interrupted."""

import os
import shutil
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor, wait

import pandas as pd
import pyarrow as pa
import pytest

from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.io import compaction, locks, unfinished
from roamcast.analysis.io.compaction import MAX_GENERATIONS, compact, updating
from roamcast.analysis.io.schema import arrow_schema
from roamcast.analysis.io.warehouse import RunTables, Warehouse, conform
from tests.analysis.support.summaries import marker

TABLES = ("uptime", "misordered", "outcomes")


def add(warehouse: Warehouse, name: str, nodes=(1, 2, 3)) -> None:
    tables = warehouse.partition(name)
    tables.clear()
    for part, node in enumerate(nodes):
        intervals = pa.table({"node": [node], "up": [0.0], "down": [float(ord(name))]})
        tables.write("uptime", conform(intervals, arrow_schema("uptime")), part)
    tables.write("misordered", pd.DataFrame())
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
    assert pd.read_parquet(warehouse.root / "misordered").empty
    assert list(pd.read_parquet(warehouse.root / "outcomes")) == [*arrow_schema("outcomes").names, "run_id"]
    assert list(pd.read_parquet(warehouse.root / "runs")["setting"]) == list("abc")


def test_the_rows_of_an_unfinished_analysis_are_deleted(warehouse):
    add(warehouse, "d")
    (warehouse.root / "_commits/d.json").unlink()
    compact(warehouse)
    assert set(pd.read_parquet(warehouse.root / "uptime")["run_id"]) == set("abc")


def test_runs_of_an_earlier_schema_get_the_current_one(warehouse, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(compaction, "common_schema", lambda runs, table: arrow_schema(table).remove(3))
        compact(warehouse)
    add(warehouse, "d")
    compact(warehouse)
    assert len(files(warehouse)) == 1
    assert list(pd.read_parquet(warehouse.root / "uptime")["down"].notna()) == [False] * 7 + [True] * 3


def test_a_second_writer_waits_for_the_first(warehouse, caplog):
    def second():
        with updating(warehouse):
            add(warehouse, "e")

    caplog.set_level("INFO", "roamcast.progress")
    with ThreadPoolExecutor() as pool:
        with updating(warehouse):
            waiting = pool.submit(second)
            while "waiting for another command" not in caplog.text:
                assert not wait([waiting], 0.01).done
            add(warehouse, "d")
            assert warehouse.run_ids() == list("abcd")
        waiting.result()
    assert Counter(pd.read_parquet(warehouse.root / "uptime")["run_id"]) == Counter(a=3, b=3, c=1, d=3, e=3)


def test_a_compaction_waits_for_a_worker_that_outlasts_its_command(warehouse):
    has_begun = threading.Event()

    def worker():
        with locks.as_worker(warehouse.root):
            has_begun.set()
            time.sleep(0.3)
            warehouse.partition("late").write("uptime", warehouse.partition("a").read("uptime"))

    with ThreadPoolExecutor() as pool, pytest.raises(KeyboardInterrupt), updating(warehouse):
        pool.submit(worker)
        has_begun.wait()
        raise KeyboardInterrupt
    assert set(pd.read_parquet(warehouse.root / "uptime")["run_id"]) == set("abc")


def test_ctrl_c_during_the_merge_leaves_readable_tables(warehouse, monkeypatch):
    commit = RunTables.commit

    def interrupted_commit(tables, **entries):
        commit(tables, **entries)
        monkeypatch.setattr(RunTables, "commit", commit)
        raise KeyboardInterrupt

    monkeypatch.setattr(RunTables, "commit", interrupted_commit)
    with pytest.raises(KeyboardInterrupt), updating(warehouse):
        pass
    assert list(pd.read_parquet(warehouse.root / "uptime")["run_id"]) == list("aaabbbc")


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


def plain_counts(warehouse: Warehouse, table: str) -> Counter | None:
    """Return the rows of each run that pandas finds, or None if it fails on the mark of an unfinished update."""
    try:
        return Counter(pd.read_parquet(warehouse.root / table)["run_id"])
    except pa.ArrowException:
        assert list((warehouse.root / table).rglob(unfinished.FILE))
        return None


@pytest.mark.extended
def test_a_kill_at_any_step_loses_nothing_and_gives_no_wrong_count(warehouse, tmp_path, monkeypatch):
    compact(warehouse)
    states = []
    seen = set()
    one_at_a_time = threading.RLock()

    def copy_before(function):
        def step(*arguments, **options):
            watched = [path for name in ("uptime", "runs", "_commits") for path in (warehouse.root / name).rglob("*")]
            if (state := frozenset((path, path.stat().st_size) for path in watched)) not in seen:
                seen.add(state)
                ignored = shutil.ignore_patterns("records")
                states.append(Warehouse(shutil.copytree(warehouse.root, tmp_path / str(len(states)), ignore=ignored)))
            return function(*arguments, **options)

        def step_alone(*arguments, **options):  # the marks are set by several threads
            with one_at_a_time:
                return step(*arguments, **options)

        return step_alone

    with monkeypatch.context() as patch:
        for name in ("fsync", "replace", "unlink", "rmdir"):
            patch.setattr(os, name, copy_before(getattr(os, name)))
        with updating(warehouse):
            add(warehouse, "a", nodes=(9,))
            add(warehouse, "d")
    assert len(states) > 20
    for state in states:
        committed = rows(state)
        assert set("bc") <= set(state.run_ids())
        uptime = Counter({name: len(committed[name, "uptime"]) for name in state.run_ids()})
        assert uptime <= Counter(a=3, b=3, c=1, d=3)
        assert plain_counts(state, "uptime") in (None, uptime)
        assert plain_counts(state, "runs") in (None, Counter(state.run_ids()))
        with updating(state):
            pass
        assert rows(state) == committed
        assert (plain_counts(state, "uptime"), plain_counts(state, "runs")) == (uptime, Counter(state.run_ids()))
        assert not list(state.root.glob("*/run_id=*"))


def test_a_full_disk_leaves_no_partial_file_and_no_readable_table(warehouse, monkeypatch):
    def fail(descriptor):
        raise OSError("no space left")

    with pytest.raises(OSError, match="no space"), updating(warehouse):
        before = files(warehouse, ".")
        monkeypatch.setattr(os, "fsync", fail)
    assert files(warehouse, ".") == before
    assert [plain_counts(warehouse, table) for table in ("uptime", "runs")] == [None, None]


@pytest.mark.expensive
def test_plain_spark_refuses_an_unfinished_table_even_with_its_own_schema(warehouse, spark):
    compact(warehouse)
    with updating(warehouse):
        add(warehouse, "d")
        for reader in (spark.read, spark.read.schema("node long")):
            with pytest.raises(Exception, match="UNFINISHED"):
                reader.parquet(str(warehouse.root / "uptime")).count()


@pytest.mark.expensive
def test_spark_reads_only_the_current_rows_of_the_selected_runs(warehouse, spark):
    from roamcast.analysis.spark.parquet import read_parquet

    compact(warehouse)
    add(warehouse, "a", nodes=(9,))
    selected = [RunTables(warehouse.root, name) for name in "ac"]
    found = read_parquet(spark, selected, "uptime", arrow_schema("uptime")).collect()
    assert sorted((row.run_id, row.node) for row in found) == [("a", 9), ("c", 7)]
    assert read_parquet(spark, warehouse.partitions(), "misordered", arrow_schema("misordered")).count() == 0


def test_a_warehouse_of_an_earlier_format_is_left_as_it_is(tmp_path):
    (tmp_path / "_format").write_text("18\n")
    with pytest.raises(AnalysisError, match="has version 18 .* left as it is"), updating(Warehouse(tmp_path)):
        pytest.fail("it may be changed")
    assert [path.read_text() for path in tmp_path.iterdir()] == ["18\n"]
