"""A program can pass file descriptors over a Unix socket, unasked (unix(7), SCM_RIGHTS).

Whoever reads past one, or closes the socket in which it waits, closes that file. If it is a TCP socket that lingers,
this blocks for as long as the program has chosen. So the node never reads past one, and closes its sockets in threads.
Even one that holds nothing can make the kernel close the files that wait in others.
"""

from __future__ import annotations

import contextlib
import os
import socket
from collections.abc import Callable
from functools import partial

import trio


class Passed(Exception):
    """The program has sent a descriptor; nothing more can be read from it."""


async def receive(connection: trio.socket.SocketType, most: int) -> bytes:
    """At most so many bytes; none once the program has left. Raises Passed."""
    try:
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_OOBINLINE, 1)  # or peeking would miss an urgent byte
        waiting, _, flags, _ = await connection.recvmsg(most, 0, socket.MSG_PEEK)
        if flags & socket.MSG_CTRUNC:
            raise Passed
        return os.read(connection.fileno(), len(waiting))
    except OSError:
        return b""


async def close(connection: trio.socket.SocketType) -> None:
    """Returns when it is closed. Cancelling ends only the wait."""
    closed, token = trio.Event(), trio.lowlevel.current_trio_token()

    def tell() -> None:
        with contextlib.suppress(trio.RunFinishedError):
            token.run_sync_soon(closed.set)

    trio.lowlevel.notify_closing(connection)
    close_soon(connection.detach(), tell)
    await closed.wait()


def close_soon(descriptor: int, then: Callable[[], object] = lambda: None) -> None:
    """Not by `trio.to_thread`, whose few places the records need."""
    try:
        trio.lowlevel.start_thread_soon(partial(os.close, descriptor), lambda _: then())
    except RuntimeError:  # the system has no thread left
        os.close(descriptor)
        then()
