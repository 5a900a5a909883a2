"""The HTML report of a study or a comparison: metrics against the swept key, the tests, and the reasons for losses."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path

from roamcast.analysis.comparison.compare import Comparison
from roamcast.analysis.comparison.groups import RunGroup, Runs, factors, partition
from roamcast.analysis.comparison.relevant_metrics import following_keys
from roamcast.analysis.definitions.registry import Metric
from roamcast.analysis.report import charts, line_styles
from roamcast.analysis.report.points import MAX_LINES, Chart, is_ordered
from roamcast.analysis.report.studies import axes, combined, comparison_table, key_labels, loss_tables
from roamcast.analysis.report.studies.combined import Figure, Row, Table
from roamcast.diagnostics import Diagnostic

HEADLINE_METRICS = (
    "ratio",
    "ratio_all",
    "ratio_to_bound",
    "interruption_time",
    "interruption_median",
    "latency_mean",
    "airtime_per_delivery",
)
# The chart of delivery over time has a line for each run, and is legible with up to this many settings.
MAX_SETTINGS_OVER_TIME = 3
# More lines than one figure can hold are divided into figures of this many.
LINES_PER_PART = 6


def write(
    comparisons: Sequence[Comparison],
    brief: comparison_table.Table,
    full: comparison_table.Table,
    diagnostics: Sequence[Diagnostic],
    styles: line_styles.RunStyles,
    failed: Sequence[str],
    path: Path,
) -> None:
    """Write the report. `failed` has a line for each run that is left out. Raises AnalysisError."""
    groups = [setting.group for block in comparison_table.blocks(comparisons) for setting in block]
    runs = [run for group in groups for run in group.runs]
    named = _with_printed_labels(groups, runs)
    figures = list(_figures(named, runs, styles))
    if len(named) <= MAX_SETTINGS_OVER_TIME:
        figures += combined.delivery_over_time(named, styles)
    losses = {"budget": loss_tables.budget(named), "losses": loss_tables.reasons(named)}
    name, _, repetitions = comparison_table.title(groups).rpartition(": ")
    page = combined.Page(
        title=name,
        subtitle=f"{len(groups)} settings, {len(runs)} runs: {repetitions}",
        figures=figures,
        table=_with_key_columns("Comparison", full),
        losses={name: _with_key_columns(one.title, one) for name, one in losses.items() if one},
        findings=_with_key_columns("Results", brief) if brief.headings else None,
    )
    combined.write_page(page, named, diagnostics, failed, path)


def _with_key_columns(title: str, table: comparison_table.Table) -> Table:
    blocks: list[list[Row]] = [[[*names, *cells] for names, cells in table.labelled_rows(one)] for one in table.blocks]
    headings = table.label_headings()
    return Table(title, [*headings, *table.headings], blocks, table.notes, len(headings))


def _with_printed_labels(groups: Sequence[RunGroup], runs: Runs) -> list[RunGroup]:
    names = key_labels.group_names(runs, key_labels.distinguishing_keys(runs))
    return [replace(group, label=names.get(group.label, group.label)) for group in groups]


def _figures(groups: Sequence[RunGroup], runs: Runs, styles: line_styles.RunStyles) -> Iterator[Figure]:
    """Yield each metric against the numeric key with the most values, or else with a row for each setting."""
    differs_in_keys = len(partition(runs, factors(runs))) == len(groups)  # unlike one setting before and after a change
    for metric in combined.shown_metrics([*HEADLINE_METRICS, *following_keys(runs)], groups):
        key = metric.key
        chart = axes.chart_runs(runs, key, None, (), None, styles) if differs_in_keys else None
        if chart is not None and is_ordered(chart.points["x"]):
            for part, suffix in _parts(chart):
                yield Figure(_heading(metric), key + suffix, charts.metric_against_key(part), metric.description)
        else:
            yield Figure(_heading(metric), key, combined.metric_by_group(metric, groups, styles), metric.description)


def _heading(metric: Metric) -> str:
    return metric.name[0].upper() + metric.name[1:]


def _parts(chart: Chart) -> Iterator[tuple[Chart, str]]:
    """Yield charts of a legible number of lines, each with the end of its file name."""
    lines = list(chart.points["line"].unique())
    if len(lines) <= MAX_LINES:
        yield chart, ""
        return
    for number, first in enumerate(range(0, len(lines), LINES_PER_PART), 1):
        is_shown = chart.points["line"].isin(lines[first : first + LINES_PER_PART])
        yield replace(chart, points=chart.points[is_shown]), f"-{number}"
