"""Connects a session to the node's Unix socket without blocking. The two clients differ only in how they wait."""

from __future__ import annotations

import math
from collections.abc import Callable
from socket import AF_UNIX
from socket import socket as Socket

from roamcast.node.client.core import Session

RETRY_DELAY = 0.1  # s between attempts to connect
READ_BYTES = 65536


class Transport:
    """Moves a session's bytes, and connects again after a connection has ended."""

    def __init__(self, session: Session, before_close: Callable[[Socket], None] = lambda socket: None) -> None:
        self.socket: Socket | None = None
        self._session = session
        self._before_close = before_close
        self._retry_at = -math.inf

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
        self.socket = Socket(AF_UNIX)
        self.socket.setblocking(False)
        try:
            self.socket.connect(self._session.path)  # a Unix socket connects at once or not at all
        except OSError as error:
            self._disconnect()
            self._session.connect_failed(error)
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
            self._before_close(self.socket)
            self.socket.close()
            self.socket = None
