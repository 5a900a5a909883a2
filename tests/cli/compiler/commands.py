"""Runs Python and the command on a copy of the checkout, with its own compiled build."""

import os
import subprocess
import sys
from pathlib import Path

from roamcast import compiled
from tests.support.checkout import ROOT

PLAIN = {compiled.PURE_PYTHON: "1"}


def environment(checkout: Path) -> dict[str, str]:
    return os.environ | {"PYTHONPATH": f"{checkout / 'src'}:{ROOT}", compiled.PURE_PYTHON: "0", "MYPYC_OPT_LEVEL": "0"}


def python(checkout: Path, *arguments: object, status: int = 0, **variables: str) -> str:
    """Run Python on a checkout, and return all its output."""
    command = [sys.executable, "-P", *map(str, arguments)]
    done = subprocess.run(command, cwd=checkout, env=environment(checkout) | variables, capture_output=True, text=True)
    assert done.returncode == status, done.stdout + done.stderr
    return done.stdout + done.stderr


def roamcast(checkout: Path, *arguments: object, **options) -> str:
    return python(checkout, "-m", "roamcast.cli", *arguments, **options)


def is_compiled(checkout: Path, **variables: str) -> bool:
    program = "from roamcast.emulation.scheduler import Clock; print(type(Clock.run).__name__)"
    native = python(checkout, "-c", program, **variables) == "method_descriptor\n"
    assert ("(compiled)" in roamcast(checkout, "--version", **variables)) == native
    return native
