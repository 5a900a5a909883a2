"""The rule: at every point of an analysis, a reader finds either all the earlier results or all the new ones."""

import io
import itertools
import json
import os
import shutil
import threading
from contextlib import contextmanager, nullcontext, suppress

import pandas as pd
import pyarrow as pa
import pytest

from roamcast.analysis.io import compaction, replacement, unfinished
from roamcast.analysis.io.run import read
from roamcast.analysis.io.warehouse import Warehouse, analysing, input_fingerprint, run_tables
from roamcast.analysis.pipeline.driver import analyse_run
from tests.analysis.support.in_memory import record_table
from tests.analysis.support.ingest import tiny_run
from tests.analysis.support.summaries import marker

# The numbers in each table's files. A table and a file go, and a table comes.
VERSIONS = {
    "earlier": {"outcomes": [1, 2], "delivered": [3], "published": []},
    "new": {"outcomes": [4], "delivered": [], "published": [5, 6]},
}


def analyse(run, tables, version):
    with replacement.drafting(tables) as draft:
        for table, numbers in VERSIONS[version].items():
            for part, number in enumerate(numbers):
                draft.write(table, numbered(table, number), part)
        content = marker(inputs=input_fingerprint(run), setting=version)
        content["summary"]["title"] = version
        replacement.commit(run, tables, replacement.Outputs(content, version))


def numbered(table, number):
    if table == "outcomes":
        return pa.table({"node": [number]})
    return record_table(table, {"t": 1.0, "node": number})


def version_in(tables):
    """Return the version that a reader finds, which must be whole."""
    version = tables.marker()["setting"]
    assert {table: tables.read(table, ["node"])["node"].to_pylist() for table in VERSIONS[version]} == VERSIONS[version]
    return version


@contextmanager
def before_each_change(action):
    """Call `action` before each call that changes a file or a folder, except for its own calls."""
    one_at_a_time = threading.RLock()  # the marks are set by several threads
    is_acting = False

    def watched(function):
        def change(*arguments, **options):
            nonlocal is_acting
            with one_at_a_time:
                is_reading = function is open and "w" not in str(arguments[1:2])
                if not is_acting and not is_reading:
                    is_acting = True
                    try:
                        action()
                    finally:
                        is_acting = False
                return function(*arguments, **options)

        return change

    with pytest.MonkeyPatch.context() as patch:
        for name in ("mkdir", "rename", "replace", "unlink", "rmdir"):
            patch.setattr(os, name, watched(getattr(os, name)))
        patch.setattr(io, "open", watched(open))
        yield


@pytest.fixture
def run(tmp_path):
    return read(tiny_run(tmp_path / "run"))


@pytest.mark.extended
def test_a_kill_at_any_point_leaves_one_version_which_the_next_analysis_replaces(run, tmp_path):
    tables = run_tables(run)
    analyse(run, tables, "earlier")
    copies = []
    with before_each_change(lambda: copies.append(shutil.copytree(run.path, tmp_path / str(len(copies)) / "run"))):
        analyse(run, tables, "new")

    found = []
    for copy in map(read, copies):
        left = run_tables(copy)
        found.append(version := version_in(left))
        outputs = {
            (copy.path / "report.html").read_text(),
            json.loads((copy.path / "summary.json").read_text())["title"],
        }
        assert outputs <= {"earlier", version}
        if left.is_current(copy):  # otherwise the next command analyses the run
            assert outputs == {version}
        if not list((left.root / "outcomes").rglob(unfinished.FILE)):
            allowed = [VERSIONS[name]["outcomes"] for name in ("earlier", version)]
            assert list(pd.read_parquet(left.root / "outcomes")["node"]) in allowed

        with pytest.raises(KeyboardInterrupt), replacement.drafting(left) as draft:
            draft.write("outcomes", numbered("outcomes", 9))
            assert version_in(left) == version
            raise KeyboardInterrupt
        assert version_in(left) == version
        analyse(copy, left, "earlier")
        assert list(pd.read_parquet(left.root / "outcomes")["node"]) == [1, 2]
        assert not left.staging.exists()
    assert [version for version, _ in itertools.groupby(found)] == ["earlier", "new"]


@pytest.mark.extended
@pytest.mark.parametrize("error", [KeyboardInterrupt, pytest.param(OSError, marks=pytest.mark.extended)])
def test_ctrl_c_or_a_full_disk_at_any_point_leaves_one_version(run, tmp_path, error):
    tables = Warehouse(tmp_path / "all").partition("a")
    found = []
    for point in itertools.count():
        analyse(run, tables, "earlier")
        changes = itertools.count()

        def interrupt():
            if next(changes) == point:  # noqa: B023
                raise error

        with suppress(error), before_each_change(interrupt):
            analyse(run, tables, "new")
        found.append(version_in(tables))
        if next(changes) <= point:
            break
    assert (found[0], found[-1]) == ("earlier", "new")


@pytest.mark.extended
def test_the_next_update_of_a_warehouse_merges_the_version_that_a_kill_has_left(run, tmp_path):
    warehouse = Warehouse(tmp_path / "all")
    with compaction.updating(warehouse):
        analyse(run, warehouse.partition("a"), "earlier")
    copies = {}  # the first with each marker

    def copy():
        content = json.dumps(warehouse.partition("a").marker())
        if content not in copies and warehouse.partition("a").draft.files("published"):
            copies[content] = shutil.copytree(warehouse.root, tmp_path / str(len(copies)))

    with before_each_change(copy):
        analyse(run, warehouse.partition("a"), "new")
    for left, version in zip(map(Warehouse, copies.values()), VERSIONS, strict=True):
        assert version_in(left.partition("a")) == version
        with compaction.updating(left):
            pass
        assert list(pd.read_parquet(left.root / "outcomes")["node"]) == VERSIONS[version]["outcomes"]
        assert not left.partition("a").staging.exists()


@pytest.mark.expensive
@pytest.mark.parametrize("is_own", [True, False])
def test_a_real_analysis_shows_the_earlier_results_until_it_shows_the_new_ones(run, tmp_path, is_own):
    tables = run_tables(run) if is_own else Warehouse(tmp_path / "all").partition("a")
    names = analyse_run(run, tables, report=True).tables.stored_tables()

    def state():
        files = [[path.read_bytes() for path in tables.sources(table)] for table in names]
        assert tables.report_path(run).stat().st_size
        assert (run.path / "summary.json").exists() == is_own
        return tables.marker()["summary"]["numbers"]["ratio"], files

    earlier = state()
    log = run.path / "nodes/1.jsonl"
    log.write_text(log.read_text().replace("10.1", "19.1"))  # too late
    states = []
    with before_each_change(lambda: states.append(state())), analysing(run) if is_own else nullcontext():
        analyse_run(run, tables, report=True)
    assert [one for one, _ in itertools.groupby(states)] == [earlier, state()]
    assert (earlier[0], state()[0]) == (0.5, 0.0)


def test_a_report_goes_only_with_its_results_and_a_failed_first_analysis_leaves_nothing(run):
    tables = run_tables(run)
    with pytest.raises(ValueError, match="damaged"), analysing(run), replacement.drafting(tables) as draft:
        draft.write("outcomes", numbered("outcomes", 1))
        raise ValueError("damaged")
    assert not run.tables.exists()
    analyse(run, tables, "earlier")
    with replacement.drafting(tables):
        replacement.commit(run, tables, replacement.Outputs(marker(inputs=""), None))
    assert not (run.path / "report.html").exists()
