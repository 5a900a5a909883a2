"""Ctrl-C and SIGTERM at inconvenient moments: one line, the right exit code, nothing left running."""

import os
import signal
import subprocess
import sys
import time
from contextlib import suppress
from pathlib import Path

import pytest

from tests.support.command import ENVIRONMENT, ROOT, here

SCENARIO = """
[run]
duration = 20
[mobility]
model = "static"
positions = [[0, 0], [100, 0]]
[workload]
kinds = 2
subscriptions = 2
publish_interval = 2
"""
LIBRARY = """
import os, signal, time
try:
    os.kill(os.getpid(), signal.{name})
    time.sleep(60)
except BaseException as error:
    {outcome}
"""


def start(tmp_path: Path, *words: str, first: Path | None = None) -> subprocess.Popen:
    (tmp_path / "two.toml").write_text(SCENARIO)
    paths = os.pathsep.join(map(str, [*([first] if first else []), ROOT / "src"]))
    return subprocess.Popen(
        [sys.executable, "-P", "-m", "roamcast.cli", *words],
        cwd=tmp_path,
        env={**ENVIRONMENT, "PYTHONPATH": paths},
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )


@pytest.mark.extended
@pytest.mark.parametrize("name", ["SIGINT", "SIGTERM"])
@pytest.mark.parametrize(
    "outcome",
    [
        "raise",
        "raise ImportError('no capsule') from None",
        "raise type('PanicException', (BaseException,), {})() from None",
    ],
)
def test_an_interrupt_while_libraries_are_loading(tmp_path, name, outcome):
    """Extension modules may turn an interrupt into any other exception."""
    (tmp_path / "first").mkdir()
    (tmp_path / "first" / "pydantic.py").write_text(LIBRARY.format(name=name, outcome=outcome))
    process = start(tmp_path, "run", "two.toml", first=tmp_path / "first")
    out, err = process.communicate(timeout=600)
    assert (process.returncode, out, err) == (130, "", "roamcast: interrupted\n")
    assert not (tmp_path / "runs").exists()


@pytest.mark.expensive
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_an_interrupt_during_the_analysis_after_a_run(tmp_path, number):
    """The run is complete, its path is printed, and Spark exits with the command."""
    process = start(tmp_path, "run", "two.toml", "--out", "run")
    deadline = time.monotonic() + 600
    manifest = tmp_path / "run" / "manifest.json"
    while not (
        (java := children(process.pid)) and manifest.exists() and '"outcome": "complete"' in manifest.read_text()
    ):
        assert process.poll() is None
        assert time.monotonic() < deadline
        time.sleep(0.05)
    time.sleep(0.5)
    process.send_signal(number)
    out, err = process.communicate(timeout=600)
    assert process.returncode in (130, -signal.SIGINT), err
    assert "Traceback" not in err, err
    assert err.endswith("roamcast: interrupted\n")
    assert out.startswith("Ran 20 s in ")
    assert "recorded in run\n" in out
    assert '"outcome": "complete"' in manifest.read_text()
    while any(Path("/proc", str(pid)).exists() for pid in java):
        assert time.monotonic() < deadline, "Java outlives its program"
        time.sleep(0.05)


@pytest.mark.expensive
def test_an_interrupt_while_tasks_read_frames(tmp_path):
    """The command is waiting for the JVM, where Py4J would print a traceback. The frames stay uncommitted."""
    (tmp_path / "two.toml").write_text(SCENARIO)
    assert here("run", "two.toml", "--no-analysis", "--out", "run", cwd=tmp_path).returncode == 0
    capture = tmp_path / "run" / "captures" / "0.pcap"
    data = capture.read_bytes()
    capture.write_bytes(data[:24] + 200 * data[24:])  # enough to be reading for a while
    process = start(tmp_path, "capture", "ingest", "run")
    deadline = time.monotonic() + 600
    reading = tmp_path / "run" / "tables" / "frames"
    while not reading.exists():
        assert process.poll() is None
        assert time.monotonic() < deadline
        time.sleep(0.02)
    java = children(process.pid)
    process.send_signal(signal.SIGINT)
    out, err = process.communicate(timeout=600)
    assert (process.returncode, out) == (130, ""), err
    assert [line for line in err.splitlines() if "(Spark) ..." not in line] == ["roamcast: interrupted"]
    assert sorted(path.name for path in tmp_path.iterdir()) == ["run", "two.toml"]
    assert not list(reading.glob("*/_captures.json"))
    while any(Path("/proc", str(pid)).exists() for pid in java):
        assert time.monotonic() < deadline, "Java outlives its program"
        time.sleep(0.05)


def children(pid: int) -> list[int]:
    """Return the child processes, such as the JVM."""
    found = []
    for thread in Path(f"/proc/{pid}/task").iterdir():
        with suppress(FileNotFoundError, ProcessLookupError):  # it has ended meanwhile
            found += [
                int(line)
                for line in (thread / "children").read_text().split()
                if b"java" in Path("/proc", line, "cmdline").read_bytes()
            ]
    return found


@pytest.mark.expensive
def test_two_runs_into_one_directory_at_once(tmp_path):
    processes = [start(tmp_path, "run", "two.toml", "--no-analysis", "--out", "run") for _ in range(3)]
    ended = [(*process.communicate(timeout=600), process.returncode) for process in processes]
    assert sorted(code for *_, code in ended) == [0, 2, 2]
    for out, err, code in ended:
        if code:
            assert out == ""
            assert err == "roamcast: run: exists already; choose another with --out, or remove it\n"
    assert '"outcome": "complete"' in (tmp_path / "run" / "manifest.json").read_text()


PROGRAM = """
import abc, contextlib, signal, sys, time
import roamcast.cli.__main__, roamcast.cli.main
from roamcast import cli
from roamcast.cli import signals

def arrive(*_):
    signal.raise_signal(signal.{name})

def in_a_finalizer():
    type("Finalized", (), dict(__del__=arrive))()

def in_a_bare_except():
    with contextlib.suppress(BaseException):
        arrive()

def as_a_failed_optional_import():
    with contextlib.suppress(ImportError):
        try:
            arrive()
        except BaseException:
            raise ImportError from None

def while_pandas_loads():
    "Cython's modules register their memory views, and drop whatever that raises."
    register = abc.ABCMeta.register

    def interrupted(kind, other):
        if other.__name__ == "_memoryviewslice":
            abc.ABCMeta.register = register
            arrive()
        return register(kind, other)

    abc.ABCMeta.register = interrupted
    import pandas

def twice():
    with contextlib.suppress(BaseException):
        arrive()
    with contextlib.suppress(BaseException):
        time.sleep(30)

def on_purpose():
    try:
        arrive()
    except KeyboardInterrupt:
        signals.acknowledge()
    time.sleep(0.3)
    sys.exit(0)

def command():
    {where}()
    time.sleep(30)
    return 0

signal.signal(signal.SIGINT, signal.default_int_handler)
cli.main.main = command
sys.exit(cli.__main__.main())
"""


def run_with_signal(name: str, where: str) -> tuple[int, str]:
    command = [sys.executable, "-c", PROGRAM.format(name=name, where=where)]
    ended = subprocess.run(command, cwd=Path(__file__).parents[2], capture_output=True, text=True)
    return ended.returncode, ended.stderr


@pytest.mark.extended_after(2)
@pytest.mark.parametrize("name", ["SIGINT", "SIGTERM"])
@pytest.mark.parametrize(
    "where", ["in_a_finalizer", "in_a_bare_except", "as_a_failed_optional_import", "while_pandas_loads", "twice"]
)
def test_a_swallowed_interrupt_still_ends_the_command(name, where):
    assert run_with_signal(name, where) == (130, "roamcast: interrupted\n")


def test_a_command_may_treat_an_interrupt_as_a_normal_exit():
    assert run_with_signal("SIGINT", "on_purpose") == (0, "")
