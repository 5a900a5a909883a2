"""The table of a study, with the setting, seed and metrics of each run.

    runs.parquet   the table; each field's metadata has its unit and meaning
    runs.csv       the same rows, for spreadsheets
    columns.csv    the unit and meaning of each column

A scenario key has the same column as in the warehouse, such as `churn_uptime`, and its dotted form in the metadata.
Equal rows give equal bytes. The metrics are derived from the commit markers of the study's warehouse. The table also
tells which of its runs belong to the latest sweep, and which have failed.
"""

import io
import json
import math
import re
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any, NamedTuple

import pyarrow as pa
import pyarrow.parquet as pq

from roamcast.analysis.definitions.registry import UNITS, with_counters
from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.io.filesystem import AnyPath
from roamcast.analysis.io.schema import column_name
from roamcast.migrations import studies as migrations
from roamcast.migrations.tables import TABLES
from roamcast.util import csv_export
from roamcast.util.atomic_write import write_atomic

NAME = "runs.parquet"
CSV_NAME = "runs.csv"
_MISSING_KEY = b"roamcast.missing"  # in the metadata of the schema
_WITH_GRID = re.compile(r"(.+): [^\s=:]+=.*")
STUDY_FILE = "study"  # holds the study's name
WAREHOUSE, RUN_DIRECTORIES = "tables", "runs"  # subfolders of a study


class Column(NamedTuple):
    name: str
    unit: str
    better: str  # "higher", "lower" or ""
    description: str


class Row(NamedTuple):
    """One run."""

    setting: str
    values: Mapping[str, Any]  # of the study's keys
    seed: int
    numbers: Mapping[str, float]  # metrics; NaN where the run has no value
    failed: str = ""  # the reason
    notes: str = ""  # warnings, one per line
    run_id: str = ""
    version: str | None = None  # of the Roamcast that made the run
    commit: str | None = None


class Table(NamedTuple):
    keys: list[Column]  # the scenario keys that the study sets
    rows: list[Row]
    study: str = ""  # the name
    missing: int = 0  # the runs that an interrupted sweep has not finished
    version: int = TABLES.version  # of the format


def label_of(setting: str) -> str:
    """Return the name of a setting without the values of its study's grid, which follow as `: KEY=VALUE`."""
    match = _WITH_GRID.fullmatch(setting)
    return match[1] if match else setting


def write(folder: Path, table: Table) -> None:
    """Write the three files. Raises OSError."""
    rows = table.rows
    labels = [label_of(row.setting) for row in rows]
    arrays = {
        Column("study", "", "", "name of the study"): pa.array([table.study] * len(rows)),
        Column("setting", "", "", "name of the setting"): pa.array([row.setting for row in rows]),
        Column("label", "", "", "that name without the grid's values"): pa.array(labels),
    }
    arrays |= {key: _key_array([row.values.get(key.name) for row in rows]) for key in table.keys}
    arrays[Column("seed", "", "", "seed of all random streams")] = pa.array([row.seed for row in rows])
    for metric in with_counters(key for row in rows for key in row.numbers):
        column = Column(metric.key, UNITS[metric.form], metric.better, f"{metric.name}: {metric.description}")
        arrays[column] = pa.array([row.numbers.get(metric.key) for row in rows], pa.float64(), from_pandas=True)
    for name, description in (
        ("failed", "why the run failed; empty if it did not"),
        ("notes", "warnings from the run's analysis, one per line"),
        ("run_id", "the run's partition in the study's tables"),
        ("version", "version of Roamcast that made the run"),
        ("commit", "Git commit of that version; empty if it did not run from a checkout"),
    ):
        arrays[Column(name, "", "", description)] = pa.array([getattr(row, name) for row in rows], pa.string())
    fields = []
    descriptions = []
    for column, array in arrays.items():
        key = column.name if column in table.keys else ""
        name = column_name(key) if key else column.name
        metadata = dict(zip(("unit", "better", "says"), column[1:])) | {"key": key}
        fields.append(pa.field(name, array.type, metadata=metadata))
        descriptions.append(column._replace(name=name))
    about = {migrations.VERSION_KEY: str(table.version), _MISSING_KEY: str(table.missing)}
    arrow = pa.table(list(arrays.values()), schema=pa.schema(fields, about))
    buffer = io.BytesIO()
    pq.write_table(arrow, buffer)
    (folder / CSV_NAME).unlink(missing_ok=True)  # or a kill could leave it with other rows
    write_atomic(folder / NAME, buffer.getvalue())
    write_atomic(folder / CSV_NAME, _csv([arrow.column_names, *(row.values() for row in arrow.to_pylist())]))
    write_atomic(folder / "columns.csv", _csv([("column", "unit", "better", "meaning"), *descriptions]))


def remove(folder: Path) -> None:
    """Delete the rows, because the study's runs are about to change. Raises OSError."""
    for name in (CSV_NAME, NAME):
        (folder / name).unlink(missing_ok=True)


def version(folder: Path) -> int:
    """Return the version of a study's format, or today's if its table is absent or damaged. Raises NewerFormatError."""
    try:
        found = migrations.version_of(pq.read_schema(folder / NAME))
    except OSError, pa.ArrowException:
        is_earlier = (folder / STUDY_FILE).is_file() and any((folder / migrations.RESULTS).glob("*.json"))
        return 0 if is_earlier and not (folder / WAREHOUSE).is_dir() else TABLES.version
    TABLES.refuse_newer(found, folder)
    return found


def read(folder: AnyPath) -> Table:
    """Return the table that a sweep wrote. Raises AnalysisError or NewerFormatError."""
    try:
        with (folder / NAME).open("rb") as file:
            # An Arrow thread that still holds a Python file would abort the process at exit.
            arrow = pq.ParquetFile(file, pre_buffer=False).read(use_threads=False)
        found = migrations.version_of(arrow.schema)
        TABLES.refuse_newer(found, folder)
        missing = int((arrow.schema.metadata or {}).get(_MISSING_KEY, 0))
        arrow = migrations.upgrade(arrow)
        keys = {
            field.name: Column(*(field.metadata[name].decode() for name in (b"key", b"unit", b"better", b"says")))
            for field in arrow.schema
            if (field.metadata or {}).get(b"key")
        }
        metrics = [metric.key for metric in with_counters(arrow.column_names) if metric.key in arrow.column_names]
        rows = [
            Row(
                row["setting"],
                {key.name: row[name] for name, key in keys.items()},
                row["seed"],
                {key: math.nan if row[key] is None else row[key] for key in metrics},
                row["failed"],
                row["notes"],
                row["run_id"],
                row["version"],
                row["commit"],
            )
            for row in arrow.to_pylist()
        ]
        study = arrow["study"][0].as_py()
    except FileNotFoundError:
        raise AnalysisError(f"{folder}: has no {NAME} yet; let `roamcast sweep` finish") from None
    except (OSError, pa.ArrowException, KeyError) as error:
        reason = " ".join(str(error).split())[:200]
        raise AnalysisError(
            f"{folder / NAME}: cannot be read ({reason}); let `roamcast sweep` write it again"
        ) from None
    return Table(list(keys.values()), rows, study, missing, found)


def _key_array(values: list[Any]) -> pa.Array:
    """Return a typed column for scalars of one type, and JSON text for any other values."""
    types = {type(value) for value in values if value is not None}
    if types <= {int, float} or types == {bool}:
        return pa.array(values)
    return pa.array([value if isinstance(value, str | None) else json.dumps(value) for value in values])


def _csv(rows: Iterable[Iterable[object]]) -> str:
    return csv_export.from_rows(map(_csv_cell, row) for row in rows)


def _csv_cell(value: object) -> object:
    if isinstance(value, float):
        return repr(value).removesuffix(".0")
    return json.dumps(value) if isinstance(value, bool) else value
