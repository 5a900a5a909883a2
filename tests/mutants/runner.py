"""Runs tests against a mutant, in a copy of the checkout.

Each run is a fork, which saves importing the libraries again. The parent must therefore never import roamcast.
"""

import os
import signal
import sys
import tempfile
from collections.abc import Sequence
from functools import cache
from importlib.util import cache_from_source
from pathlib import Path

import pytest
from hypothesis import Phase, settings

from tests.mutants.operators import Mutant
from tests.support.checkout import copy_checkout

CPU_LIMIT = 45.0  # seconds for one test and its fixtures, beyond which the mutant is taken to loop forever
TIMEOUT = 600  # seconds of wall-clock time for one test, for deadlocks
PYTEST_OPTIONS = ("-x", "--tb=no", "--assert=plain", "--disable-plugin-autoload", "-p", "no:cacheprovider")
CI = "not (expensive or wifi)"
TIERS = (f"{CI} and not extended", f"{CI} and extended")  # as pytest's -m; the quick tests end most mutants
CURRENT_TEST = Path("current-test")  # a file, so that the name outlives a killed process


class BrokenTest(Exception):
    """A test fails even without a mutant."""


class Plugin:
    """Makes pytest's results repeatable, and kills the process if a test hangs."""

    def pytest_configure(self, config: pytest.Config) -> None:
        config.addinivalue_line("markers", "timeout: replaced by this plugin's timers")

    def pytest_sessionstart(self) -> None:
        phases = [Phase.explicit, Phase.generate]  # no shrinking
        settings.register_profile("mutants", settings(), phases=phases, database=None, derandomize=True)
        settings.load_profile("mutants")

    def pytest_collection_modifyitems(self, items: list[pytest.Function]) -> None:
        # A real-time test can fail by chance, and Spark takes longer to start than all the other tests run.
        items[:] = [
            item for item in items if not item.get_closest_marker("real_time") and "spark" not in item.fixturenames
        ]

    def pytest_runtest_logstart(self, nodeid: str) -> None:
        _start(nodeid)


def enter_copy(parent: str) -> None:
    """Copy the checkout into a new folder in `parent`, and make this process work and import there."""
    copy = copy_checkout(Path(tempfile.mkdtemp(dir=parent)), "tests", "benchmarks", "docs")
    os.chdir(copy)
    sys.path[:0] = [str(copy / "src"), str(copy)]
    sys.dont_write_bytecode = False


def failing_test(mutant: Mutant, tests: Sequence[Path]) -> str | None:
    """Return the first test that fails with the mutant, or None if the mutant survives. Raises BrokenTest."""
    _write_source(mutant.file, mutant.source())
    test = _first_failure([str(file) for file in tests])
    _write_source(mutant.file, mutant.original)
    if test and _fails_without_mutant(test):
        raise BrokenTest(f"{test} fails without a mutant")
    return test


@cache
def _fails_without_mutant(test: str) -> bool:
    return _first_failure([test]) is not None


def _write_source(file: Path, text: str) -> None:
    file.write_text(text)
    # Python would reuse the bytecode after a change within the same second that keeps the size.
    Path(cache_from_source(str(file))).unlink(missing_ok=True)


def _first_failure(tests: Sequence[str]) -> str | None:
    if child := os.fork():
        _, status = os.waitpid(child, 0)
        return CURRENT_TEST.read_text() if status else None
    passed = False
    try:
        for stream in (sys.stdout, sys.stderr):
            os.dup2(os.open(os.devnull, os.O_WRONLY), stream.fileno())
        for name in [name for name in sys.modules if name.partition(".")[0] == "tests"]:
            del sys.modules[name]  # imported from the original checkout
        # One session per file and tier, so that the files after a failure are not even imported.
        passed = all(_passes(test, tier) for tier in TIERS for test in tests)
    finally:
        os._exit(0 if passed else 1)


def _passes(test: str, tier: str) -> bool:
    _start(test)
    code = pytest.main([*PYTEST_OPTIONS, "-m", tier, test], [Plugin()])
    return code in (pytest.ExitCode.OK, pytest.ExitCode.NO_TESTS_COLLECTED)


def _start(test: str) -> None:
    """Note the test's name, and restart the timers whose signals kill this process."""
    CURRENT_TEST.write_text(test)
    signal.setitimer(signal.ITIMER_PROF, CPU_LIMIT)
    signal.alarm(TIMEOUT)
