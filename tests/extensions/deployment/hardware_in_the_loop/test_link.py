"""Finding a device's end of its link. A table says which probes arrive, because sending them needs root."""

from contextlib import ExitStack
from types import SimpleNamespace

import pytest

from roamcast.extensions.deployment.fleet import FleetError
from roamcast.extensions.deployment.hardware_in_the_loop import link
from tests.extensions.deployment.fleet.scripted import ScriptedConnection

REMOTE = link.DeviceInterface("eth0", bytes.fromhex("b827eb000003"))
DEVICES_BSSID = "02:00:00:00:00:09"


class Bench:
    """`arrivals` says of each probe whether the device receives it."""

    def __init__(self, monkeypatch):
        self.arrivals = []
        self.probes = []
        self.radio_steps = []
        self.cell = None
        self.connection = ScriptedConnection(SimpleNamespace(id=3, host="pi"), join_cell=DEVICES_BSSID)
        monkeypatch.setattr(link, "_probe", self._probe)
        monkeypatch.setattr(link.port, "is_radio", lambda name: name == "wlan0")
        monkeypatch.setattr(link, "socket", SimpleNamespace(if_nametoindex=len))
        monkeypatch.setattr(link.nl80211, "cell", lambda index: self.cell)
        monkeypatch.setattr(link.wifi_control, "up", lambda radio, network, rate: self.radio_steps.append(network))
        monkeypatch.setattr(link.wifi_control, "down", lambda radio, dry_run: self.radio_steps.append((radio, dry_run)))

    def _probe(self, connection, interfaces, destination, timeout):
        self.probes.append((*interfaces, destination, timeout))
        return REMOTE if self.arrivals.pop(0) else None

    def connect(self, interface, *arrivals):
        self.arrivals = list(arrivals)
        with ExitStack() as undo:
            return link.connect(self.connection, interface, undo, print)


@pytest.fixture
def bench(monkeypatch):
    return Bench(monkeypatch)


@pytest.mark.parametrize("interface", ["lo", "wlan0"])
def test_a_link_that_carries_broadcasts_and_unicasts_is_left_as_it_is(bench, interface):
    assert bench.connect(interface, True, True) == REMOTE
    assert bench.probes == [(interface, link.BROADCAST, 3.0), (interface, REMOTE.mac, 3.0)]
    assert bench.radio_steps == bench.connection.calls == []


@pytest.mark.parametrize(
    ("interface", "arrivals", "message"),
    [
        ("absent0", [False], "absent0 is down"),
        ("lo", [False], "receives nothing from lo"),
        ("lo", [True, False], "its eth0 receives only broadcasts from lo"),
        ("wlan0", [False, False], "put the two next to each other$"),
    ],
)
def test_each_broken_link_has_its_remedy(bench, interface, arrivals, message):
    with pytest.raises(FleetError, match=message):
        bench.connect(interface, *arrivals)


def test_the_local_radio_follows_the_device_into_its_cell_and_leaves_it_afterwards(bench):
    assert bench.connect("wlan0", False, True, True) == REMOTE
    [(name, channel, bssid)] = bench.connection.arguments_of("join_cell")
    assert (name, channel, bssid[:3], len(bssid)) == ("roamcast-3", 1, "02:", 17)
    assert bench.radio_steps == [link.Network("ibss", name, 1, bssid=DEVICES_BSSID), ("wlan0", False)]
    assert [probe[-1] for probe in bench.probes] == [3.0, 40.0, 3.0]


@pytest.mark.parametrize(("frequency", "channel", "bssid"), [(2437, 6, DEVICES_BSSID), (5180, 36, "02:00:00:00:00:01")])
def test_the_device_joins_a_cell_that_the_user_has_made(bench, frequency, channel, bssid):
    bench.cell = SimpleNamespace(ssid="mine", frequency=frequency, bssid=bssid)
    with pytest.raises(FleetError, match="does not hear wlan0") as caught:
        bench.connect("wlan0", False, False)
    assert (bench.connection.arguments_of("join_cell"), bench.radio_steps) == ([("mine", channel, bssid)], [])
    assert ("let the device create the cell" in str(caught.value)) == (bssid != DEVICES_BSSID)


def test_only_the_devices_end_of_the_link_must_be_deaf_to_other_links(bench):
    link.require_own_link(bench.connection, REMOTE, [])
    bench.arrivals = [False, True, True]
    link.require_own_link(bench.connection, REMOTE, ["eth1", "eth2"])
    link.require_own_link(bench.connection, REMOTE._replace(name="usb0"), ["eth1"])
    with pytest.raises(FleetError, match="shares a link"):
        link.require_own_link(bench.connection, REMOTE, ["eth1"])
    assert bench.probes[0] == ("eth1", "eth2", link.BROADCAST, 0.6)
