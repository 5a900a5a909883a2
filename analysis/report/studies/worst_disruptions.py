"""The costliest disruptions of several runs, each with the command that explains it."""

import os
import shlex
from collections.abc import Sequence
from typing import Any, NamedTuple

from roamcast.analysis.disruptions.text import costliest
from roamcast.analysis.errors import file_errors
from roamcast.analysis.io.catalog import RunSummary
from roamcast.analysis.io.warehouse import RunTables
from roamcast.analysis.report import sequence_text

_COST = ("avoidable_pairs", "avoidable_delay", "lost_expected_pairs", "delayed_pairs")


class Disruption(NamedTuple):
    """A row of `disruptions`, and its run."""

    run: RunSummary
    row: dict[str, Any]

    @property
    def title(self) -> str:
        return sequence_text.title(self.row, dict(enumerate(self.run.keys.get("hosts.names", ()))))

    def command(self, path: str = "") -> str:
        """Return the command for the current folder. `path` replaces that of the study or of the run's tables."""
        if not path and self.run.path and not self.run.study:
            return shlex.join(["roamcast", "explain", _relative(self.run.path), self.row["id"]])
        path = path or _relative(self.run.study_folder or _tables(self.run).root)
        return shlex.join(["roamcast", "explain", path, self.row["id"], "--run", self.run.run_id])


def find(runs: Sequence[RunSummary], count: int) -> list[Disruption]:
    """Return the disruptions with the most avoidable losses, then delay, and none without. Raises AnalysisError."""
    candidates = []
    for run in (run for run in runs if run.tables):
        with file_errors(_tables(run).root):
            rows = _tables(run).read("disruptions", ["id", "in_window", *_COST]).to_pylist()
        candidates += costliest(row | {"run": run} for row in rows if row["in_window"])[:count]
    return [_read(row["run"], row["id"]) for row in costliest(candidates)[:count]]


def _read(run: RunSummary, name: str) -> Disruption:
    with file_errors(_tables(run).root):
        rows = _tables(run).read("disruptions").to_pylist()
    return Disruption(run, next(row for row in rows if row["id"] == name))


def _tables(run: RunSummary) -> RunTables:
    assert run.tables is not None
    return run.tables


def _relative(path: object) -> str:
    """Return a local path relative to the current folder, so that a shared report does not name its author's home."""
    return str(path) if "://" in str(path) else os.path.relpath(str(path))
