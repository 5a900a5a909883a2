"""Lending a device to an emulated run, and getting it back unchanged."""

import fcntl
import json
from types import SimpleNamespace

import pytest

from tests.extensions.deployment.fleet.scripted import RUN_ID

RADIO = "/usr/local/bin/roamcast radio"


@pytest.fixture(autouse=True)
def ssh_by_cable(card, monkeypatch):
    monkeypatch.setattr("sys.argv", ["agent", "3", "192.0.2.1 50000 192.0.2.3 22"])
    card.outputs["ip route get 192.0.2.1"] = "192.0.2.1 dev eth0 src 192.0.2.3"
    card.agent.leasing.shutil = SimpleNamespace(which=str, rmtree=card.agent.leasing.shutil.rmtree)


def test_a_lease_deletes_only_the_previous_emulated_run_and_its_end_stops_the_node(card):
    agent = card.agent
    for _ in range(2):
        for run in ("emulated", RUN_ID):
            (agent.RUNS / run).mkdir(parents=True, exist_ok=True)
        card.enable("roamcast.service", agent.RADIO_UNIT)
        agent.lease("emulated")
        assert (agent.leasing.is_leased(), agent.is_enabled()) == (True, False)
        assert card.commands()[-1] == "systemctl disable --now roamcast-radio.service"
        assert [path.name for path in agent.RUNS.iterdir()] == [RUN_ID]
        card.enable("roamcast.service")
        agent.RUN_FILE.write_text("{}")
        agent.end_lease()
        assert (agent.leasing.is_leased(), agent.is_enabled(), agent.RUN_FILE.exists()) == (False, False, False)


@pytest.mark.parametrize(
    ("run", "progress", "is_enabled", "is_refused"),
    [
        (RUN_ID, 59, True, True),
        (RUN_ID, None, True, True),
        (RUN_ID, 60, True, False),
        (RUN_ID, 59, False, False),
        ("emulated", 59, True, False),
    ],
)
def test_a_fleets_run_that_is_under_way_keeps_its_device(card, run, progress, is_enabled, is_refused):
    agent = card.agent
    agent.RUN_FILE.write_text(json.dumps({"id": run, "duration": 60}))
    agent.CURRENT_RUN.mkdir(parents=True)
    (agent.CURRENT_RUN / "progress.json").write_text(json.dumps({"time": progress}))
    card.enable(*["roamcast.service"] * is_enabled)
    if is_refused:
        with pytest.raises(agent.system.AgentError, match=f"in the run {run}"):
            agent.lease("emulated")
    else:
        agent.lease("emulated")
    agent.end_lease()
    assert (agent.is_enabled(), agent.RUN_FILE.exists()) == (is_refused, is_refused)


def test_a_second_run_waits_until_a_dead_one_would_have_let_go(card):
    with card.agent.layout.LEASE_FILE.open("w") as other:
        fcntl.flock(other, fcntl.LOCK_SH)
        with pytest.raises(card.agent.system.AgentError, match="another emulated run"):
            card.agent.lease("emulated")
    assert card.time.now - 5000 == pytest.approx(30, abs=0.3)


def test_the_cell_takes_a_radio_without_ssh_and_gives_it_back(card):
    card.outputs["ip route get 192.0.2.1"] = "192.0.2.1 dev wlan0 src 192.0.2.3"
    card.outputs["iw dev wlan1 link"] = "Joined IBSS 02:00:00:00:00:09 (on wlan1)"
    card.outputs["iw dev"] = "phy#1\n\tInterface wlan1\nphy#0\n\tInterface wlan0\n"
    assert card.agent.join_cell("cell", 6, "02:00:00:00:00:01") == "02:00:00:00:00:09"
    assert card.commands() == [f"{RADIO} up wlan1 --ibss cell --channel 6 --bssid 02:00:00:00:00:01 --take"]
    card.agent.end_lease()
    assert card.commands() == [f"{RADIO} down wlan1 --give-back"]


@pytest.mark.parametrize(
    ("radios", "message"),
    [("", "has no radio"), ("Interface eth0", "ssh runs over eth0"), ("Interface wlan0", "has left the ad hoc")],
)
def test_a_device_that_cannot_join_the_cell_says_why(card, radios, message):
    card.outputs["iw dev"] = radios
    with pytest.raises(card.agent.system.AgentError, match=message):
        card.agent.join_cell("cell", 1, "02:00:00:00:00:01")


@pytest.mark.parametrize(("interface", "is_taken"), [("eth1", True), ("eth0", False)])
def test_an_address_lasts_for_the_lease_and_network_manager_leaves_it_alone(card, interface, is_taken):
    card.outputs["nmcli -g"] = "70 (connecting (getting IP configuration))"
    card.outputs["ip -o"] = "2: eth0    inet 10.1.2.3/8 brd 10.255.255.255\n3: eth2    inet 10.0.0.9/30"
    card.agent.add_address(interface, "10.0.0.2/29", "10.255.255.255")
    taken = ["nmcli device set eth1 managed no", "ip link set eth1 up"] * is_taken
    assert card.commands() == [*taken, f"ip address add 10.0.0.2/29 broadcast 10.255.255.255 dev {interface}"]
    card.agent.end_lease()
    returned = ["nmcli device set eth1 managed yes"] * is_taken
    assert card.commands() == [f"ip address delete 10.0.0.2/29 dev {interface}", *returned]


def test_the_users_own_address_stays_but_the_same_on_another_interface_collides(card):
    card.outputs["ip -o"] = "1: lo    inet 127.0.0.1/8\n2: eth1    inet 10.0.0.2/24 brd 10.0.0.255"
    card.agent.add_address("eth1", "10.0.0.2/29", "10.255.255.255")
    with pytest.raises(card.agent.system.AgentError, match="10.0.0.2/24 on eth1 collides"):
        card.agent.add_address("eth2", "10.0.0.2/29", "10.255.255.255")
    card.agent.end_lease()
    assert card.commands() == []
