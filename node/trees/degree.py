"""The limit on a broker's tree links (`max_links`; the papers have none).

Every event and every change of a filter costs work for each link, and an id costs nothing. So this limit bounds what
a crowd of made-up children can make one message cost (docs/security.md).
"""

from __future__ import annotations

import math

from node.environment import Runtime
from node.quota import PAUSE


class Degree:
    def __init__(self, env: Runtime, most: int) -> None:
        self._env, self._most = env, most
        self._recorded = -math.inf  # s

    def has_room(self, links: int) -> bool:
        """Whether one more may join so many links. A refusal is recorded, but not each time."""
        if links < self._most:
            return True
        if self._env.now() - self._recorded >= PAUSE:
            self._recorded = self._env.now()
            self._env.record("refused", what="tree links (max_links)", limit=self._most)
        return False
