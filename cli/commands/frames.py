"""`roamcast frames`: analyse captures, and compare them with their run's records."""

from __future__ import annotations

import argparse
from pathlib import Path

from roamcast.cli.arguments import add_master, add_verbosity
from roamcast.cli.console import info, print_report
from roamcast.cli.errors import UserError

HELP = "show who heard whom, losses and airtime, from captures alone"


class Arguments(argparse.Namespace):
    paths: list[Path]
    out: Path | None
    master: str | None
    quiet: bool
    verbose: bool


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "paths",
        type=Path,
        nargs="+",
        metavar="CAPTURE|RUN",
        help="captures, analysed together, or run directories, each compared with its records",
    )
    parser.add_argument(
        "--out", type=Path, metavar="DIR", help="also write all rows of the tables, as Parquet, into this new folder"
    )
    add_master(parser)
    add_verbosity(parser)


def run(args: Arguments) -> int:
    from roamcast.analysis import AnalysisError, captures
    from roamcast.node import __version__

    try:
        for text in captures.tell(args.paths, __version__, args.out, args.master, info):
            print_report(text)
    except AnalysisError as error:
        raise UserError(str(error)) from None
    return 0
