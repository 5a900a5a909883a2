"""Advertisements: each tree neighbor is told the latest numbers of the events that it wants.

The paper notices a loss by the next event for the same pattern of the same source; where these are rare that is too
late, and the last loss of all is never noticed. So a node tells a neighbor the latest numbers that it knows: all of a
filter when the neighbor tells the filter (a new link, two networks that meet), and later those that have grown
by another way than an event sent over that link; where links do not retransmit (`retransmission = false`), those too,
because the event may have been lost. Counters spread hop by hop, and only along links that want them.
"""

from __future__ import annotations

from collections.abc import Callable

from roamcast.node import wire
from roamcast.node.environment import Timer
from roamcast.node.interfaces import Channels, LocalNode
from roamcast.node.recovery.counters import Counter, Numbers
from roamcast.node.types import Epoch, LinkId, NodeId

SOON = 0.25  # gossip intervals until what a link does not know is told
FILTERS, SOURCES = 32, 64  # in one message (schema/messages.toml)
ENTRIES = 100  # in one message, which then takes at most three datagrams
MESSAGES = 8  # to one link at once
MAX_DUE = 1 << 18  # counters, for all links together; an event that follows still shows the loss


class Adverts:
    def __init__(
        self, endpoint: LocalNode, channels: Channels, links_for: Callable[[bytes], list[LinkId]], numbers: Numbers
    ) -> None:
        """`links_for(key)` returns the links that subscribe to the events of a pattern."""
        self._env, self._limiter = endpoint.env, endpoint.limiter
        self._interval = endpoint.config.gossip_interval  # s
        self._channels = channels
        self._links_for = links_for
        self._numbers = numbers
        self._due: dict[LinkId, dict[Counter, None]] = {}
        self._timer: Timer | None = None
        self._timer_at = 0.0

    def _is_full(self) -> bool:
        if sum(map(len, self._due.values())) < MAX_DUE:
            return False
        self._limiter.limit_reached("pending_counters", MAX_DUE)
        return True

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
        if self._is_full():
            return
        links = [link for link in self._links_for(counter[0]) if link != arrival]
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
        due, self._due = self._due, {}
        for link, counters in due.items():
            self._send_to(link, counters)
        if self._due:
            self._wake(SOON)

    def _send_to(self, link: LinkId, counters: dict[Counter, None]) -> None:
        wanted = {key for key in {counter[0] for counter in counters} if link in self._links_for(key)}
        left = [counter for counter in counters if counter[0] in wanted and self._numbers.get(counter) is not None]
        for _ in range(MESSAGES):
            left = self._send_some(link, left)
        if left:
            self._due[link] = dict.fromkeys(left)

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
