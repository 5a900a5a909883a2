"""Notified deferred unsubscription: FLUSH tells the old ends that the new link's subscriptions have come.

cugola-frey-murphy-picco-dynamic-topology, section IV-A.2; figure 8 is lost, its steps are in the prose. The entries of
a lost link wait as `pending`. When the link that replaces it opens, [2] each end sends its subscriptions over it and
[3] FLUSH(rId) right behind them in the same FIFO channel. [4] Whoever receives FLUSH passes it on. [5] An old end that
receives it, or else [1] the timer T_u, processes `pending[rId]`.
"""

from __future__ import annotations

from roamcast.node.interfaces import RoutedHandlers
from roamcast.node.reconcile import ANNOUNCED, NEW_ENDS, Context, Path, Replacement, Routing
from roamcast.node.reconcile.flush import Flush
from roamcast.node.reconcile.pending import Pending
from roamcast.node.types import LinkId
from roamcast.node.util.containers import BoundedDict


class Notified:
    def __init__(self, ctx: Context[Routing]) -> None:
        self._routing = ctx.routing
        self._unsubscription_timer = ctx.endpoint.config.unsubscription_timer
        self._announced: BoundedDict[LinkId, Replacement] = BoundedDict(ANNOUNCED)  # by the new link
        self.pending = Pending(ctx)
        self.flush = Flush(ctx, self._flushed)
        self.link_handlers = self.flush.link_handlers  # [4]
        self.routed_handlers: RoutedHandlers = {}

    def lost(self, link: LinkId) -> None:
        """removeLinkTo(n)"""
        self.pending.defer(link, self._unsubscription_timer)  # [1]
        self._announced.pop(link, None)
        if link in self.flush:  # this end noticed the loss later than others had repaired it
            self._flushed(link)

    def replaced(self, reconfiguration_id: LinkId, lost: LinkId, new: LinkId, path: Path | None, role: str) -> None:
        if role in NEW_ENDS:
            self._announced.put(new, Replacement(reconfiguration_id, path))

    def gained(self, link: LinkId) -> None:
        """addLinkTo(n, rId); no FLUSH where the link replaces none."""
        replacement = self._announced.pop(link, None)
        if replacement is None:
            self._routing.add_link(link)
            return
        self.flush.begin(replacement.reconfiguration_id)
        self._routing.add_link(link)  # [2]
        self.flush.send(link, replacement)  # [3]

    def abandoned(self, reconfiguration_id: LinkId) -> None:
        self.pending.process(reconfiguration_id, "abandoned")

    def _flushed(self, reconfiguration_id: LinkId) -> None:
        self.pending.process(reconfiguration_id, "flush")  # [5]
