"""A stand-in for Mininet-WiFi: stations on one wired segment, where all hear each other.

It speaks the driver's protocol, so the real adapter is tested: namespaces, captures, replay, faults and cleanup.
"""

import contextlib
import json
import os
import signal
import socket
import subprocess
import sys


def ip(*words: str) -> None:
    subprocess.run(["ip", *words], check=True)


def make(number: int, address: str, channel: socket.socket) -> int:
    """Start a process in a namespace with a wlan0, and return its pid."""
    reading, writing = os.pipe()
    pid = os.fork()
    if pid == 0:
        channel.close()  # or nobody would notice the end of the other process
        os.unshare(os.CLONE_NEWNET)
        os.write(writing, b"x")
        while True:
            signal.pause()
    os.read(reading, 1)
    ip(
        "link",
        "add",
        "name",
        f"v{number}",
        "type",
        "veth",
        "peer",
        "name",
        "wlan0",
        "address",
        address,
        "netns",
        str(pid),
    )
    ip("link", "set", f"v{number}", "mtu", "2000", "master", "wire", "up")
    inside(pid, "link", "set", "wlan0", "up")
    return pid


def inside(pid: int, *words: str) -> None:
    subprocess.run(["nsenter", "-t", str(pid), "-n", "ip", *words], check=True)


def serve(channel: socket.socket) -> None:
    order = json.loads(channel.recv(1 << 18))
    ip("link", "add", "name", "wire", "type", "bridge")
    ip("link", "set", "wire", "up")
    pids = [make(number, address, channel) for number, (address, _) in enumerate(order["stations"])]
    if os.environ.get("HOME") != "/run" or sorted(os.listdir("/run")) != ["frame-errors.ax", "wmediumd.cfg"]:
        raise SystemExit("not in mounts of its own")
    for number, pid in enumerate(pids):
        space = os.open(f"/proc/{pid}/ns/net", os.O_RDONLY)
        socket.send_fds(channel, [json.dumps({"station": number}).encode()], [space])
    while message := channel.recv(1 << 18):
        for link in json.loads(message)["snrs"]:
            print("snr", *link, file=sys.stderr, flush=True)  # into hosts.log
        channel.send(b'{"survey": null}')


if __name__ == "__main__":
    with contextlib.suppress(ConnectionError):  # the run may end before it reads the last reply
        serve(socket.socket(fileno=int(sys.argv[1])))
