"""The part that `Client` and `AsyncClient` share: everything but the way in which a caller sleeps.

There is no background thread or task. Each caller advances the connection as far as possible, and then waits. One of
the waiting callers watches the socket for all (Leader/Followers; Schmidt et al., PLoP 2000). A call is a generator
that yields a `Waiter` whenever the caller must sleep.
"""

import math
import os
import threading
from collections.abc import Callable, Generator, Mapping
from pathlib import Path
from socket import socket as Socket
from time import monotonic
from typing import Any

from roamcast.node.client.core import CatchUp, Request, Session, check_max_wait, log, open_checkpoint, unlocked
from roamcast.node.client.errors import CheckpointError, ClientError
from roamcast.node.client.inbox import OnGap
from roamcast.node.client.received import Received
from roamcast.node.client.transport import RETRY_DELAY, Transport
from roamcast.node.layers.durable.program import Lag


class Waiter:
    """One sleep of a caller, for at most `seconds`, or until `socket` is ready or `wake` is called."""

    def __init__(self) -> None:
        self.seconds = math.inf
        self.socket: Socket | None = None
        self.is_sending = False  # wait until the socket is writable, not readable
        self.always_watches = False  # watch the socket even as a follower

    def wake(self) -> None:
        """End the sleep, even if it has not begun yet."""
        raise NotImplementedError

    def close(self) -> None:
        if self.socket is not None:
            self.socket.close()


class BaseClient[W: Waiter]:
    """A session and its callers."""

    _create_waiter: Callable[[], W]

    def __init__(
        self,
        path: str | Path | None = None,
        timeout: float | None = 10.0,
        on_lost: Callable[[int], object] | None = None,
        reconnect: bool = True,
        catch_up: CatchUp = False,
        on_gap: OnGap | None = None,
        max_wait: float | None = None,
    ) -> None:
        check_max_wait(max_wait, catch_up)
        self._lock = threading.RLock()  # guards all state; reentrant for signal handlers
        on_lost = unlocked(self._lock, on_lost)
        on_gap = unlocked(self._lock, on_gap)
        self._session = Session("", reconnect, on_lost, open_checkpoint(catch_up), on_gap, max_wait)
        self._transport = Transport(self._session, path)
        self._timeout = math.inf if timeout is None else timeout
        self._process = os.getpid()
        self._waiters: dict[W, None] = {}  # the earliest first
        self._receivers: set[W] = set()  # the waiters that have no request
        self._leader: W | None = None
        self._confirming = 0  # calls of `receive` in progress that confirm events
        self._has_warned_of_receivers = False

    def close(self) -> None:
        """Disconnect, which ends the advertisements and any ordinary subscriptions. Confirms no event.

        Any thread may call this. Loops over the client then end, and other waiting calls raise ClientError.
        """
        if os.getpid() == self._process:  # a forked child must not end its parent's connection
            with self._lock:
                self._transport.close()

    def _own_lags(self, status: dict[str, Any]) -> list[Lag]:
        rows = (row for row in status["lags"] if row["client"] == self._session.greeting["client"])
        return [Lag(*(row[name] for name in Lag._fields)) for row in rows]

    def confirm(self, event: Received | None = None) -> None:
        """With `catch_up`, note that the program has handled the events up to this one, by default all so far.

        The next `receive` does this too, and so does the end of a plain `with` block without an exception.
        """
        with self._lock:
            self._session.inbox.confirm(event)

    def _greeting(self) -> dict[str, Any]:
        if not self._session.greeting:
            raise ClientError("found a client that has not connected yet; use `async with`, or await `connect()` first")
        return self._session.greeting

    @property
    def node(self) -> int:
        """The node's id."""
        return int(self._greeting()["node"])

    @property
    def epoch(self) -> int:
        """The node's epoch, which changes at each restart."""
        return int(self._greeting()["epoch"])

    @property
    def name(self) -> str:
        """This client's name in the node's records."""
        return str(self._greeting()["client"])

    @property
    def connected(self) -> bool:
        """Whether the node was reachable during the latest call."""
        return self._session.connected

    @property
    def reconnects(self) -> int:
        """The number of times that the client has connected again."""
        return self._session.reconnects

    @property
    def lost(self) -> int:
        """The number of events dropped because the program read too slowly, up to the latest event that it read."""
        return self._session.lost

    @property
    def unrecorded(self) -> int:
        """The number of events published while the node could not write their records, as on a full disk."""
        return self._session.unrecorded

    @property
    def congested(self) -> bool:
        """Whether events piled up at the node, or filled its channel, at the latest `publish`. If so, slow down."""
        return self._session.congested

    @property
    def denied(self) -> list[str]:
        """On a roaming client, the subscriptions that a broker had no capacity for. Each also logs a warning."""
        return self._session.denied

    # ---- calls -----------------------------------------------------------------------------------------------------
    def _connecting(self) -> Generator[W]:
        if not (yield from self._until(lambda: self.connected or None, self._timeout)):
            raise self._session.timeout_error(self._timeout)

    def _requesting(self, fields: Mapping[str, object], extra_timeout: float) -> Generator[W, None, dict[str, Any]]:
        self._check_process()
        session = self._session
        with self._lock:
            request = session.submit(fields)
        try:
            replies = None
            # A long queue of requests is no reason to give up, as long as the node works through it.
            while request.reply is None and replies != session.replies:
                replies = session.replies
                yield from self._until(lambda: request.reply, self._timeout + extra_timeout, request)
        finally:
            with self._lock:
                session.withdraw(request)
        return session.result(request, self._timeout)

    def _receiving(self, timeout: float | None, confirm: bool) -> Generator[W, None, Received | None]:
        self._check_process()
        with self._lock:
            if confirm:
                self._warn_of_several_receivers()
                self._session.inbox.confirm()
            self._confirming += confirm
        try:
            seconds = math.inf if timeout is None else timeout
            return (yield from self._until(lambda: self._session.next_event(confirm), seconds))
        finally:
            with self._lock:
                self._confirming -= confirm

    def _warn_of_several_receivers(self) -> None:
        if self._confirming and self._session.is_durable and not self._has_warned_of_receivers:
            self._has_warned_of_receivers = True
            log.warning(
                "several threads or tasks receive with catch_up and confirm each other's events, so a crash can lose "
                "some; receive in one of them with confirm=False, and call confirm(event) in order"
            )

    def _check_process(self) -> None:
        if os.getpid() != self._process:
            raise ClientError("found a client of the parent process; create a client in each process, after the fork")

    def _ends_iteration(self, error: ClientError) -> bool:
        """Return whether the error only says that no further event will come."""
        return bool(self._session.ended and self._session.greeting) and not isinstance(error, CheckpointError)

    # ---- waiting ---------------------------------------------------------------------------------------------------
    def _until[T](
        self, result: Callable[[], T | None], timeout: float, request: Request | None = None
    ) -> Generator[W, None, T | None]:
        """Advance the connection until `result` returns a value, and return that. Return None after `timeout` s."""
        deadline = monotonic() + timeout
        try:
            while True:
                with self._lock:
                    if (value := result()) is not None:
                        return value
                    if self._transport.advance(now := monotonic()):
                        for other in (*self._receivers, *filter(None, [self._leader])):
                            other.wake()
                        continue
                    if now >= deadline:
                        return None
                    waiter = self._add_waiter(deadline - now, request)
                try:
                    yield waiter
                finally:
                    with self._lock:
                        self._remove_waiter(waiter, request)
        finally:
            with self._lock:  # another caller takes over, and sends any request that this one has queued
                if (successor := self._leader or next(iter(self._waiters), None)) is not None:
                    successor.wake()

    def _add_waiter(self, seconds: float, request: Request | None) -> W:
        waiter = self._create_waiter()
        waiter.seconds = seconds
        if self._leader is None or waiter.always_watches:
            if self._transport.socket is None:
                waiter.seconds = min(seconds, RETRY_DELAY)
            else:
                waiter.socket = self._transport.socket.dup()  # stays valid if another caller disconnects
                waiter.is_sending = bool(self._session.data_to_send())
            self._leader = self._leader or waiter
        self._waiters[waiter] = None
        if request is None:
            self._receivers.add(waiter)
        else:
            request.on_reply = waiter.wake
        return waiter

    def _remove_waiter(self, waiter: W, request: Request | None) -> None:
        del self._waiters[waiter]
        self._receivers.discard(waiter)
        if request is not None:
            request.on_reply = None
        if waiter is self._leader:
            self._leader = None
        waiter.close()


def withhold_credit(client: BaseClient[Any], is_withheld: bool) -> None:
    """Leave a durable subscriber's further events in their publishers' logs, or resume. Best-effort ones still come."""
    client._session.inbox.withholds_credit = is_withheld
