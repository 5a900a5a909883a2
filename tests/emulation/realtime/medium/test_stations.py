"""The table of MAC addresses: planned, changed by hosts, and learned from real devices."""

from roamcast.emulation.addresses import NOBODY, mac
from roamcast.emulation.realtime.medium.stations import Stations

OTHER = bytes.fromhex("0a0000000001")
THIRD = bytes.fromhex("0a0000000002")


def frame(to: bytes) -> bytes:
    return to + bytes(20)


def test_the_planned_address_holds_until_a_host_changes_it():
    stations = Stations(3, {})
    assert [stations.owner(frame(mac(host))) for host in range(4)] == [0, 1, 2, NOBODY]
    assert stations.owner(frame(b"\xff" * 6)) is None
    assert stations.owner(frame(OTHER)) == NOBODY
    stations.set_mac(1, OTHER)
    assert stations.owner(frame(OTHER)) == 1
    assert stations.mac(1) == OTHER
    assert stations.mac(2) == mac(2)
    assert stations.owner(frame(mac(1))) == NOBODY
    assert stations.owner(frame(mac(2))) == 2
    stations.set_mac(2, OTHER)  # which is host 1's
    assert stations.owner(frame(OTHER)) == 1
    stations.set_mac(1, mac(1))
    assert stations.owner(frame(mac(1))) == 1
    assert stations.owner(frame(OTHER)) == NOBODY


def test_a_port_learns_the_most_recent_source_address():
    stations = Stations(3, {2: "eth7"})
    assert stations.owner(frame(OTHER)) == NOBODY
    assert stations.disturbances() == ["no frame came from host 2's device behind eth7"]
    stations.heard(2, OTHER, 1.0, is_unicast=True)
    assert stations.owner(frame(OTHER)) == 2
    stations.heard(2, b"\xff" * 6, 1.5, is_unicast=False)  # not a unicast address
    stations.heard(2, THIRD, 2.0, is_unicast=False)
    assert stations.owner(frame(THIRD)) == 2
    assert stations.owner(frame(OTHER)) == NOBODY
    stations.went_down(2, 3.25)
    stations.went_down(2, 9.0)
    assert stations.manifest_entries() == {
        "2": {
            "interface": "eth7",
            "device": THIRD.hex(":"),
            "down_at": 3.25,
            "last_heard": 2.0,
            "frames_to_device": 0,
            "unicasts_to_device": 0,
            "unicasts_from_device": 1,
        }
    }
    assert stations.disturbances() == ["host 2's interface eth7 went down at 3.2 s"]


def test_a_device_that_answers_no_unicast_is_reported():
    stations = Stations(3, {2: "wlan1"})
    stations.heard(2, OTHER, 1.0, is_unicast=False)
    for _ in range(20):
        stations.forwarded(2, is_unicast=True)
    [message] = stations.disturbances()
    assert message.startswith("only broadcasts came from host 2's device behind wlan1")
    stations.heard(2, OTHER, 2.0, is_unicast=True)
    assert stations.disturbances() == []


def test_interface_renames_and_past_disturbances_are_tracked():
    stations = Stations(2, {})
    stations.unplug(1)
    stations.plug(1)
    stations.rename(0, "eth0")
    assert (stations.unplugged, stations.disturbed) == (set(), {1})
    assert [stations.name(host) for host in range(2)] == ["eth0", "wlan0"]
