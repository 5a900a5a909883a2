"""Export the mean, confidence interval and per-seed values of every metric, as JSON or CSV."""

import json
import math
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from roamcast.analysis.comparison.confidence import CONFIDENCE
from roamcast.analysis.definitions.registry import Metric, with_counters
from roamcast.analysis.report.out_file import write_text
from roamcast.analysis.report.text import Summary, notes_cell
from roamcast.util import csv_export

FORMATS = (".json", ".csv", ".html")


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


def describe(metric: Metric) -> dict[str, Any]:
    """Return the columns that identify a metric in an exported file."""
    return {name: getattr(metric, name) or None for name in ("section", "label", "key", "form", "better")}


def without_nan(row: Mapping[str, Any]) -> dict[str, Any]:
    """Replace NaN, which JSON lacks, with None."""
    return {key: None if isinstance(value, float) and math.isnan(value) else value for key, value in row.items()}
