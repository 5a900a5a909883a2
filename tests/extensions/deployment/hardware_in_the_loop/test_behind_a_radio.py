"""A device behind an 802.11 radio is a full host. behind_a_radio.py makes the runs in one boot of the guest."""

import json
import os
import statistics
import sys
from pathlib import Path

import pytest

from tests.extensions.deployment.hardware_in_the_loop import behind_a_radio
from tests.support import guest, roaming_device, runs
from tests.support.command import here
from tests.support.machines import device_system, loop_bed, testbed

pytestmark = [pytest.mark.wifi, pytest.mark.needs(*testbed.PROGRAMS, "iw", "hostapd")]


@pytest.fixture(scope="module")
def folder(tmp_path_factory) -> Path:
    folder = tmp_path_factory.mktemp("radio")
    (folder / "system").symlink_to(device_system.make())
    result = here("fleet", "wheels", "--arch", os.uname().machine, cwd=folder)
    assert result.returncode == 0, result.stderr
    command = sys.executable, "-m", behind_a_radio.__name__
    result = guest.roamcast(folder, "guest", "run", "--", *command, timeout=2 * guest.TIMEOUT)
    assert result.returncode == 0, result.stdout + result.stderr
    return folder


@pytest.fixture
def observed(folder) -> dict:
    return json.loads((folder / "observed.json").read_text())


@pytest.mark.parametrize("name", ["plain", "keyed", "hwsim", "mininet", "pi"])
def test_unicasts_carry_all_events_in_both_directions(folder, observed, name):
    if name == "mininet":
        guest.require_mininet()
    assert observed[name]["code"] == 0, observed[name]["errors"]
    latencies = loop_bed.latencies(folder / name)
    assert [len(values) for values in latencies.values()] == [18] * 6
    assert all(0 < statistics.median(values) < 0.01 for values in latencies.values())  # in virtual time
    sent = [row["type"] for record in runs.of_kind(folder / name, "traffic") for row in record["sent"]]
    assert "ADDRESSED" not in sent


@pytest.mark.parametrize("name", ["walk-netns", "walk-hwsim"])
def test_a_roaming_clients_handoffs_and_its_crash_are_disruptions(folder, observed, name):
    assert observed[name]["code"] == 0, observed[name]["errors"]
    roaming_device.check(folder / name)


def test_the_report_has_the_devices_events(folder):
    assert here("analyse", "keyed", cwd=folder).returncode == 0
    numbers = json.loads((folder / "keyed/summary.json").read_text())["numbers"]
    assert numbers["delivered"] == numbers["expected"] == 6 * 18


def test_both_radios_are_given_back(observed):
    for run in observed.values():
        assert run["leftovers"] == ""
        assert "wlan0:wifi:disconnected" in run["device"]
        assert "type managed" in run["laptop"]


def test_a_device_whose_only_radio_carries_ssh_is_refused(observed):
    assert observed["without a cable"]["code"] == 2
    assert "ssh runs over wlan0" in observed["without a cable"]["errors"]
