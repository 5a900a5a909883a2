"""`roamcast sql`: run Spark SQL queries over the tables of any number of runs."""

import argparse
import glob
import json
import os
import re
import sys
from collections.abc import Mapping, Sequence
from itertools import accumulate, chain
from numbers import Number
from pathlib import Path
from typing import TYPE_CHECKING

from roamcast.cli import sql_prompt
from roamcast.cli.console import has_reader, info, print_lines, warn
from roamcast.cli.errors import UserError
from roamcast.cli.results import SelectionArguments, add_selection, load
from roamcast.util import csv_export

if TYPE_CHECKING:
    from pyspark.sql import DataFrame

    from roamcast.analysis import Results

HELP = "query the tables, records and captures of runs with SQL"
MAX_ROWS = 1000  # in the format `table`
# Bytes of input. The shared server holds a whole result in memory, so a larger input is exported by an embedded Spark.
MAX_SHARED_EXPORT = 16 << 20
_READS_ONLY = re.compile(r"(?is)(?>(?:[\s(]|--[^\n]*|/\*.*?\*/)*)(?:select|with|from|table|values|show|desc|explain)")
_NOT_UTF_8 = re.compile("[\udc80-\udcff]")  # what Python makes of such bytes in its arguments and its input
_CREATE_VIEW = re.compile(r"(?is)create\s+(?:or\s+replace\s+)?(?:temp(?:orary)?\s+)?view\s+(\w+)\s+as\b(.*)")


class Arguments(SelectionArguments):
    query: str | None
    format: str
    view: list[Path]


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.epilog = 'The query "SHOW TABLES" lists the tables, and "DESCRIBE outcomes" the columns of one.'
    parser.add_argument(
        "--format",
        choices=("table", "csv", "json"),
        default="table",
        help=f"an aligned table of at most {MAX_ROWS} rows (default), or all rows as CSV or JSON Lines; "
        "JSON numbers a repeated name, as in ratio and ratio_2",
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
    # With nargs="?", argparse would accept no query after an option.
    query = parser.add_argument(
        "query",
        metavar="[QUERY]",
        help="a query in Spark SQL; without one, Spark keeps running and answers queries from a prompt or a pipe",
    )
    query.required = False


def run(args: Arguments) -> int:
    from roamcast.analysis.spark import server_lease, versions

    versions.require()
    views = {path.stem: _read_view(path) for path in args.view}
    paths, query = args.paths, args.query
    if query is not None and _is_path(query):
        paths, query = [*paths, query], None
    for path in map(str, paths):
        if path.endswith(".sql"):
            raise UserError(f"{path}: found a file in place of a query; give it as input, with `< {path}`")
        if not _is_path(path):
            raise UserError(f"found the query {path!r} in place of a path; give runs or a study before the query")
    if args.format != "table" and not _is_small(paths):
        server_lease.is_wanted = False
    results = load(args, paths)

    def execute(statement: str) -> None:
        if view := _CREATE_VIEW.match(statement):  # Spark's own views would not find the tables in a later query
            results.sql(f"SELECT * FROM {view[1]}", views | {view[1]: view[2]})
            views[view[1]] = view[2]
            return
        _print_result(results, _submit(results, statement, views), args.format)

    if query is None or query == "-":
        _print_warnings(results)
        _ = results.spark  # if Spark cannot start, no query will work
        return sql_prompt.run(execute)
    execute(query)
    _print_warnings(results)
    return 0


def _submit(results: Results, statement: str, views: Mapping[str, str]) -> DataFrame:
    """Hand a statement to Spark. Give up a shared server on which later commands could find its tables or its cache."""
    from pyspark.errors import ParseException

    from roamcast.analysis.errors import AnalysisError
    from roamcast.analysis.spark import server_lease

    if _NOT_UTF_8.search(statement):
        raise UserError("the query is not valid UTF-8; save it in that encoding")
    was_reusable = server_lease.is_reusable
    if not _READS_ONLY.match(statement):
        server_lease.is_reusable = False
    try:
        return results.sql(statement, views)
    except AnalysisError as error:
        if isinstance(error.__context__, ParseException):  # nothing was executed
            server_lease.is_reusable = was_reusable
        raise


def _is_path(argument: str) -> bool:
    """Return whether the last argument is a further path. Every query has a space."""
    return argument != "-" and (len(argument.split()) == 1 or os.path.exists(argument) or bool(glob.glob(argument)))


def _is_small(paths: Sequence[str]) -> bool:
    """Return whether the paths are local, and their files have at most MAX_SHARED_EXPORT bytes."""
    folders = [glob.glob(path) for path in paths]
    files = (file for folder in chain(*folders) for file in Path(folder).rglob("*") if file.is_file())
    totals = accumulate(file.stat().st_size for file in files)
    return all(folders) and all(total <= MAX_SHARED_EXPORT for total in totals)


def _print_warnings(results: Results) -> None:
    for warning in results.warnings:
        warn(warning)


def _print_result(results: Results, frame: DataFrame, format: str) -> None:
    from roamcast.analysis.spark.session import running_jobs
    from roamcast.analysis.sql.printable import printable

    with running_jobs(results.spark):
        rows = printable(frame)
        if format == "table":
            _print_table(frame.columns, rows.take(MAX_ROWS + 1))
        elif format == "json":
            print_lines(json.dumps(row.asDict(recursive=True), default=str) for row in rows.toLocalIterator())
        else:
            _print_csv(frame.columns, rows)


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


def _print_csv(names: Sequence[str], frame: DataFrame) -> None:
    csv_export.write(sys.stdout, [names])
    for row in frame.toLocalIterator():
        csv_export.write(sys.stdout, [row])
        if not has_reader():
            return
