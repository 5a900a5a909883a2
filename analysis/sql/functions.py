"""The SQL function `filter_matches(constraints, attributes)`, over columns of `subscribed` and `published`."""

from pyspark.sql import Row, SparkSession
from pyspark.sql.functions import udf

from roamcast.analysis.delivery.matching import FilterIndex


def filter_matches(constraints: list[Row] | None, attributes: list[Row] | None) -> bool | None:
    """Return whether an event's attributes satisfy all constraints of a filter. A null argument gives null."""
    if constraints is None or attributes is None:
        return None
    index = FilterIndex({"": [constraint.asDict(recursive=True) for constraint in constraints]})
    return bool(index.matching([attribute.asDict(recursive=True) for attribute in attributes]))


def register(spark: SparkSession) -> None:
    """Make `filter_matches` available to the session's queries."""
    spark.udf.register("filter_matches", udf(filter_matches, "boolean", useArrow=False))
