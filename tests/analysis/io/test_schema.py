"""The documented schemas are those of the stored tables."""

import pyarrow.parquet as pq
import pytest

from roamcast.analysis.captures import signal
from roamcast.analysis.delivery.outcomes import OUTCOMES
from roamcast.analysis.io import records
from roamcast.analysis.io.schema import RUN_TABLES, TABLES, arrow_schema, record_fields
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.node import schema as node_schema
from tests.analysis.support import reference


@pytest.mark.expensive
def test_every_stored_table_has_its_documented_schema(tmp_path):
    for name in ("roaming", "order"):
        analyse_run(reference.extract(name, tmp_path))
    stored = {file.parents[1].name: pq.read_schema(file) for file in tmp_path.rglob("*.parquet")}
    assert stored.keys() >= TABLES.keys() - {"signals"}
    for table, schema in stored.items():
        documented = list(arrow_schema(table))
        assert list(schema)[: len(documented) if table in RUN_TABLES else -1] == documented, table
        assert schema.names[-1] == "run_id"


def test_the_kernels_use_the_documented_schemas():
    assert (arrow_schema("outcomes"), arrow_schema("signals")) == (OUTCOMES, signal.SCHEMA)


def test_every_table_with_times_says_whether_a_row_is_in_the_window():
    without = {name for name in TABLES if "in_window" not in arrow_schema(name).names}
    assert without == {*RUN_TABLES, "warnings", "messages", "energy", "budget", "hosts", "attributes"}  # no times


def test_no_table_is_named_like_a_record_kind():
    assert not TABLES.keys() & records.schemas().keys()


def test_every_quantity_has_a_unit():
    tables = [table for name, table in TABLES.items() if name != "attributes"]  # only publishers know those units
    for columns in (*(table.columns for table in tables), *map(record_fields, records.schemas())):
        assert all(column.unit for column in columns if column.type == "double")


def test_only_times_are_in_seconds():
    units = {column.name: column.unit for column in (*record_fields("position"), *record_fields("radio_load"))}
    assert [units[name] for name in ("x", "latitude", "load_max", "wait_max")] == ["m", "degrees", "s/s", "s"]


def test_units_are_declared_only_for_fields_that_exist():
    assert all(record.units.keys() <= record.fields.keys() for record in node_schema.records().values())
