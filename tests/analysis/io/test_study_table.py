"""The files of a study's table."""

import csv
import math

import pandas as pd
import pytest

from roamcast.analysis import AnalysisError
from roamcast.analysis.io import study_table
from tests.analysis.support.summaries import write_grid


def test_a_table_round_trips_and_documents_its_columns(tmp_path):
    written = write_grid(tmp_path)
    content = (tmp_path / "runs.parquet").read_bytes()
    table = study_table.read(tmp_path)
    assert table.keys == written.keys
    assert [row[:3] for row in table.rows] == [row[:3] for row in written.rows]
    study_table.write(tmp_path, table)
    assert (tmp_path / "runs.parquet").read_bytes() == content
    rows, columns = pd.read_csv(tmp_path / "runs.csv"), pd.read_csv(tmp_path / "columns.csv", index_col="column")
    assert list(rows) == list(columns.index)
    assert list(rows)[:5] == ["study", "setting", "label", "node_reconcile", "churn_uptime"]
    assert set(rows.label) == {"old", "new"}
    assert columns.unit["latency_median"] == "s"
    assert list(rows.ratio) == pytest.approx([row.numbers["ratio"] for row in written.rows])


@pytest.mark.parametrize("values", [[True, False], [1, 2.5], ["a", 3], [[1, 2], [3, 4]], [None, "x"]])
def test_values_of_every_type_stay_distinct(tmp_path, values):
    rows = [study_table.Row(str(value), {"node.x": value}, 1, {}) for value in values]
    study_table.write(tmp_path, study_table.Table([study_table.Column("node.x", "", "", "")], rows))
    assert len({row.values["node.x"] for row in study_table.read(tmp_path).rows}) == 2


def test_a_missing_or_damaged_table_is_refused(tmp_path):
    with pytest.raises(AnalysisError, match="has no runs.parquet"):
        study_table.read(tmp_path)
    (tmp_path / "runs.parquet").write_bytes(b"PAR1 nonsense")
    with pytest.raises(AnalysisError, match="cannot be read"):
        study_table.read(tmp_path)


def test_each_row_keeps_its_origin_and_a_spreadsheet_gets_plain_numbers_and_booleans(tmp_path):
    keys = [study_table.Column("node.handoff", "", "", "on or off"), study_table.Column("radio.range", "m", "", "far")]
    values = {"node.handoff": True, "radio.range": 50.0}
    done = study_table.Row("a: x=1: y", values, 7, {"ratio": 0.125}, "", "a note", "s7", "1.2", "abc")
    failed = study_table.Row("b", {"node.handoff": False, "radio.range": 2.5}, 8, {}, "no memory")
    study_table.write(tmp_path, study_table.Table(keys, [done, failed], "grid", missing=3))
    table = study_table.read(tmp_path)
    assert (table.keys, table.study, table.missing) == (keys, "grid", 3)
    assert [row._replace(numbers={}) for row in table.rows] == [done._replace(numbers={}), failed]
    assert [row.numbers["ratio"] for row in table.rows] == pytest.approx([0.125, math.nan], nan_ok=True)
    cells = csv.DictReader((tmp_path / "runs.csv").read_text("utf-8-sig").splitlines())
    assert [[row[name] for name in ("label", "node_handoff", "radio_range", "ratio")] for row in cells] == [
        ["a", "true", "50", "0.125"],
        ["b", "false", "2.5", ""],
    ]
    study_table.remove(tmp_path)
    assert [path.name for path in tmp_path.iterdir()] == ["columns.csv"]


@pytest.mark.parametrize(
    ("setting", "label"),
    [("churn: mild", "churn: mild"), ("churn: mild: speed=2, range=90", "churn: mild"), ("speed=2", "speed=2")],
)
def test_a_label_loses_only_the_values_of_the_grid(setting, label):
    assert study_table.label_of(setting) == label
