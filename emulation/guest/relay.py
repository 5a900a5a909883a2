"""Messages and socket connections between this machine and the guest, through files in a private shared folder.

Files cause no interrupts, which would make a run depend on this machine's timing.
"""

import contextlib
import os
import pickle
import socket
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

POLL = 0.02  # s
QUICK_POLL = 0.0001  # s
CHUNK = 1 << 16  # bytes per message of a connection
WINDOW = 16  # unread messages before the sender waits


class Mailbox:
    """An ordered queue with one sender and one receiver, each with its own instance. A message is a numbered file."""

    def __init__(self, folder: Path, name: str) -> None:
        self._prefix = f"{folder}/{name}."
        self._next = 0

    def send(self, message: object) -> None:
        """Queue a message without blocking. Raises OSError."""
        with open(f"{self._prefix}new", "wb") as file:
            pickle.dump(message, file)
        os.rename(f"{self._prefix}new", f"{self._prefix}{self._next}")
        self._next += 1

    def full(self) -> bool:
        """Return whether the receiver is WINDOW messages behind."""
        return os.path.exists(f"{self._prefix}{self._next - WINDOW}")

    def wait(self, timeout: float) -> None:
        """Return as soon as a message is pending, or after `timeout` seconds."""
        deadline = time.monotonic() + timeout
        while not os.path.exists(f"{self._prefix}{self._next}") and time.monotonic() < deadline:
            time.sleep(QUICK_POLL)

    def received(self) -> Iterator[Any]:
        """Yield the pending messages without blocking. Raises OSError."""
        while os.path.exists(name := f"{self._prefix}{self._next}"):
            with open(name, "rb") as file:
                message = pickle.load(file)
            os.unlink(name)
            self._next += 1
            yield message


def forward(end: socket.socket, outgoing: Mailbox, incoming: Mailbox, stopped: threading.Event) -> None:
    """Connect a socket to its counterpart on the other side, until both directions end or that side is `stopped`."""
    sender = threading.Thread(target=_send, args=(end, outgoing, stopped), daemon=True)
    sender.start()
    with end:
        with contextlib.suppress(OSError):
            for data in _chunks(incoming, stopped):
                with contextlib.suppress(OSError):  # keep draining, or the other side would wait forever
                    end.sendall(data)
            end.shutdown(socket.SHUT_RDWR if stopped.is_set() else socket.SHUT_WR)
        sender.join()


def _send(end: socket.socket, outgoing: Mailbox, stopped: threading.Event) -> None:
    with contextlib.suppress(OSError):
        try:
            while data := end.recv(CHUNK):
                outgoing.send(data)
                while outgoing.full():
                    if stopped.wait(POLL):
                        return
        finally:
            outgoing.send(b"")


def _chunks(incoming: Mailbox, stopped: threading.Event) -> Iterator[bytes]:
    last = False
    while not last:
        time.sleep(POLL)
        last = stopped.is_set()
        for data in incoming.received():
            if not data:
                return
            yield data


@contextlib.contextmanager
def address(path: Path) -> Iterator[str]:
    """Yield a short alias for a Unix socket path, which may exceed the limit of 107 bytes. Raises OSError."""
    folder = os.open(path.parent, os.O_PATH)
    try:
        yield f"/proc/self/fd/{folder}/{path.name}"
    finally:
        os.close(folder)
