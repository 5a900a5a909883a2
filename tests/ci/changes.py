"""Finds the changed files, and the tests whose subject they are. Paths are relative to the checkout."""

from __future__ import annotations

import ast
import subprocess
from collections.abc import Collection
from pathlib import Path

# Seconds before the latest commit in which commits count as one change. A fresh clone cannot tell which are new.
RECENT = 4 * 3600
PACKAGING = ("pyproject.toml", "requirements.lock", "cli/bootstrap/locks/")
# The subjects that neither a test's path nor its imports show, as prefixes of paths.
SUBJECTS = {
    "tests/analysis/spark/test_deployments.py": ("analysis/spark/", *PACKAGING),
    "tests/analysis/spark/test_shipping.py": ("emulation/studies/engine.py", "emulation/studies/inputs.py"),
    "tests/analysis/spark/test_versions.py": ("analysis/spark/", *PACKAGING),
    "tests/analysis/report/test_browser.py": ("analysis/report/templates/",),
    "tests/cli/bootstrap/test_minimal_roots.py": ("roamcast", "cli/bootstrap/", "requirements.lock"),
    "tests/cli/compiler/test_build.py": ("cli/compiler/", "node/", "emulation/radio/", *PACKAGING),
    "tests/cli/test_install.py": PACKAGING,
    "tests/cli/test_launcher.py": ("roamcast", "cli/bootstrap/", *PACKAGING),
    "tests/cli/test_vagrantfile.py": ("Vagrantfile",),
    "tests/system/test_stock_kernel.py": ("Vagrantfile", "src/roamcast/util/sudo.py"),
    "tests/system/test_aarch64.py": ("node/wire/", *PACKAGING),
}
# The tests in these folders run the node as a whole.
END_TO_END = ("tests/system/", "tests/regressions/")


def _git(*arguments: str) -> list[str]:
    return subprocess.run(["git", *arguments], check=True, capture_output=True, text=True).stdout.splitlines()


def commit_count() -> int:
    """Return the length of the history. Raises CalledProcessError outside a repository."""
    return int(_git("rev-list", "--count", "HEAD")[0])


def changed_files(base: str | None) -> list[str]:
    """Return the files that differ from the commit `base`, or else the uncommitted and RECENT changes.

    Raises CalledProcessError for an unknown commit.
    """
    committed = []
    if not base:
        latest = int(_git("log", "-1", "--format=%ct")[0])
        committed = _git("log", f"--max-age={latest - RECENT}", "--name-only", "--format=")
    untracked = _git("ls-files", "--others", "--exclude-standard")
    return sorted({*committed, *_git("diff", "--name-only", base or "HEAD", "--"), *untracked})


def distance(test_file: str, changed: Collection[str]) -> int | None:
    """Return how directly the changes concern a file of tests, or None if they do not.

    0: the file, its module or a listed subject; 1: its folder or one of its imports; 2: its top-level package.
    """
    mirror = Path(test_file).relative_to("tests")
    module = mirror.with_name(mirror.name.removeprefix("test_"))
    subjects = (test_file, str(module), *SUBJECTS.get(test_file, ()))
    if any(file.startswith(subjects) for file in changed):
        return 0
    folders = {Path(file).parent for file in changed if "/" in file}
    if mirror.parent in folders or not _imported_files(test_file).isdisjoint(changed):
        return 1
    package = "node" if test_file.startswith(END_TO_END) else mirror.parts[0]
    return 2 if any(folder.parts[0] == package for folder in folders) else None


def _imported_files(test_file: str) -> set[str]:
    """Return the possible paths of the modules that a file imports with `from`."""
    files = set()
    for node in ast.parse(Path(test_file).read_text()).body:
        if isinstance(node, ast.ImportFrom) and node.module:
            for module in (node.module, *(f"{node.module}.{alias.name}" for alias in node.names)):
                path = module.replace(".", "/") + ".py"
                files |= {path.removeprefix("roamcast/"), f"src/{path}"}
    return files
