"""The arguments that select analysed runs, for `compare`, `plot` and `sql`."""

import argparse
from collections.abc import Sequence
from typing import TYPE_CHECKING

from roamcast.cli import spark_options
from roamcast.cli.arguments import add_verbosity
from roamcast.cli.console import info
from roamcast.cli.errors import UserError

if TYPE_CHECKING:
    from roamcast.analysis import Results


class SelectionArguments(argparse.Namespace):
    paths: list[str]
    where: list[str]
    master: str | None
    remote: str | None
    quiet: bool
    verbose: bool


def add_selection(parser: argparse.ArgumentParser) -> None:
    """Add the paths, --where, and the options of Spark and of verbosity."""
    parser.add_argument(
        "paths",
        nargs="+",
        metavar="PATH",
        help="a study, a warehouse, a run directory or a folder of them; may have wildcards or start with s3://",
    )
    add_where(parser)
    spark_options.add_arguments(parser)
    add_verbosity(parser)


def add_where(parser: argparse.ArgumentParser) -> None:
    """Add --where."""
    parser.add_argument(
        "--where",
        action="append",
        default=[],
        metavar="KEY=VALUE",
        help="use only the runs with this value, such as churn.uptime=60; repeat a key to allow several values",
    )


def load(args: SelectionArguments, paths: Sequence[str]) -> Results:
    """Return the selected runs. Raises UserError or AnalysisError."""
    from roamcast import analysis

    wanted = parse_conditions(args.where)
    if args.master or args.remote:
        spark_options.check(args)
    return analysis.analyse(paths, reports=False, notify=info, master=args.master, remote=args.remote).where(wanted)


def parse_conditions(conditions: Sequence[str]) -> dict[str, set[str]]:
    """Return the values of --where by key, for `Results.where`. Raises UserError."""
    from roamcast.analysis.comparison.groups import format_value
    from roamcast.topologies.scenario.keys import parse_value

    wanted: dict[str, set[str]] = {}
    for condition in conditions:
        key, equals, value = condition.partition("=")
        if not equals:
            raise UserError(f'--where: found "{condition}"; give KEY=VALUE, such as churn.uptime=60')
        texts = wanted.setdefault(key, set())
        try:
            texts.add(format_value(parse_value(value)))
        except ValueError:  # a label may begin with a bracket
            texts.add(value)
    return wanted
