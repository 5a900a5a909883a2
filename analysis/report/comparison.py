"""Comparisons as text, as a DataFrame, and as JSON, CSV, LaTeX or HTML files."""

from __future__ import annotations

import html
import json
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pandas as pd

from roamcast.analysis.io import means
from roamcast.analysis.report import comparison_table
from roamcast.analysis.report.line_styles import RunStyles
from roamcast.analysis.report.text import notes_cell
from roamcast.analysis.stats.compare import Comparison, MetricDifference
from roamcast.analysis.stats.confidence import CONFIDENCE
from roamcast.diagnostics import Diagnostic
from roamcast.topologies.errors import one_line

FORMATS = (*means.FORMATS, ".tex")


@dataclass(frozen=True, repr=False)
class ComparisonReport:
    """The result of `Results.compare`. It prints as one table per comparison."""

    comparisons: Sequence[Comparison]
    diagnostics: Sequence[Diagnostic]
    styles: RunStyles

    def __repr__(self) -> str:
        tables = "\n\n".join(map(comparison_table.as_text, self.comparisons))
        return "\n".join([tables, *(one_line(item.format()) for item in self.diagnostics)])

    def _repr_html_(self) -> str:
        return f'<pre style="white-space: pre">{html.escape(repr(self))}</pre>'

    @property
    def valid(self) -> bool:
        """False if a real-time run was disturbed by its machine."""
        return not any(run.invalid_because for pair in self.comparisons for run in (*pair.left.runs, *pair.right.runs))

    def to_pandas(self) -> pd.DataFrame:
        """Return a row per comparison and metric (`key`), with `difference`, `low`, `high`, `p_holm` and `verdict`.

        `of` is the baseline's label and `left` its mean; `and` and `right` are those of the other group.
        """
        return pd.DataFrame(
            {"of": comparison.left.label, "and": comparison.right.label} | _record(row)
            for comparison in self.comparisons
            for row in comparison.rows
        )

    def to_latex(self) -> str:
        """Return a `tabular` for the package booktabs, with the tests and warnings as comments."""
        notes = "".join(f"% {one_line(item.format())}\n" for item in self.diagnostics)
        return notes + comparison_table.as_latex(self.comparisons)

    def save(self, path: str | Path) -> None:
        """Write a .json, .csv, .tex or .html file. Raises AnalysisError."""
        means.check_name(path := Path(path), FORMATS)
        if path.suffix == ".html":
            from roamcast.analysis.report import combined

            combined.write_comparison(self.comparisons, self.diagnostics, self.styles, path)
        elif path.suffix == ".tex":
            means.write_text(path, self.to_latex())
        elif path.suffix == ".json":
            documents = [self._document(comparison) for comparison in self.comparisons]
            means.write_text(path, json.dumps(documents if documents[1:] else documents[0], indent=1) + "\n")
        else:
            table = self.to_pandas().assign(notes="")
            table.loc[0, "notes"] = notes_cell(self.diagnostics)
            means.write_text(path, table.to_csv(index=False, lineterminator="\n"))

    def _document(self, comparison: Comparison) -> dict[str, Any]:
        sides = {
            name: {"label": side.label, "seeds": side.seeds, "runs": [str(run.path or run.run_id) for run in side.runs]}
            for name, side in (("left", comparison.left), ("right", comparison.right))
        }
        return {
            "scenario": comparison.left.runs[0].name,
            **sides,
            "settings": comparison.settings,
            "confidence": CONFIDENCE,
            "test": comparison.test,
            "correction": "Holm",
            "tested": comparison.test_count,
            "valid": self.valid,
            "numbers": [_record(row) for row in comparison.rows],
            "notes": list(map(str, self.diagnostics)),
        }


def _record(row: MetricDifference) -> dict[str, Any]:
    record = means.describe(row.metric)
    for name, side in (("left", row.left), ("right", row.right)):
        record |= {name: side.mean, f"{name}_half": side.half if side.runs > 1 else None, f"{name}_runs": side.runs}
    record |= dict(zip(("difference", "low", "high", "p"), row.difference))
    return means.without_nan(record | {"p_holm": row.p_holm, "verdict": row.verdict, "runs": row.runs})
