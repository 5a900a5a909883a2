"""`roamcast analyse`: compute the metrics, tables and report of recorded runs."""

from __future__ import annotations

import argparse
from pathlib import Path
from typing import TYPE_CHECKING

from roamcast.cli.arguments import add_master, add_verbosity
from roamcast.cli.console import hint, info, warn
from roamcast.cli.errors import INVALID, UserError

if TYPE_CHECKING:
    from roamcast.analysis.report.text import Summary

HELP = "analyse recorded runs, print the results and write reports"
MAX_WARNINGS = 10


class Arguments(argparse.Namespace):
    runs: list[Path]
    out: Path | None
    master: str | None
    full: bool
    quiet: bool
    verbose: bool


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.epilog = (
        "exit codes: 0 done; 2 nothing to analyse; 3 analysed, but a run was not valid, and the table says why"
    )
    parser.add_argument(
        "runs",
        type=Path,
        nargs="+",
        metavar="RUN",
        help="run directory; give several of one scenario to get means with confidence intervals",
    )
    parser.add_argument(
        "--out",
        type=Path,
        metavar="FILE",
        help="also write every number's mean, half-width, n and value per seed, "
        "as .json or .csv, or one report of all runs, as .html",
    )
    add_full(parser)
    add_master(parser)
    add_verbosity(parser)


def add_full(parser: argparse.ArgumentParser) -> None:
    """Add --full, for commands that call `print_summary`."""
    parser.add_argument("--full", action="store_true", help="print all metrics and notes, not just the main ones")


def run(args: Arguments) -> int:
    return analyse(args.runs, args.master, args.full, args.out)


def analyse(paths: list[Path], master: str | None, full: bool, out: Path | None = None) -> int:
    """Analyse run directories, print the results, and write `out` if given. Return 0 or INVALID."""
    from roamcast import analysis
    from roamcast.analysis.io import means
    from roamcast.node import __version__

    try:
        if out is not None:
            means.check_name(out, (*means.FORMATS, means.PAGE))
        summary = analysis.analyse(paths, master, info, __version__)
        if out is not None and out.suffix == means.PAGE:
            from roamcast.analysis.report import several

            several.write_runs(summary, out)
        elif out is not None:
            means.write(summary, out)
    except analysis.AnalysisError as error:
        raise UserError(str(error)) from None
    print()
    print_summary(summary, full)
    first, *others = summary.reports
    print(f"Report: {first}" + (" (each run has one)" if others else ""))
    if out is not None and out.suffix == means.PAGE:
        print(f"Combined report: {out}")
    return INVALID if summary.invalid else 0


def print_summary(summary: Summary, full: bool) -> None:
    """Print the table on stdout, and the warnings on stderr."""
    print(summary.table(brief=not full, with_warnings=False), end="\n\n", flush=True)
    warnings = summary.warnings
    if not full and len(warnings) > MAX_WARNINGS:
        warnings[MAX_WARNINGS:] = [f"and {len(warnings) - MAX_WARNINGS} more, which --full lists"]
    for warning in warnings:
        warn(warning)
    if not full:
        hint("Add --full for all metrics.")


def check_analysis(master: str | None) -> None:
    """Raise UserError if Spark could not start. Commands check this before a long run."""
    from roamcast.analysis import AnalysisError
    from roamcast.analysis.spark import requirements

    try:
        requirements.check()
        if master is not None:
            from roamcast.analysis.spark.session import check_master

            check_master(master)
    except AnalysisError as error:
        raise UserError(str(error)) from None
