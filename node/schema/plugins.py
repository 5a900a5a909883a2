"""Loads plugins: the parts of a node, mobility models and metrics.

A plugin runs with the user's rights, so a scenario can name one but never its file. Code comes only from the entry
points of installed packages, or from files listed in an environment variable.
"""

import ast
import hashlib
import importlib.util
import os
import site
import sys
import sysconfig
import traceback
from collections.abc import Iterable, Iterator
from functools import cache, lru_cache
from pathlib import Path
from types import ModuleType
from typing import Any, NamedTuple

from roamcast.errors import RoamcastError

type PluginKind = tuple[str, str, str]  # entry point group, environment variable, module attribute
PARTS: PluginKind = ("roamcast.parts", "ROAMCAST_ROUTING_PLUGINS", "PARTS")
ADAPTERS: PluginKind = ("roamcast.adapters", "ROAMCAST_MIDDLEWARE_PLUGINS", "ADAPTER")
_loading: set[PluginKind] = set()
_OWN_PACKAGES = "roamcast node mobility topologies emulation extensions experiments analysis cli".split()
_IMPORT_CYCLE = (
    "imports a module that itself loads the plugins, such as the broker; see docs/how-to/simulate/plugins.md"
)
_LIBRARIES = tuple(
    Path(folder).resolve()
    for folder in (sysconfig.get_path("stdlib"), *site.getsitepackages(), site.getusersitepackages())
)


class PluginError(RoamcastError, ImportError):
    """A plugin cannot be loaded. The message says how to fix that."""


class PluginCrash(RoamcastError):
    """A plugin raised an exception, which is the `__cause__`, during a run. The message says where and when."""


class Plugin(NamedTuple):
    """A loaded plugin and its origin."""

    name: str  # of the entry point, or of the file
    value: Any
    file: Path
    source: str  # distribution and version, or the file's name
    sha256: str  # of the file

    def manifest_entry(self) -> dict[str, str]:
        """Return the plugin's entry for a run's manifest."""
        return {"name": self.name, "from": self.source, "file": self.file.name, "sha256": self.sha256}

    def text(self) -> bytes:
        """Return the source that was loaded. Raises PluginError if the file has changed since."""
        try:
            text = self.file.read_bytes()
        except OSError as error:
            raise PluginError(f"{self.file}: {error.strerror}; restore the file and start again") from None
        if hashlib.sha256(text).hexdigest() != self.sha256:
            raise PluginError(f"{self.file}: has changed since it was loaded; start again")
        return text

    def is_installed(self) -> bool:
        """Return whether the plugin comes from a package, as opposed to a file in an environment variable."""
        return self.source != self.file.name

    def modules(self) -> list[Path]:
        """Return the files of the author's modules that the plugin imports, directly or indirectly."""
        return list(_imported(self.file))

    def module_texts(self) -> dict[str, bytes]:
        """Return the source of `modules`, by the relative paths under which a copy of the plugin would import them.

        Raises PluginError if one has changed since it was loaded.
        """
        search_path = {Path(folder).resolve() for folder in sys.path}
        texts = {}
        for path, digest in _imported(self.file).items():
            root = next((folder for folder in path.parents if folder in search_path), path.parent)
            texts[path.relative_to(root).as_posix()] = self._replace(file=path, sha256=digest).text()
        return texts

    def is_stale(self) -> bool:
        """Return whether the file, or a module of its author that it imports, has changed since it was loaded."""
        return _digest(self.file) != self.sha256 or _imported(self.file) != _imported.__wrapped__(self.file)


def discover(kind: PluginKind) -> tuple[Plugin, ...]:
    """Return all plugins of a kind. Raises PluginError."""
    if kind in _loading:
        raise PluginError(f"{kind[1]}: a file {_IMPORT_CYCLE}")
    _loading.add(kind)
    try:
        return load(kind, os.environ.get(kind[1], ""))
    finally:
        _loading.discard(kind)


@lru_cache(maxsize=8)
def load(kind: PluginKind, files: str) -> tuple[Plugin, ...]:
    """Load the installed plugins and those in `files`, a list like PATH."""
    group, variable, attribute = kind
    paths = [Path(name) for name in files.split(os.pathsep) if name]
    return *_installed(group), *(_load_file(path, variable, attribute) for path in paths)


def _may_be_installed(group: str) -> bool:
    """Return False if no package declares the group. This spares a node the megabytes of `importlib.metadata`."""
    try:
        files = (file for folder in sys.path for file in Path(folder).glob("*-info/entry_points.txt"))
        return any(map(os.path.isfile, sys.path)) or any(group.encode() in file.read_bytes() for file in files)
    except OSError:
        return True


def _installed(group: str) -> Iterator[Plugin]:
    if not _may_be_installed(group):
        return
    from importlib import metadata

    for point in sorted(metadata.entry_points(group=group), key=lambda point: point.name):
        source = f"{point.dist.name} {point.dist.version}" if point.dist else point.value
        try:
            value = point.load()
            spec = importlib.util.find_spec(point.module)
        except Exception as error:
            frames = traceback.extract_tb(error.__traceback__)
            files = [Path(frame.filename) for frame in frames if frame.name == "<module>"]
            raise PluginError(
                f"{source}: {group}: {point.value}: cannot be loaded ({describe_error(error, files)}); "
                "correct or uninstall it"
            ) from None
        file = Path(spec.origin) if spec is not None and spec.origin is not None else Path(point.module)
        yield Plugin(point.name, value, file, source, _digest(file))


def _load_file(file: Path, variable: str, attribute: str) -> Plugin:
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
    sys.modules[spec.name] = module  # dataclasses and type hints look their module up
    if (folder := str(file.resolve().parent)) not in sys.path:
        sys.path.append(folder)  # for the plugin's own modules; last, so that they shadow nothing
    try:
        spec.loader.exec_module(module)
    except Exception as error:
        if "partially initialized module 'roamcast." in str(error):
            raise PluginError(f"{variable}: {file} {_IMPORT_CYCLE}") from None
        raise PluginError(
            f"{variable}: {file}: cannot be loaded ({describe_error(error, [file])}); correct it"
        ) from None
    if not hasattr(module, attribute):
        raise PluginError(f"{variable}: {file}: found no {attribute} in it; see docs/how-to/simulate/plugins.md")
    return Plugin(file.stem, getattr(module, attribute), file, file.name, digest)


def _digest(file: Path) -> str:
    try:
        return hashlib.sha256(file.read_bytes()).hexdigest()
    except OSError:
        return ""


def error_locations(error: BaseException, files: Iterable[Path]) -> list[str]:
    """Return FILE:LINE for each frame of a traceback in these plugin files or their own modules, innermost first."""
    sources = {path.resolve() for file in files for path in (file, *_imported(file))}
    frames = reversed(traceback.extract_tb(error.__traceback__))
    return list(
        dict.fromkeys(
            f"{frame.filename}:{frame.lineno}" for frame in frames if Path(frame.filename).resolve() in sources
        )
    )


def describe_error(error: BaseException, files: Iterable[Path]) -> str:
    """Return one line with an exception and its `error_locations`."""
    locations = ", called from ".join(error_locations(error, files))
    return f"{type(error).__name__}: {error}" + (f", at {locations}" if locations else "")


def source_digest(plugin: Plugin) -> str:
    """Return a digest of a plugin's file, the author's modules that it imports, and its package version."""
    version = plugin.source if plugin.is_installed() else ""
    if not (dependencies := version + "".join(sorted(_imported(plugin.file).values()))):
        return plugin.sha256
    return hashlib.sha256((plugin.sha256 + dependencies).encode()).hexdigest()


@cache
def _imported(file: Path) -> dict[Path, str]:
    """Return the digests of the modules that `file` imports, directly or indirectly."""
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
    return {path: digest for path, digest in found.items() if path != start}


def _imports(tree: ast.AST, path: Path, start: Path) -> Iterator[Path]:
    """Yield the files that a module may import. The analysis is static, to include imports within functions."""
    for node in ast.walk(tree):
        if not isinstance(node, ast.Import | ast.ImportFrom):
            continue
        module, level = (node.module, node.level) if isinstance(node, ast.ImportFrom) else (None, 0)
        for alias in node.names:
            names = (f"{module}.{alias.name}" if module else alias.name).split(".")
            folders: Iterable[Path]
            if level:
                folders = path.parents[level - 1 : level]
            else:
                folders = _folders(names[0], start)
            for folder in folders:
                for count in range(1, len(names) + 1):
                    place = folder.joinpath(*names[:count])
                    yield from (place / "__init__.py", place.with_name(f"{place.name}.py"))


def _folders(name: str, start: Path) -> list[Path]:
    """Return the folders that hold a top-level module, unless it belongs to Roamcast or another library."""
    try:
        spec = None if name in _OWN_PACKAGES else importlib.util.find_spec(name)
    except (ImportError, ValueError):
        return []
    if spec is None:
        return []
    places = spec.submodule_search_locations or ([spec.origin] if spec.has_location and spec.origin else [])
    return [
        place.parent
        for place in (Path(name).resolve() for name in places)
        if start.is_relative_to(place) or not any(map(place.is_relative_to, _LIBRARIES))
    ]
