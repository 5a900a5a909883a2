"""The address plan."""

import ipaddress

from hypothesis import given
from hypothesis import strategies as st

from roamcast.emulation import addresses


@given(st.integers(0, 2**24 - 3))
def test_the_address_plan(host):
    assert addresses.ipv4(host) in ipaddress.ip_network("10.0.0.0/8")
    assert addresses.ipv4(host) not in (addresses.IPV4_BROADCAST, ipaddress.ip_address("10.0.0.0"))
    assert addresses.link_local(host).is_link_local
    assert addresses.ipv6(host).is_private
    mac = addresses.mac(host)
    assert len(mac) == 6
    assert not mac[0] & 1
    assert mac[0] & 2  # unicast and locally administered
    assert addresses.host_of(mac + bytes(8), host + 1) == host
    assert addresses.host_of(mac + bytes(8), host) == addresses.NOBODY
    assert addresses.host_of(b"\x33\x33" + bytes(12), 5) is None
    assert int(addresses.link_local(host)) & 0xFFFF == host & 0xFFFF
