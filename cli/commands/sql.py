"""`roamcast sql`: run a Spark SQL query over the tables of any number of runs."""

from __future__ import annotations

import argparse
import csv
import json
import sys
from collections.abc import Sequence
from numbers import Number
from pathlib import Path
from typing import TYPE_CHECKING

from roamcast.cli.console import has_reader, info, print_lines, warn
from roamcast.cli.errors import UserError
from roamcast.cli.results import SelectionArguments, add_selection, load

if TYPE_CHECKING:
    from pyspark.sql import DataFrame

HELP = "query the tables, records and captures of runs with SQL"
MAX_ROWS = 1000  # in the format `table`


class Arguments(SelectionArguments):
    query: str
    format: str
    view: list[Path]


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.epilog = 'The query "SHOW TABLES" lists the tables, and "DESCRIBE outcomes" the columns of one.'
    parser.add_argument(
        "--format",
        choices=("table", "csv", "json"),
        default="table",
        help=f"an aligned table of at most {MAX_ROWS} rows (default), or all rows as CSV or JSON Lines",
    )
    parser.add_argument(
        "--view",
        type=Path,
        action="append",
        default=[],
        metavar="NAME.sql",
        help="add the query in this file as the view NAME, or replace the shipped one; may be repeated",
    )
    add_selection(parser)
    parser.add_argument("query", metavar="QUERY", help="a query in Spark SQL, or - to read it from standard input")


def run(args: Arguments) -> int:
    from roamcast.analysis.spark import versions

    versions.require()
    from roamcast.analysis.spark.session import running_jobs

    views = {path.stem: _read_view(path) for path in args.view}
    results = load(args, args.paths)
    frame = results.sql(sys.stdin.read() if args.query == "-" else args.query, views)
    with running_jobs(results.spark):
        if args.format == "table":
            _print_table(frame.columns, frame.take(MAX_ROWS + 1))
        elif args.format == "json":
            print_lines(json.dumps(row.asDict(recursive=True), default=str) for row in frame.toLocalIterator())
        else:
            _print_csv(frame)
    for warning in results.warnings:
        warn(warning)
    return 0


def _read_view(path: Path) -> str:
    if not path.stem.isidentifier():
        raise UserError(f"{path}: the file's name becomes the view's; use only letters, digits and underscores")
    try:
        return path.read_text(encoding="utf-8-sig", errors="replace")
    except OSError as error:
        raise UserError(f"{path}: {error.strerror}; give a file with one SQL query") from None


def _print_table(names: Sequence[str], rows: Sequence[Sequence[object]]) -> None:
    columns = []
    for name, *values in zip(names, *rows[:MAX_ROWS], strict=True):
        cells = [name, *map(_format_cell, values)]
        align = ">" if any(isinstance(value, Number) for value in values) else "<"
        width = max(map(len, cells))
        columns.append([f"{cell:{align}{width}}" for cell in cells])
    print_lines("  ".join(line).rstrip() for line in zip(*columns, strict=True))
    if len(rows) > MAX_ROWS:
        info(f"only the first {MAX_ROWS} rows are shown; --format csv prints all")


def _format_cell(value: object) -> str:
    return "NULL" if value is None else str(round(value, 6) if isinstance(value, float) else value)


def _print_csv(frame: DataFrame) -> None:
    writer = csv.writer(sys.stdout, lineterminator="\n")
    writer.writerow(frame.columns)
    for row in frame.toLocalIterator():
        writer.writerow(row)
        if not has_reader():
            return
