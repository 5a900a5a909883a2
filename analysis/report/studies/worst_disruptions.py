"""The costliest disruptions of several runs, each with the command that explains it."""

import os
import shlex
from collections.abc import Sequence
from typing import Any, NamedTuple

from roamcast.analysis.errors import file_errors
from roamcast.analysis.io.catalog import RunSummary
from roamcast.analysis.report import sequence_text
from roamcast.analysis.report.text import format_duration
from roamcast.analysis.tracing.sample import costliest
from roamcast.diagnostics import Diagnostic
from roamcast.migrations.tables import version_of

_COST = ("avoidable_pairs", "avoidable_delay", "lost_expected_pairs", "delayed_pairs")
_FIRST_WITH_ROUTES = 23  # The version of the tables that added broken routes, and what was avoidable.


class Disruption(NamedTuple):
    """A row of `disruptions`, and its run."""

    run: RunSummary
    row: dict[str, Any]

    @property
    def title(self) -> str:
        return sequence_text.title(self.row, dict(enumerate(self.run.keys.get("hosts.names", ()))))

    @property
    def protocol_time(self) -> str:
        return format_duration(self.row, "protocol_seconds")

    def command(self, path: str = "") -> str:
        """Return the command for the current folder. `path` replaces that of the study or of the run's tables."""
        if not path and self.run.path and not self.run.study:
            return shlex.join(["roamcast", "explain", _relative(self.run.path), self.row["id"]])
        path = path or _relative(self.run.study_folder or (self.run.tables and self.run.tables.root))
        return shlex.join(["roamcast", "explain", path, self.row["id"], "--run", self.run.run_id])


def find(runs: Sequence[RunSummary], count: int) -> list[Disruption]:
    """Return the disruptions with the most avoidable losses, then delay, and none without. Raises AnalysisError."""
    costs = []
    for run in runs:
        for row in _read(run, ["id", "in_window", *_COST]):
            if row["in_window"]:
                costs.append(row | {"run": run})
    worst = []
    for cost in costliest(costs)[:count]:
        [row] = [row for row in _read(cost["run"]) if row["id"] == cost["id"]]
        worst.append(Disruption(cost["run"], row))
    return worst


def earlier_format_warning(runs: Sequence[RunSummary]) -> Diagnostic | None:
    """Return why `find` cannot rank these runs' disruptions by their cost, if some are too old for that."""
    earlier = [run for run in runs if version_of(run.marker) < _FIRST_WITH_ROUTES]
    if not earlier:
        return None
    message = (
        f"{len(earlier)} of {len(runs)} runs were stored by an earlier release, which did not tell what was avoidable "
        "and had no rows for broken routes, so the losses under mesh routing, such as OLSR, are missing here"
    )
    return Diagnostic("earlier-format", "", message, "to compare strategies, sweep into another folder")


def _read(run: RunSummary, columns: list[str] | None = None) -> list[dict[str, Any]]:
    if run.tables is None:
        return []
    with file_errors(run.tables.root):
        return list(run.tables.read("disruptions", columns).to_pylist())


def _relative(path: object) -> str:
    """Return a local path relative to the current folder, so that a shared report does not name its author's home."""
    return str(path) if "://" in str(path) else os.path.relpath(str(path))
