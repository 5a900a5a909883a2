"""Every deployment gives the outcomes of an analysis without Spark. All servers are real, and listen on loopback."""

import json
import re
import shutil
import subprocess
import sys

import pytest

from roamcast.analysis.io.filesystem import as_path
from roamcast.analysis.io.warehouse import Warehouse
from roamcast.analysis.pipeline.driver import analyse_run
from tests.analysis.support import servers
from tests.support.command import ENVIRONMENT, here, roamcast
from tests.support.inputs.study import BASE, write_study

pytestmark = pytest.mark.expensive

# The short range splits the network, so that there are losses to query.
SCENARIO = BASE.replace("range = 80", "range = 45") + "[churn]\nuptime = 15\ndowntime = 2\n"
COUNT = "SELECT count(*) AS pairs FROM outcomes JOIN runs USING (run_id)"
# Analyses the run twice: in one task, and with the plan for large runs.
PROGRAM = f"""
from roamcast.analysis import analyse
from roamcast.analysis.spark import scheduling

analyse("run", out="small", reports=False, **options)
scheduling.MAX_SMALL_RUN = 0
results = analyse("run", out="large", reports=False, **options)
assert results.sql("{COUNT}").first().pairs == len(results.to_pandas("outcomes"))
assert results.sql("SELECT * FROM loss_causes").collect()
"""


def outcomes(warehouse) -> list[str]:
    return sorted(map(repr, Warehouse(warehouse).read("outcomes").drop_columns("run_id").to_pylist()))


def succeed(*arguments, cwd) -> str:
    result = roamcast(*arguments, cwd=cwd)
    assert result.returncode == 0, result.stderr
    assert "Traceback" not in result.stderr, result.stderr
    return result.stdout


def assert_one_error(result, message):
    assert result.returncode == 2, result.stderr
    assert result.stderr.count("\n") == 1, result.stderr
    assert message in result.stderr, result.stderr


def run_program(text, folder, launcher=(sys.executable,)):
    (folder / "job.py").write_text(text)
    variables = ENVIRONMENT | servers.SPARK_VARIABLES
    result = subprocess.run(
        [*launcher, "job.py"], cwd=folder, env=variables, capture_output=True, text=True, timeout=900
    )
    assert result.returncode == 0, result.stdout[-3000:] + result.stderr[-3000:]


@pytest.fixture(scope="module")
def recorded(tmp_path_factory):
    folder = tmp_path_factory.mktemp("recorded")
    write_study(folder, 'base = "base.toml"\nseeds = "1"\ngrid.hosts.count = [5]', SCENARIO)
    assert here("run", "base.toml", "--seed", 1, "--no-analysis", "--out", "run", cwd=folder).returncode == 0
    analyse_run(folder / "run", Warehouse(folder / "expected").partition("run"))
    return folder


@pytest.fixture
def expected(recorded, tmp_path):
    """The outcomes of the run in `tmp_path / "run"`, which the study `mine.toml` repeats."""
    shutil.copytree(recorded, tmp_path, dirs_exist_ok=True)
    rows = outcomes(recorded / "expected")
    assert len(rows) > 10
    return rows


@pytest.fixture(scope="module")
def bucket(tmp_path_factory):
    with servers.s3_server(tmp_path_factory.mktemp("s3")) as uri:
        yield uri


@pytest.fixture(scope="module")
def remote(tmp_path_factory, bucket):
    """A Spark Connect server with access to the bucket, and with another working folder than its clients'."""
    with servers.connect_server(tmp_path_factory.mktemp("connect")) as url:
        yield url


def test_the_callers_session_is_left_as_it_was(expected, tmp_path):
    before = """
from pyspark.sql import SparkSession

spark = SparkSession.builder.master("local[1]").config("spark.ui.enabled", False).getOrCreate()
spark.range(3).createTempView("runs")
options, settings = {"spark": spark}, spark.conf.getAll
"""
    after = """
assert results.spark is spark and analyse("small").spark is spark
assert spark.conf.getAll == settings and not spark.sparkContext.getJobTags() and spark.table("runs").count() == 3
assert spark.sparkContext.getLocalProperty("spark.job.interruptOnCancel") is None
"""
    run_program(before + PROGRAM + after, tmp_path)
    assert outcomes(tmp_path / "small") == outcomes(tmp_path / "large") == expected


def test_a_standalone_cluster_with_spark_submit_and_with_master(expected, tmp_path):
    with servers.standalone_cluster(tmp_path) as url:
        check = f"assert (results.spark.sparkContext.master, results.spark.sparkContext.appName) == ('{url}', 'mine')"
        launcher = [*servers.SPARK_SUBMIT, "--master", url, "--name", "mine"]
        run_program("options = {}" + PROGRAM + check, tmp_path, launcher)
        succeed("sweep", "mine.toml", "--out", "study", "--master", url, cwd=tmp_path)
    assert len(list(tmp_path.glob("work/app-*"))) == 2
    assert (
        outcomes(tmp_path / "small") == outcomes(tmp_path / "large") == outcomes(tmp_path / "study/tables") == expected
    )


def test_the_api_over_spark_connect(expected, remote, tmp_path):
    progress = """
assert results.table("delivery_ratio").first().expected == results.runs[0].metrics["expected"]

import logging, time
from roamcast.analysis.spark.session import PROGRESS, running_jobs

PROGRESS.setLevel(logging.INFO)
PROGRESS.addHandler(logging.FileHandler("progress"))
with running_jobs(results.spark, 0.1):
    results.spark.range(0, 2, 1, 2).mapInArrow(lambda rows: time.sleep(3) or rows, "id long").collect()
"""
    run_program(f"options = {{'remote': '{remote}'}}" + PROGRAM + progress, tmp_path)
    assert outcomes(tmp_path / "small") == outcomes(tmp_path / "large") == expected
    assert "of 2 tasks done" in (tmp_path / "progress").read_text()


def test_the_commands_over_spark_connect_need_no_java(expected, remote, tmp_path, monkeypatch):
    monkeypatch.setitem(ENVIRONMENT, "JAVA_HOME", "/nonexistent")
    succeed("run", "base.toml", "--seed", 1, "--out", "again", "--remote", remote, cwd=tmp_path)
    succeed("sweep", "mine.toml", "--out", "study", "--remote", remote, cwd=tmp_path)
    assert outcomes(tmp_path / "again/tables") == outcomes(tmp_path / "study/tables") == expected
    assert_one_error(roamcast("sql", "study", "SELECT nope FROM runs", "--remote", remote, cwd=tmp_path), "`nope`")
    assert (
        succeed("capture", "frames", "run", "--remote", remote, cwd=tmp_path)
        == here("capture", "frames", "run", cwd=tmp_path).stdout
    )


def test_runs_and_a_warehouse_on_s3(expected, bucket, remote, tmp_path):
    for file in filter(lambda path: path.is_file(), (tmp_path / "run").rglob("*")):
        (as_path(bucket) / "runs" / file.relative_to(tmp_path)).write_bytes(file.read_bytes())
    program = re.sub(r'(?<=out=")', f"{bucket}/", PROGRAM).replace('"run"', f'"{bucket}/runs/run"')
    run_program(f"options = {{'remote': '{remote}'}}" + program, tmp_path)
    assert outcomes(f"{bucket}/small") == outcomes(f"{bucket}/large") == expected
    warehouse = f"{bucket}/warehouse"
    succeed("analyse", f"{bucket}/runs/*", "--warehouse", warehouse, cwd=tmp_path)
    succeed("capture", "ingest", f"{bucket}/runs/run", "--remote", remote, cwd=tmp_path)
    assert outcomes(warehouse) == outcomes(f"{bucket}/runs/run/tables") == expected
    assert Warehouse(warehouse).read("warnings")["code"] == Warehouse(tmp_path / "expected").read("warnings")["code"]
    query = f"SELECT ({COUNT}) AS pairs, sum(bytes) AS bytes FROM airtime"
    row = json.loads(succeed("sql", warehouse, query, "--format", "json", "--remote", remote, cwd=tmp_path))
    assert row["pairs"] == len(expected)
    assert row["bytes"] > 0


def test_an_uploaded_study(expected, bucket, remote, tmp_path):
    succeed("sweep", "mine.toml", "--out", "study", "--remote", remote, cwd=tmp_path)
    for file in filter(lambda path: path.is_file(), (tmp_path / "study").rglob("*")):
        (as_path(bucket) / file.relative_to(tmp_path)).write_bytes(file.read_bytes())
    assert outcomes(f"{bucket}/study/tables") == expected
    output = succeed("sql", f"{bucket}/study", COUNT, "--format", "json", "--remote", remote, cwd=tmp_path)
    assert json.loads(output) == {"pairs": len(expected)}


def test_a_missing_bucket(expected, bucket, tmp_path):
    for arguments in (["s3://absent/runs/*"], ["run", "--warehouse", "s3://absent/warehouse"]):
        assert_one_error(roamcast("analyse", *arguments, cwd=tmp_path), "s3://absent: no such bucket")


def test_an_unreachable_server(expected, bucket, tmp_path, monkeypatch):
    closed = f"127.0.0.1:{servers.free_port()}"
    not_spark = ENVIRONMENT["AWS_ENDPOINT_URL_S3"].replace("http", "sc")
    monkeypatch.setitem(ENVIRONMENT, "AWS_ENDPOINT_URL_S3", f"http://{closed}")
    for arguments, message in [
        (["run", "--master", f"spark://{closed}"], f"no Spark master answers at {closed}"),
        (["run", "--remote", f"sc://{closed}"], f"no Spark Connect server answers at {closed}"),
        (["run", "--remote", not_spark], "the Spark Connect server does not answer"),
        ([f"{bucket}/runs"], f"cannot access the bucket at http://{closed}"),
    ]:
        assert_one_error(roamcast("analyse", "--quiet", *arguments, cwd=tmp_path), message)
