"""Values that stand for no data, and files that a tool or a copy has cut without leaving a torn line."""

from __future__ import annotations

import pytest

from roamcast import mobility
from roamcast.mobility.geo import Origin
from roamcast.mobility.obstacles import site


def notes(folder, files, **options):
    for name, text in files.items():
        (folder / name).write_text(text)
    return "\n".join(mobility.read(folder / next(iter(files)), **options).notes)


def heights(folder, values, **options):
    rows = "".join(f"{200 * k},{k},5,{z}\n" for k, z in enumerate(values))
    return notes(folder, {"t.csv": "time,x,y,z\n" + rows}, **options)


@pytest.mark.parametrize("unit", ["m", "ft"])
@pytest.mark.parametrize("mark", [-999, -999.9, -999.25, -9999, -32768, 9999, 9999.9, 32767, 65535, 99999])
def test_a_height_that_stands_for_no_data_is_noted(tmp_path, mark, unit):
    assert "not as unknown" in heights(tmp_path, [50, 51, mark, 52], length_unit=unit)
    assert "not as unknown" not in heights(tmp_path, [50, 51, mark, 52], length_unit=unit, dimensions=2)


@pytest.mark.parametrize("values", [[-990, -999, -1010], [9990, 9999, 10020], [0, -1000, -2000], [0, 999, 0]])
def test_divers_and_pilots_may_pass_such_heights(tmp_path, values):
    assert "not as unknown" not in heights(tmp_path, values)


def test_confirmed_gps_heights_do_not_hide_one_that_is_unknown(tmp_path):
    rows = "".join(f"{10 * k},50.000{k},7,{z}\n" for k, z in enumerate([60, -999, 61]))
    assert "-999 m (1)" in notes(tmp_path, {"t.csv": "time,lat,lon,ele\n" + rows}, dimensions=3)


@pytest.mark.parametrize(("place", "noted"), [("-999 -999", True), ("9999 9999", True), ("-900 -900", False)])
def test_a_single_place_that_stands_for_no_data_is_noted_even_in_a_wide_area(tmp_path, place, noted):
    ways = " ".join(f"{100 * k} {place if k == 5 else f'{300 * k} {k + 1}'}" for k in range(12))
    assert ("missing fix" in notes(tmp_path, {"t.movements": f"#2D\n{ways}\n"})) == noted


def test_hosts_that_move_alike_are_noted_by_the_reader(tmp_path):
    assert "exactly like another host" in notes(tmp_path, {"t.movements": "0 1 2 9 5 5\n" * 2})


PARAMS = "model=Static\nignore=3600.0\nrandomSeed=7\nx=400.0\ny=400.0\nduration=300.0\nnn=2\n".splitlines(True)


@pytest.mark.parametrize("lines", range(1, len(PARAMS) + 1))
def test_bonnmotions_parameters_are_whole_or_noted(tmp_path, lines):
    told = notes(tmp_path, {"t.movements": "0 1 2\n0 5 5\n", "t.params": "".join(PARAMS[:lines])})
    assert ("t.params" in told) == (lines < len(PARAMS))


@pytest.mark.parametrize("lines", [1, 2])
def test_starting_positions_are_there_for_all_hosts_or_noted(tmp_path, lines):
    starts = ["1 0S (1, 1, 0)\n", "2 0S (2, 2, 0)\n"]
    files = {"t.glomo_mobility": "1 9S (5, 5, 0)\n2 9S (7, 7, 0)\n", "t.glomo_nodes": "".join(starts[:lines])}
    assert ("may be truncated" in notes(tmp_path, files, absent="stay")) == (lines == 1)


@pytest.mark.parametrize("lines", [3, 4])
def test_an_activity_without_its_last_stop_is_noted_without_sumos_comments(tmp_path, lines):
    script = "".join(
        f"$node_({car}) set X_ 0\n$node_({car}) set Y_ {car}\n"
        + "".join(f'$ns_ at {t} "$node_({car}) setdest {t + 1} {car} 1"\n' for t in range(end))
        for car, end in enumerate((40, 20))
    )
    switches = [(0, 0, "start"), (40, 0, "stop"), (0, 1, "start"), (20, 1, "stop")]
    activity = "".join(f'$ns_ at {t} "$g({car}) {what}"\n' for t, car, what in switches[:lines])
    told = notes(tmp_path, {"t.ns2mobility.tcl": script, "t.ns2activity.tcl": activity})
    assert ("without a setdest" in told) == (lines == 3)


def osm(folder, generator="", east=7.0004, corners="1231", tags="", kinds=()):
    nodes = "".join(
        f'<node id="{k}" lat="{lat}" lon="{lon}"/>'
        for k, (lat, lon) in enumerate([(50, 7), (50, 7.0003), (50.0002, 7.0003)], 1)
    )
    way = "".join(f'<nd ref="{k}"/>' for k in corners)
    (folder / "m.osm").write_text(
        f'<osm generator="{generator}"><bounds minlat="49.99" minlon="6.99" maxlat="50.01" maxlon="{east}"/>{nodes}'
        f'<way id="1"><nd ref="1"/><nd ref="2"/><nd ref="3"/><nd ref="1"/><tag k="building" v="yes"/>{tags}</way>'
        f'<way id="2">{way}<tag k="highway" v="path"/></way></osm>'
    )
    return site.read(folder / "m.osm", Origin(50, 7), (9, 0.4), kinds)


@pytest.mark.parametrize(
    ("generator", "more", "noted"),
    [
        ("osmconvert 0.8.10", {}, True),
        ("osmfilter 1.4.4", {}, True),
        ("osmconvert 0.8.10", {"east": 7.0002}, False),  # --complete-ways keeps the nodes beyond
        ("osmconvert 0.8.10", {"corners": "124"}, False),  # references to dropped nodes show what is cut
        ("osmconvert 0.8.10", {"east": 7.01}, False),  # nothing is near the edge
        ("JOSM", {}, False),
    ],
)
def test_a_map_whose_ways_were_clipped_is_noted(tmp_path, generator, more, noted):
    assert any("--complete-ways" in note for note in osm(tmp_path, generator, **more).notes) == noted


@pytest.mark.parametrize(("value", "loss"), [("-999", 9), ("-9999.0", 9), ("-32768", 9), ("999", 1), ("-1", 1)])
def test_a_tag_without_data_does_not_choose_a_kind(tmp_path, value, loss):
    [found] = osm(tmp_path, tags=f'<tag k="glass" v="{value}"/>', kinds=[("glass", (1, 0))]).footprints
    assert found.wall_loss == loss


@pytest.mark.parametrize(
    ("unit", "place", "noted"),
    [
        ("m", "-999,-999", True),
        ("m", "-999,7", True),
        ("ft", "5,-9999", True),
        ("cm", "-1,-1", True),
        ("m", "-1,7", False),
        ("m", "-999,-5", False),
    ],
)
def test_the_only_negative_coordinate_may_stand_for_no_data_in_any_unit(tmp_path, unit, place, noted):
    told = notes(tmp_path, {"t.csv": f"time_s,id,x_{unit},y_{unit}\n0,a,200,300\n100,a,{place}\n200,a,900,800\n"})
    assert ("no others are below 0" in told) == noted


@pytest.mark.parametrize(("others", "noted"), [(600, True), (30, False)])
def test_an_elevation_of_0_in_the_hills_is_noted(tmp_path, others, noted):
    rows = "".join(f"{10 * k},50.000{k},7,{z}\n" for k, z in enumerate([others, 0, others]))
    assert ("not as unknown" in notes(tmp_path, {"t.csv": "time,lat,lon,ele\n" + rows}, dimensions=3)) == noted
