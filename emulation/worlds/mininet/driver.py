"""The calls into Mininet-WiFi: builds a network, describes it, and updates its links on request.

This file runs in the Python that has Mininet-WiFi, which need not be ours, so it uses only Mininet-WiFi and the
standard library of Python 3.11. `network.py` starts it as a program; `roamcast.mininet` loads it into a user's script.

It exchanges JSON objects over one socket. It first receives a description of the network, and sends {"station": number}
with the descriptor of each station's namespace. Before these, it sends {"access_point": interface} likewise for each
radio of an access point. Then {"snrs": [[number, number, dB], ..]} sets links or, in a user's network,
{"at": [[number, x, y, z], ..]} moves stations. The answer is {"survey": ..}, or {"failed": message}, which ends the
exchange. Only a user's network has surveys, and only a script's stations come with an "interface".
"""

import contextlib
import ctypes
import fcntl
import json
import logging
import os
import resource
import runpy
import signal
import socket
import struct
import subprocess
import sys
import termios
import threading
import time
import traceback
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from typing import Any

MAX_MESSAGE_BYTES = 1 << 18
INTERFACE = "wlan0"
SOCKET = "ROAMCAST_MININET_SOCKET"  # environment variable: where a script that called `attach` listens
CONFIG = "wmediumd.cfg"  # in the working directory
ERROR_TABLE = "frame-errors.ax"  # likewise; wmediumd appends "ax" to the name that it is given
SNR_UPDATE = 1  # wmediumd's message type
SNR_REQUEST = struct.Struct("!B6s6si")  # type, two MAC addresses, dB
SNR_REPLY = struct.Struct(f"!{1 + SNR_REQUEST.size}xB")  # type, the request, error code
PIDFD_OPEN, PIDFD_GETFD = 434, 438  # system calls; conda-forge's Python lacks `os.pidfd_open`
SO_RCVBUFFORCE = 33
RECEIVE_BUFFER = 16 << 20  # bytes
NETLINK_GENERIC = 16
GENERIC_HEADER = struct.Struct("=IHHIIBBH")  # length, family, flags, sequence, port, command, version, reserved
REQUEST, ACKNOWLEDGE, NLMSG_ERROR = 1, 4, 2  # netlink(7)
CONTROLLER, GET_FAMILY, FAMILY_ID, FAMILY_NAME = 16, 3, 1, 2  # include/uapi/linux/genetlink.h
NEW_RADIO, RADIO_NAME = 4, 17  # drivers/net/wireless/mac80211_hwsim.h
_lock = threading.RLock()  # the prompt and the run share one connection to wmediumd


class Failed(Exception):
    """An error whose message is complete without a traceback."""


# ---- building ------------------------------------------------------------------------------------
def load(imports: str) -> None:
    """Import and configure Mininet-WiFi. `imports` is the text of lazy_imports.py."""
    logging.basicConfig(stream=sys.stderr, level=logging.WARNING)  # or Mininet-WiFi writes a file into /tmp
    exec(imports, {"__name__": "__main__"})
    from mininet.log import lg
    from mn_wifi.net import Mac80211Hwsim

    lg.propagate = False  # it has its own handler
    Mac80211Hwsim.externally_managed = True  # already loaded, or built into the kernel, where modprobe may fail
    replace_hwsim_mgmt()
    allow_handoff_within_ssid()


def replace_hwsim_mgmt() -> None:
    """Let Mininet-WiFi work without the program hwsim_mgmt, with which it creates and deletes radios."""
    from mn_wifi import clean
    from mn_wifi.module import Mac80211Hwsim

    def create_hwsim(self: Any, number: int) -> None:
        self.get_phys()  # which sets the prefix
        self.hwsim_ids.append(str(new_radio(f"{self.prefix}{number:02d}")))

    def popen(command: list[str], **options: Any) -> Any:
        # its clean-up goes on to unload the module, which deletes the radios anyway
        return subprocess.Popen(["true"] if command[0] == "hwsim_mgmt" else command, **options)

    Mac80211Hwsim.create_hwsim = create_hwsim
    clean.Popen = popen


def allow_handoff_within_ssid() -> None:
    """Make a station name its next access point before the SSID.

    In Mininet-WiFi's order, Linux first returns to the previous access point if that has the same SSID, and forgets
    the SSID when it is then sent on. The station would stay without a link.
    """
    from mn_wifi.link import IntfWireless

    def iwconfig_connect(self: Any, access_point: Any) -> None:
        self.pexec(["iwconfig", self.name, "ap", access_point.mac, "essid", access_point.ssid])
        self.setConnected(access_point)

    IntfWireless.iwconfig_connect = iwconfig_connect


def new_radio(name: str) -> int:
    """Create a mac80211_hwsim radio in this network namespace, and return its id. Raises OSError."""
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, NETLINK_GENERIC) as sock:

        def request(family: int, flags: int, command: int, attribute: int, text: str) -> bytes:
            value = text.encode() + b"\0"
            body = struct.pack("=HH", 4 + len(value), attribute) + value + bytes(-len(value) % 4)
            sock.send(GENERIC_HEADER.pack(GENERIC_HEADER.size + len(body), family, flags, 0, 0, command, 1, 0) + body)
            reply = sock.recv(MAX_MESSAGE_BYTES)
            kind, code = struct.unpack_from("=4xH10xi", reply)
            if kind == NLMSG_ERROR and code < 0:
                raise OSError(-code, os.strerror(-code), text)
            return reply

        attributes = request(CONTROLLER, REQUEST, GET_FAMILY, FAMILY_NAME, "MAC80211_HWSIM")[GENERIC_HEADER.size :]
        while (header := struct.unpack_from("=HHH", attributes))[1] != FAMILY_ID:
            attributes = attributes[header[0] + -header[0] % 4 :]
        acknowledgement = request(header[2], REQUEST | ACKNOWLEDGE, NEW_RADIO, RADIO_NAME, name)
        return int(struct.unpack_from("=16xi", acknowledgement)[0])


def create(request: dict[str, Any], **options: Any) -> tuple[Any, list[Any]]:
    """Return an unconfigured network and its stations, one per host. `options` go to Mininet_wifi."""
    from mn_wifi.link import wmediumd
    from mn_wifi.net import Mininet_wifi
    from mn_wifi.wmediumdConnector import interference

    net = Mininet_wifi(**{"link": wmediumd, "wmediumd_mode": interference, **options})
    # Mininet has just raised this limit, and mnexec makes a system call for every possible descriptor of every station
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(soft, 1024 + 2 * len(request["stations"])), hard))
    for number, (address, ip) in enumerate(request["stations"]):
        place = {"position": ",".join(map(str, request["positions"][number]))} if request["custom"] else {}
        net.addStation(f"sta{number}", mac=address, ip=ip, **place)
    return net, list(net.stations)


def add_radios(nodes: list[Any], **_: Any) -> None:
    """Give each station a radio with the interface wlan0.

    Mininet-WiFi's own method starts twenty programs per radio, to tell it from the machine's. This namespace has none.
    """
    for node in nodes:
        phy = f"mn{os.stat(f'/proc/{node.pid}/ns/net').st_ino}"  # unique on the machine
        new_radio(phy)
        for blocked in Path("/sys/class/ieee80211", phy).glob("rfkill*/soft"):
            blocked.write_text("0")
        subprocess.run(["iw", "phy", phy, "set", "netns", str(node.pid)], check=True)


def start_wmediumd() -> None:
    """Start wmediumd with the scenario's SNRs and error table, for which Mininet-WiFi has no parameters."""
    from mn_wifi.wmediumdConnector import w_server

    command = ["wmediumd", "-l", "0", "-s", "-c", CONFIG, "-x", ERROR_TABLE.removesuffix("ax")]
    subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL)
    w_server.connect()


def build(request: dict[str, Any]) -> tuple[Any, list[Any]]:
    """Build one ad hoc network with the scenario's radio. Return it and its stations, which may still be joining."""
    from mn_wifi.link import adhoc
    from mn_wifi.net import Mac80211Hwsim
    from mn_wifi.wmediumdConnector import snr

    if request["custom"]:
        net, stations = create(request, noise_th=request["noise"], mode="g", channel=1)
        net.setPropagationModel(model="logDistance", exp=request["exponent"])
    else:
        net, stations = create(request, wmediumd_mode=snr, mode="g", channel=1)
        net.start_wmediumd = start_wmediumd
    for station in stations:
        station.params.update(wlan=[INTERFACE], ip=None, ip6=None)  # the run assigns the addresses
    Mac80211Hwsim.start = staticmethod(add_radios)
    net.configureNodes()
    # its arguments are those of `iw dev wlan0 ibss join`, in that order
    cell = f"{request['cell']} beacon-interval {request['beacons']} mcast-rate {request['rate']:g}"
    for station, (_, ip) in zip(stations, request["stations"]):
        net.addLink(
            station,
            cls=adhoc,
            intf=INTERFACE,
            ssid=request["ssid"],
            mode="g",
            channel=1,
            ht_cap="fixed-freq",
            ibss=cell,
            bitrates="legacy-2.4 " + " ".join(f"{rate:g}" for rate in request["rates"]),
        )
        if request["delay"]:
            add_delay(station, request["delay"])
        station.intfs[0].ip = station.wintfs[0].ip = ip.partition("/")[0]  # for the prompt
    net.autoAssociation = False  # which sleeps more than a second a station, and is for access points
    net.build()
    time.sleep(request["beacons"] * 1.2e-3)  # wmediumd learns a station's radio and frequency from its first frame
    stations[0].wintfs[0].setTXPowerWmediumd()  # which makes it recompute its path losses, if it has any
    return net, stations


def add_delay(station: Any, seconds: float) -> None:
    """Delay a station's outgoing frames with netem. Raises Failed."""
    _, error, code = station.pexec(f"tc qdisc replace dev {INTERFACE} root netem limit 100000 delay {seconds:.6f}s")
    if code:
        raise Failed(f"radio.delay needs the kernel's module sch_netem ({error.strip()})")


def read_script(path: str) -> dict[str, Any]:
    """Run a topology script and return its globals. Raises Failed, and the script's exceptions."""
    script = runpy.run_path(path)
    if not callable(script.get("topology")):
        raise Failed(f"{path}: found no function topology(net, stations); define one (docs/how-to/emulate/mininet.md)")
    return script


def build_topology(request: dict[str, Any]) -> tuple[Any, list[Any]]:
    """Build the network of a topology script. Return it and the hosts' stations. Raises Failed."""
    from mininet.nodelib import LinuxBridge as Switch
    from mn_wifi.nodelib import LinuxBridge as AccessPoint

    path = request["topology"]
    sys.path.insert(0, os.path.dirname(path))
    sys.dont_write_bytecode = True  # as root, into the user's folder
    with script_errors(path):
        script = read_script(path)
        # the machine's Open vSwitch, which is the usual default, cannot see into the run's namespaces
        net, stations = create(request, **{"accessPoint": AccessPoint, "switch": Switch, **script.get("OPTIONS", {})})
        if problems := request["missing_for_access_points"]:
            net.addAccessPoint = partial(refuse, problems[0])
        script["topology"](net, list(stations))
        if not all(station.wintfs for station in stations):
            raise Failed(f"{path}: the stations have no radios; call net.configureNodes(), then add their links")
        net.start()
    return net, stations


def refuse(message: str, *_: Any, **__: Any) -> None:
    raise Failed(message)


@contextlib.contextmanager
def script_errors(path: str) -> Iterator[None]:
    """Convert a script's exceptions to Failed, with the script's line number."""
    try:
        yield
    except Failed:
        raise
    except (Exception, SystemExit) as error:
        lines = [frame.lineno for frame in traceback.extract_tb(error.__traceback__) if frame.filename == path]
        # Mininet prints its reason and exits with a number, so the log is needed
        if isinstance(error, SystemExit) and not isinstance(error.code, str):
            raise RuntimeError(f"{path} exited" + (f" in line {lines[-1]}" if lines else "")) from error
        where = f"{path}: line {lines[-1]}" if lines else path
        detail = " ".join(str(error).split())[:300]
        raise Failed(f"{where}: raised {type(error).__name__} ({detail}); correct the script") from None


def _syscall(number: int, *arguments: int) -> int:
    result: int = ctypes.CDLL(None, use_errno=True).syscall(number, *arguments)
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


def enlarge_buffers(pid: int) -> None:
    """Enlarge the receive buffers of a process's netlink sockets, with pidfd_getfd(2). Raises OSError."""
    process = _syscall(PIDFD_OPEN, pid, 0)
    try:
        for name in os.listdir(f"/proc/{pid}/fd"):
            if not os.readlink(f"/proc/{pid}/fd/{name}").startswith("socket:"):
                continue
            copy = _syscall(PIDFD_GETFD, process, int(name), 0)
            with socket.socket(fileno=copy) as sock:
                if sock.family == socket.AF_NETLINK:
                    sock.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, RECEIVE_BUFFER)
    finally:
        os.close(process)


def enlarge_wmediumd_buffers() -> list[str]:
    """Keep wmediumd from losing frames, as it does with 20 stations or more. Returns a note if that fails."""
    from mn_wifi.wmediumdConnector import w_server

    try:
        if w_server.connected:
            enlarge_buffers(struct.unpack("3i", w_server.sock.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))[0])
    except OSError as error:
        return [f"wmediumd may lose frames: its buffer could not be enlarged ({error.strerror}), which needs Linux 5.6"]
    return []


# ---- describing a user's network -----------------------------------------------------------------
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


def survey(net: Any, stations: list[Any]) -> dict[str, Any]:
    """Return the stations' positions, and either the medium's settings or why the links are "unknown" (links.py)."""
    from mn_wifi.propagationModels import PropagationModel as model

    state: dict[str, Any] = {"places": [position(station) for station in stations]}
    if unknown := next(unknown_link_reasons(net, stations), None):
        return {**state, "unknown": unknown}
    radios = [station.wintfs[0] for station in stations]
    state["cells"] = [f"{radio.freq} {radio.ssid}" for radio in radios]
    if net.wmediumd_mode.__name__ == "error_prob":
        number = {station: k for k, station in enumerate(stations)}
        return {**state, "errors": [[number[a.node], number[b.node], float(p)] for a, b, p in net.wlinks]}
    return {
        **state,
        "radios": [[int(radio.txpower), int(radio.antennaGain), float(radio.freq)] for radio in radios],
        "noise": int(net.noise_th),
        "exponent": round(model.exp, 1) if model.model == "logDistance" else 2.0,
        "system_loss": 1 if model.model == "logDistance" else int(model.sL),
    }


def unknown_link_reasons(net: Any, stations: list[Any]) -> Iterator[str]:
    """Yield the reasons why the hosts' radio links cannot be computed, or are not their only paths."""
    from mn_wifi.propagationModels import PropagationModel as model
    from mn_wifi.wmediumdConnector import w_server

    for node in net.nameToNode.values():
        if node not in stations and node not in net.controllers:
            yield f"{node} may forward frames but runs no node"
    for station in stations:
        if [type(radio).__name__ for radio in station.wintfs.values()] != ["adhoc"] or len(station.intfs) > 1:
            yield f"{station} has interfaces other than one ad hoc radio"
        elif station.params.get("roamcast_interface") not in (None, station.wintfs[0].name):
            yield f"the node of {station} does not use its radio directly"
    mode = net.wmediumd_mode.__name__
    if not w_server.connected or mode not in ("interference", "error_prob"):
        yield "the network does not use wmediumd's mode interference or error_prob"
    elif mode == "interference":
        if model.model not in ("logDistance", "friis"):
            yield f"the propagation model is {model.model}, not logDistance or friis"
        if net.fading_cof:
            yield "wmediumd draws random fading (fading_cof)"
        yield from (f"{station} has no position" for station in stations if position(station) is None)


# ---- during the run ------------------------------------------------------------------------------
def check_wmediumd() -> None:
    """Raise Failed if wmediumd has ended."""
    from mn_wifi.wmediumdConnector import w_server

    try:
        if w_server.connected and not w_server.sock.recv(1, socket.MSG_PEEK | socket.MSG_DONTWAIT):
            raise Failed("wmediumd has ended")
    except BlockingIOError:
        pass  # still connected
    except OSError as error:
        raise Failed(f"wmediumd has ended ({error.strerror})") from None


def move(stations: list[Any], places: list[tuple[int, float, float, float]]) -> None:
    """Send station positions to wmediumd. Raises Failed."""
    for number, x, y, z in places:
        try:
            stations[number].setPosition(f"{x:.3f},{y:.3f},{z:.3f}")
        except (OSError, ValueError) as error:
            raise Failed(f"wmediumd refused a position ({error})") from None


def set_snrs(stations: list[Any], links: list[tuple[int, int, int]]) -> None:
    """Send SNRs to wmediumd in one batch; Mininet-WiFi's own call waits for each reply. Raises Failed."""
    from mn_wifi.wmediumdConnector import w_server

    macs = [bytes.fromhex(station.wintfs[0].mac.replace(":", "")) for station in stations]
    size = SNR_REPLY.size * len(links)
    try:
        w_server.sock.sendall(b"".join(SNR_REQUEST.pack(SNR_UPDATE, macs[a], macs[b], snr) for a, b, snr in links))
        replies = w_server.sock.recv(size, socket.MSG_WAITALL)
    except OSError as error:
        raise Failed(f"wmediumd has ended ({error.strerror})") from None
    if len(replies) < size:
        raise Failed("wmediumd has ended")
    if code := max(code for (code,) in SNR_REPLY.iter_unpack(replies)):
        raise Failed(f"wmediumd refused an SNR (error {code})")


def receive(channel: socket.socket) -> dict[str, Any]:
    """Return the next message, or {} once the run has ended."""
    try:
        return dict(json.loads(channel.recv(MAX_MESSAGE_BYTES) or b"{}"))
    except ConnectionError:
        return {}


@contextlib.contextmanager
def reporting(channel: socket.socket) -> Iterator[None]:
    """Send exceptions to the run. "refused" marks those for which no log needs to be kept."""
    try:
        yield
    except Failed as error:
        channel.send(json.dumps({"failed": str(error), "refused": True}).encode())
    except (Exception, SystemExit) as error:
        message = f"Mininet-WiFi failed ({type(error).__name__}: {error}); its output is in hosts.log"
        with contextlib.suppress(OSError):
            traceback.print_exc()  # first, because the run kills this process once it has the message
        channel.send(json.dumps({"failed": message}).encode())


def send_namespace(channel: socket.socket, node: Any, message: dict[str, Any]) -> None:
    """Send a message with the descriptor of a node's network namespace."""
    with open(f"/proc/{node.pid}/ns/net") as namespace:
        socket.send_fds(channel, [json.dumps(message).encode()], [namespace.fileno()])


def serve(channel: socket.socket, net: Any, stations: list[Any], custom: bool, scripted: bool) -> None:
    """Send the stations to the run and serve its requests.

    `custom` is true if the user controls the network, and `scripted` if the user has also built it.
    """
    with reporting(channel), contextlib.suppress(ConnectionError):
        notes = enlarge_wmediumd_buffers()
        for access_point in net.aps:
            for radio in access_point.wintfs.values():
                if type(radio).__name__ == "master":  # further SSIDs share its radio
                    send_namespace(channel, access_point, {"access_point": radio.name})
        for number, station in enumerate(stations):
            message = {"station": number, "notes": notes, "interface": interface(net, station) if scripted else None}
            send_namespace(channel, station, message)
        while request := receive(channel):
            with _lock:
                check_wmediumd()
                if custom:
                    move(stations, request["at"])
                elif request["snrs"]:
                    set_snrs(stations, request["snrs"])
                reply = {"survey": survey(net, stations) if custom else None}
            channel.send(json.dumps(reply).encode())


def prompt(net: Any, listener: socket.socket) -> None:
    """Run Mininet-WiFi's prompt on a new terminal, whose other end goes to the first client (prompt.py)."""
    from mininet.log import setLogLevel
    from mn_wifi.cli import CLI

    class Prompt(CLI):  # type: ignore[misc]
        def onecmd(self, line: str) -> Any:
            try:
                with _lock if self.parseline(line)[0] in ("py", "px") else contextlib.nullcontext():
                    return super().onecmd(line)
            except Exception as error:  # a mistyped command must not end the run
                print(f"{type(error).__name__}: {error}", flush=True)

    setLogLevel("output")
    with listener, listener.accept()[0] as client:
        log = os.dup(2)
        (outer, inner) = os.openpty()
        os.setsid()
        fcntl.ioctl(inner, termios.TIOCSCTTY, 0)  # Ctrl-C interrupts the command at the prompt, not the run
        signal.signal(signal.SIGINT, signal.default_int_handler)
        socket.send_fds(client, [b"terminal"], [outer])
        for standard in (0, 1, 2):
            os.dup2(inner, standard)
        Prompt(net)
        signal.signal(signal.SIGINT, signal.SIG_IGN)
        print("The run continues to its end; Ctrl-C stops it early.", flush=True)
        for standard in (1, 2):
            os.dup2(log, standard)


def main(*descriptors: int) -> None:
    """Build and serve a network. `descriptors` are the run's socket and, optionally, the prompt's listener."""
    channel, *listeners = (socket.socket(fileno=descriptor) for descriptor in descriptors)
    for sock in (channel, *listeners):
        sock.set_inheritable(False)
    os.dup2(2, 1)  # what Mininet-WiFi prints goes to the log
    with reporting(channel):
        request = receive(channel)
        load(request["imports"])
        net, stations = build_topology(request) if request["topology"] else build(request)
        serving = threading.Thread(
            target=serve, args=(channel, net, stations, request["custom"], bool(request["topology"]))
        )
        serving.start()
        if listeners:
            prompt(net, listeners[0])  # in the main thread, which gets the signals
        serving.join()


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
