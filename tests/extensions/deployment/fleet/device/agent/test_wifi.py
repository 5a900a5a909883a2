"""The checks that keep a device's radio from locking the user out, and the start of its service."""

import json
from pathlib import Path
from types import SimpleNamespace

import pytest


@pytest.fixture
def radio(card, monkeypatch):
    """The device has the radio wlan0, over which ssh runs."""
    (card.root / "sys/class/net/wlan0/phy80211").mkdir(parents=True)
    (card.root / "sys/class/net/eth0").mkdir()
    card.agent.wifi.Path = lambda path: card.root / Path(path).relative_to("/")
    card.agent.wifi.shutil = SimpleNamespace(which=str)
    monkeypatch.setattr("sys.argv", ["agent", "3", "192.0.2.1 50000 192.0.2.3 22"])
    card.outputs["ip route get 192.0.2.1"] = "192.0.2.1 dev wlan0 src 192.0.2.3"


def test_a_radio_that_carries_ssh_needs_network_manager_to_return(card, radio):
    card.outputs["nmcli"] = "30 (disconnected)\n"
    with pytest.raises(card.agent.system.AgentError, match="ssh runs over wlan0"):
        card.agent.check_radio("wlan0")
    card.outputs["nmcli"] = "100 (connected)\n"
    card.agent.check_radio("wlan0")
    card.set_systemd(False)
    with pytest.raises(card.agent.system.AgentError, match="ssh runs over wlan0"):
        card.agent.check_radio("wlan0")
    assert card.commands() == []


def test_a_free_radio_is_unblocked_and_a_cable_is_no_radio(card, radio):
    card.outputs["ip route get 192.0.2.1"] = "192.0.2.1 dev wlan01 src 192.0.2.3"
    card.agent.check_radio("wlan0")
    assert card.commands() == ["rfkill unblock wifi"]
    with pytest.raises(card.agent.system.AgentError, match="eth0 is not a radio; set `interface` to wlan0$"):
        card.agent.check_radio("eth0")


def test_a_link_local_login_names_its_interface(card, monkeypatch):
    monkeypatch.setattr("sys.argv", ["agent", "3", "fe80::1%usb0 50000 fe80::3%usb0 22"])
    assert [card.agent.wifi.carries_ssh(name) for name in ("usb0", "wlan0")] == [True, False]


def test_the_radios_service_is_started_once_and_must_find_a_network(card):
    agent = card.agent
    agent.start_radio()
    assert card.commands() == []
    agent.NODE_FILE.write_text("id = 3\n[radio]\nchannel = 6\n")
    with pytest.raises(agent.system.AgentError, match="in no network"):
        agent.start_radio()
    assert (card.commands(), card.time.now - 5000) == (["systemctl enable --now roamcast-radio.service"], 150.5)
    agent.RADIO_STATE.parent.mkdir()
    state = {"modified": agent.NODE_FILE.stat().st_mtime_ns, "error": "busy"}
    agent.RADIO_STATE.write_text(json.dumps(state | {"network": None}))
    with pytest.raises(agent.system.AgentError, match="^busy$"):
        agent.start_radio()
    agent.RADIO_STATE.write_text(json.dumps(state | {"network": "home"}))
    agent.start_radio()
    assert card.commands() == []
