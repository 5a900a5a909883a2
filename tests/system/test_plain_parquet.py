"""After any sequence of sweeps and analyses, plain Spark and pandas find every run once in each table's folder."""

import json
import shutil
import subprocess
import sys
from collections import Counter
from pathlib import Path

import pandas as pd
import pyarrow.parquet as pq
import pytest

import roamcast
from roamcast import topologies
from roamcast.analysis.io.schema import RUN_TABLES, TABLES
from roamcast.analysis.sql import CAPTURE_VIEWS, NAMES
from roamcast.emulation import runner
from roamcast.experiments.studies import study
from roamcast.topologies.scenario import study as studies
from tests.support.command import ENVIRONMENT
from tests.support.command import roamcast as command
from tests.support.inputs.study import run_in_turn

pytestmark = pytest.mark.expensive

BASE = """
run = { duration = 12, warm_up = 2, deadline = 2, grace = 1, capture = false }
hosts.count = 3
mobility = { area = [100, 100], speed = [1, 2] }
workload = { kinds = 2, publish_interval = 1 }
churn = { uptime = 30, downtime = 5 }
"""
MIXED = """
[[settings]]
label = "no cut"
[[settings]]
label = "a cut link"
faults = [{ action = "cut", link = [0, 1], at = 6 }]
[[settings]]
label = "ordered, without churn"
node.order = "fifo"
churn.uptime = inf
[[settings]]
label = "a trace"
mobility.trace = "walk.movements"
"""
PLUGIN = """
from roamcast.analysis.definitions.facts import Delivered
from roamcast.analysis.definitions.registry import LOWER, Metric, of

METRICS = [Metric("mine", "Mine", "mine", "count", LOWER, of(Delivered, lambda facts: 7), "a constant")]
"""
# A program that knows nothing of Roamcast.
PLAIN_SPARK = """
import json, sys
from pyspark.sql import SparkSession

builder = SparkSession.builder.master("local[1]").config("spark.sql.shuffle.partitions", 1)
spark = builder.config("spark.ui.enabled", False).config("spark.sql.codegen.wholeStage", False).getOrCreate()
folders, collected = json.loads(sys.argv[1])
ids = {folder: [row.run_id for row in spark.read.parquet(folder).collect()] for folder in folders}
for table in ("outcomes", "runs", "run_settings", "study_runs"):
    spark.read.parquet(f"{collected}/{table}").createTempView(table)
pooled = spark.sql('''SELECT count(*), count(delivered) FROM outcomes JOIN run_settings USING (run_id)
    WHERE churn_uptime = 30 AND churn_downtime = 5''')
curves = spark.sql("SELECT study, count(ratio) FROM runs JOIN study_runs USING (run_id) GROUP BY study")
print(json.dumps({"ids": ids, "pooled": pooled.first()[0], "curves": dict(curves.collect())}))
"""
# The number of runs after each step.
STATES = {
    "swept": 2,
    "interrupted": 3,
    "resumed with more seeds": 4,
    "value removed": 2,
    "value restored": 4,
    "run added": 5,
    "swept after that": 5,
    "run analysed again": 4,
    "mixed settings": 4,
    "collected": 6,
    "collected twice": 6,
    "collected with others": 11,
    "collected after a removal": 10,
    "collected with other results": 8,
}


class History:
    """Runs sweeps in a folder, and keeps a copy of a warehouse after each step."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.done: dict[str, int] = {}  # the new runs of the sweep before each step
        self._done = 0

    def sweep(self, name: str, text: str, seeds: str = "1-2", **options) -> None:
        path = self.folder / f"{name}.toml"
        path.write_text(f'base = "base.toml"\nseeds = "{seeds}"\n{text}')
        self._done = study.sweep(studies.load(path), self.folder / name, **options).done

    def keep(self, state: str, warehouse: str) -> None:
        shutil.copytree(self.folder / warehouse, self.state(state))
        self.done[state] = self._done

    def state(self, name: str) -> Path:
        return self.folder / "states" / name

    def collect(self, *names: str, out: str = "all") -> None:
        roamcast.analyse([self.folder / name for name in names], self.folder / out, reports=False)


def interrupt(done: int, *_) -> None:
    if done:
        raise KeyboardInterrupt


@pytest.fixture(scope="module")
def history(tmp_path_factory, spark):
    history = History(folder := tmp_path_factory.mktemp("plain"))
    (folder / "base.toml").write_text(BASE)
    (folder / "walk.movements").write_text("0 0 0 12 5 5\n0 9 9 12 2 2\n0 20 0 12 0 20\n")
    by_uptime = "[grid]\nchurn.uptime = [60, 30]"
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(study.engine, "run_all", run_in_turn)
        history.sweep("by-uptime", by_uptime, "1")
        history.keep("swept", "by-uptime/tables")
        with pytest.raises(KeyboardInterrupt):
            history.sweep("by-uptime", by_uptime, progress=interrupt)
        history.keep("interrupted", "by-uptime/tables")
        history.sweep("by-uptime", by_uptime)
        history.keep("resumed with more seeds", "by-uptime/tables")
        history.sweep("by-uptime", "[grid]\nchurn.uptime = [60]")
        history.keep("value removed", "by-uptime/tables")
        history.sweep("by-uptime", by_uptime)
        history.keep("value restored", "by-uptime/tables")

        runner.run(topologies.load(folder / "base.toml", {"run.seed": 9}), folder / "single")
        history.collect("single", out="by-uptime/tables")
        history.keep("run added", "by-uptime/tables")
        history.sweep("by-uptime", by_uptime)
        history.keep("swept after that", "by-uptime/tables")

        history.sweep("by-downtime", "[grid]\nchurn.downtime = [2, 5]", keep="records")
        directory = min((folder / "by-downtime/runs").iterdir())
        (directory / "world.jsonl").touch()
        history.collect(f"by-downtime/runs/{directory.name}", out="by-downtime/tables")
        history.keep("run analysed again", "by-downtime/tables")
        history.sweep("mixed", MIXED, "3")
        history.keep("mixed settings", "mixed/tables")

        history.collect("by-uptime", "by-downtime")
        history.keep("collected", "all")
        history.collect("by-downtime", "by-uptime")
        history.keep("collected twice", "all")
        history.collect("mixed", "single")
        history.keep("collected with others", "all")
        history.sweep("mixed", MIXED.partition('[[settings]]\nlabel = "a trace"')[0], "3")
        history.collect("mixed")
        history.keep("collected after a removal", "all")

    # The same study under another name of its folder, as other code would have run it.
    shutil.copytree(folder / "by-uptime", folder / "after")
    for path in (folder / "after/tables/_commits").iterdir():
        marker = json.loads(path.read_text())
        marker["summary"]["numbers"]["ratio"] = 0.125
        path.write_text(json.dumps(marker | {"commit": "0123abcd"}))
    history.collect("by-uptime", out="versions")
    history.collect("after", out="versions")
    history.collect("after", out="versions")
    history.keep("collected with other results", "versions")
    return history


def table_folders(warehouse: Path) -> dict[str, Path]:
    return {table: warehouse / table for table in TABLES} | {path.name: path for path in warehouse.glob("records/*")}


def rows_by_run(warehouse: Path, table: str) -> Counter[str]:
    """Return the number of each run's rows that Roamcast's own reader finds through the commit markers."""
    results = roamcast.load(warehouse)
    if table not in TABLES:
        return Counter({run.run_id: len(run.tables.read(table)) for run in results.runs}) + Counter()
    return Counter(results.to_pandas(table)["run_id"])


@pytest.mark.parametrize(("state", "count"), STATES.items())
def test_pandas_finds_every_run_once(history, state, count):
    warehouse = history.state(state)
    runs = pd.read_parquet(warehouse / "runs")
    assert len(runs) == runs["run_id"].nunique() == count
    assert set(runs["version"]) == {roamcast.__version__}
    outcomes = pd.read_parquet(warehouse / "outcomes").merge(pd.read_parquet(warehouse / "run_settings"), on="run_id")
    counted = outcomes[~outcomes["local"] & ~outcomes["node_down"]]
    assert Counter(counted["run_id"]) == Counter(dict(zip(runs["run_id"], runs["expected"]))) != Counter()
    for table, folder in table_folders(warehouse).items():
        assert Counter(pd.read_parquet(folder)["run_id"]) == rows_by_run(warehouse, table), table
        first, *others = map(pq.read_schema, folder.iterdir())  # fails on a subfolder
        assert all(other == first for other in others), table


def test_a_spark_session_that_is_not_ours_finds_every_run_once(history, tmp_path):
    wanted = [(history.state(state), table) for state in STATES for table in ("runs", "outcomes")]
    wanted += [(history.state("collected with others"), table) for table in (*TABLES, "delivered")]
    folders = {str(table_folders(warehouse)[table]): (warehouse, table) for warehouse, table in wanted}
    argument = json.dumps([list(folders), str(history.state("collected"))])
    done = subprocess.run([sys.executable, "-I", "-c", PLAIN_SPARK, argument], capture_output=True, cwd=tmp_path)
    assert done.returncode == 0, done.stderr.decode()
    found = json.loads(done.stdout.splitlines()[-1])
    for folder, source in folders.items():
        assert Counter(found["ids"][folder]) == rows_by_run(*source), folder
    assert found["curves"] == {"by-uptime": 4, "by-downtime": 4}
    assert found["pooled"] == len(roamcast.load(history.folder / "by-uptime").where(uptime=30).to_pandas("outcomes"))


def test_no_finished_run_is_simulated_again(history):
    assert [history.done[state] for state in ("resumed with more seeds", "value restored")] == [1, 0]


@pytest.mark.parametrize("paths", [("by-uptime", "by-downtime"), ("by-downtime", "by-uptime"), ("states/collected",)])
def test_studies_keep_their_points_whether_loaded_or_collected(history, paths):
    results = roamcast.load([history.folder / path for path in paths])
    assert not [item for item in results.warnings if item.code == "mixed-runs"]
    for key in ("name", "study"):
        assert results.metrics().groupby(key).size().to_dict() == {"by-uptime": 4, "by-downtime": 4}
    assert list(results.delivery()["runs"]) == [2, 2, 2]
    assert set(results.to_pandas("runs")["label"]) == {"uptime=60", "downtime=2", "downtime=5 | uptime=30"}
    for name in ("by-uptime", "by-downtime"):
        alone = roamcast.load(history.folder / name)
        assert results.where(study=name).overview().equals(alone.overview())
        assert [run.run_id for run in results.where(study=name).runs] == [run.run_id for run in alone.runs]


def test_a_shared_run_keeps_the_records_that_one_study_has(history):
    results = roamcast.load(history.state("collected twice"))
    assert results.where(study="by-downtime").to_pandas("published")["run_id"].nunique() == 4
    with pytest.raises(roamcast.AnalysisError, match="kept no records"):
        results.to_pandas("published")


def test_a_run_that_is_analysed_again_stays_in_its_study(history):
    runs = pd.read_parquet(history.state("run analysed again") / "runs")
    assert list(runs["setting"]) == ["downtime=2"] * 2 + ["downtime=5"] * 2


@pytest.mark.parametrize("paths", [("by-uptime", "after"), ("versions",)])
def test_a_study_that_other_code_repeated_keeps_its_own_results(history, paths):
    runs = roamcast.load([history.folder / path for path in paths]).metrics()
    assert runs.groupby("study").size().to_dict() == {"by-uptime": 4, "after": 4}
    assert list(runs["ratio"] == 0.125) == list(runs["commit"] == "0123abcd") == list(runs["study"] == "after")


def test_a_study_spells_its_keys_as_its_warehouse_does(history):
    table = pd.read_csv(history.folder / "mixed/runs.csv")
    runs = pd.read_parquet(history.folder / "mixed/tables/runs")
    assert list(table) == list(pd.read_parquet(history.folder / "mixed/runs.parquet"))
    assert set(table) - set(runs) == {"study", "failed", "notes"}
    for column in ("run_id", "label", "churn_uptime", "node_order", "version"):
        assert list(table[column]) == list(runs[column]), column


def test_queries_count_a_shared_run_once_and_join_the_settings_with_everything(history):
    results = roamcast.load([history.folder / "by-uptime", history.folder / "by-downtime"])
    joins = "JOIN run_settings USING (run_id) JOIN study_runs USING (run_id)"
    query = f"SELECT study, count(*) FROM outcomes {joins} GROUP BY ALL"
    pairs = {
        name: len(roamcast.load(history.folder / name).to_pandas("outcomes")) for name in ("by-uptime", "by-downtime")
    }
    assert dict(results.sql(query).collect()) == pairs
    assert results.table("outcomes").count() == len(pd.read_parquet(history.state("collected") / "outcomes"))
    with_records = results.where(study="by-downtime")
    added = {*results.table("run_settings").columns, *results.table("study_runs").columns} - {"run_id"}
    for name in set(NAMES) - {*RUN_TABLES, *CAPTURE_VIEWS}:
        assert added.isdisjoint(with_records.table(name).columns), name


def test_a_metric_of_a_plugin_is_null_for_the_runs_without_it(history, tmp_path, monkeypatch):
    (tmp_path / "mine.py").write_text(PLUGIN)
    monkeypatch.setitem(ENVIRONMENT, "ROAMCAST_METRIC_PLUGINS", str(tmp_path / "mine.py"))
    paths = [history.folder / "by-uptime", history.folder / "by-downtime"]
    done = command("analyse", *paths, "--warehouse", tmp_path / "all", cwd=tmp_path)
    assert done.returncode == 0, done.stderr
    runs = pd.read_parquet(tmp_path / "all/runs")
    assert len(runs) == 6
    assert (
        list(runs["mine"] == 7) == list(runs["path"].notna()) == ["by-downtime" in names for names in runs["studies"]]
    )
