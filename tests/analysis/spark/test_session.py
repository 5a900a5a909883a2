"""Errors, progress and cancellation of jobs."""

import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import pytest
from py4j.protocol import Py4JError, Py4JNetworkError
from pyspark.errors import AnalysisException, PySparkException

from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.io.run import read
from roamcast.analysis.spark import launch, requirements, server_lease, session, shared_server
from roamcast.analysis.spark.session import cancel, get_session, running_jobs, tagged, translate_errors
from roamcast.cli.console import verbosity


def call_in_task(spark, function, argument):
    def task(batches):
        function(argument)
        yield from batches

    return spark.range(0, 1, numPartitions=1).mapInArrow(task, "id long").collect()


@pytest.mark.extended
def test_a_running_session_is_reused_and_never_replaced(spark):
    with pytest.raises(AnalysisError, match="already uses local"):
        get_session(master="local[99]")
    assert get_session() is spark


@pytest.mark.extended
@pytest.mark.parametrize(
    ("function", "argument", "message"),
    [
        (open, "/nowhere/0.jsonl", "a Spark worker cannot find /nowhere/0.jsonl"),
        (__import__, "gone", "a Spark worker cannot run Roamcast .No module named 'gone'"),
        (int, "x", "a Spark task failed: ValueError: invalid literal"),
        (read, "/nowhere", "/nowhere: no such folder"),
        (os._exit, 1, "a Spark worker died"),
    ],
)
def test_a_failed_task_gives_a_one_line_error(spark, function, argument, message):
    with pytest.raises(AnalysisError, match=f"^{message}.*$"), running_jobs(spark):
        call_in_task(spark, function, argument)


@pytest.mark.extended
@pytest.mark.parametrize(("query", "message"), [("SELEC 1", "'SELEC'"), ("SELECT x", "`x`"), ("SELECT 1/0", "by zero")])
def test_bad_sql_gives_a_one_line_error(spark, capfd, query, message):
    with pytest.raises(AnalysisError, match=f"^.*{message}.*$"), running_jobs(spark):
        spark.sql(query).collect()
    assert capfd.readouterr().err == ""


@pytest.mark.extended
@pytest.mark.parametrize("quiet", [False, True])
def test_a_terminal_shows_progress(spark, capsys, monkeypatch, quiet):
    monkeypatch.setattr(sys.stderr, "isatty", lambda: True)
    with verbosity(quiet), running_jobs(spark, 0.05):
        call_in_task(spark, time.sleep, 1)
    assert ("0 of 1 tasks done" in capsys.readouterr().err) != quiet


@pytest.mark.expensive
def test_cancel_spares_other_jobs(spark):
    def job(tag, seconds):
        with translate_errors(), tagged(spark, tag):
            return call_in_task(spark, time.sleep, seconds)

    with ThreadPoolExecutor() as pool:
        ours, theirs = pool.submit(job, "ours", 120), pool.submit(job, "theirs", 2)
        while not (ours.done() and theirs.done()):
            cancel(spark, "ours")
            time.sleep(0.2)
    assert "cancelled" in str(ours.exception())
    assert len(theirs.result()) == 1


@pytest.mark.parametrize("kind", [ConnectionRefusedError, Py4JNetworkError, Py4JError])
def test_a_call_that_fails_after_ctrl_c_is_an_interrupt(kind):
    error = kind("Answer from Java side is empty")
    error.__context__ = ConnectionResetError()
    error.__context__.__context__ = KeyboardInterrupt()
    with pytest.raises(KeyboardInterrupt), translate_errors():
        raise error


TRACEBACK = 'Traceback (most recent call last):\n  File "a.py", line 1\n    f()\n'
FAILURES = {
    "Job aborted\n  roamcast.analysis.errors.AnalysisError: run: damaged\nmore": "^run: damaged$",
    "StatusCode.UNAVAILABLE": "^the Spark Connect server does not answer",
    'Cannot run program "python9": error=2': r'cannot run Roamcast \(Cannot run program "python9"\)',
    "No module named 'roamcast'": r"cannot run Roamcast \(No module named 'roamcast'\)",
    f"FileNotFoundError: [Errno 2] No such file or directory: '/t/roamcast-{'a' * 32}.zip/x.csv'": "lacks /x.csv, ",
    "FileNotFoundError: [Errno 2] No such file or directory: '/runs/a'": "cannot find /runs/a; share the folder",
    "UnsatisfiedLinkError: /tmp/libsnappyjava.so": "not mounted with noexec",
    f"{TRACEBACK}KeyError: 1\n{TRACEBACK}ValueError: 2": "^a Spark task failed: ValueError: 2$",
    "division by zero SQLSTATE: 22012;\nthe plan": "^Spark failed: division by zero$",
    "x" * 600: "^Spark failed: x{500}$",
}


@pytest.mark.parametrize("text", FAILURES, ids=range(len(FAILURES)))
def test_sparks_failure_becomes_one_line_with_its_cause(text):
    with pytest.raises(AnalysisError, match=FAILURES[text]) as raised, translate_errors():
        raise PySparkException(text)
    assert not isinstance(raised.value, session.WorkerLostError)


@pytest.mark.parametrize(
    ("error", "kind", "message", "is_reusable"),
    [
        (PySparkException("Python worker exited unexpectedly"), session.WorkerLostError, "worker died", True),
        (PySparkException("ExecutorLostFailure: OutOfMemoryError"), session.WorkerLostError, "worker died", False),
        (ConnectionResetError(), AnalysisError, "no longer answers", True),
        (
            AnalysisException("[TABLE_OR_VIEW_NOT_FOUND] `x` is absent. Verify the spelling."),
            AnalysisError,
            '^invalid query: .* is absent. The query "SHOW TABLES" lists them all.$',
            True,
        ),
    ],
)
def test_a_lost_worker_has_its_own_error_and_a_server_without_memory_is_not_reused(
    monkeypatch, error, kind, message, is_reusable
):
    monkeypatch.setattr(server_lease, "is_reusable", True)
    with pytest.raises(kind, match=message), translate_errors():
        raise error
    assert server_lease.is_reusable == is_reusable


@pytest.mark.parametrize(
    ("options", "variable", "expected"),
    [
        ({"cores": 2}, "", ("shared", 2)),
        ({"cores": 3}, "", ("started", None, 3)),
        ({"cores": 2, "master": "local"}, "sc://exported", ("started", "local", 2)),
        ({}, "sc://exported", "sc://exported"),
        ({"remote": "sc://given"}, "sc://exported", "sc://given"),
    ],
)
def test_a_new_session_is_where_the_user_asks_and_shared_only_by_default(monkeypatch, options, variable, expected):
    monkeypatch.setenv("SPARK_REMOTE", variable)
    monkeypatch.setattr(requirements, "check", lambda master, remote: None)
    monkeypatch.setattr(session, "_current_session", lambda: None)
    monkeypatch.setattr(session, "_connect", str)
    monkeypatch.setattr(shared_server, "borrow", lambda cores: ("shared", cores) if cores == 2 else None)
    monkeypatch.setattr(launch, "start", lambda master, cores: ("started", master, cores))
    assert get_session(**options) == expected


def test_a_running_session_serves_its_own_master_and_refuses_another(monkeypatch):
    running = mock.Mock(**{"sparkContext.master": "local[2]"})
    monkeypatch.setattr(session, "_current_session", lambda: running)
    assert get_session() is get_session(master="local[2]") is running
    with pytest.raises(AnalysisError, match=r"already uses local\[2\]; stop that session to use local\[3\]"):
        get_session(master="local[3]")


@pytest.mark.parametrize(("error", "is_cancelled"), [(KeyboardInterrupt, True), (ValueError, False)])
def test_only_ctrl_c_cancels_the_jobs_and_a_callers_session_is_left_as_it_was(error, is_cancelled):
    spark = mock.Mock(**{"sparkContext.getLocalProperty.return_value": "true"})
    context = spark.sparkContext
    with pytest.raises(error), running_jobs(spark, None):
        context.setLocalProperty.assert_called_with(session.INTERRUPT_ON_CANCEL, "false")
        raise error
    context.setLocalProperty.assert_called_with(session.INTERRUPT_ON_CANCEL, "true")
    assert context.removeJobTag.mock_calls == context.addJobTag.mock_calls
    assert context.cancelJobsWithTag.mock_calls == context.addJobTag.mock_calls * is_cancelled
