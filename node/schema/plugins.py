"""Parts that come from outside the checkout: found by entry point or by file, and told apart by the SHA-256 of their
text.

A part is code that runs with the user's rights. So a scenario and a node's file name a part and never a file: code is
found in an installed package that declares it (entry points of a group), or in files that the user names in an
environment variable. Models of movement and metrics are found by this, too (mobility/plugins.py).
"""

from __future__ import annotations

import ast
import hashlib
import importlib.util
import os
import site
import sysconfig
from collections.abc import Iterator
from functools import cache, lru_cache
from importlib import metadata
from pathlib import Path
from types import ModuleType
from typing import Any, NamedTuple

PluginKind = tuple[str, str, str]
# group of entry points, variable with files, name in a file
PARTS: PluginKind = ("roamcast.parts", "ROAMCAST_PARTS", "PARTS")
_loading: set[PluginKind] = set()
_OURS = ("roamcast", "node", "mobility", "topologies", "emulation", "analysis", "cli")
_LIBRARIES = tuple(
    Path(folder).resolve()
    for folder in (sysconfig.get_path("stdlib"), *site.getsitepackages(), site.getusersitepackages())
)


class PluginError(ImportError):
    """A part that cannot be loaded; str() is one line with the cure."""


class Plugin(NamedTuple):
    """What was found, and where it came from."""

    name: str  # of the entry point, or of the file
    value: Any
    file: Path
    source: str  # distribution and version, or the file's name
    sha256: str  # of the file

    def told(self) -> dict[str, str]:
        """For the manifest of a run."""
        return {"name": self.name, "from": self.source, "file": self.file.name, "sha256": self.sha256}

    def text(self) -> bytes:
        """What was loaded. Raises PluginError where the file says something else by now."""
        try:
            text = self.file.read_bytes()
        except OSError as error:
            raise PluginError(
                f"{self.file}: cannot be read any more: {error.strerror}; put it back and start again"
            ) from None
        if hashlib.sha256(text).hexdigest() != self.sha256:
            raise PluginError(f"{self.file}: has changed since it was loaded; start again")
        return text


def discover(kind: PluginKind) -> tuple[Plugin, ...]:
    """All parts of a kind. Raises PluginError."""
    if kind in _loading:
        raise PluginError(
            f"{kind[1]}: a file imports a module that is itself built from the parts, such as the broker; import "
            "only the modules listed in docs/how-to/plugins.md"
        )
    _loading.add(kind)
    try:
        return load(kind, os.environ.get(kind[1], ""))
    finally:
        _loading.discard(kind)


@lru_cache(maxsize=8)
def load(kind: PluginKind, files: str) -> tuple[Plugin, ...]:
    """The same, of these files and what is installed; each is loaded once."""
    group, variable, attribute = kind
    return (
        *_installed(group),
        *(_of_file(Path(name), variable, attribute) for name in files.split(os.pathsep) if name),
    )


def _installed(group: str) -> Iterator[Plugin]:
    for point in sorted(metadata.entry_points(group=group), key=lambda point: point.name):
        source = f"{point.dist.name} {point.dist.version}" if point.dist else point.value
        try:
            value = point.load()
            spec = importlib.util.find_spec(point.module)
        except Exception as error:  # other people's code
            raise PluginError(
                f"{source}: {group}: {point.value}: cannot be loaded ({type(error).__name__}: {error}); "
                "correct or uninstall it"
            ) from None
        file = Path(spec.origin) if spec is not None and spec.origin is not None else Path(point.module)
        yield Plugin(point.name, value, file, source, _digest(file))


def _of_file(file: Path, variable: str, attribute: str) -> Plugin:
    try:
        digest = hashlib.sha256(file.read_bytes()).hexdigest()
    except OSError as error:
        raise PluginError(
            f"{variable}: {file}: cannot be read: {error.strerror}; give Python files, with {os.pathsep} between them"
        ) from None
    spec = importlib.util.spec_from_file_location(f"roamcast_part_{file.stem}_{digest[:8]}", file)
    if spec is None or spec.loader is None:
        raise PluginError(f"{variable}: {file}: not a Python file; give one whose name ends in .py")
    module: ModuleType = importlib.util.module_from_spec(spec)
    try:
        spec.loader.exec_module(module)
    except Exception as error:
        raise PluginError(
            f"{variable}: {file}: cannot be loaded ({type(error).__name__}: {error}); correct it"
        ) from None
    if not hasattr(module, attribute):
        raise PluginError(f"{variable}: {file}: found no {attribute} in it; see docs/how-to/plugins.md")
    return Plugin(file.stem, getattr(module, attribute), file, file.name, digest)


def _digest(file: Path) -> str:
    try:
        return hashlib.sha256(file.read_bytes()).hexdigest()
    except OSError:
        return ""


def source_digest(part: Plugin) -> str:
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
