"""Event forwarding: every event goes to every broker of the tree, and subscriptions are not forwarded.

cugola-murphy-picco-mobile-environment, section 2 (message forwarding);
cugola-frey-murphy-picco-dynamic-topology, section V-C.4 and figure 26. The table holds the local clients'
filters only, so a tree that changes leaves nothing to reconcile.
"""

from roamcast.node.core.routing.tree_strategy import TreeStrategy
from roamcast.node.mypyc import mypyc_attr
from roamcast.node.types import LinkId
from roamcast.node.wire.events import AnyEvent


@mypyc_attr(allow_interpreted_subclasses=True)
class EventForwarding(TreeStrategy):
    def next_hops(self, event: AnyEvent, in_link: LinkId | None) -> tuple[list[LinkId], list[str]]:
        return list(self.links), self.table.match(event.attributes)[1]
