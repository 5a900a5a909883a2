"""What a new driver is asked for, without starting Java."""

import io
import logging
import os
import shlex
from functools import partial
from pathlib import Path
from unittest import mock

import pytest
from pyspark import SparkConf

import roamcast
from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.spark import launch

ROOT = str(Path(roamcast.__file__).absolute().parents[1])


@pytest.fixture
def refused(monkeypatch):
    """Return a function that gives the error, the settings and the variables of a start that Java refuses."""
    seen = []

    def context(conf, gateway):
        seen[:] = dict(conf.getAll()), dict(os.environ)
        raise RuntimeError("An error occurred.\n: java.net.BindException: in use\n\tat Server")

    def start(*arguments, **options):
        with mock.patch.dict(os.environ, SPARK_CONF_DIR="/users"), pytest.raises(AnalysisError) as raised:
            os.environ.pop("SPARK_LOCAL_IP", None)
            launch.start(*arguments, **options)
        return str(raised.value), *seen

    monkeypatch.setattr(launch, "SparkContext", mock.Mock(side_effect=context))
    monkeypatch.setattr(launch, "SparkConf", partial(SparkConf, loadDefaults=False))
    return start


def test_the_embedded_spark_gets_its_cores_and_listens_only_on_loopback(refused):
    error, settings, variables = refused(cores=3, archive_to=Path("/a b/java.jsa"))
    assert error == "Spark does not start on local[3]: java.net.BindException: in use"
    assert settings["spark.driver.bindAddress"] == settings["spark.driver.host"] == "127.0.0.1"
    assert (settings["spark.ui.enabled"], settings["spark.sql.codegen.wholeStage"]) == ("false", "false")
    assert settings["spark.executorEnv.PYTHONPATH"] == variables["PYTHONPATH"]
    assert "SPARK_CONF_DIR" not in variables
    options = shlex.split(settings["spark.driver.extraJavaOptions"])
    assert "-XX:ArchiveClassesAtExit=/a b/java.jsa" in options


@pytest.mark.parametrize(("master", "address"), [("spark://127.0.0.2:7077", "127.0.0.1"), ("yarn", None)])
def test_a_cluster_gets_the_settings_for_queries_and_the_users_own_variables(refused, master, address):
    _, settings, variables = refused(master, cores=3)
    assert (settings["spark.master"], settings["spark.sql.session.timeZone"]) == (master, "UTC")
    assert settings["spark.sql.variable.substitute"] == "false"
    assert "spark.driver.bindAddress" not in settings
    assert (variables["SPARK_CONF_DIR"], variables.get("SPARK_LOCAL_IP")) == ("/users", address)


def test_java_gets_an_existing_class_archive_and_the_given_folder(tmp_path, monkeypatch):
    monkeypatch.setattr(launch, "CLASS_ARCHIVE", tmp_path / "java.jsa")
    for exists in (False, True):
        options = shlex.split(launch.local_settings(temporary=str(tmp_path))["spark.driver.extraJavaOptions"])
        assert (f"-XX:SharedArchiveFile={launch.CLASS_ARCHIVE}" in options) == exists
        assert f"-Djava.io.tmpdir={tmp_path}" in options
        launch.CLASS_ARCHIVE.touch()


@pytest.mark.parametrize(("encoding", "more"), [("utf8", {}), ("ANSI_X3.4-1968", {"LC_ALL": "C.UTF-8"})])
def test_a_worker_imports_this_roamcast_first_and_nothing_from_its_folder(monkeypatch, encoding, more):
    monkeypatch.setenv("PYTHONPATH", f"/mine::{ROOT}")
    monkeypatch.setattr(launch.locale, "nl_langinfo", lambda item: encoding)
    assert launch.worker_environment() == {"PYTHONPATH": f"{ROOT}:/mine", "PYTHONSAFEPATH": "1"} | more


@pytest.mark.parametrize(
    ("error", "output", "reason"),
    [
        ("[JAVA_GATEWAY_EXITED]", b"Picked up\nToo old\n\tat Main\n\t... 3 more\n\n", "Too old; Spark"),
        ("[JAVA_GATEWAY_EXITED]", b"", "Java ended; Spark"),
        (": Cannot call methods on a stopped SparkContext", b"", "no master answers there"),
    ],
)
def test_a_failed_start_is_explained_by_javas_last_message(error, output, reason):
    stderr = io.BytesIO()
    stderr.write(output)
    assert launch._failure_reason(RuntimeError(error), stderr).startswith(reason)


@pytest.mark.parametrize(("members", "warnings"), [(1, 1), (2, 0)])
def test_only_a_driver_without_any_executor_warns(monkeypatch, members, warnings):
    monkeypatch.setattr(launch, "PROGRESS", mock.Mock())
    context = mock.Mock()
    context._jsc.sc().getExecutorMemoryStatus().size.return_value = members
    launch._warn_without_executors(context)
    assert launch.PROGRESS.warning.call_count == warnings


def test_only_the_traceback_of_ctrl_c_is_kept_out_of_the_log():
    errors = [None, (ValueError, ValueError(), None), (KeyboardInterrupt, KeyboardInterrupt(), None)]
    records = [logging.makeLogRecord({"exc_info": error}) for error in errors]
    assert list(map(launch._is_not_interrupt, records)) == [True, True, False]
