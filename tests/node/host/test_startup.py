"""A daemon's settings, from its file and its flags."""

from dataclasses import asdict
from pathlib import Path

import pytest

from roamcast.node.host.keys import keyfile
from roamcast.node.host.settings import SettingsError
from roamcast.node.host.startup import load_settings


@pytest.fixture
def load(tmp_path, monkeypatch):
    def load(text, mode=0o600, folder=tmp_path, **overrides):
        folder.mkdir(exist_ok=True)
        (folder / "node.toml").write_text(text)
        (folder / "node.toml").chmod(mode)
        return load_settings(folder / "node.toml", overrides)

    monkeypatch.chdir(tmp_path)
    return load


def test_a_flag_replaces_its_own_key_and_an_address_replaces_all_interfaces(load):
    _, keys = keyfile.add(Path("group.keys"))
    text = 'id = 3\ninterface = ["wlan0", "eth0", "eth1"]\nport = 7000\nkeys = "group.keys"\n[node]\nhello_interval = 3'
    stored = load(text)
    assert (stored.node, stored.interface, stored.more_interfaces) == (3, "wlan0", ("eth0", "eth1"))
    assert (stored.port, stored.key_file, stored.keys) == (7000, Path("group.keys"), keys)
    assert stored.config.hello_interval == 3
    changes = {"node": 4, "address": "10.0.0.4", "interface": None, "more_interfaces": ()}
    assert asdict(load(text, node=4, address="10.0.0.4")) == asdict(stored) | changes
    moved = load('id = 3\naddress = "10.0.0.3"', interface="eth0")
    assert (moved.interface, moved.address) == ("eth0", None)


@pytest.mark.parametrize(
    ("text", "overrides", "message"),
    [
        ('interface = "lo"\nfamily = "ipv6"', {"broadcast": "10.0.0.255"}, "no value with family ipv6"),
        ('address = "10.0.0.3"', {"family": "ipv6"}, "address: found '10.0.0.3'"),
        ('interface = ["a", "b"]', {"broadcast": "10.0.0.255"}, "no value with several interfaces"),
        ('interface = ["a", "b"]', {"roam": True}, "a roaming client is no gateway"),
        ('interface = "a"\njournal = "/j"', {"roam": True}, "only brokers write one"),
        ('interface = "a"\nroam = true\n[node]\nadvertisements = "on"', {}, "brokers serve no roaming clients"),
        ('interface = ["a", "a"]', {}, "different ones"),
        ('interface = "lo"\nrecords = "a"', {"state": Path("a")}, "a different path from records"),
        ('interface = "lo"\ndisk = 5', {}, "records or journal as well"),
        ('interface = "lo"\nstate = "$HOME/a"', {}, "a literal path"),
        ('interface = "lo"\n[run]', {}, "which mark a scenario"),
        ('interface = "lo"\n[node]\nsecret = "emulated"', {}, "which everybody knows"),
    ],
)
def test_settings_that_conflict_are_refused_wherever_they_come_from(load, text, overrides, message):
    with pytest.raises(SettingsError, match=message):
        load(f"id = 3\n{text}", **overrides)


def test_a_relative_path_gets_a_warning_only_in_a_file_of_another_folder(load, tmp_path, capsys):
    text = f'id = 3\ninterface = "lo"\nrecords = "a"\njournal = "b"\nstate = "{tmp_path}/c"'
    load(text)
    assert capsys.readouterr().err == ""
    load(text, folder=tmp_path / "etc", journal=Path("d"))
    [line] = capsys.readouterr().err.splitlines()
    assert line.endswith(f"records: relative to the current folder, not to this file, so {tmp_path}/a")


@pytest.mark.parametrize(("mode", "is_open"), [(0o600, False), (0o640, True), (0o604, True)])
def test_a_secret_that_other_users_can_read_gets_a_warning(load, capsys, mode, is_open):
    load('id = 3\ninterface = "lo"\n[node]\nsecret = "only for these tests"', mode)
    assert ("chmod 600" in capsys.readouterr().err) == is_open


@pytest.mark.parametrize(("node", "root", "is_warned"), [(3, "", True), (0, "", False), (3, "root = 0", False)])
def test_a_colored_tree_needs_a_root_unless_this_node_is_the_default_one(load, capsys, node, root, is_warned):
    load(f'id = {node}\ninterface = "lo"\n[node]\nstrategy = "colored"\ntree = "colored"\ndiameter = 3\n{root}')
    assert ("node.root: not set" in capsys.readouterr().err) == is_warned
