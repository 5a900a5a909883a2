"""Messages between the processes of a run: JSON objects and file descriptors over socket pairs."""

import json
import os
import select
import socket
from array import array
from pathlib import Path
from typing import Any, Protocol

MAX_MESSAGE_BYTES = 1 << 18
MAX_DESCRIPTORS = 4


class HasFileno(Protocol):
    def fileno(self) -> int: ...


class Channel:
    """One end of a reliable, ordered message channel."""

    def __init__(self, end: socket.socket) -> None:
        self._socket = end
        self.descriptors: list[int] = []  # came with the last message

    @classmethod
    def pair(cls) -> tuple[Channel, Channel]:
        here, there = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        for end in (here, there):
            end.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 2 * MAX_MESSAGE_BYTES)
        return cls(here), cls(there)

    def fileno(self) -> int:
        return self._socket.fileno()

    def send(self, message: dict[str, Any], descriptors: tuple[int, ...] = (), wait: bool = True) -> bool:
        """Send a message, and return whether the peer is still connected. Without `wait`, a full buffer drops it."""
        rights = socket.SOL_SOCKET, socket.SCM_RIGHTS, array("i", descriptors)
        try:  # socket.send_fds ignores its flags
            self._socket.sendmsg([json.dumps(message).encode()], [rights], 0 if wait else socket.MSG_DONTWAIT)
        except BlockingIOError:
            return True
        except BrokenPipeError, ConnectionError:
            return False
        return True

    def receive(self, timeout: float | None = None) -> dict[str, Any] | None:
        """Return the next message, {} after `timeout` seconds, or None if the peer has closed the channel."""
        if timeout is not None and not wait_readable(self, timeout):
            return {}
        while True:
            try:
                data, self.descriptors, _, _ = socket.recv_fds(self._socket, MAX_MESSAGE_BYTES, MAX_DESCRIPTORS)
            except ConnectionResetError:
                continue  # the peer closed with unread input; its own messages are still queued
            return json.loads(data) if data else None

    def close(self) -> None:
        self._socket.close()


def await_start(supervisor: Channel) -> float:
    """Report readiness, and return the run's start on the monotonic clock. Exit if the run is called off."""
    supervisor.send({"prepared": True})
    answer = supervisor.receive()
    if answer is None:
        raise SystemExit(1)
    return float(answer["began"])


def wait_readable(readable: int | HasFileno, timeout: float) -> bool:
    """Return whether a descriptor becomes readable within `timeout` seconds. Works above FD_SETSIZE."""
    poll = select.poll()
    poll.register(readable, select.POLLIN)
    return bool(poll.poll(max(timeout, 0.0) * 1000.0))


def redirect_output(path: Path) -> None:
    """Append this process's standard output and error to a file, and give it no input."""
    log = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o644)
    null = os.open(os.devnull, os.O_RDONLY)
    for descriptor, target in ((null, 0), (log, 1), (log, 2)):
        os.dup2(descriptor, target)


def release_all_but(kept: set[int]) -> None:
    """Like `close_all_but`, for a process that will fork again: the descriptors stay valid but lead to /dev/null.

    A library's fork handler may still use its own. Arrow's aborts the child if they were closed.
    """
    inherited = {int(name) for name in os.listdir("/proc/self/fd")}
    null = os.open(os.devnull, os.O_RDWR)
    for descriptor in inherited - kept - {0, 1, 2, null}:
        os.dup2(null, descriptor, inheritable=False)
    os.close(null)


def close_all_but(kept: set[int]) -> None:
    """Close all descriptors except the standard streams and `kept`."""
    first = 3
    for descriptor in sorted(kept):
        if descriptor >= first:
            os.closerange(first, descriptor)
            first = descriptor + 1
    os.closerange(first, os.sysconf("SC_OPEN_MAX"))
