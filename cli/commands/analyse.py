"""`roamcast analyse`: tables, figures and the report of runs that were recorded before."""

from __future__ import annotations

import argparse
from pathlib import Path

from roamcast.cli.arguments import add_master, add_verbosity

HELP = "analyse recorded runs: tables, report, delivery table"


class Arguments(argparse.Namespace):
    runs: list[Path]
    out: Path | None
    master: str | None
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
    add_master(parser)
    add_verbosity(parser)


def run(args: Arguments) -> int:
    """0: done; 2: not runs to analyse; 3: a run was not valid (see `roamcast run`)."""
    from roamcast.cli.commands.run import INVALID, analyse

    return 0 if analyse(args.runs, args.master, args.out) else INVALID
