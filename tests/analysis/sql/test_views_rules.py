"""What the views decide before they need Spark."""

from dataclasses import replace

import pytest

from roamcast.analysis import AnalysisError
from roamcast.analysis.io.warehouse import Warehouse
from roamcast.analysis.sql.views import Views
from tests.analysis.support.in_memory import record_table
from tests.analysis.support.summaries import samples


def test_the_list_of_tables_begins_with_the_records_and_ends_with_the_users_views(tmp_path):
    tables = Warehouse(tmp_path).partition("r")
    tables.write("published", record_table("published", {"event": "0.1.1"}))
    listing = Views(None, samples([1], tables=tables)).replace({"Mine": "SELECT 1"})._listing().to_pydict()
    kinds = dict(zip(listing["name"], listing["kind"], strict=True))
    assert (listing["kind"][0], listing["name"][-1]) == ("records", "mine")
    assert [kinds[name] for name in ("published", "outcomes", "delay", "mine")] == ["records", "table", "view", "view"]


def test_frames_need_the_captures_of_every_run(tmp_path):
    for name in ("full", "empty"):
        (tmp_path / name / "captures").mkdir(parents=True)
    (tmp_path / "full/captures/0.pcap").touch()
    views = Views(None, [replace(run, path=tmp_path / name) for run, name in zip(samples([1, 1]), ("full", "empty"))])
    with pytest.raises(AnalysisError, match=r"frames: a run has no captures \(.*empty\)"):
        views.table("frames")
    with pytest.raises(AnalysisError, match="frame: no such table"):
        views.table("frame")
