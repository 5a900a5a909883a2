"""A client of a node on this host, for local programs: plain blocking sockets, standard library only.

    with Client("/run/roamcast/3.sock") as client:
        client.subscribe('kind = "temp" and value > 30')
        client.publish({"kind": "temp", "value": 31})
        for event in client:
            print(event.attributes)

Use each client from one thread only. Its subscriptions and advertisements end when it closes.
"""

from __future__ import annotations

import logging
import socket
import time
from collections import deque
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Any, NamedTuple, Self

from roamcast.node.host import control_protocol

CONNECT_RETRY_DELAY = 0.02  # s
POLL_INTERVAL = 1.0  # s; the longest blocking call, so that signal handlers get to run
MAX_QUEUED_EVENTS = 4096  # buffered while the program waits for a reply


class ClientError(Exception):
    """The node is unreachable, has disconnected, or refused a request; the message says which and why."""


class Received(NamedTuple):
    """A matching event: its id `source.epoch.sequence`, its attributes and payload, and how it arrived."""

    id: str
    attributes: Mapping[str, object]
    payload: bytes
    hops: int
    published: float  # s since the run started, by the publisher's clock
    recovered: bool = False  # late and possibly out of order, from backfill, recovery or a handoff


def as_payload(value: object) -> bytes:
    """Return a bytes-like payload as bytes. Raises ClientError for any other type."""
    if not isinstance(value, (bytes, bytearray, memoryview)):
        raise ClientError(f"payload: found {type(value).__name__}; it takes bytes, so encode it first")
    return bytes(value)


def report_denied(denied: list[str], filter: str) -> None:
    """Add a subscription that the broker refused to `denied`, and log a warning once."""
    if filter not in denied:
        denied.append(filter)
        logging.getLogger("roamcast").warning(
            "subscription %s: the broker has no room for it, so its events do not arrive; use fewer filters", filter
        )


class Client:
    """A connection to a node's control socket. Every method raises ClientError if it fails.

    `node` and `epoch` identify the node, `name` is this client's name in its records.

    `lost` counts events that the node or this client dropped because they were read too slowly. It is as current as the
    events read so far, because the node reports missing events in their place in the stream or at its end.
    `unrecorded` counts events that were published while the node could not write their records (a full disk).
    On a roaming host, `denied` lists the subscriptions that a broker had no capacity for; each also logs a warning.
    """

    def __init__(self, path: str | Path, timeout: float = 10.0, on_lost: Callable[[int], object] | None = None) -> None:
        """Connect to the control socket at `path`.

        `timeout` (s) applies to connecting and to each request. `on_lost` is called with each count of lost events.
        """
        self.lost = self.unrecorded = 0
        self.congested = False
        self.denied: list[str] = []
        self._on_lost = on_lost
        self._path = path
        self._timeout = timeout
        self._events: deque[Received] = deque()
        self._buffer = bytearray()
        self._unanswered = 0  # requests; more than one after a timeout
        self._socket = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        self._socket.settimeout(timeout)
        try:
            self._connect(time.monotonic() + timeout)
            greeting = self._read_line(time.monotonic() + timeout)
            if greeting.get("ok") is False:
                raise ClientError(f"{path}: {greeting.get('error', 'refused')}")
            if greeting.get("roamcast") != control_protocol.PROTOCOL:
                raise ClientError(
                    f"{path}: not the control socket of a node of this version; use one version for node and client"
                )
            self.node, self.epoch, self.name = greeting["node"], greeting["epoch"], greeting["client"]
        except OSError as error:
            self._socket.close()
            raise ClientError(
                f"{path}: no node listens here ({error.strerror or error}); "
                "start `roamcast node --control` with this path"
            ) from None
        except BaseException:
            self._socket.close()
            raise

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *failure: object) -> None:
        self.close()

    def close(self) -> None:
        self._socket.close()

    def _connect(self, deadline: float) -> None:
        while True:
            try:
                return self._socket.connect(str(self._path))
            except BlockingIOError:  # the listen backlog is full
                if time.monotonic() > deadline:
                    raise ClientError(
                        f"{self._path}: the node is too busy to accept within {self._timeout:g} s; try again later"
                    ) from None
                time.sleep(CONNECT_RETRY_DELAY)

    def subscribe(self, filter: str) -> str:
        """Receive events that match `filter`, each once even if several filters match. Returns its normal form.

        When this returns, the subscription applies to events published at this node. It spreads through the tree hop by
        hop, a few milliseconds each over a good radio; events published elsewhere before it gets there do not arrive.
        No node knows when a subscription has reached all others; `settle` waits for the first hop.
        """
        return str(self._request({"do": "subscribe", "filter": filter})["filter"])

    def unsubscribe(self, filter: str) -> bool:
        """Stop receiving events for `filter`. Returns False if this client had not subscribed to it."""
        return bool(self._request({"do": "unsubscribe", "filter": filter})["held"])

    def advertise(self, filter: str) -> bool:
        """Announce that this client publishes events that match `filter`; from now on, an event that matches none of
        its advertisements is refused. Returns whether the node routes by advertisements (`node.advertisements`).

        You can publish at once, and close afterwards. Events published before the subscriptions have arrived are
        backfilled, and reach their subscribers marked as `recovered` (docs/concepts/recovery.md gives the limits).
        """
        return bool(self._request({"do": "advertise", "filter": filter})["routed"])

    def unadvertise(self, filter: str) -> bool:
        """Withdraw an advertisement. Returns False if this client had not advertised it."""
        return bool(self._request({"do": "unadvertise", "filter": filter})["held"])

    def settle(self, within: float = 5.0) -> bool:
        """Wait until each tree neighbor of the node has acknowledged all subscriptions, this client's included.

        Returns False if that takes longer than `within` s (60 at most). True means that events published at the tree
        neighbors from now on arrive, as long as the tree stays as it is. It says nothing about hosts further away; each
        hop takes about as long again. It returns True at once if the node has no tree neighbor, or if the strategy does
        not spread subscriptions (`flood`, `event`).
        """
        return bool(self._request({"do": "settle", "within": within}, within)["settled"])

    def publish(self, attributes: Mapping[str, object], payload: bytes = b"", synced: bool = False) -> str:
        """Publish an event through the node; returns its id.

        When this returns, the event is accepted and its record has been passed to the operating system: killing the
        node loses no event, but a power cut may lose the last second. With `synced`, it returns when the record is on
        disk; concurrent publications share one sync. Neither means that anybody received the event. If this raises
        because the node went away or did not answer, the event may or may not have been published.

        Afterwards, `congested` tells whether events are piling up at the node. If so, publish more slowly.
        """
        for name in (name for name in attributes if not isinstance(name, str)):
            raise ClientError(f"attribute's name: found {name!r}; expected text")
        request: dict[str, object] = {"do": "publish", "attributes": control_protocol.encode_attributes(attributes)}
        if payload := as_payload(payload):
            request["payload"] = control_protocol.encode_bytes(payload)
        if synced:
            request["synced"] = True
        answer = self._request(request)
        self.unrecorded += not answer.get("recorded", True)
        self.congested = answer.get("congested", False)
        return str(answer["event"])

    def receive(self, timeout: float | None = None) -> Received | None:
        """Return the next event, or None if none arrives within `timeout` s (None: wait forever; 0: do not wait)."""
        deadline = None if timeout is None else time.monotonic() + timeout
        while not self._events:
            try:
                self._handle_line(self._read_line(deadline))
            except TimeoutError:
                return None
        return self._events.popleft()

    def __iter__(self) -> Iterator[Received]:
        """Yield events as they arrive, until the node disconnects."""
        while True:
            try:
                event = self.receive()
            except ClientError:
                return
            if event is not None:
                yield event

    def _request(self, request: Mapping[str, object], extra_timeout: float = 0.0) -> dict[str, Any]:
        deadline = time.monotonic() + self._timeout + extra_timeout
        try:
            raw = control_protocol.encode(request)
        except TypeError as error:
            raise ClientError(
                f"found an attribute of another type ({error}); give text, int, float, bool or bytes"
            ) from None
        if len(raw) > control_protocol.MAX_LINE_BYTES:
            raise ClientError(
                f"found a request of {len(raw)} bytes; expected at most {control_protocol.MAX_LINE_BYTES}"
            )
        try:
            self._send(raw)
            while True:
                self._handle_line(answer := self._read_line(deadline))
                if not self._unanswered:
                    break
                if time.monotonic() > deadline:  # a steady stream of events must not postpone the timeout
                    raise TimeoutError
        except TimeoutError:
            raise ClientError(
                f"{self._path}: the node did not answer within {self._timeout:g} s; try again later"
            ) from None
        except OSError as error:
            raise ClientError(f"{self._path}: the node went away ({error.strerror or error})") from None
        if not answer["ok"]:
            raise ClientError(str(answer.get("error", "refused")))
        return answer

    def _send(self, raw: bytes) -> None:
        self._socket.settimeout(self._timeout)
        self._unanswered += 1
        try:
            self._socket.sendall(raw)
        except TimeoutError:
            self._socket.shutdown(socket.SHUT_WR)  # or the next request would continue this one's line
            raise

    def _handle_line(self, line: dict[str, Any]) -> None:
        """Count a reply, or process an event or notification."""
        if "ok" in line:
            self._unanswered = max(self._unanswered - 1, 0)
        elif "event" in line:
            if len(self._events) >= MAX_QUEUED_EVENTS:
                self._count_lost(1)
                return
            self._events.append(
                Received(
                    line["event"],
                    control_protocol.decode_attributes(line["attributes"]),
                    control_protocol.decode_bytes("payload", line["payload"]),
                    line["hops"],
                    line["published"],
                    line.get("recovered", False),
                )
            )
        elif "denied" in line:
            report_denied(self.denied, str(line["denied"]))
        else:
            self._count_lost(int(line.get("lost", 0)))

    def _count_lost(self, events: int) -> None:
        self.lost += events
        if events and self._on_lost is not None:
            self._on_lost(events)

    def _read_line(self, deadline: float | None) -> dict[str, Any]:
        """Return the next line. Raises TimeoutError at `deadline`, and ClientError on a disconnect or bad line."""
        while (end := self._buffer.find(b"\n")) < 0:
            if len(self._buffer) > control_protocol.MAX_LINE_BYTES:
                raise ClientError(f"{self._path}: found a program that is not a node; give a node's control socket")
            remaining = POLL_INTERVAL if deadline is None else deadline - time.monotonic()
            self._socket.settimeout(min(max(remaining, 0.0), POLL_INTERVAL))
            try:
                chunk = self._socket.recv(65536)
            except (BlockingIOError, TimeoutError):
                if remaining <= POLL_INTERVAL and deadline is not None:
                    raise TimeoutError from None
                continue
            except ConnectionError:
                chunk = b""
            if not chunk:
                raise ClientError(f"{self._path}: the node went away")
            self._buffer += chunk
        raw = bytes(self._buffer[:end])
        del self._buffer[: end + 1]
        try:
            return control_protocol.decode(raw)
        except control_protocol.ProtocolError:
            raise ClientError(
                f"{self._path}: found a program that is not a node; give a node's control socket"
            ) from None
