"""The calls into Mininet-WiFi: builds a network, and moves its stations on request.

This file runs in the Python that has Mininet-WiFi, which need not be ours, so it uses only Mininet-WiFi and the
standard library of Python 3.11. `network.py` starts it as a program; `roamcast.mininet` loads it into a user's script.

It exchanges JSON objects over one socket. It first receives a description of the network, and sends {"station": number}
with the descriptor of each station's namespace; a script's stations come with an "interface". Next it sends
{"survey": ..} with the descriptor of the namespace in which the radios were created. From then on, it answers each
{"at": [[number, x, y, z], ..], "started": [number, ..]} with a new survey. {"failed": message} ends the exchange.
"""

import contextlib
import fcntl
import json
import logging
import os
import resource
import runpy
import signal
import socket
import sys
import termios
import threading
import time
import traceback
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from roamcast.emulation.worlds.mininet import lazy_imports, own_wmediumd, patches, survey
from roamcast.emulation.worlds.mininet.patches import Failed

MAX_MESSAGE_BYTES = 1 << 18
INTERFACE = "wlan0"
SOCKET = "ROAMCAST_MININET_SOCKET"  # environment variable: where a script that called `attach` listens
JOIN_INTERVAL = 1.0  # s between two looks at the stations that are joining an access point
_lock = threading.RLock()  # the prompt and the run both change the network


# ---- building ------------------------------------------------------------------------------------
def load() -> None:
    """Import and configure Mininet-WiFi."""
    logging.basicConfig(stream=sys.stderr, level=logging.WARNING)  # or Mininet-WiFi writes a file into /tmp
    lazy_imports.import_mininet_wifi()
    from mininet.log import lg
    from mn_wifi.net import Mac80211Hwsim

    lg.propagate = False  # it has its own handler
    Mac80211Hwsim.externally_managed = True  # already loaded, or built into the kernel, where modprobe may fail
    patches.replace_hwsim_mgmt()
    patches.replace_iwconfig()
    patches.replace_wmediumd()


def create(request: dict[str, Any], **options: Any) -> tuple[Any, list[Any]]:
    """Return an unconfigured network and its stations, one per host. `options` go to Mininet_wifi."""
    from mn_wifi.link import wmediumd  # with which Mininet-WiFi leaves the links to a medium, and not to tc
    from mn_wifi.net import Mininet_wifi
    from mn_wifi.wmediumdConnector import interference

    net = Mininet_wifi(**{"link": wmediumd, "wmediumd_mode": interference, **options})
    # Mininet has just raised this limit, and mnexec makes a system call for every possible descriptor of every station
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(soft, 1024 + 2 * len(request["stations"])), hard))
    for number, (address, ip) in enumerate(request["stations"]):
        place = {"position": ",".join(map(str, request["positions"][number]))} if "positions" in request else {}
        net.addStation(f"sta{number}", mac=address, ip=ip, **place)
    return net, list(net.stations)


def add_radios(nodes: list[Any], **_: Any) -> None:
    """Give each station a radio with the interface wlan0.

    Mininet-WiFi's own method starts twenty programs per radio, to tell it from the machine's. This namespace has none.
    """
    for node in nodes:
        phy = f"mn{os.stat(f'/proc/{node.pid}/ns/net').st_ino}"  # unique on the machine
        patches.new_radio(phy)
        for blocked in Path("/sys/class/ieee80211", phy).glob("rfkill*/soft"):
            blocked.write_text("0")
        node.params["permanent_address"] = Path("/sys/class/ieee80211", phy, "macaddress").read_text().strip()
        patches.move_radio(int(Path("/sys/class/ieee80211", phy, "index").read_text()), node.pid)


def build(request: dict[str, Any]) -> tuple[Any, list[Any]]:
    """Create stations whose radios are down, and return the network and them. The run joins them to one cell."""
    from mn_wifi.link import IntfWireless
    from mn_wifi.net import Mac80211Hwsim

    net, stations = create(request)
    if "positions" not in request:  # only the prompt uses the objects for the radios, which take a dozen programs each
        add_radios(stations)
        return net, stations
    for station in stations:
        station.params.update(wlan=[INTERFACE], ip=None, ip6=None)  # the run assigns the addresses
    Mac80211Hwsim.start = staticmethod(add_radios)
    net.configureNodes()
    net.autoAssociation = False  # which is for access points
    net.build()
    for station, (_, ip) in zip(stations, request["stations"]):
        station.wintfs[0].ipLink("down")
        station.intfs[0].ip = station.wintfs[0].ip = ip.partition("/")[0]
    for call in ("setTxPower", "setRange", "setAntennaGain", "setAntennaHeight", "setChannel", "setMediumId"):
        message = f"{call} has no effect, because the scenario's radio applies; set it there, or use a topology script"
        setattr(IntfWireless, call, patches.refusal(message))
    return net, stations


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
            net.addAccessPoint = patches.refusal(problems[0])
        check_links(net)
        script["topology"](net, list(stations))
        if not all(station.wintfs for station in stations):
            raise Failed(f"{path}: the stations have no radios; call net.configureNodes(), then add their links")
        net.start()
    return net, stations


def check_links(net: Any) -> None:
    """Make `net.addLink` raise ValueError for the arguments that Mininet-WiFi would drop without a word."""
    add_link = net.addLink

    def checked(*nodes: Any, **options: Any) -> Any:
        if "error_prob" in options and net.wmediumd_mode.__name__ != "error_prob":
            raise ValueError('error_prob needs OPTIONS = {"wmediumd_mode": error_prob}')
        is_open_cell = getattr(options.get("cls"), "__name__", "") == "adhoc" and not options.get("passwd")
        if "bitrates" in options and not is_open_cell:
            raise ValueError("bitrates works only for cls=adhoc without passwd; call the interface's set_bitrates")
        return add_link(*nodes, **options)

    net.addLink = checked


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


# ---- during the run ------------------------------------------------------------------------------
class Stations:
    """The hosts' stations. `interfaces` has the one that each node uses, if the user's script has chosen them."""

    def __init__(self, net: Any, stations: list[Any], scripted: bool) -> None:
        """Raises Failed."""
        self.interfaces = [survey.interface(net, station) if scripted else None for station in stations]
        self._stations = stations
        self._survey = None
        self._clients = {}  # by host, the radio with which it joins access points
        self._next_look = 0.0  # s on the monotonic clock
        if own := [interface for interface in self.interfaces if interface is not None]:
            self._survey = survey.Survey(net, stations, own)
            for radio in self._survey.radios():
                patches.apply_mode(radio)
            for host, interface in enumerate(own):
                if interface["access_points"]:
                    self._clients[host] = stations[host].getNameToWintf(interface["name"])

    def first_survey(self) -> dict[str, Any]:
        if self._survey is not None:
            return self._survey.first()
        return {"addresses": [survey.hwsim_address(station.params["permanent_address"]) for station in self._stations]}

    def update(self, at: list[tuple[int, float, float, float]], started: list[int]) -> dict[str, Any]:
        """Move stations, have those that were off rejoin their access points, and return a survey. Raises Failed."""
        own_wmediumd.check()
        for host, x, y, z in at:
            self._stations[host].setPosition(f"{x:.3f},{y:.3f},{z:.3f}")
        patches.joining.update(self._clients[host] for host in started if host in self._clients)
        if time.monotonic() >= self._next_look:
            self._next_look = time.monotonic() + JOIN_INTERVAL
            for radio in self._clients.values():
                if radio in patches.joining:
                    patches.keep_joining(radio)
        if self._survey is not None:
            return self._survey.take()
        return {"places": [survey.position(station) for station in self._stations]}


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


def send_namespace(channel: socket.socket, pid: object, message: dict[str, Any]) -> None:
    """Send a message with the descriptor of a process's network namespace."""
    with open(f"/proc/{pid}/ns/net") as namespace:
        socket.send_fds(channel, [json.dumps(message).encode()], [namespace.fileno()])


def serve(channel: socket.socket, net: Any, stations: list[Any], scripted: bool) -> None:
    """Send the stations to the run and serve its requests. `scripted` is true if the user has built the network."""
    with reporting(channel), contextlib.suppress(ConnectionError):
        with _lock:
            hosts = Stations(net, stations, scripted)
            first = {
                "survey": hosts.first_survey() | {"notes": own_wmediumd.prepare()},
                "unsupported": list(survey.unsupported(net)),
            }
        for number, station in enumerate(stations):
            send_namespace(channel, station.pid, {"station": number, "interface": hosts.interfaces[number]})
        send_namespace(channel, "self", first)
        while request := receive(channel):
            with _lock:
                reply = {"survey": hosts.update(request["at"], request["started"])}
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
        load()
        net, stations = build_topology(request) if request["topology"] else build(request)
        serving = threading.Thread(target=serve, args=(channel, net, stations, bool(request["topology"])))
        serving.start()
        if listeners:
            prompt(net, listeners[0])  # in the main thread, which gets the signals
        serving.join()
