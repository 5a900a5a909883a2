"""Copies all that a study needs into its folder, so that the folder alone repeats it (reproduction.py).

    study-inputs/study/         the study's file, and what it reads from its own folder
    study-inputs/other-N/       what it reads from another folder, such as a shipped scenario
    study-inputs/plugins/N/     a plug-in, with its author's modules
    study-inputs/contents.json  the list of all these

A copy of a study's file or of a base keeps its text, unless a secret or an input's path in it must change.
"""

import hashlib
import json
import os
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any

import tomli_w

from roamcast import toml_file
from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.io.filesystem import remove_tree
from roamcast.experiments.studies import archive_plugins
from roamcast.experiments.studies.archive_contents import CONTENTS_FILE, FOLDER, Contents
from roamcast.experiments.studies.inputs import files_in
from roamcast.mobility.io.detect import files_of
from roamcast.node.schema import secret
from roamcast.topologies.scenario import loader
from roamcast.topologies.scenario.file_names import path_values, placeholders
from roamcast.topologies.scenario.keys import Tables, is_path_key, join_key, split_key
from roamcast.topologies.scenario.loader import BASE
from roamcast.topologies.scenario.study import Study

STUDY_FOLDER = Path("study")
PLUGIN_PARAMETERS = "mobility.parameters."  # a file that these keys name is relative to the working folder


def check_destination(out: Path) -> None:
    """Raise AnalysisError if the archive would replace something else."""
    if os.path.lexists(out / FOLDER) and not (out / FOLDER / CONTENTS_FILE).is_file():
        raise AnalysisError(f"{out / FOLDER}: would be replaced, but no sweep made it; give another `out=`")


def write(study: Study, out: Path, virtual_time: bool, digest: Callable[[str], str]) -> None:
    """Write the archive into a study's locked folder. `digest` gives a SHA-256. Raises OSError or PluginError."""
    archive = out / FOLDER
    if study.path.resolve().is_relative_to(archive.resolve()):  # the user sweeps the copy, and may have edited it
        return
    collector = _Collector(study)
    layers = collector.add_layers()
    plugins, sources = archive_plugins.collect(setting.scenario for setting in study.settings)
    files = collector.files | sources
    contents = Contents(
        name=study.name,
        layers=[str(name) for name in layers],
        labels=[setting.label for setting in study.settings],
        virtual_time=virtual_time,
        plugins=plugins,
        files={
            str(name): digest(str(source)) if isinstance(source, Path) else hashlib.sha256(source).hexdigest()
            for name, source in sorted(files.items())
        },
    )
    with suppress(FileNotFoundError):
        is_listed = (archive / CONTENTS_FILE).read_bytes() == contents.text().encode()
        if is_listed and not any(contents.changed_files(archive)):
            return
    _replace(archive, files | {Path(CONTENTS_FILE): contents.text().encode()})


def _replace(archive: Path, files: dict[Path, Path | bytes]) -> None:
    """Write a new archive beside the old one, so that a kill leaves no incomplete one."""
    new = archive.with_name(f".{archive.name}")
    old = archive.with_name(f".{archive.name}-old")
    for folder in (new, old):  # of a sweep that was killed
        remove_tree(folder)
    try:
        for name, source in files.items():
            (new / name).parent.mkdir(parents=True, exist_ok=True)
            if isinstance(source, Path):
                source.copy(new / name)
            else:
                (new / name).write_bytes(source)
        if archive.exists():
            archive.rename(old)
        new.rename(archive)
    finally:
        remove_tree(new)
        remove_tree(old)


def replace_strings(tables: Tables, replace: Callable[[str, str], str]) -> Tables:
    """Return a copy of a study's or a scenario's tables, with `replace(scenario key, string)` for each string."""

    def replaced(names: list[str], value: Any) -> Any:
        if isinstance(value, dict):
            return {name: replaced([*names, name], inner) for name, inner in value.items()}
        if isinstance(value, list | tuple):
            return [replaced(names, item) for item in value]
        return replace(join_key(names), value) if isinstance(value, str) else value

    def replaced_setting(values: Tables) -> Tables:
        return {key: replaced(split_key(key), value) for key, value in values.items()}

    copy: Tables = {}
    for name, table in tables.items():
        if name == "grid":
            copy[name] = replaced_setting(table)
        elif name == "settings":
            copy[name] = list(map(replaced_setting, table))
        else:
            copy[name] = replaced([name], table)
    return copy


class _Collector:
    """Gives a study's files their places in the archive.

    Attributes:
        files: By its place, each file or its content.
    """

    def __init__(self, study: Study) -> None:
        self.files: dict[Path, Path | bytes] = {}
        self._study = study
        self._folders = {Path(os.path.abspath(study.layers[0][0].parent)): STUDY_FOLDER}
        self._read: dict[
            str, dict[tuple[str, str], None]
        ] = {}  # by key: the names that runs read, as written and filled
        for scenario in (scenario for setting in study.settings for scenario in setting.scenarios):
            written, filled, _ = scenario.file_names
            if not written:  # the scenario was not read from files
                written = filled = {key: table[last] for key, table, last in path_values(scenario.model_dump())}
            for key, name in written.items():
                self._read.setdefault(key, {})[name, filled[key]] = None

    def add_layers(self) -> list[Path]:
        """Add the study's file and its bases with all that they name, and return the places of those."""
        places: list[Path] = []
        for path, _ in self._study.layers:
            places.append(next(place for place in self._names_for(path) if place not in places))
        for index, (path, tables) in enumerate(self._study.layers):
            place = places[index]
            copy = replace_strings(tables, partial(self._copied_value, path.parent, place.parent))
            if bases := places[index + 1 :]:
                copy = {BASE: os.path.relpath(bases[0], place.parent), **copy}
            self.files[place] = _text(copy, path)
        return places

    def _names_for(self, path: Path) -> Iterator[Path]:
        """Yield places for a layer. The overrides of a command or a program have the path of another layer."""
        place = self._place(path)
        if place.suffix != ".toml":
            place = place.with_name(f"{place.name}.toml")
        yield place
        for number in range(2, len(self._study.layers) + 1):
            yield place.with_stem(f"{place.stem}-base-{number}")

    def _copied_value(self, source: Path, place: Path, key: str, value: str) -> str:
        """Add the files that a value names, and return its copy. The layer is in `source`, and its copy in `place`."""
        if f".{key}".endswith(".node.secret"):
            return secret.redacted(value)
        if key.startswith(PLUGIN_PARAMETERS) and any(files_in(value)):
            self._add(Path(value), self._place(Path(value)))
            return os.path.relpath(self._place(Path(value)), STUDY_FOLDER)
        if not is_path_key(key):
            return value
        pattern = source.absolute() / value
        folder = self._folder_of(pattern)  # a family of files stays together
        for written, filled in self._read.get(key, ()):
            if f"/{pattern}".endswith(f"/{Path(written)}"):
                member = Path(str(pattern).removesuffix(str(Path(written))) + filled)
                self._add(member, self._place(member, folder))
        return os.path.relpath(self._place(pattern), place)

    def _add(self, path: Path, place: Path) -> None:
        """Add an input with its side files, or a folder with its files. A name such as "none" adds nothing."""
        if not path.exists():
            return
        for file in files_of(path):
            if path.is_dir():
                self.files[place / file.relative_to(path)] = file
            elif file.parent == path.parent:
                self.files[place.with_name(file.name)] = file
            else:  # a side file of a link's target
                self.files[place.with_name(file.name.replace(_stem(path.resolve()), _stem(path), 1))] = file

    def _place(self, path: Path, folder: Path | None = None) -> Path:
        """Return the place of a file or of a name with placeholders, in the copy of `folder` if that holds it."""
        path = Path(os.path.abspath(path))
        if folder is None or not path.is_relative_to(folder):
            folder = self._folder_of(path)
        return self._folders[folder] / path.relative_to(folder)

    def _folder_of(self, path: Path) -> Path:
        """Return the folder whose copy in the archive takes a file. Files that share one keep their layout."""
        path = Path(os.path.abspath(path))
        if not any(map(path.is_relative_to, self._folders)):
            folder = next(parent for parent in path.parents if not placeholders(str(parent)))
            self._folders[folder] = Path(f"other-{len(self._folders)}")
        return next(filter(path.is_relative_to, self._folders))


def _stem(path: Path) -> str:
    return path.name.partition(".")[0]


def _text(tables: Tables, original: Path) -> bytes:
    """Return a layer's text, which is the original's with its comments if only the base's name differs."""
    with suppress(OSError, toml_file.TomlError):
        if original.is_file():
            base = toml_file.read(original).get(BASE)
            text = toml_file.decode(original.read_bytes()).replace(json.dumps(base), json.dumps(tables.get(BASE)), 1)
            if toml_file.parse(text) == tables:
                return text.encode()
    try:
        return tomli_w.dumps(tables).encode()
    except TypeError:  # a program has given None, which TOML lacks
        return json.dumps(tables, indent=1, default=str).encode()


def read_layer(path: Path) -> Tables:
    """Return the tables of a layer's copy, without its base. Raises ScenarioError."""
    with suppress(OSError, ValueError):  # TOML is no JSON
        if isinstance(tables := json.loads(path.read_bytes()), dict):
            return {name: table for name, table in tables.items() if name != BASE}
    return {name: table for name, table in loader.read(path).items() if name != BASE}
