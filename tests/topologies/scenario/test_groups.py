"""Fixed hosts, groups with their own mobility model, and range or power per host."""

import numpy as np
import pytest

from roamcast import topologies
from roamcast.analysis.io.provenance import moves_by_seed
from roamcast.analysis.io.run import read
from roamcast.analysis.report import run_details
from roamcast.emulation import runner

RUN = "run = { duration = 20, capture = false }\n"
MODEL = "mobility.area = [400, 400]\nhosts.count = 4\n"
TRACE = 'mobility.trace = "walk.csv"\n'
CARS = "groups.cars = { count = 2, range = 300, mobility = { speed = 15, pause = 0, area = [900, 900] } }\n"


@pytest.fixture
def load(tmp_path):
    (tmp_path / "walk.csv").write_text("node,time,x,y\nann,0,0,0\nann,20,20,0\nben,0,0,50\nben,20,20,50\n")
    (tmp_path / "gps.csv").write_text("node,time,lat,lon\nann,0,48,11\nann,20,48.0001,11\n")
    (tmp_path / "pair.contacts").write_text("a b 0 20\n")

    def load(text, overrides=None):
        (tmp_path / "scenario.toml").write_text(RUN + text)
        return topologies.load(tmp_path / "scenario.toml", overrides or {})

    return load


def positions(scenario, time=10.0):
    return scenario.movement().positions(time).tolist()


def test_fixing_a_host_leaves_the_others_on_their_paths(load):
    expected = positions(load(MODEL))
    assert positions(load(MODEL + "hosts.1.position = [7, 8]")) == [expected[0], [7, 8], *expected[2:]]
    added = load(MODEL + "hosts.sink.position = [7, 8]")
    assert added.names == ["0", "1", "2", "3", "sink"]
    assert positions(added) == [*expected, [7, 8]]


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("hosts.mast.position = [7, 8]", {"ann": [10, 0], "ben": [10, 50], "mast": [7, 8]}),
        ("hosts.2.position = [7, 8]", {"ann": [10, 0], "ben": [10, 50], "2": [7, 8]}),
        ("hosts.ann.position = [7, 8]", {"ann": [7, 8], "ben": [10, 50]}),
        ("hosts.count = 3\nhosts.0.position = [7, 8]", {"0": [7, 8], "ann": [10, 0], "ben": [10, 50]}),
        ("hosts.count = 1\nhosts.mast.position = [7, 8, 9]", {"ann": [10, 0, 0], "mast": [7, 8, 9]}),
        ("groups.rsu = {count = 1, mobility.positions = [[7, 8]]}", {"ann": [10, 0], "ben": [10, 50], "rsu2": [7, 8]}),
    ],
)
def test_fixed_hosts_beside_a_trace(load, text, expected):
    scenario = load(TRACE + text)
    assert dict(zip(scenario.names, positions(scenario))) == expected
    assert runner.warnings(scenario) == []


def test_a_location_is_projected_like_the_trace(load):
    ann, mast = np.array(positions(load('mobility.trace = "gps.csv"\nhosts.mast.location = [48.001, 11]'), 0.0))
    assert mast - ann == pytest.approx([0, 111.19], abs=0.01)


def test_groups_have_their_own_models_and_random_streams(load):
    twins = "groups.a = { hosts = [0], mobility = {} }\ngroups.b = { hosts = [1], mobility = {} }\n"
    scenario = load(MODEL + CARS + twins)
    assert scenario.groups["a"].mobility.area == (400, 400)
    assert [path.speed(10) for path in scenario.movement().trajectories[4:]] == [15, 15]
    mixed = positions(scenario)
    plain = positions(load(MODEL))
    assert mixed[2:4] == plain[2:]
    assert len({tuple(point) for point in mixed[:2] + plain[:2]}) == 4


def test_overrides_apply_to_groups_and_host_settings_take_precedence(load):
    scenario = load(MODEL + CARS, {"groups.cars.count": 3, "groups.cars.mobility.speed": 5, "hosts.5.range": 20})
    assert scenario.radio_overrides == {4: 300, 5: 20, 6: 300}
    assert scenario.movement().trajectories[6].speed(10) == 5


@pytest.mark.extended_after(1)
@pytest.mark.parametrize("source", [MODEL, TRACE])
def test_the_saved_scenario_repeats_the_run(load, tmp_path, source):
    first = runner.run(load(source + CARS + "hosts.mast.position = [7, 8, 9]"), tmp_path / "first")
    second = runner.run(topologies.load(first / "scenario.toml"), tmp_path / "second")
    records = [{file.name: file.read_bytes() for file in run.rglob("*.jsonl")} for run in (first, second)]
    assert records[0]
    assert records[0] == records[1]
    run = read(first)
    assert moves_by_seed(run)
    assert "1 fixed, 2 cars (random_waypoint) · radio unit_disk, range 150 m (2 with 300 m)" in run_details.headline(
        run
    )


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (MODEL + "hosts.4.position = [1, 2]", "hosts.4: .* from 0 to 3"),
        (MODEL + "hosts.0.tx_power = 0", "hosts.0.tx_power: .* use range"),
        (MODEL + 'radio.model = "log_distance"\nhosts.0 = { range = 5, tx_power = 3 }', "hosts.0.tx_power: .* a range"),
        (MODEL + "hosts.0.location = [48, 11]", "hosts.0.location: .* use position"),
        (MODEL + "groups.a.range = 5", "groups.a: found no members"),
        (MODEL + "groups.a.hosts = [9]", "groups.a.hosts: .* from 0 to 3"),
        (MODEL + "groups.a.hosts = [1]\ngroups.b.hosts = [1]", "groups.b.hosts: .* already in groups.a"),
        (MODEL + "groups.a = { hosts = [1], count = 2 }", "groups.a.count: "),
        (MODEL + "groups.a = { count = 1, rang = 2 }", 'groups.a.rang: .* did you mean "range"'),
        (MODEL + "groups.a = { count = 1, mobility.sped = 2 }", 'groups.a.mobility.sped: .* did you mean "speed"'),
        (MODEL + "groups.a = { count = 1, mobility.speed = [2, 1] }", "groups.a.mobility.speed: "),
        (MODEL + "groups.a = { count = 2, mobility.positions = [[1, 2]] }", "positions: found 1 for 2 hosts"),
        (MODEL + 'groups.a = { count = 1, mobility.model = "none" }', 'groups.a.mobility.model: found "none"'),
        (MODEL + "[[groups]]\ncount = 1", "groups: .* expected a table"),
        (TRACE + "groups.a.count = 1", "the trace has 2"),
        (TRACE + "groups.a = { count = 1, mobility.speed = 1 }", "groups.a.mobility.area: found nothing"),
        ('mobility.trace = "pair.contacts"\nhosts.a.range = 5', "hosts.a.range: .* no positions"),
        ('mobility.trace = "pair.contacts"\nhosts.c.position = [1, 2]', "hosts.c.position: .* no positions"),
    ],
)
def test_errors_name_the_key(load, text, message):
    with pytest.raises(topologies.ScenarioError, match=message):
        load(text)


def test_a_mininet_script_takes_positions_but_not_ranges(load, tmp_path):
    (tmp_path / "mine.py").touch()
    script = {"run.world": "mininet", "mininet.topology": str(tmp_path / "mine.py")}
    assert positions(load(MODEL + "hosts.0.position = [1, 2]", script))[0] == [1, 2]
    with pytest.raises(topologies.ScenarioError, match="groups.cars.range: .* Mininet-WiFi script"):
        load(MODEL + CARS, script)
    assert load(MODEL + CARS, {"run.world": "mininet", "mininet.cli": True}).radio_overrides


@pytest.mark.parametrize(
    ("text", "hint"),
    [
        ("hosts.gateway.pos = [1, 2]", "set position = [x, y] to add a host"),
        ("groups.cars = { count = 2, speed = 10 }", 'did you mean "mobility.speed"?'),
        ('groups.cars = { count = 2, mobility = "random_walk" }', "expected a table, such as { model = "),
        ("groups.cars.mobility.model = random_walk", "text needs quotes"),
    ],
)
def test_common_mistakes_get_a_hint(load, text, hint):
    with pytest.raises(topologies.ScenarioError) as error:
        load(MODEL + text)
    assert hint in str(error.value)


def test_a_groups_movement_follows_the_seed_and_each_member_has_its_own_position(load):
    text = MODEL + CARS + "groups.masts = { hosts = [3, 1], mobility.positions = [[7, 8], [5, 6]] }"
    first, second = (positions(load(text, {"run.seed": seed})) for seed in (1, 2))
    assert (first[1], first[3]) == ([5, 6], [7, 8])
    assert first[4] != second[4]


def test_the_links_of_a_trace_follow_their_hosts_past_a_fixed_one(load, tmp_path):
    events = "0 nem:1 location gps 50,7,3\n0 nem:2 location gps 50,7,3\n0 nem:1 pathloss nem:2,80,90\n"
    (tmp_path / "x.eel").write_text(events)
    scenario = load('mobility.trace = "x.eel"\nhosts.names = ["mast", "a", "b"]\nhosts.mast.position = [7, 8]')
    assert scenario.link_table().rows[["sender", "receiver", "path_loss"]].tolist() == [(1, 2, 80), (2, 1, 90)]


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (MODEL + "groups.a.hosts = [4]", "groups.a.hosts: found host 4"),
        (MODEL + "groups.a = { count = 1, mobility = { speed = 1, maxspeed = 2 } }", "groups.a.mobility.maxspeed: "),
        ('mobility.trace = "gps.csv"\nhosts.m = { location = [48, 11], position = [1, 2] }', "a position as well"),
        (TRACE + "hosts.mast.location = [48, 11]", "the movement has no origin"),
        ('mobility.trace = "pair.contacts"\nradio.model = "log_distance"', "radio.model: .* with a contact trace"),
    ],
)
def test_a_place_that_does_not_fit_the_movement_is_refused(load, text, message):
    with pytest.raises(topologies.ScenarioError, match=message):
        load(text)


@pytest.mark.parametrize(
    ("roam", "expected"), [('"cars"', (4, 5)), ('["cars"]', (4, 5)), ('[1, "cars"]', (1, 4, 5)), ("[2]", (2,))]
)
def test_a_whole_group_can_roam(load, roam, expected):
    assert load(f"{MODEL}{CARS}workload.roam = {roam}").workload.roam == expected


def test_a_roaming_host_takes_precedence_over_a_group_with_its_name(load):
    scenario = load(TRACE + 'groups.ann = { count = 2, mobility.area = [9, 9] }\nworkload.roam = ["ann"]')
    assert scenario.workload.roam == (0,)
