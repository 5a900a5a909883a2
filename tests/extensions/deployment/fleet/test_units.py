"""systemd's own rating of the units that a device gets. test_operations.py runs them."""

import argparse
import shlex
import subprocess

import pytest

from roamcast.extensions.deployment.commands import mqtt
from roamcast.extensions.deployment.fleet import bundle, config
from roamcast.extensions.deployment.fleet.device import agent
from tests.support import pages
from tests.support.machines import testbed


@pytest.fixture(scope="module")
def units(tmp_path_factory) -> dict[str, str]:
    folder = tmp_path_factory.mktemp("fleet")
    for name, text in pages.files(testbed.TUTORIAL):
        (folder / name).write_text(text.replace("1800", "60").replace("devices =", 'mqtt = ["-t/#", "#"]\ndevices ='))
    fleet = config.load(folder / "fleet.toml")
    bundle.prepare_keys(fleet, create=True)
    files = bundle.files(fleet, fleet.devices[0])
    texts = {path.name: data.decode() for path, data in files.items() if path.parent == agent.UNITS}
    return texts | bundle.manager(fleet, fleet.devices[0])["units"]


@pytest.mark.expensive
@pytest.mark.needs("systemd-analyze")
def test_every_service_with_input_from_the_radio_has_an_exposure_of_at_most_three(units, tmp_path):
    exposed = sorted(units.keys() - {agent.EXECUTOR_UNIT})
    assert len(exposed) == 5
    for name in exposed:
        (tmp_path / name).write_text(units[name])
        words = ["systemd-analyze", "security", "--offline=true", "--threshold=30", tmp_path / name]
        result = subprocess.run(words, capture_output=True, text=True)
        assert result.returncode == 0, result.stdout + result.stderr
        print(result.stdout.splitlines()[-1])


def test_the_services_of_root_cannot_receive_datagrams(units):
    of_root = {name for name, text in units.items() if "User=roamcast" not in text.splitlines()}
    assert of_root == {agent.EXECUTOR_UNIT, agent.RADIO_UNIT}
    assert "RestrictAddressFamilies=AF_UNIX" in units[agent.EXECUTOR_UNIT].splitlines()
    assert "IPAddressDeny=any" in units[agent.RADIO_UNIT].splitlines()


def test_a_topic_with_a_hyphen_is_no_option_of_the_bridge(units):
    [line] = [line for line in units["roamcast-mqtt.service"].splitlines() if line.startswith("ExecStart=")]
    parser = argparse.ArgumentParser()
    mqtt.add_arguments(parser)
    assert parser.parse_args(shlex.split(line)[2:]).topics == ["-t/#", "#"]
