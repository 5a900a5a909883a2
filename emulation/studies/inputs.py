"""The files of data that runs read, each for itself. Runs before and after a change of one are not comparable."""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

from roamcast.mobility.io.detect import files_of


class Inputs:
    """The traces, logs and maps of some scenarios, given as tables, as they are now."""

    def __init__(self, scenarios: Iterable[dict[str, Any]]) -> None:
        self._stamps = {path: _stamp(path) for scenario in scenarios for path in _files(scenario)}

    def changed(self) -> Path | None:
        """The first that has changed since."""
        return next((path for path, stamp in self._stamps.items() if _stamp(path) != stamp), None)


def files_in(value: object) -> Iterator[str]:
    """The texts in a value that name a file or a folder, as parameters of a model from outside may."""
    if isinstance(value, dict | list):
        for inner in value.values() if isinstance(value, dict) else value:
            yield from files_in(inner)
    elif isinstance(value, str) and (os.path.isfile(value) or os.path.isdir(value) and value.strip("./")):
        yield value


def _files(scenario: dict[str, Any]) -> Iterator[Path]:
    motion, obstacles = scenario["mobility"], scenario["radio"].get("obstacles", {})
    if "trace" in motion:
        yield from files_of(Path(motion["trace"]))
    yield from map(Path, files_in([scenario["workload"].get("log"), obstacles.get("file")]))
    for named in files_in(motion.get("parameters")):  # the model may read it as a trace
        yield from files_of(Path(named))


def _stamp(path: Path) -> tuple[int, int] | None:
    try:
        return (status := path.stat()).st_mtime_ns, status.st_size
    except OSError:
        return None
