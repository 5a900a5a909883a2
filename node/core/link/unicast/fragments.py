"""Fragmentation and reassembly outside the channels. As in IP, one lost fragment loses the message.

A message is *incomplete* from its first fragment until its last one, which may come in any order. It is then decoded
and forgotten. An incomplete message is discarded after REASSEMBLY_TIMEOUT, or earlier if newer ones need its room.
"""

import math
from collections import OrderedDict
from collections.abc import Callable, Iterator

from roamcast.node import schema, wire
from roamcast.node.types import NodeId, Peer

# A fragment has up to this many bytes of data, which fit a datagram over one hop.
FRAGMENT_BYTES = schema.bound("ROUTED_FRAGMENT", "data")
# A fragment has room for at least this many bytes of data, even in a datagram with the longest route.
MIN_FRAGMENT_BYTES = 750
# The longest message needs this many fragments on the longest route. A higher count is malformed.
MAX_FRAGMENTS = math.ceil(wire.MAX_MESSAGE / MIN_FRAGMENT_BYTES)
# The incomplete messages may have the fragments of this many of the longest messages, which bounds the memory at about
# 7 MB.
MAX_REASSEMBLIES = 16
# A sender mixes the fragments of at most this many messages. More would let more flows take turns, but each needs room
# at the receiver.
MAX_INTERLEAVED = 4
# An incomplete message is discarded after this many seconds without a further fragment. That outlasts the relay's tries
# for a fragment on a congested channel.
REASSEMBLY_TIMEOUT = 10.0


class Fragmenter:
    """Splits messages into fragments of the class `kind`, with up to `size` bytes of data, and joins them.

    Keeps the interleaved messages of `capacity` senders, within the size of `capacity` of the longest messages.
    Calls `on_discard` for each incomplete message that it discards.
    """

    def __init__(
        self,
        now: Callable[[], float],
        on_discard: Callable[[], object] = lambda: None,
        kind: Callable[[int, int, int, bytes], wire.Message] = wire.RoutedFragment,
        size: int = FRAGMENT_BYTES,
        capacity: int = MAX_REASSEMBLIES,
    ) -> None:
        self._kind = kind
        self._size = size
        self._capacity = capacity
        self._now = now
        self._on_discard = on_discard
        self._number = 0
        self._stored = 0  # fragments
        # (sender, message number) -> (time of the latest fragment, data by index)
        self._waiting: OrderedDict[tuple[NodeId | Peer, int], tuple[float, dict[int, bytes]]] = OrderedDict()

    def split(self, message: wire.Message, reserved: int = 0) -> Iterator[wire.Message]:
        """Yield the message itself if it is short enough, or else its fragments. Raises wire.TooLong.

        Each leaves `reserved` further bytes of the datagram free.
        """
        size = self._size - reserved
        encoded = wire.encode_message(message)
        if len(encoded) <= size:
            yield message
            return
        self._number = (self._number + 1) & 0xFFFFFFFF
        offsets = range(0, len(encoded), size)
        for index, offset in enumerate(offsets):
            yield self._kind(self._number, index, len(offsets), encoded[offset : offset + size])

    def put(self, sender: NodeId | Peer, fragment: wire.RoutedFragment | wire.BroadcastFragment) -> wire.Message | None:
        """Store a received fragment. Return the message that it completes, if any. Raises wire.Malformed."""
        if not fragment.index < fragment.count <= MAX_FRAGMENTS or len(fragment.data) > self._size:
            raise wire.Malformed("field", "invalid fragment")
        now = self._now()
        key = (sender, fragment.number)
        while self._waiting and next(iter(self._waiting.values()))[0] < now - REASSEMBLY_TIMEOUT:
            self._discard_oldest()
        _, received = self._waiting.pop(key, (now, {}))
        self._stored -= len(received)
        received[fragment.index] = fragment.data
        if len(received) < fragment.count:
            self._waiting[key] = (now, received)
            self._stored += len(received)
            capacity = self._capacity
            while len(self._waiting) > capacity * MAX_INTERLEAVED or self._stored > capacity * MAX_FRAGMENTS:
                self._discard_oldest()
            return None
        if max(received) >= fragment.count:
            raise wire.Malformed("field", "the fragments do not agree on their count")
        return wire.decode_message(b"".join(received[index] for index in range(fragment.count)))

    def _discard_oldest(self) -> None:
        _, (_, received) = self._waiting.popitem(last=False)
        self._stored -= len(received)
        self._on_discard()
