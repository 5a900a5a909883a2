"""One connection to the control socket: carries out a program's requests, and writes the replies and events."""

from __future__ import annotations

import socket
from collections import deque
from collections.abc import Callable
from functools import partial
from itertools import islice
from time import monotonic
from traceback import format_exception
from typing import TYPE_CHECKING, Any, Protocol, cast

from roamcast.node import wire
from roamcast.node.broker.broker import Broker
from roamcast.node.core.routing.local_clients import RequestError, StorageUnavailableError
from roamcast.node.filters import Filter, FilterError, parse
from roamcast.node.filters.language import Attributes, check_attributes
from roamcast.node.filters.location.attributes import destination_attributes, parse_point, restrict, split_location
from roamcast.node.filters.location.geometry import Position
from roamcast.node.filters.nested import flatten, unflatten
from roamcast.node.host import print_status
from roamcast.node.host.control import protocol
from roamcast.node.host.control.protocol import MAX_LINE_BYTES, PROTOCOL, encode
from roamcast.node.host.reactor import READ, TIME_SLICE, WRITE, CallbackGroup
from roamcast.node.host.recording.logs import RecordLog
from roamcast.node.host.recording.record_kinds import CLIENT_QUEUE_BYTES
from roamcast.node.layers.durable.participant import STORAGE_ADVICE
from roamcast.node.layers.durable.program import Claim
from roamcast.node.layers.durable.subscriber import Update
from roamcast.node.layers.signatures import SIGNATURE_BYTES
from roamcast.node.roaming_node import RoamingNode
from roamcast.node.schema.record_values import RESUMING_CLIENT_PREFIX
from roamcast.node.storage import StorageError
from roamcast.node.types import LinkId
from roamcast.node.util.ratelimit import RateLimiter
from roamcast.node.wire.events import BufferedEvent, id_text
from roamcast.node.wire.options import NO_OPTIONS, EventOptions, is_best_effort, options_of
from roamcast.node.wire.pending_values import PendingValues

if TYPE_CHECKING:
    from roamcast.node.layers.carry.retained import RetainedValues

MAX_QUEUED_BYTES = 1 << 20  # per connection; further events are dropped and counted
MIN_QUEUED_EVENTS, HARD_QUEUE_BYTES = 8, 3 << 20  # a burst of large events may exceed it, up to this size
DEFER_BYTES = MAX_QUEUED_BYTES // 2  # in a longer queue, stored events take no room until their turn
BATCH_BYTES = 65536  # read or written at a time
MAX_ERROR_LENGTH = 1000  # characters; an error quotes the request, which escapes can make five times as long
UNSUBSCRIBE_BATCH = 16
SETTLE_POLL = 0.02  # s
LINGER = 1.0  # s for which a program may still read why its connection ends


class Server(Protocol):
    """The parts of `server.Programs` that its connections share."""

    broker: Broker | RoamingNode
    tick: Callable[[], object]
    records: RecordLog | None
    limiter: RateLimiter
    callbacks: CallbackGroup
    connections: dict[str, Connection]

    def status(self) -> dict[str, Any]: ...
    def has_shared_id(self) -> bool: ...


class Connection:
    """Attaches a program to the broker as client `name`. Raises RequestError if the broker refuses it.

    Every request that the program has sent is carried out in order, even if it has since disconnected. All output of
    one pass of the reactor shares one write.
    """

    def __init__(self, name: str, sock: socket.socket, control: Server) -> None:
        self._name = name
        self._socket = sock
        self._control = control
        self._callbacks = control.callbacks
        self._broker = control.broker
        self._tick = control.tick
        self._records = control.records
        self._requests: deque[bytes] = deque()  # complete lines
        self._partial = b""  # the start of the next line
        self._at_eof = False
        self._reply_pending = False  # later requests wait for it
        # Lines, counts of the events dropped between them, and keys of `_values` with their events' `recovered`
        self._queue: deque[bytes | int | tuple[str, bool]] = deque()
        self._values = PendingValues(self._broker.config.cache_bytes)
        self._queued_bytes = 0
        self._blocked = False  # the socket's buffer is full
        self._events = 0  # the I/O events that the reactor watches for
        self._scheduled = False  # `_flush` is scheduled
        self._lost = 0  # events, since the connection began
        self._closing = False  # the program takes no more events
        self._closed = False
        self._is_first_request = True
        self._is_durable = False
        self._filters: dict[Filter, None] = {}  # subscribed
        self._broker.attach(name, self._deliver, partial(self._deliver, recovered=True))
        local = self._broker.local
        self._enqueue(encode({"roamcast": PROTOCOL, "node": local.node, "epoch": local.epoch, "client": name}))

    def status(self) -> dict[str, Any]:
        return {"client": self._name, "bytes": self._queued_bytes, "lost": self._lost}

    def disconnect(self) -> None:
        self._closing = self._closed = True
        self._watch(0)
        self._socket.close()

    def _end(self) -> None:
        if not self._closed:
            self._closing = self._closed = True
            self._watch(0)
            self._detach()

    def _detach(self) -> None:
        """Withdraw the subscriptions in batches, so that the node keeps running meanwhile."""
        for subscription in list(islice(self._filters, UNSUBSCRIBE_BATCH)):
            del self._filters[subscription]
            self._tick()
            self._broker.unsubscribe(self._name, subscription)
        if self._filters:
            self._callbacks.call_soon(self._detach)
            return
        self._tick()
        self._broker.detach(self._name)
        del self._control.connections[self._name]
        self._socket.close()

    def _watch(self, events: int) -> None:
        self._events = events
        if events:
            self._callbacks.watch(self._socket.fileno(), events, self._on_ready)
        else:
            self._callbacks.unwatch(self._socket.fileno())

    # ---- requests
    def _on_ready(self) -> None:
        was_idle = self._events == READ and not self._reply_pending
        self._blocked = False
        if not self._requests and not self._at_eof and self._takes_requests():
            self._receive()
        end = monotonic() + TIME_SLICE
        while self._requests and self._takes_requests():
            self._handle(self._requests.popleft())
            if self._requests and monotonic() > end:
                break
        # Most programs send nothing while they await a reply, so the socket is unwatched only once one does.
        if not (was_idle and self._reply_pending):
            self._flush_soon()

    def _takes_requests(self) -> bool:
        """The limit is backpressure on a program that does not read its replies."""
        return not self._reply_pending and self._queued_bytes <= HARD_QUEUE_BYTES

    def _receive(self) -> None:
        try:
            data = self._socket.recv(BATCH_BYTES)
        except BlockingIOError:
            return
        except OSError:
            data = b""
        if not data:
            if self._partial.strip():
                data = b"\n"  # the last request needs no newline
            else:
                self._at_eof = self._closing = True
        lines = data.split(b"\n")
        lines[0] = self._partial + lines[0]
        self._partial = lines.pop()
        self._requests.extend(lines)
        if len(self._partial) > MAX_LINE_BYTES:
            self._hang_up(f"found a line of more than {MAX_LINE_BYTES} bytes; send shorter lines")

    def _handle(self, raw: bytes) -> None:
        self._reply_pending = True
        try:
            request = _parse_request(raw)
            self._tick()
            if request["do"] == "publish":
                self._commit(self._publish(request), request.get("synced", True))
            elif request["do"] == "sync":
                self._broker.when_committed(self._synced)
            elif request["do"] == "settle":
                self._settle(monotonic() + request["within"], {})
            elif "filter" in request:
                self._reply(self._execute(request) | {"filter": str(request["filter"])})
            else:
                self._reply(self._execute(request))
        except StorageUnavailableError as error:
            self._reply({"ok": False, "error": str(error), "retry": True})
        except (protocol.ProtocolError, RequestError, FilterError) as refusal:
            self._refuse(_abridged(str(refusal)))
        except Exception as fault:
            self._fail(fault)

    def _fail(self, fault: Exception) -> None:
        """End this connection after a bug in the node or a plug-in, which must not stop the other programs.

        The request is refused first, or the program would repeat it on each new connection.
        """
        if self._control.limiter.should_log(("request_failed", type(fault).__name__)):
            trace = "".join(format_exception(fault)).rstrip()
            print_status(f"a request of client {self._name} failed unexpectedly, so its connection ends\n{trace}")
        self._requests.clear()
        self._hang_up(f"the node failed on this request ({_abridged(repr(fault))}); its log has the details")

    def _hang_up(self, error: str) -> None:
        """Refuse the current request, and end the connection once the program has had time to read why."""
        self._refuse(f"{error} (the connection ends)")
        self._at_eof = self._closing = True
        self._callbacks.call_at(monotonic() + LINGER, self._end)

    def _reply(self, fields: dict[str, Any]) -> None:
        self._is_first_request = False
        self._reply_pending = False
        self._enqueue(encode({"ok": True, **fields}))

    def _refuse(self, error: str) -> None:
        self._reply({"ok": False, "error": error})

    def _execute(self, request: dict[str, Any]) -> dict[str, Any]:
        """Pass a request to the broker, and return the fields of the reply."""
        operation = request["do"]
        if operation == "subscribe":
            subscription = self._broker.subscribe(self._name, request["filter"], request.get("start"))
            self._filters[subscription] = None
            if request.get("cleared"):
                self._watch_tombstones(subscription)
            if self._is_durable:
                return {"start": self._broker.durable.subscriber(self._name).start_of(subscription)}
            return {}
        if operation == "unsubscribe":
            return self._unsubscribe(request["filter"], request.get("discard", False))
        if operation == "advertise":
            self._broker.advertise(self._name, request["filter"])
            return {"routed": "advertised" in self._broker.config.features()}
        if operation == "unadvertise":
            return {"held": self._broker.unadvertise(self._name, request["filter"])}
        if operation == "position":
            self._broker.set_position(Position(*parse_point([request["x"], request["y"]])))
            return {}
        if operation == "resume":
            self._resume(RESUMING_CLIENT_PREFIX + request["name"], request.get("max_wait"))
            return {"client": self._name}
        if operation == "seek":
            self._broker.seek(self._name, request["cursor"])
            return {}
        if operation == "claim":
            claim = Claim(request["number"], float(request["start"]), float(request["end"]))
            self._broker.claim(self._name, request["filter"], claim)
            return {}
        if operation == "grant":
            self._broker.grant(self._name, request["credit"])
            return {}
        return self._control.status()

    def _unsubscribe(self, subscription: Filter, discard: bool) -> dict[str, Any]:
        """End a subscription. A durable one keeps its claim to the outstanding events, unless they are discarded."""
        is_held = subscription in self._filters
        claim = None
        if is_held and self._is_durable and not discard:
            claim = self._broker.durable.subscriber(self._name).new_claim(subscription)
        self._filters.pop(subscription, None)
        self._broker.unsubscribe(self._name, subscription)
        if claim is None:
            return {"held": is_held}
        claim = self._broker.claim(self._name, subscription, claim)
        return {"held": True, "claim": claim._asdict()}

    def _resume(self, name: str, max_wait: float | None) -> None:
        """Take the program's lasting name, unless its previous connection is still open."""
        if not self._is_first_request:
            raise RequestError('found "resume" after another request; send it first')
        if not name.isprintable():
            raise RequestError("name: found a control character; expected printable text")
        connections = self._control.connections
        if name not in connections:
            self._broker.detach(self._name)
            connections[name] = connections.pop(self._name)
            self._name = name
            self._broker.attach(name, self._deliver, partial(self._deliver, recovered=True))
        self._broker.resume(self._name, self._send_update, max_wait)
        self._is_durable = True

    def _watch_tombstones(self, subscription: Filter) -> None:
        clients = self._broker.clients
        clients.watch_tombstones(self._name, partial(self._deliver, recovered=True))
        if (retained := self._retained()) is not None:
            for entry in retained.matching([subscription], tombstones=True):
                clients.report_tombstone(self._name, entry.event)

    def _publish(self, request: dict[str, Any]) -> dict[str, Any]:
        attributes = flatten(protocol.decode_attributes(request["attributes"]))
        payload = b""
        options = NO_OPTIONS
        if len(request) > 2:  # more than "do" and "attributes"
            attributes |= destination_attributes(request.get("area"), request.get("radius"), request.get("max_hops"))
            payload = protocol.decode_bytes("payload", request.get("payload", ""))
            options = EventOptions(request.get("lifetime"), request.get("retain", False), request.get("clear", False))
        _refuse_oversized(self._broker, attributes, payload)
        reply: dict[str, Any] = {"event": str(self._broker.publish(self._name, attributes, payload, options))}
        if self._broker.is_congested():
            reply["congested"] = True
        if self._control.has_shared_id():
            reply["shared_id"] = True
        return reply

    def _commit(self, reply: dict[str, Any], synced: bool) -> None:
        """Write a publication's record, and reply: at once, or when the event is on disk."""
        if self._records is not None and not self._records.flush():
            reply["recorded"] = False
        if synced:
            self._broker.when_committed(partial(self._committed, reply))
        else:
            self._reply(reply)

    def _committed(self, reply: dict[str, Any], error: StorageError | None) -> None:
        if error is None:
            self._reply(reply)
        else:
            problem = f"event {reply['event']} was sent, but cannot be stored ({error}); {STORAGE_ADVICE}"
            self._reply({"ok": False, "error": problem, "retry": True})

    def _synced(self, error: StorageError | None) -> None:
        self._reply({} if error is None else {"ok": False, "error": f"cannot store events ({error})", "retry": True})

    def _settle(self, deadline: float, targets: dict[LinkId, int]) -> None:
        """Reply once every tree neighbor has acknowledged the current subscriptions, or at the deadline."""
        broker = self._broker
        if isinstance(broker, RoamingNode):
            raise RequestError("this host is a roaming client, which cannot settle; subscribe without it")
        routing = broker.core.tree_routing
        for link in routing.links:
            if link not in targets and not routing.holds_back(link):
                targets[link] = broker.links.sent_position(link)
        settled = all(
            link in targets and broker.links.acknowledged_position(link) >= targets[link] for link in routing.links
        )
        now = monotonic()
        if settled or self._closing or now >= deadline:
            self._reply({"settled": settled, "neighbors": len(routing.links)})
        else:
            self._callbacks.call_at(min(now + SETTLE_POLL, deadline), partial(self._settle, deadline, targets))

    # ---- output
    def _deliver(self, event: wire.Event, recovered: bool = False) -> bool:
        """Queue an event for the program. Return False if it is dropped."""
        if self._closing:
            return False
        key = options_of(event).key if event.options else None
        if key is not None and (self._queued_bytes > DEFER_BYTES or key in self._values.events):
            return self._defer(key, event, recovered)
        raw = encode(self._event_fields(event, recovered))
        total = self._queued_bytes + len(raw)
        if total > MAX_QUEUED_BYTES and total > min(MIN_QUEUED_EVENTS * len(raw), HARD_QUEUE_BYTES):
            self._count_lost()
            return False
        self._enqueue(raw)
        return True

    def _defer(self, key: str, event: wire.Event, recovered: bool) -> bool:
        """Queue a stored event by its key. It takes the place of an older value that still waits."""
        if replaces := key in self._values.events:
            self._count_lost()
        if not self._values.put(key, BufferedEvent(event)):
            self._count_lost()
            return False
        if not replaces:
            self._queue.append((key, recovered))
        return True

    def _send_update(self, update: Update) -> None:
        """Queue an update of the durable subscriptions. The program's credit limits the queue."""
        if self._closing:
            return
        line: dict[str, object] = {"publisher": update.publisher, "cursor": update.cursor}
        if update.gap is not None:
            line["gap"] = update.gap._asdict()
        if update.event is not None:
            line |= self._event_fields(update.event, update.recovered)
            line.update(late=update.late, age=round(update.age, 3), sent=round(monotonic(), 3))
        self._enqueue(encode(line))

    def _event_fields(self, event: wire.Event, recovered: bool) -> dict[str, object]:
        attributes, location = split_location(event.attributes)
        line: dict[str, object] = {
            "event": id_text(event),
            "attributes": protocol.encode_attributes(unflatten(attributes)),
            "payload": protocol.encode_bytes(event.payload),
            "hops": event.hop_count,
            "published": event.published,
            "recovered": recovered,
        }
        if event.options and (options := options_of(event)).key:
            line.update(retain=options.key, clear=options.clear)
            if (retained := self._retained()) is not None and (value := retained.get(options.key)) is not None:
                age = self._broker.endpoint.env.now() - value.entry.published_at
                line["age"] = round(age * self._broker.config.time_scale, 3)
        if is_best_effort(event):
            line["sent"] = round(monotonic(), 3)
        return line | location if location else line

    def _retained(self) -> RetainedValues | None:
        broker = self._broker
        carrier = broker.carrying.carrier if isinstance(broker, Broker) else None
        return None if carrier is None else carrier.retained

    def denied(self, subscription: Filter) -> None:
        """Report a subscription that the roaming client's broker has denied, unless the queue is full."""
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
        self._flush_soon()

    def _enqueue(self, raw: bytes) -> None:
        self._queue.append(raw)
        self._queued_bytes += len(raw)
        self._flush_soon()

    def _flush_soon(self) -> None:
        if not self._scheduled:
            self._scheduled = True
            self._callbacks.call_soon(self._flush)

    def _flush(self) -> None:
        """Write as much as the socket takes, and decide what to wait for next."""
        self._scheduled = False
        if self._closed:
            return
        while self._queue and not self._blocked:
            self._write(self._next_batch())
        events = WRITE if self._blocked else 0
        if self._at_eof:
            if not self._queue:
                self._end()
        elif self._takes_requests():
            if self._requests:
                self._callbacks.call_soon(self._on_ready)
                events = 0
            else:
                events |= READ
        if events != self._events:
            self._watch(events)

    def _write(self, batch: bytes) -> None:
        if self._records is not None:
            self._records.flush()  # record a delivery before the program sees it
        try:
            sent = self._socket.send(batch)
        except BlockingIOError:
            sent = 0
        except OSError:
            sent = len(batch)
            self._closing = True
        self._queued_bytes -= sent
        if sent < len(batch):
            self._queue.appendleft(batch[sent:])
            self._blocked = True

    def _next_batch(self) -> bytes:
        """Dequeue about BATCH_BYTES of lines. One write per line would not keep up with a busy radio."""
        lines: list[bytes] = []
        size = 0
        while self._queue and size < BATCH_BYTES:
            line = self._queue.popleft()
            if isinstance(line, int):
                line = encode({"lost": line, "lost_in_all": self._lost})
                self._queued_bytes += len(line)
            elif isinstance(line, tuple):
                key, recovered = line
                value = self._values.pop(key)
                line = b"" if value is None else encode(self._event_fields(value.event, recovered))
                self._queued_bytes += len(line)
            lines.append(line)
            size += len(line)
        return b"".join(lines)


def _parse_request(raw: bytes) -> dict[str, Any]:
    """Decode a request and parse its filter. Raises ProtocolError and FilterError."""
    request = protocol.decode(raw)
    protocol.check_request(request)
    return (
        request | {"filter": restrict(parse(request["filter"]), request.get("area"))}
        if "filter" in request
        else request
    )


def _abridged(error: str) -> str:
    """Shorten a long error in the middle, because its end has the advice."""
    half = MAX_ERROR_LENGTH // 2
    return error if len(error) <= MAX_ERROR_LENGTH else f"{error[:half]} ... {error[-half:]}"


def _refuse_oversized(broker: Broker | RoamingNode, attributes: dict[str, object], payload: bytes) -> None:
    """Raise RequestError if the event is too large to forward, or FilterError if its attributes are invalid."""
    config = broker.config
    limit = config.channel_queue
    if limit > 2 * wire.MAX_EVENT:  # the broker's own limit is the lower one
        return
    attributes = dict(broker.clients.locator.stamp(attributes))
    check_attributes(attributes)
    signature = bytes(SIGNATURE_BYTES if config.signatures else 0)
    event = wire.Event(*broker.local, 2**32 - 1, 0.1, 1, cast(Attributes, attributes), b"", signature)
    size = len(wire.encode_message(event))
    size += len(payload) + 2 * bool(payload)  # and its length
    if size > limit:
        raise RequestError(
            f"found an event of {size} bytes with its header; expected at most {limit} (node.channel_queue)"
        )
