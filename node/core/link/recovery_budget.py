"""The one airtime budget of all recovery. docs/development/recovery-budget.md has the design.

A node may spend a *share* of the time on recovery. The share is an equal part of the room that fresh traffic leaves
around the node (channel_load.py), and never falls to zero. A mechanism waits for its turn, sends, and is charged for
the airtime that it has caused. Times are in seconds.

The budget either has *credit*, or is in *debt* after a charge that exceeded its savings. A turn starts only with
credit, and turns are given in the order of asking. No charge is refused, so a long message only delays the next turn.
Every debt is paid off, because the share is never zero.
"""

import math
from collections.abc import Callable
from typing import Final

from roamcast.node.core.base.interfaces import LocalNode
from roamcast.node.core.link.channel_load import SATURATION, ChannelLoad
from roamcast.node.core.link.congestion import MIN_PAUSE, clamp
from roamcast.node.util.ratelimit import Rate, TokenBucket

# Many senders get this share of the time together. Beyond it, hidden terminals lose more to collisions than they gain.
CAPACITY: Final = 0.5
# Up to this number of senders can fill the channel, because a node and one neighbor hear each other. A third may be
# hidden from one of them.
COORDINATED_SENDERS: Final = 2
# Recovery has at least this room, as a part of an idle channel's, so that it makes progress under any load.
MIN_ROOM: Final = 0.1
# Beyond an equal part for every neighbor, a share is at most this multiple of the node's recent use. As in TCP's slow
# start, a higher factor drains a backlog sooner, but overshoots further before the neighbors' reports arrive.
GROWTH: Final = 4.0
# An unused share is saved for this many seconds, which is shorter than the time between two reports.
BURST_TIME: Final = 0.5
# A batch that can be divided leaves a debt of at most this many seconds, since the other mechanisms wait that long for
# their turns. A shorter time would spend more of a small share on offers.
MAX_BATCH_DEBT: Final = 1.0
# Speculative recovery may take this share of the time on an idle channel. The share is small because such recovery
# mostly turns out to be needless, or has a cheaper substitute.
SPECULATIVE_SHARE: Final = 1 / 12
# That share is saved for this many seconds, so that it pays for a few floods even on a slow radio.
SPECULATIVE_BURST_TIME: Final = 2.0
# Overheard messages stop this node's own floods for at most about this many seconds, so that a past surge does not
# block them for long.
MAX_OVERHEARD_DEBT: Final = 10.0
# The share is computed again after this many seconds, about twice per beacon.
UPDATE_INTERVAL: Final = 0.25


class RecoveryBudget:
    """Gives turns to a node's recovery mechanisms, in the order of their asking.

    Attributes:
        load: Prices messages, and counts those that are recovery.
    """

    def __init__(self, node: LocalNode, load: ChannelLoad) -> None:
        self.load = load
        self._env = node.env
        now = self._env.now()
        self._own = TokenBucket(Rate(BURST_TIME, 1.0), now)
        self._speculative = TokenBucket(_speculative_rate(1.0), now)
        self._overheard = TokenBucket(_speculative_rate(1.0), now)
        self._updated_at = -math.inf
        self._waiting: dict[Callable[[], object], None] = {}
        self._is_scheduled = False

    def request(self, action: Callable[[], object]) -> None:
        """Call `action` at its turn, which may be at once. An action that is already waiting keeps its place."""
        if not self._waiting and self.has_credit():
            action()
        else:
            self._waiting[action] = None
            self._schedule()

    def has_credit(self) -> bool:
        """Return whether a turn may go on."""
        return not self._delay()

    def can_afford(self, airtime: float) -> bool:
        """Return whether a charge of this airtime (s) would be paid off within MAX_BATCH_DEBT."""
        return self._own.delay(airtime, self._update()) <= MAX_BATCH_DEBT

    def charge(self, airtime: float) -> None:
        """Charge the airtime (s) that a turn causes on one hop, with the replies. A negative one is a refund."""
        self._own.consume(airtime, self._update())
        self.load.count_demand(airtime)

    def may_speculate(self) -> bool:
        """Return whether there is room for recovery that may be needless, such as a probe."""
        return self._speculative.available(self._update()) > 0

    def speculative_rate(self) -> Rate:
        """Return the airtime that one kind of speculation may take around this node at the present load."""
        self._update()
        return self._speculative.rate

    def has_spare_room(self) -> bool:
        """Return whether speculation that is merely useful can go ahead, and still leave room for the other kinds."""
        return self._speculative.available(self._update()) > SPECULATIVE_SHARE * SPECULATIVE_BURST_TIME / 2

    def charge_speculative(self, airtime: float) -> None:
        """Charge the airtime (s) of this node's speculation, as if the neighbors did the same."""
        self._speculative.consume(airtime, self._update())

    def may_flood(self, airtime: float) -> bool:
        """Return whether a speculative flood, which takes `airtime` (s) around here, has room beside those of others.

        Unlike other speculation, a flood may be refused for ever, so the caller needs a substitute.
        """
        saved = min(self._speculative.available(self._update()), self._overheard.available(self._env.now()))
        return self.has_credit() and saved > min(airtime, SPECULATIVE_SHARE * SPECULATIVE_BURST_TIME / 2)

    def overheard(self, size: int) -> None:
        """Count a broadcast of `size` bytes that belongs to a speculative flood, or repairs a flood."""
        now = self._update()
        if self._overheard.delay(0.0, now) < MAX_OVERHEARD_DEBT:
            self._overheard.consume(self.load.broadcast_airtime(size), now)

    def _delay(self) -> float:
        return self._own.delay(0.0, self._update())

    def _update(self) -> float:
        """Adapt the rates to the load if that is due, and return the time."""
        now = self._env.now()
        if now - self._updated_at >= UPDATE_INTERVAL:
            self._updated_at = now
            room = max(1 - self.load.neighborhood().fresh / SATURATION, MIN_ROOM)
            share = self._share(room)
            self._own.set_rate(Rate(share * BURST_TIME, share), now)
            self._speculative.set_rate(_speculative_rate(room), now)
            self._overheard.set_rate(_speculative_rate(room), now)
        return now

    def _share(self, room: float) -> float:
        """Return this node's share of the time. `room` is 1 on an idle channel."""
        senders, hosts = self.load.senders()
        used = self.load.own.recovery
        share = room * _equal_part(senders)
        if not self.load.has_many_retries():
            # Most senders need less than an equal part, so a node with a backlog gets its part of what they leave.
            reserved = share * len(self.load.silent_neighbors())
            unused = room * CAPACITY - self.load.neighborhood().recovery - reserved
            share = max(share, used + min(unused, unused / senders))
        # Slow start: the neighbors may have met the same disturbance, and their reports take a beacon to say so.
        return min(share, max(room * _equal_part(hosts), GROWTH * used))

    def _schedule(self) -> None:
        if not self._is_scheduled:
            self._is_scheduled = True
            # The jitter keeps hidden terminals with equal debts from colliding again and again.
            delay = min(max(self._delay(), MIN_PAUSE), UPDATE_INTERVAL) * (1 + self._env.random.random() / 2)
            self._env.call_later(delay, self._give_turns)

    def _give_turns(self) -> None:
        while self._waiting and self.has_credit():
            action = next(iter(self._waiting))
            del self._waiting[action]
            action()
        self._is_scheduled = False
        if self._waiting:
            self._schedule()


def _equal_part(senders: float) -> float:
    """Return the share of the time for each of these senders on an otherwise idle channel."""
    return clamp(COORDINATED_SENDERS / senders, CAPACITY, 1.0) / senders


def _speculative_rate(room: float) -> Rate:
    share = SPECULATIVE_SHARE * room**2  # floods need repairs, and those need room too
    return Rate(share * SPECULATIVE_BURST_TIME, share)
