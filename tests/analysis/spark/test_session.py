"""Errors, progress and cancellation of jobs."""

import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from py4j.protocol import Py4JError, Py4JNetworkError

from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.io.run import read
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
