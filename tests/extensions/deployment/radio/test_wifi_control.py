"""The order in which a radio is taken, set up and given back. The system's programs answer from a table."""

import subprocess
from dataclasses import replace
from types import SimpleNamespace

import pytest

from roamcast.extensions.deployment.radio import network_manager, wifi_control
from roamcast.node.host.network.wifi_setup import WirelessError
from tests.extensions.deployment.fleet.laptop_time import LaptopTime
from tests.node.support.host.iw_output import HWSIM, MANET, PHY, REG

TAKE = [
    "nmcli radio wifi on",
    "rfkill unblock wifi",
    "nmcli device set wlan0 managed no",
    "systemctl is-enabled wpa_supplicant",
    "systemctl mask --runtime --now wpa_supplicant",
]
GIVE_BACK = [
    "systemctl unmask --runtime wpa_supplicant",
    "systemctl start --no-block wpa_supplicant",
    "nmcli device set wlan0 managed yes autoconnect yes",
]


class System:
    """A host whose NetworkManager holds wlan0 until it is told to let go. The commands in `failing` fail."""

    def __init__(self):
        self.time = LaptopTime()
        self.commands = []
        self.radios = ["wlan0"]
        self.failing = set()
        self.outputs = {
            "iw dev": HWSIM,
            "iw phy phy0 info": PHY,
            "iw reg get": REG,
            "iw dev wlan0 link": "Joined IBSS 02:00:00:00:00:01",
        }

    def run(self, command, text=False, **options):
        line = " ".join(command)
        self.commands.append(line)
        output = self.outputs.get(line, "")
        return subprocess.CompletedProcess(command, line in self.failing, output if text else output.encode(), "")

    def managers(self):
        return "wlan0:unmanaged" if TAKE[2] in self.commands else "wlan0:connected", [], []


@pytest.fixture
def system(monkeypatch):
    system = System()
    for module in (wifi_control, network_manager):
        monkeypatch.setattr(module, "subprocess", SimpleNamespace(**vars(subprocess) | {"run": system.run}))
    monkeypatch.setattr(wifi_control, "os", SimpleNamespace(geteuid=lambda: 0, environ={}))
    monkeypatch.setattr(wifi_control, "shutil", SimpleNamespace(which=str))
    monkeypatch.setattr(wifi_control, "time", system.time)
    monkeypatch.setattr(wifi_control, "_find_managers", system.managers)
    monkeypatch.setattr(network_manager, "checks", SimpleNamespace(radios=lambda: system.radios))
    return system


def test_a_radio_is_taken_after_its_country_is_set_and_joins_at_the_given_rate(system):
    system.failing = {"iw dev wlan0 set power_save off"}
    wifi_control.up("wlan0", replace(MANET, channel=11, country="DE"), 2e6, take=True)
    steps = ["iw reg set DE", "iw reg get", *TAKE, "iw dev wlan0 ibss join manet 2462 fixed-freq mcast-rate 2"]
    assert [line for line in system.commands if line in steps] == steps


def test_a_radio_stays_with_network_manager_unless_it_is_taken_for_a_usable_channel(system):
    with pytest.raises(WirelessError, match="NetworkManager manages wlan0"):
        wifi_control.up("wlan0", MANET, 1e6)
    with pytest.raises(WirelessError, match="channel 14 is forbidden"):
        wifi_control.up("wlan0", replace(MANET, channel=14), 1e6, take=True)
    wifi_control.up("wlan0", MANET, 1e6, take=True, dry_run=True)
    wifi_control.down("wlan0", give_back=True, dry_run=True)
    assert set(system.commands) == {"iw dev", "iw phy phy0 info", "iw reg get"}


def test_a_join_fails_after_its_wait(system):
    system.outputs["iw dev wlan0 link"] = "Not connected."
    with pytest.raises(WirelessError, match="has not joined manet on channel 1 in 7 s"):
        wifi_control.up("wlan0", MANET, 1e6, wait=7, take=True)
    assert system.time.now - 5000 == pytest.approx(7, abs=0.3)


def test_a_radio_is_given_back_only_on_request_but_then_even_after_a_failure(system):
    wifi_control.down("wlan0", dry_run=False)
    assert system.commands[-1] == "iw dev wlan0 set type managed"
    system.failing = {"ip link set dev wlan0 down"}
    with pytest.raises(WirelessError, match="`ip link set dev wlan0 down` failed"):
        wifi_control.down("wlan0", give_back=True, dry_run=False)
    assert system.commands[-4:] == [*system.failing, *GIVE_BACK]


def test_wpa_supplicant_stays_for_another_radio(system):
    system.radios = ["wlan0", "wlan1"]
    network_manager.take("wlan0")
    assert system.commands == TAKE[:3]


def test_a_scan_of_one_frequency_only_listens_and_a_failed_one_finds_nothing(system, monkeypatch):
    monkeypatch.setattr(wifi_control.nl80211, "scan_results", lambda index: ["heard"])
    system.failing = {"iw dev lo scan flush"}
    assert (wifi_control.scan("lo", 2437), wifi_control.scan("lo")) == (["heard"], [])
    assert system.commands == ["iw dev lo scan freq 2437 flush passive", "iw dev lo scan flush"]


def test_home_networks_are_the_idle_wireless_profiles_that_connect_by_themselves(system):
    profiles = "a:802-11-wireless:yes:no", "b:802-11-wireless:no:no", "c:802-11-wireless:yes:yes", "d:ethernet:yes:no"
    system.outputs["nmcli -g UUID,TYPE,AUTOCONNECT,ACTIVE connection"] = "\n".join(profiles)
    for uuid in "abcd":
        system.outputs[f"nmcli --escape no -g 802-11-wireless.ssid connection show {uuid}"] = f"home: {uuid} \n"
    assert network_manager.home_networks() == {"home: a "}
    system.outputs["nmcli -g GENERAL.CONNECTION device show wlan0"] = "home\n"
    system.outputs["nmcli -g GENERAL.CONNECTION device show wlan1"] = "\n"
    assert [network_manager.is_connecting(name) for name in ("wlan0", "wlan1")] == [True, False]
