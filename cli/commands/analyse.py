"""`roamcast analyse`: compute the metrics, tables and reports of recorded runs."""

import argparse
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from roamcast.cli import spark_options
from roamcast.cli.arguments import add_verbosity
from roamcast.cli.console import hint, info, print_error, warn
from roamcast.cli.errors import FAILED, INVALID, UserError

if TYPE_CHECKING:
    from roamcast.analysis import Results
    from roamcast.analysis.report.text import Summary

HELP = "analyse recorded runs, print the results and write reports"
MAX_WARNINGS = 10


class Arguments(argparse.Namespace):
    runs: list[str]
    warehouse: str | None
    reports: bool | None
    force: bool
    out: Path | None
    master: str | None
    remote: str | None
    full: bool
    quiet: bool
    verbose: bool


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.epilog = (
        "exit codes: 0 done; 1 a run violated safety, or some runs are damaged and the others were analysed; "
        "2 nothing was analysed; "
        "3 a run is not valid"
    )
    parser.add_argument(
        "runs",
        nargs="+",
        metavar="RUN",
        help="a run directory, a folder of them or a study; may have wildcards or start with s3://; "
        "a run is skipped if neither it nor the code of the analysis has changed",
    )
    parser.add_argument(
        "--warehouse", metavar="DIR", help="write the tables of all runs to this folder or URI (default: RUN/tables)"
    )
    parser.add_argument(
        "--reports",
        action=argparse.BooleanOptionalAction,
        help="write an HTML report for each run (default: for at most ten runs)",
    )
    parser.add_argument(
        "--force",
        action="store_true",
        help="analyse unchanged runs too, as after a change to a plug-in's data file",
    )
    parser.add_argument(
        "--out",
        type=Path,
        metavar="FILE",
        help="also write each metric's mean, interval and values as .json or .csv, or a combined report as .html",
    )
    add_full(parser)
    spark_options.add_arguments(parser)
    add_verbosity(parser)


def add_full(parser: argparse.ArgumentParser) -> None:
    """Add --full, for commands that call `print_results` or `print_summary`."""
    parser.add_argument("--full", action="store_true", help="print all metrics and notes, not just the main ones")


def run(args: Arguments) -> int:
    from roamcast import analysis
    from roamcast.analysis.report import means, out_file

    if args.out is not None:
        if not args.out.suffix:
            raise UserError(f"--out {args.out}: give a .json, .csv or .html file; for tables, use --warehouse")
        out_file.check_name(args.out, means.FORMATS)
    if args.master or args.remote:
        spark_options.check(args)
    results = analysis.analyse(
        args.runs,
        args.warehouse,
        reports=args.reports,
        force=args.force,
        notify=info,
        master=args.master,
        remote=args.remote,
    )
    code = print_results(results, args.full)
    if args.warehouse is not None:
        print(f"Tables: {args.warehouse}")
    if args.out is not None:
        _export(results, args.out)
    return code


def print_results(results: Results, full: bool, report: Path | None = None) -> int:
    """Print each setting's metrics, the warnings, the failed runs and the `report` of all. Return the exit code."""
    from roamcast.analysis.definitions.registry import SAFETY

    settings = results.settings()
    print()
    if len(settings) == 1 or full:
        for label, runs in settings.items():
            if label:
                print(f"Setting: {label}")
            print_summary(runs.summary(), full)
    else:
        print(f"{len(results)} runs in {len(settings)} settings: means with 95% confidence intervals")
        print(results.overview().to_string(index=False), end="\n\n", flush=True)
        _print_warnings([item for item in results.warnings if item.code != "excluded-runs"], full)
    if report and len(results) > 1:
        print(f"Report: {report}")
    elif reports := [run.report for run in results.runs if run.report]:
        print(f"Report: {reports[0]}" + (f" (and {len(reports) - 1} more)" if reports[1:] else ""))
    for failure in results.failed:
        print_error(f"failed: {failure}")
    if results.failed or any(run.metrics.get(key, 0) > 0 for run in results.runs for key in SAFETY):
        return FAILED
    return INVALID if any(run.invalid_because for run in results.runs) else 0


def print_summary(summary: Summary, full: bool) -> None:
    """Print the table on stdout, and the warnings on stderr."""
    print(summary.table(brief=not full, with_warnings=False), end="\n\n", flush=True)
    _print_warnings(summary.warnings, full)


def _print_warnings(warnings: Sequence[object], full: bool) -> None:
    if not full and len(warnings) > MAX_WARNINGS:
        warnings = [*warnings[:MAX_WARNINGS], f"and {len(warnings) - MAX_WARNINGS} more, which --full lists"]
    for warning in warnings:
        warn(warning)
    if not full:
        hint("Add --full for all metrics.")


def _export(results: Results, path: Path) -> None:
    from roamcast.analysis.report import means

    if path.suffix != ".html":
        means.write({label: runs.summary() for label, runs in results.settings().items()}, path)
        return
    results.write_report(path)
    print(f"Combined report: {path}")
