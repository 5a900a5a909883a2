"""`roamcast plot`: draw metrics with confidence intervals, as SVG, PDF and PNG."""

import argparse
import re
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from itertools import groupby
from pathlib import Path
from typing import TYPE_CHECKING

from roamcast.cli.console import warn
from roamcast.cli.results import SelectionArguments, add_selection, load

if TYPE_CHECKING:
    from roamcast.analysis.report.points import Chart
    from roamcast.diagnostics import Diagnostic

HELP = "plot metrics against a key, time or distance, or draw distributions and phases"
OVER = ("time", "speed", "distance", "meters", "change", "subscriber_start", "publisher_start", "hosts_down")
SCALES = ("linear", "log")


class Arguments(SelectionArguments):
    metric: list[str]
    x: str | None
    over: str | None
    cdf: bool
    phases: list[str]
    by: list[str]
    against: str | None
    panels: str | None
    title: str | None
    xlabel: str | None
    ylabel: list[str]
    xscale: str | None
    yscale: list[str]
    out: Path | None


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--metric",
        action="append",
        default=[],
        metavar="KEY",
        help="metric to plot, or a table's column such as repairs.seconds:median; repeat for a panel each (default: "
        "ratio, latency_mean and airtime_per_delivery)",
    )
    axis = parser.add_mutually_exclusive_group()
    axis.add_argument(
        "--x",
        metavar="KEY",
        help="scenario key on the x axis, or a metric such as host_churn (default: the numeric key with most values)",
    )
    axis.add_argument(
        "--over",
        choices=OVER,
        help="bin the deliveries by publication time, subscriber speed, radio hops (distance) or meters from publisher "
        "to subscriber, "
        "time since the last reconfiguration (change), time since the start of the subscriber's or the publisher's "
        "host, or the number of hosts that are down",
    )
    axis.add_argument(
        "--cdf",
        action="store_true",
        help="draw the distribution of the column that --metric names, with a line for each setting (default: "
        "interruptions.seconds)",
    )
    axis.add_argument(
        "--phases",
        action="append",
        nargs="?",
        const="disruptions",
        default=[],
        metavar="TABLE",
        help="draw the phases of disruptions (default), repairs, handoffs or part_phases as bars; may be repeated, and "
        "takes options such as disruptions:median:kind=link",
    )
    parser.add_argument(
        "--by",
        action="append",
        default=[],
        metavar="KEY",
        help="draw a line for each value of this scenario key; may be repeated (default: all other keys that vary)",
    )
    parser.add_argument("--against", metavar="NAME", help="plot per-seed differences from this line or value of x")
    parser.add_argument("--panels", metavar="KEY", help="draw a panel for each value of this scenario key")
    parser.add_argument("--title", metavar="TEXT", help="title above the figure")
    parser.add_argument("--xlabel", metavar="TEXT", help="label of the x axis")
    parser.add_argument(
        "--ylabel",
        action="append",
        default=[],
        metavar="TEXT",
        help="label of the metric's axis; repeat for each metric",
    )
    parser.add_argument("--xscale", choices=SCALES, help="scale of the x axis (default: depends on the values)")
    parser.add_argument(
        "--yscale",
        action="append",
        default=[],
        choices=SCALES,
        help="scale of the metric's axis; give one for all metrics, or repeat for each",
    )
    parser.add_argument(
        "--out", type=Path, metavar="DIR", help="folder for the figures (default: a study's own, else the current one)"
    )
    add_selection(parser)


def run(args: Arguments) -> int:
    from roamcast.analysis.errors import AnalysisError
    from roamcast.analysis.io.catalog import is_study
    from roamcast.analysis.report import figures, labels

    first = Path(args.paths[0])
    folder = args.out or (first if len(args.paths) == 1 and is_study(first) else Path())
    suffix = ""
    if args.over:
        suffix += f"-over-{args.over}"
    if args.cdf:
        suffix += "-cdf"
    if args.against:
        suffix += "-difference"

    results = load(args, args.paths)
    options = {name: getattr(args, name) for name in ("x", "by", "over", "cdf", "phases", "against", "panels")}
    charts = results.charts(args.metric, **options)
    if args.phases == ["disruptions"]:
        with suppress(AnalysisError):  # no host fell
            charts += results.charts(**options | {"phases": "disruptions:kind=host"})
    chart_warnings = dict.fromkeys(warning for chart in charts for warning in _warnings(chart))
    warnings = [*results.warnings, *chart_warnings]
    ylabels = figures.by_metric(charts, "ylabel", args.ylabel)
    yscales = figures.by_metric(charts, "yscale", args.yscale)
    appearance = figures.Appearance(args.title, args.xlabel, args.xscale, ylabels, yscales)
    panels = {key: list(group) for key, group in groupby(charts, lambda chart: chart.metric.key)}
    together = "phases" if args.phases else "panels"
    if len(panels) > 1:
        panels[together] = charts

    files = {}
    contents = {}
    with labels.missing_glyphs() as missing:
        for name, group in panels.items():
            exported = figures.export(group, folder / f"figure-{_file_name(name)}{suffix}", warnings, appearance)
            files[name] = list(exported)
            contents.update(exported)
    if missing:
        warnings.append(labels.glyph_warning(missing))
    figures.write_files(contents)

    for name, group in panels.items():
        title = "all panels" if name == together else group[0].metric.name
        paths = ", ".join(map(str, files[name]))
        print(f"{title}: {_describe_points(group)}: {paths}")
    notes = dict.fromkeys(note for chart in charts for note in _notes(chart))
    for note in notes:
        print(f"note: {note}")
    for warning in warnings:
        if warning.level == "info":
            print(warning.format())
        else:
            warn(warning)
    return 0


def _warnings(chart: Chart) -> Iterator[Diagnostic]:
    """Yield a chart's warnings. The notes count the rows of one panel, so they name it."""
    for warning in chart.warnings:
        is_of_panel = chart.panel and warning.level == "info"
        yield replace(warning, key=f"{chart.panel}: {warning.key}") if is_of_panel else warning


def _file_name(metric: str) -> str:
    """Return a key such as repairs.seconds:median without the characters that trouble LaTeX and Windows."""
    return re.sub(r"\W+", "-", metric)


def _describe_points(charts: list[Chart]) -> str:
    """Return the number of points, the number of repetitions behind each, and the mark of the intervals."""
    counts = [count for chart in charts for count in chart.points["runs"]]
    repetitions = str(min(counts))
    if max(counts) > min(counts):
        repetitions += f" to {max(counts)}"
    each = f"{repetitions} {charts[0].repetitions} each"
    if charts[0].kind == "cdf":
        lines = sum(chart.points["line"].nunique() for chart in charts)
        return f"{lines} lines, {each}, bands are 95 % intervals"
    if charts[0].kind == "phases":
        bars = sum(chart.points["x"].nunique() for chart in charts)
        return f"{bars} bars, {each}, whiskers are the 95 % intervals of each phase"
    return f"{len(counts)} points, {each}, bars are 95 % intervals"


def _notes(chart: Chart) -> Iterator[str]:
    if chart.repetitions != "seeds":
        yield f"the intervals are over the {chart.repetitions}; give that key to --x or --by to draw each file"
    if chart.missing:
        yield f"not drawn because there is no value of {chart.metric.key}: {'; '.join(chart.missing)}"
    if chart.points["runs"].min() == 1:
        yield "points with one seed have no interval"
