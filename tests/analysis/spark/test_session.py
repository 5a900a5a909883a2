"""How Spark is started: what is a master, and machines on which it is not easy."""

from __future__ import annotations

import os
import signal
import socket
import subprocess
import sys
import time
from pathlib import Path
from unittest.mock import Mock

import pytest
from py4j.protocol import Py4JError, Py4JJavaError, Py4JNetworkError
from pyspark.errors import PythonException

from roamcast.analysis.captures import store
from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.io import run, warehouse
from roamcast.analysis.spark.session import check_master, reaching, session, watched
from roamcast.cli.console import verbosity
from roamcast.emulation.studies import engine
from tests.analysis.support.rundirs import Log

ROOT = Path(__file__).resolve().parents[3]


@pytest.mark.parametrize(
    "master",
    [
        None,
        "local",
        "local[2]",
        "local[*]",
        "local[4,2]",
        "yarn",
        "spark://one:7077",
        "spark://one:7077,two:7077",
        "k8s://https://one:6443",
        "local-cluster[2,1,1024]",
    ],
)
def test_masters(master):
    check_master(master)


@pytest.mark.parametrize(
    "master",
    [
        "",
        "here",
        "local[x]",
        "local[2",
        "spark://one",
        "spark://",
        "http://one:7077",
        "spark://one:7077\n",
        "mesos://one:5050",
        "--help",
    ],
)
def test_what_is_no_master_is_a_sentence(master):
    with pytest.raises(AnalysisError, match="is not a Spark master; give spark://HOST:PORT") as caught:
        check_master(master)
    assert "\n" not in str(caught.value)


def test_a_master_that_is_not_there_is_a_sentence_at_once():
    with socket.socket() as one, socket.socket() as other:  # bound and not listening: what connects is refused
        one.bind(("127.0.0.1", 0))
        other.bind(("127.0.0.1", 0))
        first, second = ("{}:{}".format(*bound.getsockname()) for bound in (one, other))
        said = f"no Spark master answers at {first}: .*refused; {second}: .*refused; start it, or leave out --master"
        with pytest.raises(AnalysisError, match=said) as caught:
            session(f"spark://{first},{second}")
    assert "\n" not in str(caught.value)


@pytest.mark.extended
def test_a_machine_whose_name_has_no_address(tmp_path):
    """As after a change of its name alone: Java finds no address for it."""
    apart = ["unshare", "--uts"] if os.geteuid() == 0 else ["unshare", "--uts", "--user", "--map-root-user"]
    program = (
        "import socket; socket.sethostname('roamcast-test.invalid'); from roamcast.analysis.spark.session import session; "
        "print(session().range(3).count())"
    )
    if subprocess.run([*apart, "true"], capture_output=True, check=False).returncode:
        pytest.skip("a machine name of one's own needs root or user namespaces")
    environment = {name: value for name, value in os.environ.items() if not name.startswith("SPARK_LOCAL")}
    done = subprocess.run(
        [*apart, sys.executable, "-c", program],
        env={**environment, "PYTHONPATH": f"{ROOT}/src:{ROOT}"},
        cwd=tmp_path,
        capture_output=True,
        text=True,
        timeout=600,
        check=False,
    )
    assert (done.returncode, done.stdout) == (0, "3\n"), done.stderr


@pytest.mark.extended
def test_a_worker_that_does_not_reach_the_files_is_a_sentence(spark):
    """Of a master that was asked for; where workers are on this machine, it is a fault of ours."""
    job = spark.parallelize(["/nowhere/run/nodes/0.jsonl"], 1)
    with (
        pytest.raises(
            AnalysisError,
            match="a worker of spark://far:7077 does not find /nowhere/run/nodes/0.jsonl: its workers must reach",
        ),
        reaching("spark://far:7077"),
    ):
        job.foreach(open)
    for master, of in (("spark://far:7077", int), (None, open), ("local[2]", open)):
        with pytest.raises((Py4JJavaError, PythonException)), reaching(master):
            job.foreach(of)


@pytest.mark.extended
def test_a_worker_without_the_code_is_a_sentence(spark):
    session()  # it changes the class of the errors that jobs raise
    with (
        pytest.raises(AnalysisError, match="cannot run Roamcast .No module named 'gone'"),
        reaching("spark://far:7077"),
    ):
        spark.parallelize(["gone"], 1).foreach(__import__)


@pytest.mark.extended
def test_a_master_on_loopback_is_given_a_loopback_address_to_answer_to():
    environment = {name: value for name, value in os.environ.items() if not name.startswith("SPARK_LOCAL")}
    with socket.create_server(("127.0.0.2", 0)) as master:
        master.settimeout(300)
        program = f"from roamcast.analysis.spark.session import context; context('spark://127.0.0.2:{master.getsockname()[1]}')"
        environment["PYTHONPATH"] = f"{ROOT}/src:{ROOT}"
        with subprocess.Popen([sys.executable, "-c", program], env=environment, start_new_session=True) as driver:
            try:
                master.accept()[0].close()  # the check that a master answers
                with master.accept()[0] as java:
                    first = java.recv(100, socket.MSG_WAITALL)  # Spark's messages begin with the sender's address
            finally:
                os.killpg(driver.pid, signal.SIGKILL)
    assert b"localhost" in first or b"127.0.0.1" in first


@pytest.mark.extended
@pytest.mark.parametrize(("terminal", "quiet"), [(True, False), (True, True), (False, False)])
def test_a_terminal_shows_how_many_tasks_are_done(spark, capsys, monkeypatch, terminal, quiet):
    monkeypatch.setattr(sys.stderr, "isatty", lambda: terminal)
    with verbosity(quiet), watched(spark, every=0.05):
        spark.parallelize([1, 1], 2).foreach(time.sleep)
    assert ("of 2 tasks done" in capsys.readouterr().err) == (terminal and not quiet)


@pytest.mark.parametrize("kind", [ConnectionRefusedError, Py4JNetworkError, Py4JError])
def test_a_dead_spark_is_not_blamed_on_the_folder(tmp_path, monkeypatch, kind):
    found, error = run.read(Log(2, 30.0).write(tmp_path / "run")), kind("An error occurred while calling o1.run")
    with pytest.raises(AnalysisError, match="^Spark no longer answers"), reaching(None), warehouse.growing(found):
        raise error
    found.tables.mkdir()
    monkeypatch.setattr(store, "_written", Mock(side_effect=error))
    with pytest.raises(AnalysisError, match="^Spark no longer answers"), reaching(None):
        store.frames(None, found)


@pytest.mark.parametrize("kind", [ConnectionRefusedError, Py4JNetworkError, Py4JError])
def test_a_call_that_fails_after_ctrl_c_is_no_dead_spark(kind):
    error = kind("Answer from Java side is empty")
    error.__context__ = ConnectionResetError()
    error.__context__.__context__ = KeyboardInterrupt()
    with pytest.raises(KeyboardInterrupt), reaching(None):
        raise error


def test_a_dead_spark_ends_a_sweep_with_a_sentence(monkeypatch):
    dead = Mock(master="local", defaultParallelism=1)
    dead.parallelize.side_effect = dead.cancelAllJobs.side_effect = ConnectionRefusedError
    monkeypatch.setattr("roamcast.analysis.spark.session.context", lambda master: dead)
    with pytest.raises(AnalysisError, match="^Spark no longer answers"):
        engine.run_all(dict, [{}], print)
