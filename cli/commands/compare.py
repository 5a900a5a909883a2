"""`roamcast compare`: test the differences between settings for significance."""

import argparse
from pathlib import Path

from roamcast.cli.console import print_report
from roamcast.cli.errors import INVALID
from roamcast.cli.results import SelectionArguments, add_selection, load

HELP = "print a table of settings by metrics, and test their differences"


class Arguments(SelectionArguments):
    metric: list[str]
    by: list[str]
    right: list[str]
    out: Path | None


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.epilog = "exit codes: 0 done; 2 the runs cannot be compared; 3 a run is not valid"
    parser.add_argument(
        "--metric",
        action="append",
        default=[],
        metavar="KEY",
        help="metric to test, a table's column such as repairs.seconds:median, or `all`; may be repeated (default: a "
        "few main ones, those that the keys are about, and those of plug-ins)",
    )
    grouping = parser.add_mutually_exclusive_group()
    grouping.add_argument(
        "--by",
        action="append",
        default=[],
        metavar="KEY",
        help="compare the values of this scenario key, while the other keys stay equal and listed input files are "
        "repetitions; may be repeated (default: a study's worlds, labels or protocols, or else every setting with the "
        "first)",
    )
    grouping.add_argument(
        "--with",
        dest="right",
        nargs="+",
        default=[],
        metavar="PATH",
        help="runs for the right-hand side, if both sides have the same settings",
    )
    parser.add_argument(
        "--out",
        type=Path,
        metavar="FILE",
        help="also write the table as .tex, .csv or .json, or a report as .html",
    )
    add_selection(parser)


def run(args: Arguments) -> int:
    from roamcast.analysis.report import out_file
    from roamcast.analysis.report.studies.comparison import FORMATS

    if args.out is not None:
        out_file.check_name(args.out, FORMATS)
    report = load(args, args.paths).compare(
        args.by, other=load(args, args.right) if args.right else None, metrics=args.metric
    )
    print_report(str(report))
    if args.out is not None:
        report.save(args.out)
    return 0 if report.valid else INVALID
