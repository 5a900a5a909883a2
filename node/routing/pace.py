"""How fast the jobs of one link may send changes of filters (docs/security.md).

With covering or advertisements, one short message can make a broker withdraw a whole table, and the next can make it
tell all of it again. The sender's allowance counts only the two. So jobs wait while the link has not taken what they
sent, or while they would use up the broker's own allowance at the far end. The umbrella stands in meanwhile.

Changes without comparisons can use up that allowance, too: a SNAPSHOT causes a SUB and an UNSUB, and the changes of
several neighbors add up. Long filters can fill the channel even sooner, and so can a far end that is slow. From then on
changes also become jobs, and leave in batches. The tables of the wrapper, and those of the colors, share the pace of a
link.
"""

from __future__ import annotations

import math
from collections import deque

from roamcast.node.allowance import FILTERS, FILTERS_A_SECOND, PAUSE
from roamcast.node.bucket import Bucket
from roamcast.node.environment import Runtime
from roamcast.node.ids import LinkId
from roamcast.node.schema.bounds import PACE_SHARE

UNACKNOWLEDGED = 64  # messages about filters
BACKLOG = 256  # the same with short ones; a far end with a crowd of links needs about a second for these
LONG = 256  # bytes of filters; a message with more may be far longer than the one that caused it
DEBT = 48  # messages beyond a link's share of the allowance; further ones are not counted


class Pace:
    __slots__ = ("_bucket", "_latest", "_long", "_recorded", "acknowledged", "bytes")

    def __init__(self) -> None:
        self._bucket: Bucket | None = None
        self._latest: deque[int] = deque(maxlen=BACKLOG)  # positions in the channel
        self._long: deque[int] = deque(maxlen=UNACKNOWLEDGED)
        self._recorded = [-math.inf, -math.inf]  # s; without the umbrella, and with it
        self.acknowledged = 0  # the channel's position below which everything has arrived, as last looked up
        self.bytes = 0  # of the filters that are being sent

    def sent(self, positions: range, now: float) -> None:
        """Messages about filters have taken these positions in the channel."""
        if len(positions) > 1 or self.bytes > LONG:  # one short one for one is no more than came in
            self._long.extend(positions)
        self.count(len(positions), positions, now)

    def count(self, messages: int, positions: range, now: float) -> None:
        """So many messages about filters were sent, at these positions."""
        self._latest.extend(positions)
        self._bucket = self._bucket or Bucket(int(PACE_SHARE * FILTERS), PACE_SHARE * FILTERS_A_SECOND, now)
        if self._bucket.holds(-DEBT, now):  # requests for replay never wait here, and must not pile up a debt
            self._bucket.charge(messages, now)

    def is_used_up(self, now: float) -> bool:
        """Whether the link has had its share of the allowance."""
        return self._bucket is not None and not self._bucket.holds(0, now)

    def report(self, link: LinkId, env: Runtime, sheltered: bool = True) -> None:
        """Record that changes or renewals wait, but not each time. The umbrella's events, or the smaller number of
        renewals, would else seem to be the protocol's."""
        if self.is_used_up(now := env.now()) and now - self._recorded[sheltered] >= PAUSE:
            self._recorded[sheltered] = now
            effect = "which is asked for all events meanwhile" if sheltered else "so renewals wait and leave in batches"
            what = f"changes of filters a second over link {link}, {effect}"
            env.record("refused", what=what, limit=int(PACE_SHARE * FILTERS_A_SECOND))

    def must_wait(self, now: float) -> bool:
        return self.is_used_up(now) or self._all_wait(self._long) or self._all_wait(self._latest)

    def _all_wait(self, positions: deque[int]) -> bool:
        return len(positions) == positions.maxlen and positions[0] >= self.acknowledged
