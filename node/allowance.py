"""What a tree neighbor may have this node tell others: so many messages at once, and so many a second on and on.

What it says of filters, of reconfigurations and of the leader goes on to others, some of it to the whole tree. So a
neighbor that never stops would load every host. What exceeds its allowance is not lost: it waits in the neighbor's
channel (links.py), in order.

A node also passes on what others send it, and several of them together can exceed its own allowance at the next node.
Events would wait behind that for minutes. So a sender gives up a link that stays CLOGGED; the new link is told only
what is wanted by then.

The limits lie far above what protocols do: a program that starts with 1,024 filters, and stops, makes as many messages
of one filter each.

A channel that has waited for a lost datagram has up to 64 messages to deliver at once. If their filters, or decoding
them, are too much for one input, the rest waits in the same way, for a moment.
"""

from __future__ import annotations

import math

from roamcast.node import wire
from roamcast.node.bucket import Bucket
from roamcast.node.filters import Filter, weight
from roamcast.node.schema.bounds import FILTERS_A_SECOND as FILTERS_A_SECOND
from roamcast.node.schema.bounds import PASSED_ON_A_SECOND as PASSED_ON_A_SECOND

FILTERS = 4096  # a burst of messages that change tables; a device has half the burst and half the rate
PASSED_ON = 64  # a burst of messages that are passed on unchanged
FILTERS_A_MESSAGE = 64  # a larger one counts as several
CLOGGED, CLOGGED_FOR = 15.0, 5.0  # s of allowance in a queue, more than a new link's tables take; s that it may last
PAUSE = 60.0  # s between two records about one neighbor
STEPS = 4000  # of work on one neighbor's filters per instant; a step takes about a microsecond
LONG = 2000  # steps of decoding; a message that takes more is handled in an input of its own
WITHDRAWAL = 48  # steps; a hash does not tell how long its filter is
COUNTER = 8  # steps for one number of a COUNTERS
PRUNING = STEPS // 2  # steps; after a REC, a broker looks at all that the link was told
BREATH = 0.01  # s that its channel then waits

_PASSED_ON = frozenset({wire.Flush, wire.SubFlush, wire.Reserve, wire.Broken, wire.Leader, wire.Switch, wire.Lock})
_PASSED_ON |= {wire.Recolor, wire.Propose, wire.Proposed, wire.Rec}
_FILTERS = frozenset(
    {
        wire.Sub,
        wire.SubFlush,
        wire.Unsub,
        wire.Snapshot,
        wire.Owned,
        wire.Adv,
        wire.Unadv,
        wire.AdvSnapshot,
        wire.ForTable,
        wire.Rec,
        wire.Relayed,
    }
)
_LISTS = (  # of filters or their hashes
    wire.Sub,
    wire.SubFlush,
    wire.Unsub,
    wire.Snapshot,
    wire.Adv,
    wire.Unadv,
    wire.AdvSnapshot,
    wire.Want,
    wire.Unwant,
)
SPREADING = _PASSED_ON | _FILTERS
CHARGED = SPREADING | {wire.Want, wire.Unwant, wire.Counters}  # a device's session and recovery keep their own rates


def work_of(message: wire.Message) -> int:
    """The steps that it takes to change a table as this message says."""
    if isinstance(message, wire.Counters):
        return 32 + COUNTER * sum([len(rows) for _, rows in message.latest])
    while isinstance(message, (wire.Owned, wire.ForTable, wire.Relayed)):
        message = message.message
    filters: tuple[object, ...] = ()  # an envelope can hold any message
    if isinstance(message, wire.Rec):
        filters = (*message.add, *message.remove)
    elif isinstance(message, _LISTS):
        filters = message.filters
    return 32 + sum(weight(one) if isinstance(one, Filter) else WITHDRAWAL for one in filters)


def seconds_of(message: wire.Message) -> float:
    """How long a message takes of an allowance that is used up, about."""
    kind = type(message)
    return 1 / PASSED_ON_A_SECOND if kind in _PASSED_ON else 1 / FILTERS_A_SECOND if kind in _FILTERS else 0.0


class Allowance:
    """Of one neighbor, whichever link it uses."""

    def __init__(self, now: float, forwarding: str = "identity") -> None:
        self._indexes = 2 if forwarding in ("covering", "merging") else 1  # that a filter enters
        self._filters = Bucket(FILTERS, FILTERS_A_SECOND, now)
        self._passed_on = Bucket(PASSED_ON, PASSED_ON_A_SECOND, now)
        self._instant, self._steps = now, 0  # the latest message's time (s), and the work since it began
        self.exceeded = "", 0.0  # of what there was too much last, and how much a second would do
        self._told = -math.inf  # when that was last recorded (s)

    def spend(self, steps: int, now: float) -> None:
        """The neighbor has caused this much work."""
        self._instant, self._steps = now, steps + (self._steps if now == self._instant else 0)

    def charge(self, message: wire.Message, now: float) -> None:
        """A message of CHARGED has come."""
        kind = type(message)
        self.spend(self._indexes * work_of(message) + PRUNING * (kind is wire.Rec), now)
        if kind in _PASSED_ON:
            self._passed_on.charge(1, now)
        if kind in _FILTERS:
            filters = len(message.add) + len(message.remove) if isinstance(message, wire.Rec) else 0
            self._filters.charge(1 + filters // FILTERS_A_MESSAGE, now)
        if self._filters.wait(now):
            self.exceeded = "changes of filters", FILTERS_A_SECOND
        elif self._passed_on.wait(now):
            self.exceeded = "messages for all", PASSED_ON_A_SECOND

    def wait(self, now: float) -> float:
        """How long the next message has to wait, s."""
        return max(self._filters.wait(now), self._passed_on.wait(now))

    def breath(self, now: float) -> float:
        """Likewise, only because this input has been long enough."""
        return BREATH if now == self._instant and self._steps > STEPS else 0.0

    def is_news(self, now: float) -> bool:
        """Whether to record that the neighbor has to wait: not each time."""
        news = now - self._told >= PAUSE
        if news:
            self._told = now
        return news
