"""Older releases of Spark. The expensive tests install each from the package index, into an environment of its own."""

import os
import re
import shutil
import subprocess
import sys

import pytest

import roamcast
from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.io.warehouse import Warehouse
from roamcast.analysis.spark import versions
from roamcast.cli.bootstrap import pip
from tests.analysis.support import reference, servers
from tests.support.command import ROOT, here
from tests.support.inputs.study import write_study

# Commands on the embedded Spark, and then a large run in the analyst's own session. All share one JVM.
PROGRAM = """
from roamcast.analysis import analyse, load
from roamcast.analysis.spark import scheduling
from roamcast.analysis.sql import VIEWS
from roamcast.cli.main import main

assert main(["run", "base.toml", "--out", "run", "-q"]) == 0
assert main(["sweep", "mine.toml", "--out", "study", "-q"]) == 0
assert load("run").runs[0].metrics["ratio"] == load("study").runs[0].metrics["ratio"] > 0
captures = main(["sql", "run", "SELECT sum(bytes) FROM airtime"])

spark = load("run").spark.newSession()
spark.range(3).createTempView("runs")
scheduling.MAX_SMALL_RUN = 0
results = analyse("churn", out="large", reports=False, spark=spark)
assert all(results.table(view).columns for view in VIEWS)
assert results.table("delivery_ratio").first().ratio == results.runs[0].metrics["ratio"]
print(spark.version, captures)
"""


@pytest.fixture
def environment(version, tmp_path):
    """The Python of an environment with the extra `lab`. All packages but Spark have their locked versions."""
    folder = tmp_path / "venv"
    python = folder / "bin/python"
    subprocess.run([sys.executable, "-I", "-m", "venv", "--without-pip", folder], check=True)
    pins = re.findall(r"(?m)^(?!pyspark|py4j)\S+==[^\\\n]+", (ROOT / "requirements.lock").read_text())
    (folder / "pins.txt").write_text("\n".join(pins))
    (folder / "build.cfg").write_text("[bdist_wheel]\ncompression = stored\n")  # the jars are compressed already
    pip_command = pip.command(python, folder)
    variables = pip.environment(pip_command, folder) | {"DIST_EXTRA_CONFIG": str(folder / "build.cfg")}
    options, uv_variables = pip.uv_settings(pip.configuration(pip_command, variables))
    install = [sys.executable, "-m", "uv", "pip", "install", "--python", python, *options, "-c", folder / "pins.txt"]
    packages = ["--reinstall-package", "roamcast", ".[lab]", f"pyspark=={version}", "setuptools"]
    subprocess.run([*install, *packages], cwd=ROOT, env=variables | uv_variables, check=True)
    yield python
    shutil.rmtree(folder)


@pytest.mark.expensive
@pytest.mark.parametrize("version", ["3.5.5", "4.0.1"])
def test_the_analysis_runs_on_an_older_spark(version, environment, tmp_path):
    run = reference.extract("churn", tmp_path)
    write_study(tmp_path, 'base = "base.toml"\nseeds = "1"\ngrid.hosts.count = [5]')
    variables = {name: value for name, value in os.environ.items() if not name.startswith(("PY", "SPARK"))}
    command = [environment, "-c", PROGRAM]
    result = subprocess.run(command, cwd=tmp_path, env=variables, capture_output=True, text=True, timeout=1800)
    assert result.returncode == 0, result.stderr[-5000:]
    assert "Traceback" not in result.stderr
    assert (tmp_path / "run/report.html").is_file()
    reference.assert_reproduced(run, *Warehouse(tmp_path / "large").partitions())
    has_captures = version.startswith("4")
    assert result.stdout.split()[-2:] == [version, "0" if has_captures else "2"], result.stderr
    assert result.stderr.count("reading captures needs Spark 4.0 or later") == (0 if has_captures else 1)


@pytest.mark.parametrize(
    ("version", "command", "message"),
    [
        ("3.4.4", "run base.toml", "the analysis needs Spark 3.5 or later, but PySpark 3.4.4 is installed"),
        ("3.3.0-amzn-1", "sweep mine.toml", "the analysis needs Spark 3.5"),
        ("3.4.4", "analyse churn", "the analysis needs Spark 3.5"),
        ("3.5.5", "run base.toml --remote sc://127.0.0.1", "Spark Connect needs Spark 4.0"),
    ],
)
def test_an_unsupported_spark_gives_one_error_and_writes_nothing(version, command, message, tmp_path, monkeypatch):
    monkeypatch.setattr("pyspark.__version__", version)
    write_study(tmp_path)
    reference.extract("churn", tmp_path)
    before = set(tmp_path.rglob("*"))
    result = here(*command.split(), "--quiet", cwd=tmp_path)
    assert (result.returncode, result.stderr.count("\n")) == (2, 1), result.stderr
    assert message in result.stderr
    assert set(tmp_path.rglob("*")) == before


@pytest.mark.parametrize(("function", "file"), [("run", "base.toml"), ("sweep", "mine.toml")])
def test_the_api_refuses_an_unsupported_spark_before_it_simulates(function, file, tmp_path, monkeypatch):
    monkeypatch.setattr("pyspark.__version__", "3.4.4")
    write_study(tmp_path)
    with pytest.raises(AnalysisError, match="needs Spark 3.5"):
        getattr(roamcast, function)(tmp_path / file, tmp_path / "out")
    assert not (tmp_path / "out").exists()


def test_spark_home_must_have_the_release_of_pyspark(monkeypatch):
    monkeypatch.setenv("SPARK_HOME", str(servers.SPARK_HOME))
    versions.check_spark_home()
    monkeypatch.setattr("pyspark.__version__", "9.0.0")
    with pytest.raises(AnalysisError, match=r"has Spark [\d.]+, but PySpark 9.0.0 is installed; unset SPARK_HOME"):
        versions.check_spark_home()


def test_a_feature_needs_its_own_release_and_a_servers_release_counts_instead_of_pysparks(monkeypatch):
    for release, count in (("3.5.0", 1), ("4.0.0", 3), ("4.2.9", 3), ("4.3.0", 4), ("4.10.0", 4)):
        monkeypatch.setattr("pyspark.__version__", release)
        assert (sum(map(versions.supports, versions.MINIMUM)), versions.is_spark_4()) == (count, count > 1)
    versions.require("Spark Connect", server="4.0.0")
    with pytest.raises(AnalysisError, match="the server runs 3.5.1; leave out `remote=`"):
        versions.require("Spark Connect", server="3.5.1")
