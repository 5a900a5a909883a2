"""The embedded Spark ignores an analyst's variables for another Spark, and the analyst's own sessions obey them."""

import os
import subprocess
import sys

import pytest

from roamcast.analysis import AnalysisError
from roamcast.analysis.spark import embedded_environment, requirements
from tests.support.command import ENVIRONMENT
from tests.support.java import fake_java

PAIR = """
run = { duration = 9, deadline = 2 }
mobility.positions = [[0, 0], [100, 0]]
workload.subscribe = [{ hosts = [1], filter = "x = 1" }]
workload.publish = [{ hosts = [0], at = 5, event = { x = 1 } }]
"""
HDFS = "<configuration><property><name>fs.defaultFS</name><value>hdfs://127.0.0.1:1</value></property></configuration>"


@pytest.fixture
def foreign(tmp_path):
    """Return the variables of a shell that is set up for an old Spark on a Hadoop cluster."""
    home = tmp_path / "spark"
    (home / "jars").mkdir(parents=True)
    (home / "jars/spark-core_2.12-3.1.2.jar").touch()
    (home / "spark-defaults.conf").write_text("spark.eventLog.enabled true\nspark.eventLog.dir /no\n")
    (home / "core-site.xml").write_text(HDFS)
    return {
        "SPARK_HOME": str(home),
        "SPARK_CONF_DIR": str(home),
        "HADOOP_CONF_DIR": str(home),
        "SPARK_LOCAL_IP": "192.0.2.1",
        "PYSPARK_PYTHON": str(home / "python3"),
        "PYSPARK_DRIVER_PYTHON": "jupyter",
        "PYSPARK_DRIVER_PYTHON_OPTS": "notebook",
        "PYSPARK_SUBMIT_ARGS": "--master yarn --jars /no/such.jar pyspark-shell",
    }


def python(folder, variables, *arguments):
    command = [sys.executable, *arguments]
    return subprocess.run(command, cwd=folder, env=ENVIRONMENT | variables, capture_output=True, text=True, timeout=600)


def test_the_variables_are_restored_after_the_start(foreign, monkeypatch):
    for name, value in foreign.items():
        monkeypatch.setenv(name, value)
    before = dict(os.environ)
    for _ in range(2):
        with embedded_environment.applied():
            assert os.environ["PYSPARK_PYTHON"] == sys.executable
            assert not foreign.items() & os.environ.items()
        assert dict(os.environ) == before


def test_only_a_cluster_needs_a_matching_spark_home(foreign, monkeypatch):
    monkeypatch.setenv("SPARK_HOME", foreign["SPARK_HOME"])
    requirements.check()
    requirements.check("local[2]")
    with pytest.raises(AnalysisError, match="has Spark 3.1.2"):
        requirements.check("yarn")


@pytest.mark.expensive
def test_a_first_run_gets_its_report_and_doctor_agrees(tmp_path, foreign):
    (tmp_path / "pair.toml").write_text(PAIR)
    done = python(tmp_path, foreign, "-m", "roamcast.cli", "run", "pair.toml", "--out", "run")
    assert done.returncode == 0, done.stderr
    assert (tmp_path / "run/report.html").is_file()
    assert python(tmp_path, foreign, "-m", "roamcast.cli", "doctor", "sim").stdout == "sim: ready\nanalysis: ready\n"


@pytest.mark.extended
def test_doctor_reports_a_spark_that_does_not_start(tmp_path):
    variables = {"JAVA_HOME": str(fake_java(tmp_path / "java", "17.0.1"))}
    done = python(tmp_path, variables, "-m", "roamcast.cli", "doctor", "sim")
    assert "analysis: not ready\n  - Spark does not start" in done.stdout


@pytest.mark.expensive
@pytest.mark.parametrize(
    "session",
    [
        "SparkSession.builder.master('local[1]').getOrCreate(); spark = get_session()",
        "get_session(cores=1).stop(); SparkSession.builder.master('local[1]').getOrCreate(); spark = get_session()",
    ],
    ids=["alone", "after the embedded one"],
)
def test_a_users_own_session_obeys_the_variables(tmp_path, session):
    program = f"""
from pyspark.sql import SparkSession
from roamcast.analysis.spark.session import get_session
{session}
print(spark.sparkContext.pythonExec)
"""
    variables = {"PYSPARK_PYTHON": "their-python", "SPARK_LOCAL_IP": "127.0.0.1"}
    done = python(tmp_path, variables, "-c", program)
    assert done.stdout == "their-python\n", done.stderr


def test_further_variables_are_set_or_removed_and_all_return_after_an_error(monkeypatch):
    monkeypatch.setenv("SPARK_MASTER", "mine")
    monkeypatch.setenv("SPARK_REMOTE", "sc://mine")
    before = dict(os.environ)
    with pytest.raises(ValueError), embedded_environment.applied({"SPARK_MASTER": None, "ROAMCAST_OTHER": "1"}):
        names = "SPARK_MASTER", "SPARK_REMOTE", "ROAMCAST_OTHER", "SPARK_LOCAL_IP"
        assert list(map(os.environ.get, names)) == [None, None, "1", "127.0.0.1"]
        raise ValueError
    assert dict(os.environ) == before


def test_under_spark_submit_even_a_local_master_is_the_users(monkeypatch):
    monkeypatch.setenv("PYSPARK_GATEWAY_PORT", "1")
    assert not embedded_environment.is_embedded("local[2]")
