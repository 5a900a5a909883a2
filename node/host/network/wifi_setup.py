"""Plans the commands that put an 802.11 interface into ad hoc or mesh mode. `wifi_control` runs them."""

import hashlib
import ipaddress
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import NamedTuple

from roamcast.errors import RoamcastError
from roamcast.node.host.network import neighbor_cache
from roamcast.node.schema.ieee80211 import DSSS, OFDM

MODES = {"ibss": "IBSS", "mesh": "mesh point"}  # as `iw phy` names them
TYPES = {"ibss": "ibss", "mesh": "mp"}  # as `iw dev ... set type` names them
NAME_BYTES = 32  # of an SSID or a mesh id
# NetworkManager imposes its own stored state at every boot, which undoes rfkill's.
UNBLOCK = "sudo nmcli radio wifi on, or without NetworkManager: sudo rfkill unblock wifi"


class WirelessError(RoamcastError):
    """The radio cannot be set up as requested. The message gives the reason and the fix."""


class Interface(NamedTuple):
    """One interface of `iw dev`."""

    name: str
    phy: int
    address: str  # MAC
    type: str  # managed, IBSS, mesh point, P2P-device, ...
    ssid: str
    frequency: int  # MHz; 0 when on no channel


class Channel(NamedTuple):
    """A channel of a radio. `forbidden` is the reason why it cannot be used, or empty."""

    number: int
    frequency: int  # MHz
    forbidden: str


class Phy(NamedTuple):
    """A radio's capabilities, from `iw phy`."""

    modes: frozenset[str]
    channels: tuple[Channel, ...]


class Step(NamedTuple):
    """A command and its purpose. An `optional` one may fail, because not every driver supports it."""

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


# ---- parsing the output of iw
def parse_interfaces(text: str) -> list[Interface]:
    """Parse `iw dev`. A P2P device gets an empty name."""
    found = []
    phy = 0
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
    """Parse `iw phy NAME info`, as printed by iw 4 to 6."""
    modes = set()
    channels = []
    listing = False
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
        return "it requires radar detection"
    if any(flag in flags for flag in ("no IR", "no IBSS", "passive")):
        return "nothing may be sent there unless an access point is heard first"
    return ""


def parse_country(text: str) -> str:
    """Return the regulatory domain from `iw reg get`; 00 is the world domain."""
    match = re.search(r"^country (\w\w):", text, re.MULTILINE)
    return match[1] if match else "00"


def is_joined(mode: str, link: str, info: str) -> bool:
    """Return whether an interface has joined its network, given `iw dev NAME link` and `iw dev NAME info`."""
    if mode == "ibss":
        return link.startswith("Joined IBSS")
    return bool(re.search(r"^\s*channel \d+", info, re.MULTILINE))


# ---- validation
def find_interface(found: Sequence[Interface], name: str, others: Sequence[str]) -> Interface:
    """Return the radio with this name. `others` lists all of the host's interfaces. Raises WirelessError."""
    for interface in found:
        if interface.name == name:
            return interface
    radios = ", ".join(i.name for i in found if i.name)
    available = f"the radios here are {radios}" if radios else "this host has no radio with a kernel driver"
    if name in others:
        raise WirelessError(f"{name} is not a radio; {available}")
    raise WirelessError(f"there is no interface {name}; {available}")


def check(network: Network) -> None:
    """Validate the settings that do not depend on the radio. Raises WirelessError."""
    if errors := list(network_errors(network)):
        raise WirelessError("\n".join(errors))


def network_errors(network: Network) -> Iterator[str]:
    """Yield the problems of the settings that do not depend on the radio."""
    if not 1 <= len(network.name.encode()) <= NAME_BYTES:
        yield (
            f"the network's name {network.name!r} has {len(network.name.encode())} bytes; "
            f"a name takes 1 to {NAME_BYTES}"
        )
    if network.country is not None and not re.fullmatch("[A-Z]{2}", network.country):
        yield f"country {network.country!r}: expected two capital letters, such as DE or US"
    if network.bssid is not None:
        if network.mode != "ibss":
            yield "a mesh has no BSSID; leave it out"
        match = re.fullmatch("(?i)([0-9a-f]{2})(:[0-9a-f]{2}){5}", network.bssid)
        if match is None or int(match[1], 16) & 3 != 2:
            yield (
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
            yield f"address {address}: {error}; write it as 10.77.0.1/24 or fd77::1/64"


def frequency(network: Network, radio: Phy, domain: str) -> int:
    """Return the channel's frequency in MHz. Raises WirelessError if the mode or channel is unavailable."""
    if MODES[network.mode] not in radio.modes:
        supported = ", ".join(sorted(radio.modes)) or "not reported"
        raise WirelessError(
            f"this radio's driver does not support {MODES[network.mode]} mode (it supports: {supported}); use another "
            "radio, for example a USB one"
        )
    channels: dict[int, Channel] = {}
    # 6 GHz reuses the channel numbers of the lower bands, and all nodes must select the same band.
    for channel in radio.channels:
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
    """Return an error message if NetworkManager or wpa_supplicant controls the interface.

    `nmcli`: of `nmcli -t -f DEVICE,STATE device`. `supplicants`: command lines of running wpa_supplicants.
    `sockets`: names in /run/wpa_supplicant.
    """
    name = interface.name
    states = dict(line.rsplit(":", 1) for line in nmcli.splitlines() if ":" in line)
    if states.get(name, "unmanaged") not in ("unmanaged", "unavailable"):
        return f"NetworkManager manages {name}; release it until the next boot: nmcli device set {name} managed no"
    for words in supplicants:
        given = [
            following if word == "-i" else word[2:] for word, following in pairwise([*words, ""]) if word[:2] == "-i"
        ]
        if name in given:
            return (
                f"wpa_supplicant holds {name}; stop it: systemctl disable --now wpa_supplicant@{name} wpa_supplicant "
                "(or kill it, if something else started it)"
            )
    p2p = any(i.phy == interface.phy and i.type == "P2P-device" for i in found)
    if supplicants and (name in sockets or f"p2p-dev-{name}" in sockets or p2p):
        held = f"a P2P device on the radio of {name}" if p2p or name not in sockets else name
        return f"wpa_supplicant holds {held}, and the radio stays busy; stop it: systemctl disable --now wpa_supplicant"
    return None


# ---- commands
def link_local(mac: str) -> str:
    """Derive an IPv4 link-local address (RFC 3927) from a MAC address. Ten hosts collide once in 1,445 times."""
    chosen = int.from_bytes(hashlib.blake2s(mac.lower().encode()).digest()[:4], "big") % (254 * 256)
    return str(ipaddress.IPv4Address("169.254.1.0") + chosen) + "/16"


def eui64(mac: str) -> str:
    """Return the IPv6 link-local address of a MAC address (RFC 4291, appendix A)."""
    own = bytes.fromhex(mac.replace(":", ""))
    identifier = bytes((own[0] ^ 2, *own[1:3], 0xFF, 0xFE, *own[3:]))
    return f"{ipaddress.IPv6Address(bytes.fromhex('fe80').ljust(8, bytes(1)) + identifier)}/64"


def up(interface: Interface, network: Network, megahertz: int, base_rate: float = OFDM[0]) -> list[Step]:
    """Return the commands that join the network, in order.

    Broadcasts get the band's closest rate to `base_rate` (bit/s). Linux would choose 1 Mbit/s on 2.4 GHz.
    """
    rate = min(DSSS + OFDM if megahertz < 3000 else OFDM, key=lambda known: abs(known - base_rate))
    mcast = "mcast-rate", f"{rate / 1e6:g}"
    dev = interface.name
    type_ = TYPES[network.mode]
    addresses = list(network.addresses)
    if not any(":" not in address for address in addresses):
        addresses.append(link_local(interface.address))
    steps = [
        Step(("ip", "link", "set", "dev", dev, "down"), "leave the current network"),
        Step(("ip", "address", "flush", "dev", dev), "remove its addresses"),
        Step(("iw", "dev", dev, "set", "type", type_), f"{MODES[network.mode]} mode"),
        Step(("ip", "link", "set", "dev", dev, "addrgenmode", "eui64"), "an IPv6 link-local address", True),
        # Duplicate address detection delays the address, and one false reply would disable it permanently.
        Step(("ip", "address", "replace", eui64(interface.address), "dev", dev, "nodad"), "usable at once", True),
        *_accept_routers(dev, False),
        *_retrans_steps(dev, restore=False),
        Step(("ip", "link", "set", "dev", dev, "up"), "switch it on"),
        Step(("iw", "dev", dev, "set", "power_save", "off"), "disable power saving, which adds 100 ms per frame", True),
    ]
    if network.mode == "ibss":
        cell = (network.bssid,) if network.bssid else ()
        join = ("iw", "dev", dev, "ibss", "join", network.name, str(megahertz), "fixed-freq", *cell, *mcast)
        steps.append(Step(join, "join or create the cell"))
    else:
        join = ("iw", "dev", dev, "mesh", "join", network.name, "freq", str(megahertz), *mcast, "mesh_fwding=0")
        steps.append(Step(join, "join the mesh; the node routes, not the mesh"))
    for address in addresses:
        broadcast = () if ":" in address else ("brd", "+")
        steps.append(Step(("ip", "address", "replace", address, *broadcast, "dev", dev), "its address"))
    return steps


def _accept_routers(dev: str, accept: bool) -> list[Step]:
    """An ad hoc network has no router, and one forged advertisement or redirect would last far beyond 60 s."""
    names = [f"ipv6/conf/{dev}/accept_ra", f"ipv4/conf/{dev}/accept_redirects", f"ipv6/conf/{dev}/accept_redirects"]
    if not accept:  # IPv4 ORs this with each interface's setting, so it need not be restored
        names.append("ipv4/conf/all/accept_redirects")
    purpose = "accept routers again" if accept else "ignore routers"
    return [Step(("sysctl", "-w", f"net/{name}={accept:d}"), purpose, True) for name in names]


def _retrans_steps(dev: str, *, restore: bool) -> list[Step]:
    milliseconds = neighbor_cache.DEFAULT_RETRANS_TIME if restore else neighbor_cache.RETRANS_TIME
    purpose = "resolve addresses as on a wire" if restore else "repeat a lost address request soon"
    return [
        Step(("ip", "ntable", "change", "name", table, "dev", dev, "retrans", str(milliseconds)), purpose, True)
        for table in neighbor_cache.TABLES
    ]


def country_steps(network: Network) -> list[Step]:
    """Return the command that sets the regulatory domain. It must run before the channel is checked."""
    return [Step(("iw", "reg", "set", network.country), "set the regulatory domain")] if network.country else []


def down(interface: Interface) -> list[Step]:
    """Return the commands that leave the network and restore managed mode."""
    dev = interface.name
    leave = {"IBSS": "ibss", "mesh point": "mesh"}.get(interface.type)
    steps = [Step(("iw", "dev", dev, leave, "leave"), "leave the network", True)] if leave else []
    return [
        *steps,
        Step(("ip", "link", "set", "dev", dev, "down"), "switch it off"),
        *_accept_routers(dev, True),
        *_retrans_steps(dev, restore=True),
        Step(("ip", "address", "flush", "dev", dev), "remove its addresses"),
        Step(("iw", "dev", dev, "set", "type", "managed"), "managed mode, for access points"),
    ]


def explain(step: Step, output: str) -> str:
    """Return an error message for a command that failed with this output."""
    command = " ".join(step.command)
    output = " ".join(output.split()) or "no output"
    advice = "fix that and start again"
    if "RF-kill" in output or "-132" in output:
        advice = f"the radio is blocked, as on a Pi without a country; unblock it: {UNBLOCK}"
    elif "(-16)" in output or "busy" in output.lower():
        advice = "another program uses the radio, perhaps wpa_supplicant: `pgrep -a wpa_supplicant`, and stop it"
    elif "(-95)" in output or "not supported" in output.lower():
        advice = "its driver cannot do that; use another radio, for example a USB one"
    return f"`{command}` failed ({output}); {advice}"
