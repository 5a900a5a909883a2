"""What a run makes of the changes to an interface, given the kernel's notifications about it."""

import pytest

from roamcast.emulation import addresses
from roamcast.emulation.linux import netlink
from roamcast.emulation.linux.link_monitor import Change, Link
from roamcast.emulation.realtime import interfaces
from roamcast.emulation.realtime.plan import Interface
from tests.support.plans import chain_plan


class Monitor:
    """Stands in for the netlink socket of a host, whose descriptor is the host's id."""

    index = 2

    def __init__(self, host, name):
        self.link = Link(name, True, addresses.mac(host))
        self.ip_addresses = {one(host).packed for one in (addresses.ipv4, addresses.ipv6, addresses.link_local)}
        self.sent = []
        self.send = self.sent.append

    def read(self):
        return [Change("link")]


class Watched(interfaces.Interfaces):
    """The interfaces of two hosts. Host 1 changes its own."""

    def __init__(self, plan):
        self.time = 0.0
        self.is_scheduled_up = True
        self.actions = []
        super().__init__(plan, self._on_notice, lambda: self.time, lambda host: self.is_scheduled_up)
        _, self.monitor = self.begin({0: 0, 1: 1})

    def _on_notice(self, host, action, record=None, **fields):
        self.actions.append(action)

    def change(self, at, **link):
        self.time = at
        self.monitor.link = self.monitor.link._replace(**link)
        self.handle_changes(1)


@pytest.fixture
def watched(tmp_path, monkeypatch):
    monkeypatch.setattr(interfaces, "LinkMonitor", Monitor)
    plan = chain_plan(tmp_path)
    plan.poll.close()
    return Watched(plan)


def test_each_outage_has_its_own_times_and_gets_the_addresses_back(watched):
    for at, up in ((1, False), (2, True), (5, False), (7, True), (9, False)):
        watched.change(at, up=up)
    assert watched.actions == ["unplug", "plug"] * 2 + ["unplug"]
    spans = [note.partition("down from ")[2].partition(";")[0] for note in watched.notes()]
    assert spans == ["1.00 to 2.00 s", "5.00 to 7.00 s", "9.0 s to the end"]
    assert (len(watched.monitor.sent), watched.disturbed(0), watched.disturbed(1)) == (4, False, True)
    assert watched.disturbances() == []


def test_an_interface_that_went_down_while_its_host_was_off_is_unplugged_at_the_restart(watched):
    watched.is_scheduled_up = False
    watched.change(1, up=False)
    assert watched.actions == []
    watched.started(1)
    assert watched.actions == ["unplug"]


@pytest.mark.parametrize(("mac", "is_valid"), [(addresses.mac(0), False), (bytes.fromhex("02aabbccddee"), True)])
def test_a_new_ethernet_address_spoils_a_run_only_if_another_host_has_it(watched, mac, is_valid):
    watched.change(1, mac=mac)
    assert (watched.actions, watched.disturbances() == []) == (["station"], is_valid)


@pytest.mark.parametrize(
    ("address", "seconds", "notes", "disturbances"),
    [(addresses.ipv4, 2, 0, 1), (addresses.ipv4, 0.05, 0, 0), (addresses.ipv6, 2, 1, 0)],
)
def test_only_a_lasting_loss_of_the_nodes_address_spoils_a_run(watched, address, seconds, notes, disturbances):
    watched.monitor.ip_addresses.remove(address(1).packed)
    watched.change(1)
    watched.monitor.ip_addresses.add(address(1).packed)
    watched.change(1 + seconds)
    assert (len(watched.notes()), len(watched.disturbances())) == (notes, disturbances)


def test_a_rename_and_a_removal_reach_the_medium_and_the_notes(watched):
    notices = []
    watched._notify = lambda *notice, **fields: notices.append((*notice, fields))
    watched.change(1, name="eth7")
    watched.change(2, up=False)
    watched.time, watched.monitor.link = 4, None
    watched.handle_changes(1)
    assert notices == [
        (1, "name", {"name": "eth7"}),
        (1, "unplug", "host_interface", {"state": "down", "address": "02:00:00:00:00:01"}),
        (1, "unplug", "host_interface", {"state": "gone", "address": None}),
    ]
    assert [note.removeprefix("host 1's wlan0 ").partition(":")[0] for note in watched.notes()] == [
        "was renamed eth7 at 1.0 s",
        "was down from 2.00 s on",
        "was removed at 4.0 s",
    ]


def test_the_permanent_neighbors_of_the_others_follow_a_new_ethernet_address(watched):
    mac = bytes.fromhex("02aabbccddee")
    watched._plan.neighbors = b"permanent"
    watched.change(1, mac=mac)
    assert watched._monitors[0].sent == [netlink.permanent_neighbor(1, mac, 2)]
    assert netlink.permanent_neighbor(0, addresses.mac(0), 2) in watched.monitor.sent


def test_a_flapping_interface_has_only_its_first_changes_noted(watched):
    for second in range(16):
        watched.change(second, up=bool(second % 2))
    assert watched.notes()[interfaces.MAX_NOTES :] == ["host 1's wlan0: and 3 more such changes"]


def test_a_station_that_roams_has_its_access_points_recorded_and_its_outages_not_noted(watched):
    joined = []
    actions = set()

    def notify(host, action, record, **fields):
        actions.add(action)
        if record == "host_association":
            joined.append(fields["access_point"])

    watched._notify = notify
    assert not watched.none_associated()
    watched._plan.interfaces[1] = Interface("sta1-wlan0", "", "", access_points={"aa": "ap1"})
    assert watched.none_associated()
    for second, bssid in enumerate(("aa", "aa", None, "bb", None)):
        watched.monitor.bssid = lambda bssid=bssid: bssid
        watched.change(second, up=bssid is not None)
    assert (joined, watched.notes(), watched.none_associated()) == (["ap1", None, "bb", None], [], False)
    assert actions == {"roam", "plug", "nothing"}  # its radio stays on the air
