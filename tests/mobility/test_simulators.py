"""The formats of simulators: real exports against their sources, and the traps of each format."""

from __future__ import annotations

import json
import shutil
from functools import cache
from pathlib import Path

import numpy as np
import pytest

from roamcast import mobility
from roamcast.mobility import Movement, TraceError, Trajectory

TRACES = Path(__file__).resolve().parents[1] / "data" / "traces"
SUMO, THREE_CARS = "fcd/sumo30.fcd.xml.xz", "fcd/sumo3_xy.fcd.xml"
CSV = "timestep_time;vehicle_id;vehicle_x;vehicle_y\n"
BEGINNINGS = {
    "one": ("The ONE", "0 900 0 1000 0 1000\n0.0 0 43.0 781.4\n0.0 1 920.1 740.7\n"),
    "one, 3d": ("The ONE", "0 900 0 1000 0 1000 0 9\n0.0 a 43.0 781.4 1\n0.0 b 920.1 740.7 2\n"),
    "one, heights told and not given": ("The ONE", "0 900 0 1000 0 1000 0 0\n0.0 0 43.0 781.4\n0.0 1 920.1 740.7\n"),
    "imn": ("CORE", "node n1 {\n    type router\n    iconcoords {100.0 200.0}\n}\n"),
    "fcd": ("SUMO's floating car", '<?xml version="1.0"?>\n<!-- long -->\n<fcd-export>\n<timestep time="0.00">\n'),
    "fcd, csv": ("SUMO's floating car", "timestep_time;vehicle_id;vehicle_x\n0.0;a;3.5\n"),
    "eel": ("EMANE", "0.0  nem:1 location gps 50.7,7.1,2.0\n"),
    "ns-3": ("ns-3", "now=+0ns node=0 pos=5.000:8.000:0.000 vel=-0.600:-0.800:0.000\n"),
    "glomosim": ("GloMoSim", "0 502.9S (48.4, 235.5, 0.0)\n0 531.4S (48.4, 235.5, 0.0)\n"),
    "wiseml": ("WiseML", '<timestamp>0.0</timestamp>\n<node id="0">\n'),
    "ansim": ("ANSim", "<simulation>\n<mobility>\n"),
    "interval format": ("interval format", "#X 600.0\n#Y 400.0\n0 0.0 43.0 78.4\n0 10.0 43.1 77.6\n"),
}


@cache
def real(path: str, **options) -> Movement:
    return mobility.read(TRACES / path, **options)


@pytest.fixture
def read(tmp_path):
    def read(text: str, **options) -> Movement:
        (tmp_path / "trace").write_text(text)
        return mobility.read(tmp_path / "trace", **options)

    return read


def xs(movement: Movement, *times: float, host: int = 0) -> list[float | None]:
    return [round(movement.positions(t)[host, 0], 6) if movement.present(t)[host] else None for t in times]


def noted(movement: Movement, words: str) -> bool:
    return any(words in note for note in movement.notes)


def fcd(*steps: str) -> str:
    body = "".join(f'<timestep time="{time}">{step}</timestep>\n' for time, step in enumerate(steps))
    return f"<fcd-export>\n{body}</fcd-export>\n"


def car(x: float, kind: str = "vehicle") -> str:
    return f'<{kind} id="7" x="{x}" y="50"/>'


def ansim(*moves: tuple[float, float, float]) -> str:
    move = "<node_id>0</node_id><start_time>{}</start_time><end_time>{}</end_time><xpos>{}</xpos><ypos>0</ypos>"
    body = "".join(f"<position_change>{move.format(*one)}</position_change>\n" for one in moves)
    return f"<simulation><mobility>{body}</mobility></simulation>"


@pytest.mark.parametrize("format", ["bonnmotion", "ns2"])
@pytest.mark.parametrize("name", BEGINNINGS)
def test_given_the_wrong_format_the_error_names_the_right_one(read, name, format):
    title, text = BEGINNINGS[name]
    with pytest.raises(TraceError, match=f"looks like .*{title}.*; give format"):
        read(text, format=format)


@pytest.mark.parametrize(
    ("export", "source", "step", "meters"),
    [
        ("fcd/sumo30.fcd.csv.xz", SUMO, 0.5, 0),
        ("other/sumo3.omnet.anim", THREE_CARS, 1, 0),
        ("other/sumo3.shawn.xml", THREE_CARS, 0.5, 0),
        ("glomosim/bm_rwp3d_15.glomo_mobility", "bonnmotion/rwp3d_15.movements", 3.7, 0),
        ("wiseml/bm_rwp3d_15_10s.wml.xz", "bonnmotion/rwp3d_15.movements", 10, 0),
        ("ansim/bm_rwp50_ped.xml.xz", "bonnmotion/rwp50_ped.movements", 3.7, 0),
        ("interval/bm_rwp50_ped_10s_nohead.if.xz", "bonnmotion/rwp50_ped.movements", 10, 0),
        ("other/ns3_sd2_10.mob", "ns2/setdest_sd2_10.txt", 0.7, 0.05),  # 100 s at a velocity rounded to 1 mm/s
    ],
)
def test_an_export_moves_like_its_source(export, source, step, meters):
    movement = real(export)
    assert not movement.trouble and not noted(movement, "jumps") and movement.duration > 20
    times = np.arange(0, min(movement.duration, real(source).duration), step)  # SUMO adds an empty last snapshot
    found, wanted = ([one.positions(t)[: len(movement)] for t in times] for one in (movement, real(source)))
    np.testing.assert_allclose(found, wanted, rtol=0, atol=meters + 1e-9)


@pytest.mark.parametrize(
    ("path", "sentence"),
    [
        ("eel/pathloss_only.eel", 'only "pathloss" events'),
        ("mininet-wifi/throughputData.dat", "replay of throughput"),
        ("mininet-wifi/node1_rssiData.dat", "replay of rssi"),
        ("mininet-wifi/clientTrace.txt", "replay of link conditions"),
        ("ns2/sumo30.ns2activity.tcl", "activity file"),
        ("ns2/sumo30.ns2config.tcl", "configuration"),
    ],
)
def test_files_without_movement_are_named(path, sentence):
    with pytest.raises(TraceError, match=f"{sentence}.* no movement"):
        real(path)


@pytest.mark.parametrize(
    ("text", "sentence"),
    [
        (fcd(car(200) + car(300)), ":2: found a second position"),
        (fcd('<vehicle id="a"/>'), ":2: found <vehicle> without x"),
        (CSV + "1;a;200;0\n0;b;200;0\n", ":3: found time 0 after 1"),
        (CSV + "0;a;200\n1;a;200;0\n", ":2: found 3 columns instead of 4; give complete rows$"),
        ("node n1 {\n iconcoords {1 2}\n}\n" * 2, ':4: found host "1" a second time'),
        ("node n1 {\n iconcoords {1 2}\n", ":1: found a block without its closing brace"),
        ("0 nem:1 location gps 140,7,0\n", ":1: found latitude 140"),
        ("now=+9ns node=0 pos=0:0:0 vel=0:0:0\nnow=+1ns node=0 pos=0:0:0 vel=0:0:0\n", ":2: found time"),
        (ansim((0, 10, 1), (5, 20, 2)), ":2: found a move from 5 s"),
        ("<wiseml><timeinfo><unit>milliseconds</unit></timeinfo></wiseml>", ":1: .* expected seconds"),
        ("#X 9\n#Y 9\n#Nodes 2\n0 0 1 1\n", "the header says 2"),
    ],
)
def test_contradictions_are_refused(read, text, sentence):
    with pytest.raises(TraceError, match=sentence):
        read(text)


def test_vehicles_exist_from_their_first_timestep_to_their_last():
    for life in json.loads((TRACES / "expected.json").read_text())[SUMO]["life"]:
        way = real(SUMO).trajectories[int(life["node"])]
        assert way.lives.clip(0, 299).ravel() == pytest.approx([life["enters"], life["leaves"]])


def test_a_vehicle_is_down_while_sumo_teleports_it(read):
    movement = read(fcd("", car(200), car(210), "", car(9000), ""), time_zero="file")
    assert xs(movement, 0.5, 1.5, 2, 2.5, 3.5, 4, 4.5) == [None, 205, 210, None, None, 9000, None]
    assert movement.duration == 5 and not movement.trouble


def test_a_person_and_a_vehicle_may_share_an_id(read):
    movement = read(fcd(car(200) + car(300, "person") + car(400, "container")))
    table = read(CSV.strip() + ";person_id;person_x;person_y\n0;7;200;50;;;\n0;;;;7;300;50\n")
    assert movement.names == table.names == ["7", "person:7"] and noted(movement, '"container"')


@pytest.mark.parametrize(("first", "other"), [("vehicle", "person"), ("person", "vehicle")])
def test_sumos_own_csv_has_all_kinds_in_the_columns_of_the_first(read, first, other):
    head = (CSV.strip() + ";vehicle_type;vehicle_lane;vehicle_edge\n0;7;200;50;bus;ab_1;\n").replace("vehicle", first)
    movement = read(head + "0;7;300;50;DEFAULT_PEDTYPE;;ab\n0;k;400;50;DEFAULT_CONTAINERTYPE;;ab\n")
    assert movement.names == ["7", "person:7"] and noted(movement, 'container "k"') and not noted(movement, "lane")
    assert noted(read(head + "0;k;400;50;parcel;;ab\n"), f"may be of {other}s or containers")
    assert not read(head + "0;8;400;50;DEFAULT_VEHTYPE;;ab\n").notes  # as with --mesosim


@pytest.mark.parametrize(("column", "cell"), [("", ""), (";vehicle_lane", ";"), (";vehicle_type", ";parcel")])
def test_a_csv_with_few_attributes_may_hide_containers(read, tmp_path, column, cell):
    movement = read(f"{CSV.strip()}{column}\n0;k;400;50{cell}\n1;k;401;50{cell}\n")
    assert noted(movement, "may be of persons or containers")
    mobility.write(movement, tmp_path / "own.fcd.csv")
    assert not mobility.read(tmp_path / "own.fcd.csv").notes


def test_degrees_are_never_guessed(read):
    with pytest.raises(TraceError, match="use coordinates"):
        read(fcd(car(7)))
    assert read(fcd(car(7)), coordinates="degrees").origin == (50, 7)
    assert xs(read(fcd(car(7)), coordinates="meters"), 0) == [7]
    assert xs(read('<!-- <fcd-output value="x"/> -->' + fcd(car(7))), 0) == [7]


def test_a_killed_simulation_is_read_on_request(read):
    with pytest.raises(TraceError, match=':1436: .* truncated = "keep"'):
        real("odd/sumo30_truncated.fcd.xml.xz")
    movement = real("odd/sumo30_truncated.fcd.xml.xz", truncated="keep")
    assert (len(movement), movement.duration) == (19, 149) and noted(movement, "breaks off in line 1436")
    np.testing.assert_allclose(movement.positions(149), real(SUMO).positions(149)[:19])
    assert read(CSV + "0;a;200;0\n1;a;201;0\n2;a;202;0\n2;b;2", truncated="keep").duration == 1


@pytest.mark.parametrize("name", ["x.ns2mobility.tcl", "x.ns_movements.gz", "x.fcd.xml", "x.fcd.csv"])
def test_absences_survive_writing(tmp_path, name):
    mobility.write(real(SUMO), tmp_path / name)
    back = mobility.read(tmp_path / name)
    found, wanted = ([one.positions(t) for t in np.arange(0, 299, 0.5)] for one in (back, real(SUMO)))
    np.testing.assert_allclose(found, wanted, atol=1e-6)
    assert not noted(back, "while it is absent")


def test_an_activity_file_is_replaced_along_with_its_script(tmp_path):
    for lives, wanted in (([(-9, -8), (-5, 2), (6, 8)], [1, None, 7]), ([], [None] * 3), (None, [1, 4, 7])):
        way = Trajectory(np.array([0.0, 9]), np.array([[0.0, 0], [9, 0]]), lives)
        losses = mobility.write(Movement(["0"], [way], 9), tmp_path / "x.tcl")
        assert [loss.kind for loss in losses] == ["dialect"] * (lives is not None)
        assert xs(mobility.read(tmp_path / "x.tcl"), 1, 4, 7) == wanted


def test_the_header_of_the_one(read):
    short = real("one/bm_static20_10s.one")
    assert short.duration == 300 and short.present(299).all() and not short.notes
    moved = real("odd/static20_offset_names.one", time_zero="first")
    assert moved.duration == 300 and noted(moved, "subtract 1000 from x and 500 from y")
    wrong = read("0 900 0 9 0 9\n0 a 1 1\n1 a 20 1\n")
    assert noted(wrong, "may be truncated") and noted(wrong, "outside the bounds")
    assert read("0 1 0 9 0 9\n0 a 1 1\n5 a 2 1\n").duration == 5


def test_location_snapshots():
    movement = real("reference/one_s_positions.txt", time_zero="first")
    assert (movement.names[0], movement.duration, xs(movement, 0)) == ("p0", 1500, [2299.1379])


def test_a_folder_of_replays(tmp_path):
    with pytest.raises(TraceError, match="give step"):
        real("mininet-wifi")
    movement = real("mininet-wifi", step=0.25)
    assert movement.names == ["node1", "node2"] and noted(movement, "throughputData") and noted(movement, "clientTrace")
    assert xs(movement, 0, 0.24, 0.25, 2.25) == [20, 20, 22, 38] and not movement.trouble
    with pytest.raises(TraceError, match="begins at 100 s"):
        mobility.write(real("odd/static20_offset_names.one"), tmp_path / "x", "mininet-wifi")


def test_both_scenario_formats_of_core_agree_with_its_script():
    new, old = real("core/patrol.xml"), real("core/patrol.imn")
    assert new.names == old.names == ["1", "3", "4"]
    assert (new.positions(0) == old.positions(0)).all()
    assert (new.positions(0)[1:] == real("ns2/core_patrol.scen").positions(0)).all()
    assert noted(new, "1.5 m per pixel") and noted(new, "core_patrol.scen") and noted(old, "core_patrol.scen")


def test_a_location_holds_until_the_next(read):
    events = ["-Inf nem:1 location gps 0,0,0", "1 nem:1 velocity 90,0,9", "5 nem:1 location gps 0,0.001,0,msl"]
    movement = read("\n".join([*events, "8 nem:2 pathloss nem:1,90\n"]), origin=(0.0, 0.0))
    assert xs(movement, 4.9, 5, 8) == pytest.approx([0, 111.3195, 111.3195]) and movement.duration == 8
    assert [trouble.option for trouble in movement.trouble] == ["unplaced"]


def test_an_ns3_node_keeps_its_course_until_it_is_moved(read):
    movement = read("now=+0ns node=0 pos=0:0:0 vel=1:0:0\nnow=+1e+10ns node=0 pos=500:0:0 vel=0:0:0\n")
    assert xs(movement, 9, 10) == [9, 500] and noted(movement, "jumps") and not movement.trouble


def test_glomosim_units_and_missing_starts(read, tmp_path):
    assert read("1 0 (0, 0, 0)\n1 500MS (1, 0, 0) 90 0\n1 2M (2, 0, 0)\n").trajectories[0].times.tolist() == [
        0,
        0.5,
        120,
    ]
    alone = mobility.read(shutil.copy(TRACES / "glomosim/bm_rwp3d_15.glomo_mobility", tmp_path))
    assert noted(alone, "no .glomo_nodes") and alone.trouble


def test_pauses_that_files_leave_out(read):
    node = '<node id="a"><position><x>{}</x><y>0</y></position></node>'.format
    wiseml = "".join(f"<timestamp>{t}</timestamp>{body}" for t, body in ((0, node(2)), (10, ""), (20, node(4))))
    for text in (wiseml, ansim((0, 5, 2), (10, 20, 4))):
        assert xs(read(text), 0, 10, 15, 20) == [2, 2, 3, 4]


@pytest.mark.parametrize(("ids", "said"), [("12", True), ("01", False), ("ab", False)])
def test_cars_that_the_export_for_ns2_has_renumbered_are_noted(tmp_path, ids, said):
    places = (f"$node_({k}) set {axis}_ {k + 5}\n" for k in (0, 1) for axis in "XY")
    starts = (f'$ns_ at 0.0 "$g({k}) start"; # SUMO-ID: {name}\n' for k, name in enumerate(ids))
    (tmp_path / "mobility.tcl").write_text("".join(places))
    (tmp_path / "activity.tcl").write_text("".join(starts))
    assert bool(noted(mobility.read(tmp_path / "mobility.tcl"), 'SUMO\'s "1" is host 0')) == said


def test_sumos_table_with_plain_headings_is_noted(tmp_path):
    (tmp_path / "t.csv").write_text("time;id;x;y;lane;edge\n0;a;400;5;;ab\n1;a;401;5;;ab\n")
    assert noted(mobility.read(tmp_path / "t.csv"), "containers become hosts")


def test_a_host_that_stands_among_cars_comes_back_from_ns2(tmp_path):
    rows = [f"{t},0,500,500\n" for t in range(60)]
    rows += [f"{t},{k},{200 + t * t / 7},20\n" for k in (1, 2, 3) for t in range(5 * k, 20 + 10 * k)]
    (tmp_path / "t.csv").write_text("time,node,x,y\n" + "".join(rows))
    mobility.write(mobility.read(tmp_path / "t.csv", absent="down"), tmp_path / "t.ns_movements")
    assert len(mobility.read(tmp_path / "t.ns_movements").names) == 4
