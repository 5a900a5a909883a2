"""`roamcast capture frames`: analyse captures, and compare them with their run's records."""

import argparse
from pathlib import Path

from roamcast.cli import spark_options
from roamcast.cli.arguments import add_verbosity
from roamcast.cli.console import print_report
from roamcast.cli.keys import add_keys_argument, load_secrets

HELP = "show who heard whom, losses and airtime, from captures alone"


class Arguments(argparse.Namespace):
    paths: list[str]
    out: Path | None
    keys: Path | None
    master: str | None
    remote: str | None
    quiet: bool
    verbose: bool


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "paths",
        nargs="+",
        metavar="CAPTURE|RUN",
        help="captures, analysed together, or run directories, each compared with its records",
    )
    parser.add_argument(
        "--out", type=Path, metavar="DIR", help="also write all rows of the tables, as Parquet, into this new folder"
    )
    add_keys_argument(parser)
    spark_options.add_arguments(parser)
    add_verbosity(parser)


def run(args: Arguments) -> int:
    from roamcast.analysis.spark import capture_commands

    session = spark_options.lazy_session(args, "Reading frames (Spark) ...")
    for line in capture_commands.frames(args.paths, session, args.out, load_secrets(args.keys)):
        print_report(line)
    return 0
