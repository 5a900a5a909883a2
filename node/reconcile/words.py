"""ACTIVATE as it comes in: a message in parts, in any order, perhaps before the link that it is about.

cugola-frey-murphy-picco-dynamic-topology, section IV-B. The set P of an ACTIVATE(rId, P) may be larger than a datagram.
"""

from __future__ import annotations

from roamcast.node import wire
from roamcast.node.routing.table import MAX_FILTERS_PER_LINK, FilterHash
from roamcast.node.types import LinkId
from roamcast.node.util.containers import BoundedDict

WORDS = 64  # reconfigurations whose ACTIVATE is here; of more the one heard of longest ago is forgotten
COMPLETE = -1  # beside the numbers of parts


class Words:
    def __init__(self) -> None:
        self._words: BoundedDict[LinkId, dict[int, tuple[FilterHash, ...]]] = BoundedDict(
            WORDS
        )  # reconfiguration_id -> part -> P

    def __len__(self) -> int:
        return len(self._words)

    def add(self, reconfiguration_id: LinkId, message: wire.InformedActivate) -> bool:
        """A part that came; whether all are here."""
        word = self._word_of(reconfiguration_id)
        word.pop(message.index, None)
        # no link had more, and holding back fewer loses nothing
        word[message.index] = message.filters[: max(MAX_FILTERS_PER_LINK - sum(map(len, word.values())), 0)]
        if len(word) < message.count:
            return False
        word[COMPLETE] = ()
        return True

    def to_self(self, reconfiguration_id: LinkId) -> None:
        """As if one had come, whole, with an empty P."""
        word = self._word_of(reconfiguration_id)
        word.clear()
        word[COMPLETE] = ()

    def is_complete(self, reconfiguration_id: LinkId) -> bool:
        return COMPLETE in self._words.get(reconfiguration_id, ())

    def take(self, reconfiguration_id: LinkId) -> list[FilterHash]:
        """P of one that is complete, which is forgotten."""
        return [key for piece in self._words.pop(reconfiguration_id).values() for key in piece]

    def _word_of(self, reconfiguration_id: LinkId) -> dict[int, tuple[FilterHash, ...]]:
        word = self._words.get(reconfiguration_id, {})
        self._words.put(reconfiguration_id, word)
        return word
