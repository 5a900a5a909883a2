"""The files and commands that each kind of device gets."""

import json
import tomllib
from dataclasses import replace

import pytest

from roamcast.extensions.deployment.fleet import FleetError, bundle, units
from roamcast.extensions.deployment.fleet.device import agent
from roamcast.node.core.link.auth import signing
from roamcast.node.host.keys import keyfile, roster
from roamcast.node.host.schedule import ContactSchedule
from tests.support.inputs.fleet_file import small

SCENARIO = "[node]\nsignatures = true\n[hosts.2.node]\nhello_interval = 3\n"
PYTHON = "/opt/roamcast/current/bin/python"


@pytest.fixture(scope="module")
def fleet(tmp_path_factory):
    fleet = small(
        tmp_path_factory.mktemp("fleet"), 'port = 7000\nmqtt = ["a/#"]\n[radio]\nibss = "w"\nchannel = 6', SCENARIO
    )
    assert [bundle.prepare_keys(fleet, create=True) for _ in range(2)] == [True, False]
    return fleet


def files_by_name(fleet, root=""):
    return {path.name: data for path, data in bundle.files(fleet, fleet.devices[1], root).items()}


def test_a_device_gets_its_own_key_and_settings_and_never_the_key_for_commands(fleet):
    files = files_by_name(fleet)
    assert files["signing.key"] == fleet.keys.with_suffix(".2.keys").read_bytes()
    assert files["group.keys"] == fleet.keys.read_bytes()
    assert not any(bundle.command_key(fleet).hex().encode() in data for data in files.values())
    assert fleet.keys.with_suffix(".command.keys").stat().st_mode & 0o777 == 0o600
    node_file = tomllib.loads(files["node.toml"].decode())
    assert (node_file["id"], node_file["port"], node_file["radio"]) == (2, 7000, {"ibss": "w", "channel": 6})
    assert (node_file["node"]["hello_interval"], "secret" in node_file["node"]) == (3, False)
    assert list(node_file)[-1] == "node"
    assert tomllib.loads(bundle.setup(fleet, fleet.devices[1]).settings.decode()) == {"node": node_file["node"]}
    assert "hello_interval" not in bundle.setup(fleet, fleet.devices[0]).settings.decode()


def test_without_systemd_every_path_is_below_the_root_and_there_are_no_units(fleet):
    files = files_by_name(fleet, "/r")
    assert not [name for name in files if name.endswith((".service", ".conf"))]
    paths = {key: value for key, value in tomllib.loads(files["node.toml"].decode()).items() if "/" in str(value)}
    assert paths == {
        "control": "/r/run/roamcast/control.sock",
        "records": "/r/var/lib/roamcast/current/2.jsonl",
        "state": "/r/var/lib/roamcast/current/node.json",
        "keys": "/r/etc/roamcast/group.keys",
        "signing_key": "/r/etc/roamcast/signing.key",
        "roster": "/r/etc/roamcast/roster",
    }
    assert bundle.commands(fleet.devices[0], "/r") == {
        "roamcast.service": ["/r/usr/local/bin/roamcast", "node", "--config", "/r/etc/roamcast/node.toml"],
        "roamcast-workload.service": [f"/r{PYTHON}", "-P", "-m", "roamcast.extensions.deployment.fleet.device.player"],
        "roamcast-mqtt.service": ["/r/usr/local/bin/roamcast", "mqtt", "--", "a/#"],
    }


def test_the_node_waits_for_the_radio_and_stops_before_its_clients(fleet):
    files = files_by_name(fleet)
    assert str(agent.RADIO_STATE).encode() in files["roamcast.service"]
    assert str(agent.RADIO_STATE) not in units.node(has_radio=False)
    assert b"Storage=persistent" in files["roamcast.conf"]
    assert b"roamcast.extensions.deployment.fleet.device.radio" in files["roamcast-radio.service"]
    for name in ("roamcast-workload.service", "roamcast-mqtt.service"):
        assert {b"Before=roamcast.service", b"Restart=always"} <= set(files[name].splitlines())


def test_in_an_emulated_run_one_service_has_the_node_and_stays_down_after_a_failure(fleet):
    files = files_by_name(replace(fleet, in_the_loop=True))
    assert files.keys().isdisjoint({"roamcast-workload.service", "roamcast-mqtt.service", "roamcast.conf"})
    unit = files["roamcast.service"]
    assert (b"device.host_service" in unit, b"KillMode=mixed" in unit, b"Restart=" in unit) == (True, True, False)


def test_a_word_of_a_command_stays_one_word_for_systemd():
    assert 'ExecStart="run" "a b" "50%%" "$$SYS/#"' in units.client(["run", "a b", "50%", "$SYS/#"]).splitlines()


def test_the_manager_shares_the_nodes_network_and_knows_only_the_public_key(fleet):
    config = bundle.manager(fleet, fleet.devices[1])
    assert (config["id"], config["network"]["port"], config["network"].keys()) == (2, 7000, {"interface", "port"})
    assert config["public_key"] == signing.public_key(bundle.command_key(fleet)).hex()
    assert bundle.command_key(fleet).hex() not in json.dumps(config)
    for unit, module in ((agent.MANAGER_UNIT, "management_daemon"), (agent.EXECUTOR_UNIT, "executor")):
        assert config["commands"][unit] == [
            PYTHON,
            "-P",
            "-u",
            "-m",
            f"roamcast.extensions.deployment.fleet.device.{module}",
        ]
        assert f'device.{module}"' in config["units"][unit]


def test_only_a_deployment_creates_keys(fleet, tmp_path):
    elsewhere = replace(fleet, keys=tmp_path / "fleet.keys")
    with pytest.raises(FleetError, match="fleet deploy"):
        bundle.prepare_keys(elsewhere, create=False)
    with pytest.raises(FleetError, match="command.keys is missing"):
        bundle.command_key(elsewhere)
    assert not list(tmp_path.iterdir())


def test_a_device_in_an_emulated_run_has_the_keys_of_its_emulated_host(fleet, tmp_path):
    bundle.write_emulated_keys(replace(fleet, keys=tmp_path / "run.keys"))
    assert keyfile.read(tmp_path / "run.keys")
    assert roster.read_private_key(tmp_path / "run.2.keys") == signing.emulated_key(2)
    public = [f"{host} {signing.public_key(signing.emulated_key(host)).hex()}" for host in range(3)]
    assert (tmp_path / "run.roster").read_text().splitlines()[1:] == public


def test_a_device_of_a_desk_replay_gets_its_own_schedule(fleet):
    desk = replace(fleet, schedules={node: ContactSchedule(node, 20.0, {3 - node: [node]}) for node in (1, 2)})
    expected = {"scenario_host": 2, "duration": 20, "changes": {"1": [2]}}
    assert json.loads(bundle.setup(desk, desk.devices[1]).schedule) == expected
    assert tomllib.loads(files_by_name(desk, "/r")["node.toml"].decode())["schedule"] == "/r/etc/roamcast/schedule.json"


def test_the_manager_of_a_large_fleet_polls_less_often_and_starts_the_services_below_its_root(fleet):
    config = bundle.manager(replace(fleet, devices=fleet.devices * 10), fleet.devices[1], "/r")
    assert (config["poll_interval"], config["services"]) == (10, bundle.commands(fleet.devices[1], "/r"))
    assert "RuntimeDirectory=roamcast-manager" in config["units"][agent.MANAGER_UNIT].splitlines()
    assert "RuntimeDirectory=roamcast-executor" in config["units"][agent.EXECUTOR_UNIT].splitlines()
