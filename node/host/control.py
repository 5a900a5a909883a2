"""The control socket: how programs on this host subscribe and publish through its node.

A Unix stream socket that speaks `control_protocol`. Every connection is one client of the broker.
A program that can open the socket is trusted. A bad request gets an error, and a slow reader loses events instead of
blocking the node. When a connection ends, its subscriptions end too.
"""

from __future__ import annotations

import contextlib
import errno
import math
import os
import socket
import stat
from collections import deque
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any, cast

import trio

from roamcast.node import wire
from roamcast.node.auth.signatures import SIGNATURE_BYTES
from roamcast.node.broker import Broker
from roamcast.node.config import NodeConfig
from roamcast.node.filters import Filter, FilterError, parse
from roamcast.node.filters.language import Attributes, check_attributes
from roamcast.node.filters.nested import flatten, unflatten
from roamcast.node.host import DaemonError, control_protocol
from roamcast.node.host.control_protocol import MAX_LINE_BYTES, PROTOCOL, encode
from roamcast.node.host.files import file_lock
from roamcast.node.host.logs import RecordLog
from roamcast.node.host.record_kinds import CLIENT_QUEUE_BYTES, CONTROL_CONNECTIONS
from roamcast.node.host.status import Totals, node_status
from roamcast.node.local_clients import ClientError
from roamcast.node.location.attributes import destination_attributes, parse_point, restrict, split_location
from roamcast.node.location.geometry import Position
from roamcast.node.roaming.device import Device
from roamcast.node.routing import flooding
from roamcast.node.schema.config import FLOODING_STRATEGIES
from roamcast.node.types import LinkId, Peer
from roamcast.node.util.ratelimit import RateLimiter
from roamcast.node.wire.events import id_of
from roamcast.node.wire.options import EventOptions, options_of

CLIENT_PREFIX = "local-"  # followed by the connection's number
MAX_CONNECTIONS = 128
MAX_QUEUED_BYTES = 1 << 20  # per connection; further events are dropped and counted
MIN_QUEUED_EVENTS, HARD_QUEUE_BYTES = 8, 3 << 20  # a burst of large events may exceed it, up to this size
BATCH_BYTES = 65536  # read or written at a time
MAX_ERROR_LENGTH = 1000  # characters; an error quotes the request, which escapes can make five times as long
BACKLOG = 1024
UNSUBSCRIBE_BATCH = 16
SETTLE_POLL = 0.02  # s
MODE = 0o660  # of the socket: the node's user and group
_DISCONNECTED = (trio.BrokenResourceError, trio.ClosedResourceError)


class ControlServer:
    """Listens at `path`, and calls `tick` before each input of the broker. Raises DaemonError.

    Replies and events reach a program only after their records have been written to `records`.
    """

    def __init__(
        self,
        path: Path,
        broker: Broker | Device,
        tick: Callable[[], object],
        records: RecordLog | None = None,
        totals: Totals | None = None,
    ) -> None:
        self.broker, self.tick, self.records = broker, tick, records
        self.limiter = RateLimiter(broker.env)  # not the broker's, whose state must follow from the journal
        self.interrupted: list[str] = []  # clients that were connected when `serve` was cancelled
        self.connections: dict[str, _Connection] = {}  # by the client's name
        if isinstance(broker, Device):
            broker.on_denied = self._denied
        self._totals = totals or Totals()
        self._path = path
        self._accepted = 0  # open connections
        self._last_number = 0
        try:
            with contextlib.ExitStack() as resources:
                resources.enter_context(file_lock(path))
                self._socket = resources.enter_context(_listen(path))
                self._resources = resources.pop_all()
        except BlockingIOError:
            raise DaemonError(f"{path}: a node already listens here; stop it, or give another path") from None
        except OSError as error:
            raise DaemonError(f"{path}: {error.strerror or error}; give another path for --control") from None

    async def serve(self) -> None:
        """Accept connections until cancelled."""
        listener = trio.socket.from_stdlib_socket(self._socket)
        async with trio.open_nursery() as nursery:
            while True:
                try:
                    connection, _ = await listener.accept()
                except OSError as error:
                    if error.errno not in (errno.EMFILE, errno.ENFILE, errno.ECONNABORTED, errno.ENOMEM):
                        raise
                    await trio.sleep(0.1)
                    continue
                if self._accepted >= MAX_CONNECTIONS:
                    self._refuse(connection)
                    continue
                self._accepted += 1
                nursery.start_soon(self._serve_one, trio.SocketStream(connection))

    def close(self) -> None:
        """Close and remove the socket."""
        with self._resources, contextlib.suppress(OSError):
            self._path.unlink()

    def status(self) -> dict[str, Any]:
        """Return the reply to a status request."""
        status = node_status(self.broker, self._totals, 0 if self.records is None else self.records.lost)
        return status | {"clients": [connection.status() for connection in self.connections.values()]}

    def _denied(self, client: str, subscription: Filter) -> None:
        if client in self.connections:
            self.connections[client].denied(subscription)

    def _refuse(self, connection: trio.socket.SocketType) -> None:
        """Send an error and close a connection that exceeds MAX_CONNECTIONS."""
        error = f"this node allows {MAX_CONNECTIONS} connections, and all are in use; close one, or try again later"
        with connection, contextlib.suppress(OSError):
            os.write(connection.fileno(), encode({"ok": False, "error": error}))
        self.tick()
        self.limiter.limit_reached(CONTROL_CONNECTIONS, MAX_CONNECTIONS)

    async def _serve_one(self, stream: trio.SocketStream) -> None:
        self._last_number += 1
        try:
            with stream.socket, contextlib.suppress(*_DISCONNECTED):
                await _Connection(f"{CLIENT_PREFIX}{self._last_number}", stream, self).serve()
        finally:
            self._accepted -= 1


class _Connection:
    """One local program: reads its requests, writes answers and events."""

    def __init__(self, name: str, stream: trio.SocketStream, control: ControlServer) -> None:
        self._name = name
        self._stream = stream
        self._control = control
        self._broker = control.broker
        self._tick = control.tick
        self._records = control.records
        self._queue: deque[bytes | int] = deque()  # lines, and counts of the events dropped between them
        self._queued_bytes = 0
        self._lost = 0  # events, since the connection began
        self._closing = False  # the program takes no more events
        self._filters: dict[Filter, None] = {}  # subscribed
        self._enqueued = trio.Event()
        self._dequeued = trio.Event()

    async def serve(self) -> None:
        self._tick()
        try:
            self._broker.attach(self._name, self._deliver, partial(self._deliver, recovered=True))
        except ClientError as error:
            await self._stream.send_all(encode({"ok": False, "error": str(error)}))
            return
        self._control.connections[self._name] = self
        try:
            local = self._broker.local
            self._enqueue(
                encode({"roamcast": PROTOCOL, "node": local.node, "epoch": local.epoch, "client": self._name})
            )
            async with trio.open_nursery() as nursery:
                nursery.start_soon(self._write)
                await self._read()
                nursery.cancel_scope.cancel()
        finally:
            self._closing = True
            del self._control.connections[self._name]
            if trio.current_effective_deadline() == -math.inf:  # the node stops
                self._control.interrupted.append(self._name)
            else:
                with trio.CancelScope(shield=True):
                    await self._detach()

    def status(self) -> dict[str, Any]:
        return {"client": self._name, "bytes": self._queued_bytes, "lost": self._lost}

    async def _detach(self) -> None:
        """Withdraw the subscriptions in batches, so that the node keeps running meanwhile."""
        for number, subscription in enumerate(self._filters, 1):
            self._tick()
            self._broker.unsubscribe(self._name, subscription)
            if number % UNSUBSCRIBE_BATCH == 0:
                await trio.lowlevel.checkpoint()
        self._tick()
        self._broker.detach(self._name)

    async def _read(self) -> None:
        """Carry out and answer every request that the program has sent, even if it has left since."""
        buffer = bytearray()
        while True:
            while (end := buffer.find(b"\n")) >= 0:
                raw = bytes(buffer[:end])
                del buffer[: end + 1]
                self._enqueue(encode(await self._handle(raw)))
                await trio.lowlevel.checkpoint()
                await self._drain(HARD_QUEUE_BYTES)  # backpressure on a program that does not read its answers
            if len(buffer) > MAX_LINE_BYTES:
                error = f"found a line of more than {MAX_LINE_BYTES} bytes; send shorter lines (the connection ends)"
                self._enqueue(encode({"ok": False, "error": error}))
                with trio.move_on_after(1):
                    await self._drain()
                return
            try:
                data = await self._stream.receive_some(BATCH_BYTES)
            except _DISCONNECTED:
                data = b""
            if data:
                buffer += data
            elif buffer.strip():
                buffer += b"\n"  # the last request needs no newline
            else:
                self._closing = True
                await self._drain()
                return

    async def _handle(self, raw: bytes) -> dict[str, Any]:
        try:
            request = _parse_request(raw)
            reply = self._execute(request)
            if request["do"] == "publish":
                reply |= await self._commit(reply["event"], request.get("synced", False))
            elif request["do"] == "settle" and not self._closing:
                reply = await self._settle(float(request["within"]))
        except (control_protocol.ProtocolError, ClientError, FilterError) as error:
            return {"ok": False, "error": _abridged(str(error))}
        if "filter" in request:
            reply["filter"] = str(request["filter"])
        return {"ok": True, **reply}

    def _execute(self, request: dict[str, Any]) -> dict[str, Any]:
        """Pass a request to the broker, and return the fields of the reply."""
        operation = request["do"]
        self._tick()
        if operation == "subscribe":
            subscription = self._broker.subscribe(self._name, request["filter"])
            self._filters[subscription] = None
            return {}
        if operation == "unsubscribe":
            self._broker.unsubscribe(self._name, request["filter"])
            return {"held": self._filters.pop(request["filter"], "") is None}
        if operation == "advertise":
            self._broker.advertise(self._name, request["filter"])
            return {"routed": self._broker.config.advertisements == "on"}
        if operation == "unadvertise":
            return {"held": self._broker.unadvertise(self._name, request["filter"])}
        if operation == "settle":
            return {}
        if operation == "position":
            self._broker.set_position(Position(*parse_point([request["x"], request["y"]])))
            return {}
        if operation == "status":
            return self._control.status()
        return self._publish(request)

    def _publish(self, request: dict[str, Any]) -> dict[str, Any]:
        attributes = flatten(control_protocol.decode_attributes(request["attributes"]))
        attributes |= destination_attributes(request.get("area"), request.get("radius"))
        payload = control_protocol.decode_bytes("payload", request.get("payload", ""))
        stamped = dict(self._broker.clients.locator.stamp(attributes))
        _refuse_oversized(self._broker.config, self._broker.local, stamped, payload)
        if request.get("synced") and (self._records is None or not self._records.enabled):
            raise ClientError("this node keeps no records to sync; start it with --records, or publish without synced")
        options = EventOptions(request.get("lifetime"), request.get("retain", False), request.get("clear", False))
        event = str(self._broker.publish(self._name, attributes, payload, options))
        return {"event": event, "congested": True} if self._broker.links.is_congested() else {"event": event}

    async def _commit(self, event: str, synced: bool) -> dict[str, Any]:
        """Write the publication's record, and return fields for the reply. Raises ClientError if a sync fails."""
        if self._records is None or not self._records.enabled:
            return {}
        if not synced:
            return {} if self._records.flush() else {"recorded": False}
        if not await self._records.synced():
            raise ClientError(f"event {event} is published, but its record is not on disk; see the node's log")
        return {"synced": True}

    async def _settle(self, within: float) -> dict[str, Any]:
        """Wait up to `within` seconds until every tree neighbor has acknowledged the current subscriptions."""
        broker = self._broker
        if isinstance(broker, Device):
            raise ClientError("this host is a roaming client, which cannot settle; subscribe without it")
        routing = broker.tree_routing
        targets: dict[LinkId, int] = {}
        settled = False
        with trio.move_on_after(within):
            while not settled:
                for link in routing.links:
                    if link not in targets and not routing.holds_back(link):
                        targets[link] = broker.links.sent_position(link)
                settled = all(
                    link in targets and broker.links.acknowledged_position(link) >= targets[link]
                    for link in routing.links
                )
                if not settled:
                    await trio.sleep(SETTLE_POLL)
        return {"settled": settled, "neighbors": len(routing.links)}

    def _deliver(self, event: wire.Event, recovered: bool = False) -> bool:
        """Queue an event for the program. Return False if it is dropped."""
        if self._closing:
            return False
        options = options_of(event)
        attributes, location = split_location(event.attributes)
        raw = encode(
            {
                "event": str(id_of(event)),
                "attributes": control_protocol.encode_attributes(unflatten(attributes)),
                "payload": control_protocol.encode_bytes(event.payload),
                "hops": event.hop_count,
                "published": event.published,
                "recovered": recovered,
                **({"retain": options.key, "clear": options.clear} if options.key else {}),
                **location,
            }
        )
        if self._queued_bytes + len(raw) > min(max(MAX_QUEUED_BYTES, MIN_QUEUED_EVENTS * len(raw)), HARD_QUEUE_BYTES):
            self._count_lost()
            return False
        self._enqueue(raw)
        return True

    def denied(self, subscription: Filter) -> None:
        """Report a subscription that the device's broker has denied, unless the queue is full."""
        if self._queued_bytes <= MAX_QUEUED_BYTES:
            self._enqueue(encode({"denied": str(subscription)}))

    def _count_lost(self) -> None:
        """Count a dropped event at its position in the queue."""
        self._lost += 1
        if self._queue and isinstance(self._queue[-1], int):
            self._queue[-1] += 1
            return
        self._control.limiter.limit_reached(CLIENT_QUEUE_BYTES, MAX_QUEUED_BYTES, f"client {self._name}")
        self._queue.append(1)
        self._enqueued.set()

    def _enqueue(self, raw: bytes) -> None:
        self._queue.append(raw)
        self._queued_bytes += len(raw)
        self._enqueued.set()

    async def _drain(self, remaining: int = 0) -> None:
        """Wait until at most `remaining` bytes are queued."""
        while self._queued_bytes > remaining or not remaining and self._queue:
            self._dequeued = trio.Event()
            await self._dequeued.wait()

    async def _write(self) -> None:
        while True:
            while self._queue:
                if self._records is not None:
                    self._records.flush()  # record a delivery before the program sees it
                batch = self._next_batch()
                try:
                    await self._stream.send_all(batch)
                except _DISCONNECTED:
                    self._closing = True
                self._queued_bytes -= len(batch)
                self._dequeued.set()
            self._enqueued = trio.Event()
            await self._enqueued.wait()

    def _next_batch(self) -> bytes:
        """Dequeue about BATCH_BYTES of lines. One write per line would not keep up with a busy radio."""
        batch = bytearray()
        while self._queue and len(batch) < BATCH_BYTES:
            line = self._queue.popleft()
            if isinstance(line, int):
                line = encode({"lost": line, "lost_in_all": self._lost})
                self._queued_bytes += len(line)
            batch += line
        return bytes(batch)


def _parse_request(raw: bytes) -> dict[str, Any]:
    """Decode a request and parse its filter. Raises BadLine and FilterError."""
    request = control_protocol.decode(raw)
    control_protocol.check_request(request)
    return (
        request | {"filter": restrict(parse(request["filter"]), request.get("area"))}
        if "filter" in request
        else request
    )


def _abridged(error: str) -> str:
    """Shorten a long error in the middle, because its end has the advice."""
    half = MAX_ERROR_LENGTH // 2
    return error if len(error) <= MAX_ERROR_LENGTH else f"{error[:half]} ... {error[-half:]}"


def _refuse_oversized(config: NodeConfig, local: Peer, attributes: dict[str, object], payload: bytes) -> None:
    """Raise ClientError if the event is too large to forward, or FilterError if its attributes are invalid."""
    check_attributes(attributes)
    floods = config.strategy in FLOODING_STRATEGIES
    limit, origin = (
        (flooding.MAX_EVENT_BYTES, "a flood's limit") if floods else (config.channel_queue, "node.channel_queue")
    )
    if limit > 2 * wire.MAX_EVENT:  # the broker's own limit is the lower one
        return
    signature = bytes(SIGNATURE_BYTES if config.signatures else 0)
    event = wire.Event(*local, 2**32 - 1, 0.1, 1, cast(Attributes, attributes), b"", signature)
    size = wire.encoded_size(wire.Flood(event)) if floods else len(wire.encode_message(event))
    size += len(payload) + 2 * bool(payload)  # and its length
    if size > limit:
        raise ClientError(f"found an event of {size} bytes with its header; expected at most {limit} ({origin})")


def _listen(path: Path) -> socket.socket:
    """Return a socket that listens at `path`, replacing a stale one. Raises OSError."""
    if os.path.lexists(path):
        if not stat.S_ISSOCK(path.lstat().st_mode):
            raise OSError("exists and is not a socket")
        with socket.socket(socket.AF_UNIX) as probe:
            if (code := probe.connect_ex(str(path))) != errno.ECONNREFUSED:
                raise OSError(os.strerror(code or errno.EADDRINUSE))
        path.unlink()
    listener, mask = socket.socket(socket.AF_UNIX), os.umask(0o777 & ~MODE)
    try:
        listener.bind(str(path))
    except OSError:
        listener.close()
        raise
    finally:
        os.umask(mask)
    listener.listen(BACKLOG)
    return listener
