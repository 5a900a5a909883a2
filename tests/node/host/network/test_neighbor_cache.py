"""The timers of address resolution, in the real kernel."""

import socket
import time
from pathlib import Path

import pytest
from scapy.layers.l2 import ARP, Ether

from roamcast.emulation.linux import netlink
from roamcast.extensions.deployment.radio import wifi_steps
from tests.node.support.host.field_hosts import as_root
from tests.node.support.host.radio_namespace import RADIO, in_namespace, radio_up, run_steps

pytestmark = [as_root, pytest.mark.extended]

PEER = "10.77.0.2"
OLD_MAC, NEW_MAC = "02:00:00:00:00:0a", "02:00:00:00:00:0b"
ETH_P_ALL = 3


def _settings() -> dict[str, str]:
    return {str(path): path.read_text() for path in Path("/proc/sys/net").glob("ipv?/neigh/*/*")}


def _changes(before: dict[str, str]) -> dict[str, str]:
    return {path: value for path, value in _settings().items() if value != before[path]}


def _changes_by_radio_up_and_down() -> tuple[dict[str, str], dict[str, str]]:
    before = _settings()
    radio_up("ip")
    while_up = _changes(before)
    run_steps(wifi_steps.down(RADIO), "ip")
    return while_up, _changes(before)


def _changes_by_a_kernel_world() -> dict[str, str]:
    before = _settings()
    netlink.set_up(0, index=socket.if_nametoindex("radio"))
    return _changes(before)


def test_radio_up_changes_only_its_own_interface_and_radio_down_restores_it():
    while_up, afterwards = in_namespace(_changes_by_radio_up_and_down)
    assert {Path(path).parent.name for path in while_up} == {"radio"}
    assert {Path(path).parts[4] for path in while_up} == {"ipv4", *["ipv6"] * socket.has_dualstack_ipv6()}
    assert afterwards == {}


def test_the_kernel_worlds_use_the_settings_of_radio_up():
    assert in_namespace(_changes_by_a_kernel_world) == in_namespace(_changes_by_radio_up_and_down)[0] != {}


def _seconds_to_find_a_replaced_radio() -> float:
    """Play a peer that never sends by itself, and whose MAC address changes after the first datagram."""
    radio_up("ip")
    mac = OLD_MAC
    start = time.monotonic()
    with (
        socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ETH_P_ALL)) as air,
        socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender,
    ):
        air.bind(("air", ETH_P_ALL))
        air.settimeout(0.2)
        while time.monotonic() - start < 120:
            try:
                frame = Ether(air.recv(2000))
            except TimeoutError:
                sender.sendto(b"hello", (PEER, 9))
                continue
            if ARP in frame and frame.dst in (mac, "ff:ff:ff:ff:ff:ff"):
                reply = ARP(op="is-at", hwsrc=mac, psrc=PEER, hwdst=frame.src, pdst=frame[ARP].psrc)
                air.send(bytes(Ether(src=mac, dst=frame.src) / reply))
            elif frame.dst == mac == NEW_MAC:
                break
            elif frame.dst == mac:
                mac = NEW_MAC
    return time.monotonic() - start


@pytest.mark.expensive
def test_a_replaced_radio_is_found_within_the_minute_that_the_threat_model_allows():
    assert in_namespace(_seconds_to_find_a_replaced_radio) < 60
