"""Timed deferred unsubscription: what a lost link wanted is withdrawn T_u later.

cugola-frey-murphy-picco-dynamic-topology, section IV-A.1 and figure 7; numbers in brackets are the figure's.
Subscriptions that a new link brings meet a tree that is still dense, and so travel not far (observation 1).
Needs nothing of the tree but the two ends' own notices. What waits is `pending`.
"""

from __future__ import annotations

from roamcast.node.interfaces import LinkHandlers, RoutedHandlers
from roamcast.node.reconcile import Context, Path, Routing
from roamcast.node.reconcile.pending import Pending
from roamcast.node.types import LinkId


class Timed:
    def __init__(self, ctx: Context[Routing]) -> None:
        self._routing = ctx.routing
        self._unsubscription_timer = ctx.endpoint.config.unsubscription_timer
        self.pending = Pending(ctx)
        self.link_handlers: LinkHandlers = {}
        self.routed_handlers: RoutedHandlers = {}

    def lost(self, link: LinkId) -> None:
        """removeLinkTo(n): when T_u expires, the link's entries are unsubscribed."""
        self.pending.defer(link, self._unsubscription_timer)  # [1], [3]

    def gained(self, link: LinkId) -> None:
        """addLinkTo(n): SUB(p) for every filter in the table, which holds nothing of lost links."""
        self._routing.add_link(link)  # [2]

    def replaced(self, reconfiguration_id: LinkId, lost: LinkId, new: LinkId, path: Path | None, role: str) -> None:
        """This protocol does not look at how a lost and a new link belong together."""

    def abandoned(self, reconfiguration_id: LinkId) -> None:
        """Nor at what the tree tries: the timer runs."""
