"""The 802.11 network that a node file names, and the state of a radio as the program iw reports it."""

import ipaddress
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from roamcast.errors import RoamcastError

MODES = {"ibss": "IBSS", "mesh": "mesh point"}  # as `iw phy` names them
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
