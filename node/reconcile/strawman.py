"""Strawman: unsubscribe a lost link's filters immediately, and announce all filters on a new link immediately.

Source: cugola-frey-murphy-picco-dynamic-topology, section III-B and figure 2.
"""

from roamcast.node.reconcile import Context, LinkRouting, Path, Reconciler
from roamcast.node.types import LinkId


class Strawman(Reconciler):
    def __init__(self, ctx: Context[LinkRouting]) -> None:
        super().__init__()
        self._routing = ctx.routing

    def lost(self, link: LinkId) -> None:
        """removeLinkTo(n): run processUnsubFrom(n, p) for every entry of the link."""
        self._routing.remove_link(link)  # [1]

    def gained(self, link: LinkId) -> None:
        """addLinkTo(n): send SUB(p) for every filter in the table."""
        self._routing.add_link(link)  # [2]

    def replaced(self, reconfiguration_id: LinkId, lost: LinkId, new: LinkId, path: Path | None, role: str) -> None:
        """Do nothing: lost and new links are handled independently."""

    def abandoned(self, reconfiguration_id: LinkId) -> None:
        """Do nothing: no unsubscription is pending."""
