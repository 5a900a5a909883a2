"""The one socket through which the medium serves all radios of a Mininet-WiFi network.

A radio sends its frames to the medium of the namespace in which it was created, wherever it has moved since. While
there is none, the kernel lets every radio hear every other, so the network is built without losses.
"""

import errno
import os
import socket

from roamcast.emulation.linux import genetlink
from roamcast.emulation.worlds.hwsim import radio

RECEIVE_BUFFER = 16 << 20  # bytes


def open_in(namespace: int) -> socket.socket:
    """Return a socket in the network namespace with this descriptor. Raises OSError."""
    with open("/proc/self/ns/net") as home:
        os.setns(namespace, os.CLONE_NEWNET)
        try:
            return genetlink.open_socket(radio.PORT)
        finally:
            os.setns(home.fileno(), os.CLONE_NEWNET)


def take_over(sock: socket.socket) -> None:
    """Have the radios send their frames to a socket from `open_in`, until it is closed. See `radio.register`."""
    radio.register(sock, RECEIVE_BUFFER)
    sock.setblocking(False)


def is_taken(namespace: int) -> bool:
    """Return whether the radios of a namespace have a medium. Raises kernel.Unsupported and OSError."""
    with open_in(namespace) as sock:
        try:
            take_over(sock)
        except OSError as error:
            if error.errno != errno.EBUSY:
                raise
            return True
    return False
