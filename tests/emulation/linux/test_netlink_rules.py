"""The requests that give a host its addresses. A list stands for the kernel, which takes them only from root."""

import errno
import socket
import struct
from contextlib import nullcontext
from ipaddress import ip_address
from types import SimpleNamespace

import pytest

from roamcast.emulation.linux import genetlink, netlink
from roamcast.node.host.network.netlink import attributes, messages


class Kernel:
    """Acknowledges each request, with the error number that `errors` has for its place."""

    def __init__(self):
        self.requests = []
        self.errors = {}

    def bind(self, address):
        pass

    def send(self, data):
        self.requests += messages(data)

    def recv(self, size):
        return struct.pack("=IHHIIi", 20, 2, 0, 0, 0, -self.errors.get(len(self.requests), 0))

    def bodies(self, wanted):
        return [body for kind, body in self.requests if kind == wanted]

    def addresses(self):
        """Return the index, the address with its prefix length, and the scope of each."""
        return [
            (struct.unpack_from("=I", body, 4)[0], f"{ip_address(attributes(body, 8)[2])}/{body[1]}", body[3])
            for body in self.bodies(netlink.RTM_NEWADDR)
        ]


@pytest.fixture
def kernel(monkeypatch):
    kernel = Kernel()
    monkeypatch.setattr(netlink, "socket", SimpleNamespace(**vars(socket) | {"socket": lambda *_: nullcontext(kernel)}))
    monkeypatch.setattr(netlink, "_disable_router_solicitation", list)
    return kernel


def test_a_host_gets_its_addresses_and_those_of_its_neighbors_on_the_given_interface(kernel):
    netlink.set_up(2, netlink.permanent_neighbors(2, 9), 9)
    links = kernel.bodies(netlink.RTM_NEWLINK)
    assert [struct.unpack_from("=4xiII", body) for body in links][-2:] == [(1, 1, 1), (9, 1, 1)]
    assert attributes(links[0], 16).get(netlink.IFLA_ADDRESS) == bytes.fromhex("020000000002")
    assert kernel.addresses() == [(9, "10.0.0.3/8", 0), (9, "fe80::ff:fe00:2/64", 253), (9, "fd72:6f61:6d63::3/64", 0)]
    ipv4, *ipv6 = (attributes(body, 8) for body in kernel.bodies(netlink.RTM_NEWADDR))
    assert str(ip_address(ipv4[netlink.IFA_BROADCAST])) == "10.255.255.255"
    assert [fields[netlink.IFA_FLAGS] for fields in ipv6] == [struct.pack("=I", 2)] * 2  # without duplicate detection
    neighbors = [
        (*struct.unpack_from("=BxxxiH", body), str(ip_address(attributes(body, 12)[1])), attributes(body, 12)[2][-1])
        for body in kernel.bodies(netlink.RTM_NEWNEIGH)
    ]
    assert neighbors[3:] == [
        (socket.AF_INET, 9, 0x80, "10.0.0.2", 1),
        (socket.AF_INET6, 9, 0x80, "fe80::ff:fe00:1", 1),
        (socket.AF_INET6, 9, 0x80, "fd72:6f61:6d63::2", 1),
    ]


def test_a_kernel_without_ipv6_is_the_only_error_that_is_tolerated(kernel):
    kernel.errors = {2: errno.EAFNOSUPPORT, 4: errno.ENOENT}
    netlink.set_up(0)
    assert kernel.addresses() == [(77, "10.0.0.1/8", 0)]
    kernel.errors = {len(kernel.requests) + 2: errno.EPERM}
    with pytest.raises(PermissionError):
        netlink.set_up(0)


def test_generic_netlink_finds_its_own_controller_and_reports_errors():
    with genetlink.open_socket() as control:
        assert genetlink.family(control, "nlctrl") == 16
        with pytest.raises(OSError, match="generic netlink"):
            genetlink.request(control, 16, genetlink.GET_FAMILY)  # which lacks the name
