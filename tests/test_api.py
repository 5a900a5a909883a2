"""The Python API and the commands on top of it, with real simulations."""

import shutil
import tomllib

import numpy as np
import pandas as pd
import pytest

import roamcast
from roamcast.experiments.studies import engine
from tests.analysis.support.small_study import run_here
from tests.support.command import here
from tests.support.inputs.study import BASE

CHURN = {"uptime": 10, "downtime": 2}


@pytest.fixture(scope="module")
def calm():
    return roamcast.Scenario(**tomllib.loads(BASE))


def test_a_scenario_is_immutable_and_replace_recomputes_its_defaults():
    park = roamcast.Scenario("park-churn", {"mobility.speed": (1, 3)}, churn={"uptime": np.float64(5)})
    longer = park.replace(run={"duration": 500})
    assert (longer.churn.uptime, longer.churn.downtime, longer.mobility.speed) == (5, 10, (1, 3))
    assert longer.run.window[1] == 495 > park.run.duration
    assert repr(longer) == "<Scenario park-churn: 20 hosts, 500 s>"
    with pytest.raises(roamcast.ScenarioError, match='did you mean "reconcile"'):
        park.replace({"node.reconcil": "path"})


def test_paths_are_relative_to_their_file_or_the_current_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "two.movements").write_text("0 0 0 300 9 9\n0 1 1 300 5 5\n")
    shipped = roamcast.Scenario("split-and-merge").replace({"run.seed": 2})
    assert shipped.hosts.count == 10
    assert roamcast.Scenario("park-12", mobility={"trace": "two.movements"}, hosts={"count": 2}).hosts.count == 2


@pytest.mark.extended
def test_a_family_of_files_waits_for_the_grid(calm, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for group in (1, 2):
        (tmp_path / f"down-{group}-7.csv").write_text(f"node,down,up\n{group},5,6\n")
    family = calm.replace(churn={"trace": "down-{group}-{seed}.csv"}).replace({"node.reconcile": "path"})
    assert "family of files" in repr(family)
    with pytest.raises(roamcast.ScenarioError, match="{group}, which has no value"):
        roamcast.record(family)
    with pytest.raises(roamcast.ScenarioError, match="no file down-3-7.csv"):
        roamcast.sweep(family, grid={"group": [1, 2, 3]}, seeds=[7])
    by_seed = family.replace(churn={"trace": "down-2-{seed}.csv"})  # the default seed has no file
    assert by_seed.replace({"run.seed": 7}).churn.trace.endswith("down-2-7.csv")

    monkeypatch.setattr(engine, "run_all", run_here)
    runs = roamcast.sweep(family, grid={"group": [1, 2]}, seeds=[7]).metrics()
    assert list(runs["setting"]) == ["group=1", "group=2"]
    assert list(runs["churn_trace"]) == ["down-1-7.csv", "down-2-7.csv"]


def test_commands_in_a_scenario_need_consent(calm, tmp_path):
    with pytest.raises(roamcast.ScenarioError, match="allow_commands"):
        roamcast.run(calm.replace({"run.world": "netns", "hosts.command": ["true"]}), tmp_path / "run")
    assert not list(tmp_path.iterdir())


@pytest.mark.expensive
def test_runs_of_several_settings_share_a_warehouse(calm, tmp_path, spark):
    seeds = roamcast.run(calm, tmp_path / "runs/calm", seeds=range(1, 3))
    churn = roamcast.run(calm.replace(churn=CHURN), tmp_path / "runs/churn/s1")
    assert churn.runs[0].report.is_file()
    assert churn.summary()["host_churn"] > 0 == seeds.summary()["host_churn"]
    damaged = shutil.copytree(tmp_path / "runs/churn/s1", tmp_path / "runs/churn/damaged")
    (damaged / "scenario.toml").write_text("[run")

    result = here("analyse", "runs/*", "--warehouse", "all", "--no-reports", "--out", "means.csv", cwd=tmp_path)
    assert result.returncode == 1
    assert "failed: runs/churn/damaged" in result.stderr
    assert "3 runs in 2 settings" in result.stdout
    assert set(pd.read_csv(tmp_path / "means.csv").setting) == {"no churn", "uptime=10"}
    assert "\nuptime=10 " in here("compare", seeds.runs[0].path, "runs/churn/s1", cwd=tmp_path).stdout

    shutil.rmtree(tmp_path / "runs")
    results = roamcast.load(tmp_path / "all")
    assert results.where(uptime=None).summary()["ratio"] == seeds.summary()["ratio"]
    assert list(results.metrics().churn_uptime.dropna()) == [10]
    assert len(results.to_pandas("outcomes", "run_id")) == results.table("outcomes").count() > 0
    assert "no churn" in results._repr_html_()
    assert "<pre" in results.compare()._repr_html_()


@pytest.mark.expensive
def test_a_sweep_keeps_tables_and_on_request_records_and_captures(calm, tmp_path, spark):
    def sweep(label="mine", **options):
        settings = [{"label": label, "churn": CHURN}]
        return roamcast.sweep(calm, tmp_path / "out", settings=settings, seeds=[1], **options)

    results = sweep()
    assert results.table("expected_deliveries").count() == results.summary()["expected"] > 0
    cost = results.to_pandas("overhead").bytes_per_delivery.sum()
    assert cost == pytest.approx(results.summary()["bytes_per_delivery"])
    assert not (tmp_path / "out/runs").exists()
    for table, option in (("published", '`keep="records"`'), ("airtime", '`keep="captures"`')):
        with pytest.raises(roamcast.AnalysisError, match=option):
            results.table(table)

    assert sweep(keep="captures").outcome.done == 1
    renamed = sweep("renamed", keep="records")
    assert renamed.outcome.reused == 1
    assert list(renamed.metrics().label) == ["renamed"]
    moved = roamcast.load((tmp_path / "out").rename(tmp_path / "moved"))
    assert moved.summary()["bytes"] == results.summary()["bytes"]
    assert len(moved.to_pandas("published")) > 0
    assert (
        moved.sql("SELECT first_attempt_airtime FROM airtime JOIN runs USING (run_id) WHERE type = 'HELLO'").first()[0]
        > 0
    )


def test_a_bare_number_of_seeds_is_ambiguous(calm):
    with pytest.raises(roamcast.ScenarioError, match=r'give "1-5" for that many, or \[5\]'):
        roamcast.run(calm, seeds=5)


def test_a_shipped_study_is_found_by_name():
    with pytest.raises(roamcast.ScenarioError, match="studies/churn.toml: seeds"):
        roamcast.sweep("churn", seeds="many")


def test_a_huge_uptime_is_a_baseline_without_churn(calm):
    assert not calm.replace(churn=CHURN | {"uptime": 1e9})._resolved.all_faults()
