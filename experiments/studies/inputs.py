"""The input files that scenarios name, such as traces, maps and logs. A scenario is given as its tables."""

from __future__ import annotations

import copy
import os
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

from roamcast.mobility.io.detect import files_of
from roamcast.topologies.scenario.file_names import path_values
from roamcast.topologies.scenario.keys import Tables


class Inputs:
    """The files of some scenarios. Each run reads them anew, so a sweep must notice a change."""

    def __init__(self, scenarios: Iterable[Tables]) -> None:
        names: set[str] = set()
        for scenario in scenarios:
            for table, key in _places(scenario):
                names.update(files_in(table[key]))
        paths = [path for name in sorted(names) for path in files_of(Path(name))]
        self._stamps = {path: _stamp(path) for path in paths}

    def files(self) -> list[Path]:
        """Return the files, including the side files of a trace and the content of a folder."""
        return list(self._stamps)

    def changed(self) -> Path | None:
        """Return the first file that was modified since this object was created, or None."""
        return next((path for path, stamp in self._stamps.items() if _stamp(path) != stamp), None)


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

    def relocated(value: Any) -> Any:
        if isinstance(value, dict):
            return {key: relocated(inner) for key, inner in value.items()}
        if isinstance(value, list):
            return list(map(relocated, value))
        is_input = isinstance(value, str) and os.path.isabs(value) and value.strip("./")
        return root + value if is_input and os.path.exists(root + value) else value

    scenario = copy.deepcopy(scenario)
    for table, key in _places(scenario):
        table[key] = relocated(table[key])
    return scenario


def _places(scenario: Tables) -> Iterator[tuple[Tables, str]]:
    """Yield the table and the key of each value that may name files."""
    for _, table, key in path_values(scenario):
        yield table, key
    if "parameters" in scenario["mobility"]:  # of a plug-in's model
        yield scenario["mobility"], "parameters"


def _stamp(path: Path) -> tuple[int, int] | None:
    try:
        return (status := path.stat()).st_mtime_ns, status.st_size
    except OSError:
        return None
