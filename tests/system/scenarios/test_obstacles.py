"""Obstacles from the scenario to the medium, the records and the map."""

import re
import shutil

import numpy as np
import pytest

from roamcast import topologies
from roamcast.analysis.io import run as analysis_run
from roamcast.analysis.io.provenance import provenance
from roamcast.analysis.report.map import background
from roamcast.emulation import runner
from roamcast.emulation.realtime import probe
from roamcast.experiments.studies import study
from roamcast.experiments.studies.backends import measure_scenario
from roamcast.mobility import Movement, Trajectory
from roamcast.mobility.geo import Origin
from roamcast.topologies.scenario.schema.obstacles import Obstacles
from tests.support import netns, runs
from tests.support.inputs.maps import HOUSE_GEOJSON
from tests.support.medium.air import Air, standing

SCENARIO = """\
[run]
duration = 30

[mobility]
model = "static"
positions = [[0, 0], [70, 0], [35, 40]]

[workload]
kinds = 2                # every host subscribes to both

[radio]
model = "log_distance"
shadowing = 0            # no random shadowing on top of the house

[radio.obstacles]
file = "house.geojson"
origin = [0, 0]          # latitude first, unlike GeoJSON; x points east, y north
"""
AROUND = {(0, 2), (2, 0), (1, 2), (2, 1)}


@pytest.fixture
def example(tmp_path):
    (tmp_path / "house.geojson").write_text(HOUSE_GEOJSON)
    return runs.scenario_file(tmp_path, SCENARIO)


def air(example, movement, **table):
    obstacles = Obstacles(file=str(example.with_name("house.geojson")), **{"origin": (0, 0)} | table)
    return Air(movement, model="log_distance", shadowing=0, fading=0, obstacles=obstacles)


def links(run):
    return {(record["from"], record["to"]) for record in runs.of_kind(run, "radio_up")}


def test_the_power_is_that_of_the_worked_example(example):
    medium = air(example, topologies.load(example).movement()).medium
    assert [round(medium.power(*pair), 1) for pair in ((0, 1), (1, 0), (0, 2))] == [-103.7, -103.7, -73.8]


def test_frames_arrive_exactly_while_a_link_is_recorded(example):
    """At x = 70 the shadow reaches to y = ±11.06 * 70 / 22.26 = ±34.8, so it covers the walker from 2.52 to 9.48 s."""
    ways = [Trajectory([0], [(0, 0)]), Trajectory([0, 12], [(70, -60), (70, 60)])]
    found = air(example, Movement("ab", ways, 12, origin=Origin(0, 0)), origin=None)
    for k in range(120):
        found.at(k / 10 + 0.01, k % 2, None)
    found.run(12)
    changes = [(time, kind) for time, kind, fields in found.records if fields.get("from") == 0]
    assert changes == [(0, "radio_up"), (3, "radio_down"), (9.5, "radio_up")]
    assert [int(time * 10) for time, *_ in found.got] == [*range(30), *range(95, 120)]


@pytest.mark.parametrize(("wall_loss", "received"), [(0, 0), (9, 2)])
def test_frames_do_not_collide_through_a_building_that_blocks_them(example, wall_loss, received):
    found = air(example, standing((0, 0), (-170, 0), (70, 0), (240, 0)), wall_loss=wall_loss, depth_loss=0)
    found.at(1, 0, None)
    found.at(1, 2, None)
    assert len(found.run(2).got) == received


@pytest.mark.extended
def test_the_physical_bound_accounts_for_walls(example):
    def bound(height):
        values = {"mobility.positions": [[0, height], [70, height]], "workload.kinds": 2}
        return measure_scenario(topologies.load(example, values))["numbers"]["bound"]

    assert (bound(20), bound(0)) == (1, 0)


def test_a_run_directory_runs_again_and_draws_its_map_without_the_original_file(example, tmp_path):
    first = runs.run(example, tmp_path / "first")
    assert links(first) == AROUND
    (tmp_path / "house.geojson").unlink()
    second = runs.run(first / "scenario.toml", tmp_path / "second")
    assert runs.contents(first) == runs.contents(second)
    data, notes = background(analysis_run.read(first), [0, 0, 700, 400])
    corners = {tuple(at) for at in data["footprints"][0]["outlines"][0]}
    assert corners == {(x, y) for x in (223, 445) for y in (-111, 111)}
    assert not notes
    assert not data["osm"]
    lines = {line["label"]: np.array(line["line"]) for line in data["graticule"]}
    assert set(lines["0.0004° E"][:, 0]) == {445}
    assert set(lines["0.0002° S"][:, 1]) == {-221}
    (second / "footprints").write_text("{")
    assert "the map shows no footprints" in background(analysis_run.read(second), [0, 0, 700, 400])[1][0]
    assert len({provenance(analysis_run.read(path))["sha256.obstacles"] for path in (first, second)}) == 2


def test_a_trace_in_degrees_gives_the_origin_and_the_run_directory_keeps_it(example, tmp_path):
    rows = [f"{t},{host},0,{east}\n" for t in (0, 30) for host, east in enumerate((0, 0.0006, 0.0007))]
    (tmp_path / "walk.csv").write_text("time,node,lat,lon\n" + "".join(rows))
    example.write_text(re.sub("origin = .*", "", re.sub('model = "static"\n.*', 'trace = "walk.csv"', SCENARIO)))
    first = runs.run(example, tmp_path / "first")
    assert links(first) == links(runs.run(first / "scenario.toml", tmp_path / "second")) == {(1, 2), (2, 1)}
    assert air(example, probe.freeze(topologies.load(example).movement()), origin=None).links() == links(first)
    with pytest.raises(topologies.ScenarioError, match="but the movement has"):
        topologies.load(example, {"radio.obstacles.origin": [0, 0.002]})
    plain = runs.run(example, tmp_path / "plain", radio={"model": "unit_disk"})
    assert background(analysis_run.read(plain), [0, 0, 700, 400])[0]["origin"] == "0.00000° N, 0.00060° E"


def test_a_sweep_identifies_a_map_by_its_content(example, tmp_path):
    shutil.copy(tmp_path / "house.geojson", tmp_path / "same")
    (tmp_path / "other").write_text(HOUSE_GEOJSON.replace("0.0004", "0.0005"))
    first, same, other = (
        study._key(study._tables(topologies.load(example, {"radio.obstacles.file": name})))
        for name in ("house.geojson", "same", "other")
    )
    assert first == same != other


def test_the_map_of_a_base_is_relative_to_the_base(example, tmp_path):
    (tmp_path / "below").mkdir()
    derived = runs.scenario_file(tmp_path / "below", f'base = "../{example.name}"')
    assert topologies.load(derived).obstacles == topologies.load(example).obstacles


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ('"log_distance"', '"unit_disk"', 'radio.obstacles: .* for model = "log_distance"'),
        ("origin = [0, 0]", "", "add origin = "),
        ("origin = [0, 0]", "origin = [0.1, 0]", "nearest footprint 11.0 km from the hosts"),
        ("origin = [0, 0]", "origin = [91, 0]", "expected 90 or less"),
        ("origin =", 'kinds = [{tag = "a=", wall_loss = 1, depth_loss = 0}]\norigin =', "without a value"),
        ("origin =", "orign =", 'did you mean "origin"'),
        ("house.geojson", "mouse.geojson", "no such file"),
    ],
)
def test_invalid_obstacle_settings_are_refused(example, old, new, message):
    example.write_text(SCENARIO.replace(old, new))
    with pytest.raises(topologies.ScenarioError, match=message):
        topologies.load(example)


def test_a_contact_trace_is_refused(example):
    contacts = Movement.of_contacts("ab", standing((0, 0), (1, 0)).contacts(5), 30)
    assert "contact trace" in topologies.load(example).obstacles.problem(contacts)


@pytest.mark.expensive
class TestInNamespaces:
    pytestmark = netns.NETNS_MARKS

    def test_a_stronger_sender_is_heard_one_way(self, example, tmp_path):
        values = {"run": {"duration": 3, "deadline": 1, "world": "netns"}, "hosts.0.tx_power": 45}
        path = runner.run(topologies.load(example, values), tmp_path / "run")  # its self-check probes with real frames
        assert runs.manifest(path)["outcome"] == "complete"
        assert links(path) == AROUND | {(0, 1)}

    def test_real_frames_go_around_the_house(self, example, tmp_path):
        text = SCENARIO.replace("duration = 30", 'duration = 4\ndeadline = 1\nworld = "netns"')
        done = netns.run_command(tmp_path, text)
        assert runs.manifest(tmp_path / "run")["outcome"] == "complete", done.stderr
        heard = {(record["node"], record["neighbor"]) for record in runs.of_kind(tmp_path / "run", "neighbor_up")}
        assert heard == links(tmp_path / "run") == AROUND


def test_the_worked_example_delivers_around_the_house(example):
    numbers = measure_scenario(topologies.load(example))["numbers"]
    assert numbers["ratio"] == 1
    assert numbers["hops_mean"] > 1


@pytest.mark.parametrize(
    ("values", "codes"),
    [
        ({}, []),
        ({"mobility.positions": [[0, 0], [10, 0]]}, ["map-coverage"]),
        ({"mobility.positions": [[0, 0], [170, 0], [345, 0]]}, ["map-coverage"]),
        ({"radio.obstacles.kinds": [{"tag": "wod", "wall_loss": 1, "depth_loss": 0}]}, ["unused-key"]),
    ],
)
def test_warnings(example, values, codes):
    assert [warning.code for warning in runner.warnings(topologies.load(example, values))] == codes


@pytest.mark.parametrize(("strong", "weak"), [(0, 1), (1, 0)])
def test_only_a_stronger_sender_gets_through_the_house(example, tmp_path, strong, weak):
    path = runner.run(topologies.load(example, {f"hosts.{strong}.tx_power": 40}), tmp_path / "run")
    assert links(path) == AROUND | {(strong, weak)}
