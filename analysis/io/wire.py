"""The wire format in which a run's nodes sent their messages."""

import json
from functools import lru_cache

from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.io.filesystem import AnyPath
from roamcast.analysis.io.run import Run, read
from roamcast.migrations.runs import SCHEMA_FILE, RunUpgrade, implied_schema
from roamcast.node.schema.description import Wire, current_wire, wire_from


def wire_of(run: Run) -> Wire:
    """Return the run's wire format, with today's names for its messages and fields. Raises AnalysisError, OSError."""
    carried = run.path / SCHEMA_FILE
    file = carried if carried.is_file() else implied_schema(run.scenario)
    if file is None:
        return current_wire()
    try:
        return _parse(file.read_bytes(), run.upgrade)
    except AttributeError, KeyError, TypeError, ValueError:
        hint = "restore it, or copy it from another run of the same version"
        raise AnalysisError(f"{file}: not in the form that `roamcast run` writes; {hint}") from None


def wire_beside(capture: AnyPath) -> Wire | None:
    """Return the wire format of the run in whose folder `captures` a file lies, or None. Raises as `wire_of`."""
    folder = capture.resolve().parent
    is_in_run = folder.name == "captures" and (folder.parent / "manifest.json").is_file()
    return wire_of(read(folder.parent)) if is_in_run and (folder.parent / "scenario.toml").is_file() else None


@lru_cache(maxsize=16)  # the runs of a study share one
def _parse(stored: bytes, upgrade: RunUpgrade) -> Wire:
    return wire_from(upgrade.schema(json.loads(stored)))
