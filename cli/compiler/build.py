"""Runs mypyc's build hook, hatch-mypyc, on a copy of the sources.

The hook derives module names from paths, so it cannot work on a checkout's top-level folders. It also leaves its output
beside the sources, where an extension module would hide later edits.
"""

from __future__ import annotations

import os
import re
import shlex
import shutil
import subprocess
import sys
import sysconfig
import tempfile
from pathlib import Path

from roamcast import compiled

# Compiled code depends on the types and constants of all that it imports, so any edit here makes a build stale.
PACKAGES = ("emulation", "mobility", "node", "topologies")
CONFIG = "cli/compiler/mypyc.toml"
C_FLAGS = (
    "-ffp-contract=off",  # a fused multiply-add rounds differently from Python
    "-fno-plt",  # shortens each call into the interpreter
    "-fvisibility=hidden",  # allows direct calls and inlining within the library
    "-Wno-all",  # even when silenced, these checks take minutes on so long a file
    "-w",  # mypyc would treat a new compiler's warnings as errors
)


class BuildError(Exception):
    """mypyc or the C compiler failed. The message is their output."""


def missing_tools() -> list[str]:
    """Return a sentence for each prerequisite that pip cannot install and this machine lacks."""
    problems = []
    compiler = shlex.split(os.environ.get("CC") or sysconfig.get_config_var("CC") or "cc")[0]
    if shutil.which(compiler) is None:
        problems.append(f"found no C compiler ({compiler}); on Debian, as root: apt install gcc libc6-dev")
    header = Path(sysconfig.get_path("include"), "Python.h")
    if not header.is_file():
        problems.append(f"found no Python headers ({header}); on Debian, as root: apt install python3-dev")
    return problems


def build(destination: Path) -> None:
    """Compile the sources and replace the folder `destination` with the result. Raises BuildError and OSError."""
    destination.parent.mkdir(parents=True, exist_ok=True)
    with (
        tempfile.TemporaryDirectory() as project,
        tempfile.TemporaryDirectory(dir=destination.parent) as scratch,
    ):
        sources = copy_sources(Path(project))
        _run_hook(project)
        result = Path(scratch, "build")
        for path in Path(project).rglob(f"*{compiled.SUFFIX}"):
            _copy(path, result / path.relative_to(project))
        compiled.write_index(result, Path(project, "roamcast"), sources)
        if destination.exists():
            destination.rename(Path(scratch, "old"))
        result.rename(destination)


def copy_sources(project: Path) -> list[Path]:
    """Fill the folder `project` with a pyproject.toml and the package. Return the package's files."""
    config = compiled.SOURCES / CONFIG
    paths = [path for name in PACKAGES for path in (compiled.SOURCES / name).rglob("*.py*")]
    paths = [path for path in paths if path.suffix in (".py", ".pyi") and path.stem.isidentifier()]
    copies = [_copy(path, project / "roamcast" / path.relative_to(compiled.SOURCES)) for path in (config, *paths)]
    (project / "roamcast/__init__.py").touch()
    settings = config.read_text()
    if level := os.environ.get("MYPYC_OPT_LEVEL"):  # as for mypyc's own command
        settings = re.sub(r'opt_level = "\w"', f'opt_level = "{level}"', settings)
    (project / "pyproject.toml").write_text(settings)
    return copies


def _run_hook(project: str) -> None:
    result = subprocess.run(
        [sys.executable, "-P", "-m", "hatchling", "build", "--target=wheel", "--hooks-only"],
        cwd=project,
        env=os.environ | {"CPPFLAGS": " ".join([*C_FLAGS, os.environ.get("CPPFLAGS", "")])},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )
    if result.returncode:
        raise BuildError(result.stdout.rpartition("Error while invoking Mypyc:")[2].strip())


def _copy(source: Path, destination: Path) -> Path:
    destination.parent.mkdir(parents=True, exist_ok=True)
    shutil.copy(source, destination)
    return destination
