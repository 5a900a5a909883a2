"""The fragments that wait for one neighbor outside the channels. Flows take turns (fair_queue.py)."""

import math
from collections import deque
from collections.abc import Callable
from typing import Final

from roamcast.node import wire
from roamcast.node.core.link.fair_queue import NO_EVENT, FairQueue
from roamcast.node.core.link.unicast.fragments import FRAGMENT_BYTES, MAX_INTERLEAVED
from roamcast.node.types import SendFailure

# Every fragment is charged this many bytes, as if it were full. Each takes a round trip, however short it is.
COST: Final = FRAGMENT_BYTES

type OnFailure = Callable[[SendFailure], None]


class Transfer:
    """The unsent fragments of one message. For `is_direct`, see `SourceRouter.send_direct`."""

    def __init__(
        self, fragments: list[wire.Routed], queued_at: float, on_failure: OnFailure | None, is_direct: bool = False
    ) -> None:
        self.queued_at = queued_at  # s
        self.fragments = deque(fragments)
        self.is_fragmented = len(fragments) > 1
        self.on_failure = on_failure
        self.is_direct = is_direct


class FragmentQueue:
    """Interleaves the fragments of up to MAX_INTERLEAVED messages. Lengths count fragments."""

    def __init__(self) -> None:
        self._queue: FairQueue[Transfer] = FairQueue()  # each is its own key
        self._started: list[Transfer] = []
        self.resume_at = -math.inf  # s; the end of the pause after a fragment

    def __len__(self) -> int:
        return self._queue.bytes // COST

    def add(self, flow: int, transfer: Transfer) -> None:
        self._queue.add(flow, transfer, transfer, COST * len(transfer.fragments))

    def pop(self) -> tuple[Transfer, wire.Routed]:
        """Remove and return the next fragment, with its message. One must be waiting."""
        transfer = self._queue.peek()
        assert transfer is not None
        if transfer not in self._started and len(transfer.fragments) > 1:
            if len(self._started) < MAX_INTERLEAVED:
                self._started.append(transfer)
            else:
                transfer = self._started[0]
        fragment = transfer.fragments.popleft()
        self._queue.charge(COST)
        self._queue.shrink(transfer, COST)
        if not transfer.fragments:
            self.cancel(transfer)
        return transfer, fragment

    def cancel(self, transfer: Transfer) -> None:
        """Remove what is left of a message."""
        self._queue.remove(transfer)
        if transfer in self._started:
            self._started.remove(transfer)

    def is_interleaving(self) -> bool:
        """Return whether any message is partly sent."""
        return bool(self._started)

    def is_streaming(self) -> bool:
        """Return whether this queue has begun to send a long message whose sender can choose another neighbor."""
        return self.resume_at > -math.inf

    def reroutable(self) -> list[Transfer]:
        """Return the messages whose senders can choose another neighbor, oldest first."""
        return [transfer for transfer in self._queue if transfer.on_failure is not None]

    def waiting_since(self) -> float:
        """Return the time (s) at which the oldest message was queued, or infinity."""
        oldest = self._queue.oldest()
        return math.inf if oldest is None else oldest.queued_at

    def overdue(self, queued_before: float) -> list[Transfer]:
        """Return those of `reroutable` that were queued before this time (s), and have not started."""
        if self.waiting_since() >= queued_before:
            return []
        return [one for one in self.reroutable() if one.queued_at < queued_before and one not in self._started]

    def length_of(self, flow: int) -> int:
        return self._queue.bytes_by_flow().get(flow, 0) // COST

    def droppable(self) -> list[tuple[int, Transfer]]:
        """Return the length of each flow of events, with its oldest message that has not started."""
        found: list[tuple[int, Transfer]] = []
        for flow, size in self._queue.bytes_by_flow().items():
            unstarted = (transfer for transfer in self._queue.items_of(flow) if transfer not in self._started)
            if flow != NO_EVENT and (transfer := next(unstarted, None)) is not None:
                found.append((size // COST, transfer))
        return found
