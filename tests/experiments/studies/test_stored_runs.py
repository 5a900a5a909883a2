"""What a study stores: one source of results, runs that no sweep rewrites, and no wrong count when it is cut short."""

import shutil
from types import SimpleNamespace

import pandas as pd
import pytest

import roamcast
from roamcast.analysis.io import catalog
from roamcast.analysis.io.run import read
from roamcast.analysis.io.schema import RUN_TABLES, TABLES
from roamcast.analysis.io.warehouse import Warehouse, find_tables
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.quality.run_files import changed_files
from roamcast.analysis.sequences.attribution import types_of
from roamcast.emulation import runner
from roamcast.emulation.capture.control import ROUTINE_TYPES
from roamcast.experiments.studies import backends
from roamcast.experiments.studies.stored_runs import StoredRuns
from tests.support.inputs.study import STUDY, sweep_in_turn, write_study

MOVING = """
run = { duration = 50, warm_up = 5 }
hosts.count = 10
mobility = { area = [250, 250], speed = [8, 15], pause = 0 }
radio.range = 110
workload = { kinds = 2, publish_interval = 2, roam = [8, 9] }
node.strategy = "subscription"
"""
ONE_RUN = STUDY.replace('"1-2"', '"1"').replace(', "strawman"', "")


def own_rows(tables):
    return {name: tables.read(name).to_pylist() for name in TABLES if name not in RUN_TABLES}


@pytest.mark.extended
def test_a_kept_run_is_as_it_was_recorded_and_gives_the_tables_of_its_study_again(tmp_path, monkeypatch):
    recorded = {}
    record = runner.run

    def record_and_remember(scenario, path, **options):
        record(scenario, path, **options)
        recorded.update((file, file.read_bytes()) for file in path.rglob("*") if file.is_file())

    monkeypatch.setattr(runner, "run", record_and_remember)
    write_study(tmp_path, ONE_RUN, MOVING)
    sweep_in_turn(tmp_path / "mine.toml", tmp_path / "out", keep="records")
    [directory] = (tmp_path / "out/runs").iterdir()
    assert recorded == {file: file.read_bytes() for file in recorded} != {}
    assert not changed_files(read(directory))
    [swept] = Warehouse(tmp_path / "out/tables").partitions()
    assert find_tables(read(directory)) == swept
    again = analyse_run(shutil.copytree(directory, tmp_path / "copy")).tables
    assert own_rows(again) == own_rows(swept)
    assert again.marker()["summary"] == swept.marker()["summary"]
    for name in ("repairs", "handoffs"):
        assert min(swept.read(name)["control_messages"].to_pylist()) > 0

    sweep_in_turn(tmp_path / "mine.toml", tmp_path / "captured", keep="captures")
    [captured] = Warehouse(tmp_path / "captured/tables").partitions()
    assert own_rows(captured) == own_rows(swept)


@pytest.mark.parametrize("is_client", [False, True])
def test_the_control_messages_include_all_that_the_analysis_attributes(is_client):
    assert types_of(SimpleNamespace(is_client=is_client)).isdisjoint(ROUTINE_TYPES)


@pytest.mark.extended
def test_the_table_of_runs_is_derived_again_from_the_markers(tmp_path):
    write_study(tmp_path, ONE_RUN)
    out = tmp_path / "out"
    sweep_in_turn(tmp_path / "mine.toml", out)
    derived = {path: path.read_bytes() for path in (out / "runs.parquet", out / "runs.csv", *out.glob("tables/runs/*"))}
    for path in derived:
        path.unlink()
    assert sweep_in_turn(tmp_path / "mine.toml", out).done == 0
    assert derived == {path: path.read_bytes() for path in derived}


@pytest.mark.extended
def test_an_extension_that_is_cut_short_has_its_finished_runs_or_no_table(tmp_path):
    out = tmp_path / "out"
    write_study(tmp_path, ONE_RUN)
    sweep_in_turn(tmp_path / "mine.toml", out)
    write_study(tmp_path, ONE_RUN.replace('"1"', '"1-3"'))

    def interrupt(done, *_):
        if done:
            shutil.copytree(out, tmp_path / "killed")
            raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        sweep_in_turn(tmp_path / "mine.toml", out, progress=interrupt)
    assert list(pd.read_csv(out / "runs.csv")["seed"]) == list(pd.read_parquet(out / "tables/runs")["seed"]) == [1, 2]
    assert not list((tmp_path / "killed").glob("runs.*"))
    with pytest.raises(ValueError, match="UNFINISHED"):
        pd.read_parquet(tmp_path / "killed/tables/outcomes")
    assert len(roamcast.load(tmp_path).metrics()) == 4
    for folder in (out, tmp_path / "killed"):
        results = roamcast.load(folder)
        assert [run.seed for run in results.runs] == [1, 2]
        assert "the sweep is not complete" in str(results)
        assert sweep_in_turn(tmp_path / "mine.toml", folder).done == 1
        assert "the sweep is not complete" not in str(roamcast.load(folder))
        assert pd.read_parquet(folder / "tables/outcomes")["run_id"].nunique() == 3


@pytest.mark.extended
def test_a_run_that_is_committed_just_before_ctrl_c_is_in_the_table(tmp_path, monkeypatch):
    def store_and_interrupt(*arguments, **entries):
        store(*arguments, **entries)
        raise KeyboardInterrupt

    store = StoredRuns.store
    monkeypatch.setattr(StoredRuns, "store", store_and_interrupt)
    write_study(tmp_path)
    with pytest.raises(KeyboardInterrupt):
        sweep_in_turn(tmp_path / "mine.toml", tmp_path / "out")
    assert len(pd.read_csv(tmp_path / "out/runs.csv")) == 1
    assert "it lacks 3 of its runs" in str(roamcast.load(tmp_path / "out"))


@pytest.mark.extended
@pytest.mark.expensive_after(1)
@pytest.mark.parametrize(("outcome", "is_valid"), [("complete", True), ("running", False), ("disk_full", False)])
def test_a_run_that_did_not_end_cleanly_is_not_valid(tmp_path, outcome, is_valid):
    directory = runner.run(write_study(tmp_path).settings[0].scenario, tmp_path / "run")
    manifest = directory / "manifest.json"
    manifest.write_text(manifest.read_text().replace('"complete"', f'"{outcome}"'))
    tables = analyse_run(directory).tables
    [row] = pd.read_parquet(tables.root / "runs").to_dict("records")
    assert (row["valid"], row["outcome"]) == (is_valid, outcome.replace("running", "killed"))
    assert catalog.read_run(tables).metrics["expected"] > 0


def test_only_a_run_with_devices_depends_on_the_code_for_them():
    hosts = {"count": 2, "1": {"position": [0, 0]}}
    assert "extensions" not in backends.analysing_backend({"hosts": hosts}).packages
    assert "extensions" in backends.analysing_backend({"hosts": hosts | {"0": {"ssh": "pi"}}}).packages
