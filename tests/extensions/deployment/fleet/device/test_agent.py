"""The agent's rules for its files, on a device without systemd. The folder agent/ covers the services."""

import hashlib
import json
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest

from roamcast.extensions.deployment.fleet import device, ssh
from tests.extensions.deployment.fleet.device.card import separate_agent
from tests.extensions.deployment.fleet.laptop_time import UNIX_OFFSET, LaptopTime
from tests.extensions.deployment.fleet.scripted import RUN_ID


@pytest.fixture
def agent(tmp_path, monkeypatch):
    return separate_agent(tmp_path, monkeypatch)


def test_the_modules_that_ssh_sends_run_with_the_standard_library_alone():
    requests = [["platform", [], {}], ["read", ["/no/such/file", 0], {}], ["run_id", [{"run": {"id": "7"}}], {}]]
    lines = [ssh.agent_source(), *map(json.dumps, requests)]
    command = [sys.executable, "-I", "-S", "-c", ssh._LOADER, "3", ""]
    output = subprocess.run(command, input="\n".join(lines), capture_output=True, text=True, check=True).stdout
    _, platform, missing, run = (json.loads(line.removeprefix(ssh.PREFIX)) for line in output.splitlines())
    assert platform == {"result": device.agent.platform()}
    assert "No such file" in missing["error"]
    assert run == {"result": "7"}


def test_the_sequence_number_rises_even_if_the_laptops_clock_goes_back(agent):
    assert [agent.advance_sequence(now) for now in (100, 50, 200)] == [100, 101, 200]


def test_commands_over_ssh_and_over_the_mesh_may_raise_the_sequence_number_at_once(agent):
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(agent.raise_sequence, range(1, 41)))
    assert agent.latest_sequence() == 40


def test_the_same_configuration_is_no_change(agent):
    changes = [agent.configure({str(agent.NODE_FILE): data}) for data in ("YQ==", "YQ==", "Yg==")]
    assert changes == [True, False, True]
    assert agent.NODE_FILE.read_text() == "b"


@pytest.mark.parametrize(("lag", "error"), [(0, "busy"), (1, None)])
def test_the_radios_state_counts_only_for_the_current_settings(agent, lag, error):
    agent.configure({str(agent.NODE_FILE): ""})
    modified = agent.NODE_FILE.stat().st_mtime_ns - lag
    agent.RADIO_STATE.parent.mkdir(parents=True)
    agent.RADIO_STATE.write_text(json.dumps({"network": None, "error": "busy", "modified": modified}))
    assert agent.radio_error(agent.state()) == error


def test_a_checksum_covers_only_the_part_that_was_downloaded(agent, tmp_path):
    (tmp_path / "records").write_bytes(b"first second")
    assert agent.checksum(str(tmp_path / "records"), 5) == hashlib.sha256(b"first").hexdigest()


def test_the_start_is_stored_on_the_devices_wall_clock_however_wrong_that_is(agent, monkeypatch):
    monkeypatch.setattr(agent.runs, "time", LaptopTime())
    agent.CURRENT_RUN.mkdir(parents=True)
    times = {"id": RUN_ID, "begins": 1.7e9, "duration": 60.0, "monotonic": 5002.0}
    agent.set_start_time(times, {"contacts": []})
    start = UNIX_OFFSET + 5002
    assert agent.state()["run"].items() >= (times | {"start": start}).items()
    assert json.loads(agent.SCHEDULE.read_text()) == {"start": start, "contacts": []}
    assert (agent.CURRENT_RUN / "run.json").read_bytes() == agent.RUN_FILE.read_bytes()
