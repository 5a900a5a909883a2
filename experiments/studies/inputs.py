"""The input files that scenarios name, such as traces, maps and logs. A scenario is given as its tables."""

import copy
import os
from collections.abc import Callable, Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any

from roamcast.mobility.io.detect import files_of
from roamcast.topologies.scenario.file_names import path_values
from roamcast.topologies.scenario.keys import Tables
from roamcast.util.checksums import stamp


class Inputs:
    """The files of some scenarios. Each run reads them anew, so a sweep must notice a change."""

    def __init__(self, scenarios: Iterable[Tables]) -> None:
        names: set[str] = set()
        for scenario in scenarios:
            for table, key in _places(scenario):
                names.update(files_in(table[key]))
        paths = [path for name in sorted(names) for path in files_of(Path(name))]
        self._stamps = {path: stamp(path) for path in paths}

    def files(self) -> list[Path]:
        """Return the files, including the side files of a trace and the content of a folder."""
        return list(self._stamps)

    def changed(self) -> Path | None:
        """Return the first file that was modified since this object was created, or None."""
        return next((path for path, before in self._stamps.items() if stamp(path) != before), None)


def files_in(value: object) -> Iterator[str]:
    """Yield the strings in a nested value that name a file or folder, as a plug-in's parameters may."""
    if isinstance(value, dict):
        value = list(value.values())
    if isinstance(value, list):
        for inner in value:
            yield from files_in(inner)
    elif isinstance(value, str) and (os.path.isfile(value) or (os.path.isdir(value) and value.strip("./"))):
        yield value


def relocate(scenario: Tables, root: str) -> Tables:
    """Return a copy of the scenario in which the absolute path P of each input is replaced by `root + P`."""

    def relocated(name: str) -> str:
        is_input = os.path.isabs(name) and name.strip("./")
        return root + name if is_input and os.path.exists(root + name) else name

    return _replace_names(scenario, relocated)


def rename(scenario: Tables, moved: Mapping[str, str]) -> Tables:
    """Return a copy of the scenario that names its files, and the folders that hold them, as `moved` says."""
    folders = {os.path.dirname(old): os.path.dirname(new) for old, new in moved.items()}
    places = {**folders, **moved}
    return _replace_names(scenario, lambda name: places.get(str(Path(name)), name))


def _replace_names(scenario: Tables, new_name: Callable[[str], str]) -> Tables:
    def replaced(value: Any) -> Any:
        if isinstance(value, dict):
            return {key: replaced(inner) for key, inner in value.items()}
        if isinstance(value, list):
            return list(map(replaced, value))
        return new_name(value) if isinstance(value, str) else value

    scenario = copy.deepcopy(scenario)
    for table, key in _places(scenario):
        table[key] = replaced(table[key])
    return scenario


def _places(scenario: Tables) -> Iterator[tuple[Tables, str]]:
    """Yield the table and the key of each value that may name files."""
    for _, table, key in path_values(scenario):
        yield table, key
    if "parameters" in scenario["mobility"]:  # of a plug-in's model
        yield scenario["mobility"], "parameters"
