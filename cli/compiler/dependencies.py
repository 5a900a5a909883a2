"""The source files that a compiled build depends on.

Compiled code relies on the types and constants of the modules that it imports, directly or not. The compiler sees only
the files found here and leaves all other names untyped, so an edit to any other file cannot affect the build.
"""

import ast
from collections.abc import Iterable, Iterator
from pathlib import Path

# The packages whose imports are followed. Those of the others would lead to every trace format.
FOLLOWED = ("emulation", "experiments", "extensions", "node")


def import_closure(root: Path, modules: Iterable[Path]) -> list[Path]:
    """Return the files `modules` and all that they import from `root`, the folder of the package `roamcast`."""
    found: set[Path] = set()
    pending = list(modules)
    while pending:
        path = pending.pop()
        if path not in found:
            found.add(path)
            if path.relative_to(root).parts[0] in FOLLOWED:
                pending.extend(_imported_files(root, path))
    return sorted(found)


def _imported_files(root: Path, path: Path) -> Iterator[Path]:
    for statement in ast.walk(ast.parse(path.read_bytes(), path)):
        if isinstance(statement, ast.ImportFrom) and (statement.module or "").startswith("roamcast."):
            for alias in statement.names:  # a submodule, or else a name in the module
                if file := file_of(root, f"{statement.module}.{alias.name}") or file_of(root, f"{statement.module}"):
                    yield file


def file_of(root: Path, module: str) -> Path | None:
    """Return the file that gives the types of a module of Roamcast, if there is such a module."""
    base = root.joinpath(*module.split(".")[1:])
    candidates = (base.with_suffix(".pyi"), base.with_suffix(".py"), base / "__init__.py")
    return next((file for file in candidates if file.is_file()), None)
