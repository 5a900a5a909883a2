"""docs/concepts/delivery.md has every column of every table that a run directory gets, with its type and unit."""

from __future__ import annotations

import re

import pyarrow.parquet as pq
import pytest

from roamcast.analysis import columns, signals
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
PAGE = columns.PAGE.read_text(encoding="utf-8")
ROW = re.compile(r"^\| `(\w+)` \| (\S[^|]*) \| ([^|]*) \| ([^|]*) \|$", re.MULTILINE)


def documented() -> dict[str, dict[str, tuple[str, str]]]:
    """By table the type and the unit of each column, as the page has them."""
    part = PAGE.partition(columns.BEGIN)[2].partition(columns.END)[0]
    found = {}
    for text in re.split(r"^(?=\*\*`)", part, flags=re.MULTILINE)[1:]:
        found[re.match(r"\*\*`(\w+)`", text)[1]] = {
            name: (kind, unit.strip()) for name, kind, unit, _ in ROW.findall(text)
        }
    for kind, fields in re.findall(
        r"^\| `(\w+)` \| [^|]* \| (.*) \|$", part.partition("| kind of record |")[2], re.MULTILINE
    ):
        told = re.findall(r"`(\w+)` \(((?:[^()]|\([^)]*\))*)\)(?:, |$)", fields)
        found[kind] = {
            name: tuple(inside.rpartition(", ")[::2]) if re.search(r", (s|B|s since 1970)$", inside) else (inside, "")
            for name, inside in told
        }
    return found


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


def test_the_page_is_current_and_the_fields_of_all_kinds_are_in_it():
    assert columns.page() == PAGE, "run `python -m roamcast.analysis.columns`"
    told = documented()
    assert told.keys() == {*columns.DERIVED, *schema.records()}
    for kind, record in schema.records().items():
        assert list(told[kind]) == list(record.fields), kind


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
            frames = (columns.PAGE.parent / "captures.md").read_text(encoding="utf-8")
            assert {field.name for field in found} <= set(re.findall(r"^\| `(\w+)` \|", frames, re.MULTILINE))
            continue
        expected = (
            told[name]
            if name in columns.DERIVED
            else {column.name: (column.type, column.unit) for column in columns.HEAD}
            | {field: (kind.replace("list<", "list<item: "), unit) for field, (kind, unit) in told[name].items()}
        )
        types = {field.name: str(field.type).replace("element: ", "item: ").replace(" not null", "") for field in found}
        assert list(types) == list(expected), name
        wrong = {
            field: (kind, expected[field][0])
            for field, kind in types.items()
            if kind.replace("large_string", "string") != plain(expected[field][0])
        }
        assert not wrong, name
    assert {field.name: str(field.type) for field in signals.SCHEMA} == {
        name: kind for name, (kind, _) in told["signals"].items()
    }


def plain(kind: str) -> str:
    return kind.replace("; `bytes` in B", "")


def test_every_number_that_is_no_count_has_a_unit():
    """A float is a time, a speed or a rate; what is called bytes is in B, also inside of lists."""
    for name, table in documented().items():
        for column, (kind, unit) in table.items():
            assert bool(unit) == (kind == "double" or column in ("bytes", "signal") and kind == "int64"), (
                name,
                column,
                kind,
                unit,
            )
    page = PAGE.partition(columns.BEGIN)[2]
    for kind in schema.records():
        fields = re.search(rf"^\| `{kind}` \| [^|]* \| (.*) \|$", page, re.MULTILINE)[1]
        assert ("bytes: int64" in fields) == ("`bytes` in B" in fields), kind
