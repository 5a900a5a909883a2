"""The agent's rules for its files, on a device without systemd. test_operations.py covers the services."""

import hashlib
import importlib.util
import json
from concurrent.futures import ThreadPoolExecutor

import pytest


@pytest.fixture
def agent(tmp_path, monkeypatch):
    """A separate copy of the module, whose files lie below a temporary folder."""
    spec = importlib.util.find_spec("roamcast.field.fleet.device.agent")
    monkeypatch.setenv("ROAMCAST_DEVICE_ROOT", str(tmp_path))
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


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
