"""Comparisons as text, as a DataFrame, and as JSON, CSV, LaTeX or HTML files."""

from __future__ import annotations

import html
import json
import math
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

from roamcast.analysis.comparison.compare import Comparison, MetricDifference, tested_metrics
from roamcast.analysis.comparison.confidence import CONFIDENCE
from roamcast.analysis.comparison.relevant_metrics import BRIEF_METRICS
from roamcast.analysis.definitions.registry import Metric
from roamcast.analysis.report import means, out_file
from roamcast.analysis.report.line_styles import RunStyles
from roamcast.analysis.report.studies import comparison_table
from roamcast.analysis.report.studies.comparison_table import as_text
from roamcast.analysis.report.studies.conclusion import conclusions
from roamcast.analysis.report.text import notes_cell
from roamcast.diagnostics import Diagnostic
from roamcast.topologies.scenario.errors import one_line
from roamcast.util import csv_export

if TYPE_CHECKING:
    import pandas as pd

FORMATS = (*means.FORMATS, ".tex")


@dataclass(frozen=True, repr=False)
class ComparisonReport:
    """The result of `Results.compare`. It prints as a table of settings by metrics."""

    comparisons: Sequence[Comparison]
    diagnostics: Sequence[Diagnostic]
    styles: RunStyles
    failed: Sequence[str] = ()  # a line for each run that is left out
    trend_comparisons: Sequence[Comparison] = ()
    conclusions: Sequence[str] = ()  # in place of those that follow from the verdicts

    def __repr__(self) -> str:
        table = comparison_table.build(self.comparisons, self.trend_comparisons)
        return "\n".join([as_text(table), *(one_line(item.format()) for item in self.diagnostics)])

    def brief(self) -> str:
        """Return the text with which `sweep` ends: the conclusion, and a few metrics with the same verdicts."""
        table = comparison_table.build(self.comparisons, self.trend_comparisons, BRIEF_METRICS)
        return "\n".join([*self._conclusions(), "", as_text(table)])

    def _conclusions(self) -> Sequence[str]:
        return self.conclusions or conclusions(self.comparisons)

    def _repr_html_(self) -> str:
        return f'<pre style="white-space: pre">{html.escape(repr(self))}</pre>'

    @property
    def valid(self) -> bool:
        """False if a real-time run was disturbed by its machine."""
        return not any(run.invalid_because for comparison in self.comparisons for run in comparison.runs)

    def to_pandas(self) -> pd.DataFrame:
        """Return the table, with a row per `setting` and the label of its `baseline`.

        Each metric has its mean, a 95 % interval from `METRIC_low` to `METRIC_high`, and, except in a baseline's row,
        `METRIC_difference`, `METRIC_p` after Holm's correction, and `METRIC_verdict`.
        """
        return _frame(self._rows())

    def differences(self) -> pd.DataFrame:
        """Return a row per comparison and metric (`key`), with `difference`, `low`, `high`, `p_holm` and `verdict`.

        The interval is the one that the verdict used, after Holm's correction. An end without a limit is missing.
        `of` is the baseline's label and `left` its mean; `and` and `right` are those of the other group.
        """
        return _frame(_records(self.comparisons))

    def trends(self) -> pd.DataFrame:
        """Return the same for each trend over a numeric key (`over`). `left` and `right` are the fitted line's ends."""
        return _frame(_records(self.trend_comparisons))

    def to_latex(self) -> str:
        """Return a `tabular` for the package booktabs, with the tests and warnings as comments."""
        notes = "".join(f"% {one_line(item.format())}\n" for item in self.diagnostics)
        return notes + comparison_table.as_latex(comparison_table.build(self.comparisons))

    def save(self, path: str | Path) -> None:
        """Write a .json, .csv, .tex or .html file. Raises AnalysisError."""
        out_file.check_name(path := Path(path), FORMATS)
        if path.suffix == ".html":
            from roamcast.analysis.report.studies import combined

            tested = self.comparisons, self.trend_comparisons
            combined.write_comparison(*tested, self.diagnostics, self.styles, self.failed, path, self._conclusions())
        elif path.suffix == ".tex":
            out_file.write_text(path, self.to_latex())
        elif path.suffix == ".json":
            out_file.write_text(path, json.dumps(self._document(), indent=1) + "\n")
        else:
            table = self.to_pandas().assign(notes="")
            table.loc[0, "notes"] = notes_cell(self.diagnostics)
            out_file.write_text(path, csv_export.from_frame(table))

    def _rows(self) -> list[dict[str, Any]]:
        metrics = tested_metrics(self.comparisons)
        rows = []
        for block in comparison_table.blocks(self.comparisons):
            for setting in block:
                group = setting.group
                row = {"setting": group.label, "baseline": block[0].group.label, "repetitions": len(group.repetitions)}
                for metric in metrics:
                    row |= _columns(setting, metric)
                rows.append(row)
        return rows

    def _document(self) -> dict[str, Any]:
        return {
            "scenario": self.comparisons[0].left.runs[0].name,
            "confidence": CONFIDENCE,
            "correction": "Holm",
            "tested": self.comparisons[0].test_count,
            "valid": self.valid,
            "table": list(map(means.without_nan, self._rows())),
            "comparisons": list(map(_describe, self.comparisons)),
            "trends": list(_records(self.trend_comparisons)),
            "notes": list(map(str, self.diagnostics)),
        }


def _records(comparisons: Sequence[Comparison]) -> Iterator[dict[str, Any]]:
    for comparison in comparisons:
        over = {"over": comparison.trend_key} if comparison.trend_key else {}
        for row in comparison.rows:
            yield over | {"of": comparison.left.label, "and": comparison.right.label} | _record(row)


def _columns(setting: comparison_table.Setting, metric: Metric) -> dict[str, Any]:
    key = metric.key
    columns: dict[str, Any] = setting.group.estimate(key).columns(key, metric.form)
    columns |= {f"{key}_difference": math.nan, f"{key}_p": math.nan, f"{key}_verdict": None}
    if row := setting.difference(metric):
        columns |= {f"{key}_difference": row.difference.mean, f"{key}_p": row.p_holm, f"{key}_verdict": row.verdict}
    return columns


def _describe(comparison: Comparison) -> dict[str, Any]:
    sides = {}
    for name, side in (("left", comparison.left), ("right", comparison.right)):
        places = [str(run.path or run.run_id) for run in side.runs]
        sides[name] = {"label": side.label, "seeds": side.seeds, "runs": places}
    numbers = [_record(row) for row in comparison.rows]
    settings = {key: list(map(_json_value, values)) for key, values in comparison.settings.items()}
    return {**sides, "settings": settings, "test": comparison.test, "numbers": numbers}


def _json_value(value: object) -> object:
    return "inf" if value == math.inf else value


def _record(row: MetricDifference) -> dict[str, Any]:
    record = means.describe(row.metric)
    for name, side in (("left", row.left), ("right", row.right)):
        record |= {name: side.mean, f"{name}_half": side.half if side.runs > 1 else None, f"{name}_runs": side.runs}
    for name, value in zip(("difference", "low", "high", "p"), row.difference[:4], strict=True):
        record[name] = math.nan if math.isinf(value) else value
    return means.without_nan(record | {"p_holm": row.p_holm, "verdict": row.verdict, "runs": row.runs})


def _frame(rows: Iterable[dict[str, Any]]) -> pd.DataFrame:
    import pandas as pd  # slow to import, and the text needs none

    return pd.DataFrame(rows)
