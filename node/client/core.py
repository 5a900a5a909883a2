"""The client's side of the control protocol, without I/O.

Only one request is in flight at a time, so a lost connection leaves at most one publication in doubt.
"""

from __future__ import annotations

import contextlib
import logging
import threading
from collections import deque
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from roamcast.node.client.checkpoint import Checkpoint
from roamcast.node.client.errors import CheckpointError, ClientError, NotStoredError, OutcomeUnknownError, RefusedError
from roamcast.node.client.inbox import Inbox, OnGap
from roamcast.node.client.received import Received
from roamcast.node.host.control import protocol
from roamcast.node.layers.durable.program import Claim, Gap
from roamcast.node.schema.max_wait import MAX_WAIT

type CatchUp = bool | str | Path | Checkpoint

# A client recognizes this many of its latest events if a restarted node sends them again.
MAX_RECENT_EVENTS = 16384

log = logging.getLogger("roamcast")


def unlocked[T](lock: threading.RLock, callback: Callable[[T], object] | None) -> Callable[[T], object] | None:
    """Wrap a program's callback so that it runs without the client's lock, because it may block or call the client.

    Raises ClientError for a coroutine function, whose notices would be lost because nobody awaits it.
    """
    if callback is None:
        return None
    from inspect import iscoroutinefunction  # slow to import, and most programs give no callback

    if iscoroutinefunction(callback):
        raise ClientError(
            "on_gap and on_lost: found an async function; expected a plain one, such as a queue's put_nowait"
        )

    def call(value: T) -> None:
        lock.release()
        try:
            callback(value)
        finally:
            lock.acquire()

    return call


def _as_attributes(attributes: object) -> dict[str, object]:
    """Return attributes with Python's types in place of NumPy's. Raises ClientError unless they map text to values."""
    if isinstance(attributes, str):
        raise ClientError(
            f'attributes: found text; expected a dict, as in publish({{"topic": {attributes[:60]!r}}}, payload)'
        )
    if not isinstance(attributes, Mapping):
        raise ClientError(f'attributes: found {type(attributes).__name__}; expected a dict, such as {{"value": 31}}')
    for name in (name for name in attributes if not isinstance(name, str)):
        raise ClientError(f"attribute name: found {name!r}; expected text")
    try:
        return {name: _without_numpy(value) for name, value in attributes.items()}
    except RecursionError:
        raise ClientError("attributes: found too many levels; send such a value as the payload") from None


def _without_numpy(value: Any) -> object:
    if isinstance(value, dict):
        return {key: _without_numpy(item) for key, item in value.items()}
    kind = getattr(getattr(value, "dtype", None), "kind", None)
    if isinstance(value, list | tuple) or (kind and value.ndim):
        return [_without_numpy(item) for item in value]
    if kind == "f":
        return float(str(value))  # a float32 of 21.1 stays 21.1, which `item` would turn into 21.100000381
    return value.item() if kind in ("b", "i", "u", "U") else value


def open_checkpoint(catch_up: CatchUp) -> Checkpoint | None:
    """Return the checkpoint for a client's argument `catch_up`. Raises ClientError."""
    if isinstance(catch_up, Checkpoint):
        return catch_up
    if catch_up is True or not catch_up:
        return Checkpoint() if catch_up else None
    from roamcast.node.client.checkpoint_file import CheckpointFile  # other programs need no SQLite

    return CheckpointFile(catch_up)


def check_max_wait(max_wait: float | None, catch_up: CatchUp) -> None:
    """Raise ClientError unless a client's argument `max_wait` is valid."""
    if max_wait is None:
        return
    if not catch_up:
        raise ClientError("max_wait: found it without catch_up; only durable subscriptions wait for missing events")
    if (error := MAX_WAIT.error(max_wait)) is not None:
        raise ClientError(f"max_wait: found {error[1]}; expected {error[2]}")


def publication(
    attributes: Mapping[str, object], payload: bytes, synced: bool = True, **options: object
) -> dict[str, object]:
    """Return a publish request, without the options that are None or False. Raises ClientError."""
    encoded = protocol.encode_attributes(_as_attributes(attributes))
    request: dict[str, object] = {"do": "publish", "attributes": encoded}
    if not isinstance(payload, (bytes, bytearray, memoryview)):
        raise ClientError(f"payload: found {type(payload).__name__}; expected bytes, so encode it first")
    if len(payload := bytes(payload)) > protocol.MAX_PAYLOAD:
        raise ClientError(f"payload: found {len(payload)} bytes; expected at most {protocol.MAX_PAYLOAD}, so split it")
    if payload:
        request["payload"] = protocol.encode_bytes(payload)
    if not synced:
        request["synced"] = False
    return request | {name: value for name, value in options.items() if value is not None and value is not False}


def unsubscription(filter: str, area: object, discard: bool) -> dict[str, object]:
    """Return an unsubscribe request."""
    request = {"do": "unsubscribe", "filter": filter, "area": area}
    return request | {"discard": True} if discard else request


class Request:
    """A request and, once it has arrived, its reply. Raises ClientError if `fields` do not fit a line of JSON."""

    def __init__(self, fields: Mapping[str, Any], restores: bool = False) -> None:
        self.fields = fields
        self.restores = restores  # repeats a request of an earlier connection
        self.reply: dict[str, Any] | None = None
        self.error_class: type[ClientError] = RefusedError
        self.on_reply: Callable[[], None] | None = None
        self.shares_sync = False  # a publication that is sent unsynced, and is answered after a later `sync`
        try:
            self.line = protocol.encode(fields)
        except (TypeError, ValueError, RecursionError) as error:
            raise RefusedError(
                f"found an attribute of another type ({error}); give JSON values, or bytes at the top level, and a "
                "date as time.time() or isoformat()"
            ) from None
        if len(self.line) > protocol.MAX_LINE_BYTES:
            raise RefusedError(f"found a request of {len(self.line)} bytes; expected at most {protocol.MAX_LINE_BYTES}")

    def finish(self, reply: dict[str, Any]) -> None:
        self.reply = reply
        if self.on_reply is not None:
            self.on_reply()


class Session:
    """The state of a client, which outlasts its connections."""

    def __init__(
        self,
        path: str,
        reconnect: bool,
        on_lost: Callable[[int], object] | None,
        checkpoint: Checkpoint | None = None,
        on_gap: OnGap | None = None,
        max_wait: float | None = None,
    ) -> None:
        self.path = path
        self.greeting: dict[str, Any] = {}  # of the latest connection
        self.connected = False
        self.ended: str | None = None  # the reason, once there will be no further connection
        self.connect_error: str | None = None  # why the latest attempt to connect found no node
        self.lost = self.unrecorded = self.reconnects = 0
        self.replies = 0  # to the program's requests
        self.is_durable = checkpoint is not None
        self.congested = False
        self.denied: list[str] = []
        self._reconnect = reconnect
        self._on_lost = on_lost
        self._checkpoint = checkpoint
        self._max_wait = max_wait
        self.inbox = Inbox(checkpoint, on_gap)
        self._state: dict[tuple[str, str], Mapping[str, Any]] = {}  # requests to repeat, by operation and filter
        self._waiting: deque[Request] = deque()
        self._in_flight: Request | None = None
        self._unsynced: list[tuple[Request, dict[str, Any]]] = []  # accepted publications, with their replies
        self._sync = Request({"do": "sync"}, restores=True)  # is queued or in flight while there are any
        self._recent: deque[str] = deque(maxlen=MAX_RECENT_EVENTS)  # ids of the events without a cursor
        self._earlier: frozenset[str] = frozenset()  # those of them that earlier connections brought
        self._has_warned_of_id = False
        self._incoming = bytearray()
        self._outgoing = b""  # the rest of the request in flight

    # ---- the program's side ----------------------------------------------------------------------------------------
    def submit(self, fields: Mapping[str, Any]) -> Request:
        """Queue a request. Raises ClientError if it cannot be encoded."""
        is_busy = self._in_flight is not None or bool(self._waiting)
        # The node handles one request at a time, so concurrent publications would otherwise take a commit each.
        shares_sync = is_busy and fields["do"] == "publish" and fields.get("synced", True)
        self._waiting.append(request := Request({**fields, "synced": False} if shares_sync else fields))
        request.shares_sync = shares_sync
        return request

    def withdraw(self, request: Request) -> None:
        """Drop a request that the program no longer waits for, unless it has been sent."""
        if request.reply is None and request in self._waiting:
            self._waiting.remove(request)

    def result(self, request: Request, timeout: float) -> dict[str, Any]:
        """Return the reply's fields. Raises ClientError for a refusal, or if there is no reply after `timeout` s."""
        if request.reply is None:
            raise self.timeout_error(timeout)
        if not request.reply["ok"]:
            raise request.error_class(str(request.reply.get("error", "refused")))
        return {name: value for name, value in request.reply.items() if name != "ok"}

    def timeout_error(self, timeout: float) -> ClientError:
        if not self.greeting and self.connect_error:
            return ClientError(
                f"{self.path}: no node listens here ({self.connect_error}; waited {timeout:g} s); "
                "start `roamcast node`, or name its control socket"
            )
        problem = "went away and did not return" if self.greeting and not self.connected else "did not answer"
        return ClientError(f"{self.path}: the node {problem} within {timeout:g} s; try again later")

    def next_event(self, confirm_gaps: bool = True) -> Received | None:
        """Return the next event that has arrived, or None. A durable subscriber thereby asks for more."""
        event = self.inbox.take(confirm_gaps)
        if self._checkpoint is not None and self.connected and (credit := self.inbox.take_grant()):
            self._waiting.append(Request({"do": "grant", "credit": credit}, restores=True))
        return event

    def close(self) -> None:
        self.connected = False
        self.ended = "the client is closed"
        self.inbox.close()

    # ---- the socket's side -----------------------------------------------------------------------------------------
    def check_open(self) -> None:
        """Raise ClientError if the session has ended."""
        if self.ended:
            raise ClientError(f"{self.path}: {self.ended}")

    def data_to_send(self) -> bytes:
        """Return the bytes to write. They remain pending until `data_sent`."""
        if not self.connected:
            return b""
        if self._in_flight is None and self._waiting:
            self._in_flight = self._waiting.popleft()
            self._outgoing = self._in_flight.line
        return self._outgoing

    def data_sent(self, count: int) -> None:
        self._outgoing = self._outgoing[count:]

    def send_failed(self) -> None:
        """Stop sending. The transport keeps reading until EOF, because events may still wait in the socket."""
        self.connected = False

    def data_received(self, data: bytes) -> None:
        self._incoming += data

    def connection_lost(self) -> None:
        """Prepare the next connection, which first restores the subscriptions and advertisements."""
        in_doubt = [request for request, _ in self._unsynced]
        if (sent := self._in_flight) is not None and sent.fields["do"] == "publish" and not self._outgoing:
            in_doubt.append(sent)
        elif sent is not None:
            self._waiting.appendleft(sent)
        for request in in_doubt:  # a repetition could duplicate the event
            error = f"{self.path}: the node went away, and may or may not have published the event"
            request.error_class = OutcomeUnknownError
            request.finish({"ok": False, "error": error})
        restoring = [Request(fields, restores=True) for fields in self._state.values()]
        self._waiting = deque(restoring + [request for request in self._waiting if not request.restores])
        self._in_flight = None
        self._unsynced = []
        self._earlier = frozenset(self._recent)
        self.connected = False
        self._incoming = bytearray()
        self._outgoing = b""
        if self.greeting and not self._reconnect:
            self.ended = self.ended or "the node went away"

    def process_line(self) -> bool:
        """Handle the next received line. Return False if none is complete."""
        end = self._incoming.find(b"\n")
        if end < 0 and len(self._incoming) <= protocol.MAX_LINE_BYTES:
            return False
        try:
            line = protocol.decode(bytes(self._incoming[:end]))
        except protocol.ProtocolError:
            self.ended = "found a program that is not a node; give a node's control socket"
            return True
        del self._incoming[: end + 1]
        if "roamcast" in line or not self.greeting:
            self._on_greeting(line)
        elif "ok" in line:
            self._on_reply(line)
        elif "cursor" in line:
            self._on_update(line)
        elif "event" in line:
            self._on_event(line)
        elif "denied" in line:
            self._on_denied(str(line["denied"]))
        elif "lost" in line:
            self._count_lost(line["lost"])
        return True

    def _on_greeting(self, line: dict[str, Any]) -> None:
        if line.get("ok") is False:
            self.ended = str(line.get("error", "refused"))
        elif line.get("roamcast") != protocol.PROTOCOL:
            self.ended = "not the control socket of a node of this version; use one version for node and client"
        else:
            self.reconnects += bool(self.greeting)
            self.greeting = line
            self.connected = True
            if self._checkpoint is not None:
                self._resume(self._checkpoint)

    def _resume(self, checkpoint: Checkpoint) -> None:
        """Restore all durable subscriptions first, because they share the cursors."""
        wait = {} if self._max_wait is None else {"max_wait": self._max_wait}
        requests: list[Mapping[str, Any]] = [
            {"do": "resume", "name": checkpoint.name, **wait},
            *({"do": "seek", "cursor": cursor} for cursor in self.inbox.resume()),
            *({"do": "claim", "filter": text, **claim._asdict()} for text, claim in checkpoint.claims),
            *({"do": "subscribe", "filter": text, "start": start} for text, start in checkpoint.subscriptions.items()),
        ]
        self._waiting.extendleft(Request(fields, restores=True) for fields in reversed(requests))

    def _on_reply(self, reply: dict[str, Any]) -> None:
        request = self._in_flight
        self._in_flight = None
        if request is None:  # a node at its connection limit refuses the reconnection
            return
        if not reply["ok"] and protocol.is_unknown_request(str(reply.get("error"))):
            reply["error"] = f"the node is older than this program, so restart it after the upgrade: {reply['error']}"
            if request.fields["do"] == "resume":  # the subscriptions would not be durable
                self.ended = reply["error"]
                raise CheckpointError(f"{self.path}: {self.ended}")
        self.replies += not request.restores
        if request is self._sync:
            self._on_synced(reply)
        elif request.shares_sync and reply["ok"]:
            if not self._unsynced:
                self._waiting.append(self._sync)
            self._unsynced.append((request, reply))
        else:
            request.finish(reply)
        operation = request.fields["do"]
        if reply["ok"] and self._checkpoint is not None:
            self._update_checkpoint(self._checkpoint, request.fields, reply)
        if not reply["ok"]:
            if reply.get("retry"):
                request.error_class = NotStoredError
            elif "start" in request.fields:  # the other subscriptions would move the cursors past this one's events
                self.ended = f"cannot continue the subscription {request.fields['filter']}: {reply['error']}"
                raise CheckpointError(f"{self.path}: {self.ended}")
            elif request.restores:
                log.warning("%s failed after reconnecting: %s", request.fields, reply["error"])
        elif operation in ("subscribe", "advertise"):
            if not request.restores:
                self._state[operation, reply["filter"]] = request.fields
        elif operation in ("unsubscribe", "unadvertise"):
            self._state.pop((operation.removeprefix("un"), reply["filter"]), None)
        elif operation == "position":
            self._state[operation, ""] = request.fields
        elif operation == "publish":
            self.unrecorded += not reply.get("recorded", True)
            self.congested = reply.get("congested", False)
            if reply.get("shared_id"):
                self._warn_of_shared_id()

    def _warn_of_shared_id(self) -> None:
        if not self._has_warned_of_id:
            self._has_warned_of_id = True
            log.warning(
                "another running node also has the id %s, so events may wait in this node's log; restart one of the "
                "two with another id, and durable subscribers get them",
                self.greeting["node"],
            )

    def _on_synced(self, outcome: dict[str, Any]) -> None:
        for request, reply in self._unsynced:
            if not outcome["ok"]:
                request.error_class = NotStoredError
                reply = outcome | {"error": f"event {reply['event']} was sent, but the node {outcome['error']}"}
            request.finish(reply)
        self._unsynced = []

    def _update_checkpoint(self, checkpoint: Checkpoint, request: Mapping[str, Any], reply: dict[str, Any]) -> None:
        if request["do"] == "resume":
            self.greeting["client"] = reply["client"]
        elif request["do"] == "subscribe":
            checkpoint.subscribed(reply["filter"], reply["start"])
        elif request["do"] == "unsubscribe":
            if "claim" in reply:
                checkpoint.claimed(reply["filter"], Claim(**reply["claim"]))
            checkpoint.unsubscribed(reply["filter"])

    def _on_event(self, line: dict[str, Any]) -> None:
        """Queue an event, unless it came before the node's restart. A node that crashed cannot know which ones did."""
        if line["event"] in self._earlier and "retain" not in line:
            return
        if self.inbox.put(self._parse_event(line), line.get("sent")):
            self._recent.append(line["event"])
        else:
            self._count_lost(1)

    def _on_update(self, line: dict[str, Any]) -> None:
        gap = Gap(**line["gap"]) if "gap" in line else None
        content = self._parse_event(line) if "event" in line else gap
        self.inbox.put_update(content, line["publisher"], line["cursor"], line.get("sent"))

    @staticmethod
    def _parse_event(line: dict[str, Any]) -> Received:
        attributes = line["attributes"]
        payload = protocol.decode_bytes("payload", line["payload"])
        with contextlib.suppress(protocol.ProtocolError):  # a nested object that only resembles bytes
            attributes = protocol.decode_attributes(attributes)
        flags: dict[str, Any] = {
            name: line[name]
            for name in ("recovered", "retain", "clear", "radius", "max_hops", "age", "late")
            if name in line
        }
        flags |= {name: tuple(line[name]) for name in ("position", "area") if name in line}
        return Received(line["event"], attributes, payload, line["hops"], line["published"], **flags)

    def _on_denied(self, filter: str) -> None:
        if filter not in self.denied:
            self.denied.append(filter)
            log.warning(
                "subscription %s: the broker has no room for it, so its events do not arrive; use fewer filters", filter
            )

    def _count_lost(self, events: int) -> None:
        self.lost += events
        if self._on_lost is not None:
            self._on_lost(events)
