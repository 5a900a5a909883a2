"""A signed command can change a device's [node] and its workload, and nothing else."""

import cbor2
import pytest

from roamcast.extensions.deployment.fleet import FleetError, bundle, config, mesh
from roamcast.extensions.deployment.fleet.device import agent, start_command
from roamcast.extensions.deployment.fleet.management import command
from tests.support import pages
from tests.support.machines import testbed


def load(folder, old="", new=""):
    for name, text in pages.files(testbed.TUTORIAL):
        (folder / name).write_text(text.replace("duration = 1800", "duration = 60").replace(old, new))
    fleet = config.load(folder / "fleet.toml")
    bundle.prepare_keys(fleet, create=True)
    return fleet, fleet.devices[1]


def check(setup, deployed) -> str:
    node_file = bundle.files(*deployed)[agent.NODE_FILE].decode()
    return start_command.check(setup, bundle.manager(*deployed)["deployment"], node_file)


def test_new_settings_give_the_same_file_as_over_ssh(tmp_path):
    deployed = load(tmp_path)
    second = load(tmp_path, "[run]", 'node.strategy = "mpl"\n[run]')
    assert check(bundle.setup(*second), deployed).encode() == bundle.files(*second)[agent.NODE_FILE]


def test_the_size_of_a_command_is_checked_without_a_device(tmp_path, monkeypatch):
    fleet, device = load(tmp_path)
    mesh.check_size(fleet, [device])
    monkeypatch.setattr(command, "MAX_BYTES", 200)
    with pytest.raises(FleetError, match="too large for the mesh"):
        mesh.check_size(fleet, [device])


@pytest.mark.parametrize(("old", "new"), [("channel = 1", "channel = 6"), ("[run]", "node.signatures = true\n[run]")])
def test_other_changes_need_ssh(tmp_path, old, new):
    with pytest.raises(FleetError, match="only SSH changes those"):
        check(bundle.setup(*load(tmp_path, old, new)), load(tmp_path))


@pytest.mark.parametrize(
    "change",
    [
        {"settings": b'journal = "/etc/passwd"\n[node]'},
        {"settings": b'[node]\nstrategy = "os:system"'},
        {"settings": b"\xff"},
        {"workload": cbor2.dumps([0.0, "__init__", {}])},
        {"workload": cbor2.dumps([0.0, "publish", {"payload": 1}])[:-1]},
        {"schedule": b"[1]"},
    ],
)
def test_malformed_files_are_refused(tmp_path, change):
    deployed = load(tmp_path)
    with pytest.raises(FleetError, match="malformed"):
        check(bundle.setup(*deployed)._replace(**change), deployed)
