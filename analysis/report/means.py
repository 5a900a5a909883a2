"""Export the mean, confidence interval and per-seed values of every metric, as JSON or CSV."""

from __future__ import annotations

import json
import math
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from roamcast.analysis.comparison.confidence import CONFIDENCE
from roamcast.analysis.definitions.registry import Metric, with_counters
from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.report.text import Summary, notes_cell
from roamcast.util import csv_export
from roamcast.util.atomic_write import write_atomic

FORMATS = (".json", ".csv", ".html")
_RESERVED = {  # the files of a run or a study, by the file that marks its folder
    "scenario.toml": ("manifest.json", "summary.json", "publications.csv", "report.html"),
    "runs.parquet": ("runs.csv", "columns.csv"),
}


def check_name(path: Path, formats: Sequence[str] = FORMATS) -> None:
    """Raise AnalysisError unless `path` is a suitable output file."""
    if path.suffix not in formats:
        raise AnalysisError(f"{path}: unknown file format; end the name with {' or '.join(formats)}")
    if not path.parent.is_dir():
        raise AnalysisError(f"{path}: there is no folder {path.parent}; make it, or choose another")
    if any(path.name in names and path.with_name(mark).exists() for mark, names in _RESERVED.items()):
        raise AnalysisError(f"{path}: belongs to the run or study in that folder; choose another name")


def write(summaries: Mapping[str, Summary], path: Path) -> None:
    """Write the summary of each setting, by label. Times are in s, and shares from 0 to 1. Raises AnalysisError."""
    documents = [_document(label, summary) for label, summary in summaries.items()]
    if path.suffix == ".json":
        write_text(path, json.dumps(documents if len(documents) > 1 else documents[0], indent=1) + "\n")
        return
    import pandas as pd

    rows = []
    for document in documents:
        notes = notes_cell([*(f"NOT VALID: {reason}" for reason in document["invalid_because"]), *document["notes"]])
        setting = {"setting": document["setting"]} if len(documents) > 1 else {}
        for index, row in enumerate(document["metrics"]):
            seeds = {f"seed {seed}": value for seed, value in row.pop("values").items()}
            rows.append(setting | row | seeds | {"notes": "" if index else notes})
    write_text(path, csv_export.from_frame(pd.DataFrame(rows, dtype=object)))


def write_text(path: Path, text: str) -> None:
    """Replace a file atomically. Raises AnalysisError."""
    try:
        write_atomic(path, text)
    except OSError as error:
        raise AnalysisError(f"{path}: cannot be written: {error.strerror}") from None


def describe(metric: Metric) -> dict[str, Any]:
    """Return the columns that identify a metric in an exported file."""
    return {name: getattr(metric, name) or None for name in ("section", "label", "key", "form", "better")}


def without_nan(row: Mapping[str, Any]) -> dict[str, Any]:
    """Replace NaN, which JSON lacks, with None."""
    return {key: None if isinstance(value, float) and math.isnan(value) else value for key, value in row.items()}


def _document(label: str, summary: Summary) -> dict[str, Any]:
    return {
        "title": summary.title,
        "setting": label,
        "confidence": CONFIDENCE,
        "seeds": summary.seeds,
        "correct": summary.correct,
        "invalid_because": summary.invalid,
        "notes": summary.notes,
        "metrics": [_row(summary, metric) for metric in with_counters(summary) if metric.key in summary],
    }


def _row(summary: Summary, metric: Metric) -> dict[str, Any]:
    mean = summary.estimate(metric.key)
    half_width, low, high = (mean.half, *mean.interval(metric.form)) if mean.runs > 1 else (None, None, None)
    values = {str(seed): numbers[metric.key] for seed, numbers in zip(summary.seeds, summary.numbers, strict=True)}
    statistics = {"mean": mean.mean, "half_width": half_width, "low": low, "high": high, "n": mean.runs}
    return describe(metric) | without_nan(statistics) | {"values": without_nan(values)}
