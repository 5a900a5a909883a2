"""Parallel runs: crashed workers, timeouts and cleanup."""

import os
import signal
import subprocess
import sys
import time
from contextlib import suppress
from pathlib import Path

import pytest

from roamcast.analysis import AnalysisError
from roamcast.experiments.studies import backends, engine
from tests.support.command import ENVIRONMENT


def doomed(given: dict) -> dict:
    """A run that may kill its Spark worker, or never end."""
    if given.get("how") == "forever":
        with pytest.MonkeyPatch.context() as patch:  # the worker goes on to other tests' runs
            patch.setattr(backends, "TIMEOUT", 1)
            return backends.Backend(forever, ()).execute(given)
    if "how" in given:
        os.kill(os.getpid(), given["how"])
    return {"of": given["at"], "by": os.getpid()}


def forever(given: dict) -> dict:
    try:
        while True:
            time.sleep(0.001)
    except Exception:
        return {}


@pytest.mark.expensive
@pytest.mark.parametrize("at_once", [1, 3])
def test_a_run_that_kills_its_worker_fails_alone(at_once):
    """The other runs continue in other processes."""
    given: list[dict] = [{"at": at} for at in range(8)]
    for at, how in ((1, signal.SIGKILL), (4, signal.SIGABRT), (6, "forever")):
        given[at]["how"] = how
    results = {}
    engine.run_all(doomed, given, lambda one, result: results.update({one["at"]: result}), at_once)
    assert [at for at, result in sorted(results.items()) if "failed" in result] == [1, 4, 6]
    assert len(results) == 8
    assert (
        results[1]["failed"]
        == results[4]["failed"]
        == "the process died: it was killed, or the machine ran out of memory"
    )
    assert results[6]["failed"] == "it took more than 1 s"


def broken(given: dict) -> dict:
    raise ImportError("no such package")


@pytest.mark.extended
def test_an_error_not_caused_by_a_run_ends_the_sweep():
    with pytest.raises(AnalysisError, match="a Spark task failed: ImportError: no such package"):
        engine.run_all(broken, [{}, {}], lambda given, result: pytest.fail("was kept"))


def descendants(pid: int | str) -> list[str]:
    own = []
    with suppress(FileNotFoundError, ProcessLookupError):  # the process has ended meanwhile
        for thread in Path(f"/proc/{pid}/task").iterdir():
            with suppress(FileNotFoundError, ProcessLookupError):  # or this thread, as Java's do all the time
                own += (thread / "children").read_text().split()
    return own + [one for child in own for one in descendants(child)]


@pytest.mark.expensive
def test_sweep_processes_exit_when_their_caller_ends(tmp_path):
    """No orphan remains, however the caller ends."""
    program = (
        "from roamcast.experiments.studies import engine, store\n"
        "from roamcast.extensions.papers.experiments import result_files\n"
        "from roamcast.extensions.papers.experiments import simulators\n"
        "SMALL = {'dispatchers': 12, 'available': 12, 'patterns': 2, 'subscribers': 0.5}\n"
        "runs = [SMALL | {'rate': 3, 'publish': 40.0, 'seed': seed} for seed in range(1, 200)]\n"
        "from pathlib import Path\n"
        f"engine.run_all(simulators.execute, runs, lambda given, result: result_files.write(Path({str(tmp_path)!r}, "
        "store.key(given) + '.json'), result), 2)"
    )
    process = subprocess.Popen([sys.executable, "-P", "-c", program], env=ENVIRONMENT, start_new_session=True)
    until = time.monotonic() + 600
    while process.poll() is None and time.monotonic() < until and len(list(tmp_path.glob("*.json"))) < 2:
        time.sleep(0.05)
    children = descendants(process.pid)
    assert len(children) >= 3  # Java, and what it has started
    process.kill()
    process.wait()
    while any(Path("/proc", child).exists() for child in children):
        assert time.monotonic() < until, "a process works on for nobody"
        time.sleep(0.05)
