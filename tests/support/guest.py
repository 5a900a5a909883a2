"""Starts `roamcast` for the tests and the benchmark of the guest."""

import contextlib
import functools
import os
import shutil
import subprocess
import sys
import sysconfig
import time
from pathlib import Path
from typing import Any

import pytest

from roamcast.emulation.guest import cache
from roamcast.emulation.worlds.mininet import installation

CLI = (sys.executable, "-P", "-m", "roamcast.cli")
ROOT = Path(__file__).resolve().parents[2]
TIMEOUT = 1800.0  # s; a busy machine slows a guest down without changing its results
NOBODY = 65534


def environment(**more: str) -> dict[str, str]:
    path = f"{ROOT}/src:{ROOT}:{os.environ.get('PYTHONPATH', '')}".rstrip(":")
    return {**os.environ, "PYTHONPATH": path, **more}


@functools.cache
def require_mininet() -> str:
    """Return the interpreter that has Mininet-WiFi, or skip the test."""
    python, absent = installation.find_python(Path.cwd())
    if "mn_wifi" in absent:
        pytest.skip("Mininet-WiFi is not installed; `roamcast setup mininet` does that")
    return python


def roamcast(folder: Path, *words: object, python: str = CLI[0], **options: Any) -> subprocess.CompletedProcess[str]:
    """Run a command in `folder` to completion; `options` are those of subprocess.run."""
    options = {"env": environment(), "input": "", "timeout": TIMEOUT, **options}
    return subprocess.run([python, *CLI[1:], *map(str, words)], cwd=folder, capture_output=True, text=True, **options)


def ordinary_user(folder: Path) -> dict[str, Any]:
    """Return options for `roamcast` that drop root privileges, if any.

    The unprivileged user gets `folder` and a copy of the cache. If this Python is in root's home directory, the
    system's takes its place. Skips the test if that has another version.
    """
    if os.geteuid() != 0:
        return {}
    variables = environment(XDG_CACHE_HOME=str(folder), HOME=str(folder))
    python = CLI[0]
    try:
        subprocess.run([CLI[0], "-c", ""], user=NOBODY, group=NOBODY, extra_groups=[], check=True)
    except PermissionError:
        python = f"/usr/bin/python{sysconfig.get_python_version()}"
        variables["PYTHONPATH"] += f":{sysconfig.get_path('purelib')}"
        if not os.path.exists(python):
            pytest.skip("only root can start this Python")
    built = cache.folder()
    shutil.copytree(built, folder / "roamcast/guest" / built.name, dirs_exist_ok=True)
    if (sources := installation.cache_folder().parent).is_dir():
        shutil.copytree(sources, folder / "roamcast" / sources.name, dirs_exist_ok=True)
    for path in (folder, folder / "roamcast/guest"):
        os.chown(path, NOBODY, NOBODY)
    return {"python": python, "user": NOBODY, "group": NOBODY, "extra_groups": [], "env": variables}


def until(condition) -> None:
    deadline = time.monotonic() + TIMEOUT
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.1)


def processes() -> list[tuple[int, int, int, str]]:
    """The pid, parent, session and name of each living process."""
    found = []
    for file in Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError):
            name, _, rest = file.read_text().partition("(")[2].rpartition(")")
            state, parent, _, session = rest.split()[:4]
            if state != "Z":
                found.append((int(file.parent.name), int(parent), int(session), name))
    return found
