"""Following an interface through the kernel's notifications, which are written by hand here."""

import socket
import struct

import pytest

from roamcast.emulation.linux import netlink
from roamcast.emulation.linux.link_monitor import Link, LinkMonitor, open_monitor
from roamcast.node.host.network.netlink import HEADER, attribute

UP = netlink.IFF_UP | netlink.IFF_LOWER_UP


def message(kind, body):
    return HEADER.pack(HEADER.size + len(body), kind, 0, 0, 0) + body


def link(index=7, name=b"radio7", flags=UP, kind=netlink.RTM_NEWLINK, family=0, has_mtu=True):
    fields = attribute(netlink.IFLA_IFNAME, name + b"\0") + attribute(netlink.IFLA_ADDRESS, b"mac...")
    mtu = attribute(netlink.IFLA_MTU, bytes(4)) if has_mtu else b""
    return message(kind, struct.pack("=BxHiII", family, 1, index, flags, 0) + fields + mtu)


def address(packed, index=7, kind=netlink.RTM_NEWADDR):
    fields = attribute(netlink.IFA_ADDRESS, b"peer") + attribute(netlink.IFA_LOCAL, packed)
    return message(kind, struct.pack("=4xi", index) + fields)


@pytest.fixture
def notify():
    """Send messages to the monitor of an interface, which is up, and return the changes and the monitor."""

    def notify(*messages):
        kernel.send(b"".join(messages))
        return [tuple(change) for change in monitor.read()], monitor

    monitor = LinkMonitor(open_monitor(), "radio7")
    monitor.socket.close()
    kernel, monitor.socket = socket.socketpair(type=socket.SOCK_DGRAM | socket.SOCK_NONBLOCK)
    with kernel, monitor.socket:
        assert notify(link(1, b"lo"), link())[0] == [("link", Link("radio7", True, b"mac..."))]
        yield notify


def test_the_first_state_is_the_kernels_own():
    monitor = LinkMonitor(open_monitor(), "lo")
    with monitor.socket:
        assert (monitor.index, monitor.link, monitor.bssid()) == (1, Link("lo", True, bytes(6)), None)
        assert bytes([127, 0, 0, 1]) in monitor.ip_addresses


def test_an_interface_is_up_only_with_a_carrier_and_is_followed_under_a_new_name(notify):
    changes, _ = notify(link(flags=netlink.IFF_UP), link(name=b"new\x1b"), link(8), link(flags=netlink.IFF_LOWER_UP))
    assert [(state.name, state.up) for _, state in changes] == [("radio7", False), ("new?", True), ("radio7", False)]


def test_bridges_and_wireless_events_say_nothing_about_the_link(notify):
    assert notify(link(kind=netlink.RTM_DELLINK, family=socket.AF_BRIDGE), link(flags=0, has_mtu=False))[0] == []


def test_a_removed_interface_stays_gone_although_another_takes_its_name(notify):
    changes, monitor = notify(link(kind=netlink.RTM_DELLINK), link(8))
    assert (changes, monitor.link) == ([("gone", None)], None)


def test_only_the_interfaces_own_addresses_count(notify):
    removal = address(b"1111", kind=netlink.RTM_DELADDR)
    changes, monitor = notify(address(b"1111"), address(b"2222"), address(b"3333", index=1), removal)
    assert (len(changes), monitor.ip_addresses) == (3, {b"2222"})


def test_only_a_refused_request_is_a_change(notify):
    assert notify(*(message(2, struct.pack("=i", code)) for code in (0, -13)))[0] == [("refused", 13)]
