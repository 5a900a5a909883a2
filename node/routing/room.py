"""The memory of one table for the filters of links, however many links there are (docs/security.md).

It has two parts, both counted in `Filter.footprint`. One is for what links have told. A link whose filter finds no room
there is *crowded out*: it gets the umbrella `*` as an entry, and so every event. The other is for what links are told,
which grows with the table for each link. The newest links that find no room there are *shut*: they are told only the
umbrella (told.py). So are all beyond the oldest SERVED, because each change costs work and airtime on every link that
is told it. Neither loses an event, and a member gains nothing by it that a subscription to `*` would not give it.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping

from roamcast.node.allowance import BREATH
from roamcast.node.config import NodeConfig
from roamcast.node.environment import Runtime
from roamcast.node.filters import Filter
from roamcast.node.ids import LinkId
from roamcast.node.routing.table import MAX_FILTERS_PER_LINK, MAX_TOLD_FOOTPRINT, SubscriptionTable
from roamcast.node.routing.told import UMBRELLA, Told

HEARD = TOLD = 96 << 20  # bytes, for all tables of a broker together
OF_LINK = 2 * MAX_TOLD_FOOTPRINT  # a SUB comes before the UNSUB that makes room for it, and so does a snapshot
ENTRY = 400  # bytes that a filter takes per link, unless it is compared; then it takes half its footprint
SERVED = 64  # links that are told filters
REOPEN = 0.75  # a shut link opens only within this share of the room, so that it does not flutter
PAUSE = 60.0  # s between two records of one kind


def _tables(config: NodeConfig) -> int:
    return {"wrapped": 2, "colored": 3}.get(config.strategy, 1) * (2 if config.advertisements == "on" else 1)


class Room:
    def __init__(self, env: Runtime, config: NodeConfig, table: SubscriptionTable, limited: bool) -> None:
        """The papers' brokers are not `limited`."""
        self._env, self._table = env, table
        self._heard, self._told = (most // _tables(config) if limited else math.inf for most in (HEARD, TOLD))
        self._of_link = OF_LINK if limited else math.inf
        self._served = SERVED if limited else math.inf
        self._compares = config.forwarding in ("covering", "merging") or config.advertisements == "on"
        self.crowded: set[LinkId] = set()  # their far ends cannot withdraw the umbrella, as they do not know of it
        self._per_link = 0  # bytes; unfinished jobs hold filters that have left, so it shrinks only without any
        self._any_shut = False
        self._recorded: dict[str, float] = {}

    def admits(self, link: LinkId, wanted: Filter, kept: int = 0, full: bool = False) -> bool:
        """Whether a new entry fits; if not, the caller enters the umbrella. `kept`: bytes held for lost links.
        `full`: the link has as many entries as it may."""
        table, what = self._table, "filters" if full else "bytes of memory for filters"
        if full:
            limit: float = MAX_FILTERS_PER_LINK
        elif table.footprint_of(link) + wanted.footprint > self._of_link:
            limit = self._of_link
        elif table.footprint_of_links + kept + wanted.footprint > self._heard:
            limit = self._heard
        else:
            return True
        if wanted.hash == UMBRELLA.hash:
            return True
        if link not in self.crowded:
            self.crowded.add(link)
            self._record(what + " over link {}, which gets all events instead", link, limit)
        return False

    def turning(self, links: Mapping[LinkId, Told], busy: Callable[[], bool]) -> list[LinkId]:
        """Which of these links, the oldest first, must now be shut or may open. `busy`: whether any has jobs left."""
        size = self._table.footprint // 2 if self._compares else ENTRY * len(self._table)
        if size > self._per_link or size < self._per_link and not busy():
            self._per_link = size
        if not self._any_shut and len(links) <= self._served and len(links) * self._per_link <= self._told:
            return []
        turning, self._any_shut = [], False
        for place, (link, told) in enumerate(links.items(), 1):
            many = place > self._served
            shut = many or place * self._per_link > self._told * (REOPEN if told.shut else 1)
            self._any_shut |= shut
            if shut != told.shut:
                turning.append(link)
                if many:
                    self._record("links that are told filters, so newer ones are asked for all events", link, SERVED)
                elif shut:
                    what = "bytes of memory for filters told over link {}, which is asked for all events instead"
                    self._record(what, link, self._told)
                if shut:  # freeing these takes as long as all the rest of shutting, so it gets an input of its own
                    self._env.call_later(BREATH, [told.cover, told.backlog].clear)
        return turning

    def _record(self, what: str, link: LinkId, limit: float) -> None:
        """Not each time, or a member could fill the log."""
        now, text = self._env.now(), what.format(link)
        self._recorded = {one: at for one, at in self._recorded.items() if now - at < PAUSE}
        if text not in self._recorded:
            self._recorded[text] = now
            self._env.record("refused", what=text, limit=int(limit))
