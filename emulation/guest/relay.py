"""Messages and socket connections between this machine and the guest, through files in a private shared folder.

Files work the same in both kinds of guest. They also cause no interrupts, which would make a run depend on this
machine's timing.
"""

from __future__ import annotations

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
CHUNK, WINDOW = 1 << 16, 16  # bytes per message of a connection, and its unread messages before the sender waits


class Mailbox:
    """An ordered queue with one sender and one receiver, each with its own instance. A message is a numbered file."""

    def __init__(self, folder: Path, name: str) -> None:
        self._prefix = f"{folder}/{name}."
        self._next = 0

    def send(self, message: object) -> None:
        """Never waits. Raises OSError."""
        with open(f"{self._prefix}new", "wb") as file:
            pickle.dump(message, file)
        os.rename(f"{self._prefix}new", f"{self._prefix}{self._next}")
        self._next += 1

    def full(self) -> bool:
        """Whether the receiver is WINDOW messages behind."""
        return os.path.exists(f"{self._prefix}{self._next - WINDOW}")

    def received(self) -> Iterator[Any]:
        """The messages that have arrived. Never waits. Raises OSError."""
        while os.path.exists(name := f"{self._prefix}{self._next}"):
            with open(name, "rb") as file:
                message = pickle.load(file)
            os.unlink(name)
            self._next += 1
            yield message


def carry(end: socket.socket, outgoing: Mailbox, incoming: Mailbox, gone: threading.Event) -> None:
    """Connect a socket to its counterpart on the other side, until both directions end or that side is `gone`."""
    sender = threading.Thread(target=_send, args=(end, outgoing, gone), daemon=True)
    sender.start()
    with end:
        with contextlib.suppress(OSError):
            for data in _chunks(incoming, gone):
                with contextlib.suppress(OSError):  # keep draining, or the other side would wait forever
                    end.sendall(data)
            end.shutdown(socket.SHUT_RDWR if gone.is_set() else socket.SHUT_WR)
        sender.join()


def _send(end: socket.socket, outgoing: Mailbox, gone: threading.Event) -> None:
    with contextlib.suppress(OSError):
        try:
            while data := end.recv(CHUNK):
                outgoing.send(data)
                while outgoing.full():
                    if gone.wait(POLL):
                        return
        finally:
            outgoing.send(b"")


def _chunks(incoming: Mailbox, gone: threading.Event) -> Iterator[bytes]:
    last = False
    while not last:
        time.sleep(POLL)
        last = gone.is_set()
        for data in incoming.received():
            if not data:
                return
            yield data


@contextlib.contextmanager
def address(path: Path) -> Iterator[str]:
    """A short name for a Unix socket, whose path may be longer than the 107 bytes allowed. Raises OSError."""
    folder = os.open(path.parent, os.O_PATH)
    try:
        yield f"/proc/self/fd/{folder}/{path.name}"
    finally:
        os.close(folder)
