"""Fragmentation and reassembly of source-routed messages. As in IP, one lost fragment loses the message."""

from __future__ import annotations

import math
from collections import OrderedDict
from collections.abc import Callable, Iterator

from roamcast.node import wire
from roamcast.node.types import NodeId

FRAGMENT_BYTES = 750  # fits a datagram together with the longest route
MAX_FRAGMENTS = math.ceil(wire.MAX_MESSAGE / FRAGMENT_BYTES)  # of one message
MAX_REASSEMBLIES = 16
REASSEMBLY_TIMEOUT = 10.0  # s


class Fragmenter:
    """Splits messages into PARTs and joins them. Calls `on_discard` for each incomplete message that it discards."""

    def __init__(self, now: Callable[[], float], on_discard: Callable[[], object] = lambda: None) -> None:
        self._now = now
        self._on_discard = on_discard
        self._number = 0
        # (sender, message number) -> (time of the first fragment, data by index)
        self._waiting: OrderedDict[tuple[NodeId, int], tuple[float, dict[int, bytes]]] = OrderedDict()

    def split(self, message: wire.Message) -> Iterator[wire.Message]:
        """Yield the message itself if it is short enough, or else its fragments. Raises wire.TooLong."""
        encoded = wire.encode_message(message)
        if len(encoded) <= FRAGMENT_BYTES:
            yield message
            return
        self._number = (self._number + 1) & 0xFFFFFFFF
        offsets = range(0, len(encoded), FRAGMENT_BYTES)
        for index, offset in enumerate(offsets):
            yield wire.Part(self._number, index, len(offsets), encoded[offset : offset + FRAGMENT_BYTES])

    def put(self, sender: NodeId, fragment: wire.Part) -> wire.Message | None:
        """Store a received fragment. Return the message that it completes, if any. Raises wire.Malformed."""
        if not fragment.index < fragment.count <= MAX_FRAGMENTS or len(fragment.data) > FRAGMENT_BYTES:
            raise wire.Malformed("field", "invalid fragment")
        now, key = self._now(), (sender, fragment.number)
        while self._waiting and next(iter(self._waiting.values()))[0] < now - REASSEMBLY_TIMEOUT:
            self._discard_oldest()
        _, received = self._waiting.setdefault(key, (now, {}))
        received[fragment.index] = fragment.data
        if len(received) < fragment.count:
            if len(self._waiting) > MAX_REASSEMBLIES:
                self._discard_oldest()
            return None
        del self._waiting[key]
        if max(received) >= fragment.count:
            raise wire.Malformed("field", "the fragments do not agree on their count")
        return wire.decode_message(b"".join(received[index] for index in range(fragment.count)))

    def _discard_oldest(self) -> None:
        self._waiting.popitem(last=False)
        self._on_discard()
