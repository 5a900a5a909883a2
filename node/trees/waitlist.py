"""Radio neighbors that a broker of the colored tree has turned away, and that have found no place elsewhere.

The thesis's brokers all reach each other, so a pointer to a child always helps. Over radio the child may be out of
range, or a liar. So whoever still seeks after a while gets a place beyond `max_children`. Places have a rate, and those
who have waited longer come first.
"""

from __future__ import annotations

from roamcast.node.bucket import Bucket
from roamcast.node.environment import Runtime
from roamcast.node.ids import NodeId

GRANTS = 128, 4.0  # places at once, and per second: each opens a link, which costs records and a table
STRANDED = 2.0  # s after the first refusal
ASKING = 2.0  # s after its latest question for which a grant is kept for a neighbor


class Waitlist:
    def __init__(self, env: Runtime) -> None:
        self._env = env
        self._grants = Bucket(*GRANTS, env.now())
        self._seeking: set[NodeId] = set()
        self._asked: dict[NodeId, tuple[float, float]] = {}  # first and last (s); the longest waiting comes first

    def heard(self, node: NodeId, seeking: bool) -> None:
        """What a two-way neighbor's beacon says. One that is gone does not seek."""
        if seeking:
            self._seeking.add(node)
        else:
            self._seeking.discard(node)
            self._asked.pop(node, None)

    def asks(self, node: NodeId) -> bool:
        """Note the question; whether this neighbor is stranded."""
        if node not in self._seeking:
            return False
        now = self._env.now()
        first, _ = self._asked.get(node, (now, now))
        self._asked[node] = first, now
        return now - first >= STRANDED

    def grant(self, node: NodeId) -> bool:
        """Count a place, if the rate leaves one for each who is ahead, too."""
        now, ahead = self._env.now(), 0
        for other, (_, last) in self._asked.items():
            if other == node:
                break
            ahead += now - last < ASKING
        if not self._grants.holds(ahead + 1, now):
            return False
        self._asked.pop(node, None)
        return self._grants.take(1, now)
