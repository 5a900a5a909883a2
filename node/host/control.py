"""The control socket: how programs on this host subscribe and publish through its node.

A Unix stream socket with the lines of `node.lines`. Every connection is one client of the broker.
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
from roamcast.node.host import control_protocol
from roamcast.node.host.locks import FileLock, Held
from roamcast.node.host.logs import RecordLog
from roamcast.node.host.record_kinds import CLIENT_QUEUE_BYTES, CONTROL_CONNECTIONS
from roamcast.node.local_clients import ClientError
from roamcast.node.roaming.device import Device
from roamcast.node.routing import flooding
from roamcast.node.types import LinkId, Peer
from roamcast.node.util.ratelimit import RateLimiter
from roamcast.node.wire.events import id_of

PROGRAM = "local-"  # and a number: the name of a connected program as a client
MAX_CONNECTIONS = 128
MAX_WAITING = 1 << 20  # bytes that wait for one slow reader; events past that are dropped and counted
BATCH_BYTES = 65536  # read or written at a time
LONGEST_ERROR = 1000  # characters; an error quotes the request, which escapes can make five times as long
BACKLOG = 1024  # programs that may knock at once; the kernel takes fewer where it is set so
SLICE = 16  # subscriptions that leave at a time
SETTLE_POLL = 0.02  # s between two looks at what tree neighbors have acknowledged
MODE = 0o660  # of the socket: the node's user and group
_GONE = (trio.BrokenResourceError, trio.ClosedResourceError)  # the program has left


class ControlError(Exception):
    """The control socket cannot be created; the text says why and what to do."""


class ControlServer:
    """The listening end at `path`. `tick()` is called before each input of the broker.

    `serve` runs until it is cancelled; `close` removes the socket.
    """

    def __init__(
        self, path: Path, broker: Broker | Device, tick: Callable[[], object], records: RecordLog | None = None
    ) -> None:
        """`records`: of the node. A program gets an answer or event only once that is written there."""
        self.broker, self.tick, self.records = broker, tick, records
        self.limiter = RateLimiter(broker.env)  # not the broker's, whose state must follow from the journal
        self.cut_off: list[str] = []  # clients that were connected when `serve` was cancelled
        self.connections: dict[str, _Connection] = {}  # by the client's name
        if isinstance(broker, Device):
            broker.on_denied = self._denied
        self._path = path
        self._accepted = 0  # open connections
        self._names = 0
        self._lock = _own(path)
        try:
            self._socket = _listen(path)
        except BaseException:
            self._lock.release()
            raise
        self._inode = path.lstat().st_ino

    async def serve(self) -> None:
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
        self._socket.close()
        try:
            if self._path.lstat().st_ino == self._inode:
                self._path.unlink()
        except OSError:
            pass  # taken away by someone else
        self._lock.release()

    def _denied(self, client: str, wanted: Filter) -> None:
        if client in self.connections:
            self.connections[client].denied(wanted)

    def _refuse(self, connection: trio.socket.SocketType) -> None:
        """Send an error and close a connection that exceeds MAX_CONNECTIONS."""
        error = f"this node allows {MAX_CONNECTIONS} connections, and all are in use; close one, or try again later"
        with connection, contextlib.suppress(OSError):
            os.write(
                connection.fileno(), control_protocol.encode({"ok": False, "error": error})
            )  # fits any fresh socket
        self.tick()
        self.limiter.limit_reached(CONTROL_CONNECTIONS, MAX_CONNECTIONS)

    async def _serve_one(self, stream: trio.SocketStream) -> None:
        self._names += 1
        try:
            with stream.socket, contextlib.suppress(*_GONE):
                await _Connection(f"{PROGRAM}{self._names}", stream, self).serve()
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
        self._out: deque[bytes | int] = deque()  # lines, and between them how many events were lost there
        self._waiting = 0  # bytes in _out
        self._lost = 0  # events, since the connection began
        self._left = False  # it takes no more events
        self._filters: dict[Filter, None] = {}  # subscribed
        self._more = trio.Event()  # something to write
        self._less = trio.Event()  # something was written

    async def serve(self) -> None:
        self._tick()
        try:
            self._broker.attach(self._name, self._deliver, partial(self._deliver, recovered=True))
        except ClientError as error:
            await self._stream.send_all(control_protocol.encode({"ok": False, "error": str(error)}))
            return
        self._control.connections[self._name] = self
        try:
            local = self._broker.local
            self._put(
                control_protocol.encode(
                    {
                        "roamcast": control_protocol.PROTOCOL,
                        "node": local.node,
                        "epoch": local.epoch,
                        "client": self._name,
                    }
                )
            )
            async with trio.open_nursery() as nursery:
                nursery.start_soon(self._write)
                await self._read()
                nursery.cancel_scope.cancel()
        finally:
            self._left = True
            del self._control.connections[self._name]
            if trio.current_effective_deadline() == -math.inf:  # the node stops
                self._control.cut_off.append(self._name)
            else:
                with trio.CancelScope(shield=True):
                    await self._leave()

    async def _leave(self) -> None:
        """Withdraw the subscriptions in batches, so that the node keeps running meanwhile."""
        for number, wanted in enumerate(self._filters, 1):
            self._tick()
            self._broker.unsubscribe(self._name, wanted)
            if number % SLICE == 0:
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
                self._put(control_protocol.encode(await self._answer(raw)))
                await trio.lowlevel.checkpoint()
                await self._written(MAX_WAITING)  # backpressure on a program that does not read its answers
            if len(buffer) > control_protocol.MAX_LINE_BYTES:
                error = f"found a line of more than {control_protocol.MAX_LINE_BYTES} bytes; send shorter lines (the connection ends)"
                self._put(control_protocol.encode({"ok": False, "error": error}))
                with trio.move_on_after(1):
                    await self._written()
                return
            try:
                more = await self._stream.receive_some(BATCH_BYTES)
            except _GONE:
                more = b""
            if more:
                buffer += more
            elif buffer.strip():
                buffer += b"\n"  # a request that is cut short is no JSON, and gets its error
            else:
                self._left = True
                await self._written()
                return

    async def _send(self, line: bytes) -> None:
        try:
            await self._stream.send_all(line)
        except _GONE:
            self._left = True

    async def _answer(self, raw: bytes) -> dict[str, Any]:
        try:
            request = _request(raw)
            done = self._do(request)
            if request["do"] == "publish":
                done |= await self._kept(done["event"], request.get("synced", False))
            elif request["do"] == "settle" and not self._left:
                done = await self._settled(float(request["within"]))
        except (control_protocol.ProtocolError, ClientError, FilterError) as error:
            return {"ok": False, "error": _abridged(str(error))}
        return {"ok": True, **done}

    def _do(self, request: dict[str, Any]) -> dict[str, Any]:
        """One request as one input of the broker; what the answer says besides ok."""
        what = request["do"]
        if what == "subscribe":
            self._tick()
            wanted = self._broker.subscribe(self._name, request["filter"])
            self._filters[wanted] = None
            return {"filter": str(wanted)}
        if what == "unsubscribe":
            self._tick()
            self._broker.unsubscribe(self._name, request["filter"])
            return {"held": self._filters.pop(request["filter"], "") is None}
        if what == "advertise":
            self._tick()
            self._broker.advertise(self._name, request["filter"])
            return {"routed": self._broker.config.advertisements == "on"}
        if what == "unadvertise":
            self._tick()
            return {"held": self._broker.unadvertise(self._name, request["filter"])}
        if what == "settle":
            return {}
        attributes = control_protocol.decode_attributes(request["attributes"])
        payload = control_protocol.decode_bytes("payload", request.get("payload", ""))
        _refuse_oversized(self._broker.config, self._broker.local, attributes, payload)
        if request.get("synced") and (self._records is None or not self._records.kept):
            raise ClientError("this node keeps no records to sync; start it with --records, or publish without synced")
        self._tick()
        return {"event": str(self._broker.publish(self._name, attributes, payload))}

    async def _kept(self, event: str, synced: bool) -> dict[str, Any]:
        """The publication's record is written when this returns, and with `synced` on the disk; what the answer says
        of it. Raises ClientError when it was to be on the disk and is not."""
        if self._records is None or not self._records.kept:
            return {}
        if not synced:
            return {} if self._records.flush() else {"recorded": False}
        if not await self._records.synced():
            raise ClientError(f"event {event} is published, but its record is not on disk; see the node's log")
        return {"synced": True}

    async def _settled(self, within: float) -> dict[str, Any]:
        """Wait until each tree neighbor has acknowledged all that it is told of filters."""
        broker = self._broker
        if isinstance(broker, Device):
            raise ClientError("this host is a roaming client, which cannot settle; subscribe without it")
        routing = broker.routing
        asked: dict[LinkId, int] = {}
        told = False
        with trio.move_on_after(within):
            while not told:
                for link in routing.links:
                    if link not in asked and not routing.holds_back(link):
                        asked[link] = broker.links.sent_position(link)
                told = all(
                    link in asked and broker.links.acknowledged_position(link) >= asked[link] for link in routing.links
                )
                if not told:
                    await trio.sleep(SETTLE_POLL)
        return {"settled": told, "neighbors": len(routing.links)}

    def _deliver(self, event: wire.Event, recovered: bool = False) -> bool:
        """Called inside an input of the broker: puts the event in line, or counts it as lost. Whether it is in line."""
        if self._left:
            return False
        name = id_of(event)
        raw = control_protocol.encode(
            {
                "event": str(name),
                "attributes": control_protocol.encode_attributes(event.attributes),
                "payload": control_protocol.encode_bytes(event.payload),
                "hops": event.hop_count,
                "published": event.published,
                "recovered": recovered,
            }
        )
        if self._waiting + len(raw) > MAX_WAITING:
            self._lose()
            return False
        self._put(raw)
        return True

    def denied(self, wanted: Filter) -> None:
        """The device's broker has no room for this subscription. A program that has stopped reading is not told."""
        if self._waiting <= MAX_WAITING:
            self._put(control_protocol.encode({"denied": str(wanted)}))

    def _lose(self) -> None:
        """Count an event that finds no room, in its place among the others."""
        self._lost += 1
        if self._out and isinstance(self._out[-1], int):
            self._out[-1] += 1
            return
        self._control.limiter.limit_reached(CLIENT_QUEUE_BYTES, MAX_WAITING, f"client {self._name}")
        self._out.append(1)
        self._more.set()

    def _put(self, raw: bytes) -> None:
        self._out.append(raw)
        self._waiting += len(raw)
        self._more.set()

    async def _written(self, but: int = 0) -> None:
        """Wait until at most `but` bytes are left to write."""
        while self._waiting > but or not but and self._out:
            self._less = trio.Event()
            await self._less.wait()

    async def _write(self) -> None:
        while True:
            while self._out:
                if self._records is not None:
                    self._records.flush()  # what a program has is on record
                batch = self._next_batch()
                await self._send(batch)
                self._waiting -= len(batch)
                self._less.set()
            self._more = trio.Event()
            await self._more.wait()

    def _next_batch(self) -> bytes:
        """Dequeue about BATCH_BYTES of lines. One write per line would not keep up with a busy radio."""
        batch = bytearray()
        while self._out and len(batch) < BATCH_BYTES:
            line = self._out.popleft()
            if isinstance(line, int):  # from now on a line like any other, which the connection's end waits for
                line = control_protocol.encode({"lost": line, "lost_in_all": self._lost})
                self._waiting += len(line)
            batch += line
        return bytes(batch)


def _request(raw: bytes) -> dict[str, Any]:
    """Decode a request and parse its filter. Raises BadLine and FilterError."""
    request = control_protocol.decode(raw)
    control_protocol.check_request(request)
    return request | {"filter": parse(request["filter"])} if "filter" in request else request


def _abridged(error: str) -> str:
    """Without its middle if it is too long, because its end says what to do."""
    half = LONGEST_ERROR // 2
    return error if len(error) <= LONGEST_ERROR else f"{error[:half]} ... {error[-half:]}"


def _refuse_oversized(config: NodeConfig, local: Peer, attributes: dict[str, object], payload: bytes) -> None:
    """An event that no neighbor could get once the node has published many. Raises ClientError and FilterError."""
    check_attributes(attributes)
    floods = config.strategy == "flood"
    limit, why = (
        (flooding.MAX_EVENT_BYTES, "a flood's limit") if floods else (config.channel_queue, "node.channel_queue")
    )
    if limit > 2 * wire.MAX_EVENT:  # the broker's own limit is the lower one
        return
    signature = bytes(SIGNATURE_BYTES if config.signatures else 0)
    event = wire.Event(*local, 2**32 - 1, 0.1, 1, cast(Attributes, attributes), b"", signature)
    size = wire.encoded_size(wire.Flood(event)) if floods else len(wire.encode_message(event))
    size += len(payload) + 2 * bool(payload)  # and its length
    if size > limit:
        raise ClientError(f"found an event of {size} bytes with its header; expected at most {limit} ({why})")


def _own(path: Path) -> FileLock:
    """Of two nodes that start at once over a dead socket one has it. Raises ControlError."""
    try:
        return FileLock(path)
    except Held:
        raise ControlError(f"{path}: a node already listens here; stop it, or give another path") from None
    except OSError as error:
        raise ControlError(f"{path}: {error.strerror}; give another path for --control") from None


def _listen(path: Path) -> socket.socket:
    """A socket that listens at `path`; a dead one there is replaced, a living one is not. Raises ControlError."""
    if path.exists() or path.is_symlink():
        if not stat.S_ISSOCK(path.lstat().st_mode):
            raise ControlError(f"{path}: exists and is not a socket; give another path for --control")
        with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as probe:
            try:
                probe.connect(str(path))
            except ConnectionRefusedError:
                path.unlink()
            except OSError as error:
                raise ControlError(f"{path}: {error.strerror}; give another path for --control") from None
            else:
                raise ControlError(f"{path}: a node already listens here; stop it, or give another path")
    listener = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
    listener.setblocking(False)
    mask = None
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        mask = os.umask(0o777 & ~MODE)
        listener.bind(str(path))
    except OSError as error:
        listener.close()
        reason = error.strerror or str(error)  # a path of more than 107 bytes has no errno
        raise ControlError(f"{path}: {reason}; give another path for --control") from None
    finally:
        if mask is not None:
            os.umask(mask)
    listener.listen(BACKLOG)
    return listener
