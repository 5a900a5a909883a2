"""`roamcast compare`: compare runs of one scenario, and test their differences for significance."""

from __future__ import annotations

import argparse
from pathlib import Path

from roamcast.cli.console import info, print_report
from roamcast.cli.errors import INVALID, UserError

HELP = "compare runs of one scenario and separate real differences from noise"


class Arguments(argparse.Namespace):
    runs: list[Path]
    right: list[Path]
    out: Path | None


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.epilog = "exit codes: 0 done; 2 the runs cannot be compared; 3 a run is not valid"
    parser.add_argument(
        "runs",
        type=Path,
        nargs="+",
        metavar="RUN",
        help="run directories of one scenario, or a study's folder; two runs are compared directly; more are grouped "
        "by world and node settings, and each group is compared with the first",
    )
    parser.add_argument(
        "--with",
        dest="right",
        type=Path,
        nargs="+",
        default=[],
        metavar="RUN",
        help="runs for the right-hand side, if both sides have the same settings",
    )
    parser.add_argument(
        "--out",
        type=Path,
        metavar="FILE",
        help="also write the numbers, as .json or .csv, or one report of all runs, as .html",
    )


def run(args: Arguments) -> int:
    from roamcast.analysis import AnalysisError
    from roamcast.analysis.io import means
    from roamcast.analysis.stats import compare
    from roamcast.node import __version__

    try:
        if args.out is not None:
            means.check_name(args.out, (*means.FORMATS, means.PAGE))
        comparisons = compare.compare(args.runs, args.right, info, __version__)
        print_report("\n\n".join(map(compare.table, comparisons)))
        if args.out is not None and args.out.suffix == means.PAGE:
            from roamcast.analysis.report import several

            several.write_sides(comparisons, args.out)
        elif args.out is not None:
            compare.write(comparisons, args.out)
    except AnalysisError as error:
        raise UserError(str(error)) from None
    return 0 if all(comparison.valid for comparison in comparisons) else INVALID
