"""Lends the device to an emulated run, and connects it to that run's network."""

import fcntl
import ipaddress
import re
import select
import shutil
import signal
import socket
import time
from contextlib import ExitStack, suppress

from roamcast.extensions.deployment.fleet.device.agent.layout import (
    COMMAND,
    ENABLED,
    HAS_SYSTEMD,
    LEASE_FILE,
    RADIO_UNIT,
    RUN_FILE,
    RUNS,
)
from roamcast.extensions.deployment.fleet.device.agent.records import check_run_folder
from roamcast.extensions.deployment.fleet.device.agent.services import STOP_TIMEOUT, stop
from roamcast.extensions.deployment.fleet.device.agent.status import state
from roamcast.extensions.deployment.fleet.device.agent.system import (
    AgentError,
    as_node_user,
    query_program,
    run_program,
)
from roamcast.extensions.deployment.fleet.device.agent.wifi import carries_ssh

LEASE_TIMEOUT = 20  # Seconds without a request after which an emulated run is taken for dead.
PROBE_TYPE = 0x88B6  # The EtherType of probes, which IEEE 802 reserves for local experiments.
_lease = ExitStack()  # The steps that undo an emulated run's changes when its session ends.
_is_leased = False


def is_leased() -> bool:
    """Return whether this session has reserved the device."""
    return _is_leased


def lease(run: str) -> None:
    """Reserve the device for an emulated run, and delete the records of the previous one.

    When this session ends, or sends no request for LEASE_TIMEOUT, the node stops and the network is restored.
    """
    global _is_leased
    LEASE_FILE.parent.mkdir(parents=True, exist_ok=True)
    lock = _lease.enter_context(LEASE_FILE.open("w"))
    deadline = time.monotonic() + LEASE_TIMEOUT + STOP_TIMEOUT  # the previous run may have lost its connection
    while True:
        with suppress(BlockingIOError):
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            break
        if time.monotonic() > deadline:
            raise AgentError("another emulated run is using it; wait for that run to end")
        time.sleep(0.2)
    current = state()
    if current["enabled"] and (other := current["run"]) and other["id"] != run:
        if (current["time"] or 0.0) < other["duration"]:
            raise AgentError(f"it is in the run {other['id']} of a fleet; end that with `roamcast fleet stop`")
    _is_leased = True
    _lease.callback(RUN_FILE.unlink, missing_ok=True)
    _lease.callback(stop)
    stop()
    if (ENABLED / RADIO_UNIT).is_symlink():  # `fleet start` enables it again
        run_program("systemctl", "disable", "--now", RADIO_UNIT)
    check_run_folder(run)
    with as_node_user():
        shutil.rmtree(RUNS / run, ignore_errors=True)


def end_lease() -> None:
    """Stop the node, restore the network, and release the device."""
    global _is_leased
    _is_leased = False
    signal.alarm(0)
    _lease.close()


def await_probe(token: str, timeout: float) -> list[str] | None:
    """Return the name and the Ethernet address of the interface that receives a probe with this token, if any."""
    deadline = time.monotonic() + timeout
    with socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(PROBE_TYPE)) as sock:
        while select.select([sock], [], [], max(deadline - time.monotonic(), 0))[0]:
            payload, (interface, *_) = sock.recvfrom(2048)
            if payload.startswith(token.encode()):
                sock.bind((interface, PROBE_TYPE))
                return [interface, sock.getsockname()[4].hex()]
    return None


def join_cell(name: str, channel: int, bssid: str) -> str:
    """Put a radio into an ad hoc network until the lease ends, and return its BSSID. A Pi ignores the requested one."""
    if not shutil.which("iw"):
        raise AgentError("iw is not installed; install it on the device: sudo apt install iw")
    radios = sorted(re.findall(r"(?m)^\s*Interface (\S+)", query_program("iw", "dev")))
    if not radios:
        raise AgentError("it has no radio; give the interface of a cable to it")
    free = [radio for radio in radios if not carries_ssh(radio)]
    if not free:
        raise AgentError(f"ssh runs over {radios[0]}, which the run needs for itself; connect the device by cable too")
    radio = free[0]
    take, give_back = (["--take"], ["--give-back"]) if HAS_SYSTEMD else ([], [])
    _lease.callback(query_program, COMMAND, "radio", "down", radio, *give_back)
    run_program(COMMAND, "radio", "up", radio, "--ibss", name, "--channel", str(channel), "--bssid", bssid, *take)
    if not (joined := re.match(r"Joined IBSS (\S+)", query_program("iw", "dev", radio, "link"))):
        raise AgentError(f"{radio} has left the ad hoc network {name} again; see `dmesg | tail` on the device")
    return joined[1]


def add_address(interface: str, address: str, broadcast: str) -> None:
    """Give an interface a further IPv4 address, with its prefix length, until the lease ends."""
    own = ipaddress.ip_interface(address)
    for name, text in re.findall(r"(?m)^\d+: (\S+)\s+inet ([\d./]+)", query_program("ip", "-o", "-4", "address")):
        other = ipaddress.ip_interface(text)
        if name == interface and other.ip == own.ip:  # the user has set it
            return
        if other.network.overlaps(own.network) and other.network.prefixlen > 8:
            raise AgentError(
                f"its address {other} on {name} collides with the emulated hosts' {own.network}; give that network "
                "other addresses"
            )
    # NetworkManager clears an interface each time that it finds no DHCP server there.
    if HAS_SYSTEMD and "connecting" in query_program("nmcli", "-g", "GENERAL.STATE", "device", "show", interface):
        if not carries_ssh(interface):
            _lease.callback(query_program, "nmcli", "device", "set", interface, "managed", "yes")
            run_program("nmcli", "device", "set", interface, "managed", "no")
            run_program("ip", "link", "set", interface, "up")
    run_program("ip", "address", "add", address, "broadcast", broadcast, "dev", interface)
    _lease.callback(query_program, "ip", "address", "delete", address, "dev", interface)
