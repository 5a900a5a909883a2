"""The fleet file, and the files that it produces for a device."""

import tomllib

import pytest

from roamcast import topologies
from roamcast.extensions.deployment.collect import collect
from roamcast.extensions.deployment.fleet import bundle, config
from roamcast.extensions.deployment.fleet.device import agent
from roamcast.node.host import settings
from roamcast.topologies import ScenarioError
from tests.support.inputs.field_logs import node_records, record, with_records, write
from tests.support.inputs.fleet_file import load, small


def test_a_device_gets_the_preset_and_the_keys_that_override_it(tmp_path):
    load(tmp_path)
    path = tmp_path / "fleet.toml"
    scenario = tmp_path / tomllib.loads(path.read_text())["scenario"]
    scenario.write_text(scenario.read_text() + '\n[node]\npreset = "published"\ndigest = true\n')
    fleet = config.load(path)
    bundle.prepare_keys(fleet, create=True)
    text = bundle.files(fleet, fleet.devices[0])[agent.NODE_FILE].decode()
    file = settings.parse(agent.NODE_FILE, tomllib.loads(text))
    assert (file.config.preset, file.config.digest, file.config.multicast) == ("published", True, False)
    assert "multicast" not in file.given


@pytest.mark.parametrize(
    ("settings", "is_durable"),
    [
        ("", True),
        ("workload.catch_up = false", False),
        ('node.preset = "published"', False),
        ('node.preset = "published"\nworkload.catch_up = true', True),
    ],
)
def test_the_workload_is_durable_by_default_and_each_run_has_its_own_database(tmp_path, settings, is_durable):
    path = load(tmp_path).path
    (tmp_path / "walk.toml").write_text(f"run.duration = 60\n{settings}\n")
    fleet = config.load(path)
    bundle.prepare_keys(fleet, create=True)
    files = bundle.files(fleet, fleet.devices[0])
    assert tomllib.loads(files[agent.SCENARIO].decode())["workload"]["catch_up"] == is_durable
    assert tomllib.loads(files[agent.NODE_FILE].decode())["state"].startswith(f"{agent.CURRENT_RUN}/")


def test_a_device_gets_the_node_settings_of_its_host(tmp_path):
    fleet = load(tmp_path, "[run]", "hosts.3.node.selfish = true\n[run]")
    bundle.prepare_keys(fleet, create=True)
    tables = [tomllib.loads(bundle.setup(fleet, device).settings.decode())["node"] for device in fleet.devices[2:4]]
    assert [table.get("selfish") for table in tables] == [None, True]


def test_a_device_overrides_shared_keys_and_encrypts_by_default(tmp_path):
    fleet = load(tmp_path, "id = 3,", 'id = 3, user = "ann", gpsd = "phone", radio.addresses = ["10.0.0.3/24"],')
    assert bundle.prepare_keys(fleet, create=True)
    assert not bundle.prepare_keys(fleet, create=True)
    text = bundle.files(fleet, fleet.devices[3])[agent.NODE_FILE].decode()
    file = settings.parse(agent.NODE_FILE, tomllib.loads(text))
    assert (file.keys["node"], file.keys["gpsd"], file.config.encryption, file.config.secret) == (3, "phone", True, "")
    assert (file.network.name, file.network.addresses) == ("walk", ("10.0.0.3/24",))
    assert [device.ssh_options for device in fleet.devices[2:4]] == [("-l", "pi"), ("-l", "ann")]


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("user =", "usr =", 'did you mean "user"'),
        ("id = 3,", "", r"devices\[3\].id"),
        ("user =", 'mqtt = ["#/a"]\nuser =', "mqtt: found '#/a'"),
        ("channel = 1", "", "radio.channel: not found"),
        ("user =", "disk = 0\nuser =", "disk: found 0"),
        ("[run]", "hosts.count = 7\n[run]", "roam-7.local: found the id 7"),
        ("user =", "desk = true\nuser =", "walk.toml: mobility"),
        ("'kind =", "'kind ~~", "walk.toml: workload.subscribe"),
        ('"walk.toml"', '"none.toml"', "none.toml: no such file"),
    ],
)
def test_errors(tmp_path, old, new, message):
    with pytest.raises(ScenarioError, match=message):
        load(tmp_path, old, new)


def test_a_fleet_file_in_place_of_a_scenario(tmp_path):
    with pytest.raises(ScenarioError, match="a fleet file; use `roamcast fleet`"):
        topologies.load(load(tmp_path).path)


def test_a_repeated_host_is_left_out(tmp_path):
    fleet = load(tmp_path, "roam-7", "roam-6")
    assert len(fleet.devices) == 6
    assert len(fleet.conflicts) == 1
    assert "the same host" in fleet.conflicts[0]


def test_flooding_keeps_its_beacons(tmp_path):
    assert load(tmp_path, "[run]", 'node = {strategy = "flood", tree = "none"}\n[run]').scenario.node.force_beacons


def test_the_tutorials_replay_broadcasts_like_a_pi(tmp_path):
    zero, one = (with_records(node_records(n, 1 - n), record(1, n, "contact_up", peer=1 - n)) for n in range(2))
    collect([write(tmp_path / "logs", n0=zero, n1=one)], tmp_path / "walk", scenario=load(tmp_path).scenario)
    radio = tomllib.loads((tmp_path / "walk/scenario.toml").read_text())["radio"]
    assert (radio["standard"], radio["base_rate"]) == ("802.11g", 1e6)


@pytest.mark.parametrize(
    ("scenario", "catch_up", "force_beacons"),
    [
        ('[node]\nstrategy = "flood"', True, True),
        ('[node]\nstrategy = "flood"\nforce_beacons = false\n[workload]\ncatch_up = false', False, False),
        ('[node]\npreset = "published"', False, True),
    ],
)
def test_a_fleet_catches_up_and_sends_beacons_unless_its_scenario_says_otherwise(
    tmp_path, scenario, catch_up, force_beacons
):
    loaded = small(tmp_path, "encryption = false", scenario).scenario
    assert (loaded.workload.catch_up, loaded.node.force_beacons) == (catch_up, force_beacons)
    assert (loaded.node.encryption, len(loaded.names)) == (False, 3)


def test_only_the_scenario_makes_a_device_a_roaming_client_and_that_has_one_interface(tmp_path):
    roaming = "[workload]\nroam = [2]"
    broker, client = small(tmp_path, scenario=roaming).devices
    assert (broker.node_file, client.node_file) == ({"interface": "wlan0"}, {"interface": "wlan0", "roam": True})
    assert (broker.roams, client.roams) == (False, True)
    advice = r"roam: found a key .*; list the ids .* in the scenario instead, as in workload.roam = \[2\]"
    with pytest.raises(ScenarioError, match=advice):
        small(tmp_path, "roam = true")
    with pytest.raises(ScenarioError, match=advice):
        load(tmp_path, "id = 7,", "id = 7, roam = true,")
    with pytest.raises(ScenarioError, match="a roaming client is no gateway"):
        small(tmp_path, 'interface = ["wlan0", "eth0"]', roaming)


def test_a_device_has_its_own_login_and_topics_and_files_lie_beside_the_fleet_file(tmp_path):
    (tmp_path / "walk.toml").write_text("[run]\nduration = 20\n[hosts]\ncount = 4")
    (tmp_path / "park.toml").write_text(
        'scenario = "walk.toml"\nuser = "pi"\nssh_port = 22\nssh_config = "ssh"\nmqtt = ["a/#"]\nwheelhouse = "w"\n'
        "management = false\ndevices = [\n"
        '{ id = 0, host = "ann@one", mqtt = [], address = "10.0.0.1" },\n'
        '{ id = 1, host = "two" }, { id = 2, host = "two", ssh_port = 2222, mqtt = ["b"] },\n'
        '{ id = 3, host = "three" }, { id = 3, host = "spare" }]'
    )
    fleet = config.load(tmp_path / "park.toml")
    file = "-F", str(tmp_path / "ssh")
    assert [(one.id, one.ssh_options, one.mqtt, one.node_file, one.radio) for one in fleet.devices] == [
        (0, ("-p", "22", *file), (), {"address": "10.0.0.1"}, None),
        (1, ("-l", "pi", "-p", "22", *file), ("a/#",), {"interface": "wlan0"}, None),
        (2, ("-l", "pi", "-p", "2222", *file), ("b",), {"interface": "wlan0"}, None),
    ]
    assert ["three (id 3) and spare (id 3) have the same id" in line for line in fleet.conflicts] == [True]
    assert (fleet.keys, fleet.wheelhouse, fleet.management) == (tmp_path / "park.keys", tmp_path / "w", False)
