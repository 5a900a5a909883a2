"""The tables and views of a set of runs as Spark DataFrames, and SQL queries over them."""

import re
from collections.abc import Mapping, Sequence
from contextlib import ExitStack, suppress

import pyarrow as pa
from pyspark.errors import AnalysisException
from pyspark.sql import DataFrame, Row, SparkSession
from pyspark.sql.functions import udf
from pyspark.sql.types import StructField, StructType

from roamcast.analysis.delivery.matching import FilterIndex
from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.io import catalog, runs_table
from roamcast.analysis.io.comments import RUN_ID_COMMENT, format_comment, metric_comment, table_comments
from roamcast.analysis.io.filesystem import AnyPath
from roamcast.analysis.io.schema import RUN_TABLES, TABLES
from roamcast.analysis.io.warehouse import common_schema, is_record_kind
from roamcast.analysis.io.warehouse_overview import StoredRuns
from roamcast.analysis.spark.parquet import from_arrow, read_folder, read_parquet
from roamcast.analysis.spark.session import is_connect
from roamcast.analysis.sql import CAPTURE_VIEWS, NAMES, VIEWS
from roamcast.migrations.tables import is_earlier

_COLUMN_LINE = re.compile(r"^-- (\w+(?:, \w+)*): (.+)$", re.MULTILINE)
# These views are built in Python, and have no file.
_BUILT_IN_PYTHON = {
    "bins": {
        "dimension": "the quantity that is divided into bins",
        "bin": "the bin's label",
        "low": "[as the dimension] the inclusive lower edge; null for the bin of unknown values",
        "high": "[as the dimension] the exclusive upper edge",
    },
    "airtime": {
        "type": "the message type, or the kind of a foreign frame",
        "family": "the protocol that the type belongs to; null for foreign frames",
        "messages": "number of messages, with the radio's retries if the captures show them",
        "bytes": "[B] their total size",
        "first_attempt_airtime": "[s] their time on the air, without the radio's retries",
        "airtime": "[s] their time on the air with the retries; null for Ethernet captures",
        "share": "[0 to 1] their share of the run's captured airtime",
    },
}
_COMMENT_OR_STRING = re.compile(r"--[^\n]*|/\*.*?\*/|'[^']*'", re.DOTALL)
type Runs = Sequence[catalog.RunSummary] | StoredRuns


class Views:
    """Builds each DataFrame when it is first needed, because that lists the files of every run.

    For `StoredRuns`, Spark reads the tables' folders as they are, and the driver learns nothing about single runs.
    """

    def __init__(self, spark: SparkSession, runs: Runs, custom: Mapping[str, str] = {}) -> None:
        self.spark = spark
        self._runs = runs
        self._stored = catalog.table_names([] if isinstance(runs, StoredRuns) else runs)
        self._frames: dict[str, DataFrame] = {}
        self._custom = {name.lower(): query for name, query in custom.items()}
        self._has_comments = False  # they add a step to each plan, so only DESCRIBE gets them

    def replace(self, custom: Mapping[str, str]) -> Views:
        """Return these views with the user's own, as SQL by name. In a definition, its own name means the original."""
        views = Views(self.spark, self._runs, custom)
        views._has_comments = self._has_comments
        return views

    def table(self, name: str) -> DataFrame:
        """Return a table, a view or the records of one kind. Raises AnalysisError."""
        if name not in self._frames:
            frame = self._build(name)
            if self._has_comments and name not in self._custom:
                frame = add_comments(name, frame)
            self._frames[name] = frame
        return self._frames[name]

    def sql(self, query: str) -> DataFrame:
        """Return the result of a query, which stays bound to these runs. Raises AnalysisError or Spark's errors."""
        query = query.strip().rstrip(";")
        known = list(dict.fromkeys([*NAMES, *self._stored, *self._custom]))
        code = _COMMENT_OR_STRING.sub(" ", query).replace("`", "").lower().strip()
        if code.split() == ["show", "tables"]:
            return from_arrow(self.spark, self._listing())
        if code.startswith("desc") and not self._has_comments:
            commented = self.replace(self._custom)
            commented._has_comments = True
            return commented.sql(query)
        names = re.findall(r"\b(?:from|join|desc|describe|table)(?=[\s(]+(\w+))", code)
        subqueries = re.findall(r"(\w+)\s+as\s*\(", code)  # of a WITH clause; they may hide a table, or read it
        listed = re.findall(r",\s*(\w+)", code.partition("from")[2])  # joined tables, or merely columns
        frames = {name: self.table(name) for name in names if name in known and name not in subqueries}
        for name in subqueries + listed:
            with suppress(AnalysisError):
                frames[name] = self.table(name)
        if "filter_matches" in code:
            self.spark.udf.register("filter_matches", udf(filter_matches, "boolean", useArrow=False))
        if is_connect(self.spark) and frames and not code.startswith(("desc", "explain")):
            try:
                return self._with_clause(query, frames)  # Spark Connect would look up views again at each action
            except AnalysisException:
                pass  # views give an error its true position, and admit statements such as INSERT
        try:
            return self._with_views(query, frames)
        except AnalysisException as error:
            if "[TEMP_TABLE_OR_VIEW_ALREADY_EXISTS]" not in str(error):
                raise
        return self._with_clause(query, frames)  # the caller has a view of the same name

    def _with_views(self, query: str, frames: Mapping[str, DataFrame]) -> DataFrame:
        with ExitStack() as stack:
            for name, frame in frames.items():
                frame.createTempView(name)
                stack.callback(self.spark.catalog.dropTempView, name)
            return self.spark.sql(query)

    def _with_clause(self, query: str, frames: Mapping[str, DataFrame]) -> DataFrame:
        definitions = ", ".join(f"`{name}` AS (SELECT * FROM {{{name}}})" for name in frames)
        escaped = query.replace("{", "{{").replace("}", "}}")
        result = self.spark.sql(f"WITH {definitions} ({escaped}\n)", None, **frames)
        _ = result.schema  # makes Spark Connect validate the query now
        return result

    def _listing(self) -> pa.Table:
        """Return each name with its kind. The many kinds of records come first, or the rest would scroll away."""
        others = sorted(set(self._stored) - set(NAMES))
        kinds = dict.fromkeys(filter(is_record_kind, others), "records")
        kinds |= {name: "table" for name in others if name not in kinds}
        kinds |= {name: "table" if name in TABLES else "view" for name in (*NAMES, *self._custom)}
        return pa.table({"name": list(kinds), "kind": list(kinds.values())})

    def _build(self, name: str) -> DataFrame:
        if name in self._custom:
            others = {other: query for other, query in self._custom.items() if other != name}
            return self.replace(others).sql(self._custom[name])
        if name in VIEWS:
            return self.sql(VIEWS[name])
        if isinstance(self._runs, StoredRuns) and self._runs.is_unchanged():
            return self._build_from_folders(name, self._runs)
        return self._build_from_runs(name, list(self._runs))

    def _build_from_folders(self, name: str, runs: StoredRuns) -> DataFrame:
        warehouse, overview = runs.warehouse, runs.overview
        if name == "bins":
            return self._bins(overview.span)
        needs_directories = name in CAPTURE_VIEWS or (name in self._stored and is_record_kind(name))
        if needs_directories and overview.without_records:
            if example := catalog.read_run(warehouse.partition(overview.without_records)):
                self._build_from_runs(name, [example])  # raises the error for such a run
        if name in self._stored:
            return read_folder(self.spark, warehouse, name)
        return self._build_from_runs(name, list(runs) if name in CAPTURE_VIEWS else [])

    def _build_from_runs(self, name: str, runs: Sequence[catalog.RunSummary]) -> DataFrame:
        if name in RUN_TABLES:
            return from_arrow(self.spark, runs_table.build(name, runs))
        if name == "bins":
            return self._bins([edge for run in runs for edge in run.keys["run.window"]])
        if name in CAPTURE_VIEWS:
            from roamcast.analysis.spark import capture_views

            folders = {run.run_id: str(run.path.resolve()) for run in runs if run.path and _has_captures(run.path)}
            for run in runs:
                if run.run_id not in folders:
                    remedy = 'repeat its sweep with `keep="captures"`, or select other runs with `where=`'
                    raise AnalysisError(f"{name}: a run has no captures ({run}); {remedy}")
            return capture_views.view(self.spark, name, folders)
        if name in self._stored:
            earlier = [run.tables for run in runs if run.tables and is_earlier(run.marker)]
            return read_parquet(self.spark, catalog.partitions(runs, name), name, common_schema(earlier, name))
        raise AnalysisError(f"{name}: no such table; give a kind of record, or one of {', '.join(NAMES)}")

    def _bins(self, window_edges: Sequence[float]) -> DataFrame:
        from roamcast.analysis.metrics.bins import bins_table

        return from_arrow(self.spark, bins_table(min(window_edges), max(window_edges)))


def _has_captures(folder: AnyPath) -> bool:
    return any((folder / "captures").glob("*"))


def filter_matches(constraints: list[Row] | None, attributes: list[Row] | None) -> bool | None:
    """Return whether an event's attributes satisfy all constraints of a filter. A null argument gives null."""
    if constraints is None or attributes is None:
        return None
    index = FilterIndex({"": [constraint.asDict(recursive=True) for constraint in constraints]})
    return bool(index.matching([attribute.asDict(recursive=True) for attribute in attributes]))


def add_comments(name: str, frame: DataFrame) -> DataFrame:
    """Return a shipped table, view or kind of record with a comment on each column.

    A line `-- name, name: [unit] meaning` in a view's file describes columns. A column without such a line keeps the
    comment that it has in its table, or else gets that of the metric with its name.
    """
    declared = {"run_id": RUN_ID_COMMENT} | _declared_comments(name, frame.columns)
    fields = []
    for field in frame.schema:
        comment = declared.get(field.name) or field.metadata.get("comment") or metric_comment(field.name)
        metadata = {"comment": comment} if comment else {}
        fields.append(StructField(field.name, field.dataType, field.nullable, metadata))
    return frame.to(StructType(fields))


def _declared_comments(name: str, columns: list[str]) -> dict[str, str]:
    if name in VIEWS:
        comments: dict[str, str] = {}
        for names, comment in _COLUMN_LINE.findall(VIEWS[name]):
            comments |= dict.fromkeys(names.split(", "), comment)
        return comments
    if name == "frames":
        from roamcast.analysis.captures.decode import COMMENTS  # slow to import
        from roamcast.analysis.captures.store import VIEW_COLUMNS

        return COMMENTS | {column.name: format_comment(column.meaning, column.unit) for column in VIEW_COLUMNS}
    return _BUILT_IN_PYTHON.get(name) or table_comments(name, columns)
