"""The paper's events and patterns, expressed as the node's events and filters.

cugola-frey-murphy-picco-dynamic-topology, section V-A: an event is a text of mu characters, and a pattern is one
character, equivalent to the filter `text contains "x"`. PatternTable matches by intersecting bit sets,
which is over ten times faster than the general index.
"""

import math
import random
from functools import cache

from roamcast.node.core.routing.duplicates import SeenEvents
from roamcast.node.core.routing.table import FilterHash, Hop, SubscriptionTable
from roamcast.node.filters import Attributes, Constraint, Filter, Index
from roamcast.node.mypyc import mypyc_attr
from roamcast.node.types import Epoch, LinkId, NodeId

NAME = "text"
CLIENT = "client"  # the one local client of a dispatcher that subscribes
_BITS: dict[FilterHash, int] = {}  # of each pattern in a bit set


class Pattern(Filter):
    """A filter that uses the event's precomputed matches."""

    __slots__ = ()

    def matches(self, attributes: Attributes) -> bool:
        assert isinstance(attributes, Text)
        return bool(_BITS[self.hash] & attributes.mask)


@cache
def pattern(number: int) -> Pattern:
    """Return a pattern's filter. Patterns use printable ASCII first, then the code points from U+00A1."""
    created = Pattern([Constraint(NAME, "contains", (character(number),))])
    _BITS[created.hash] = 1 << number
    return created


def character(number: int) -> str:
    return chr(0x21 + number) if number < 94 else chr(0xA1 + number - 94)


@mypyc_attr(native_class=False)
class Text(dict[str, str]):
    """An event's attributes and statistics, shared by all copies of the event.

    `patterns` holds the hashes of the matching filters, and `trail` the link ends crossed, in order of arrival. `salt`
    selects the links that lose the event (network.loses). `got`, `recovered` and `wanted` are bit sets of dispatchers:
    all receivers, those reached by recovery, and the core's subscribers at publication other than the publisher.
    """

    __slots__ = ("at", "got", "mask", "patterns", "recovered", "salt", "source", "trail", "wanted")

    def __init__(self, at: float, source: int, numbers: list[int], salt: int = 0) -> None:
        super().__init__(text="".join(map(character, numbers)))
        self.at = at
        self.source = source
        self.salt = salt
        self.patterns: list[FilterHash] = [pattern(number).hash for number in set(numbers)]
        self.mask = sum([1 << number for number in set(numbers)])  # `patterns` as a bit set
        self.trail: list[int] = []
        self.got = 0
        self.recovered = 0
        self.wanted = 0


def draw(at: float, source: int, letters: int, available: int, rng: random.Random, salt: int) -> Text:
    return Text(at, source, [int(rng.random() * available) for _ in range(letters)], salt)


class SharedSeenEvents(SeenEvents):
    """An exact duplicate filter. One table for all dispatchers stays in the processor's cache while an event spreads.

    `seen` maps (source, sequence) to a bit set of dispatchers. Nobody restarts or forges events, so that id suffices.
    """

    def __init__(self, node: NodeId, seen: dict[tuple[NodeId, int], int]) -> None:
        super().__init__()
        self._bit = 1 << node
        self._seen = seen

    def add_if_new(
        self,
        source: NodeId,
        epoch: Epoch,
        sequence: int,
        published: float,
        published_at: float | None = None,
        receiver: int = 0,
    ) -> bool:
        before = self._seen.get((source, sequence), 0)
        self._seen[source, sequence] = before | self._bit
        return not before & self._bit

    def has(
        self, source: NodeId, epoch: Epoch, sequence: int, published: float, published_at: float | None = None
    ) -> bool:
        return self.contains(source, epoch, sequence)

    def contains(self, source: NodeId, epoch: Epoch, sequence: int, published_at: float = -math.inf) -> bool:
        return bool(self._seen.get((source, sequence), 0) & self._bit)

    def is_outside_window(self, source: NodeId, epoch: Epoch, sequence: int) -> bool:
        return False


class _NullIndex(Index):
    """An index that stores nothing, because maintaining the general one would dominate the run time."""

    def add(self, filter: Filter, hop: object) -> bool:
        return True

    def remove(self, filter: Filter, hop: object) -> bool:
        return True


class PatternTable(SubscriptionTable):
    """A subscription table for patterns. Each hop's patterns are a bit set."""

    def __init__(self) -> None:
        super().__init__()
        self.index = _NullIndex()
        self._masks: dict[Hop, int] = {}  # links, then clients, both sorted

    def add(self, hop: Hop, wanted: Filter) -> bool:
        if not super().add(hop, wanted):
            return False
        if hop not in self._masks:
            hops = sorted([*self._masks, hop], key=lambda other: (isinstance(other, str), other))
            self._masks = {other: self._masks.get(other, 0) for other in hops}
        self._masks[hop] |= _BITS.get(wanted.hash, 0)
        return True

    def remove(self, hop: Hop, key: FilterHash) -> Filter | None:
        removed = super().remove(hop, key)
        if removed is not None:
            self._masks[hop] &= ~_BITS.get(key, 0)
            if not self.filters_of(hop):
                del self._masks[hop]
        return removed

    def match(self, attributes: Attributes) -> tuple[list[LinkId], list[str]]:
        assert isinstance(attributes, Text)
        links: list[LinkId] = []
        clients: list[str] = []
        for hop, mask in self._masks.items():
            if mask & attributes.mask:
                if isinstance(hop, str):
                    clients.append(hop)
                else:
                    links.append(hop)
        return links, clients

    def sole(self) -> dict[Hop, set[FilterHash]]:
        """Return, for each hop, the patterns to which no other hop subscribes."""
        return {hop: {key for key in self.filters_of(hop) if len(self.hops_of(key)) == 1} for hop in self._masks}

    def by_filter(self) -> Index:
        """`matching` needs none here."""
        return _NullIndex()

    def matching(self, attributes: Attributes) -> list[FilterHash]:
        """Hashes of the filters that the event matches."""
        assert isinstance(attributes, Text)
        return [key for key in attributes.patterns if self.hops_of(key)]


def useful(text: Text, ends: list[tuple[int, int]]) -> int:
    """Count the event's messages that lay on a path to a receiver. All others were misrouted.

    `ends[code]` is (sender, receiver). On a tree, a receiver's own messages come later in the trail.
    """
    got = text.got
    count = 0
    for code in reversed(text.trail):
        sender, receiver = ends[code]
        if got >> receiver & 1:
            count += 1
            got |= 1 << sender
    return count
