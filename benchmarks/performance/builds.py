"""The builds that a benchmark compares: an earlier commit, and this checkout both plain and compiled."""

import os
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

from benchmarks.measured import ROOT

CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "roamcast", "baselines")
PURE_PYTHON = "ROAMCAST_PURE_PYTHON"


class Build(NamedTuple):
    name: str
    command: list[str]  # starts the command line
    env: dict[str, str]


def baseline(revision: str) -> Build:
    """Check out a commit with its own locked dependencies, or reuse that checkout. Raises ValueError if unknown."""
    found = subprocess.run(
        ["git", "rev-parse", "--verify", "--short=8", f"{revision}^{{commit}}"],
        cwd=ROOT,
        capture_output=True,
        text=True,
    )
    if found.returncode:
        raise ValueError(f"{revision!r} is no commit of this repository; give a hash, a tag or a branch")
    commit = found.stdout.strip()
    folder = CACHE / commit
    if not folder.exists():
        subprocess.run(["git", "clone", "--quiet", "--no-checkout", ROOT, folder], check=True)
    subprocess.run(["git", "checkout", "--quiet", "--detach", commit], cwd=folder, check=True)
    env = _environment(folder) | {PURE_PYTHON: "1"}
    setup = ["./roamcast", "check", "topologies/park-30.toml"]  # the launcher installs the dependencies
    subprocess.run(setup, cwd=folder, env=env, stdout=subprocess.DEVNULL, check=True)
    return Build(commit, [str(folder / "roamcast")], env)


def plain() -> Build:
    return Build("plain", [sys.executable, "-P", "-m", "roamcast.cli"], _environment(ROOT) | {PURE_PYTHON: "1"})


def compiled() -> Build:
    """Compile the checkout if necessary. Raises ValueError if that fails."""
    build = Build("compiled", plain().command, _environment(ROOT))
    if subprocess.run([*build.command, "compile"], env=build.env, stdout=sys.stderr).returncode:
        raise ValueError("the checkout could not be compiled; use --no-compile to measure it plain")
    return build


def _environment(checkout: Path) -> dict[str, str]:
    inherited = {key: value for key, value in os.environ.items() if key not in (PURE_PYTHON, "PYTHONDONTWRITEBYTECODE")}
    return inherited | {"PYTHONPATH": str(checkout / "src")}
