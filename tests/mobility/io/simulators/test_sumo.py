"""SUMO's floating car data and the exports of traceExporter."""

import numpy as np
import pytest

from roamcast import mobility
from roamcast.mobility import TraceError
from tests.mobility.io.rows import rows_by_host
from tests.support.inputs.tables import write_table
from tests.support.inputs.traces import (
    FACTS,
    codes,
    read,
    refusal,
    sample,
    waypoints,
    x_at,
)

SUMO = "fcd/sumo30.fcd.xml.xz"
THREE_CARS = "fcd/sumo3_xy.fcd.xml"
CSV = "timestep_time;vehicle_id;vehicle_x;vehicle_y\n"


def fcd(*steps: str) -> str:
    body = "".join(f'<timestep time="{time}">{step}</timestep>\n' for time, step in enumerate(steps))
    return f"<fcd-export>\n{body}</fcd-export>\n"


def car(x: float, kind: str = "vehicle") -> str:
    return f'<{kind} id="7" x="{x}" y="50"/>'


def test_vehicles_exist_from_their_first_timestep_to_their_last():
    for life in FACTS[SUMO]["life"]:
        trajectory = sample(SUMO).trajectories[int(life["node"])]
        assert trajectory.presence.clip(0, 299).ravel() == pytest.approx([life["enters"], life["leaves"]])


def test_a_vehicle_is_down_while_sumo_teleports_it(tmp_path):
    movement = read(tmp_path, fcd("", car(200), car(210), "", car(9000), ""), time_zero="file")
    assert x_at(movement, 0.5, 1.5, 2, 2.5, 3.5, 4, 4.5) == [None, 205, 210, None, None, 9000, None]
    assert movement.duration == 5
    assert not movement.warnings


def test_a_person_and_a_vehicle_may_share_an_id(tmp_path):
    movement = read(tmp_path, fcd(car(200) + car(300, "person") + car(400, "container")))
    table = read(tmp_path, CSV.strip() + ";person_id;person_x;person_y\n0;7;200;50;;;\n0;;;;7;300;50\n")
    assert movement.names == table.names == ["7", "person:7"]


@pytest.mark.parametrize("first", ["vehicle", "person"])
def test_sumo_csv_stores_all_object_kinds_in_the_columns_of_the_first_kind(tmp_path, first):
    head = (CSV.strip() + ";vehicle_type;vehicle_lane;vehicle_edge\n0;7;200;50;bus;ab_1;\n").replace("vehicle", first)
    movement = read(tmp_path, head + "0;7;300;50;DEFAULT_PEDTYPE;;ab\n0;k;400;50;DEFAULT_CONTAINERTYPE;;ab\n")
    assert movement.names == ["7", "person:7"]
    assert not read(tmp_path, head + "0;8;400;50;DEFAULT_VEHTYPE;;ab\n").warnings  # as with --mesosim


def test_degrees_are_never_guessed(tmp_path):
    with pytest.raises(TraceError, match="use coordinates"):
        read(tmp_path, fcd(car(7)))
    assert read(tmp_path, fcd(car(7)), coordinates="degrees").origin == (50, 7)
    assert x_at(read(tmp_path, fcd(car(7)), coordinates="meters"), 0) == [7]
    assert x_at(read(tmp_path, '<!-- <fcd-output value="x"/> -->' + fcd(car(7))), 0) == [7]


@pytest.mark.parametrize(("words", "x"), [(("false", "true"), 7), (("True",), 700)])
def test_contradictory_statements_about_degrees_are_refused(tmp_path, words, x):
    comment = "".join(f'<fcd-output.geo value="{word}"/>' for word in words)
    step = f'<timestep time="0"><vehicle id="a" x="{x}" y="50"/></timestep>'
    with pytest.raises(TraceError, match="coordinates ="):
        read(tmp_path, f"<!-- {comment} --><fcd-export>{step}</fcd-export>", format="fcd")


def test_an_interrupted_simulation_is_read_up_to_its_last_timestep(tmp_path):
    assert codes(sample("odd/sumo30_truncated.fcd.xml.xz")) == ["incomplete-trace"]
    movement = sample("odd/sumo30_truncated.fcd.xml.xz", truncated="keep")
    assert (len(movement), movement.duration) == (19, 149)
    assert not movement.warnings
    np.testing.assert_allclose(movement.positions(149), sample(SUMO).positions(149)[:19])
    assert read(tmp_path, CSV + "0;a;200;0\n1;a;201;0\n2;a;202;0\n2;b;2", truncated="keep").duration == 1


def test_an_omnet_host_exists_until_it_is_destroyed(tmp_path):
    place = "<location><xpos>200</xpos><ypos>200</ypos></location>"
    rows = [f"<create><nodeid>{host}</nodeid><time>{host}</time>{place}</create>" for host in range(3)]
    rows += [f"<destroy><nodeid>{host}</nodeid><time>{time}</time></destroy>" for host, time in ((0, 5), (2, 9))]
    found = read(tmp_path, f"<mobility_trace>{''.join(rows)}</mobility_trace>", "t.anim")
    assert [found.present(time).tolist() for time in (0, 8)] == [[True, False, False], [False, True, True]]


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        (fcd('<vehicle id="a"/>'), ":2: found <vehicle> without x"),
        (CSV + "1;a;200;0\n0;b;200;0\n", ":3: found time 0 after 1"),
        (CSV + "0;a;200\n1;a;200;0\n", ":2: found 3 columns; expected 4"),
        (CSV.strip() + ";vehicle_x\n0;a;500;5;9\n", ':1: found a second column "vehicle_x"'),
        (CSV + "0;a;200;0\n0;b;;5\n", ':3: found "" in the column "vehicle_x"'),
        ('<scenario><snapshot id="0"><node id="1" x="9" y="9"/></snapshot></scenario>', "<node> without <location>"),
        ("a\t2026-11-27 00:00:00\t7.1\t50.7\t70\t0.0\n", "could be degrees"),
    ],
)
def test_malformed_files_are_refused(tmp_path, text, problem):
    assert problem in refusal(tmp_path, text)


@pytest.mark.parametrize("name", ["x.fcd.xml", "x.fcd.csv"])
def test_timesteps_without_a_vehicle_are_written_too(tmp_path, name):
    path = waypoints((0, 200, 300, 4), (4, 204, 300, 4), presence=[(1, 2.5)])
    mobility.write(mobility.Movement(["a"], [path], 4), tmp_path / name)
    back = mobility.read(tmp_path / name, time_zero="file")
    assert (rows_by_host(back), back.duration) == ({"a": [[1, 201, 300, 4], [2, 202, 300, 4]]}, 4)


def test_a_csv_with_commas_knows_a_vehicle_by_its_lane(tmp_path):
    rows = [
        "timestep_time,person_id,person_x,person_y,person_type,person_lane",
        "0,7,200,50,ped,",
        "0,7,300,60,bus,ab_1",
    ]
    assert rows_by_host(read(tmp_path, "\n".join(rows))) == {"7": [[0, 200, 50]], "vehicle:7": [[0, 300, 60]]}


def test_an_omnet_host_that_is_never_destroyed_stays_at_its_latest_place(tmp_path):
    def row(tag, host, time, x):
        return f"<{tag}><nodeid>{host}</nodeid><time>{time}</time><xpos>{x}</xpos><ypos>300</ypos></{tag}>"

    rows = row("waypoint", 0, 4, 240) + row("create", 0, 0, 200) + row("create", 1, 9, 500)
    movement = read(tmp_path, f"<mobility_trace>{rows}</mobility_trace>")
    assert rows_by_host(movement)["0"] == [[0, 200, 300], [4, 240, 300], [9, 240, 300]]


def test_parquet_is_read_like_csv(tmp_path):
    rows = [(time, name, x + 10.0 * time, 400.0) for time in range(5) for name, x in (("bus", 300), ("van", 500))]
    movement = mobility.read(write_table(tmp_path, "x.parquet", "timestep_time,vehicle_id,vehicle_x,vehicle_y", *rows))
    assert (movement.names, movement.duration, x_at(movement, 4, host=1)) == (["bus", "van"], 4, [540])


@pytest.mark.parametrize(
    "text",
    [
        CSV + "0,00;bus;300,50;400,25\n0,50;;;\n1,00;bus;1.310,50;400,25",
        'A run\nTimestep Time,Vehicle Id,Vehicle X,Vehicle Y\ns,-,m,m\n0,bus,300.5,400.25\n1,bus,"1,310.5",400.25',
    ],
)
def test_a_table_is_read_as_a_spreadsheet_saves_it(tmp_path, text):
    rows = rows_by_host(read(tmp_path, text))["bus"]
    assert (rows[0], rows[-1]) == ([0, 300.5, 400.25], [1, 1310.5, 400.25])


@pytest.mark.parametrize("times", [("00:00:00", "00:00:02"), ("23:59:59.50", "1:00:00:01.50")])
def test_times_may_be_those_of_a_clock(tmp_path, times):
    steps = "".join(f'<timestep time="{time}">{car(300)}</timestep>' for time in times)
    assert read(tmp_path, f"<fcd-export>{steps}</fcd-export>").duration == 2
    assert read(tmp_path, CSV + "".join(f"{time};7;300;50\n" for time in times)).duration == 2


def test_plain_headings_keep_a_walker_and_a_car_with_one_id_apart(tmp_path):
    rows = "".join(f"{time};7;200;50;bus;ab_1;\n{time};7;300;50;tourist;;ab\n" for time in (0, 1))
    movement = read(tmp_path, f"time;id;x;y;type;lane;edge\n{rows}", "x.csv")
    assert (movement.names, movement.positions(1)[:, 0].tolist()) == (["7", "person:7"], [200, 300])
