"""The field tutorial with [radio], under systemd and NetworkManager. wifi_tutorial.py runs it in one boot of the guest.

That script fails if a radio does not join, rejoin, merge or return in time. The devices' logs are next to its results.
"""

import json
import os
import re
import sys
from pathlib import Path

import pytest

from tests.extensions.deployment.fleet import wifi_tutorial
from tests.support import guest, pages
from tests.support.command import here
from tests.support.machines import device_system, testbed

pytestmark = [pytest.mark.wifi, pytest.mark.needs(*testbed.PROGRAMS, "iw", "hostapd")]


@pytest.fixture(scope="module")
def folder(tmp_path_factory) -> Path:
    folder = tmp_path_factory.mktemp("wifi")
    (folder / "system").symlink_to(device_system.make())
    for name, text in pages.files(testbed.TUTORIAL):
        (folder / name).write_text(text)
    result = here("fleet", "wheels", "fleet.toml", "--arch", os.uname().machine, cwd=folder)
    assert result.returncode == 0, result.stderr
    command = sys.executable, "-m", wifi_tutorial.__name__
    result = guest.roamcast(folder, "guest", "run", "--", *command, timeout=2 * guest.TIMEOUT)
    assert result.returncode == 0, result.stdout + result.stderr
    return folder


@pytest.fixture
def observed(folder) -> dict:
    return json.loads((folder / "observed.json").read_text())


def records(folder: Path, node: int, kind: str) -> list[dict]:
    lines = (folder / f"walk/nodes/{node}.jsonl").read_text().splitlines()
    return [record for record in map(json.loads, lines) if record["kind"] == kind]


@pytest.mark.parametrize("verb", ["deploy", "start", "status", "stop", "collect"])
def test_each_command_succeeds_on_all_devices(observed, verb):
    assert observed[verb]["code"] == 0, observed[verb]
    assert all(f"roam-{number}.local" in observed[verb]["out"] for number in range(3))


def test_devices_without_a_cable_leave_the_access_point_only_for_the_run(observed):
    assert observed["at home after deploy"]
    assert observed["start"]["out"].count("leaves your Wi-Fi") == 2
    assert observed["stop"]["out"].count("stopped, over the mesh") == 2
    assert "3 nodes" in observed["collect"]["out"]


def test_a_device_that_cannot_join_returns_and_joins_the_run_later(observed):
    assert observed["status after giving up"]["code"] == 1
    assert "(id 2): its radio could not join walk" in observed["status after giving up"]["err"]
    assert "(id 2): joined" in observed["second attempt"]["out"]


@pytest.mark.parametrize(
    ("name", "error"),
    [("status with a dead radio", "its radio (is dead|.* is blocked)"), ("status when isolated", "it is isolated")],
)
def test_status_fails_for_a_node_that_is_cut_off(observed, name, error):
    assert observed[name]["code"] == 1
    assert re.search(rf"\(id 0\): {error}", observed[name]["err"])


def test_events_flow_again_after_all_faults(observed, folder):
    assert len(set(observed["split"])) == 2
    merged = max(record["t"] for record in records(folder, 0, "contact_up"))
    for node in range(3):
        events = [record["event"] for record in records(folder, node, "delivered") if record["t"] > merged]
        assert {event.partition(".")[0] for event in events} == {"0", "1", "2"}


def test_the_records_hold_the_cell_and_each_neighbors_signal(observed, folder):
    states = records(folder, 0, "wifi_state")
    assert {state["cell"] for state in states} >= set(observed["split"])
    assert {row["peer"] for state in states for row in state["signals"] if -100 < row["signal"] < 0} == {1, 2}


def test_stopping_the_service_gives_the_radio_back(observed):
    assert "wlan0:wifi:disconnected" in observed["released"]
