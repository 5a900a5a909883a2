"""An external device for emulated runs: a node in its own namespace, attached by a veth pair."""

import contextlib
import ctypes
import fcntl
import os
import signal
import socket
import struct
import subprocess
import sys
import time
from pathlib import Path

from roamcast.emulation import addresses
from tests.node.support.host import field_hosts
from tests.support import runs

TIMEOUT = 300.0  # s
SIOCETHTOOL = 0x8946
SET_TX_CHECKSUMS = 0x17
PORT = f"rc-{os.getpid()}"


@contextlib.contextmanager
def device(interface: str = PORT, ethernet: str | None = None):
    """Connect `interface` by a veth pair to wlan7 in a new namespace, and yield the namespace's name.

    wlan7 has host 2's IP address, and the MAC address `ethernet` or else a random one.
    """
    space = f"roamcast-port-{os.getpid()}"

    ip = field_hosts.ip
    ip("netns", "add", space)
    try:
        ip("link", "add", "name", interface, "type", "veth", "peer", "name", "wlan7", "netns", space)
        ip("link", "set", interface, "up")
        if ethernet is not None:
            ip("link", "set", "wlan7", "address", ethernet, at=space)
        ip("addr", "add", f"{addresses.ipv4(2)}/8", "broadcast", "10.255.255.255", "dev", "wlan7", at=space)
        ip("link", "set", "wlan7", "up", at=space)
        inside(space, _disable_checksum_offload)
        yield space
    finally:
        subprocess.run(["ip", "link", "del", interface], stderr=subprocess.DEVNULL)
        ip("netns", "del", space)


def inside(space: str, job) -> int:
    """Run `job` in a forked process inside the namespace, and return its exit code."""
    pid = os.fork()
    if pid == 0:
        code = 1
        try:
            _enter(space)
            job()
            code = 0
        finally:
            os._exit(code)
    return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])


def _enter(space: str) -> None:
    descriptor = os.open(f"/run/netns/{space}", os.O_RDONLY)
    os.setns(descriptor, os.CLONE_NEWNET)
    os.close(descriptor)


def _disable_checksum_offload() -> None:
    """Disable checksum offloading, with which a veth device leaves checksums unfilled."""
    value = (ctypes.c_uint32 * 2)(SET_TX_CHECKSUMS, 0)
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        fcntl.ioctl(probe, SIOCETHTOOL, struct.pack("16sP16x", b"wlan7", ctypes.addressof(value)))


@contextlib.contextmanager
def node(space: str, folder: Path):
    """`roamcast node` on the device, as host 2."""
    environment = {**os.environ, "PYTHONPATH": f"{runs.ROOT}/src:{runs.ROOT}"}
    process = subprocess.Popen(
        [
            *field_hosts.inside(space),
            sys.executable,
            "-P",
            "-m",
            "roamcast.cli",
            "node",
            "--id",
            "2",
            "--interface",
            "wlan7",
            "--control",
            str(folder / "2.sock"),
            "--records",
            str(folder / "2.jsonl"),
            "--state",
            str(folder / "2.json"),
            "--config",
            str(folder / "node.toml"),
        ],
        env=environment,
        stderr=subprocess.PIPE,
        text=True,
    )
    try:
        yield process
    finally:
        process.send_signal(signal.SIGTERM)
        process.communicate(timeout=TIMEOUT)


def publish(folder: Path) -> None:
    """Publish two events per second, forever."""
    from roamcast.node.client import Client

    with Client(folder / "2.sock") as client:
        while True:
            client.publish({"kind": "temp", "value": 31})
            time.sleep(0.5)
