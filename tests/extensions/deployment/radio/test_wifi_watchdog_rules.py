"""The watchdog's decisions in virtual time, for a radio that the test plays. Times are in seconds."""

from types import SimpleNamespace

import pytest

from roamcast.extensions.deployment.radio import wifi_watchdog
from roamcast.node.host.network.interface import InterfaceState
from roamcast.node.host.network.nl80211 import Bss
from tests.node.support.host.iw_output import MANET

LOW, HIGH = (Bss(f"02:00:00:00:00:0{digit}", MANET.name, 2412, True, True) for digit in "ab")


class Radio:
    """Stays in the cell HIGH whatever it is asked to join, and receives no packet."""

    def __init__(self, monkeypatch):
        self.time = 5000.0
        self.state = InterfaceState(3, True, "10.0.0.1", "")
        self.cell = HIGH
        self.heard = [HIGH]
        self.commands = []  # the BSSID of each join, or "leave"
        control = SimpleNamespace(
            up=lambda name, network, rate, take: self.commands.append(network.bssid),
            leave_cell=lambda name: self.commands.append("leave"),
            scan=lambda name, frequency: self.heard,
        )
        for name, value in {
            "time": SimpleNamespace(monotonic=lambda: self.time, sleep=self.wait),
            "interface_state": lambda name, family: self.state,
            "is_managed": lambda name: False,
            "nl80211": SimpleNamespace(cell=lambda number: self.cell),
            "wifi_control": control,
        }.items():
            monkeypatch.setattr(wifi_watchdog, name, value)
        self.watchdog = wifi_watchdog.Watchdog("nosuch0", MANET, 1e6)

    def wait(self, seconds):
        self.time += seconds


@pytest.fixture
def radio(monkeypatch):
    return Radio(monkeypatch)


@pytest.mark.parametrize(
    "fault",
    [
        {"state": None},
        {"state": InterfaceState(3, False, "10.0.0.1", "")},
        {"state": InterfaceState(3, True, None, "")},
        {"cell": None},
        {"cell": HIGH._replace(ssid="other")},
    ],
)
def test_a_radio_that_has_left_asks_for_its_last_cell_once(radio, fault):
    assert radio.watchdog.check() is None
    vars(radio).update(fault)
    assert radio.watchdog.check() == "nosuch0 is not in manet"
    for _ in range(2):
        radio.watchdog.join()
    assert radio.commands == [HIGH.bssid, MANET.bssid]


@pytest.mark.parametrize(("scans_work", "expects_traffic"), [(True, True), (False, True), (False, False)])
def test_a_silent_radio_is_reset_only_if_its_scans_fail_too(radio, scans_work, expects_traffic):
    radio.heard = [HIGH] * scans_work
    for _ in range(2):
        radio.wait(119)
        assert radio.watchdog.check(expects_traffic) is None
        radio.wait(2)
        hangs = expects_traffic and not scans_work
        assert radio.watchdog.check(expects_traffic) == ("nosuch0 has received nothing for 121 s" if hangs else None)
        radio.watchdog.join()


def test_a_radio_that_keeps_returning_waits_for_its_cell_to_empty_ever_more_rarely(radio):
    radio.heard = [LOW, HIGH]
    for _ in range(16):
        radio.wait(41)
        assert radio.watchdog.check(expects_traffic=False).endswith(f"hears the cell {LOW.bssid}")
        radio.watchdog.join()
    assert radio.commands == [*3 * [LOW.bssid], "leave", *12 * [LOW.bssid], "leave", LOW.bssid]


def test_only_a_radio_without_packets_leaves_the_lowest_cell(radio):
    radio.cell = LOW
    radio.heard = [LOW, HIGH]
    radio.watchdog._received_packets = lambda: packets
    found = []
    for packets in (3, 5, 5):  # noqa: B007
        radio.wait(41)
        found.append((radio.watchdog.check() is not None, radio.watchdog.has_traffic))
    assert found == [(False, True), (False, True), (True, False)]


def test_a_move_is_verified_at_once_and_joins_as_the_first_join_did(radio, monkeypatch):
    joins = []
    monkeypatch.setattr(wifi_watchdog.wifi_control, "up", lambda *arguments, take: joins.append((*arguments, take)))
    watchdog = wifi_watchdog.Watchdog("nosuch0", MANET, 2e6, take=True)
    radio.heard = [LOW, HIGH]
    assert watchdog.check(expects_traffic=False) is None
    radio.wait(41)
    while watchdog.check(expects_traffic=False):
        watchdog.join()
    assert [(network.bssid, rate, take) for _, network, rate, take in joins] == [(LOW.bssid, 2e6, True)] * 4
