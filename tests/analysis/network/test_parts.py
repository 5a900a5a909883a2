"""The phases and records of the tutorial's parts reach the tables, metric plug-ins and figures."""

import json
import math

import pandas as pd
import pytest

from roamcast import topologies
from roamcast.analysis.comparison.row_metrics import phase_keys, with_row_metrics
from roamcast.analysis.definitions.facts import Records
from roamcast.analysis.definitions.registry import of_records
from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.io import catalog
from roamcast.analysis.network.parts import records_by_name
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.emulation import runner
from tests.node.support.plugins import OWN_PARTS, loaded, selecting
from tests.support import command, runs

FILES = f"{OWN_PARTS}/lifetime.py:{OWN_PARTS}/margin.py"
CHOSEN = {"parent_selection": "lifetime", "broker_selection": "margin", "handoff_protocol": "ahead"}
METRIC = """
from roamcast.analysis.definitions.registry import NEITHER, Metric, of_records
total = of_records("Decision", lambda rows: rows["gain"].sum())
METRICS = [Metric("gain", "Roaming", "gain", "gain", NEITHER, total, "")]
"""
SMALL = {"run.duration": 30, "hosts.count": 12, "mobility.area": [350, 350], "workload.roam": [10, 11]}


@pytest.fixture(scope="module")
def result(tmp_path_factory):
    with loaded(FILES):
        scenario = selecting(topologies.load(OWN_PARTS / "scenario.toml", SMALL), **CHOSEN)
        path = runner.run(scenario, tmp_path_factory.mktemp("parts") / "run")
    return analyse_run(path)


@pytest.mark.extended
def test_the_tables_equal_the_records(result):
    phases = result.tables.read("part_phases").to_pandas().sort_values(["ended", "node"])
    marked = runs.of_kind(result.run.path, "part_phase")
    assert phases[["node", "name", "outcome"]].values.tolist() == [[r["node"], r["name"], r["outcome"]] for r in marked]
    assert phases["began"].tolist() == pytest.approx([record["t"] - record["seconds"] for record in marked], abs=1e-6)
    assert set(zip(phases["part"], phases["name"])) == {("repair", "warning"), ("handoff", "approach")}
    decisions = result.tables.read("part_records").to_pandas()
    assert len(decisions) == len(runs.of_kind(result.run.path, "part_record")) > 1
    assert all(json.loads(data)["gain"] >= 3 for data in decisions["data"])


@pytest.mark.extended
def test_each_own_phase_is_a_metric_of_its_rows(result):
    summaries = [catalog.summarize(result.tables, result.tables.marker())]
    assert list(phase_keys("part_phases:part=repair", summaries)) == ["warning"]
    assert list(phase_keys("part_phases:name=warning:name=approach", summaries).values()) in (
        [f"part_phases.seconds:name={name}" for name in names]
        for names in [("warning", "approach"), ("approach", "warning")]
    )
    keys = phase_keys("part_phases:max", summaries)
    (summary,), _ = with_row_metrics(summaries, keys.values())
    longest = result.tables.read("part_phases").to_pandas().query("in_window").groupby("name")["seconds"].max()
    assert {name: summary.metrics[key] for name, key in keys.items()} == longest.to_dict()
    with pytest.raises(AnalysisError, match="no part of these runs has marked such a phase"):
        phase_keys("part_phases:part=routing", summaries)


@pytest.mark.extended
def test_a_sweep_keeps_them_for_metric_plugins_and_figures(tmp_path, monkeypatch, result):
    (tmp_path / "gain.py").write_text(METRIC)
    monkeypatch.setitem(command.ENVIRONMENT, "ROAMCAST_ROUTING_PLUGINS", FILES)
    monkeypatch.setitem(command.ENVIRONMENT, "ROAMCAST_METRIC_PLUGINS", "gain.py")
    small = "".join(f"{key} = {value}\n" for key, value in SMALL.items())
    (tmp_path / "small.toml").write_text(f'base = "{OWN_PARTS}/scenario.toml"\n{small}')
    study = (OWN_PARTS / "study.toml").read_text().replace("scenario.toml", "small.toml")
    (tmp_path / "study.toml").write_text(study.replace('"101-105"', f"[{result.run.seed}]"))
    for arguments in (("sweep", "study.toml", "--out", "study", "-j", 1), ("plot", "study", "--phases", "part_phases")):
        done = command.roamcast(*arguments, cwd=tmp_path)
        assert done.returncode == 0, done.stderr
    gains = pd.read_parquet(tmp_path / "study/tables/runs").set_index("label")["gain"]
    decisions = pd.read_parquet(tmp_path / "study/tables/part_records").query("in_window")
    assert gains["own"] == pytest.approx(sum(json.loads(data)["gain"] for data in decisions["data"]))
    assert math.isnan(gains["built-in"])
    figure = next(tmp_path.glob("study/figure-*part_phases*.csv")).read_text()
    assert "warning" in figure
    assert "approach" in figure


def test_a_declared_record_has_its_columns_without_any_row_and_a_damaged_one_is_skipped():
    declared = pd.DataFrame(
        [("record", "Note", ["x"]), ("record", "Rare", ["y"]), ("message", "Ping", ["z"])],
        columns=["what", "name", "fields"],
    )
    rows = [
        (1.0, 3, "Note", '{"x": 2}'),
        (2.0, 3, "Note", '{"x": '),
        (3.0, 3, "Note", "[]"),
        (4.0, 4, "Note", '{"x": 5}'),
    ]
    facts = Records(records_by_name(pd.DataFrame(rows, columns=["t", "node", "name", "data"]), declared))
    assert facts.by_kind["Note"].values.tolist() == [[1, 3, 2], [4, 4, 5]]
    assert of_records("Rare", lambda rows: len(rows["y"])).function(facts) == 0
    assert math.isnan(of_records("Ping", len).function(facts))
