"""Radios of 802.11 in ad hoc and mesh mode: what `iw` says, and which commands set an interface up or down.

Everything here is data: texts in, commands and sentences out; `roamcast radio` runs them. Event messages go one
radio hop, so a mesh does not forward (mesh_fwding=0): the node is what routes.
"""

from __future__ import annotations

import hashlib
import ipaddress
import re
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import NamedTuple

from roamcast.node import schema

MODES = {"ibss": "IBSS", "mesh": "mesh point"}  # what is asked for, as `iw phy` names it
TYPES = {"ibss": "ibss", "mesh": "mp"}  # and as `iw dev ... set type` does
NAME_BYTES = 32  # of an SSID or a mesh id
# Frames of the host that are not the node's. If neither they nor the node's own answers are acknowledged, more would
# hold up beacons long enough to end links.
LOOKUPS, OTHERS = 12, 4  # a second: ARP and ICMPv6; all the rest
AT_ONCE, WAITING = 2, 16  # of each
WEIGHT = 10000  # bytes that are added to each, because htb counts bytes and the radio's repetitions cost per frame


class WirelessError(Exception):
    """The radio cannot be set up so; the text says why and what would do, in one sentence."""


class Interface(NamedTuple):
    """One interface of `iw dev`."""

    name: str
    phy: int
    address: str  # MAC
    type: str  # managed, IBSS, mesh point, P2P-device, ...
    ssid: str
    frequency: int  # MHz; 0 when on no channel


class Channel(NamedTuple):
    """One channel of a phy, and why it may not be used; empty when it may."""

    number: int
    frequency: int  # MHz
    forbidden: str


class Phy(NamedTuple):
    """What a radio can do, from `iw phy`."""

    modes: frozenset[str]
    channels: tuple[Channel, ...]


class Step(NamedTuple):
    """One command. `optional`: not every driver can do it, and it does no harm to go without."""

    command: tuple[str, ...]
    why: str
    optional: bool = False


@dataclass(frozen=True, slots=True)
class Network:
    """The network that an interface is to join."""

    mode: str  # ibss or mesh
    name: str  # its SSID or mesh id
    channel: int
    addresses: tuple[str, ...] = ()  # with prefix lengths; without an IPv4 one it gets a link-local one
    bssid: str | None = None  # of the IBSS cell
    country: str | None = None  # regulatory domain to set first


# ---- what iw says ------------------------------------------------------------------------------------
def parse_interfaces(text: str) -> list[Interface]:
    """The interfaces of `iw dev`, also those without a name (a P2P device), whose name is then empty."""
    found, phy = [], 0
    for line in text.splitlines():
        words = line.split()
        if match := re.match(r"phy#(\d+)", line):
            phy = int(match[1])
        elif words[:1] == ["Interface"] or words[:1] == ["Unnamed/non-netdev"]:
            found.append(Interface(words[1] if words[0] == "Interface" else "", phy, "", "", "", 0))
        elif found and words[:1] == ["addr"]:
            found[-1] = found[-1]._replace(address=words[1])
        elif found and words[:1] == ["type"]:
            found[-1] = found[-1]._replace(type=" ".join(words[1:]))
        elif found and words[:1] == ["ssid"]:
            found[-1] = found[-1]._replace(ssid=line.split("ssid ", 1)[1])
        elif found and (match := re.match(r"\s*channel \d+ \((\d+)", line)):
            found[-1] = found[-1]._replace(frequency=int(match[1]))
    return found


def parse_phy(text: str) -> Phy:
    """Modes and channels of `iw phy NAME info`, of iw 4 to 6."""
    modes, channels, listing = set(), [], False
    for line in text.splitlines():
        if line.strip().endswith(":"):
            listing = line.strip() == "Supported interface modes:"
        elif listing and (match := re.match(r"\s+\* (.+)", line)):
            modes.add(match[1].strip())
        elif match := re.match(r"\s+\* (\d+)(?:\.\d+)? MHz \[(\d+)\](.*)", line):
            channels.append(Channel(int(match[2]), int(match[1]), _forbidden(match[3])))
    return Phy(frozenset(modes), tuple(channels))


def _forbidden(flags: str) -> str:
    if "disabled" in flags:
        return "it is disabled"
    if "radar" in flags:
        return "radar has precedence there"
    if any(flag in flags for flag in ("no IR", "no IBSS", "passive")):
        return "nothing may be sent there unless an access point is heard first"
    return ""


def parse_country(text: str) -> str:
    """The regulatory domain of `iw reg get`: two letters, 00 for the world's common part."""
    match = re.search(r"^country (\w\w):", text, re.MULTILINE)
    return match[1] if match else "00"


def is_joined(mode: str, link: str, info: str) -> bool:
    """Whether an interface is in its network, from `iw dev NAME link` and `iw dev NAME info`."""
    if mode == "ibss":
        return link.startswith("Joined IBSS")
    return bool(re.search(r"^\s*channel \d+", info, re.MULTILINE))


# ---- what cannot be ----------------------------------------------------------------------------------
def find_interface(found: Sequence[Interface], name: str, others: Sequence[str]) -> Interface:
    """The interface of this name. `others`: all interfaces of this host. Raises WirelessError."""
    for interface in found:
        if interface.name == name:
            return interface
    radios = ", ".join(i.name for i in found if i.name)
    there = f"the radios here are {radios}" if radios else "this host has no radio that the kernel drives"
    if name in others:
        raise WirelessError(f"{name} is no radio; {there}")
    raise WirelessError(f"there is no interface {name}; {there}")


def check(network: Network) -> None:
    """The network by itself. Raises WirelessError."""
    if not 1 <= len(network.name.encode()) <= NAME_BYTES:
        raise WirelessError(
            f"the network's name {network.name!r} has {len(network.name.encode())} bytes; "
            f"a name takes 1 to {NAME_BYTES}"
        )
    if network.country is not None and not re.fullmatch("[A-Z]{2}", network.country):
        raise WirelessError(f"country {network.country!r}: expected two capital letters, such as DE or US")
    if network.bssid is not None:
        if network.mode != "ibss":
            raise WirelessError("a mesh has no BSSID; leave it away")
        whole = re.fullmatch("(?i)([0-9a-f]{2})(:[0-9a-f]{2}){5}", network.bssid)
        if whole is None or int(whole[1], 16) & 3 != 2:
            raise WirelessError(
                f"BSSID {network.bssid}: an ad hoc cell needs a locally administered unicast address, such as "
                "02:ca:fe:00:00:01"
            )
    for address in network.addresses:
        try:
            if "/" not in address:
                raise ValueError("its prefix length is missing")
            found = ipaddress.ip_interface(address)
            if found.version == 4 and found.network.num_addresses > 2 and found.ip == found.network.broadcast_address:
                raise ValueError("it is its network's broadcast address, so unicasts to it would go to all neighbors")
        except ValueError as error:
            raise WirelessError(f"address {address}: {error}; write it as 10.77.0.1/24 or fd77::1/64") from None


def frequency(network: Network, radio: Phy, domain: str) -> int:
    """MHz of the network's channel. Raises WirelessError when the radio or the regulatory domain forbids it, or
    the radio lacks the mode."""
    if MODES[network.mode] not in radio.modes:
        can = ", ".join(sorted(radio.modes)) or "not reported"
        raise WirelessError(
            f"this radio's driver does not support {MODES[network.mode]} mode (it supports: {can}); use another "
            "radio, for example a USB one"
        )
    channels: dict[int, Channel] = {}
    for channel in radio.channels:  # 6 GHz repeats the numbers of the bands before it; all nodes must mean the same
        channels.setdefault(channel.number, channel)
    usable = ", ".join(str(c.number) for c in channels.values() if not c.forbidden) or "none"
    if (found := channels.get(network.channel)) is None:
        raise WirelessError(f"this radio has no channel {network.channel}; it may use {usable}")
    if not found.forbidden:
        return found.frequency
    raise WirelessError(
        f"channel {network.channel} is forbidden in the regulatory domain {domain}: {found.forbidden}; use one of "
        f"{usable}, or set your country with --country"
    )


def manager_conflict(
    interface: Interface,
    found: Sequence[Interface],
    nmcli: str,
    supplicants: Sequence[Sequence[str]],
    sockets: Sequence[str],
) -> str | None:
    """Who else manages the interface, and what would take it away from them; None for nobody.

    `nmcli`: of `nmcli -t -f DEVICE,STATE device`. `supplicants`: command lines of running wpa_supplicants.
    `sockets`: names in /run/wpa_supplicant.
    """
    name = interface.name
    states = dict(line.rsplit(":", 1) for line in nmcli.splitlines() if ":" in line)
    if states.get(name, "unmanaged") not in ("unmanaged", "unavailable"):
        return f"NetworkManager manages {name}; release it: nmcli device set {name} managed no"
    for words in supplicants:
        given = [then if word == "-i" else word[2:] for word, then in pairwise([*words, ""]) if word[:2] == "-i"]
        if name in given:
            return (
                f"wpa_supplicant holds {name}; stop it: systemctl disable --now wpa_supplicant@{name} wpa_supplicant "
                "(or kill it, if something else started it)"
            )
    p2p = any(i.phy == interface.phy and i.type == "P2P-device" for i in found)
    if supplicants and (name in sockets or f"p2p-dev-{name}" in sockets or p2p):
        what = f"a P2P device on the radio of {name}" if p2p or name not in sockets else name
        return f"wpa_supplicant holds {what}, and the radio stays busy; stop it: systemctl disable --now wpa_supplicant"
    return None


# ---- what is to do -----------------------------------------------------------------------------------
def link_local(mac: str) -> str:
    """The IPv4 link-local address (RFC 3927: 169.254.1.0 to 169.254.254.255) that a MAC address chooses: always
    the same, and for ten radios two alike once in 1,445 times."""
    chosen = int.from_bytes(hashlib.blake2s(mac.lower().encode()).digest()[:4], "big") % (254 * 256)
    return str(ipaddress.IPv4Address("169.254.1.0") + chosen) + "/16"


def eui64(mac: str) -> str:
    """The IPv6 link-local address that the kernel makes of a MAC address (RFC 4291, appendix A)."""
    own = bytes.fromhex(mac.replace(":", ""))
    identifier = bytes((own[0] ^ 2, *own[1:3], 0xFF, 0xFE, *own[3:]))
    return f"{ipaddress.IPv6Address(bytes.fromhex('fe80').ljust(8, bytes(1)) + identifier)}/64"


def up(interface: Interface, network: Network, megahertz: int) -> list[Step]:
    """The commands that bring the interface into the network, in order."""
    dev, type_ = interface.name, TYPES[network.mode]
    addresses = list(network.addresses)
    if not any(":" not in address for address in addresses):
        addresses.append(link_local(interface.address))
    steps = [
        Step(("ip", "link", "set", "dev", dev, "down"), "leave the current network"),
        Step(("ip", "address", "flush", "dev", dev), "and the addresses of that"),
        Step(("iw", "dev", dev, "set", "type", type_), f"{MODES[network.mode]} mode"),
        Step(("ip", "link", "set", "dev", dev, "addrgenmode", "eui64"), "an IPv6 link-local address by itself", True),
        # The kernel would first ask whether the address is taken, and give it up for good if a stranger says so.
        Step(("ip", "address", "replace", eui64(interface.address), "dev", dev, "nodad"), "with no veto", True),
        _heed_routers(dev, False),
        *_heed_redirects(dev, False),
        *_rates(dev),
        Step(("ip", "link", "set", "dev", dev, "up"), "switch it on"),
        Step(("iw", "dev", dev, "set", "power_save", "off"), "no sleep, which costs 100 ms a frame", True),
    ]
    if network.mode == "ibss":
        cell = (network.bssid,) if network.bssid else ()
        steps.append(
            Step(
                ("iw", "dev", dev, "ibss", "join", network.name, str(megahertz), "fixed-freq", *cell),
                "join the cell, or begin it",
            )
        )
    else:
        steps.append(
            Step(
                ("iw", "dev", dev, "mesh", "join", network.name, "freq", str(megahertz), "mesh_fwding=0"),
                "join the mesh; the node routes, not the mesh",
            )
        )
    for address in addresses:
        broadcast = () if ":" in address else ("brd", "+")
        steps.append(Step(("ip", "address", "replace", address, *broadcast, "dev", dev), "its address"))
    return steps + _pinned(dev, addresses)


def _heed_routers(dev: str, heed: bool) -> Step:
    """An ad hoc network has no router. One forged advertisement would give the host addresses and routes, and set the
    timers of its address lookups for good."""
    why = "routers count again" if heed else "no stranger poses as a router"
    return Step(("sysctl", "-w", f"net/ipv6/conf/{dev}/accept_ra={heed:d}"), why, True)


def _heed_redirects(dev: str, heed: bool) -> list[Step]:
    """A forged redirect diverts unicasts for five minutes, also past a permanent ARP entry. IPv4 heeds it if the
    interface or `all` says so. Other interfaces therefore keep their own setting, and `all` need not be put back."""
    why = "redirects count again" if heed else "no stranger redirects unicasts"
    places = [f"ipv4/conf/{dev}", f"ipv6/conf/{dev}", *([] if heed else ["ipv4/conf/all"])]
    return [Step(("sysctl", "-w", f"net/{place}/accept_redirects={heed:d}"), why, True) for place in places]


def _rates(dev: str) -> list[Step]:
    """The kernel answers ARP, pings and TCP for anybody, and the radio repeats each answer that is not acknowledged. A
    hundred a second leave the node no time. Only the last filter catches its datagrams, so they pass if the kernel
    lacks htb or u32."""

    def tc(what: str, rest: str, why: str) -> Step:
        return Step(("tc", what, "replace", "dev", dev, *rest.split()), why, True)

    steps = [
        tc("qdisc", "root pfifo", "forget earlier rates"),
        tc("qdisc", "root handle 1: htb", "rates, so that strangers cannot have the kernel block the radio"),
    ]
    for number, (rate, what) in enumerate(
        ((LOOKUPS, "address lookups"), (OTHERS, "other frames, such as those of SSH,")), 1
    ):
        burst = AT_ONCE * WEIGHT
        shape = f"rate {rate * WEIGHT}bps burst {burst} cburst {burst} overhead {WEIGHT} quantum {WEIGHT}"
        steps.append(tc("class", f"parent 1: classid 1:{number} htb {shape}", f"{rate} {what} a second"))
        steps.append(tc("qdisc", f"parent 1:{number} pfifo limit {WAITING}", "with a short queue"))
    # A stranger chooses the first two bytes of an answer by mDNS, but its next bit is set. That of our version is not.
    ours = f"match u32 0x{schema.header().magic.hex()}0000 0xffff8000 at"
    filters = (
        ("ip", f"match ip protocol 17 0xff {ours} 28", 0, "no rate for the node"),
        ("ipv6", f"match ip6 protocol 17 0xff {ours} 48", 0, "nor over IPv6"),
        ("arp", "match u32 0 0", 1, "ARP is a lookup"),
        ("ipv6", "match ip6 protocol 58 0xff", 1, "and so is ICMPv6"),
        ("all", "match u32 0 0", 2, "the rest are other frames"),
    )
    return steps + [
        tc("filter", f"parent 1: prio {order} protocol {protocol} u32 {match} flowid 1:{number}", why)
        for order, (protocol, match, number, why) in enumerate(filters, 1)
    ]


def _pinned(dev: str, addresses: Sequence[str]) -> list[Step]:
    """Even a broadcast needs an entry in the kernel's table of neighbors. A stranger can keep that table full, with a
    few hundred ARP requests a second, and the node would send no beacon. A permanent entry needs no place there."""
    networks = [ipaddress.IPv4Interface(address).network for address in addresses if ":" not in address]
    entries = {str(one.broadcast_address): "ff:ff:ff:ff:ff:ff" for one in networks if one.prefixlen < 31}
    entries["ff02::1"] = "33:33:00:00:00:01"  # RFC 2464, section 7; optional, for a kernel without IPv6
    why = "broadcasts, even if strangers fill the table of neighbors"
    return [
        Step(("ip", "neigh", "replace", to, "lladdr", mac, "dev", dev, "nud", "permanent"), why, ":" in to)
        for to, mac in entries.items()
    ]


def country_steps(network: Network) -> list[Step]:
    """The command that sets the regulatory domain, which decides what comes after."""
    return [Step(("iw", "reg", "set", network.country), "the rules of the country")] if network.country else []


def down(interface: Interface) -> list[Step]:
    """The commands that take the interface out of its network and leave it as systems expect it: managed, off."""
    dev = interface.name
    leave = {"IBSS": "ibss", "mesh point": "mesh"}.get(interface.type)
    steps = [Step(("iw", "dev", dev, leave, "leave"), "leave the network", True)] if leave else []
    return [
        *steps,
        Step(("tc", "qdisc", "delete", "dev", dev, "root"), "lift the rates", True),
        Step(("ip", "link", "set", "dev", dev, "down"), "switch it off"),
        _heed_routers(dev, True),
        *_heed_redirects(dev, True),
        Step(("ip", "address", "flush", "dev", dev), "take its addresses"),
        Step(("iw", "dev", dev, "set", "type", "managed"), "managed mode, for access points"),
    ]


def explain(step: Step, said: str) -> str:
    """One sentence for a command that failed with these words."""
    command, said = " ".join(step.command), " ".join(said.split()) or "it says nothing"
    cure = "fix that and start again"
    if "RF-kill" in said or "-132" in said:
        cure = "the radio is blocked: `rfkill unblock wifi`; Raspberry Pi OS blocks it until a country is set"
    elif "(-16)" in said or "busy" in said.lower():
        cure = "something else holds the radio, wpa_supplicant perhaps: `pgrep -a wpa_supplicant`, and stop it"
    elif "(-95)" in said or "not supported" in said.lower():
        cure = "its driver cannot do that; use another radio, for example a USB one"
    return f"`{command}` failed ({said}); {cure}"
