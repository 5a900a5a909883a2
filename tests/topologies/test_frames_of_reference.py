"""Places that may count from another origin, or in a web map's lengths."""

from __future__ import annotations

import pytest

from roamcast import topologies
from roamcast.cli import tracetext
from roamcast.emulation import runner
from roamcast.mobility import read


def notes(tmp_path, mobility: str) -> str:
    (tmp_path / "x.toml").write_text(f"[run]\nduration = 60\n[mobility]\n{mobility}\n")
    return "\n".join(runner.notes(topologies.load(tmp_path / "x.toml")))


@pytest.mark.parametrize(("x", "y", "noted"), [(1491600, 6894000, True), (100, 600, False)])
def test_fixed_places_from_a_web_map_get_a_note(tmp_path, x, y, noted):
    assert ("1.64 times too long" in notes(tmp_path, f"positions = [[{x}, {y}], [{x + 90}, {y}]]")) == noted


@pytest.mark.parametrize(("end", "noted"), [(50, True), (90, False)])
def test_a_fixed_base_does_not_hide_robots_that_count_from_their_starts(tmp_path, end, noted):
    rows = f"0,a,0,0\n60,a,40,9\n0,b,0,0\n60,b,9,70\n0,base,50,50\n60,base,50,{end}\n"
    (tmp_path / "a.csv").write_text("time_s,node,x_m,y_m\n" + rows)
    assert ("begin at 0, 0" in notes(tmp_path, 'trace = "a.csv"')) == noted


@pytest.mark.parametrize(
    ("text", "note"),
    [
        ("0 7.10 50.70 99 7.11 50.71\n0 7.12 50.70\n", "not degrees"),
        ("0 0 0 99 50 9\n0 0 0 99 9 70\n", "begin at 0, 0"),
    ],
)
def test_the_trace_commands_doubt_units_and_origins_too(tmp_path, text, note):
    (tmp_path / "a.movements").write_text(text)
    assert note in "".join(tracetext.remarks(read(tmp_path / "a.movements")))
