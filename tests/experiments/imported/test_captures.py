"""Experiments in captures, whose frames are made by hand."""

import math
import struct
from ipaddress import ip_address

import pytest

from roamcast import RoamcastError
from roamcast.experiments.imported.multicast import Report, memberships, read_reports
from tests.support.imports import imported, warnings

NOW = 1_800_000_000
HOSTS = {"ann": 1, "relay": 2, "ben": 3}
ADDRESSES = {host: [f"10.0.0.{number}"] for host, number in HOSTS.items()}
GROUP = "239.1.1.1"


def mac(host):
    return bytes([2, 0, 0, 0, 0, HOSTS[host]]) if host else bytes.fromhex("01005e010101")


def ip(source, destination, protocol, content, identification=0):
    addresses = (
        ip_address(ADDRESSES[source][0]).packed + ip_address(ADDRESSES.get(destination, [destination])[0]).packed
    )
    return struct.pack("!BxHH2xBB2x", 0x45, 20 + len(content), identification, 64, protocol) + addresses + content


def udp(source, destination, payload, port=9000, identification=0):
    return ip(source, destination, 17, struct.pack("!HHH2x", 4000, port, 8 + len(payload)) + payload, identification)


class Air:
    """Collects each host's frames. `offsets` are those of their clocks, and `snaps` their snap lengths."""

    def __init__(self, offsets=(), snaps=()):
        self.frames = {host: [] for host in HOSTS}
        self.offsets, self.snaps = dict(offsets), dict(snaps)

    def send(self, t, sender, target, packet, heard_by):
        frame = mac(target) + mac(sender) + b"\x08\x00" + packet
        self.frames[sender].append((t, frame))
        for host in heard_by:
            self.frames[host].append((t + 0.001, frame))

    def write(self, folder):
        folder.mkdir()
        for host, frames in self.frames.items():
            records = [struct.pack("<IHH8xII", 0xA1B2C3D4, 2, 4, 65535, 1)]
            for t, frame in sorted(frames):
                seconds, micros = divmod(round(t * 1e6), 10**6)
                kept = frame[: self.snaps.get(host)]
                seconds += NOW + self.offsets.get(host, 0)
                records.append(struct.pack("<IIII", seconds, micros, len(kept), len(frame)) + kept)
            (folder / f"{host}.pcap").write_bytes(b"".join(records))
        return folder


def relayed(air):
    """ann and ben exchange ten datagrams. ben overhears the first hop of all, but the relay drops three."""
    for number in range(10):
        there, back = udp("ann", "ben", bytes([number]) * 200), udp("ben", "ann", b"same", identification=number)
        air.send(number, "ann", "relay", there, ["relay", "ben"])
        if number % 4:
            air.send(number + 0.02, "relay", "ben", there, ["ann", "ben"])
        air.send(number + 0.5, "ben", "relay", back, ["relay"])
        air.send(number + 0.52, "relay", "ann", back, ["ann"])
        air.send(number + 0.7, "relay", None, udp("relay", "255.255.255.255", b"hello", port=698), ["ann", "ben"])
    air.send(11, "relay", "ann", ip("relay", "ann", 1, b"ping"), ["ann"])
    return air


@pytest.mark.extended
def test_one_clock_shows_the_addresses_and_only_the_last_hop_delivers(tmp_path):
    result = imported(tmp_path, captures=relayed(Air(snaps={"ben": 60})).write(tmp_path / "air"), clocks="shared")
    assert (result.numbers["delivered"], result.numbers["expected"]) == (17, 20)
    assert result.numbers["latency_mean"] == pytest.approx(0.021, abs=1e-6)
    assert math.isnan(result.numbers["twice"])
    assert not warnings(result)


@pytest.mark.extended
def test_separate_clocks_need_the_addresses_and_are_aligned(tmp_path):
    folder = relayed(Air(offsets={"ben": -7200, "relay": 500})).write(tmp_path / "air")
    with pytest.raises(RoamcastError, match="do not show the IP address of ann, ben, relay; give it with `addresses=`"):
        imported(tmp_path, captures=folder)
    result = imported(tmp_path, captures=folder, addresses=ADDRESSES)
    assert (result.numbers["delivered"], result.numbers["expected"]) == (17, 20)
    assert result.numbers["latency_mean"] == pytest.approx(0.021, abs=result.numbers["clock_error"])
    assert result.numbers["clock_error"] < 0.021


@pytest.mark.extended
def test_a_multicast_is_for_the_members_and_other_flows_are_named(tmp_path):
    air = Air()
    group = ip_address(GROUP).packed
    air.send(2.5, "ben", None, ip("ben", GROUP, 2, b"\x16\0\0\0" + group), ["ann", "relay"])
    air.send(6.5, "ben", None, ip("ben", "224.0.0.2", 2, b"\x17\0\0\0" + group), ["ann", "relay"])
    for number in range(10):
        air.send(number, "ann", None, udp("ann", GROUP, bytes([number])), ["relay"] + ["ben"] * (number != 4))
        air.send(number + 0.1, "ann", "ben", udp("ann", "ben", b"same"), ["ben"])
        air.send(number + 0.2, "ann", "relay", udp("ann", "192.0.2.1", bytes([number])), ["relay"])
    folder = air.write(tmp_path / "air")
    result = imported(tmp_path, captures=folder, addresses=ADDRESSES, clocks="shared")
    assert (result.numbers["delivered"], result.numbers["expected"]) == (3, 4)
    repeating, outside = warnings(result)
    assert repeating.endswith("told apart are left out: 10.0.0.1.4000 > 10.0.0.3.9000")
    assert outside.endswith("without a capture are left out: 10.0.0.1.4000 > 192.0.2.1.9000")
    everyone = imported(tmp_path, captures=folder, addresses=ADDRESSES, clocks="shared", subscribers=["all"], out="all")
    assert (everyone.numbers["delivered"], everyone.numbers["expected"]) == (19, 20)


def test_reports_of_version_3_and_of_mld_list_several_groups():
    first, second = (ip_address(group).packed for group in ("ff05::1", "ff05::2"))
    message = bytes([143, 0, 0, 0, 0, 0, 0, 2]) + b"\x05\0\0\1" + first + bytes(16) + b"\x03\0\0\0" + second
    assert list(read_reports(58, message)) == [Report("ff05::1", True, False), Report("ff05::2", False, True)]
    answer = bytes([0x22, 0, 0, 0, 0, 0, 0, 1]) + b"\x02\0\0\0" + ip_address(GROUP).packed
    assert list(read_reports(2, answer)) == [Report(GROUP, True, True)]


def test_a_member_that_answers_a_query_or_leaves_had_joined_before_the_capture():
    join, leave, answer = Report("g", True, False), Report("g", False, True), Report("g", True, True)
    for reports, periods in [
        ([answer, leave, leave, join, join], [(-math.inf, 1), (3, math.inf)]),
        ([leave], [(-math.inf, 0)]),
        ([join, answer, leave], [(0, 2)]),
    ]:
        assert [period[2:] for period in memberships("ann", enumerate(reports))] == periods


def test_a_folder_without_flows_or_with_other_files_is_refused(tmp_path):
    folder = Air().write(tmp_path / "air")
    with pytest.raises(RoamcastError, match="found no UDP flow"):
        imported(tmp_path, captures=folder, addresses=ADDRESSES)
    with pytest.raises(RoamcastError, match="found no folder"):
        imported(tmp_path, captures=folder / "ann.pcap")
    (folder / "ann.pcap").write_text("time,host\n")
    with pytest.raises(RoamcastError, match="ann.pcap: file: neither pcap nor pcapng"):
        imported(tmp_path, captures=folder)
