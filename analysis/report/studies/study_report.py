"""The HTML report of a study or a comparison: metrics against the swept key, the tests, and the reasons for losses."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path

from roamcast.analysis.comparison.compare import Comparison
from roamcast.analysis.comparison.groups import RunGroup, Runs, factors, partition, runs_of
from roamcast.analysis.comparison.relevant_metrics import BRIEF_METRICS, following_keys
from roamcast.analysis.report import charts, line_styles
from roamcast.analysis.report.points import MAX_LINES, Chart, is_ordered
from roamcast.analysis.report.studies import axes, combined, comparison_table, key_labels, loss_tables
from roamcast.analysis.report.studies.combined import Figure
from roamcast.diagnostics import Diagnostic

HEADLINE_METRICS = (*BRIEF_METRICS, "ratio_to_bound", "interruption_median")
# The chart of delivery over time has a line for each run, and is legible with up to this many settings.
MAX_SETTINGS_OVER_TIME = 3
# More lines than one figure can hold are divided into figures of this many.
LINES_PER_PART = 6


def write(
    comparisons: Sequence[Comparison],
    trends: Sequence[Comparison],
    diagnostics: Sequence[Diagnostic],
    styles: line_styles.RunStyles,
    failed: Sequence[str],
    path: Path,
    conclusions: Sequence[str] = (),
) -> None:
    """Write the report. `failed` has a line for each run that is left out. Raises AnalysisError."""
    groups = [setting.group for block in comparison_table.blocks(comparisons) for setting in block]
    runs = runs_of(groups)
    names = key_labels.group_names(runs, key_labels.distinguishing_keys(runs))
    named = [replace(group, label=names.get(group.label, group.label)) for group in groups]
    figures = list(_figures(named, runs, styles))
    if len(named) <= MAX_SETTINGS_OVER_TIME:
        figures += combined.delivery_over_time(named, styles)
    tables = {
        "findings": comparison_table.build(comparisons, trends, BRIEF_METRICS)._replace(title="Results"),
        "numbers": comparison_table.build(comparisons, trends)._replace(title="Comparison"),
        "budget": loss_tables.budget(named),
        "losses": loss_tables.reasons(named),
    }
    title, _, repetitions = comparison_table.title(groups).rpartition(": ")
    subtitle = f"{len(groups)} settings, {len(runs)} runs: {repetitions}"
    filled = {name: table for name, table in tables.items() if table.headings}
    page = combined.Page(title, subtitle, figures, filled, conclusions)
    combined.write_page(page, named, diagnostics, failed, path)


def _figures(groups: Sequence[RunGroup], runs: Runs, styles: line_styles.RunStyles) -> Iterator[Figure]:
    """Yield each metric against the numeric key with the most values, or else with a row for each setting."""
    differs_in_keys = len(partition(runs, factors(runs))) == len(groups)  # unlike one setting before and after a change
    for metric in combined.shown_metrics([*HEADLINE_METRICS, *following_keys(runs)], groups):
        key = metric.key
        heading = metric.name[0].upper() + metric.name[1:]
        chart = axes.chart_runs(runs, key, None, (), None, styles) if differs_in_keys else None
        if chart is not None and is_ordered(chart.points["x"]):
            for part, suffix in _parts(chart):
                yield Figure(heading, key + suffix, charts.metric_against_key(part), metric.description)
        else:
            yield Figure(heading, key, combined.metric_by_group(metric, groups, styles), metric.description)


def _parts(chart: Chart) -> Iterator[tuple[Chart, str]]:
    """Yield charts of a legible number of lines, each with the end of its file name."""
    lines = list(chart.points["line"].unique())
    if len(lines) <= MAX_LINES:
        yield chart, ""
        return
    for number, first in enumerate(range(0, len(lines), LINES_PER_PART), 1):
        is_shown = chart.points["line"].isin(lines[first : first + LINES_PER_PART])
        yield replace(chart, points=chart.points[is_shown]), f"-{number}"
