"""`roamcast plot`: draw metrics with confidence intervals, as SVG, PDF and PNG."""

from __future__ import annotations

import argparse
from pathlib import Path

from roamcast.cli.console import warn
from roamcast.cli.results import SelectionArguments, add_selection, load

HELP = "plot metrics against a scenario key, churn, time, speed or distance, with 95 % intervals"
OVER = ("time", "speed", "distance", "change")


class Arguments(SelectionArguments):
    metric: list[str]
    x: str | None
    over: str | None
    by: list[str]
    against: str | None
    out: Path | None


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--metric", action="append", default=[], metavar="KEY", help="metric to plot; repeat for more (default: ratio)"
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
        help="bin the deliveries by publication time, subscriber speed, radio hops from publisher to subscriber, or "
        "time since the last reconfiguration (change)",
    )
    parser.add_argument(
        "--by",
        action="append",
        default=[],
        metavar="KEY",
        help="draw a line for each value of this scenario key; may be repeated (default: all other keys that vary)",
    )
    parser.add_argument("--against", metavar="NAME", help="plot per-seed differences from this line or value of x")
    parser.add_argument(
        "--out", type=Path, metavar="DIR", help="folder for the figures (default: a study's own, else the current one)"
    )
    add_selection(parser)


def run(args: Arguments) -> int:
    from roamcast.analysis.io.catalog import is_study
    from roamcast.analysis.report import figures

    first = Path(args.paths[0])
    folder = args.out or (first if len(args.paths) == 1 and is_study(first) else Path())
    suffix = (f"-over-{args.over}" if args.over else "") + ("-difference" if args.against else "")
    results = load(args, args.paths)
    charts = [
        results.chart(metric, x=args.x, by=args.by, over=args.over, against=args.against)
        for metric in dict.fromkeys(args.metric or ["ratio"])
    ]
    for chart in charts:
        paths = figures.save(chart, folder / f"figure-{chart.metric.key}{suffix}", results.warnings)
        counts = sorted({chart.points["runs"].min(), chart.points["runs"].max()})
        print(
            f"{chart.metric.name}: {len(chart.points)} points, {' to '.join(map(str, counts))} seeds each, "
            f"bars are 95 % intervals: {', '.join(map(str, paths))}"
        )
        if chart.averaged:
            print(f"note: each point averages the values of {', '.join(chart.averaged)}; --where selects one")
        if chart.missing:
            print(f"note: not drawn because there is no value: {'; '.join(chart.missing)}")
        if counts[0] == 1:
            print("note: points with one seed have no interval")
    for warning in results.warnings:
        warn(warning)
    return 0
