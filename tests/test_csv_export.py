"""Text in exported tables is no formula, and numbers stay numbers."""

import math

import pandas as pd
import pytest

from roamcast import mobility
from roamcast.mobility.io.tables import links
from roamcast.util import csv_export
from tests.support.command import here


@pytest.mark.parametrize("text", ["=1+1", "+A1", "-2+3", "@SUM(A1)", "\t=A1", " =A1", "'=A1", "''-x", "-"])
def test_text_that_begins_like_a_formula_gets_an_apostrophe(text):
    assert csv_export.from_rows([[text, 1]]) == f"'{text},1\n"
    assert csv_export.unescape(f"'{text}") == text


@pytest.mark.parametrize("text", ["-1", "+4.5e-3", "-.5", "-inf", "a=b", "'t Hooft", "'", ""])
def test_other_text_is_unchanged(text):
    assert csv_export.escape(text) == csv_export.unescape(text) == text


def test_a_frame_keeps_its_numbers_and_gaps():
    frame = pd.DataFrame({"=a": ["-b", None], "x": [-0.1, math.nan], "n": pd.array([None, -3], "Int64")})
    assert csv_export.from_frame(frame) == "'=a,x,n\n'-b,-0.1,\n,,-3\n"


NAMES = ["'=a", "-1", "-b", "=a", "@c"]


def test_the_hosts_of_a_converted_trace_and_of_its_contacts_keep_their_names(tmp_path):
    rows = [(time, name, -index, -time) for time in (0, 10) for index, name in enumerate(NAMES)]
    pd.DataFrame(rows, columns=["time", "node", "x", "y"]).to_parquet(tmp_path / "walk.parquet")
    assert here("trace", "convert", "walk.parquet", "walk.csv", cwd=tmp_path).returncode == 0
    assert "\n10.0,'=a,-3.0,-10.0\n" in (tmp_path / "walk.csv").read_text()
    contacts = here("trace", "contacts", "walk.csv", "--range", "50", cwd=tmp_path).stdout
    assert "'=a,'@c," in contacts
    (tmp_path / "contacts.csv").write_text(contacts)
    for name in ("walk.parquet", "walk.csv", "contacts.csv"):
        assert sorted(mobility.read(tmp_path / name).names) == NAMES


def test_the_hosts_of_a_written_table_of_links_keep_their_names(tmp_path):
    (tmp_path / "a.links.csv").write_text("time,sender,receiver,delivery_ratio\n0,=a,-b,0.5\n5,-b,=a,1\n")
    movement = mobility.read(tmp_path / "a.links.csv")
    links.write(movement.link_table, movement.names, tmp_path / "b.links.csv")
    assert ",'=a,'-b," in (tmp_path / "b.links.csv").read_text()
    assert sorted(mobility.read(tmp_path / "b.links.csv").names) == ["-b", "=a"]
