"""The comments of columns, which `DESCRIBE` shows, and their form in a Parquet file."""

import json
import re
from collections.abc import Iterable, Mapping
from typing import Any

import pyarrow as pa
import pyarrow.parquet as pq

from roamcast.analysis.io import records
from roamcast.analysis.io.schema import RECORD_HEADER, RUN_TABLES, TABLES, record_fields

RUN_ID_COMMENT = "the run, which has one row in `runs`"
# Spark stores its schema under this key of a file's metadata, and prefers that schema to Parquet's own when it reads.
_SPARK_SCHEMA_KEY = "org.apache.spark.sql.parquet.row.metadata"
_SPARK_TYPES = {
    pa.bool_(): "boolean",
    pa.int32(): "integer",
    pa.null(): "void",
    pa.int64(): "long",
    pa.float64(): "double",
    pa.string(): "string",
    pa.large_string(): "string",
}
_MARKDOWN_LINK = re.compile(r"\[([^]]+)]\([^)]+\)")


def format_comment(description: str, unit: str = "") -> str:
    """Return a column's comment as plain text, such as "[m/s] the subscriber's speed"."""
    text = _MARKDOWN_LINK.sub(r"\1", description)
    return f"[{unit}] {text}" if unit else text


def table_comments(table: str, names: Iterable[str]) -> dict[str, str]:
    """Return the comments of the columns `names` of a table in TABLES or of a record kind. Unknown ones get none."""
    if table in TABLES:
        columns = TABLES[table].columns
    elif table in records.schemas():
        columns = (*RECORD_HEADER, *record_fields(table))
    else:
        columns = ()
    known = {column.name: format_comment(column.description, column.unit) for column in columns}
    known["run_id"] = RUN_ID_COMMENT
    comments = {}
    for name in names:
        if name in known:
            comments[name] = known[name]
        elif table in RUN_TABLES:
            comments[name] = metric_comment(name) or "a setting of the run; see the reference of scenario keys"
    return comments


def metric_comment(key: str) -> str | None:
    """Return the comment of a metric's column, or None if there is no such metric."""
    from roamcast.analysis.definitions import registry  # loads the plug-ins, which a task that parses does not need

    metric = registry.find_metric(key)
    if metric is None:
        return None
    return format_comment(f"{metric.name}: {metric.description}", registry.UNITS[metric.form])


def store_comments(writer: pq.ParquetWriter, comments: Mapping[str, str]) -> None:
    """Store the comments of columns in an open Parquet file, in the form that Spark reads."""
    struct = _spark_struct(writer.schema, {"run_id": RUN_ID_COMMENT, **comments})
    writer.add_key_value_metadata({_SPARK_SCHEMA_KEY: json.dumps(struct, separators=(",", ":"))})


def _spark_struct(fields: Iterable[pa.Field], comments: Mapping[str, str]) -> dict[str, Any]:
    """Return the JSON form of a StructType. PySpark could build it, but the kernels must not import Spark."""
    members = []
    for field in fields:
        metadata = {"comment": comments[field.name]} if field.name in comments else {}
        members.append({"name": field.name, "type": _spark_type(field.type), "nullable": True, "metadata": metadata})
    return {"type": "struct", "fields": members}


def _spark_type(arrow_type: pa.DataType) -> str | dict[str, Any]:
    if pa.types.is_struct(arrow_type):
        return _spark_struct(arrow_type, {})
    if pa.types.is_list(arrow_type):
        return {"type": "array", "elementType": _spark_type(arrow_type.value_type), "containsNull": True}
    if pa.types.is_dictionary(arrow_type):
        return _spark_type(arrow_type.value_type)
    return _SPARK_TYPES[arrow_type]
