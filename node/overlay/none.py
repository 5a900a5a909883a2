"""No tree: for routing that needs none (node/routing/flooding.py). Every node stands alone."""

from __future__ import annotations

from roamcast.node.interfaces import TreeStatus
from roamcast.node.overlay import Context
from roamcast.node.overlay.static import Still


class NoTree(Still):
    def __init__(self, ctx: Context) -> None:
        super().__init__()
        self._local = ctx.endpoint.local.node
        self.root_path = (self._local,)

    def status(self) -> TreeStatus:
        return TreeStatus(self._local, 0, None, False)
