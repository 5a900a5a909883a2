"""Plans the commands that put an 802.11 interface into ad hoc or mesh mode. `wifi_control` runs them."""

import hashlib
import ipaddress
from collections.abc import Sequence
from itertools import pairwise
from typing import NamedTuple

from roamcast.node.host.network import neighbor_cache
from roamcast.node.host.network.wifi_setup import MODES, UNBLOCK, Interface, Network
from roamcast.node.schema.ieee80211 import DSSS, OFDM

TYPES = {"ibss": "ibss", "mesh": "mp"}  # as `iw dev ... set type` names them


class Step(NamedTuple):
    """A command and its purpose. An `optional` one may fail, because not every driver supports it."""

    command: tuple[str, ...]
    why: str
    optional: bool = False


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
