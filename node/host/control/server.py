"""The control socket: how programs on this host subscribe and publish through its node.

A Unix stream socket that speaks `protocol`. Every connection is one client of the broker.
A program that can open the socket is trusted. A bad request gets an error, and a slow reader loses events instead of
blocking the node. When a connection ends, its subscriptions end too.
"""

import contextlib
import errno
import os
import socket
import stat
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from roamcast.node.broker.broker import Broker
from roamcast.node.core.routing.local_clients import RequestError
from roamcast.node.filters import Filter
from roamcast.node.host import DaemonError
from roamcast.node.host.control import paths
from roamcast.node.host.control.connection import Connection
from roamcast.node.host.control.protocol import encode
from roamcast.node.host.control.status import Totals, node_status
from roamcast.node.host.files import file_lock
from roamcast.node.host.reactor import READ, CallbackGroup
from roamcast.node.host.recording.logs import RecordLog
from roamcast.node.host.recording.record_kinds import CONTROL_CONNECTIONS
from roamcast.node.roaming_node import RoamingNode
from roamcast.node.util.ratelimit import RateLimiter

CLIENT_PREFIX = "local-"  # followed by the connection's number
MAX_CONNECTIONS = 128
BACKLOG = 1024
ACCEPT_RETRY = 0.1  # s, while the process is out of file descriptors
MODE = 0o660  # of the socket: the node's user and group


class Programs:
    """What the connections of a node share. They call `tick` before each input of the broker.

    Replies and events reach a program only after their records have been written to `records`.
    """

    def __init__(
        self, broker: Broker | RoamingNode, tick: Callable[[], object], records: RecordLog | None, totals: Totals | None
    ) -> None:
        self.broker = broker
        self.tick = tick
        self.records = records
        self.limiter = RateLimiter(broker.env)  # not the broker's, whose state must be reproducible from the journal
        self.callbacks = CallbackGroup()
        self.connections: dict[str, Connection] = {}  # by the name of the attached client
        if isinstance(broker, RoamingNode):
            broker.on_denied = self._denied
        self._totals = totals or Totals(broker.local.node)

    def status(self) -> dict[str, Any]:
        """Return the reply to a status request."""
        status = node_status(self.broker, self._totals, 0 if self.records is None else self.records.lost)
        return status | {"clients": [connection.status() for connection in self.connections.values()]}

    def has_shared_id(self) -> bool:
        """Return whether another running node has this node's id."""
        now = self.broker.endpoint.env.now() * self.broker.config.time_scale
        return self.broker.local.node in self._totals.shared_ids(now)

    def _denied(self, client: str, subscription: Filter) -> None:
        if client in self.connections:
            self.connections[client].denied(subscription)


class ControlServer(Programs):
    """Listens at `path`. Raises DaemonError."""

    def __init__(
        self,
        path: Path,
        broker: Broker | RoamingNode,
        tick: Callable[[], object],
        records: RecordLog | None = None,
        totals: Totals | None = None,
    ) -> None:
        super().__init__(broker, tick, records, totals)
        self._path = path
        self._last_number = 0
        try:
            with contextlib.ExitStack() as resources:
                resources.enter_context(file_lock(path))
                self._socket = resources.enter_context(_listen(path))
                if path == paths.SYSTEM_SOCKET and (user := paths.sudo_user()) is not None:
                    os.lchown(path, user.pw_uid, -1)  # after `sudo roamcast node`, programs need no sudo
                self._resources = resources.pop_all()
        except BlockingIOError:
            raise DaemonError(f"{path}: a node already listens here; stop it, or give another path") from None
        except OSError as error:
            raise DaemonError(f"{path}: {error.strerror or error}; give another path for `control=`") from None

    async def serve(self) -> None:
        """Serve until cancelled. The clients in `connections` are then disconnected, but not detached."""
        self._await_connections()
        try:
            await self.callbacks.run()
        finally:
            for connection in self.connections.values():
                connection.disconnect()

    def close(self) -> None:
        """Close and remove the socket."""
        self.callbacks.close()
        with self._resources, contextlib.suppress(OSError):
            self._path.unlink()

    def _await_connections(self) -> None:
        self.callbacks.watch(self._socket.fileno(), READ, self._accept)

    def _accept(self) -> None:
        try:
            sock, _ = self._socket.accept()
        except (BlockingIOError, ConnectionAbortedError):
            return
        except OSError as error:
            if error.errno not in (errno.EMFILE, errno.ENFILE, errno.ENOMEM):
                raise
            self.callbacks.unwatch(self._socket.fileno())
            self.callbacks.call_at(time.monotonic() + ACCEPT_RETRY, self._await_connections)
            return
        sock.setblocking(False)
        self.tick()
        try:
            self._admit(sock)
        except RequestError as error:
            with sock, contextlib.suppress(OSError):
                sock.send(encode({"ok": False, "error": str(error)}))

    def _admit(self, sock: socket.socket) -> None:
        """Make a connection a client of the broker. Raises RequestError."""
        if len(self.connections) >= MAX_CONNECTIONS:
            self.limiter.limit_reached(CONTROL_CONNECTIONS, MAX_CONNECTIONS)
            raise RequestError(
                f"this node allows {MAX_CONNECTIONS} connections, and all are in use; close one, or try again later"
            )
        self._last_number += 1
        name = f"{CLIENT_PREFIX}{self._last_number}"
        self.connections[name] = Connection(name, sock, self)


def _listen(path: Path) -> socket.socket:
    """Return a socket that listens at `path`, replacing a stale one. Raises OSError."""
    if os.path.lexists(path):
        if not stat.S_ISSOCK(path.lstat().st_mode):
            raise OSError("exists and is not a socket")
        with socket.socket(socket.AF_UNIX) as probe:
            if (code := probe.connect_ex(str(path))) != errno.ECONNREFUSED:
                raise OSError(os.strerror(code or errno.EADDRINUSE))
        path.unlink()
    listener = socket.socket(socket.AF_UNIX)
    mask = os.umask(0o777 & ~MODE)
    try:
        listener.bind(str(path))
    except OSError:
        listener.close()
        raise
    finally:
        os.umask(mask)
    listener.listen(BACKLOG)
    listener.setblocking(False)
    return listener
