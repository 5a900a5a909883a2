"""The comments of columns: their text, and their form in Parquet files."""

import json

import pyarrow as pa
import pyarrow.parquet as pq
import pytest
from pyspark.sql.pandas.types import from_arrow_schema
from pyspark.sql.types import StructType

from roamcast.analysis.io import records
from roamcast.analysis.io.comments import format_comment, table_comments
from roamcast.analysis.io.compaction import compact
from roamcast.analysis.io.schema import TABLES, arrow_schema
from roamcast.analysis.io.warehouse import Warehouse, table_folder
from roamcast.analysis.pipeline.driver import analyse_run
from tests.analysis.support import simulated


def test_a_comment_has_the_unit_and_no_markdown_link():
    assert format_comment("see [clocks](../clocks.md)", "s") == "[s] see clocks"


@pytest.mark.parametrize(
    ("table", "column", "comment"),
    [
        ("position", "y", "[m] east and north of the origin"),
        ("position", "latitude", "[degrees] from gpsd"),
        ("repair_ended", "outcome", "joined, elected, refused, timeout"),
        ("exchange_ended", "outcome", "done; busy, no_path, refused (nothing had changed); link_lost, timeout, "),
        ("delivered", "event", "the event, `source.epoch.sequence`"),
        ("radio_up", "to", "of the record: `to` can now receive frames from `from`"),
        ("runs", "goodput", "[bit/s] "),
        ("runs", "bytes", "[B] "),
    ],
)
def test_a_comment_follows_from_the_schema(table, column, comment):
    assert table_comments(table, [column])[column].startswith(comment)


def test_every_column_of_every_table_and_record_has_a_comment():
    for table in (*TABLES, *records.schemas()):
        names = arrow_schema(table).names
        comments = table_comments(table, names)
        assert all(comments.get(name) for name in names), table


@pytest.mark.expensive
@pytest.mark.parametrize("is_merged", [False, True])
def test_plain_spark_reads_the_comments_and_the_same_rows(tmp_path, spark, is_merged):
    warehouse = Warehouse(tmp_path / "tables")
    analyse_run(simulated.link_break(tmp_path), warehouse.partition("one"))
    if is_merged:
        compact(warehouse)
    for table in ("runs", "outcomes", "published", "traffic"):
        frame = spark.read.parquet(str(table_folder(warehouse.root, table)))
        stored = warehouse.read(table)
        comments = {field.name: field.metadata.get("comment") for field in frame.schema if field.name != "run_id"}
        assert comments == table_comments(table, stored.column_names[1:])
        assert dict(frame.dtypes) == _spark_types(stored.schema)
        assert [row.asDict(recursive=True) for row in frame.collect()] == stored.to_pylist()


def _spark_types(schema: pa.Schema) -> dict[str, str]:
    return {field.name: field.dataType.simpleString() for field in from_arrow_schema(schema)}


@pytest.mark.parametrize("table", ["outcomes", "subscribed"])
def test_a_file_has_its_types_and_comments_in_sparks_form(tmp_path, table):
    tables = Warehouse(tmp_path).partition("a")
    schema = arrow_schema(table)
    tables.write(table, schema.empty_table())
    stored = pq.read_metadata(tables.file(table, 0)).metadata[b"org.apache.spark.sql.parquet.row.metadata"]
    struct = StructType.fromJson(json.loads(stored))
    assert {field.name: field.dataType.simpleString() for field in struct} == _spark_types(schema) | {
        "run_id": "string"
    }
    assert {field.name: field.metadata["comment"] for field in struct} == table_comments(table, struct.names)
