"""Message sizes as the papers count them.

cugola-frey-murphy-picco-dynamic-topology, section V-A and Table II: a message's size is that of its patterns, or
`control_bits` if it has none. costa-epidemic-reliability gives no sizes, so recovery is counted in numbers of
`number_bits` each: one for an id, epoch or sequence number, and two for a filter's hash.
"""

from collections.abc import Callable, Collection, Iterable
from typing import Any

from roamcast.extensions.papers import wire

# The index of each message's patterns, and the messages that the paper sends once per pattern.
PATTERNS = {wire.Sub: 0, wire.Unsub: 0, wire.SubFlush: 0, wire.Snapshot: 2, wire.Rec: 1, wire.InformedActivate: 3}
PATTERNS |= {wire.Adv: 0, wire.Unadv: 0, wire.AdvSnapshot: 2}
SINGLE = frozenset((wire.Sub, wire.Unsub))


def patterns(message: wire.Message) -> int:
    place = PATTERNS.get(type(message))
    if place is None:
        return 0
    return len(message[place]) + (len(message.remove) if type(message) is wire.Rec else 0)


def numbers(message: wire.Message) -> int:
    """Count the numbers in a recovery message or in an event's tags."""
    count = COUNTED.get(type(message))
    return count(message) if count else 0


def _digest(digest: Iterable[tuple[int, int, Collection[int]]]) -> int:
    """Count each entry's source, epoch and sequence numbers."""
    return sum(2 + len(sequences) for _, _, sequences in digest)


def _answered(message: wire.GossipAnswer) -> int:
    return numbers(message.event)


COUNTED: dict[type, Callable[[Any], int]] = {  # by the class of the message that it takes
    wire.TaggedEvent: lambda m: 3 * len(m.counters) + len(m.route),
    wire.PushGossip: lambda m: 2 + len(m.route) + _digest(m.digest),
    wire.GossipRequest: lambda m: _digest(m.digest),
    wire.GossipAnswer: _answered,
    wire.SubscriberPull: lambda m: 2 + len(m.route) + _digest(m.lost),
    wire.PublisherPull: lambda m: 1 + len(m.route) + sum(2 + len(sequences) for _, sequences in m.lost),
    wire.Counters: lambda m: sum(2 + 3 * len(rows) for _, rows in m.latest),
}
