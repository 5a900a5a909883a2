"""The HTML report of several runs: the seeds of one setting, or a comparison of settings."""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple
from urllib.parse import quote

import pandas as pd

from roamcast.analysis.comparison.compare import Comparison
from roamcast.analysis.comparison.groups import RunGroup
from roamcast.analysis.definitions.reasons import REASONS
from roamcast.analysis.definitions.registry import BY_KEY, SAFETY, with_counters
from roamcast.analysis.errors import file_errors
from roamcast.analysis.io.catalog import RunSummary
from roamcast.analysis.metrics import aggregate
from roamcast.analysis.report import charts, comparison_table, line_styles, means
from roamcast.analysis.report.page import format_cell, render_page
from roamcast.analysis.report.text import Summary, format_estimate
from roamcast.diagnostics import Diagnostic

LISTED = ("ratio", "bound", "ratio_to_bound", "latency_median", "latency_p95", "hops_mean", "bytes_per_delivery")
PLOTTED = ("ratio", "latency_median", "bytes_per_delivery", "outage_median")


class _Table(NamedTuple):
    title: str
    header: list[str]
    rows: list[list[str]]
    footnotes: list[str]


def write_runs(summary: Summary, runs: Sequence[RunSummary], path: Path) -> None:
    """Write the report of runs that differ only in their seed. Raises AnalysisError."""
    rows = [
        [
            f"{metric.section}: {metric.label}",
            format_estimate(mean, metric.form),
            *(format_cell(numbers[metric.key], metric.form) for numbers in summary.numbers),
        ]
        for metric in with_counters(summary)
        if metric.key in summary and (mean := summary.estimate(metric.key)).runs
    ]
    footnote = "Means have 95 % confidence intervals (Student's t) over the seeds that have a value."
    table = _Table("All metrics", ["metric", "mean", *(f"seed {seed}" for seed in summary.seeds)], rows, [footnote])
    _write(path, summary.title, [RunGroup("", runs)], table, summary.diagnostics, line_styles.of_runs(runs))


def write_comparison(
    comparisons: Sequence[Comparison], diagnostics: Sequence[Diagnostic], styles: line_styles.RunStyles, path: Path
) -> None:
    """Write the report of a comparison. Raises AnalysisError."""
    groups = [setting.group for block in comparison_table.blocks(comparisons) for setting in block]
    table = comparison_table.build(comparisons)
    rows = [[row.label, *map(str, row.cells)] for block in table.blocks for row in block]
    title = f"{groups[0].runs[0].name}: {' | '.join(group.label for group in groups)}"
    _write(path, title, groups, _Table(table.title, ["", *table.headings], rows, table.notes), diagnostics, styles)


def _write(
    path: Path,
    title: str,
    groups: list[RunGroup],
    table: _Table,
    diagnostics: Sequence[Diagnostic],
    styles: line_styles.RunStyles,
) -> None:
    metrics = [BY_KEY[key] for key in LISTED if any(group.values(key) for group in groups)]
    runs = [
        {
            "name": run.path.name if run.path else run.run_id,
            "label": group.label,
            "seed": run.seed,
            "link": quote(os.path.relpath(run.report, path.parent)) if isinstance(run.report, Path) else "",
            "cells": [format_cell(run.metrics.get(metric.key), metric.form) for metric in metrics],
            "is_unsafe": any(run.metrics.get(key, 0) > 0 for key in SAFETY),
            "invalid": run.invalid_because,
        }
        for group in groups
        for run in group.runs
    ]
    page = render_page(
        "combined.html",
        title=title,
        stem=path.stem,
        runs=runs,
        metrics=metrics,
        table=table,
        warnings=[item for item in diagnostics if item.level == "warning"],
        infos=[item for item in diagnostics if item.level == "info"],
        invalid=[f"{run}: {reason}" for group in groups for run in group.runs for reason in run.invalid_because],
        correct=not any(run["is_unsafe"] for run in runs),
        charts=list(_draw_charts(groups, styles)),
        has_groups=len(groups) > 1,
    )
    means.write_text(path, page)


def _draw_charts(groups: list[RunGroup], run_styles: line_styles.RunStyles) -> Iterator[tuple[str, str, charts.Chart]]:
    """Yield the title, key and drawing of each chart that has data."""
    styles = line_styles.distinguish(
        {group.label: line_styles.shared_style(group.runs, run_styles) for group in groups}
    )
    for key in PLOTTED:
        metric = BY_KEY[key]
        values = {group.label: group.values(key) for group in groups}
        if any(values.values()):
            yield metric.name.capitalize(), key, charts.metric_of_runs(metric.name, metric.form, values, styles)
    windows = [t for group in groups for run in group.runs for t in run.keys.get("run.window", (0.0,))]
    window = min(windows), max(windows)  # gives all runs the same bins
    bins: dict[str, dict[str, pd.DataFrame]] = {}
    losses: dict[str, dict[str, pd.Series]] = {}
    for group in groups:
        for run in group.runs:
            name = f"{group.label} seed {run.seed}".strip() if len(group.seeds) == len(group.runs) else run.run_id
            lost = pd.Series({reason: run.metrics.get(f"lost_{reason}", 0) for reason in REASONS})
            losses.setdefault(group.label, {})[name] = lost[lost > 0]
            if len(counts := _count_by_time(run, window)):
                bins.setdefault(group.label, {})[name] = counts
    if bins:
        yield "Delivery over time", "delivery", charts.delivery_of_runs(bins, aggregate.bin_width(window), styles)
    if any(len(lost) for runs in losses.values() for lost in runs.values()):
        yield "Why pairs were lost", "losses", charts.losses_of_runs(losses, styles)


def _count_by_time(run: RunSummary, window: tuple[float, float]) -> pd.DataFrame:
    if run.tables is None:
        return pd.DataFrame()
    with file_errors(run.tables.root):
        counts = [aggregate.partial_counts(batch, window) for batch in run.tables.batches("outcomes")]
    return aggregate.merge_counts(counts, window).bins if counts else pd.DataFrame()
