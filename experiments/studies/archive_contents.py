"""The list of contents of a study's archive (archive.py).

A repetition reads it before it loads any plug-in, so this module imports neither the scenarios nor the analysis.
"""

import json
from collections.abc import Iterator
from pathlib import Path

from pydantic import BaseModel, ConfigDict, ValidationError

from roamcast.errors import RoamcastError
from roamcast.mobility.plugins import MODELS
from roamcast.node.schema.plugins import ADAPTERS, PARTS
from roamcast.util.checksums import file_digest
from roamcast.util.metric_plugins import METRIC_PLUGINS

FOLDER = "study-inputs"  # in a study's folder
CONTENTS_FILE = "contents.json"
PLUGIN_FOLDER = "plugins"
PLUGIN_KINDS = (PARTS, MODELS, METRIC_PLUGINS, ADAPTERS)


class ArchiveError(RoamcastError):
    """A study's folder cannot be repeated. The message gives the remedy."""


class StoredPlugin(BaseModel):
    variable: str  # the environment variable that loads it
    file: str
    package: str | None = None  # the name of the installed package that it came from


class Contents(BaseModel):
    """What an archive holds. Paths are relative to the archive."""

    model_config = ConfigDict(strict=True)

    name: str  # of the study
    layers: list[str]  # the study's file, followed by its bases
    labels: list[str]  # of the settings; a label may contain a path that the archive has changed
    virtual_time: bool
    plugins: list[StoredPlugin]
    files: dict[str, str]  # SHA-256 by path

    def text(self) -> str:
        return json.dumps(self.model_dump(), indent=1) + "\n"

    def changed_files(self, archive: Path) -> Iterator[Path]:
        """Yield the files that are missing or have another content. Raises OSError."""
        for name, digest in self.files.items():
            if not (archive / name).is_file() or file_digest(archive / name) != digest:
                yield archive / name


def read(study: Path) -> Contents:
    """Return the contents of the archive in a study's folder. Raises ArchiveError."""
    path = study / FOLDER / CONTENTS_FILE
    if not path.is_file():
        if (study / "study").is_file():
            remedy = "Roamcast 0.5.0 and earlier did not keep them, so ask for the study's file, and sweep that"
            raise ArchiveError(f"{study}: has no {FOLDER} with the study's file, traces and plug-ins; {remedy}")
        raise ArchiveError(f"{study}: not the folder of a study; give one that `roamcast sweep` has written")
    try:
        contents = Contents.model_validate(json.loads(path.read_bytes()))
        _check_names(contents)
    except (OSError, ValueError, RecursionError) as error:
        cause = error.errors()[0]["msg"] if isinstance(error, ValidationError) else error
        raise ArchiveError(f"{path}: cannot be read ({cause}); copy the study's folder again") from None
    return contents


def _check_names(contents: Contents) -> None:
    """Raise ValueError if the contents name a file outside the archive, or code that `plugin_files` would not show."""
    for name in contents.files:
        if Path(name).is_absolute() or ".." in Path(name).parts:
            raise ValueError(f"{name} is outside its folder")
    if not contents.layers or not contents.files.keys() >= set(contents.layers):
        raise ValueError("it does not list the study's file")
    variables = [variable for _, variable, _ in PLUGIN_KINDS]
    for plugin in contents.plugins:
        is_listed = plugin.file in contents.files and plugin.file.startswith(f"{PLUGIN_FOLDER}/")
        if not is_listed or plugin.variable not in variables:
            raise ValueError(f"{plugin.file} is no plug-in in {PLUGIN_FOLDER}")


def plugin_files(study: Path) -> list[Path]:
    """Return all files beside the stored plug-ins, which could import any of them."""
    folder = study / FOLDER / PLUGIN_FOLDER
    return sorted(path for path in folder.rglob("*") if not path.is_dir() or path.is_symlink())
