"""A map's losses, and whether it fits the hosts, which stand in a row from x = 0 to 500 m."""

import pytest

from roamcast.mobility.geo import Origin
from roamcast.topologies import ScenarioError
from roamcast.topologies.scenario.schema.obstacles import MARGIN, MAX_GAP, Obstacles
from tests.support.inputs.maps import HUT, UNIT, collection, feature, path_loss
from tests.support.inputs.scenarios import chain


def with_building(folder, left, bottom, right, **keys):
    shape = f"{left},{bottom} {right},{bottom} {right},{bottom + 10} {left},{bottom + 10}"
    (folder / "map.xml").write_text(f'<additional><poly id="a" type="building" shape="{shape}"/></additional>')
    radio = {"model": "log_distance", "obstacles": {"file": str(folder / "map.xml")} | keys}
    return chain({"radio": radio, "mobility.positions": [[0, 0], [100, 0], [500, 0]]})


def warnings(scenario):
    return [warning.message for warning in scenario.obstacles.warnings(scenario.movement())]


def test_a_map_gets_a_warning_if_it_misses_the_hosts_or_ends_before_them(tmp_path):
    assert warnings(with_building(tmp_path, 0, -5, 500 - MARGIN)) == []
    [message] = warnings(with_building(tmp_path, 0, -5, 490 - MARGIN))
    assert message.startswith(f"hosts move {MARGIN + 10:,.0f} m beyond")
    [message] = warnings(with_building(tmp_path, 530, 40, 2400))
    assert message.startswith("the nearest footprint is 50 m outside")
    with pytest.raises(ScenarioError, match=f"nearest footprint {MAX_GAP / 500:,.1f} km from the hosts"):
        with_building(tmp_path, 0, 2 * MAX_GAP, 10)


def test_a_kind_that_the_map_lacks_gets_a_warning(tmp_path):
    kinds = [{"tag": tag, "wall_loss": 1, "depth_loss": 0} for tag in ("building", "forest")]
    assert warnings(with_building(tmp_path, 0, -5, 500, kinds=kinds)) == ['"forest" applies to no feature of the map']


@pytest.mark.parametrize(
    ("keys", "wall_loss", "depth_loss"),
    [
        ({}, 9, 0.4),
        ({"wall_loss": 3, "depth_loss": 0.5}, 3, 0.5),
        ({"wall_loss": 3, "kinds": [{"tag": "building", "wall_loss": 7, "depth_loss": 0.1}]}, 7, 0.1),
        ({"wall_loss": 3, "kinds": [{"tag": "forest", "wall_loss": 7, "depth_loss": 0.1}]}, 3, 0.4),
    ],
)
def test_each_loss_of_the_scenario_reaches_the_map(tmp_path, keys, wall_loss, depth_loss):
    site = with_building(tmp_path, 20, -5, 50, **keys).obstacles.site(None)
    assert path_loss(site.wall_index, (0, 0), (100, 0)) == pytest.approx(2 * wall_loss + 30 * depth_loss)


def test_a_map_is_read_again_after_an_edit(tmp_path):
    for width in (30, 300):
        site = with_building(tmp_path, 20, -5, 20 + width).obstacles.site(None)
        assert path_loss(site.wall_index, (0, 0), (500, 0)) == pytest.approx(18 + 0.4 * width)


def test_the_origin_places_a_map_in_degrees_and_must_be_that_of_the_movement(tmp_path):
    (tmp_path / "map").write_text(collection(HUT, feature(highway="path"), feature(landuse="grass")))
    obstacles = Obstacles(file=str(tmp_path / "map"), origin=(0, -0.001))
    movement = chain({}).movement()
    assert obstacles.site(None).footprints[0].shape.bounds[::2] == pytest.approx((9 * UNIT, 11 * UNIT))
    assert obstacles.summary(movement) == "footprints read: 1; features skipped: 2; heights ignored"
    assert obstacles.problem(movement.replace(origin=Origin(0, -0.001))) is None
    assert "but the movement has [0, 0]" in obstacles.problem(movement.replace(origin=Origin(0, 0)))
    assert "a contact trace" in obstacles.problem(movement.replace(links=movement.contacts(100)))


def test_a_kind_with_an_equals_sign_needs_a_value(tmp_path):
    with pytest.raises(ScenarioError, match='found the kind "building=" without a value'):
        with_building(tmp_path, 0, -5, 500, kinds=[{"tag": "building=", "wall_loss": 1, "depth_loss": 0}])
