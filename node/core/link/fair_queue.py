"""A queue that shares a link between flows, as the scheduler of FQ-CoDel does (RFC 8290, section 4).

Flows take turns by deficit round robin, so each gets an equal share of the bytes. A flow that had nothing waiting goes
first. The items of one flow keep their order.
"""

import zlib
from collections import OrderedDict, deque
from collections.abc import Hashable, Iterator
from typing import Final

from roamcast.node import wire
from roamcast.node.config import NodeConfig

# A flow may send this many bytes in one turn, which fill one datagram.
QUANTUM: Final = wire.MAX_BODY
# A publisher's names are hashed to this many flows, so that ever new names cannot take ever more turns.
FLOWS_PER_PUBLISHER: Final = 64
# All messages without an event share this flow. It is negative, so no event can have it.
NO_EVENT: Final = -1


def flow_of(event: wire.Event | wire.TaggedEvent) -> int:
    """Return a number, 0 or more, for the event's publisher and its `topic` or else its `kind` attribute."""
    name = event.attributes.get("topic", event.attributes.get("kind"))
    return event.source * FLOWS_PER_PUBLISHER + zlib.crc32(str(name).encode()) % FLOWS_PER_PUBLISHER


def flow_of_message(message: wire.Message, config: NodeConfig) -> int:
    """Return the flow of the event that a message is or wraps, or else NO_EVENT.

    Flows are merged as far as the settings need a publisher's order, or the order of all events.
    """
    if config.order == "causal" or config.preset == "published":
        return NO_EVENT
    inner: object = message
    while not isinstance(inner, (wire.Event, wire.TaggedEvent)):
        inner = getattr(inner, "event", None) or getattr(inner, "message", None)
        if inner is None:
            return NO_EVENT
    # Pull recovery would take an overtaken event for a lost one.
    if config.order == "fifo" or isinstance(inner, wire.TaggedEvent):
        return inner.source * FLOWS_PER_PUBLISHER
    return flow_of(inner)


class _Flow[T]:
    def __init__(self, name: Hashable) -> None:
        self.name = name
        self.items: OrderedDict[Hashable, tuple[T, int]] = OrderedDict()  # by key: the item and its size
        self.bytes = 0
        self.deficit = QUANTUM  # bytes left of this turn


class FairQueue[T]:
    """Items with a flow, a key and a size. The owner limits `bytes` or the length, by calling `drop`."""

    def __init__(self) -> None:
        self.bytes = 0
        self._flows: dict[Hashable, _Flow[T]] = {}  # by name; each is in one of the two lists
        self._new: deque[_Flow[T]] = deque()
        self._old: deque[_Flow[T]] = deque()
        self._flow_by_key: OrderedDict[Hashable, _Flow[T]] = OrderedDict()

    def __len__(self) -> int:
        return len(self._flow_by_key)

    def __iter__(self) -> Iterator[T]:
        """Iterate over the items in the order in which they were added."""
        return iter([flow.items[key][0] for key, flow in self._flow_by_key.items()])

    def add(self, flow: Hashable, key: Hashable, item: T, size: int) -> bool:
        """Append an item of `size` bytes to its flow. Return False, and change nothing, if the key is queued."""
        if key in self._flow_by_key:
            return False
        state = self._flows.get(flow)
        if state is None:
            state = self._flows[flow] = _Flow(flow)
            self._new.append(state)
        state.items[key] = (item, size)
        state.bytes += size
        self.bytes += size
        self._flow_by_key[key] = state
        return True

    def get(self, key: Hashable) -> T | None:
        """Return the queued item with this key, if any."""
        flow = self._flow_by_key.get(key)
        return None if flow is None else flow.items[key][0]

    def oldest(self) -> T | None:
        """Return the item that has waited longest, if any."""
        for key, flow in self._flow_by_key.items():
            return flow.items[key][0]
        return None

    def items_of(self, flow: Hashable) -> Iterator[T]:
        """Yield a flow's items in order. The queue must not change meanwhile."""
        if flow in self._flows:
            for item, _ in self._flows[flow].items.values():
                yield item

    def bytes_by_flow(self) -> dict[Hashable, int]:
        """Return the queued bytes of each flow that has items."""
        return {name: flow.bytes for name, flow in self._flows.items() if flow.items}

    def peek(self) -> T | None:
        """Return the item that `pop` would return now."""
        return next(iter(self._current().items.values()))[0] if self._flow_by_key else None

    def pop(self) -> T | None:
        """Remove and return the next item to send, if any, and charge its flow."""
        if not self._flow_by_key:
            return None
        flow = self._current()
        key = next(iter(flow.items))
        flow.deficit -= flow.items[key][1]
        return self.remove(key)

    def charge(self, size: int) -> None:
        """Charge `size` bytes to the flow whose turn it is. With `shrink`, this sends an item in parts."""
        self._current().deficit -= size

    def shrink(self, key: Hashable, size: int) -> None:
        """Take `size` bytes off a queued item."""
        flow = self._flow_by_key[key]
        item, before = flow.items[key]
        flow.items[key] = (item, before - size)
        flow.bytes -= size
        self.bytes -= size

    def remove(self, key: Hashable) -> T | None:
        """Remove and return the item with this key, if any, in constant time. Its flow is not charged."""
        flow = self._flow_by_key.pop(key, None)
        if flow is None:
            return None
        item, size = flow.items.pop(key)
        flow.bytes -= size
        self.bytes -= size
        if not self._flow_by_key:
            self.clear()
        return item

    def drop(self) -> T | None:
        """Remove and return the oldest item of the flow with the most bytes, if any (section 4.1)."""
        if not self._flow_by_key:
            return None
        longest = max(self._flows.values(), key=lambda flow: (flow.bytes, len(flow.items)))
        return self.remove(next(iter(longest.items)))

    def clear(self) -> None:
        self.bytes = 0
        self._flows.clear()
        self._new.clear()
        self._old.clear()
        self._flow_by_key.clear()

    def _current(self) -> _Flow[T]:
        """Return the flow whose turn it is (section 4.2). The queue must not be empty."""
        while True:
            flows = self._new or self._old
            flow = flows[0]
            if flow.deficit > 0 and flow.items:
                return flow
            flows.popleft()
            if flow.deficit <= 0:
                flow.deficit += QUANTUM
                self._old.append(flow)
            elif flows is self._new:  # otherwise a flow could always return as new, and starve the old ones
                self._old.append(flow)
            else:
                del self._flows[flow.name]
