"""Notified deferred unsubscription: FLUSH notifies the old ends that the new link's subscriptions have arrived.

Source: cugola-frey-murphy-picco-dynamic-topology, section IV-A.2. Our copy lacks figure 8; the steps follow the text.

[1] An old end defers the unsubscriptions of the lost link and starts T_u.
[2] Each new end sends its subscriptions over the new link,
[3] followed by FLUSH(rId) in the same FIFO channel.
[4] Every broker forwards FLUSH.
[5] An old end processes pending[rId] on FLUSH, or when T_u expires.
"""

from roamcast.node.reconcile import MAX_RECONFIGURATIONS, NEW_ENDS, Context, Path, Reconciler, Replacement, Routing
from roamcast.node.reconcile.flush import Flush
from roamcast.node.reconcile.pending import Pending
from roamcast.node.types import LinkId
from roamcast.node.util.containers import BoundedDict


class Notified(Reconciler):
    def __init__(self, ctx: Context[Routing]) -> None:
        super().__init__()
        self._routing = ctx.routing
        self._config = ctx.endpoint.config
        self._opening: BoundedDict[LinkId, Replacement] = BoundedDict(MAX_RECONFIGURATIONS)  # by new link
        self.pending = Pending(ctx)
        self.flush = Flush(ctx, self._on_flush)
        self.link_handlers = self.flush.link_handlers  # [4]

    def lost(self, link: LinkId) -> None:
        """removeLinkTo(n)"""
        self.pending.defer(link, self._config.unsubscription_timer)  # [1]
        self._opening.pop(link, None)
        if link in self.flush.seen:  # the repair finished before this end detected the loss
            self._on_flush(link)

    def replaced(self, reconfiguration_id: LinkId, lost: LinkId, new: LinkId, path: Path | None, role: str) -> None:
        if role in NEW_ENDS:
            self._opening.put(new, Replacement(reconfiguration_id, path))

    def gained(self, link: LinkId) -> None:
        """addLinkTo(n, rId). A link that replaces no other carries no FLUSH."""
        replacement = self._opening.pop(link, None)
        if replacement is None:
            self._routing.add_link(link)
            return
        self.flush.prepare(replacement.lost)
        self._routing.add_link(link)  # [2]
        self.flush.send(link, replacement)  # [3]

    def abandoned(self, reconfiguration_id: LinkId) -> None:
        self.pending.process(reconfiguration_id, "abandoned")

    def _on_flush(self, lost: LinkId) -> None:
        self.pending.process(lost, "flush")  # [5]
