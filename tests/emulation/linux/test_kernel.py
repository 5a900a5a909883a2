"""The calls into the kernel that need no privileges, and the search for programs."""

import os
import resource
import subprocess
import time
from pathlib import Path

import pytest

from roamcast.emulation.linux import kernel, programs


@pytest.mark.parametrize(
    ("limits", "allowed", "changed"),
    [
        ((500, 900), 500, None),
        ((100, 900), 300, (300, 900)),
        ((100, 200), 200, (200, 200)),
        ((100, -1), 300, (300, -1)),
    ],
)
def test_the_limit_on_open_files_only_rises_and_stays_within_the_hard_one(monkeypatch, limits, allowed, changed):
    changes = {}
    monkeypatch.setattr(resource, "getrlimit", lambda kind: limits)
    monkeypatch.setattr(resource, "setrlimit", changes.__setitem__)
    assert (kernel.allow_files(300), changes.get(resource.RLIMIT_NOFILE)) == (allowed, changed)


def test_a_process_has_its_start_time_only_while_it_lives():
    before = time.clock_gettime(time.CLOCK_BOOTTIME)
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as process:
        started = kernel.process_start(process.pid) / os.sysconf("SC_CLK_TCK")
        assert before - 1 <= started <= time.clock_gettime(time.CLOCK_BOOTTIME) + 1
        process.stdin.close()
        os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOWAIT)
        assert kernel.process_start(process.pid) is None


def test_missing_programs_are_named_together_with_each_package_once(monkeypatch):
    monkeypatch.setenv("PATH", "/nowhere")
    packages = {"sh": "dash", "no-such-a": "tools", "no-such-b": "tools"}
    [message] = programs.missing(packages, "this")
    assert (message.partition(";")[0], message.endswith("install tools")) == ("this needs no-such-a, no-such-b", True)


def test_search_folders_are_relative_to_the_callers_folder(tmp_path, monkeypatch):
    (tmp_path / "run/lib").mkdir(parents=True)
    monkeypatch.setenv("PYTHONPATH", "run/lib:run/absent:run:.")
    monkeypatch.setenv("LD_LIBRARY_PATH", "")
    assert programs.search_folders(tmp_path).keys() == {"PATH", "PYTHONPATH"}
    assert programs.search_folders_under(tmp_path, "/nowhere", str(tmp_path / "run")) == [Path(tmp_path, "run/lib")]
