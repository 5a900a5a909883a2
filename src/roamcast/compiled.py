"""Imports the hot modules from the compiled build, provided that it was made from the current sources.

A build is a folder of extension modules outside the sources, with an index that holds a checksum of each source file.
cli/compiler produces it.
"""

import json
import os
import sys
import zlib
from collections.abc import Iterable
from importlib.machinery import EXTENSION_SUFFIXES, ModuleSpec
from importlib.util import spec_from_file_location
from pathlib import Path

PURE_PYTHON = "ROAMCAST_PURE_PYTHON"  # the environment variable that turns the build off
FOLDER = "ROAMCAST_BUILD_FOLDER"  # the environment variable that selects another folder, such as a build under test
INDEX = "index.json"
SUFFIX = EXTENSION_SUFFIXES[0]  # names the Python version and the platform

PACKAGE = Path(__file__).absolute().parent
IN_CHECKOUT = (PACKAGE.parent.parent / "node/broker/broker.py").is_file()
SOURCES = PACKAGE.parent.parent if IN_CHECKOUT else PACKAGE  # the parent of node/ and emulation/
BUILD = Path(os.environ.get(FOLDER) or SOURCES / ("build/compiled" if IN_CHECKOUT else "_compiled"))


class _Finder:
    """A meta path finder for the modules of the build."""

    def __init__(self, modules: Iterable[str]) -> None:
        self._modules = frozenset(modules)

    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        if name not in self._modules:
            return None
        return spec_from_file_location(name, BUILD / (name.replace(".", "/") + SUFFIX))


def activate() -> None:
    """Use the build if it is current and not turned off. This must precede the import of any compiled module."""
    if not is_turned_off() and (modules := current_modules()):
        sys.meta_path.insert(0, _Finder(modules))


def is_active() -> bool:
    """Return whether this process uses the build."""
    return any(isinstance(finder, _Finder) for finder in sys.meta_path)


def is_stale() -> bool:
    """Return whether this process ignores a build of other sources or for another Python."""
    return not is_active() and not is_turned_off() and os.path.exists(BUILD)


def current_modules() -> list[str]:
    """Return the names of the build's modules, or an empty list if the build is missing or stale."""
    try:
        index = json.loads((BUILD / INDEX).read_bytes())
        is_current = index["suffix"] == SUFFIX and index["sources"] == _checksums(SOURCES, index["sources"])
    except (OSError, ValueError):
        return []
    return index["modules"] if is_current else []


def write_index(build: Path, root: Path, sources: Iterable[Path]) -> None:
    """Record the modules in the folder `build`, and the files below `root` that they depend on."""
    modules = [".".join(path.relative_to(build).parts).removesuffix(SUFFIX) for path in build.rglob(f"*{SUFFIX}")]
    (build / INDEX).write_text(json.dumps({"modules": sorted(modules)} | describe(root, sources)))


def describe(root: Path, sources: Iterable[Path]) -> dict[str, object]:
    """Return the inputs of a build: this Python's `suffix`, and the checksums of its `sources` below `root`."""
    names = sorted(path.relative_to(root).as_posix() for path in sources)
    return {"suffix": SUFFIX, "sources": _checksums(root, names)}


def _checksums(root: Path, names: Iterable[str]) -> dict[str, int]:
    checksums = {}
    for name in names:
        with open(f"{root}/{name}", "rb", buffering=0) as file:
            checksums[name] = zlib.crc32(file.read())
    return checksums


def is_turned_off() -> bool:
    """Return whether the user has asked for plain Python."""
    return os.environ.get(PURE_PYTHON, "") not in ("", "0")
