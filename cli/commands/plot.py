"""`roamcast plot`: plot a study's results, or the deliveries of runs, as SVG, PDF and PNG."""

from __future__ import annotations

import argparse
from pathlib import Path

from roamcast.cli.console import print_report
from roamcast.cli.errors import UserError

HELP = "plot a study, or runs by time, speed or distance: means with 95 % intervals"
OVER = ("time", "speed", "distance", "change")


class Arguments(argparse.Namespace):
    study: list[Path]
    over: str | None
    metric: list[str]
    x: str | None
    against: str | None
    out: Path | None


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "study",
        type=Path,
        nargs="+",
        metavar="DIR",
        help="folder of a study, as `roamcast sweep` writes it; with --over, run directories",
    )
    parser.add_argument(
        "--over",
        choices=OVER,
        help="plot these runs' deliveries against publication time, subscriber speed, radio hops from publisher to "
        "subscriber, or time since the last reconfiguration (change); needs --out",
    )
    parser.add_argument(
        "--metric",
        action="append",
        default=[],
        metavar="KEY",
        help="metric to plot, from the study's columns.csv; repeat for more figures (default: ratio)",
    )
    parser.add_argument(
        "--x",
        metavar="KEY",
        help="key on the x axis, or a metric such as host_churn (default: the key with the most numeric values)",
    )
    parser.add_argument("--against", metavar="NAME", help="plot per-seed differences from this line or setting")
    parser.add_argument("--out", type=Path, metavar="DIR", help="folder for the figures (default: the study's)")


def run(args: Arguments) -> int:
    if args.over is not None:
        return _plot_runs(args, args.over)
    if len(args.study) > 1:
        raise UserError(
            f"{args.study[1]}: found a second folder without --over; give one study, or run directories with --over"
        )
    return _plot_study(args, args.study[0])


def _plot_runs(args: Arguments, axis: str) -> int:
    """Plot deliveries against `axis`, with one line per setting."""
    from roamcast.analysis import AnalysisError
    from roamcast.analysis.report import study_figures as figures
    from roamcast.analysis.sql import over

    for option, given in (("--x", args.x), ("--against", args.against)):
        if given is not None:
            raise UserError(f"{option}: found together with --over, which plots runs, not a study; leave it out")
    if args.out is None:
        raise UserError("--over: found no --out; give the folder for the figures")
    try:
        charts = over.charts(args.study, axis, tuple(dict.fromkeys(args.metric or ["ratio"])))
        for chart in charts:
            paths = figures.draw(chart, args.out / f"figure-{chart.metric.key}-over-{axis}")
            seeds = sorted({point.runs for points in chart.lines.values() for point in points})
            print(
                f"{chart.metric.name} over {chart.xlabel}: "
                f"{seeds[0] if len(seeds) == 1 else f'{seeds[0]} to {seeds[-1]}'} seeds each, bars are 95 % "
                f"intervals over seeds: {', '.join(map(str, paths))}"
            )
            if chart.missing:
                print(f"note: not drawn because there is no value: {'; '.join(chart.missing)}")
            if seeds[0] == 1:
                print("note: points with one seed have no interval")
    except AnalysisError as error:
        raise UserError(str(error)) from None
    _print_notes(charts[0].notes)
    return 0


def _plot_study(args: Arguments, study: Path) -> int:
    from roamcast.analysis import AnalysisError
    from roamcast.analysis.io import study_table

    folder = args.out or study
    try:
        if not study.is_dir():
            raise AnalysisError(f"{study}: no such folder; give one that `roamcast sweep` wrote")
        results = study_table.read(study)
        metrics = dict.fromkeys(args.metric or ["ratio"])
        charts = [figures.chart(results, metric, args.x, args.against) for metric in metrics]
        for chart in charts:
            stem = f"figure-{chart.metric.key}{'-difference' if args.against else ''}"
            paths = figures.draw(chart, folder / stem)
            runs = sorted({point.runs for points in chart.lines.values() for point in points})
            drawn = sum(map(len, chart.lines.values()))
            print(
                f"{chart.metric.name}: {drawn} setting{'s' if drawn > 1 else ''}, "
                f"{runs[0] if len(runs) == 1 else f'{runs[0]} to {runs[-1]}'} {'pairs' if args.against else 'seeds'} "
                f"each, bars are 95 % intervals: {', '.join(map(str, paths))}"
            )
            if chart.missing:
                print(f"note: not drawn because there is no value: {'; '.join(chart.missing)}")
            if runs[0] == 1:
                print(f"note: points with one {'pair' if args.against else 'run'} have no interval")
    except AnalysisError as error:
        raise UserError(str(error)) from None
    _print_notes(charts[0].notes)
    return 0


def _print_notes(notes: tuple[str, ...]) -> None:
    from roamcast.analysis.quality.notes import format_note

    for note in notes:
        print_report(format_note(note))
