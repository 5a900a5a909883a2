"""Describing a user's network: the nodes' interfaces, the radios, and all that decides who can reach whom.

Like the driver, this file runs in Mininet-WiFi's Python, and needs only the standard library of Python 3.11.
"""

import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from roamcast.emulation.worlds.mininet import patches
from roamcast.emulation.worlds.mininet.patches import Failed

SECOND_ADDRESS = 0x40  # the bit of the first byte that turns a radio's permanent address into hwsim's name for it
# By Mininet-WiFi's class, the kind of a radio's interface. The classes with None only repeat an access point's.
KINDS = {
    "adhoc": "adhoc",
    "mesh": "mesh",
    "managed": "client",
    "_4addrClient": "client",
    "master": "access_point",
    "WifiDirectLink": "direct",
    "VirtualMaster": None,
    "_4addrAP": None,
}
MODELS = ("friis", "logDistance", "logNormalShadowing", "twoRayGround", "ITU")
MODES = ("a", "b", "g", "n", "n2", "n5")
OPEN_CHANNELS = range(2412, 2463)  # MHz that every country allows
MAX_WIDTH = 40  # MHz
DEFAULT_CCA = -90  # dBm
MAX_FADING = 30  # dB


def interface(net: Any, station: Any) -> dict[str, Any]:
    """Return the fields of `plan.Interface` for a station's node. Raises Failed."""
    radios = {radio.name: type(radio).__name__ for radio in station.wintfs.values()}
    linked = [name for name, mode in radios.items() if mode != "managed" or net.aps]
    name = station.params.get("roamcast_interface") or next(iter(linked), None)
    if name is None:
        raise Failed(
            f"station {station} has no ad hoc or mesh link, and there is no access point; add one, such as "
            f"net.addLink({station}, cls=adhoc, intf='{station}-wlan0')"
        )
    link = json.loads(station.pexec(["ip", "-json", "address", "show", "dev", name])[0] or "[{}]")[0]
    ips = [one["local"] for one in link.get("addr_info", ()) if one["family"] == "inet"]
    if not ips:
        raise Failed(
            f"station {station} has no interface {name} with an IPv4 address; give it one, or name another interface "
            "in the station's parameter roamcast_interface"
        )
    beneath = [] if name in radios or name in station.intfNames() else linked
    access_points = {}
    if radios.get(name) == "managed":
        access_points = {
            radio.mac.lower(): str(node) for node in net.aps for radio in node.wintfs.values() if radio.mac
        }
    return {
        "name": name,
        "mac": link.get("address", "").replace(":", ""),
        "ip": ips[0],
        "radios": beneath,
        "wired": name not in radios and not beneath,
        "ad_hoc": radios.get(name) == "adhoc",
        "access_points": access_points,
    }


def position(station: Any) -> list[float] | None:
    """Return [x, y, z] in meters, or None for a station without a position."""
    place = getattr(station, "position", None)
    return None if place is None else [*map(float, place), 0.0][:3]


def hwsim_address(permanent: str) -> str:
    """Return hwsim's name, in hex, for the radio that has an interface with this permanent address."""
    address = bytearray.fromhex(permanent.replace(":", ""))
    address[0] |= SECOND_ADDRESS
    return address.hex()


def unsupported(net: Any) -> Iterator[str]:
    """Yield a message, with its fix, for each setting of a script that our medium cannot apply."""
    from mn_wifi.propagationModels import PropagationModel

    if PropagationModel.model not in MODELS:
        yield f"the propagation model {PropagationModel.model} is not supported; use one of {', '.join(MODELS)}"
    if _mode(net) == "spec_prob":
        yield "wmediumd_mode=spec_prob is not supported; use error_prob"
    if net.cca_th != DEFAULT_CCA:
        yield "cca_th is not supported, because a radio senses what it can receive; leave it out, and set noise_th"
    if not 0 <= net.fading_cof <= MAX_FADING:
        yield f"found fading_cof={net.fading_cof}; give a standard deviation from 0 to {MAX_FADING} dB"
    for node in net.nameToNode.values():
        for radio in getattr(node, "wintfs", {}).values():
            mode = getattr(radio, "mode", "g")  # a further interface of a radio has few settings
            if type(radio).__name__ == "ITSLink":
                yield f'{node}: ITSLink is not supported; use cls=adhoc, or no script and radio.standard = "802.11p"'
            elif mode not in MODES:
                yield f"{node}: mode={mode!r} is not supported; use one of {', '.join(MODES)}"
            elif int(getattr(radio, "band", 20)) > MAX_WIDTH:
                yield f"{node}: a channel of {radio.band} MHz is not supported; use 20 or 40 in band and ht_cap"
            elif KINDS.get(type(radio).__name__) in ("adhoc", "mesh", "access_point") and _is_forbidden(radio):
                yield f"{node}: Linux may not send on {radio.freq} GHz here; use the channels 1 to 11, or 36 to 48"
            elif any(key in str(getattr(radio, "config", "")) for key in ("wmm_ac_", "tx_queue_")):
                yield f"{node}: wmm_ac_ and tx_queue_ are not supported, as frames have no priority; remove them"


def _is_forbidden(radio: Any) -> bool:
    """Return whether the kernel's regulations keep a radio from beginning a network on its channel."""
    frequency = round(float(radio.freq) * 1000)
    if frequency in OPEN_CHANNELS:
        return False
    number = radio.pexec(["iw", "dev", radio.name, "info"])[0].partition("wiphy ")[2].split()[:1]
    channels = radio.pexec(["iw", f"phy#{''.join(number)}", "info"])[0]
    return bool(re.search(rf"\* {frequency}(\.0)? MHz .*\((no IR|disabled)\)", channels))


class Survey:
    """The state of a script's network. The hosts' radios have the hosts' numbers, and all others follow.

    A *port* is an interface on the air or on a cable. `links.py` reads these fields of it:
        kind: "cable", or a value of KINDS.
        host: The host that has it, or None. It is `used` if the host's node sends through it.
        radio, cell: Its radio's number, and the name of its ad hoc cell or mesh.
        peer: The port at the other end of its cable, while that is up.
        forwards: Whether it sends on over the air what it has received.
        bridge: The switch or access point that joins it with other ports. No frame passes between two `isolated` ones.
    """

    def __init__(self, net: Any, stations: list[Any], interfaces: list[dict[str, Any]]) -> None:
        """`interfaces` has the result of `interface` for each station. Raises Failed."""
        self._net = net
        self._stations = stations
        self._hosts = {station: host for host, station in enumerate(stations)}
        self._used = [own["radios"] or [own["name"]] for own in interfaces]  # by host, the names of its ports
        self._is_beneath = [bool(own["radios"]) for own in interfaces]
        self._addresses: dict[patches.Name, str] = {}
        self._numbers: dict[str, int] = {}  # by hardware address
        self._states: dict[int, dict[str, Any]] = {}  # by radio, as last seen
        self._links: dict[patches.Name, dict[str, Any]] = {}  # as `ip link` showed them before the run
        for node in net.nameToNode.values():
            for link in json.loads(node.pexec(["ip", "-json", "-details", "link"])[0] or "[]"):
                self._links[node.name, link["ifname"]] = link
        for radio in self.radios():
            self._numbers.setdefault(self._address(radio.node, radio.name), len(self._numbers))

    def first(self) -> dict[str, Any]:
        """Return `take`, and what the medium must know before it takes over."""
        macs = {}
        unused = set(self._numbers.values())
        for radio in self.radios():
            link = self._links[radio.node.name, radio.name]
            macs[link["address"].replace(":", "")] = number = self._number(radio.node, radio.name)
            if "UP" in link["flags"]:
                unused.discard(number)
        in_use = [radio for number, radio in self._first_interfaces().items() if number not in unused]
        standard = "802.11g" if any(float(radio.freq) < 3 for radio in in_use) else "802.11a"
        fixed = {"addresses": list(self._numbers), "macs": macs, "unused": sorted(unused), "standard": standard}
        return self.take() | fixed

    def take(self) -> dict[str, Any]:
        """Return the present state, which `signals.py` and `links.py` read. Raises Failed."""
        from mn_wifi.propagationModels import PropagationModel as model

        radios = list(self.radios())
        if late := [radio for radio in radios if self._address(radio.node, radio.name) not in self._numbers]:
            raise Failed(f"{late[0].node} got the radio {late[0].name} during the run; add it before")
        for number, radio in self._first_interfaces().items():
            self._states[number] = self._radio_state(radio)
        ports = [*map(self._radio_port, radios)]
        ports += self._cable_ports(len(ports))
        return {
            "places": [position(station) for station in self._stations],
            "radios": [self._states[number] for number in range(len(self._numbers))],
            "ports": ports,
            "unknown": next(self._unknown_paths(ports), None),
            "mode": _mode(self._net),
            "links": self._listed_links(),
            "noise": int(self._net.noise_th),
            "fading": float(self._net.fading_cof),
            "model": {
                "name": model.model,
                "exponent": model.exp,
                "system_loss": model.sL,
                "deviation": model.variance,  # Mininet-WiFi uses it as a standard deviation
                "power_loss": model.pL,
                "floor_loss": model.lF * model.nFloors,
            },
        }

    def radios(self) -> Iterator[Any]:
        """Yield the interfaces of all virtual radios, beginning with one for each host."""
        own = []
        for station, used in zip(self._stations, self._used):
            candidates = [radio for radio in station.wintfs.values() if radio.name in used]
            own.append([*candidates, station.wintfs[0]][0])
        yield from own
        for node in self._net.nameToNode.values():
            for radio in getattr(node, "wintfs", {}).values():
                if KINDS.get(type(radio).__name__) and radio not in own:
                    yield radio

    def _first_interfaces(self) -> dict[int, Any]:
        """Return by number the interface that has each radio's settings."""
        first: dict[int, Any] = {}
        for radio in self.radios():
            first.setdefault(self._number(radio.node, radio.name), radio)
        return first

    def _address(self, node: Any, name: str) -> str:
        if (node.name, name) not in self._addresses:
            output, error, code = node.pexec(["ethtool", "--show-permaddr", name])
            if code:
                raise Failed(f"{node} has no radio {name} ({error.strip()}); check its links")
            self._addresses[node.name, name] = hwsim_address(output.split()[-1])
        return self._addresses[node.name, name]

    def _number(self, node: Any, name: str) -> int:
        return self._numbers[self._address(node, name)]

    def _radio_state(self, radio: Any) -> dict[str, Any]:
        given = {
            "power": radio.txpower,
            "gain": radio.antennaGain,
            "height": radio.antennaHeight,
            "medium": radio.medium_id,
        }
        told = {key: patches.settings.get((key, (radio.node.name, radio.name)), given[key]) for key in given}
        return {
            **{key: float(value) for key, value in told.items()},
            "host": self._hosts.get(radio.node),
            "place": position(radio.node),
            "frequency": round(float(radio.freq) * 1000),
        }

    def _listed_links(self) -> list[list[float]]:
        """Return [radio, radio, value] for the links that have an SNR (dB) or an error probability of their own."""
        mode = _mode(self._net)
        ends = []
        if mode == "error_prob":
            ends += [((a.node.name, a.name), (b.node.name, b.name), share) for a, b, share in self._net.wlinks]
        ends += [(a, b, value) for (kind, a, b), value in list(patches.links.items()) if kind == mode]
        net = self._net
        return [[self._number(net[a[0]], a[1]), self._number(net[b[0]], b[1]), float(value)] for a, b, value in ends]

    def _port(self, node: Any, name: str, kind: str | None) -> dict[str, Any]:
        host = self._hosts.get(node)
        in_bridge = self._links.get((node.name, name), {}).get("linkinfo", {}).get("info_slave_data", {})
        return {
            "kind": kind,
            "host": host,
            "used": host is not None and name in self._used[host],
            "radio": None,
            "cell": None,
            "peer": None,
            "forwards": False,
            "bridge": node.name if self._is_bridge(node) else None,
            "isolated": bool(in_bridge.get("isolated")),
        }

    def _radio_port(self, radio: Any) -> dict[str, Any]:
        kind = KINDS.get(type(radio).__name__)
        port = self._port(radio.node, radio.name, kind)
        port["radio"] = self._number(radio.node, radio.name)
        if kind == "adhoc":  # a fixed BSSID decides, whatever the SSID
            port["cell"] = radio.ssid if radio.passwd else radio.ibss.lower()
            port["forwards"] = radio.proto == "batman_adv" or (port["used"] and self._is_beneath[port["host"]])
        elif kind == "mesh":
            port["cell"] = radio.ssid
            port["forwards"] = True
        elif kind == "access_point":
            port["forwards"] = not radio.client_isolation
        return port

    def _cable_ports(self, first: int) -> list[dict[str, Any]]:
        """Return both ends of each cable, numbered from `first` on."""
        from mininet.link import Link

        ports: list[dict[str, Any]] = []
        for link in self._net.links:
            if not isinstance(link, Link) or type(link).__name__ == "_4address":
                continue
            near, far = (self._port(end.node, end.name, "cable") for end in (link.intf1, link.intf2))
            if _has_carrier(link.intf1) and _has_carrier(link.intf2):
                far["peer"] = first + len(ports)
                near["peer"] = far["peer"] + 1
            ports += [near, far]
        return ports

    def _is_bridge(self, node: Any) -> bool:
        return node not in self._hosts and (node in self._net.aps or node in self._net.switches)

    def _unknown_paths(self, ports: list[dict[str, Any]]) -> Iterator[str]:
        """Yield the reasons why frames may take paths that the ports do not show."""
        for node in self._net.nameToNode.values():
            for radio in getattr(node, "wintfs", {}).values():
                if KINDS.get(type(radio).__name__, "direct") == "direct":
                    yield f"{node} has a link of the class {type(radio).__name__}"
            if node not in self._hosts and not self._is_bridge(node) and len(set(node.intfNames()) - {"lo"}) > 1:
                yield f"{node} may forward frames but runs no node"
        connected = {port["host"] for port in ports if port["used"]}
        for station, host in self._hosts.items():
            if host not in connected:
                yield f"the node of {station} uses neither a radio nor a cable directly"


def _mode(net: Any) -> str:
    """Return the name of the `wmediumd_mode`, or "positions" for a script that asks for no wmediumd."""
    return str(net.wmediumd_mode.__name__) if net.link.__name__ == "wmediumd" else "positions"


def _has_carrier(end: Any) -> bool:
    """Return whether a cable's end is up. Only those of switches and access points are visible from here."""
    if end.node.inNamespace:
        return True
    state = Path("/sys/class/net", end.name, "operstate")
    return state.exists() and state.read_text().strip() in ("up", "unknown")
