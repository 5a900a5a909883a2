"""`roamcast capture ingest`: convert the records and captures of runs to Parquet."""

import argparse
from pathlib import Path

from roamcast.cli import spark_options
from roamcast.cli.arguments import add_verbosity
from roamcast.cli.console import print_report
from roamcast.cli.keys import add_keys_argument, load_secrets

HELP = "read the records and captures of runs into Parquet tables"


class Arguments(argparse.Namespace):
    runs: list[str]
    keys: Path | None
    master: str | None
    remote: str | None
    quiet: bool
    verbose: bool


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.epilog = (
        "A run is not read again unless the size or modification time of its files has changed. `sql` and "
        "`capture frames` reuse the tables."
    )
    parser.add_argument("runs", nargs="+", metavar="RUN", help="run directory, with or without captures")
    add_keys_argument(parser)
    spark_options.add_arguments(parser)
    add_verbosity(parser)


def run(args: Arguments) -> int:
    from roamcast.analysis.spark import capture_commands

    session = spark_options.lazy_session(args, "Ingesting (Spark) ...")
    for line in capture_commands.ingest(args.runs, session, load_secrets(args.keys)):
        print_report(line)
    return 0
