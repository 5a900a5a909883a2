"""The files of a study's table."""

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
