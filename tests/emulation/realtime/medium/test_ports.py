"""The Ethernet addresses of frames between a real device and the medium."""

import socket
from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from roamcast.emulation.addresses import ipv4, mac
from roamcast.emulation.realtime.medium import ports
from roamcast.emulation.realtime.medium.stations import Stations
from roamcast.emulation.realtime.plan import RealDevices

OWN, DEVICE, ALL = bytes.fromhex("aa0000000001"), bytes.fromhex("b827eb000002"), b"\xff" * 6


def udp(destination, source, sender=2, target=0, checksum=b"CC", protocol=socket.IPPROTO_UDP, fragment=0):
    header = b"\x45" + bytes(5) + fragment.to_bytes(2) + bytes([64, protocol, 0, 0])
    packet = header + ipv4(sender).packed + ipv4(target).packed + bytes(6) + checksum + b"data"
    return destination + source + b"\x08\x00" + packet


def arp(destination, source, sender=2, target=0):
    asked = bytes(6) if destination == ALL else destination
    return destination + source + b"\x08\x06" + bytes(8) + source + ipv4(sender).packed + asked + ipv4(target).packed


@pytest.fixture
def open_port(monkeypatch):
    """Return the port of host 2 and the table of stations. A packet socket needs root."""

    def open_port(is_radio, is_started, radio_ports=()):
        device_macs = {2: DEVICE} if is_started else {}
        stations = Stations(3, {2: "eth1"}, device_macs)
        plan = SimpleNamespace(hosts=3, devices=RealDevices(device_macs, radio_ports=radio_ports))
        context = SimpleNamespace(plan=plan, stations=stations, scheduler=SimpleNamespace(now=lambda: 7.5))
        monkeypatch.setattr(ports.port, "is_radio", lambda interface: is_radio)
        return ports.Port(context, 2, 0), stations

    packet_socket = SimpleNamespace(getsockname=lambda: ("eth1", 3, 0, 1, OWN))
    monkeypatch.setattr(ports, "socket", SimpleNamespace(socket=lambda fileno: nullcontext(packet_socket)))
    monkeypatch.setattr(ports, "os", SimpleNamespace(dup=int))
    return open_port


def test_a_cable_passes_the_frames_of_an_unknown_device_unchanged_and_counts_them(open_port):
    port, stations = open_port(is_radio=False, is_started=False)
    for frame in (udp(mac(0), DEVICE), udp(ALL, DEVICE), udp(ALL, DEVICE), ALL + DEVICE + b"\x86\xdd" + bytes(40)):
        assert port.to_medium(frame) == port.to_device(frame) == frame
    assert port.to_medium(udp(OWN, DEVICE)) is None
    counts = {"last_heard": 7.5, "frames_to_device": 4, "unicasts_to_device": 1, "unicasts_from_device": 1}
    assert stations.manifest_entries()["2"].items() >= counts.items()


def test_a_started_device_appears_under_its_hosts_address(open_port):
    port, _ = open_port(is_radio=False, is_started=True)
    assert port.to_medium(udp(mac(0), DEVICE)) == udp(mac(0), mac(2), checksum=bytes(2))
    assert port.to_medium(udp(ALL, DEVICE, fragment=0x2000)) == udp(ALL, mac(2), checksum=bytes(2), fragment=0x2000)
    for other in ({"fragment": 185}, {"protocol": socket.IPPROTO_TCP}):
        assert port.to_medium(udp(mac(0), DEVICE, **other)) == udp(mac(0), mac(2), **other)
    assert port.to_medium(arp(ALL, DEVICE)) == arp(ALL, mac(2))
    assert port.to_device(arp(mac(2), mac(0))) == arp(DEVICE, mac(0))
    assert port.to_device(udp(ALL, mac(0))) == udp(ALL, mac(0))


def test_the_other_traffic_of_a_started_devices_link_stays_out(open_port):
    port, stations = open_port(is_radio=False, is_started=True)
    ipv6 = ALL + DEVICE + b"\x86\xdd" + udp(ALL, DEVICE)[14:]
    others = [udp(ALL, mac(1)), udp(ALL, DEVICE, sender=99), arp(ALL, DEVICE, sender=99), ipv6, udp(ALL, DEVICE)[:41]]
    assert [port.to_medium(frame) for frame in others] == [None] * 5
    assert (port.to_device(ipv6), stations.manifest_entries()["2"]["last_heard"]) == (None, None)


@pytest.mark.parametrize(("is_started", "source"), [(False, DEVICE), (True, mac(2))])
def test_a_radio_speaks_for_all_hosts_and_tells_them_apart_by_their_ipv4_address(open_port, is_started, source):
    port, _ = open_port(is_radio=True, is_started=is_started)
    for host in (0, 1):
        assert port.to_medium(udp(OWN, DEVICE, target=host))[:12] == mac(host) + source
        assert port.to_medium(arp(OWN, DEVICE, target=host)) == arp(mac(host), source, target=host)
    assert [port.to_medium(udp(OWN, DEVICE, target=host)) for host in (-1, 3)] == [None, None]
    assert port.to_device(arp(source, mac(1))) == arp(DEVICE, OWN)
    assert port.to_device(udp(ALL, mac(1))) == udp(ALL, OWN)


def test_in_the_guest_a_port_that_is_a_radio_outside_speaks_with_that_radios_address(open_port):
    port, _ = open_port(is_radio=False, is_started=True, radio_ports={"eth1"})
    assert port.to_device(udp(mac(2), mac(0)))[:12] == DEVICE + OWN
