"""The Spark that the analysis runs on: embedded and quiet by default, any master on request.

Runs are small beside what Spark is built for, so the embedded one is tuned for short jobs: no web page, a compiler
that starts fast. Nothing of it listens beyond loopback.
"""

from __future__ import annotations

import atexit
import locale
import logging
import os
import re
import signal
import socket
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import TYPE_CHECKING, BinaryIO

from py4j.java_gateway import JavaGateway
from py4j.protocol import Py4JError, Py4JJavaError
from pyspark import SparkConf, SparkContext
from pyspark.errors import PythonException
from pyspark.java_gateway import launch_gateway

import roamcast
from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.spark import requirements
from roamcast.util.stages import PROGRESS

if TYPE_CHECKING:
    from pyspark.sql import SparkSession

EMBEDDED = "local[*]"
CLASSES = "java.jsa"  # in the environment: classes that Java need not look for again, see cli/bootstrap/java.py
_STARTING, _LOADING = threading.Lock(), threading.Lock()  # one Spark at a time
_loaded: set[tuple[str, object]] = set()  # applications, and what told their workers to load what they need
# as SparkContext reads them (its regular expressions, and the schemes of its cluster managers)
_MASTER = re.compile(
    r"local(\[([0-9]+|\*)(, *[0-9]+)?\])?|local-cluster\[ *[0-9]+ *, *[0-9]+ *, *[0-9]+ *\]|yarn"
    r"|spark://[^\s/:,]+:[0-9]+(,[^\s/:,]+:[0-9]+)*|k8s://\S+"
)

# as a worker's Python says it
_MISSING = re.compile(r"FileNotFoundError: \[Errno 2\] No such file or directory: '([^'\n]*)'")
_NO_CODE = re.compile(r"""Cannot run program "[^"\n]*"|No module named '[^'\n]*'""")  # as its Java or Python says it

_PATIENCE = 5.0  # s for a master to take a connection; Spark itself would be silent for a minute or two
_FIRST_WORKER = 45.0  # s without a worker until a note says so; Spark waits forever
_LOOPBACK = re.compile(r"spark://(localhost|127(\.[0-9]+){3}):[0-9]+")

_COMMON = {
    "spark.app.name": "roamcast",
    "spark.ui.enabled": "false",
    "spark.ui.showConsoleProgress": "false",
    "spark.log.level": "ERROR",
    # for who looks at tables with this session: they are small, and times are s since the run started
    "spark.sql.shuffle.partitions": "4",
    "spark.sql.execution.arrow.pyspark.enabled": "true",
    "spark.sql.session.timeZone": "UTC",
    "spark.sql.caseSensitive": "true",
}

OPTIONS = "spark.driver.extraJavaOptions"
EMBEDDED_SETTINGS = {
    "spark.driver.host": "127.0.0.1",
    "spark.driver.bindAddress": "127.0.0.1",
    "spark.driver.memory": "2g",
    # few and short jobs: Java's second compiler and more than one thread that collects garbage cost more than they save
    # (alone, the first one would get 48 MB for its code, and queries of many joins fill that)
    OPTIONS: "-XX:TieredStopAtLevel=1 -XX:ReservedCodeCacheSize=240m -XX:+UseSerialGC -XX:-UsePerfData",
    "spark.sql.adaptive.enabled": "false",
    "spark.sql.codegen.wholeStage": "false",
    "spark.shuffle.compress": "false",
    "spark.rdd.compress": "false",
}


def check_master(master: str | None) -> None:
    """Whether a master's name has the form of one; whether it is there shows when Spark starts. Raises
    AnalysisError."""
    if master is not None and not _MASTER.fullmatch(master):
        raise AnalysisError(
            f"{master!r} is not a Spark master; give spark://HOST:PORT, local[N], yarn or "
            "k8s://HOST:PORT, or leave out --master for the embedded one"
        )


def session(master: str | None = None) -> SparkSession:
    """The running session, or a new one; as `context`."""
    from pyspark.sql import SparkSession

    context(master)
    return SparkSession.builder.getOrCreate()


def runs() -> bool:
    """Whether a Spark runs in this process."""
    return SparkContext._active_spark_context is not None


def context(master: str | None = None) -> SparkContext:
    """The running Spark, or a new one on `master` (any Spark master URL; embedded when None).

    Raises AnalysisError when no master answers, this machine lacks what Spark needs, or Spark cannot start, with what
    Java said.
    """
    check_master(master)
    with _STARTING:
        running = SparkContext._active_spark_context
        if running is not None and master in (None, running.master):
            return running
        requirements.check()
        _answers(master)
        if running is not None:
            running.stop()
        return _start(master or EMBEDDED)


def _load(_: int) -> None:
    """On a worker: what the tasks of an analysis need."""
    from roamcast.analysis.io import splits  # noqa: F401


def begin(master: str | None = None, load: Callable[[int], None] = _load) -> Callable[[], SparkContext]:
    """Start Spark beside what else there is to do; what comes back waits for it, and raises as `context` does.

    `load`: what a worker does at once, which is to load what its tasks need."""
    started: Future[SparkContext] = Future()

    def start() -> None:
        try:
            with _LOADING, reaching(master):
                running = context(master)
                if (running.applicationId, load) not in _loaded:
                    running.parallelize([0], 1).foreach(load)
                    _loaded.add((running.applicationId, load))
            started.set_result(running)
        except BaseException as error:
            started.set_exception(error)

    threading.Thread(target=start, daemon=True).start()
    return started.result


def _start(master: str) -> SparkContext:
    settings = dict(_COMMON)
    if master.startswith("local"):
        settings |= EMBEDDED_SETTINGS
        if (classes := Path(sys.prefix, CLASSES)).is_file():
            # without a word if it is of another Java
            settings[OPTIONS] += f" -XX:SharedArchiveFile={classes} -Xlog:disable"
        # it looks for an address of this machine's name before it reads its settings, and the name may have none
        os.environ.setdefault("SPARK_LOCAL_IP", "127.0.0.1")
    elif _LOOPBACK.fullmatch(master):  # its workers are on this machine, so no other needs to reach us
        os.environ.setdefault("SPARK_LOCAL_IP", "127.0.0.1")
    # workers run this Python
    os.environ.setdefault("PYSPARK_PYTHON", sys.executable)
    for name, value in child_environment().items():
        os.environ[name] = value
        if name.startswith("PYTHON"):
            settings[f"spark.executorEnv.{name}"] = value  # of executors that are not this Java's
    conf = SparkConf().setMaster(master).setAll(list(settings.items()))
    logging.getLogger().addFilter(_no_interrupt)
    logging.getLogger("py4j").setLevel(logging.CRITICAL)  # it logs what it raises, and how it ended after Ctrl-C
    said = tempfile.TemporaryFile()  # for Java's chatter, instead of the terminal; it keeps it for its life
    try:
        started = SparkContext(conf=conf, gateway=SparkContext._gateway or _java(conf, said))
    except Exception as error:
        raise AnalysisError(_why(master, error, said)) from error
    if master.startswith("spark://"):
        timer = threading.Timer(_FIRST_WORKER, _note_no_worker, [started])
        timer.daemon = True
        timer.start()
    return started


def _note_no_worker(spark: SparkContext) -> None:
    """A note rather than an error, because a busy cluster may have room later."""
    with suppress(Py4JError, OSError):  # Java has ended, which the command reports
        java = spark._jsc
        if java is not None and java.sc().getExecutorMemoryStatus().size() == 1:  # the driver alone
            PROGRESS.warning(
                "still waiting for a worker of %s: start one with a free core and 1 GB of memory that can reach this "
                "machine, or press Ctrl-C and leave out --master",
                spark.master,
            )


@contextmanager
def watched(spark: SparkContext, every: float = 5.0) -> Iterator[None]:
    """Report the time spent and the tasks of the current Spark stages to PROGRESS, at intervals of `every` s."""
    began, ended = time.monotonic(), threading.Event()

    def watch() -> None:
        with suppress(Py4JError, OSError):  # Java has ended, which the command reports
            while not ended.wait(every):
                tracker = spark.statusTracker()
                stages = [info for info in map(tracker.getStageInfo, tracker.getActiveStageIds()) if info]
                done, tasks = sum(info.numCompletedTasks for info in stages), sum(info.numTasks for info in stages)
                what = f"{done} of {tasks} tasks done in this step" if tasks else "combining results"
                if not ended.is_set():
                    PROGRESS.info("%.0f s: %s ...", time.monotonic() - began, what)

    if PROGRESS.isEnabledFor(logging.INFO):
        threading.Thread(target=watch, daemon=True).start()
    try:
        yield
    finally:
        ended.set()


@contextmanager
def reaching(master: str | None) -> Iterator[None]:
    """Around jobs: AnalysisError if Spark has died, or if a worker of `master` does not reach the files."""
    try:
        yield
    except (Py4JJavaError, PythonException) as error:  # the latter once a SparkSession exists
        if master is None or master.startswith("local"):
            raise
        if lacking := _NO_CODE.search(str(error)):
            raise AnalysisError(
                f"a worker of {master} cannot run Roamcast ({lacking[0]}); set up the checkout under the same path "
                "on every worker, or leave out --master for the embedded one"
            ) from None
        missing = _MISSING.search(str(error))
        if missing is None:
            raise
        raise AnalysisError(
            f"a worker of {master} does not find {missing[1]}: its workers must reach the files under "
            "the same path; share the folder with them, or leave out --master for the embedded "
            "one"
        ) from None
    except (ConnectionError, Py4JError) as error:
        if _follows_interrupt(error):  # Py4J then shuts its sockets, and PySpark's next call may fail
            raise KeyboardInterrupt from None
        if "Trace:" in str(error):  # Java has answered, to a wrong call
            raise
        raise AnalysisError(
            "Spark no longer answers: its Java was killed, or ran out of memory; free some memory and try again"
        ) from None


def _follows_interrupt(error: BaseException | None) -> bool:
    return error is not None and (isinstance(error, KeyboardInterrupt) or _follows_interrupt(error.__context__))


def _no_interrupt(record: logging.LogRecord) -> bool:
    """The command tells of Ctrl-C in a sentence. Py4J, if it comes while Java is called, would log a traceback."""
    return not (record.exc_info and isinstance(record.exc_info[1], KeyboardInterrupt))


def _java(conf: SparkConf, said: BinaryIO) -> JavaGateway:
    """Start Java. Whoever gives up meanwhile, at Ctrl-C or at the end of the program, takes along what has started so
    far: PySpark forgets the Java that it was starting, which would stay for ever."""
    before, thread = _children(), threading.get_native_id()

    def give_up() -> None:
        for pid in _children(thread) - before:
            os.kill(pid, signal.SIGKILL)

    atexit.register(give_up)  # if this is not the main thread, which may end first
    try:
        return launch_gateway(conf, {"stderr": said})  # type: ignore[no-untyped-call]  # pyspark's own
    except BaseException:
        give_up()
        raise
    finally:
        atexit.unregister(give_up)


def child_environment() -> dict[str, str]:
    """What every Python that we start needs beside our own environment: it finds these rooms wherever it starts, and
    takes no module from the folder it starts in, which may be anybody's run directory."""
    root = str(Path(roamcast.__file__).absolute().parents[1])
    # an empty part, as a trailing colon leaves it, means the folder it starts in
    paths = [path for path in os.environ.get("PYTHONPATH", "").split(os.pathsep) if path and path != root]
    found = {"PYTHONPATH": os.pathsep.join([root, *paths]), "PYTHONSAFEPATH": "1"}
    if locale.nl_langinfo(locale.CODESET).upper() not in ("UTF-8", "UTF8"):
        found["LC_ALL"] = "C.UTF-8"  # or Java finds no file whose name is not ASCII
    return found


def _answers(master: str | None) -> None:
    """Whether one of a spark:// master's addresses takes a connection; of the other kinds Spark finds out."""
    if master is None or not master.startswith("spark://"):
        return
    refused = []
    for address in master.removeprefix("spark://").split(","):
        host, _, port = address.rpartition(":")
        try:
            socket.create_connection((host, int(port)), _PATIENCE).close()
            return
        except OSError as error:
            refused.append(f"{address}: {error.strerror or error}")
    raise AnalysisError(
        f"no Spark master answers at {'; '.join(refused)}; start it, or leave out --master for the embedded one"
    )


def _children(thread: int | None = None) -> set[int]:
    """The processes that a thread has started, this one if none is given."""
    try:
        return set(
            map(int, Path(f"/proc/self/task/{thread or threading.get_native_id()}/children").read_text().split())
        )
    except OSError:
        return set()


def _why(master: str, error: Exception, said: BinaryIO) -> str:
    """What went wrong, in a line: the last that Java said when it ended, or what came back from it."""
    if "JAVA_GATEWAY_EXITED" not in str(error):
        told = [line.strip() for line in str(error).splitlines() if line.strip()]
        named = [line.removeprefix(": ") for line in told if line.startswith(": ")]  # as Py4J does
        what = (named or told or [type(error).__name__])[0]
        if "on a stopped SparkContext" in what:  # what is left when nobody has answered for a minute
            what = "no master answers there"
        return f"Spark does not start on {master}: {what}"
    said.seek(0)
    lines = [line.strip() for line in said.read(65536).decode(errors="replace").splitlines()]
    hints = [line for line in lines if line and not line.startswith(("at ", "... "))]  # no calls
    return (
        f"Spark does not start on {master}: {hints[-1] if hints else 'Java ended'}; Spark 4 needs Java 17 or later "
        "(JAVA_HOME or java on PATH)"
    )
