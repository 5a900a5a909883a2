"""Counting and capturing the frames of stations and access points, with TAP devices in place of monitor interfaces."""

import os
import select
import socket
from contextlib import suppress

import pytest

from roamcast.emulation.capture import pcap, radiotap
from roamcast.emulation.capture.sniffer import Monitor
from roamcast.emulation.linux import kernel, netlink
from roamcast.emulation.realtime.plan import Interface, Plan
from roamcast.emulation.worlds.mininet import monitors
from roamcast.emulation.worlds.mininet.world import BACKEND
from tests.support.inputs.scenarios import chain
from tests.support.namespace import in_new_namespace

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root, to listen to an interface")

FRAME = radiotap.header(6_000_000, 2412, -60) + b"\x08" + bytes(99)
PATIENCE = 60.0  # s


def enter_new_namespace() -> int:
    os.unshare(os.CLONE_NEWNET)
    with suppress(FileNotFoundError), open("/proc/sys/net/ipv6/conf/default/disable_ipv6", "w") as file:
        file.write("1")  # or the kernel would send frames of its own
    return os.open("/proc/self/ns/net", os.O_RDONLY)


def add_device(name: str) -> int:
    """Return a TAP that is up; a frame that is written to it is one that the interface receives."""
    index = len(socket.if_nameindex()) + 100
    tap = kernel.open_tap(name, index)
    netlink.change(index, up=True)
    return tap


def plan_in(folder, capture=True) -> Plan:
    (folder / "captures").mkdir()
    scenario = chain({"run.capture": capture})
    return Plan(BACKEND, scenario, scenario.movement(), folder, folder)


@pytest.mark.parametrize("capture", [True, False])
def test_frames_of_access_points_count_as_traffic_but_only_stations_have_captures(tmp_path, monkeypatch, capture):
    def job() -> None:
        taps = []
        monkeypatch.setattr(Monitor, "add", lambda monitor: taps.append(add_device(monitor._name)))
        plan = plan_in(tmp_path, capture)
        station = enter_new_namespace()
        monitors.add("wlan0")
        shared = enter_new_namespace()
        for radio in ("ap1-wlan1", "ap2-wlan1"):
            add_device(radio)
            plan.access_points.append((shared, radio))

        opened = monitors.Monitors(plan, [station])
        assert opened.missing == []
        assert sorted(opened.hosts.values()) == [monitors.ACCESS_POINT, monitors.ACCESS_POINT, 0]
        opened.begin(0.0)
        for tap in taps:
            os.write(tap, FRAME)
        for descriptor in opened.hosts:
            select.select([descriptor], [], [], PATIENCE)
            opened.read(descriptor)
        records = []
        opened.traffic.record(lambda kind, **counts: records.append(counts))
        assert records[0]["receptions"] == 3
        for file in opened.files.values():
            file.flush()

    assert in_new_namespace(job) == ""
    captured = {path.name: [data for _, data in pcap.read(path)] for path in (tmp_path / "captures").iterdir()}
    assert captured == ({"0.air.pcap": [FRAME]} if capture else {})


def test_a_radio_without_a_monitor_is_missing_but_a_wired_host_is_not(tmp_path):
    def job() -> None:
        plan = plan_in(tmp_path)
        plan.interfaces[1] = Interface("eth0", "020000000001", "10.0.0.2", wired=True)
        namespace = enter_new_namespace()
        add_device("ap1-wlan1")  # which has no monitor mode
        plan.access_points.append((namespace, "ap1-wlan1"))
        assert monitors.Monitors(plan, [namespace] * 3).missing == [0, 2, monitors.ACCESS_POINT]

    assert in_new_namespace(job) == ""
