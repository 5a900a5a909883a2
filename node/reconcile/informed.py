"""Informed link activation: the old ends tell the new ends which filters the new link need not hear of.

cugola-frey-murphy-picco-dynamic-topology, section IV-B; figure 9 is lost, its steps are in the prose:
[1] the entries of a lost link wait as `pending`; T_u starts. When the tree names the link that replaces it,
[2] each old end sends ACTIVATE(rId, P) to the new end of its own side, P = the filters that were wanted
towards the lost neighbor only. On ACTIVATE the new end [3] starts T_s, [4] tells the new link every filter
that is local or not in P (the others are its taggedSubs) and [5] sends FLUSH(rId) behind. [6] FLUSH or T_u
makes an old end process `pending[rId]`. [7] When T_s expires, every tagged filter that is still in the table
is told. The timers should satisfy (1): T_u + t_prop < T_s + t_rep.

A new end waits `activate_wait` for ACTIVATE. It goes on at once where it was an old end itself (the entries of the
lost link are no longer in its table) or where no path is known that ACTIVATE could take; which of these it was is
recorded.
"""

from __future__ import annotations

from roamcast.node.reconcile import ANNOUNCED, NEW_ENDS, OLD_ENDS, REMOTE_FILTERS, Context, Path, Replacement, Routing
from roamcast.node.reconcile.flush import Flush
from roamcast.node.reconcile.new_end import NewEnd
from roamcast.node.reconcile.old_end import OldEnd
from roamcast.node.reconcile.pending import Pending
from roamcast.node.types import LinkId
from roamcast.node.util.containers import BoundedDict


class Informed:
    def __init__(self, ctx: Context[Routing]) -> None:
        self._local, self._config = ctx.endpoint.local.node, ctx.endpoint.config
        self._routing = ctx.routing
        self._announced: BoundedDict[LinkId, Replacement] = BoundedDict(ANNOUNCED)  # by the new link
        self.pending = Pending(ctx)
        self.flush = Flush(ctx, self._flushed)
        self.old_end = OldEnd(ctx)
        self.new_end = NewEnd(ctx, self.flush)  # [3] to [5], [7]
        self.link_handlers = self.flush.link_handlers
        self.routed_handlers = self.new_end.routed_handlers

    def lost(self, link: LinkId) -> None:
        self.new_end.forget(link)
        self.pending.defer(link, self._config.unsubscription_timer)  # [1]
        self._announced.pop(link, None)
        if link in self.flush:  # this end noticed the loss later than others had repaired it
            self._flushed(link)

    def replaced(self, reconfiguration_id: LinkId, lost: LinkId, new: LinkId, path: Path | None, role: str) -> None:
        """substituteLinkTo(n, new link)"""
        if role in NEW_ENDS:
            self._announced.put(new, Replacement(reconfiguration_id, path))
        elif role in OLD_ENDS and path is not None:
            self.old_end.inform(reconfiguration_id, new, path)  # [2]

    def gained(self, link: LinkId) -> None:
        replacement = self._announced.pop(link, None)
        if replacement is None:
            self._routing.add_link(link)
            return
        reconfiguration_id, path = replacement
        self.new_end.wait(link, replacement, self._config.activate_wait, REMOTE_FILTERS)
        if path is None:
            self.new_end.activate(link, (), "no_path")
        elif self._local in reconfiguration_id[:2]:
            self.new_end.activate(link, self.old_end.only(reconfiguration_id), "shared")
        else:
            self.new_end.listen(reconfiguration_id)

    def abandoned(self, reconfiguration_id: LinkId) -> None:
        self.pending.process(reconfiguration_id, "abandoned")

    def _flushed(self, reconfiguration_id: LinkId) -> None:
        """[6]"""
        self.old_end.put(reconfiguration_id)
        self.pending.process(reconfiguration_id, "flush")
