"""Starts `roamcast` for the tests and the benchmark of the guest."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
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


def require_mininet() -> str:
    """Return the interpreter that has Mininet-WiFi, or skip the test."""
    python, absent = installation.find_python(Path.cwd())
    if "mn_wifi" in absent:
        pytest.skip("Mininet-WiFi is not installed")
    return python


def roamcast(folder: Path, *words: object, **options: Any) -> subprocess.CompletedProcess[str]:
    """Run a command in `folder` to completion; `options` are those of subprocess.run."""
    options = {"env": environment(), "input": "", "timeout": TIMEOUT, **options}
    return subprocess.run([*CLI, *map(str, words)], cwd=folder, capture_output=True, text=True, **options)


def ordinary_user(folder: Path) -> dict[str, Any]:
    """Return options for `roamcast` that drop root privileges, if any.

    The unprivileged user gets `folder` and a copy of the guest. Skips the test if that user cannot run this Python, for
    example because it is in root's home directory.
    """
    if os.geteuid() != 0:
        return {}
    try:
        subprocess.run([CLI[0], "-c", ""], user=NOBODY, group=NOBODY, extra_groups=[], check=True)
    except PermissionError:
        pytest.skip("only root can start this Python")
    built = cache.folder()
    shutil.copytree(built, folder / "roamcast/guest" / built.name, dirs_exist_ok=True)
    for path in (folder, folder / "roamcast/guest"):
        os.chown(path, NOBODY, NOBODY)
    variables = environment(XDG_CACHE_HOME=str(folder), HOME=str(folder))
    return {"user": NOBODY, "group": NOBODY, "extra_groups": [], "env": variables}
