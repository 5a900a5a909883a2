"""Finds the extensions that are present, and what they add to the core (docs/development/extending.md).

An extension is a package in extensions/. To remove one, delete its folder.
"""

import json
import os
from functools import cache
from importlib import import_module
from pathlib import Path
from types import ModuleType

from roamcast import compiled
from roamcast.errors import RoamcastError

FOLDER = compiled.SOURCES / "extensions"
CATALOG = FOLDER / "catalog.json"  # what each extension offers; it outlives them, so that errors can name one
_PACKAGE = "roamcast.extensions"


class MissingExtension(RoamcastError):
    """A request needs an extension that is not installed. The message names it."""


@cache
def names() -> tuple[str, ...]:
    """Return the names of the installed extensions, in alphabetical order."""
    return tuple(name for name in sorted(os.listdir(FOLDER)) if (FOLDER / name / "__init__.py").is_file())


def files(name: str) -> list[Path]:
    """Return the file or folder with this name of each extension that has one."""
    return [path for extension in names() if (path := FOLDER / extension / name).exists()]


@cache
def modules(name: str) -> tuple[ModuleType, ...]:
    """Import and return the module with this name of each extension that has one."""
    return tuple(import_module(f"{_PACKAGE}.{path.parent.name}.{name}") for path in files(f"{name}.py"))


def members(package: str) -> dict[str, str]:
    """Return the modules in each extension's package with this name: their import names, by their own names."""
    return {
        path.stem: f"{_PACKAGE}.{folder.parent.name}.{package}.{path.stem}"
        for folder in files(package)
        for path in sorted(folder.glob("[a-z]*"))
        if path.suffix == ".py" or (path / "__init__.py").is_file()
    }


def require(module: str, request: str) -> ModuleType:
    """Import EXTENSION.MODULE for the user's `request`, such as an option. Raises MissingExtension."""
    extension = module.partition(".")[0]
    if extension not in names():
        raise MissingExtension(f"{request}: {_remedy(extension)}")
    return import_module(f"{_PACKAGE}.{module}")


def why_missing(kind: str, name: object) -> str | None:
    """Return the remedy if a name belongs to an extension that is not installed.

    `kind` is "keys", "choices" (named as KEY=CHOICE), "commands" or "adapters".
    """
    for extension, offered in json.loads(CATALOG.read_bytes()).items():
        if extension not in names() and name in offered[kind]:
            return _remedy(extension)
    return None


def _remedy(extension: str) -> str:
    return f'this needs the extension "{extension}", which is not installed; restore the folder extensions/{extension}'
