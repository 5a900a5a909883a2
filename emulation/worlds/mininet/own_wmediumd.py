"""Looking after a wmediumd that the user's script has started.

Like the driver, this file runs in Mininet-WiFi's Python, and needs only the standard library of Python 3.11.
"""

import ctypes
import os
import socket
import struct

from roamcast.emulation.worlds.mininet.patches import Failed

PIDFD_OPEN, PIDFD_GETFD = 434, 438  # system calls; conda-forge's Python lacks `os.pidfd_open`
SO_RCVBUFFORCE = 33
RECEIVE_BUFFER = 16 << 20  # bytes


def check() -> None:
    """Raise Failed if the script has started a wmediumd, and that has ended."""
    from mn_wifi.wmediumdConnector import w_server

    try:
        if w_server.connected and not w_server.sock.recv(1, socket.MSG_PEEK | socket.MSG_DONTWAIT):
            raise Failed("wmediumd has ended")
    except BlockingIOError:
        pass  # still connected
    except OSError as error:
        raise Failed(f"wmediumd has ended ({error.strerror})") from None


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


def prepare() -> list[str]:
    """Keep wmediumd from losing frames, as it does with 20 stations or more. Returns a note if that fails."""
    from mn_wifi.wmediumdConnector import w_server

    try:
        if w_server.connected:
            enlarge_buffers(struct.unpack("3i", w_server.sock.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))[0])
    except OSError as error:
        return [f"wmediumd may lose frames: its buffer could not be enlarged ({error.strerror}), which needs Linux 5.6"]
    return []
