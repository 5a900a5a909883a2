"""The comments of the columns of views.

A line `-- name, name: [unit] meaning` in a view's file describes columns. A column without such a line keeps the
comment that it has in its table, or else gets that of the metric with its name.
"""

import re

from pyspark.sql import DataFrame
from pyspark.sql.types import StructField, StructType

from roamcast.analysis.io.comments import RUN_ID_COMMENT, format_comment, metric_comment, table_comments
from roamcast.analysis.sql import VIEWS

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


def add_comments(name: str, frame: DataFrame) -> DataFrame:
    """Return a shipped table, view or kind of record with a comment on each column."""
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
