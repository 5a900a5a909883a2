"""The paper's events and patterns, expressed as the node's events and filters.

cugola-frey-murphy-picco-dynamic-topology, section V-A: an event is a text of mu characters, and a pattern is one
character, equivalent to the filter `text contains "x"`. PatternTable matches by looking up the event's characters,
which is ten times faster than the general index.
"""

from __future__ import annotations

import random
from functools import cache

from roamcast.node.filters import Attributes, Constraint, Filter, Index
from roamcast.node.mypyc import mypyc_attr
from roamcast.node.routing.table import FilterHash, Hop, SubscriptionTable
from roamcast.node.types import LinkId

NAME = "text"
CLIENT = "client"  # the one local client of a dispatcher that subscribes


class Pattern(Filter):
    """A filter that uses the event's precomputed matches."""

    __slots__ = ()

    def matches(self, attributes: Attributes) -> bool:
        assert isinstance(attributes, Text)
        return self.hash in attributes.patterns


@cache
def pattern(number: int) -> Pattern:
    """Return a pattern's filter. Patterns use printable ASCII first, then the code points from U+00A1."""
    return Pattern([Constraint(NAME, "contains", (character(number),))])


def character(number: int) -> str:
    return chr(0x21 + number) if number < 94 else chr(0xA1 + number - 94)


@mypyc_attr(native_class=False)
class Text(dict[str, str]):
    """An event's attributes and statistics, shared by all copies of the event.

    `patterns` holds the hashes of the matching filters, and `trail` the link ends crossed, in order of arrival. `salt`
    selects the links that lose the event (network.loses). `got`, `recovered` and `wanted` are bit sets of dispatchers:
    all receivers, those reached by recovery, and the core's subscribers at publication other than the publisher.
    """

    __slots__ = ("at", "got", "patterns", "recovered", "salt", "source", "trail", "wanted")

    def __init__(self, at: float, source: int, numbers: list[int], salt: int = 0) -> None:
        super().__init__(text="".join(map(character, numbers)))
        self.at = at
        self.source = source
        self.salt = salt
        self.patterns: list[FilterHash] = [pattern(number).hash for number in set(numbers)]
        self.trail: list[int] = []
        self.got = 0
        self.recovered = 0
        self.wanted = 0


def draw(at: float, source: int, letters: int, available: int, rng: random.Random, salt: int) -> Text:
    return Text(at, source, [int(rng.random() * available) for _ in range(letters)], salt)


class _NullIndex(Index):
    """An index that stores nothing, because maintaining the general one would dominate the run time."""

    def add(self, filter: Filter, hop: object) -> bool:
        return True

    def remove(self, filter: Filter, hop: object) -> bool:
        return True


class PatternTable(SubscriptionTable):
    """A subscription table for patterns. Each pattern's hops are a bit mask, and decoded masks are cached."""

    def __init__(self) -> None:
        super().__init__()
        self.index = _NullIndex()
        self._masks: dict[FilterHash, int] = {}
        self._bits: dict[Hop, int] = {}  # of hops that have a pattern
        self._decoded: dict[int, tuple[list[LinkId], list[str]]] = {}

    def add(self, hop: Hop, wanted: Filter) -> bool:
        if not super().add(hop, wanted):
            return False
        bit = self._bits.get(hop)
        if bit is None:
            self._decoded.clear()
            taken = sum(self._bits.values())
            bit = self._bits[hop] = ~taken & taken + 1  # the lowest that is free
        self._masks[wanted.hash] = self._masks.get(wanted.hash, 0) | bit
        return True

    def remove(self, hop: Hop, key: FilterHash) -> Filter | None:
        removed = super().remove(hop, key)
        if removed is not None:
            self._masks[key] &= ~self._bits[hop]
            if not self._masks[key]:
                del self._masks[key]
            if not self.filters_of(hop):
                del self._bits[hop]
                self._decoded.clear()
        return removed

    def match(self, attributes: Attributes) -> tuple[list[LinkId], list[str]]:
        assert isinstance(attributes, Text)
        masks, found = self._masks, 0
        for key in attributes.patterns:
            if key in masks:
                found |= masks[key]
        decoded = self._decoded.get(found)
        if decoded is None:
            hops = [hop for hop, bit in self._bits.items() if found & bit]
            links = sorted(hop for hop in hops if isinstance(hop, LinkId))
            decoded = self._decoded[found] = links, sorted(hop for hop in hops if isinstance(hop, str))
        return decoded[0].copy(), decoded[1]

    def sole(self) -> dict[Hop, set[FilterHash]]:
        """Return, for each hop, the patterns to which no other hop subscribes."""
        hop_of = {bit: hop for hop, bit in self._bits.items()}
        found: dict[Hop, set[FilterHash]] = {}
        for key, mask in self._masks.items():
            if mask in hop_of:
                found.setdefault(hop_of[mask], set()).add(key)
        return found

    def by_filter(self) -> Index:
        """`matching` needs none here."""
        return _NullIndex()

    def matching(self, attributes: Attributes) -> list[FilterHash]:
        """Hashes of the filters that the event matches."""
        assert isinstance(attributes, Text)
        return [key for key in attributes.patterns if key in self._masks]


def useful(text: Text, ends: list[tuple[int, int]]) -> int:
    """Count the event's messages that lay on a path to a receiver. All others were misrouted.

    `ends[code]` is (sender, receiver). On a tree, a receiver's own messages come later in the trail.
    """
    got, count = text.got, 0
    for code in reversed(text.trail):
        sender, receiver = ends[code]
        if got >> receiver & 1:
            count += 1
            got |= 1 << sender
    return count
