"""The scripts that ns-2 and CORE get."""

from math import inf

from roamcast import mobility
from roamcast.mobility import Movement
from tests.support.inputs.traces import waypoints


def test_an_absent_host_stands_still_and_jumps_to_where_it_returns(tmp_path):
    path = waypoints((0, 1, 2), (8, 25, 34), presence=[(-inf, 2), (6, inf)])
    mobility.write(Movement(["4"], [path], 9), tmp_path / "mobility.tcl")
    assert (tmp_path / "mobility.tcl").read_text().splitlines() == [
        "$node_(4) set X_ 1.0",
        "$node_(4) set Y_ 2.0",
        '$ns_ at 0.0 "$node_(4) setdest 7.0 10.0 5.0"',
        '$ns_ at 6.0 "$node_(4) set X_ 19.0"',
        '$ns_ at 6.0 "$node_(4) set Y_ 26.0"',
        '$ns_ at 6.0 "$node_(4) setdest 25.0 34.0 5.0"',
    ]
    assert (tmp_path / "activity.tcl").read_text().splitlines() == [
        '$ns_ at 0.0 "$g(4) start"',
        '$ns_ at 2.0 "$g(4) stop"',
        '$ns_ at 6.0 "$g(4) start"',
    ]


def test_a_script_for_core_has_its_header_and_only_the_time_from_zero_to_the_end(tmp_path):
    paths = [waypoints((-2, 0, 0), (6, 24, 32)), waypoints((0, 70, 9))]
    mobility.write(Movement(["1", "2"], paths, 4), tmp_path / "x.scen")
    assert (tmp_path / "x.scen").read_text().splitlines() == [
        "# nodes: 2, max time: 4.0, max x: 70.00, max y: 32.00",
        *(f"$node_(1) set {value}" for value in ("X_ 6.0", "Y_ 8.0", "Z_ 0.0")),
        *(f"$node_(2) set {value}" for value in ("X_ 70.0", "Y_ 9.0", "Z_ 0.0")),
        '$ns_ at 0.0 "$node_(1) setdest 18.0 24.0 5.0"',
    ]
