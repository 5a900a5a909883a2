"""Mobility models and metrics from outside the checkout.

node/schema/outside.py finds them by entry point or by file, just as it finds node parts.
"""

from __future__ import annotations

import ast
import hashlib
import importlib.util
import site
import sysconfig
from collections.abc import Iterator
from functools import cache
from pathlib import Path

from node.schema.outside import Kind, OutsideError, Part, loaded, parts

__all__ = ["METRICS", "MODELS", "OutsideError", "Part", "code", "loaded", "models", "parts"]

# group of entry points, variable with files, name in a file
MODELS: Kind = ("roamcast.mobility", "ROAMCAST_MOBILITY", "MODELS")
METRICS: Kind = ("roamcast.metrics", "ROAMCAST_METRICS", "METRICS")
_OURS = ("roamcast", "node", "mobility", "topologies", "emulation", "analysis", "cli")
_LIBRARIES = tuple(
    Path(folder).resolve()
    for folder in (sysconfig.get_path("stdlib"), *site.getsitepackages(), site.getusersitepackages())
)


def models() -> dict[str, Part]:
    """The mobility models by name. Raises OutsideError."""
    found: dict[str, Part] = {}
    for part in parts(MODELS):
        given = part.value if isinstance(part.value, dict) else {part.name: part.value}
        for name, model in given.items():
            if not callable(model):
                raise OutsideError(
                    f"{part.source}: {name}: found no function; a model is move(hosts, duration, seed, **parameters)"
                )
            if name in found:
                raise OutsideError(f"{part.source}: {name}: found in {found[name].source}, too; rename one of them")
            found[name] = part._replace(name=name, value=model)
    return found


def code(part: Part) -> str:
    """A digest of what decides the results of a part: its file, its author's modules that this imports, and the version
    of its package. For a file that stands alone, it is its SHA-256."""
    version = "" if part.source == part.file.name else part.source
    if not (more := version + _imported(part.file)):
        return part.sha256
    return hashlib.sha256((part.sha256 + more).encode()).hexdigest()


@cache
def _imported(file: Path) -> str:
    """The digests of the modules that `file` imports, directly or not. Cached, because a process loads them once."""
    found: dict[Path, str] = {}
    todo = [start := file.resolve()]
    while todo:
        if (path := todo.pop()) in found:
            continue
        try:
            text = path.read_bytes()
            found[path] = hashlib.sha256(text).hexdigest()
            todo += _imports(ast.parse(text), path, start)
        except (OSError, SyntaxError, ValueError):  # no such module, or none that Python could load
            continue
    return "".join(sorted(digest for path, digest in found.items() if path != start))


def _imports(tree: ast.AST, path: Path, start: Path) -> Iterator[Path]:
    """The files that the imports of the module in `path` may mean. By its text, because some run only later."""
    for node in ast.walk(tree):
        if not isinstance(node, ast.Import | ast.ImportFrom):
            continue
        module, level = (node.module, node.level) if isinstance(node, ast.ImportFrom) else (None, 0)
        for alias in node.names:
            names = (f"{module}.{alias.name}" if module else alias.name).split(".")
            for folder in path.parents[level - 1 : level] if level else _folders(names[0], start):
                for count in range(1, len(names) + 1):
                    place = folder.joinpath(*names[:count])
                    yield from (place / "__init__.py", place.with_name(f"{place.name}.py"))


def _folders(name: str, start: Path) -> list[Path]:
    """The folders that hold a top-level module; none for ours, and for installed ones but that of `start`."""
    try:
        spec = None if name in _OURS else importlib.util.find_spec(name)
    except (ImportError, ValueError):
        return []
    if spec is None:
        return []
    places = spec.submodule_search_locations or ([spec.origin] if spec.has_location and spec.origin else [])
    return [
        place.parent
        for place in (Path(one).resolve() for one in places)
        if start.is_relative_to(place) or not any(map(place.is_relative_to, _LIBRARIES))
    ]
