"""The refusal of older releases of Spark, which a cluster may bring."""

import pytest

import roamcast
from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.spark import versions
from tests.analysis.support import reference, servers
from tests.support.command import here
from tests.support.inputs.study import write_study


@pytest.mark.parametrize(
    ("version", "command", "message"),
    [
        ("3.5.5", "run base.toml", "the analysis needs Spark 4.3 or later, but PySpark 3.5.5 is installed"),
        ("3.3.0-amzn-1", "sweep mine.toml", "the analysis needs Spark 4.3"),
        ("4.2.9", "analyse churn", "the analysis needs Spark 4.3"),
        ("4.0.1", "run base.toml --remote sc://127.0.0.1", "the analysis needs Spark 4.3"),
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
    with pytest.raises(AnalysisError, match="needs Spark 4.3"):
        getattr(roamcast, function)(tmp_path / file, tmp_path / "out")
    assert not (tmp_path / "out").exists()


def test_spark_home_must_have_the_release_of_pyspark(monkeypatch):
    monkeypatch.setenv("SPARK_HOME", str(servers.SPARK_HOME))
    versions.check_spark_home()
    monkeypatch.setattr("pyspark.__version__", "9.0.0")
    with pytest.raises(AnalysisError, match=r"has Spark [\d.]+, but PySpark 9.0.0 is installed; unset SPARK_HOME"):
        versions.check_spark_home()


def test_a_servers_release_counts_instead_of_pysparks():
    for release in ("4.3.0", "4.10.0", "5.0.0"):
        versions.require(server=release)
    with pytest.raises(AnalysisError, match="the server runs 4.2.9; leave out `remote=`"):
        versions.require(server="4.2.9")
