"""Informed link activation: the old ends inform the new ends which filters need not cross the new link.

Source: cugola-frey-murphy-picco-dynamic-topology, section IV-B. Our copy lacks figure 9; the steps follow the text.

[1] An old end defers the unsubscriptions of the lost link and starts T_u.
[2] It sends ACTIVATE(rId, P) to the new end of its side. P holds the filters whose only subscriber was the lost link.
[3] On ACTIVATE, the new end starts T_s,
[4] announces every filter that is local or not in P (the others become taggedSubs),
[5] and sends FLUSH(rId).
[6] An old end processes pending[rId] on FLUSH, or when T_u expires.
[7] When T_s expires, the new end announces the tagged filters that are still in its table.

The timers should satisfy inequality (1): T_u + t_prop < T_s + t_rep.
"""

from roamcast.node import reconcile
from roamcast.node.core.routing.overrides import REMOTE_FILTERS
from roamcast.node.reconcile import MAX_RECONFIGURATIONS, Context, Path, Reconciler, Replacement, Routing
from roamcast.node.reconcile.activation import NewEnd, OldEnd
from roamcast.node.reconcile.flush import Flush
from roamcast.node.reconcile.pending import Pending
from roamcast.node.types import LinkId
from roamcast.node.util.containers import BoundedDict


class Informed(Reconciler):
    def __init__(self, ctx: Context[Routing]) -> None:
        super().__init__()
        self._local = ctx.endpoint.local.node
        self._config = ctx.endpoint.config
        self._routing = ctx.routing
        self._opening: BoundedDict[LinkId, Replacement] = BoundedDict(MAX_RECONFIGURATIONS)  # by new link
        self.pending = Pending(ctx)
        self.flush = Flush(ctx, self._on_flush)
        self.old_end = OldEnd(ctx)
        self.new_end = NewEnd(ctx, self.flush)  # [3] to [5], [7]
        self.link_handlers = self.flush.link_handlers
        self.routed_handlers = self.new_end.routed_handlers

    def lost(self, link: LinkId) -> None:
        """removeLinkTo(n)"""
        self.new_end.link_lost(link)
        self.pending.defer(link, self._config.unsubscription_timer)  # [1]
        self._opening.pop(link, None)
        if link in self.flush.seen:  # the repair finished before this end detected the loss
            self._on_flush(link)

    def replaced(self, reconfiguration_id: LinkId, lost: LinkId, new: LinkId, path: Path | None, role: str) -> None:
        """substituteLinkTo(n, new link)"""
        if role in reconcile.NEW_ENDS:
            self._opening.put(new, Replacement(reconfiguration_id, path))
        elif role in reconcile.OLD_ENDS and path is not None:
            self.old_end.send_activate(reconfiguration_id, new, path)  # [2]

    def gained(self, link: LinkId) -> None:
        """Wait for ACTIVATE, unless no path is known or this broker is an old end too."""
        replacement = self._opening.pop(link, None)
        if replacement is None:
            self._routing.add_link(link)
            return
        lost, path = replacement
        self.new_end.wait(link, replacement, self._config.activate_wait, REMOTE_FILTERS)
        if path is None:
            self.new_end.activate(link, (), "no_path")
        elif lost.has_end(self._local):
            self.new_end.activate(link, self.old_end.exclusive_filters(lost), "shared")
        else:
            self.new_end.activate_if_informed(lost)

    def abandoned(self, reconfiguration_id: LinkId) -> None:
        self.pending.process(reconfiguration_id, "abandoned")

    def _on_flush(self, lost: LinkId) -> None:
        self.old_end.save_filters(lost)
        self.pending.process(lost, "flush")  # [6]
