"""The HTML report of several runs: of the seeds of one setting, or of a study with its tests and losses."""

import os
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import quote

import pandas as pd

from roamcast.analysis.comparison.compare import Comparison
from roamcast.analysis.comparison.groups import RunGroup, Runs, factors, partition, runs_of
from roamcast.analysis.comparison.relevant_metrics import BRIEF_METRICS, following_keys
from roamcast.analysis.definitions.reasons import REASONS
from roamcast.analysis.definitions.registry import SAFETY, Metric, require_metric, with_counters
from roamcast.analysis.errors import file_errors
from roamcast.analysis.io.catalog import RunSummary
from roamcast.analysis.io.run import REPORT_FILE
from roamcast.analysis.metrics import aggregate
from roamcast.analysis.report import charts, line_styles, out_file
from roamcast.analysis.report.page import format_cell, render_page
from roamcast.analysis.report.points import MAX_LINES, Chart, is_ordered
from roamcast.analysis.report.studies import axes, comparison_table, key_labels, loss_tables, worst_disruptions
from roamcast.analysis.report.studies.comparison_table import Cell, Row, Table
from roamcast.analysis.report.text import Summary, mean_bounds
from roamcast.diagnostics import Diagnostic

LISTED = (
    *("ratio", "ratio_all", "bound", "ratio_to_bound"),
    *("latency_median", "latency_p95", "hops_mean", "bytes_per_delivery"),
)
PLOTTED = ("ratio", "ratio_all", "latency_median", "bytes_per_delivery", "interruption_median")
HEADLINE_METRICS = (*BRIEF_METRICS, "ratio_to_bound", "interruption_median")
# The chart of delivery over time has a line for each run, and is legible with up to this many settings.
MAX_SETTINGS_OVER_TIME = 3
# More lines than one figure can hold are divided into figures of this many.
LINES_PER_PART = 6
MAX_DISRUPTIONS = 10


class Figure(NamedTuple):
    heading: str
    key: str  # ends the names of its downloads
    chart: charts.Drawing
    caption: str = ""


class Page(NamedTuple):
    """The content of the report above its list of runs."""

    title: str
    subtitle: str
    figures: list[Figure]
    tables: Mapping[str, Table]  # by the id of the heading: `numbers`, and any of `findings`, `budget` and `losses`
    conclusions: Sequence[str] = ()


def write_runs(summary: Summary, runs: Sequence[RunSummary], failed: Sequence[str], path: Path) -> None:
    """Write the report of runs that differ only in their seed, and name the `failed` ones. Raises AnalysisError."""
    rows = []
    for metric in with_counters(summary):
        if metric.key in summary and summary.estimate(metric.key).runs:
            values = [format_cell(numbers[metric.key], metric.form) for numbers in summary.numbers]
            cells = list(map(Cell, [summary.text(metric), *values]))
            rows.append(Row(f"{metric.section}: {metric.label}", cells))
    footnote = "Means have 95 % confidence intervals (Student's t) over the seeds that have a value."
    table = Table("All metrics", ["mean", *(f"seed {seed}" for seed in summary.seeds)], [rows], [footnote], ["metric"])
    groups = [RunGroup("", runs)]
    styles = line_styles.of_runs(runs)
    figures = []
    for metric in shown_metrics(PLOTTED, groups):
        figures.append(Figure(metric.name.capitalize(), metric.key, metric_by_group(metric, groups, styles)))
    figures += delivery_over_time(groups, styles)
    figures += _losses(runs)
    title, _, subtitle = summary.title.partition(": ")
    write_page(Page(title, subtitle, figures, {"numbers": table}), groups, summary.diagnostics, failed, path)


def write_page(
    page: Page, groups: Sequence[RunGroup], diagnostics: Sequence[Diagnostic], failed: Sequence[str], path: Path
) -> None:
    """Write a page with the warnings and a list of the groups' runs. Raises AnalysisError."""
    metrics = shown_metrics(LISTED, groups)
    runs = []
    labels = {}
    invalid = []
    for group in groups:
        for run in group.runs:
            runs.append(_run_row(run, metrics, path.parent) | {"label": group.label})
            labels[run.run_id] = group.label
            invalid += [f"{run}: {reason}" for reason in run.invalid_because]
    text = render_page(
        "combined.html",
        page=page,
        stem=path.resolve().parent.name if path.name == REPORT_FILE else path.stem,
        runs=runs,
        disruptions=worst_disruptions.find(runs_of(groups), MAX_DISRUPTIONS),
        labels=labels,
        metrics=metrics,
        failed=failed,
        warnings=[item for item in diagnostics if item.level == "warning" and not _is_about_failures(item)],
        infos=[item for item in diagnostics if item.level == "info"],
        invalid=invalid,
        correct=not any(run["is_unsafe"] for run in runs),
        is_imported=any(run["is_imported"] for run in runs),
        has_groups=len(groups) > 1,
        has_files=len({run["files"] for run in runs}) > 1,
    )
    out_file.write_text(path, text)


def _run_row(run: RunSummary, metrics: Sequence[Metric], folder: Path) -> dict[str, Any]:
    """Return a run's entry in the list of a page in this folder."""
    link = ""
    if isinstance(run.report, Path):
        link = quote(os.path.relpath(run.report, folder))
    return {
        "name": run.path.name if run.path else run.run_id,
        "id": run.run_id,
        "seed": run.seed,
        "files": ", ".join(run.files.values()),
        "is_recorded": run.path is not None,
        "link": link,
        "cells": [format_cell(run.metrics.get(metric.key), metric.form) for metric in metrics],
        "is_imported": run.value("run.world") == "imported",
        "is_unsafe": any(run.metrics.get(key, 0) > 0 for key in SAFETY),
        "invalid": run.invalid_because,
    }


def shown_metrics(keys: Iterable[str], groups: Sequence[RunGroup]) -> list[Metric]:
    """Return the metrics for which a run has a value. `ratio_all` would only repeat `ratio` if no host was down."""
    known = [key for key in dict.fromkeys(keys) if any(group.values(key) for group in groups)]
    return [require_metric(key) for key in known if key != "ratio_all" or _has_down_hosts(groups)]


def _has_down_hosts(groups: Sequence[RunGroup]) -> bool:
    return any(run.metrics.get("node_down", 0) > 0 for run in runs_of(groups))


def metric_by_group(metric: Metric, groups: Sequence[RunGroup], styles: line_styles.RunStyles) -> charts.Drawing:
    """Draw a metric with a row for each group."""
    values = {group.label: group.values(metric.key) for group in groups}
    return charts.metric_of_runs(metric, values, _group_styles(groups, styles))


def delivery_over_time(groups: Sequence[RunGroup], styles: line_styles.RunStyles) -> Iterator[Figure]:
    """Yield the figure of delivery by time of publication, if the runs have tables."""
    windows = [t for run in runs_of(groups) for t in run.keys.get("run.window", (0.0,))]
    window = min(windows), max(windows)  # gives all runs the same bins
    bins: dict[str, dict[str, pd.DataFrame]] = {}
    for group in groups:
        for name, run in _named_runs(group).items():
            if len(counts := _count_by_time(run, window)):
                bins.setdefault(group.label, {})[name] = counts
    if bins:
        chart = charts.delivery_of_runs(bins, aggregate.bin_width(window), _group_styles(groups, styles))
        caption = "The lines leave out subscribers whose host was down." if _has_down_hosts(groups) else ""
        yield Figure("Delivery over time", "delivery", chart, caption)


def _losses(runs: Sequence[RunSummary]) -> Iterator[Figure]:
    losses = {}
    for name, run in _named_runs(RunGroup("", runs)).items():
        lost = pd.Series({reason: run.metrics.get(f"lost_{reason}", 0) for reason in REASONS})
        losses[name] = lost[lost > 0]
    if any(map(len, losses.values())):
        yield Figure("Why events were lost", "losses", charts.losses_of_runs(losses))


def _named_runs(group: RunGroup) -> dict[str, RunSummary]:
    if len(group.seeds) < len(group.runs):
        return {run.run_id: run for run in group.runs}
    return {f"{group.label} seed {run.seed}".strip(): run for run in group.runs}


def _group_styles(groups: Sequence[RunGroup], styles: line_styles.RunStyles) -> dict[str, line_styles.LineStyle]:
    return line_styles.distinguish({group.label: line_styles.shared_style(group.runs, styles) for group in groups})


def _is_about_failures(diagnostic: Diagnostic) -> bool:
    """Return whether a warning only summarizes the failed runs, which the page lists."""
    return diagnostic.code == "excluded-runs" and not diagnostic.key


def _count_by_time(run: RunSummary, window: tuple[float, float]) -> pd.DataFrame:
    if run.tables is None:
        return pd.DataFrame()
    with file_errors(run.tables.root):
        counts = [aggregate.partial_counts(batch, window) for batch in run.tables.batches("outcomes")]
    return aggregate.merge_counts(counts, window).bins if counts else pd.DataFrame()


def write_comparison(
    comparisons: Sequence[Comparison],
    trends: Sequence[Comparison],
    diagnostics: Sequence[Diagnostic],
    styles: line_styles.RunStyles,
    failed: Sequence[str],
    path: Path,
    conclusions: Sequence[str] = (),
) -> None:
    """Write the report of a study. `failed` has a line for each run that is left out. Raises AnalysisError."""
    groups = [setting.group for block in comparison_table.blocks(comparisons) for setting in block]
    runs = runs_of(groups)
    names = key_labels.group_names(runs, key_labels.distinguishing_keys(runs))
    named = [replace(group, label=names.get(group.label, group.label)) for group in groups]
    figures = list(_figures(named, runs, styles))
    if len(named) <= MAX_SETTINGS_OVER_TIME:
        figures += delivery_over_time(named, styles)
    tables = {
        "findings": comparison_table.build(comparisons, trends, BRIEF_METRICS)._replace(title="Results"),
        "numbers": comparison_table.build(comparisons, trends)._replace(title="Comparison"),
        "budget": loss_tables.budget(named),
        "losses": loss_tables.reasons(named),
    }
    title, _, repetitions = comparison_table.title(groups).rpartition(": ")
    subtitle = f"{len(groups)} settings, {len(runs)} runs: {repetitions}"
    filled = {name: table for name, table in tables.items() if table.headings}
    page = Page(title, subtitle, figures, filled, conclusions)
    write_page(page, named, diagnostics, failed, path)


def _figures(groups: Sequence[RunGroup], runs: Runs, styles: line_styles.RunStyles) -> Iterator[Figure]:
    """Yield each metric against the numeric key with the most values, or else with a row for each setting."""
    differs_in_keys = len(partition(runs, factors(runs))) == len(groups)  # unlike one setting before and after a change
    for metric in shown_metrics([*HEADLINE_METRICS, *following_keys(runs)], groups):
        key = metric.key
        heading = metric.name[0].upper() + metric.name[1:]
        caption = metric.description
        least, most = mean_bounds((run.metrics for run in runs), key)
        if least < most:
            caption += "; lost events time it only roughly, so judge it by the ranges in the table"
        chart = axes.chart_runs(runs, key, None, (), None, styles) if differs_in_keys else None
        if chart is not None and is_ordered(chart.points["x"]):
            for part, suffix in _parts(chart):
                yield Figure(heading, key + suffix, charts.metric_against_key(part), caption)
        else:
            yield Figure(heading, key, metric_by_group(metric, groups, styles), caption)


def _parts(chart: Chart) -> Iterator[tuple[Chart, str]]:
    """Yield charts of a legible number of lines, each with the end of its file name."""
    lines = list(chart.points["line"].unique())
    if len(lines) <= MAX_LINES:
        yield chart, ""
        return
    for number, first in enumerate(range(0, len(lines), LINES_PER_PART), 1):
        is_shown = chart.points["line"].isin(lines[first : first + LINES_PER_PART])
        yield replace(chart, points=chart.points[is_shown]), f"-{number}"
