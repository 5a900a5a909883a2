"""Creating a mac80211_hwsim radio in a host's namespace, and joining it to the ad hoc network.

Each namespace has its own hwsim netlink socket, so concurrent runs are isolated, and a radio is removed with its
namespace. See drivers/net/wireless/mac80211_hwsim.h and include/uapi/linux/nl80211.h in the kernel.
"""

import ctypes
import errno
import fcntl
import os
import socket
import struct
import subprocess
import time

from roamcast.emulation import addresses
from roamcast.emulation.linux import genetlink, kernel, netlink, programs
from roamcast.emulation.realtime.plan import Plan
from roamcast.emulation.worlds.hwsim import frames
from roamcast.node.host.network.netlink import attribute
from roamcast.topologies.scenario.schema.radio import LogDistanceRadio, UnitDiskRadio

MODULE = "mac80211_hwsim"
HWSIM, NL80211 = "MAC80211_HWSIM", "nl80211"  # families of generic netlink
REGISTER = 1
NEW_RADIO = 4
CHANNELS = 9
CUSTOM_REGULATION = 12
PERMANENT_ADDRESS = 22
SET_INTERFACE = 6
JOIN_IBSS = 43
IFINDEX = 3
IFTYPE = 5
MAC = 6
FREQUENCY = 38
SSID = 52
FIXED = 60
BEACON_INTERVAL = 12
BASIC_RATES = 36
GROUP_RATE = 107
ADHOC = 1
NETWORK = b"roamcast"
BEACONS = 1000  # interval in units of 1.024 ms; long, because hwsim radios never suppress their beacons
PORT = 1 << 30  # above all pids: hwsim unregisters its medium when any netlink socket with this port id closes
RECEIVE_BUFFER = 1 << 22  # bytes: some 2,000 frames that the medium has not read yet
SO_RCVBUFFORCE = 33
SIOCETHTOOL = 0x8946
GSTRINGS = 0x1B
GSTATS = 0x1D
GSSET_INFO = 0x37
STATISTICS = 1
NAME_BYTES = 32
SIOCGIFFLAGS = 0x8913  # netdevice(7)
IFF_RUNNING = 0x40  # netdevice(7)
JOIN_TIMEOUT = 20.0  # s
POLL = 0.02  # s
NEEDS_ROOT = "this kernel's radios need root; repeat the command with sudo, or run `roamcast guest build` first"


class NotJoined(Exception):
    """A radio did not join its network in time."""


def station(namespace: int) -> bytes:
    """Return the unique hardware address of the radio in a namespace, given the namespace's descriptor."""
    return b"\x06\x00" + os.fstat(namespace).st_ino.to_bytes(4, "big")


def make(plan: Plan, host: int) -> int:
    """Enter a new namespace, create the host's radio, and return the descriptor for its frames.

    Raises NotJoined, kernel.Unsupported and OSError.
    """
    kernel.make_network()
    port = attach()
    join(plan, host, frames.FREQUENCY)
    port.setblocking(False)
    return port.detach()


def join(plan: Plan, host: int, frequency: int) -> None:
    """Give this namespace's radio the host's addresses, and have it join the ad hoc network on `frequency` (MHz).

    Its interface must be down. Raises NotJoined and OSError.
    """
    index = socket.if_nametoindex(addresses.INTERFACE)
    with genetlink.open_socket() as control:
        kind = genetlink.family(control, NL80211)
        genetlink.request(control, kind, SET_INTERFACE, _u32(IFINDEX, index) + _u32(IFTYPE, ADHOC))
        neighbors = netlink.permanent_neighbors(plan.hosts, index) if plan.neighbors else b""
        netlink.set_up(host, neighbors, index)
        genetlink.request(control, kind, JOIN_IBSS, join_attributes(index, plan.scenario.radio, frequency))
    await_carrier(addresses.INTERFACE, JOIN_TIMEOUT)


def attach() -> socket.socket:
    """Create a radio in this namespace and return the socket registered as its medium. Raises kernel.Unsupported."""
    try:
        port = genetlink.open_socket(PORT)
        kind = genetlink.family(port, HWSIM)
        with open("/proc/self/ns/net") as namespace:
            address = attribute(PERMANENT_ADDRESS, station(namespace.fileno()))
        genetlink.request(port, kind, NEW_RADIO, address + _u32(CHANNELS, 1) + _u32(CUSTOM_REGULATION, 0))
        register(port, RECEIVE_BUFFER)
    except OSError as error:
        raise kernel.Unsupported(
            f'{MODULE} cannot create a radio ({error.strerror}); use `run.world="netns"`'
        ) from None
    return port


def register(port: socket.socket, buffer: int) -> None:
    """Make a socket the medium of all radios that are created in its namespace, with `buffer` bytes for their frames.

    Raises kernel.Unsupported, and OSError with EBUSY if they have a medium.
    """
    try:
        port.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, buffer)
    except PermissionError:  # unprivileged users are limited by net.core.rmem_max
        port.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, buffer)
    try:
        genetlink.request(port, genetlink.family(port, HWSIM), REGISTER)
    except OSError as error:
        if error.errno != errno.EOPNOTSUPP:
            raise
        raise kernel.Unsupported(
            f"{MODULE} has radios with several channels and cannot use an external medium; reload it "
            f"as root (modprobe -r {MODULE}; modprobe {MODULE} radios=0)"
        ) from None


def join_attributes(index: int, radio: UnitDiskRadio | LogDistanceRadio, frequency: int = frames.FREQUENCY) -> bytes:
    """Return the JOIN_IBSS attributes for interface `index`, the scenario's [radio] and `frequency` (MHz)."""
    known = frames.rates(frequency)
    base, data = (known[frames.rate_index(rate, frequency)] for rate in (radio.base_rate, radio.data_rate))
    basic = bytes(rate // 500_000 for rate in sorted({base, data}))
    return (
        _u32(IFINDEX, index)
        + attribute(SSID, NETWORK)
        + _u32(FREQUENCY, frequency)
        + attribute(FIXED, b"")
        + attribute(MAC, frames.BSSID)
        + _u32(BEACON_INTERVAL, BEACONS)
        + attribute(BASIC_RATES, basic)
        + _u32(GROUP_RATE, base // 100_000)
    )


def await_carrier(interface: str, timeout: float) -> None:
    """Wait until an interface of this namespace is part of a network. Raises NotJoined after `timeout` s."""
    deadline = time.monotonic() + timeout
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        while True:
            reply = fcntl.ioctl(probe, SIOCGIFFLAGS, struct.pack("16sH22x", interface.encode(), 0))
            if struct.unpack_from("=H", reply, 16)[0] & IFF_RUNNING:
                return
            if time.monotonic() > deadline:
                raise NotJoined(
                    f"its radio {interface} did not join the ad hoc network in {timeout:g} s; the kernel's log "
                    '(dmesg) may show why, and `run.world="netns"` needs no radios'
                )
            time.sleep(POLL)


def dropped(interface: str) -> int:
    """Return the radio's dropped and failed transmissions (include/uapi/linux/ethtool.h). Raises OSError."""
    query = bytearray(struct.pack("=IIQI", GSSET_INFO, 0, 1 << STATISTICS, 0))
    _ethtool(interface, query)
    (count,) = struct.unpack_from("=I", query, 16)
    names = bytearray(struct.pack("=III", GSTRINGS, STATISTICS, count) + bytes(count * NAME_BYTES))
    values = bytearray(struct.pack("=II", GSTATS, count) + bytes(8 * count))
    _ethtool(interface, names)
    _ethtool(interface, values)
    counters: dict[str, int] = {
        names[12 + k * NAME_BYTES :][:NAME_BYTES].rstrip(b"\0").decode(): value
        for k, (value,) in enumerate(struct.iter_unpack("=Q", values[8:]))
    }
    return counters.get("d_tx_dropped", 0) + counters.get("d_tx_failed", 0)


def _ethtool(interface: str, command: bytearray) -> None:
    buffer = (ctypes.c_char * len(command)).from_buffer(command)
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        fcntl.ioctl(probe, SIOCETHTOOL, struct.pack("16sP16x", interface.encode(), ctypes.addressof(buffer)))


def missing() -> list[str]:
    """Return the reasons why this machine cannot create radios in namespaces."""
    if reason := load_module():
        return [reason if reason == NEEDS_ROOT else f'{reason}; add `virtual_time=True`, or use `run.world="netns"`']
    return kernel.missing_support(lambda: attach().close())


def missing_modprobe() -> list[str]:
    """Return a message, with its fix, if this machine has no program that loads modules."""
    return programs.missing({"modprobe": "kmod"}, f"loading {MODULE}")


def load_module() -> str | None:
    """Load mac80211_hwsim if necessary. Return None if it is available, otherwise the reason, such as NEEDS_ROOT."""
    if _is_loaded():
        return None
    is_root = os.geteuid() == 0
    name, *arguments = ("modprobe", MODULE, "radios=0") if is_root else ("modinfo", "-n", MODULE)
    if (program := programs.which(name)) is None:
        return f"{MODULE} is not loaded (there is no {name})"
    result = subprocess.run([program, *arguments], stdin=subprocess.DEVNULL, capture_output=True, text=True)
    if result.returncode:
        reason = (result.stderr.strip().splitlines() or ["no output"])[-1].removeprefix(f"{name}: ")
        return f"this kernel ({os.uname().release}) has no {MODULE} ({reason})"
    if not is_root:
        return NEEDS_ROOT
    return None if _is_loaded() else f"{MODULE} is loaded but does not answer"


def _is_loaded() -> bool:
    try:
        with genetlink.open_socket() as control:
            genetlink.family(control, HWSIM)
    except OSError:
        return False
    return True


def _u32(kind: int, value: int) -> bytes:
    return attribute(kind, struct.pack("=I", value))
