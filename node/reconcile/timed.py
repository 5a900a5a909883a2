"""Timed deferred unsubscription: unsubscribe a lost link's filters after the delay T_u.

Source: cugola-frey-murphy-picco-dynamic-topology, section IV-A.1 and figure 7. The subscriptions of the new link meet
tables that still hold the old entries, so they stop after few hops (observation 1).
"""

from roamcast.node.reconcile import Context, Path, Reconciler, Routing
from roamcast.node.reconcile.pending import Pending
from roamcast.node.types import LinkId


class Timed(Reconciler):
    def __init__(self, ctx: Context[Routing]) -> None:
        super().__init__()
        self._routing = ctx.routing
        self._config = ctx.endpoint.config
        self.pending = Pending(ctx)

    def lost(self, link: LinkId) -> None:
        """removeLinkTo(n): unsubscribe the link's entries when T_u expires."""
        self.pending.defer(link, self._config.unsubscription_timer)  # [1], [3]

    def gained(self, link: LinkId) -> None:
        """addLinkTo(n): send SUB(p) for every filter in the table, which excludes pending entries."""
        self._routing.add_link(link)  # [2]

    def replaced(self, reconfiguration_id: LinkId, lost: LinkId, new: LinkId, path: Path | None, role: str) -> None:
        """Do nothing: lost and new links are handled independently."""

    def abandoned(self, reconfiguration_id: LinkId) -> None:
        """Do nothing: T_u keeps running."""
