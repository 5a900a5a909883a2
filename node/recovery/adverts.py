"""Advertisements: each tree neighbor is told the latest numbers of the events that it wants.

The paper notices a loss by the next event for the same pattern of the same source; where these are rare that is too
late, and the last loss of all is never noticed. So a node tells a neighbor the latest numbers that it knows: all of a
filter when the neighbor tells the filter (a new link, two networks that meet), and later those that have grown
by another way than an event sent over that link; where links do not retransmit (`retransmission = false`), those too,
because the event may have been lost. Counters spread hop by hop, and only along links that want them.
"""

from __future__ import annotations

import math
from collections import deque

from roamcast.node import wire
from roamcast.node.environment import Timer
from roamcast.node.ids import Epoch, LinkId, NodeId
from roamcast.node.recovery.counters import Counter, Numbers
from roamcast.node.routing.backlog import STEPS, Budget
from roamcast.node.routing.table import SubscriptionTable
from roamcast.node.seams import Channels, Host

SOON = 0.25  # gossip intervals until what a link does not know is told
FILTERS, SOURCES = 32, 64  # in one message (schema/messages.toml)
ENTRIES = 100  # in one message, which then takes at most three datagrams
MESSAGES = 8  # to one link at once
LOOKED_AT = 2 * MESSAGES * ENTRIES  # counters, to fill these; a member can make 16,384 due
MOST_DUE = 1 << 18  # counters, for all links together; an event that follows still shows the loss
FEW = 8  # links that want a counter and cost nothing; each further one takes a step of the input's budget
PAUSE = 60.0  # s between two records of either limit
SENT, LEAST = 2 * LOOKED_AT, 32  # due counters that one input works on; so many a link counts as at least


class Adverts:
    def __init__(self, station: Host, channels: Channels, table: SubscriptionTable, numbers: Numbers) -> None:
        self._env = station.env
        self._interval = station.config.gossip_interval  # s
        self._channels = channels
        self._table = table
        self._numbers = numbers
        self._due: dict[LinkId, dict[Counter, None]] = {}
        self._round: deque[LinkId] = deque()  # those whose turn is still to come
        self._budget = Budget(self._env)
        self._timer: Timer | None = None
        self._timer_at = 0.0
        self._recorded = -math.inf

    def _is_full(self) -> bool:
        if sum(map(len, self._due.values())) < MOST_DUE:
            return False
        self._refuse("counters that wait to be told", MOST_DUE)
        return True

    def _refuse(self, what: str, limit: int) -> None:
        if self._env.now() - self._recorded >= PAUSE:
            self._recorded = self._env.now()
            self._env.record("refused", what=what, limit=limit)

    def told(self, link: LinkId, key: bytes) -> None:
        """The link wants a filter that it did not want before."""
        if self._is_full():
            return
        if counters := self._numbers.of(key):  # one dict from another, which hashes nothing anew
            self._due.setdefault(link, {}).update(counters)
        if link in self._due:
            self._wake(SOON)

    def grown(self, counter: Counter, arrival: LinkId | None, soon: bool) -> None:
        """A number is higher than it was: tell all who want it but the link that it came from."""
        hops = self._table.hops_of(counter[0])
        if len(hops) > FEW and not self._budget.allows(0):
            self._refuse("counters for a crowd of links, in one input", STEPS)
            return
        if self._is_full():
            return
        links = [hop for hop in hops if type(hop) is LinkId and hop != arrival]
        self._budget.allows(max(len(links) - FEW, 0))
        for link in links:
            self._due.setdefault(link, {})[counter] = None
        if links:
            self._wake(SOON if soon else 1.0)

    def _wake(self, intervals: float) -> None:
        env, wait = self._env, intervals * self._interval
        if self._timer is not None:
            if self._timer_at <= env.now() + wait:
                return
            self._timer.cancel()
        self._timer_at = env.now() + wait
        self._timer = env.call_later(wait, self._send)

    def _send(self) -> None:
        self._timer = None
        if not self._round:  # else that one sets the timer when it ends
            self._round.extend(self._due)
            self._go_on()

    def _go_on(self) -> None:
        """A crowd of links takes several inputs, each behind the timers that are due."""
        room = SENT
        while self._round and room > 0:
            link = self._round.popleft()
            room -= max(len(self._due[link]), LEAST)
            self._send_to(link, self._due.pop(link))
        if self._round:
            self._env.call_later(0.0, self._go_on)
        elif self._due:
            self._wake(SOON)

    def _send_to(self, link: LinkId, counters: dict[Counter, None]) -> None:
        wanted = self._table.filters_of(link)  # nothing, once the link is lost
        left = [counter for counter in counters if counter[0] in wanted and self._numbers.get(counter) is not None]
        left, later = left[:LOOKED_AT], left[LOOKED_AT:]
        for _ in range(MESSAGES):
            left = self._send_some(link, left)
        if left or later:
            self._due[link] = dict.fromkeys(left + later)

    def _send_some(self, link: LinkId, counters: list[Counter]) -> list[Counter]:
        """One message with the first of these that it has room for; the others."""
        if not counters:
            return []
        groups: dict[bytes, list[tuple[NodeId, Epoch, int]]] = {}
        left, room = [], ENTRIES
        for counter in counters:
            key, source, epoch = counter
            number = self._numbers.get(counter)
            if number is None:
                continue
            if room == 0 or (key not in groups and len(groups) == FILTERS) or len(groups.get(key, ())) == SOURCES:
                left.append(counter)
                continue
            room -= 1
            groups.setdefault(key, []).append((source, epoch, number))
        if groups:
            self._channels.send([link], wire.Counters(tuple((key, tuple(rows)) for key, rows in groups.items())))
        return left
