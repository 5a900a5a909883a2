"""The events that a client has received and its program has not yet taken, or not yet confirmed."""

import logging
from collections import deque
from collections.abc import Callable
from time import monotonic
from typing import NamedTuple

from roamcast.node.client.checkpoint import Checkpoint
from roamcast.node.client.received import Received
from roamcast.node.layers.durable.program import CreditWindow, Gap

MAX_QUEUED_EVENTS = 4096  # Events of ordinary subscriptions that wait for the program.
MAX_QUEUED_VALUES = 1 << 17  # The same for retained values, of which a subscription may bring a whole store.
MAX_QUEUED_BYTES = 64 << 20  # Bytes of the payloads of both.

type OnGap = Callable[[Gap], object]


class _Item(NamedTuple):
    content: Received | Gap | None
    progress: tuple[int, str] | None = None  # the publisher and its cursor
    window: CreditWindow | None = None  # of the connection that brought the item
    sent_at: float | None = None  # s


def _log_gap(gap: Gap) -> None:
    logging.getLogger("roamcast").warning("%s", gap)


class Inbox:
    """A queue. With a `checkpoint`, a cursor is stored once the program has confirmed everything up to that cursor."""

    def __init__(self, checkpoint: Checkpoint | None, on_gap: OnGap | None) -> None:
        self.window = CreditWindow()
        self.withholds_credit = False
        self._checkpoint = checkpoint
        self.on_gap = on_gap or _log_gap
        self._queue: deque[_Item] = deque()
        self._unconfirmed: deque[_Item] = deque()
        self._bytes = 0

    def resume(self) -> list[str]:
        """Begin a new connection, and return the cursors after everything that has been received."""
        assert self._checkpoint is not None
        self.window = CreditWindow()
        received = dict(item.progress for item in (*self._unconfirmed, *self._queue) if item.progress is not None)
        return list((self._checkpoint.cursors | received).values())

    def put(self, event: Received, sent_at: float | None = None) -> bool:
        """Append an event without a cursor, which ages from `sent_at` if given. Return False if the queue is full."""
        limit = MAX_QUEUED_EVENTS if event.retain is None else MAX_QUEUED_VALUES
        if len(self._queue) >= limit or self._bytes >= MAX_QUEUED_BYTES:
            return False
        self._bytes += len(event.payload)
        self._queue.append(_Item(event, sent_at=sent_at))
        return True

    def put_update(
        self, content: Received | Gap | None, publisher: int, cursor: str, sent_at: float | None = None
    ) -> None:
        """Append an update of the durable subscriptions. The credit limits their number.

        An event keeps aging from `sent_at` (s of the monotonic clock), by default from now, until it is taken.
        """
        self._queue.append(_Item(content, (publisher, cursor), self.window, sent_at or monotonic()))

    def take(self, confirm_gaps: bool = True) -> Received | None:
        """Return the next event, or None. Reports the gaps before that event."""
        while self._queue:
            item = self._queue.popleft()
            content = item.content
            if isinstance(content, Received) and item.sent_at is not None:
                content = content._replace(age=round(content.age + max(monotonic() - item.sent_at, 0.0), 3))
            size = len(content.payload) if isinstance(content, Received) else 0
            if item.window is None:
                self._bytes -= size
            else:
                item.window.consume(size)
            if self._checkpoint is not None:
                self._unconfirmed.append(item._replace(content=content))
            if isinstance(content, Received):
                return content
            if content is not None:
                self.on_gap(content)
            if len(self._unconfirmed) == 1 and (confirm_gaps or content is None):
                self.confirm()
        return None

    def take_grant(self) -> int:
        """Return the credit (bytes) to grant the node now."""
        return 0 if self.withholds_credit else self.window.take_grant()

    def confirm(self, event: Received | None = None) -> None:
        """Confirm the events up to this one, or all that the program has taken. Raises CheckpointError."""
        unconfirmed = self._unconfirmed
        if self._checkpoint is None or not any(event is None or item.content is event for item in unconfirmed):
            return
        count = 0
        cursors: dict[int, str] = {}  # only each publisher's last one is written
        is_reached = False
        for item in unconfirmed:
            if is_reached and isinstance(item.content, Received):
                break
            if item.progress is not None:
                cursors.update([item.progress])
            is_reached |= item.content is event and event is not None
            count += 1
        for publisher, cursor in cursors.items():
            self._checkpoint.confirm(publisher, cursor)
        for _ in range(count):
            unconfirmed.popleft()

    def close(self) -> None:
        """Close the checkpoint. The next client gets the unconfirmed events again."""
        if self._checkpoint is not None:
            self._queue.clear()
            self._unconfirmed.clear()
            self._checkpoint.close()
