"""The SparkSession of an analysis, and the progress, cancellation and errors of its jobs.

Everything here works with a classic session and over Spark Connect. A caller's session is never stopped or
reconfigured.
"""

import logging
import os
import re
import threading
import time
import uuid
import warnings
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from typing import Any, cast

from py4j.protocol import Py4JError, Py4JJavaError
from pyspark import SparkContext
from pyspark.errors import AnalysisException, PySparkException
from pyspark.logger import PySparkLogger
from pyspark.sql import SparkSession

from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.spark import (
    embedded_environment,
    host_setup,
    launch,
    requirements,
    server_lease,
    shared_server,
    versions,
)
from roamcast.migrations.tables import successor_advice
from roamcast.util.stages import PROGRESS

CONNECT_PARALLELISM = 8  # assumed, because Spark Connect does not reveal the number of cores
CONNECT_RETRIES = 4  # about 5 s; PySpark's default is 10 minutes
LARGE_INPUT = 32 << 20  # bytes of Parquet in one table
MAX_MESSAGE = 500  # characters
INTERRUPT_ON_CANCEL = "spark.job.interruptOnCancel"  # a property of the thread that starts a job

# The parts of PySpark that Roamcast uses work with pandas 3.
warnings.filterwarnings("ignore", "PySpark does not yet fully support pandas", FutureWarning)

_lock = threading.Lock()
_connections: dict[str, SparkSession] = {}  # by URL


class WorkerLostError(AnalysisError):
    """The process that executed a task died. Other jobs may still succeed."""


def get_session(
    spark: SparkSession | None = None,
    master: str | None = None,
    remote: str | None = None,
    *,
    cores: int | None = None,
) -> SparkSession:
    """Return `spark`, else a session on `remote` or `master`, else this process's session, else a new one.

    A new session follows SPARK_REMOTE or `spark-submit`. Otherwise it is local, on `cores` processors (default: all):
    on the shared server if a command can have that, or else embedded.
    Raises AnalysisError if the server is unreachable, Spark cannot start, or it already runs on another master.
    """
    if spark is not None:
        return spark
    with _lock:
        if remote is None and (spark := _current_session()) is not None:
            current = "Spark Connect" if is_connect(spark) else spark.sparkContext.master
            if master not in (None, current):
                requirements.check(master)
                raise AnalysisError(f"this process already uses {current}; stop that session to use {master}")
            return spark
        if master is None:
            remote = remote or os.environ.get("SPARK_REMOTE")
        requirements.check(master, remote)
        if remote:
            return _connect(remote)
        is_default = master is None and embedded_environment.is_embedded(master)
        shared = shared_server.borrow(cores) if is_default else None
        return shared or launch.start(master, cores)


def is_connect(spark: SparkSession) -> bool:
    """Return whether the session is a Spark Connect client, which has no SparkContext."""
    return type(spark).__module__.startswith("pyspark.sql.connect")


def is_local(spark: SparkSession) -> bool:
    """Return whether tasks run on this machine."""
    if is_connect(spark):
        return spark is shared_server.current
    return str(spark.sparkContext.master).startswith("local")


def parallelism(spark: SparkSession) -> int:
    """Return the number of tasks that can run at once. Over Spark Connect, this is `spark.default.parallelism`."""
    if spark is shared_server.current:
        return shared_server.processors()
    if is_connect(spark):
        return int(spark.conf.get("spark.default.parallelism", None) or CONNECT_PARALLELISM)
    return spark.sparkContext.defaultParallelism


def prepare_for_input(spark: SparkSession, size: int) -> None:
    """Turn on adaptive execution and code generation if Roamcast's local Spark is to read a table of many bytes.

    They stay on for the rest of the session, because Spark plans a DataFrame only when the caller uses it.
    """
    if size >= LARGE_INPUT and spark.conf.get(launch.IS_TUNED, None):
        for key in launch.FOR_LARGE_INPUTS:
            spark.conf.set(key, "true")


def _current_session() -> SparkSession | None:
    if "SPARK_CONNECT_MODE_ENABLED" in os.environ:
        with suppress(PySparkException):
            return SparkSession.active()
    if (context := SparkContext._active_spark_context) is None:
        return None
    with translate_errors():
        spark = SparkSession._instantiatedSession
        if spark is None or spark.sparkContext is not context:
            spark = SparkSession(context)
        # Spark finds Python data sources through the active session, which is thread-local.
        spark._jsparkSession.setActiveSession(spark._jsparkSession)
    return spark


def _connect(url: str) -> SparkSession:
    if url in _connections and not cast(Any, _connections[url]).is_stopped:
        return _connections[url]
    if SparkContext._active_spark_context is not None:  # PySpark's functions serve one kind of session at a time
        raise AnalysisError("this process already runs Spark; stop that session to use Spark Connect")
    try:
        from pyspark.sql.connect.client.retries import DefaultPolicy
    except ImportError:
        raise AnalysisError(requirements.NO_CONNECT_CLIENT) from None
    warnings.filterwarnings("ignore", r"\[RETRIES_EXCEEDED\]")  # an error follows
    with translate_errors():
        spark = SparkSession.builder.remote(url).create()
        spark.client.set_retry_policies([DefaultPolicy(max_retries=CONNECT_RETRIES)])
        try:
            versions.require(server=spark.version)
            for key, value in launch.SQL_SETTINGS.items():
                spark.conf.set(key, value)
        except PySparkException, AnalysisError:  # later calls must not find this session
            spark.client.set_retry_policies([])
            spark.stop()
            if not _connections:
                os.environ.pop("SPARK_CONNECT_MODE_ENABLED", None)
            raise
    _connections[url] = spark
    return spark


@contextmanager
def running_jobs(spark: SparkSession, progress_interval: float | None = 5.0) -> Iterator[None]:
    """Wrap Spark actions: translate their errors, cancel them on Ctrl-C, and log their progress at an interval (s)."""
    tag = new_tag()
    with translate_errors(), tagged(spark, tag), ExitStack() as stack:
        if progress_interval is not None and PROGRESS.isEnabledFor(logging.INFO):
            stack.enter_context(_log_progress(spark, progress_interval))
        try:
            yield
        except BaseException as error:
            if _follows_interrupt(error):
                cancel(spark, tag)
            raise


def new_tag() -> str:
    """Return a unique job tag."""
    return f"roamcast-{uuid.uuid4().hex}"


@contextmanager
def tagged(spark: SparkSession, tag: str) -> Iterator[None]:
    """Tag the jobs that this thread starts, for `cancel`."""
    with ExitStack() as stack:
        if is_connect(spark):
            spark.addTag(tag)
            stack.callback(_call_if_alive, spark.removeTag, tag)
        else:  # a classic session's own tags cannot be cancelled from another thread
            context = spark.sparkContext
            context.addJobTag(tag)
            stack.callback(_call_if_alive, context.removeJobTag, tag)
            # If a task is interrupted while its Python worker starts, Spark kills the workers of all other jobs.
            previous = context.getLocalProperty(INTERRUPT_ON_CANCEL)
            context.setLocalProperty(INTERRUPT_ON_CANCEL, "false")
            stack.callback(_call_if_alive, context.setLocalProperty, INTERRUPT_ON_CANCEL, previous)
        yield


def _call_if_alive(method: Callable[..., object], *arguments: object) -> None:
    with suppress(Py4JError, OSError):  # the JVM has ended, which the command reports
        method(*arguments)


def cancel(spark: SparkSession, tag: str) -> None:
    """Cancel the running jobs with this tag, if Spark still answers. The session's other jobs continue."""
    with suppress(Py4JError, PySparkException, OSError):
        if is_connect(spark):
            spark.interruptTag(tag)
        else:
            spark.sparkContext.cancelJobsWithTag(tag)


@contextmanager
def _log_progress(spark: SparkSession, interval: float) -> Iterator[None]:
    started = time.monotonic()
    finished = threading.Event()
    counts: list[tuple[int, int]] = []  # completed and total tasks of each active stage

    def on_progress(stages: Any, **_: Any) -> None:
        counts[:] = [(stage.num_completed_tasks, stage.num_tasks) for stage in stages or () if not stage.done]

    def log() -> None:
        with suppress(Py4JError, OSError):  # the JVM has ended, which the command reports
            while not finished.wait(interval):
                if not is_connect(spark):
                    tracker = spark.sparkContext.statusTracker()
                    stages = map(tracker.getStageInfo, tracker.getActiveStageIds())
                    counts[:] = [(stage.numCompletedTasks, stage.numTasks) for stage in stages if stage]
                completed, total = map(sum, zip((0, 0), *counts))
                state = f"{completed} of {total} tasks done in this step" if total else "working"
                if not finished.is_set():
                    PROGRESS.info("%.0f s: %s ...", time.monotonic() - started, state)

    with ExitStack() as stack:
        stack.callback(finished.set)
        if is_connect(spark):
            spark.registerProgressHandler(cast(Any, on_progress))
            stack.callback(spark.removeProgressHandler, cast(Any, on_progress))
        threading.Thread(target=log, daemon=True).start()
        yield


@contextmanager
def translate_errors() -> Iterator[None]:
    """Raise Spark's failures as an AnalysisError of one line, whose `__context__` is the original."""

    def drop(record: logging.LogRecord) -> bool:
        return False

    # PySpark logs a failed query with its Java stack trace, besides raising the error.
    loggers = [PySparkLogger.getLogger(f"{kind}QueryContextLogger") for kind in ("SQL", "DataFrame")]
    for logger in loggers:
        logger.addFilter(drop)
    try:
        yield
    except (PySparkException, Py4JError, ConnectionRefusedError, ConnectionResetError) as error:
        if _follows_interrupt(error):  # Py4J then closes its socket, and PySpark's next call fails
            raise KeyboardInterrupt from None
        raise _translate(error) from None
    finally:
        for logger in loggers:
            logger.removeFilter(drop)


def _translate(error: Exception) -> AnalysisError:
    text = str(error).strip()
    if "OutOfMemoryError" in text:
        server_lease.is_reusable = False
    is_unanswered = not isinstance(error, PySparkException | Py4JJavaError) and "Trace:" not in text
    is_unavailable = re.search(r"RETRIES_EXCEEDED|StatusCode\.UNAVAILABLE", text)
    is_stopped = "stopped SparkContext" in text or "SparkContext was shut down" in text
    if is_unanswered or (shared_server.current and (is_unavailable or is_stopped)):
        return AnalysisError(
            "Spark no longer answers: its Java was killed, or ran out of memory; free some memory and try again"
        )
    if match := re.search(r"(?m)^\s*roamcast\.[\w.]+\.AnalysisError: (.+)", text):  # raised in a task
        return AnalysisError(match[1])
    if is_unavailable:
        return AnalysisError("the Spark Connect server does not answer; check its address and that it is running")
    if match := re.search(r"""Cannot run program "[^"\n]*"|No module named '[^'\n]*'""", text):
        return AnalysisError(
            f"a Spark worker cannot run Roamcast ({match[0]}); install Roamcast on every worker, and name its Python "
            "in PYSPARK_PYTHON"
        )
    if match := re.search(r"No such file or directory: '[^'\n]*/roamcast-\w{32}\.zip([^'\n]*)'", text):  # shipping.py
        return AnalysisError(
            f"a Spark worker lacks {match[1]}, because only a plug-in's modules are sent; put the data into a module, "
            "or open the file by an absolute path that all workers share"
        )
    if match := re.search(r"FileNotFoundError: \[Errno 2\] No such file or directory: '([^'\n]*)'", text):
        return AnalysisError(
            f"a Spark worker cannot find {match[1]}; share the folder under the same path on every worker, or use S3"
        )
    if re.search(r"UnsatisfiedLinkError: \S*libsnappy|not initialize class org\.xerial\.snappy", text):
        return AnalysisError(host_setup.NO_LIBRARY_FOLDER)
    if re.search(r"Python worker (exited unexpectedly|failed)|ExecutorLostFailure", text):
        return WorkerLostError("a Spark worker died: it was killed, or ran out of memory; run the command again")
    python_errors = re.findall(r"(?m)^  +\S.*\n([\w.]+(?:Error|Exception)\b.*)", text)
    if "Traceback (most recent call last)" in text and python_errors:
        return AnalysisError(f"a Spark task failed: {python_errors[-1][:MAX_MESSAGE]}")
    java_error = re.search(r"(?m)^: (.+)", text) if isinstance(error, Py4JJavaError) else None
    message = re.sub(r" SQLSTATE: \w+", "", java_error[1] if java_error else text.partition("\n")[0]).rstrip("; ")
    if missing := re.search(r"TABLE_OR_VIEW_NOT_FOUND[^`]*`([^`]+)`", message):
        if advice := successor_advice(missing[1]):
            return AnalysisError(f"{missing[1]}: no such table; {advice}")
        message = f'{message.partition(" Verify")[0]} The query "SHOW TABLES" lists them all.'
    prefix = "invalid query" if isinstance(error, AnalysisException) else "Spark failed"
    return AnalysisError(f"{prefix}: {message[:MAX_MESSAGE]}")


def _follows_interrupt(error: BaseException | None) -> bool:
    return error is not None and (isinstance(error, KeyboardInterrupt) or _follows_interrupt(error.__context__))
