"""Radio neighbors that a broker of the colored tree has turned away, and that have found no place elsewhere.

The thesis's brokers all reach each other, so a pointer to a child always helps. Over radio the child may be out of
range. So whoever still seeks after a while gets a place beyond `max_children`.
"""

from __future__ import annotations

from roamcast.node.environment import Runtime
from roamcast.node.types import NodeId

STRANDED = 2.0  # s after the first refusal


class Waitlist:
    def __init__(self, env: Runtime) -> None:
        self._env = env
        self._seeking: set[NodeId] = set()
        self._asked: dict[NodeId, float] = {}  # time of the first request (s)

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
        return now - self._asked.setdefault(node, now) >= STRANDED

    def placed(self, node: NodeId) -> None:
        """Forget a neighbor that has become a child."""
        self._asked.pop(node, None)
