"""Time and ground that a file does not cover: tails, sparse records, and what a conversion leaves out."""

from __future__ import annotations

import tomllib

import numpy as np
import pytest

from roamcast import mobility, topologies
from roamcast.mobility import Movement, Trajectory
from tests.support.command import ROOT, here
from tests.support.maps import collection, feature, read

SETDEST = ROOT / "tests" / "data" / "traces" / "ns2" / "setdest_sd1_20.txt"  # setdest -t 200
TAIL = "stop for good"


def _said(path, words, **options):
    return [note for note in mobility.read(path, **options).notes if words in note]


def _run_says(folder, trace, duration, start=0):
    (folder / "s.toml").write_text(f'[run]\nduration = {duration}\n[mobility]\ntrace = "{trace}"\nstart = {start}\n')
    return TAIL in "\n".join(topologies.notes(topologies.load(folder / "s.toml")))


@pytest.mark.parametrize(("start", "duration", "noted"), [(0, 200, False), (0, 400, True), (150, 100, True)])
def test_a_run_beyond_the_time_that_setdest_generated_gets_a_note(tmp_path, start, duration, noted):
    assert _run_says(tmp_path, SETDEST, duration, start) == noted


def test_the_trace_command_speaks_of_a_tail_and_suggests_a_run_without_it(tmp_path):
    said = here("trace", "inspect", str(SETDEST), cwd=tmp_path).stdout
    assert TAIL in said and 199 <= tomllib.loads(said[said.index("[run]") :])["run"]["duration"] < 210
    assert TAIL in here("trace", "convert", str(SETDEST), "t.movements", cwd=tmp_path).stdout


def _legs(name, hosts):
    """Each host has a leg until 10 s and one until 20 s, but the last host's second leg takes until 100 s."""
    legs = [(host, k, 90 if k and host == hosts - 1 else 10) for host in range(hosts) for k in (0, 1)]
    if name == "t.tcl":
        lines = [f"$node_({host}) set {axis}_ 0" for host in range(hosts) for axis in "XY"]
        lines += [f'$ns_ at {10 * k} "$node_({host}) setdest {90 * k + 90} 0 {90 / took}"' for host, k, took in legs]
    elif name == "t.glomo_mobility":
        lines = [f"{host} 0S (0, 0, 0)" for host in range(hosts)]
        lines += [f"{host} {10 * k + took}S ({90 * k + 90}, 0, 0)" for host, k, took in legs]
    else:
        place = "<xpos>{}</xpos><ypos>0</ypos>".format
        nodes = "".join(f"<node><node_id>{host}</node_id>{place(0)}</node>" for host in range(hosts))
        lines = [f"<simulation><node_settings>{nodes}</node_settings><mobility>"]
        for host, k, took in legs:
            times = f"<start_time>{10 * k}</start_time><end_time>{10 * k + took}</end_time>"
            lines.append(f"<position_change><node_id>{host}</node_id>{times}{place(90 * k + 90)}</position_change>")
        lines.append("</mobility></simulation>")
    return "\n".join(lines) + "\n"


@pytest.mark.parametrize("name", ["t.tcl", "t.glomo_mobility", "t.xml"])
@pytest.mark.parametrize(("hosts", "tail"), [(10, 80), (3, 0)])
def test_formats_of_legs_have_a_tail_unless_the_script_is_short(tmp_path, name, hosts, tail):
    (tmp_path / name).write_text(_legs(name, hosts))
    assert mobility.read(tmp_path / name).tail == pytest.approx(tail)


def test_a_declared_duration_has_no_tail(tmp_path):
    (tmp_path / "t.tcl").write_text(_legs("t.tcl", 10))
    (tmp_path / "t.tcl.ns_params").write_text("set val(duration) 100\n")
    assert not _run_says(tmp_path, "t.tcl", 100)


def _way(*rows, lives=None):
    table = np.array(rows, dtype=float)
    return Trajectory(table[:, 0], table[:, 1:], lives)


@pytest.mark.parametrize("name", ["t.contacts", "t.conn", "t.haggle", "t.linkdump"])
def test_a_snapshot_keeps_its_contacts(tmp_path, name):
    snapshot = Movement(["1", "2", "3"], [_way((0, x, 0)) for x in (0, 50, 500)], 0)
    assert "written for 1 s" in str(mobility.write(snapshot, tmp_path / name, radius=100))
    assert mobility.read(tmp_path / name).contacts(100).tolist() == [(0, 1, 0, 1)]


@pytest.mark.parametrize("name", ["t.csv", "t.mob", "t.one", "t.scen", "t.contacts"])
def test_a_duration_that_counts_from_the_first_record_is_written_whole(tmp_path, name):
    ways = [_way((1000, 0, 0), (1040, 400, 0)), _way((1000, 400, 0), (1040, 400, 0))]
    mobility.write(Movement(["1", "2"], ways, 40), tmp_path / name, radius=100 if "contacts" in name else None)
    [(_, _, *span)] = mobility.read(tmp_path / name, time_zero="file").contacts(100).tolist()
    assert span == pytest.approx([1030, 1040])


@pytest.mark.parametrize(
    ("name", "way", "words"),
    [
        ("t.tcl", _way((0, 0, 0, 5), (9, 9, 9, 6)), "ns-3 skips"),
        ("t.tcl", _way((0, 0, 0), (9, 9, 9), lives=[(2, 5)]), "activity file"),
        ("t.movements", _way((0, 0, 0), (9, 9, 9), lives=[(2, 5)]), "DisasterArea"),
        ("t.scen", _way((-5, 0, 0), (9, 9, 9)), "first 5 s are before 0"),
    ],
)
def test_writing_says_what_other_programs_would_miss(tmp_path, name, way, words):
    assert words in " ".join(map(str, mobility.write(Movement(["1"], [way], 9), tmp_path / name)))
    plain = Movement(["1"], [_way((0, 0, 0), (9, 9, 9))], 9)
    assert {loss.kind for loss in mobility.write(plain, tmp_path / f"plain{name}")} <= {"names"}


@pytest.mark.parametrize(
    ("times", "setup", "omitted", "notes"),
    [
        ((0, 10, 20), "", True, []),  # BonnMotion's -L leaves out who stands
        ((0, 10, 20), "<interpolation>linear</interpolation>", True, ["leave out"]),
        ((0, 19, 20), "", False, ["uneven"]),
        ((0, 19, 20), "", True, ["uneven", "leave out"]),
    ],
)
def test_wiseml_says_where_it_makes_up_a_path(tmp_path, times, setup, omitted, notes):
    node = '<node id="{}"><position><x>{}</x><y>0</y></position></node>'.format
    steps = [
        f"<timestamp>{time}</timestamp>{node('a', 0)}{'' if omitted and k == 1 else node('b', 5 * time)}"
        for k, time in enumerate(times)
    ]
    (tmp_path / "t.wml").write_text(f"<wiseml><setup>{setup}</setup><trace>{''.join(steps)}</trace></wiseml>\n")
    found = mobility.read(tmp_path / "t.wml").notes
    assert len(found) == len(notes) and all(words in note for words, note in zip(notes, found))


@pytest.mark.parametrize(
    ("step", "options", "noted"), [(3600, {}, True), (3600, {"gaps": "line"}, False), (60, {}, False)]
)
def test_fixes_so_sparse_that_nothing_is_a_gap_get_a_note(tmp_path, step, options, noted):
    rows = [f"{k * step},a,50.00{n},7\n" for n, k in enumerate((0, 1, 2, 10))]
    (tmp_path / "t.csv").write_text("time_s,node,lat,lon\n" + "".join(rows))
    assert bool(_said(tmp_path / "t.csv", "records are up to", **options)) == noted


def _box(left, right):
    return [[[x / 1e5, y / 1e5] for x, y in ((left, 0), (right, 0), (right, 20), (left, 20), (left, 0))]]


@pytest.mark.parametrize(("left", "noted"), [(12, True), (19, False), (20, False)])
def test_buildings_that_overlap_in_part_get_a_note(tmp_path, left, noted):
    houses = (feature("Polygon", _box(*sides), building="yes") for sides in ((0, 20), (left, 40)))
    assert any("overlap" in note for note in read(tmp_path, collection(*houses)).notes) == noted


@pytest.mark.parametrize(
    ("ids", "gap", "noted"), [((7, 7), 0, True), ((7, 8), 0, False), ((7, 7), 5, False), ((), 0, True), ((), 5, False)]
)
def test_a_building_that_is_cut_into_pieces_gets_a_note(tmp_path, ids, gap, noted):
    pieces = _box(0, 10), _box(10 + gap, 20)
    houses = [feature("Polygon", piece, building="yes", osm_id=id) for piece, id in zip(pieces, ids)]
    found = read(tmp_path, collection(*houses or [feature("MultiPolygon", pieces, building="yes")]))
    assert any("pieces of one feature" in note for note in found.notes) == noted


@pytest.mark.parametrize(
    ("other", "noted"),
    [
        *(
            (name, True)
            for name in ("pi1.csv.bak", "pi1.csv.orig", "pi1 (1).csv", "pi1 copy.csv", "pi1 - Copy (2).csv")
        ),
        *((name, False) for name in ("pi10.csv", "pi1.2.csv", "pi2 (1).csv", "pi2.csv.1")),
    ],
)
def test_a_copy_of_a_host_s_file_gets_a_note(tmp_path, other, noted):
    for x, name in enumerate(("pi1.csv", other)):
        (tmp_path / name).write_text(f"time_s,x_m,y_m\n0,{x},0\n")
    assert bool(_said(tmp_path, "may be a copy")) == noted


@pytest.mark.parametrize("goes_on", [True, False], ids=["a hole", "a pause"])
def test_a_hole_in_positions_that_hold_until_the_next_gets_a_note(tmp_path, goes_on):
    times = [*range(30), *range(130, 160)]
    rows = (f"{t} nem:1 location gps {40 + 1e-5 * (t if goes_on else k):.6f},-74.3,3\n" for k, t in enumerate(times))
    (tmp_path / "t.eel").write_text("".join(rows))
    assert len(_said(tmp_path / "t.eel", "no record for 101 s, so it stands still and jumps 112.")) == goes_on
    assert len(_said(tmp_path / "t.eel", "at 130 s; check that no records are missing")) == goes_on


@pytest.mark.parametrize(
    ("written", "noted"), [(int, False), (np.float32, True), (lambda time: int(np.float32(time)), True)]
)
@pytest.mark.parametrize(("format", "head", "row"), [("haggle", "", "1 2 {0} {1}"), ("csv", "t,host,x,y", "{0},1,5,7")])
def test_unix_times_that_32_bit_floats_have_rounded_get_a_note(tmp_path, format, head, row, written, noted):
    times = range(1_700_000_000, 1_700_018_000, 600)
    rows = [row.format(str(written(time)), str(written(time + 300))) for time in times]
    (tmp_path / "t").write_text("\n".join([head, *rows, ""]))
    assert len(_said(tmp_path / "t", "steps of 128 s", format=format, time_zero="first")) == noted


@pytest.mark.parametrize("later", ["", "830,a,700,5\n"])
@pytest.mark.parametrize("seen", ["", "800,a,59,5\n"], ids=["a gap", "a pause"])
def test_a_row_without_coordinates_hides_no_gap_before_it(tmp_path, seen, later):
    rows = "".join(f"{t},a,{t},5\n" for t in range(60))
    (tmp_path / "t.csv").write_text(f"t,host,x,y\n{rows}{seen}800,a,,\n{later}")
    assert [one.option for one in mobility.read(tmp_path / "t.csv").trouble] == ["gaps"] * (not seen)
    assert mobility.read(tmp_path / "t.csv", gaps="down").present(400.0)[0] == bool(seen)
