"""Compiles a copy of the sources with mypyc, and installs the result once a short run has matched plain Python.

mypyc derives module names from paths, so it cannot work on a checkout's top-level folders.
"""

import fcntl
import importlib.util
import json
import os
import shlex
import shutil
import subprocess
import sys
import sysconfig
import tomllib
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from roamcast import compiled
from roamcast.cli.compiler import rules
from roamcast.cli.compiler.dependencies import import_closure
from roamcast.cli.console import info

MODULE_LIST = "cli/compiler/modules.toml"
SETUP_SCRIPT = "cli/compiler/mypyc_setup.py"
MYPY_PLUGIN = "cli/compiler/float_sums.py"
NODE_USERS = ("cli", "emulation", "experiments", "extensions", "node")  # may extend a compiled class


class BuildError(Exception):
    """mypyc or the C compiler failed, or the build did not behave like plain Python. The message has the details."""


def missing_tools() -> list[str]:
    """Return a sentence for each prerequisite that this machine lacks."""
    problems = []
    compiler = shlex.split(os.environ.get("CC") or sysconfig.get_config_var("CC") or "cc")[0]
    if shutil.which(compiler) is None:
        problems.append(f"found no C compiler ({compiler}); on Debian, as root: apt install gcc libc6-dev")
    header = Path(sysconfig.get_path("include"), "Python.h")
    if not header.is_file():
        problems.append(f"found no Python headers ({header}); install them, or use a Python from uv, which has them")
    if not all(map(importlib.util.find_spec, ("mypyc", "setuptools"))):
        problems.append("found no mypyc or no setuptools; in the checkout, run pip install '.[lab]'")
    return problems


def build() -> None:
    """Bring `compiled.BUILD` up to date. Raises OSError, and BuildError after writing it to `log_file()`.

    One process builds at a time. The others wait, and then use its result.
    """
    with _lock():
        if compiled.current_modules():
            return
        for leftover in compiled.BUILD.parent.glob(f"{_beside_build('partial').name}*"):  # of a killed build
            shutil.rmtree(leftover, ignore_errors=True)
        scratch = _beside_build(f"partial-{os.getpid()}")  # a killed build's compiler may still be writing
        try:
            check_rules()
            result = _compile(scratch)
            _verify(result)
            if compiled.BUILD.exists():
                compiled.BUILD.rename(scratch / "old")
            result.rename(compiled.BUILD)
            _beside_build("failed").unlink(missing_ok=True)
            log_file().unlink(missing_ok=True)
        except BuildError as error:
            log_file().write_text(f"{error}\n")
            _beside_build("failed").write_text(_fingerprint())
            raise
        finally:
            shutil.rmtree(scratch, ignore_errors=True)


def check_rules() -> None:
    """Raise BuildError, with a line for each place, if the sources break a rule for compiled modules."""
    others = [file for package in NODE_USERS for file in (compiled.SOURCES / package).rglob("[!.]*.py")]
    with _reporting_syntax():
        violations = rules.violations(compiled.SOURCES, compiled_files(), others)
    if violations:
        raise BuildError("\n".join(violations))


def log_file() -> Path:
    """Return the file with the reason of the latest failed build."""
    return _beside_build("log")


def has_failed() -> bool:
    """Return whether the latest build failed, with the present sources and Python."""
    marker = _beside_build("failed")
    return marker.is_file() and marker.read_text() == _fingerprint()


def compiled_files() -> list[Path]:
    """Return the source files of the modules to compile."""
    listed = tomllib.loads((compiled.SOURCES / MODULE_LIST).read_text())

    def expand(names: list[str]) -> set[Path]:
        files: set[Path] = set()
        for name in names:
            path = compiled.SOURCES / name
            if path.is_dir():
                files.update(path.rglob("*.py"))
            elif not _is_of_missing_extension(name):
                files.add(path)
        return files

    files = expand(listed["include"]) - expand(listed["exclude"])
    return sorted(file for file in files if file.stem.isidentifier() and file.stem != "__init__")


def _is_of_missing_extension(name: str) -> bool:
    package, *inner = name.split("/")
    return package == "extensions" and not (compiled.SOURCES / package / inner[0] / "__init__.py").is_file()


def source_files() -> list[Path]:
    """Return all files that a build depends on. Raises BuildError if one has a syntax error."""
    with _reporting_syntax():
        imported = import_closure(compiled.SOURCES, compiled_files())
    return [compiled.SOURCES / MODULE_LIST, compiled.SOURCES / SETUP_SCRIPT, compiled.SOURCES / MYPY_PLUGIN, *imported]


@contextmanager
def _reporting_syntax() -> Iterator[None]:
    try:
        yield
    except SyntaxError as error:
        raise BuildError(f"{error.filename}:{error.lineno}: {error.msg}") from None


def _beside_build(suffix: str) -> Path:
    return compiled.BUILD.with_suffix(f".{suffix}")


def _fingerprint() -> str:
    return json.dumps(compiled.describe(compiled.SOURCES, source_files()))


@contextmanager
def _lock() -> Iterator[None]:
    compiled.BUILD.parent.mkdir(parents=True, exist_ok=True)
    with _beside_build("lock").open("w") as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            info("waiting for the build of another command")
            fcntl.flock(file, fcntl.LOCK_EX)
        yield


def _compile(scratch: Path) -> Path:
    """Return a new folder in `scratch` with the extension modules and their index."""
    package = scratch / "roamcast"
    copies = []
    for source in source_files():
        copy = package / source.relative_to(compiled.SOURCES)
        copy.parent.mkdir(parents=True, exist_ok=True)
        copies.append(Path(shutil.copy(source, copy)))
    for folder in (package, *package.rglob("*/")):
        (folder / "__init__.py").touch()
    (scratch / "mypy.ini").write_text(f"[mypy]\nplugins = roamcast/{MYPY_PLUGIN}\n")
    result = scratch / "result"
    modules = [f"roamcast/{file.relative_to(compiled.SOURCES)}" for file in compiled_files()]
    _python(package / SETUP_SCRIPT, result, *modules, cwd=scratch)
    compiled.write_index(result, package, copies)
    return result


def _verify(result: Path) -> None:
    program = ("-m", "roamcast.cli.compiler.verification")
    variables = {compiled.FOLDER: str(result), "PYTHONPATH": os.pathsep.join(map(os.path.abspath, sys.path))}
    plain = _python(*program, variables=variables | {compiled.PURE_PYTHON: "1"})
    native = _python(*program, variables=variables | {compiled.PURE_PYTHON: "0"})
    if native.startswith("plain"):
        raise BuildError("the sources have changed during the build")
    if native.split()[1:] != plain.split()[1:]:
        raise BuildError("a short run gave other records than with plain Python")


def _python(*arguments: object, cwd: Path | None = None, variables: dict[str, str] | None = None) -> str:
    """Run Python and return its standard output. Raises BuildError if it fails."""
    command = [sys.executable, "-P", *map(str, arguments)]
    done = subprocess.run(command, cwd=cwd, env=os.environ | (variables or {}), capture_output=True, text=True)
    if done.returncode:
        raise BuildError((done.stdout + done.stderr).strip() or f"the compiler ended with status {done.returncode}")
    return done.stdout
