"""How a daemon puts its parts together, in this process and on the loopback interface."""

import json
import signal
from types import SimpleNamespace

import pytest
import trio

from roamcast.node.config import NodeConfig
from roamcast.node.core.roaming.node import TOKEN_BYTES
from roamcast.node.host import daemon
from roamcast.node.host.contacts import ContactRecorder
from roamcast.node.host.keys import keyfile, roster
from roamcast.node.host.schedule import ContactSchedule, ScheduleFilter
from roamcast.node.host.settings import Settings
from tests.node.support.host.field_hosts import PATIENCE, own_port
from tests.node.support.radio_world import RadioWorld


def run_briefly(folder, token=None, **options):
    """Run a daemon until its tasks have begun. Return its node."""

    async def stop(node, env):
        while not any(env.totals.interfaces):
            await trio.sleep(0)
        for _ in range(10):
            await trio.sleep(0)
        found.append(node)
        signal.raise_signal(signal.SIGTERM)

    async def main():
        with trio.fail_after(PATIENCE):
            async with trio.open_nursery() as nursery:
                launch = daemon.Launch(9, token, lambda *parts: nursery.start_soon(stop, *parts))
                await daemon._main(settings, launch)

    found = []
    paths = {name: folder / name for name in ("control", "records", "state")}
    settings = Settings(3, "lo", broadcast="127.255.255.255", port=own_port(), **paths, **options)
    trio.run(main)
    return found[0]


@pytest.fixture
def folder(tmp_path_factory, quick_disk):
    return tmp_path_factory.mktemp("daemon")  # short enough for a socket


def test_a_daemon_records_what_the_collection_needs_and_leaves_only_its_files(folder, capsys):
    (folder / "schedule").write_text(ContactSchedule(4, 60.0, {}).to_json(1.8e9))
    options = {"position": (5, 25), "schedule": folder / "schedule", "journal": folder / "journal", "disk": 6}
    broker = run_briefly(folder, config=NodeConfig(leader_interval=9.0), **options)
    records = {one["kind"]: one for one in map(json.loads, (folder / "records").read_text().splitlines())}
    assert (records["node_started"]["epoch"], records["node_stopped"]["epoch"]) == (9, 9)
    assert (records["position"]["x"], records["position"]["y"]) == (5, 25)
    assert {"key": "leader_interval", "value": "9"} in records["settings"]["shared"]
    assert (records["interface"]["name"], records["schedule_loaded"]["scenario_host"]) == ("lo", 4)
    assert {"clock", "machine_clock"} <= records.keys()
    assert broker._journal._budget == 3_000_000  # it shares the disk with the records
    broker._journal.close()
    assert not [path for path in folder.iterdir() if path.name == "control" or path.suffix == ".lock"]
    said = capsys.readouterr().err
    assert ("node 3, epoch 9, on lo (127.0.0.1" in said, "no group key" in said) == (True, True)


@pytest.mark.parametrize("token", [None, bytes(TOKEN_BYTES)], ids=["broker", "device"])
def test_a_broker_and_a_roaming_client_both_get_the_group_key(folder, capsys, token):
    _, keys = keyfile.add(folder / "keys")
    node = run_briefly(folder, token, keys=keys)
    assert (isinstance(node, daemon.RoamingNode), node.endpoint.keys) == (token is not None, keys)
    assert "no group key" not in capsys.readouterr().err


def test_a_roaming_node_keeps_its_token_takes_its_position_and_ends_the_contact_with_a_silent_broker(folder):
    first, second = (run_briefly(folder, roam=True, position=(5, 25)) for _ in range(2))
    assert first._token == second._token == (folder / "state.key").read_bytes()
    assert second.clients.locator.point == (5, 25)
    env = second.env
    assert (env.transport.is_client, env.on_broker_lost.__func__) == (True, ContactRecorder.end)
    lost = []
    env.on_broker_lost = lost.append
    for broker, reason in enumerate(("unanswered", "better_broker", "silent")):
        env.record("device_detached", broker=broker, reason=reason)
    assert lost == [0, 2]


@pytest.mark.parametrize(
    ("has_records", "config", "is_recorded"),
    [
        (True, {"force_beacons": True}, True),
        (True, {"force_beacons": False, "secret": "emulated"}, True),
        (True, {"force_beacons": False}, False),
        (False, {"force_beacons": True}, False),
    ],
)
def test_contacts_are_recorded_if_there_are_beacons_and_only_within_the_schedule(
    tmp_path, has_records, config, is_recorded
):
    world = RadioWorld(1, **config)
    world.envs[0].transport = None
    records = tmp_path / "records" if has_records else None
    settings = Settings(0, config=world.config, records=records, schedule=tmp_path / "schedule")
    receiver, _ = daemon._services(settings, world.envs[0], world.brokers[0])
    assert isinstance(receiver, ScheduleFilter)
    assert isinstance(receiver._receiver, ContactRecorder) == is_recorded


def test_a_reload_takes_new_keys_and_keeps_the_old_ones_if_a_file_is_damaged(tmp_path, capsys):
    world = RadioWorld(1, secret="emulated", signatures=True)
    broker = world.brokers[0]
    env = SimpleNamespace(tick=lambda: None)
    signings = []
    broker.change_signing = signings.append
    keys_path, key, names = (tmp_path / name for name in ("keys", "key", "roster"))
    keyfile.add(keys_path)
    _, keys = keyfile.add(keys_path)
    roster.enroll(0, key, names)
    signing = roster.read(0, key, names)
    for _ in range(2):
        daemon._rekey(keys_path, env, broker)
        daemon._change_signing(key, names, env, broker)
        assert (broker.endpoint.keys, signings) == (keys, [signing])
        for path in (keys_path, names):
            path.write_text("damaged")
    said = capsys.readouterr().err
    assert "accepting the keys 0, 1, and sending with key 0" in said
    assert said.count("keeps its current") == 2
