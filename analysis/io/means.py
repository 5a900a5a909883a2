"""The numbers of one or several runs as a file: mean, interval and each seed's value of every metric."""

from __future__ import annotations

import csv
import io
import json
import math
from collections.abc import Sequence
from pathlib import Path

from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.metrics.registry import METRICS, Metric
from roamcast.analysis.report.text import UNSAFE, Summary, notes_cell
from roamcast.analysis.stats.confidence import CONFIDENCE
from roamcast.util.atomic_write import check_destination, write_atomic

FORMATS = (".json", ".csv")
PAGE = ".html"  # several.py writes it
_KEPT = {  # the file that marks the folder of a run or a study -> its files that no output may replace
    "scenario.toml": ("manifest.json", "summary.json", "publications.csv", "report.html"),
    "runs.parquet": ("runs.csv", "columns.csv"),
}


def check_name(path: Path, formats: Sequence[str] = FORMATS) -> None:
    """Whether a file's name says a known format, it has a folder, and may be written there. Raises AnalysisError."""
    if path.suffix not in formats:
        raise AnalysisError(f"{path}: unknown file format; end the name with {' or '.join(formats)}")
    if not path.parent.is_dir():
        raise AnalysisError(f"{path}: there is no folder {path.parent}; make it, or choose another")
    if path.exists() and any(path.name in names and path.with_name(mark).exists() for mark, names in _KEPT.items()):
        raise AnalysisError(f"{path}: belongs to the run or study in that folder; choose another name")
    try:
        check_destination(path)
    except OSError as error:
        raise AnalysisError(f"{path}: cannot be written: {error.strerror}") from None


def write(summary: Summary, path: Path) -> None:
    """Write the numbers as JSON or CSV, by the name's end; times in s, shares from 0 to 1. Raises AnalysisError."""
    check_name(path)
    text = _as_json(summary) if path.suffix == ".json" else _as_csv(summary)
    try:
        write_atomic(path, text)
    except OSError as error:
        raise AnalysisError(f"{path}: cannot be written: {error.strerror}") from None


def _metrics(summary: Summary) -> list[Metric]:
    return [metric for metric in METRICS if metric.key in summary]


def _row(summary: Summary, metric: Metric) -> dict[str, object]:
    estimate = summary.estimate(metric.key)
    low, high = estimate.interval(metric.form)
    several = estimate.runs > 1
    return {
        "section": metric.section,
        "label": metric.label,
        "key": metric.key,
        "form": metric.form,
        "better": metric.better or None,
        "mean": _plain(estimate.mean),
        "half_width": estimate.half if several else None,
        "low": low if several else None,
        "high": high if several else None,
        "n": estimate.runs,
    }


def _as_json(summary: Summary) -> str:
    rows = [
        {
            **_row(summary, metric),
            "values": {
                str(seed): _plain(numbers[metric.key])
                for seed, numbers in zip(summary.seeds, summary.numbers, strict=True)
            },
        }
        for metric in _metrics(summary)
    ]
    return (
        json.dumps(
            {
                "title": summary.title,
                "confidence": CONFIDENCE,
                "seeds": summary.seeds,
                "correct": summary.correct,
                "invalid_because": summary.invalid,
                "notes": summary.notes,
                "metrics": rows,
            },
            indent=1,
        )
        + "\n"
    )


def _as_csv(summary: Summary) -> str:
    out = io.StringIO()
    writer = csv.writer(out, lineterminator="\n")
    head: list[str] = []
    unsafe = [] if summary.correct else [UNSAFE]
    notes = notes_cell([*unsafe, *(f"NOT VALID: {reason}" for reason in summary.invalid), *summary.notes])
    for metric in _metrics(summary):
        row = _row(summary, metric)
        if not head:
            head = [*row, *(f"seed {seed}" for seed in summary.seeds), "notes"]
            writer.writerow(head)
        values = [_plain(numbers[metric.key]) for numbers in summary.numbers]
        writer.writerow(["" if cell is None else cell for cell in (*row.values(), *values, notes)])
        notes = ""
    return out.getvalue()


def _plain(x: float) -> float | None:
    return None if math.isnan(x) else x
