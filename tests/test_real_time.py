"""The marker `real_time`, on a small suite whose tests suspend the latency probe."""

import re
import subprocess
import sys
from collections import Counter

import pytest

SUITE = """
import os, pathlib, signal, time
import pytest
from tests.support import real_time
from tests.support.real_time import report_stall, safety

pytestmark = pytest.mark.real_time

@pytest.fixture(autouse=True)
def attempt(request):
    real_time.MAX_LATENCY = 600  # real stalls must not change the counts
    with open("attempts", "a") as file:
        print(request.node.name, file=file)
    return pathlib.Path("attempts").read_text().split().count(request.node.name)

@pytest.fixture(scope="module")
def shared():
    return []

@pytest.fixture
def late_setup(attempt):
    stall()
    assert attempt == 2

def stall():
    real_time.MAX_LATENCY = 0.1
    probe = int(pathlib.Path("/proc/thread-self/children").read_text())
    os.kill(probe, signal.SIGSTOP)
    time.sleep(0.3)
    os.kill(probe, signal.SIGCONT)

def test_passes():
    stall()

def test_recovers(attempt, shared, tmp_path):
    (tmp_path / "run").mkdir()
    shared.append(attempt)
    stall()
    assert shared == [2]

def test_setup_recovers(late_setup):
    pass

def test_reports_its_stall(attempt):
    report_stall()
    assert attempt == 3

def test_always_fails():
    stall()
    assert False

def test_no_stall(attempt):
    assert attempt == 2

def test_unsafe(attempt):
    stall()
    with safety():
        assert attempt == 2

def test_crashes():
    stall()
    raise KeyError

def test_skips_after_failing(attempt):
    stall()
    assert attempt == 2
    pytest.skip()
"""
EXPECTED = {
    "test_passes": ("PASSED", 1),
    "test_recovers": ("PASSED", 2),
    "test_setup_recovers": ("PASSED", 2),
    "test_reports_its_stall": ("PASSED", 3),
    "test_always_fails": ("FAILED", 3),
    "test_no_stall": ("FAILED", 1),
    "test_unsafe": ("FAILED", 1),
    "test_crashes": ("FAILED", 1),
    "test_skips_after_failing": ("FAILED", 2),
}


@pytest.mark.expensive
@pytest.mark.parametrize("workers", ["0", "2"])
def test_only_timing_failures_during_a_stall_are_repeated(tmp_path, workers):
    (tmp_path / "test_suite.py").write_text(SUITE)
    options = ["-p", "tests.conftest", "-p", "no:randomly", "-rA", "-n", workers, "--basetemp=temporary"]
    done = subprocess.run([sys.executable, "-m", "pytest", *options], cwd=tmp_path, capture_output=True, text=True)
    attempts = Counter((tmp_path / "attempts").read_text().split())
    outcomes = re.findall(r"(?m)^([A-Z]+) test_suite.py::(\w+)", done.stdout)
    assert {name: (outcome, attempts[name]) for outcome, name in outcomes} == EXPECTED, done.stdout
    assert done.returncode == 1
    assert "repeated after a stall: test_suite.py::test_recovers (2 attempts)" in done.stdout
