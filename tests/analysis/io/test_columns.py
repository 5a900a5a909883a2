"""The source of the reference describes every column of every table of a run, with its type and unit."""

from __future__ import annotations

import pyarrow.parquet as pq
import pytest

from roamcast.analysis.captures import decode as frames
from roamcast.analysis.captures import signal
from roamcast.analysis.io import schema as columns
from roamcast.node import schema
from tests.support.command import here

ROAMING = """
[run]
duration = 60
deadline = 5
[hosts]
count = 8
[mobility]
model = "random_waypoint"
area = [300, 300]
speed = [4, 8]
pause = [0, 1]
[workload]
kinds = 2
publish_interval = 2.0
roam = [6, 7]
"""


def documented() -> dict[str, dict[str, tuple[str, str]]]:
    """Return the type and unit of each column, by table."""
    tables = {name: table.columns for name, table in columns.DERIVED.items()}
    tables |= {kind: columns.of_records(kind) for kind in schema.records()}
    return {name: {column.name: (column.type, column.unit) for column in table} for name, table in tables.items()}


@pytest.fixture(scope="module")
def tables(spark, tmp_path_factory):
    folder = tmp_path_factory.mktemp("columns")
    (folder / "roaming.toml").write_text(ROAMING)
    for words in (["run", "roaming.toml", "--out", "run", "-q"], ["ingest", "run", "-q"]):
        done = here(*words, cwd=folder)
        assert done.returncode == 0, done.stderr
    found = {}
    for path in (folder / "run" / "tables").glob("*.parquet"):
        files = sorted(path.rglob("*.parquet")) if path.is_dir() else [path]
        found[path.stem] = pq.ParquetFile(files[0]).schema_arrow
    return found


@pytest.mark.extended
def test_every_column_of_every_table_of_a_run_is_documented(tables):
    told = documented()
    assert {
        "outcomes",
        "lives",
        "contacts",
        "radio_links",
        "tree_links",
        "outages",
        "moves",
        "published",
        "delivered",
        "traffic",
        "frames",
        "ingested",
    } <= tables.keys()
    for name, found in tables.items():
        if name == "frames":
            assert set(found.names) <= {column.name for column in frames.COLUMNS}
            continue
        expected = told[name]
        types = {field.name: str(field.type).replace("element: ", "item: ").replace(" not null", "") for field in found}
        assert list(types) == list(expected), name
        wrong = {
            field: (kind, expected[field][0])
            for field, kind in types.items()
            if kind.replace("large_string", "string") != expected[field][0]
        }
        assert not wrong, name
    assert {field.name: str(field.type) for field in signal.SCHEMA} == {
        name: kind for name, (kind, _) in told["signals"].items()
    }


def test_every_number_that_is_no_count_has_a_unit():
    """A float is a time, a speed or a rate; what is called bytes is in B."""
    for name, table in documented().items():
        for column, (kind, unit) in table.items():
            assert bool(unit) == (kind == "double" or column in ("bytes", "signal") and kind == "int64"), (
                name,
                column,
                kind,
                unit,
            )
