"""When a radio is at home, and when in the cell. These cases take too long for test_wifi_tutorial.py's real radios."""

import json
from types import SimpleNamespace

import pytest

from roamcast.extensions.deployment.fleet.device import agent, player, radio
from roamcast.node.host.network.interface import InterfaceState
from roamcast.node.host.network.nl80211 import Bss
from roamcast.node.host.network.wifi_setup import Network, WirelessError

SETUP = radio.Setup("wlan0", Network("ibss", "walk", 1), 1e6)


class Device:
    """Stands in for the clock, the radio and NetworkManager."""

    now = 0.0
    joins = 0
    profiles = ("home",)
    home_in_range = has_traffic = can_join = True
    is_hidden = is_taken = False

    def boot(self):
        self.is_taken = False
        radio.TAKEN_FILE.unlink(missing_ok=True)
        self.service = radio.RadioService(SETUP)

    def start(self, duration, join_delay=0):
        (agent.ENABLED / "roamcast.service").touch()
        run = {"id": str(self.now), "duration": duration, "start": 0, "monotonic": self.now, "boot": agent.boot_id()}
        agent.RUN_FILE.write_text(json.dumps(run | {"join_delay": join_delay}))

    def visits(self, seconds):
        """Run the service, and return the networks that the radio was in, in order."""
        networks = []
        end = self.now + seconds
        while self.now < end:
            self.service.step()
            self.sleep(radio.CHECK_INTERVAL)
            if networks[-1:] != [self.service.network]:
                networks.append(self.service.network)
        return list(filter(None, networks))

    def time(self):
        return self.now

    def monotonic(self):
        return self.now

    def sleep(self, seconds):
        self.now += seconds

    def take(self, interface):
        self.is_taken = True

    def give_back(self, interface):
        self.is_taken = False

    def home_networks(self):
        return set(self.profiles)

    def is_connecting(self, interface=None):
        return bool(self.profiles) and self.home_in_range and not self.is_taken

    def scan(self, interface):
        return [Bss("", "home" if self.home_in_range and not self.is_hidden else "", 2437, False, False)]

    def join(self):
        self.joins += 1
        if not self.can_join:
            raise WirelessError("busy")

    def check(self, expects_traffic):
        return None

    def down(self, interface, dry_run):
        pass


@pytest.fixture
def device(tmp_path, monkeypatch):
    device = Device()
    for module, names in ((agent, "RUN_FILE RADIO_STATE CURRENT_RUN"), (radio, "CONTACT_FILE TAKEN_FILE")):
        for name in names.split():
            monkeypatch.setattr(module, name, tmp_path / name)
    monkeypatch.setattr(agent, "ENABLED", tmp_path)
    for module in (radio, player):  # not globally, or the sleeping threads of a Spark session would advance the clock
        monkeypatch.setattr(module, "time", device)
    monkeypatch.setattr(radio, "network_manager", device)
    monkeypatch.setattr(radio, "wifi_control", device)
    monkeypatch.setattr(radio, "Watchdog", lambda *_: device)
    monkeypatch.setattr(radio.RadioService, "_is_at_home", device.is_connecting)
    device.boot()
    return device


def test_a_stopped_device_lingers_before_it_returns(device):
    assert device.visits(100) == ["home"]
    device.start(1800)
    assert device.visits(200) == ["cell"]
    (agent.ENABLED / "roamcast.service").unlink()
    assert device.visits(50) == ["cell"]
    assert device.visits(20) == ["cell", "home"]


def test_a_device_stays_at_home_for_its_join_delay(device):
    device.visits(10)
    device.start(1800, join_delay=15)
    assert device.visits(14) == ["home"]
    assert device.visits(4) == ["home", "cell"]


def test_a_short_loss_of_the_home_network_is_waited_out(device):
    device.visits(100)
    device.home_in_range = False
    assert device.visits(40) == []
    assert device.visits(10) == ["cell"]


@pytest.mark.parametrize(("channel", "joins"), [(1, 1), (6, 2)])
def test_a_restarted_service_joins_again_only_with_other_settings(device, channel, joins):
    device.start(1800)
    device.visits(10)
    device.service = radio.RadioService(SETUP._replace(network=Network("ibss", "walk", channel)))
    assert device.visits(10) == ["cell"]
    assert device.joins == joins


def test_after_the_first_contact_a_device_may_be_alone(device):
    device.start(1800)
    device.visits(10)
    device.has_traffic = False
    assert device.visits(700) == ["cell"]
    assert device.service.error is None


def test_a_radio_that_cannot_join_returns_home_until_the_next_start(device):
    device.can_join = False
    device.start(1800)
    assert device.visits(30) == ["home"]
    assert device.joins == 3
    device.can_join = True
    assert device.visits(100) == ["home"]
    device.start(1800)
    assert device.visits(10) == ["cell"]


def test_away_from_home_it_waits_in_the_cell(device):
    device.home_in_range = False
    assert device.visits(400) == ["cell"]
    device.home_in_range = True
    assert device.visits(70) == ["cell", "home"]


def test_a_hidden_home_network_is_found(device):
    device.is_hidden = True
    device.start(10)
    assert device.visits(700) == ["cell", "home"]


def test_a_roaming_client_may_begin_out_of_range(device):
    device.service = radio.RadioService(SETUP._replace(roams=True))
    device.has_traffic = False
    device.start(1800)
    assert device.visits(1700) == ["cell"]
    assert device.visits(200) == ["cell", "home"]


def test_a_device_that_never_hears_another_returns(device):
    device.has_traffic = False
    device.start(86400)
    assert device.visits(300) == ["cell", "home"]
    assert "no other device was heard" in device.service.error


def test_a_walker_who_changes_the_battery_alone_stays_in_the_cell(device):
    device.start(1800)
    device.visits(10)
    device.has_traffic = False
    device.boot()
    assert device.visits(300) == ["cell"]


@pytest.mark.parametrize(("home_in_range", "networks"), [(True, ["cell", "home"]), (False, ["cell"])])
def test_a_device_whose_battery_died_in_a_long_run_returns_if_it_is_alone_at_home(device, home_in_range, networks):
    device.start(86400)
    device.visits(10)
    device.has_traffic = False
    device.home_in_range = home_in_range
    device.boot()
    assert device.visits(700) == networks


@pytest.mark.parametrize("profiles", [(), ("home",)])
def test_in_the_field_a_failing_radio_keeps_trying(device, profiles):
    device.profiles = profiles
    device.home_in_range = device.can_join = False
    device.start(1800)
    assert device.visits(200) == []
    assert "busy" in device.service.error
    device.can_join = True
    assert device.visits(200) == ["cell"]
    assert device.service.error is None


def test_the_watchdog_expects_traffic_only_during_a_run_and_its_problem_makes_the_radio_join_again(device):
    def check(expects_traffic):
        expectations.append(expects_traffic)
        return "it has left" if len(expectations) == 1 else None

    expectations = []
    device.check = check
    device.start(5)
    assert device.visits(9) == ["cell"]
    assert (expectations, device.joins) == ([True, True, False, False], 2)


def test_a_radio_is_at_home_if_it_is_up_with_an_address_and_in_no_cell(monkeypatch):
    def is_at_home(state, cell=None):
        monkeypatch.setattr(radio, "interface_state", lambda name, family: state)
        monkeypatch.setattr(radio.nl80211, "cell", lambda number: cell)
        return radio.RadioService._is_at_home(SimpleNamespace(setup=SETUP))

    up = InterfaceState(3, True, "192.0.2.3", "")
    states = up, None, up._replace(up=False), up._replace(address=None)
    assert [*map(is_at_home, states), is_at_home(up, "walk")] == [True, False, False, False, False]
