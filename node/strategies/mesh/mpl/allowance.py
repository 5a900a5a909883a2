"""Limits the airtime that one kind of summary takes around a node.

A summary grows with the rate of events, and every node sends one. At a hundred events a second, the summaries would
thus take more airtime than the events that they help to repair, and collide with new ones. They are speculative
recovery (link/recovery_budget.py), so all neighbors together get that share of the time.
"""

from typing import Final

from roamcast.node.core.base.interfaces import LocalNode
from roamcast.node.core.link.recovery_budget import RecoveryBudget
from roamcast.node.strategies.mesh.mpl.history import TAG_BYTES
from roamcast.node.util.ratelimit import TokenBucket

# A listed event takes its tag, and one byte for its age.
LISTED_BITS: Final = 8 * (TAG_BYTES + 1)


class Allowance:
    """The airtime that is left for the lists of this node and its neighbors."""

    def __init__(self, node: LocalNode, budget: RecoveryBudget) -> None:
        self._env = node.env
        self._base_rate = node.config.base_rate
        self._budget = budget
        self._airtime = TokenBucket(budget.speculative_rate(), self._env.now())

    def has_room(self) -> bool:
        return self._airtime.available(self._env.now()) >= 0

    def count(self, events: int) -> None:
        """Count a list of this many events, which this node has sent or heard. A past excess is soon forgotten."""
        now = self._env.now()
        rate = self._budget.speculative_rate()
        self._airtime.set_rate(rate, now)
        if self._airtime.available(now) > -rate.burst:
            self._airtime.consume(events * LISTED_BITS / self._base_rate, now)
