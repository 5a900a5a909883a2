"""`roamcast ingest`: convert the records and captures of runs to Parquet."""

from __future__ import annotations

import argparse
from pathlib import Path

from roamcast.cli.arguments import add_master, add_verbosity
from roamcast.cli.console import info, print_report
from roamcast.cli.errors import UserError

HELP = "read the records and captures of runs into Parquet tables"


class Arguments(argparse.Namespace):
    runs: list[Path]
    master: str | None
    quiet: bool
    verbose: bool


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.epilog = (
        "A run is not read again unless the content or modification time of its files has changed. `analyse` and "
        "`frames` reuse the tables."
    )
    parser.add_argument("runs", type=Path, nargs="+", metavar="RUN", help="run directory, with or without captures")
    add_master(parser)
    add_verbosity(parser)


def run(args: Arguments) -> int:
    from roamcast.analysis import AnalysisError, captures
    from roamcast.node import __version__

    try:
        for report in captures.ingest(args.runs, __version__, args.master, info):
            print_report(report)
    except AnalysisError as error:
        raise UserError(str(error)) from None
    return 0
