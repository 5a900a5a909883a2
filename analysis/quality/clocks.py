"""What a field run's manifest says about its hosts' clocks."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path
from typing import Any

from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.quality.notes import Info


def notes(path: Path, manifest: dict[str, Any]) -> list[str]:
    """How far the clocks of field nodes may be apart, of which latencies are wrong by as much. Raises AnalysisError."""
    found = manifest.get("clocks")
    clocks = [clock for clock in found if isinstance(clock, dict)] if isinstance(found, list) else []
    if not clocks:
        raise AnalysisError(
            f"{path / 'manifest.json'}: says nothing about clocks, and every field node writes its "
            f"records by its own clock; align them: roamcast collect {path / 'nodes'} --out DIR"
        )
    wrong = [c["wrong"] for c in clocks if isinstance(c.get("wrong"), int | float) and c.get("by") != "one way"]
    placed = [c for c in clocks if type(c.get("node")) is int]
    late = _nodes(c for c in placed if c.get("by") == "one way")
    loose = _nodes(c for c in placed if c.get("by") != "one way" and c.get("wrong") is None)
    said: list[str] = []
    if len(clocks) > 1 and all(clock.get("by") in ("reference", "machine") for clock in clocks):
        said.append(Info("all nodes ran on one machine and share its clock"))
    elif len(wrong) > 1:
        apart = sum(sorted(wrong)[-2:])  # two clocks may err in opposite directions
        said.append(
            Info(f"the nodes' clocks agree to {1000 * apart:.1f} ms or better; latencies are only that accurate")
        )
    if late:
        said.append(
            f"the clocks of nodes {late} were aligned by one-way traffic only: they are late by its "
            "shortest delay, which is unknown, and times between them and others are off by as much"
        )
    if loose:
        said.append(f"the clocks of nodes {loose} could not be aligned: times that involve them mean little")
    return said


def _nodes(clocks: Iterable[dict[str, Any]]) -> str:
    return ", ".join(map(str, sorted({clock["node"] for clock in clocks})))
