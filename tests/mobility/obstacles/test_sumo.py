"""SUMO's polygon files."""

import numpy as np
import pytest

from roamcast import topologies
from roamcast.emulation import runner
from roamcast.experiments.studies.backends import measure_scenario
from roamcast.mobility import TraceError
from roamcast.mobility.geo import Origin
from roamcast.mobility.obstacles import site
from tests.support.inputs.maps import across

SQUARE = "-10,-10 10,-10 10,10 -10,10 -10,-10"
# UTM's central meridian of zone 32 is at 9 degrees east and x = 500 km, where lengths are scaled by 0.9996.
LOCATION = '<location netOffset="-500000.00,0.00" projParameter="+proj=utm +zone=32 +ellps=WGS84 +units=m"/>'
WIDTH = 20 / 0.9996 / 111_319.49  # degrees of longitude that 20 m of the network span at the equator


def poly(polygon_type="building", shape=SQUARE, more="", content=""):
    return f'<poly id="a" type="{polygon_type}" color="1,0,0" layer="-1" shape="{shape}" {more}>{content}</poly>'


@pytest.fixture
def read(tmp_path):
    def read(*elements, origin=None, kinds=()):
        (tmp_path / "map").write_text("\n".join(["<additional>", *elements, "</additional>"]))
        return site.read(tmp_path / "map", origin, (9.0, 0.4), kinds)

    return read


@pytest.mark.parametrize(
    "building",
    [
        poly(),
        poly("building.yes"),
        poly(shape="-10,-10,3 10,-10,3 10,10,3 -10,10,3"),
        poly("shop.mall", content='<param key="building" value="retail"/>'),
    ],
)
def test_only_buildings_block(read, building):
    others = [poly(name, "20,-5 40,-5 40,5 20,5 20,-5") for name in ("water", "amenity.parking", "building.roof", "")]
    obstacles = read(building, *others, '<poi id="p" type="building" x="0" y="0"/>')
    assert across(obstacles) == pytest.approx(2 * 9 + 20 * 0.4)
    assert obstacles.skipped == 4


@pytest.mark.parametrize("polygon_type, tag", [("forest", "forest"), ("natural.wood", "natural=wood")])
def test_a_kind_selects_another_type(read, polygon_type, tag):
    assert across(read(poly(polygon_type), kinds=[(tag, (0.0, 0.2))])) == pytest.approx(4)


def test_meters_are_projected_for_a_movement_in_degrees(read):
    [house] = read(LOCATION, poly(), origin=Origin(0, 9 - WIDTH)).footprints
    assert house.shape.bounds == pytest.approx(np.array([10, -10, 30, 10]) / 0.9996, abs=1e-3)


def test_degrees_are_projected_for_a_movement_in_meters(read):
    [house] = read(LOCATION, poly(shape=f"9,0 {9 + WIDTH},0 9,0.0001", more='geo="1"')).footprints
    assert house.shape.bounds[:3] == pytest.approx((0, 0, 20), abs=1e-3)


@pytest.mark.parametrize(
    "elements, origin, message",
    [
        ([poly(more='geo="1"')], None, ":2: found a polygon in degrees.*--net-file"),
        (['<location netOffset="0,0" projParameter="!"/>', poly()], Origin(0, 0), ":3: found a polygon in meters"),
        ([poly(shape="1,2 3")], None, ":2: found a malformed shape"),
        ([poly("water")], None, "found no obstacles"),
    ],
)
def test_a_file_that_does_not_fit_is_refused(read, elements, origin, message):
    with pytest.raises(TraceError, match=message):
        read(*elements, origin=origin)


@pytest.mark.expensive
def test_a_building_cuts_a_link_without_an_origin_and_the_run_can_be_repeated(read, tmp_path):
    read(poly())
    scenario = topologies.build(
        {
            "run": {"duration": 30, "warm_up": 10},
            "mobility": {"positions": [[-40, 0], [40, 0]]},
            "radio": {"model": "log_distance", "obstacles": {"file": str(tmp_path / "map"), "wall_loss": 40}},
            "workload": {"flows": {"pairs": [[0, 1]]}},
        }
    )
    saved = runner.run(scenario, tmp_path / "run") / "scenario.toml"
    assert measure_scenario(topologies.load(saved))["numbers"]["ratio"] == 0
    beside = topologies.load(saved, {"mobility.positions": [[-40, 20], [40, 20]]})
    assert measure_scenario(beside)["numbers"]["ratio"] == 1


def test_each_polygon_has_its_own_parameters_and_a_filled_outline_is_closed(read):
    corner = "0,0 30,0 30,10"
    own = poly("forest", corner, 'fill="1"', '<param key="wall_loss" value="2"/>')
    obstacles = read(own, poly("forest", corner, 'fill="0"'), kinds=[("type=forest", (5.0, 0.2))])
    assert [(one.shape.area, one.wall_loss) for one in obstacles.footprints] == [(150, 2), (0, 5)]
