"""Reads a radio's stations and scan results over nl80211, which any user may do (linux/nl80211.h)."""

import struct
import sys
from collections.abc import Iterator
from typing import NamedTuple

from roamcast.node.host.network.netlink import DUMP, REQUEST, attribute, attributes, query

# linux/genetlink.h
NETLINK_GENERIC = 16
CONTROLLER = 16
GET_FAMILY = 3
FAMILY_ID = 1
FAMILY_NAME = 2
GENERIC = struct.Struct("=BBH")  # command, version, reserved

GET_STATION = 17
GET_SCAN = 32
IFINDEX = 3
BSS = 47
BSS_BSSID = 1
BSS_FREQUENCY = 2
BSS_CAPABILITY = 5
BSS_ELEMENTS = 6
BSS_STATUS = 9
CAPABILITY_IBSS = 2  # IEEE 802.11-2020, section 9.4.1.4


class Bss(NamedTuple):
    """An access point or an ad hoc cell that a radio has heard."""

    bssid: str
    ssid: str
    frequency: int  # MHz
    is_ad_hoc: bool
    is_joined: bool


def dump(command: int, interface: int) -> Iterator[bytes]:
    """Return the replies to a dump request. Raises OSError if the interface is not an 802.11 radio."""
    name = GENERIC.pack(GET_FAMILY, 1, 0) + attribute(FAMILY_NAME, b"nl80211\0")
    found = attributes(next(query(NETLINK_GENERIC, CONTROLLER, REQUEST, name)), GENERIC.size)
    (family,) = struct.unpack("=H", found[FAMILY_ID])
    request = GENERIC.pack(command, 0, 0) + attribute(IFINDEX, struct.pack("=I", interface))
    return query(NETLINK_GENERIC, family, REQUEST | DUMP, request)


def scan_results(interface: int) -> list[Bss]:
    """Return the networks that the kernel remembers, without scanning. Raises OSError."""
    return [_parse_bss(attributes(attributes(reply, GENERIC.size)[BSS], 0)) for reply in dump(GET_SCAN, interface)]


def cell(interface: int) -> Bss | None:
    """Return the ad hoc cell that a radio has joined. Raises OSError."""
    return next((bss for bss in scan_results(interface) if bss.is_joined and bss.is_ad_hoc), None)


def _parse_bss(fields: dict[int, bytes]) -> Bss:
    elements = fields.get(BSS_ELEMENTS, b"").ljust(2)
    ssid = elements[2 : 2 + elements[1]] if elements[0] == 0 else b""  # always the first element
    return Bss(
        fields.get(BSS_BSSID, b"").hex(":"),
        ssid.decode(errors="replace"),
        int.from_bytes(fields[BSS_FREQUENCY], sys.byteorder),
        bool(int.from_bytes(fields[BSS_CAPABILITY], sys.byteorder) & CAPABILITY_IBSS),
        BSS_STATUS in fields,
    )
