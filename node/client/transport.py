"""Connects a session to the node's Unix socket without blocking. The two clients differ only in how they wait."""

import math
import os
from contextlib import suppress
from pathlib import Path
from socket import AF_UNIX, SHUT_RDWR
from socket import socket as Socket

from roamcast.node.client.core import Session, log
from roamcast.node.host.control import paths

RETRY_DELAY = 0.1  # s between attempts to connect
WARNING_DELAY = 2.0  # Seconds after which a client says that it is waiting for its first node.
READ_BYTES = 65536
MAX_SOCKET_PATH = 107  # bytes


class Transport:
    """Moves a session's bytes, and connects again after a connection has ended.

    Without `path`, it looks for a node at the default sockets, and stays with the first that answers.
    """

    def __init__(self, session: Session, path: str | Path | None) -> None:
        self.socket: Socket | None = None
        self._session = session
        if path is None:
            self._paths = [str(candidate) for candidate in paths.search_path()]
        else:
            self._paths = [str(path)]
        self._retry_at = -math.inf
        self._warn_at: float | None = None
        session.path = " or ".join(self._paths)

    def advance(self, now: float) -> bool:
        """Take one step at time `now` (s). Raises ClientError if the session has ended.

        Return False if the caller must wait: for RETRY_DELAY if there is no socket, until the socket is writable if
        the session has data to send, or else until it is readable.
        """
        session = self._session
        session.check_open()
        if self.socket is None:
            return now >= self._retry_at and self._connect(now)
        if data := session.data_to_send():
            return self._send(self.socket, data)
        return session.process_line() or self._receive(self.socket)

    def close(self) -> None:
        self._session.close()
        self._disconnect()

    def _connect(self, now: float) -> bool:
        self._retry_at = now + RETRY_DELAY
        session = self._session
        if session.greeting:
            with suppress(OSError):
                self.socket = _open(session.path)
            return True
        for path in self._paths:
            try:
                self.socket = _open(path)
            except (FileNotFoundError, ConnectionRefusedError, BlockingIOError) as error:  # a node may be starting
                session.connect_error = error.strerror
                continue
            except PermissionError:
                session.ended = (
                    "this user may not open the node's socket; join its group (netdev for the service), or run the "
                    "program as the node's user"
                )
            except OSError as error:
                session.ended = f"no node listens here ({error.strerror or error}); name a node's control socket"
            session.path = path
            session.connect_error = None
            return True
        if self._warn_at is None:
            self._warn_at = now + WARNING_DELAY
        elif now >= self._warn_at:
            self._warn_at = math.inf
            log.warning("waiting for a node to listen at %s", session.path)
        return True

    def _send(self, socket: Socket, data: bytes) -> bool:
        try:
            self._session.data_sent(socket.send(data))
        except BlockingIOError:
            return False
        except ConnectionError:
            self._session.send_failed()
        return True

    def _receive(self, socket: Socket) -> bool:
        try:
            data = socket.recv(READ_BYTES)
        except BlockingIOError:
            return False
        except ConnectionError:
            data = b""
        if data:
            self._session.data_received(data)
        else:
            self._disconnect()
            self._session.connection_lost()
        return True

    def _disconnect(self) -> None:
        if self.socket is not None:
            with suppress(OSError):
                self.socket.shutdown(SHUT_RDWR)  # wakes the callers that watch a duplicate
            self.socket.close()
            self.socket = None


def _open(path: str) -> Socket:
    """Return a connected non-blocking socket. A Unix socket connects at once or not at all. Raises OSError."""
    if len(os.fsencode(path)) > MAX_SOCKET_PATH and hasattr(os, "O_PATH"):  # as in a deep run directory
        descriptor = os.open(path, os.O_PATH)
        try:
            return _open(f"/proc/self/fd/{descriptor}")
        finally:
            os.close(descriptor)
    socket = Socket(AF_UNIX)
    try:
        socket.setblocking(False)
        socket.connect(path)
    except OSError:
        socket.close()
        raise
    return socket
