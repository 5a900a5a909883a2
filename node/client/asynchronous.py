"""The trio client. It has no background task: the tasks that wait for a reply or an event take turns at the socket."""

from __future__ import annotations

import contextlib
import math
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, Self

import trio

from roamcast.node.client.core import BaseClient, CatchUp, publication
from roamcast.node.client.errors import CheckpointError, ClientError
from roamcast.node.client.inbox import OnGap
from roamcast.node.client.received import Received
from roamcast.node.client.transport import RETRY_DELAY, Transport


class AsyncClient(BaseClient):
    """`Client` for trio, with the same arguments, properties and errors. `async with` connects and closes it.

    Several tasks may use one client at once. Cancelling `receive` loses no event. A cancelled request may still take
    effect.

    With `catch_up`, only one task may receive. The end of `async with` confirms nothing, because a cancelled handler
    ends the block without an exception.
    """

    def __init__(
        self,
        path: str | Path,
        timeout: float = 10.0,
        on_lost: Callable[[int], object] | None = None,
        reconnect: bool = True,
        catch_up: CatchUp = False,
        on_gap: OnGap | None = None,
    ) -> None:
        super().__init__(path, timeout, on_lost, reconnect, catch_up, on_gap)
        self._transport = Transport(self._session, before_close=trio.lowlevel.notify_closing)
        self._polling: trio.CancelScope | None = None  # of the task that waits for the socket
        self._polled = trio.Event()  # wakes the other tasks

    async def __aenter__(self) -> Self:
        await self.connect()
        return self

    async def connect(self) -> None:
        """Connect to the node, which must be running."""
        try:
            with trio.move_on_after(self._timeout):
                while not self.connected:
                    await self._step()
                return
            raise self._session.timeout_error(self._timeout)
        except BaseException:
            self.close()
            raise

    async def __aexit__(self, *failure: object) -> None:
        self.close()

    def close(self) -> None:
        """Disconnect, which ends the advertisements and any ordinary subscriptions. Confirms no event."""
        self._interrupt_polling()
        self._transport.close()

    async def subscribe(self, filter: str, area: Sequence[float] | None = None, *, cleared: bool = False) -> str:
        """Receive events that match `filter`. Return its normal form."""
        request = {"do": "subscribe", "filter": filter, "area": area, "cleared": cleared}
        return str((await self._request(request))["filter"])

    async def unsubscribe(self, filter: str, area: Sequence[float] | None = None) -> bool:
        """Stop receiving events for `filter`. Return False if this client had not subscribed to it."""
        return bool((await self._request({"do": "unsubscribe", "filter": filter, "area": area}))["held"])

    async def advertise(self, filter: str) -> bool:
        """Announce the events that this client publishes. Return whether the node routes by advertisements."""
        return bool((await self._request({"do": "advertise", "filter": filter}))["routed"])

    async def unadvertise(self, filter: str) -> bool:
        """Withdraw an advertisement. Return False if this client had not advertised it."""
        return bool((await self._request({"do": "unadvertise", "filter": filter}))["held"])

    async def settle(self, within: float = 5.0) -> bool:
        """Wait until the tree neighbors have all subscriptions. Return False after `within` s."""
        return bool((await self._request({"do": "settle", "within": within}, within))["settled"])

    async def publish(
        self,
        attributes: Mapping[str, object],
        payload: bytes = b"",
        synced: bool = True,
        *,
        retain: bool | str = False,
        clear: bool = False,
        lifetime: float | None = None,
        area: Sequence[float] | None = None,
        radius: float | None = None,
    ) -> str:
        """Publish an event and return its id."""
        request = publication(
            attributes, payload, synced=synced, retain=retain, clear=clear, lifetime=lifetime, area=area, radius=radius
        )
        return str((await self._request(request))["event"])

    async def sync(self) -> None:
        """Wait until the events that were published since the node's start are on its disk."""
        await self._request({"do": "sync"})

    async def set_position(self, x: float, y: float) -> None:
        """Tell the node where it is (m). The position holds for all its clients, until the next one is given."""
        await self._request({"do": "position", "x": x, "y": y})

    async def status(self) -> dict[str, Any]:
        """Return the node's neighbors, place in the tree, subscriptions, queues and drops."""
        return await self._request({"do": "status"})

    async def receive(self, timeout: float | None = None, *, confirm: bool = True) -> Received | None:
        """Return the next event, or None if none arrives within `timeout` s (None: wait forever; 0: do not wait).

        With `catch_up`, this confirms the earlier events. A program that is still handling them passes `confirm=False`.
        """
        if confirm:
            self.confirm()
        deadline = math.inf if timeout is None else trio.current_time() + timeout
        await trio.lowlevel.checkpoint()
        while (event := self._session.next_event(confirm)) is None:
            if not self._advance():
                if trio.current_time() >= deadline:
                    return None
                with trio.move_on_at(deadline):
                    await self._wait()
        return event

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Received:
        try:
            event = await self.receive()
        except CheckpointError:
            raise
        except ClientError:
            raise StopAsyncIteration from None
        assert event is not None
        return event

    async def _request(self, fields: Mapping[str, object], extra_timeout: float = 0.0) -> dict[str, Any]:
        await trio.lowlevel.checkpoint_if_cancelled()
        request = self._session.submit(fields)
        self._interrupt_polling()
        try:
            with trio.move_on_after(self._timeout + extra_timeout):
                while request.reply is None:
                    await self._step()
        finally:
            self._session.withdraw(request)
        return self._session.result(request, self._timeout)

    async def _step(self) -> None:
        await (trio.lowlevel.checkpoint() if self._advance() else self._wait())

    def _advance(self) -> bool:
        if progress := self._transport.advance(trio.current_time()):
            self._interrupt_polling()  # the step may have read data that other tasks are waiting for
        return progress

    def _interrupt_polling(self) -> None:
        if self._polling is not None:
            self._polling.cancel()

    async def _wait(self) -> None:
        """Wait until a step may be possible. Trio lets only one task wait for a socket."""
        if self._polling is not None:
            await self._polled.wait()
            return
        try:
            with trio.CancelScope() as self._polling, contextlib.suppress(trio.ClosedResourceError):
                if self._transport.socket is None:
                    await trio.sleep(RETRY_DELAY)
                elif self._session.data_to_send():
                    await trio.lowlevel.wait_writable(self._transport.socket)
                else:
                    await trio.lowlevel.wait_readable(self._transport.socket)
        finally:
            self._polled.set()
            self._polling = None
            self._polled = trio.Event()
