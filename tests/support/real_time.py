"""The pytest plugin behind the marker `real_time`: a test that fails while the machine stalls is run again.

The test fails unless one of MAX_ATTEMPTS attempts passes. A failure inside `with safety():` is final.
"""

import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass

import pytest
from _pytest.runner import runtestprotocol

MAX_ATTEMPTS = 3
MAX_LATENCY = 0.1  # s; a longer scheduling delay is a stall
TIMING_ERRORS = (AssertionError, TimeoutError, subprocess.TimeoutExpired)
LATENCY_PROBE = """
import select, time
worst, interval, finished, last = 0.0, 0.02, [], time.monotonic()
print("ready", flush=True)
while not finished:
    finished = select.select([0], [], [], interval)[0]
    now = time.monotonic()
    worst = max(worst, now - last - interval)
    last = now
print(worst)
"""


@dataclass
class _Attempt:
    stalled: bool = False
    final: bool = False  # it had a failure that no stall explains


_attempt = _Attempt()


@contextmanager
def safety() -> Iterator[None]:
    """Mark assertions that must hold however late processes run, such as "no event is delivered twice".

    Put them before the assertions that depend on timing, which would otherwise end the attempt first.
    """
    try:
        yield
    except AssertionError:
        _attempt.final = True
        raise


def report_stall() -> None:
    """Report a stall that the test measured in its own processes, and that the latency probe may have missed."""
    _attempt.stalled = True


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_protocol(item: pytest.Item, nextitem: pytest.Item | None) -> bool | None:
    if item.get_closest_marker("real_time") is None:
        return None
    item.ihook.pytest_runtest_logstart(nodeid=item.nodeid, location=item.location)
    for report in _run_attempts(item, nextitem):
        item.ihook.pytest_runtest_logreport(report=report)
    item.ihook.pytest_runtest_logfinish(nodeid=item.nodeid, location=item.location)
    return True


def _run_attempts(item: pytest.Item, nextitem: pytest.Item | None) -> list[pytest.TestReport]:
    """Return the reports of the attempt that decides the test."""
    global _attempt
    failed_attempt = []
    for number in range(1, MAX_ATTEMPTS + 1):
        if failed_attempt:
            item.session._setupstate.teardown_exact(item.session)  # module fixtures may hold the stalled run
        _attempt = _Attempt()
        with _latency_probe() as worst_latency:
            reports = runtestprotocol(item, log=False, nextitem=nextitem)
            stalled = worst_latency() > MAX_LATENCY or _attempt.stalled
        reports[-1].attempts = number  # xdist passes a report's attributes on
        if failed_attempt and any(report.skipped for report in reports):
            break
        if not any(report.failed for report in reports) or _attempt.final or not stalled:
            return reports
        failed_attempt = reports
    return failed_attempt


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(call: pytest.CallInfo) -> Iterator[None]:
    if call.excinfo is not None and not call.excinfo.errisinstance(TIMING_ERRORS):
        _attempt.final = True
    return (yield)


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    for reports in terminalreporter.stats.values():
        for report in reports:
            if getattr(report, "attempts", 1) > 1:
                terminalreporter.write_line(f"repeated after a stall: {report.nodeid} ({report.attempts} attempts)")


@contextmanager
def _latency_probe() -> Iterator[Callable[[], float]]:
    """Yield a function that ends a sleeping process and returns its worst scheduling latency, in seconds."""
    command = [sys.executable, "-I", "-S", "-c", LATENCY_PROBE]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        try:
            process.stdout.readline()
            yield lambda: float(process.communicate("\n")[0])
        finally:
            process.kill()
