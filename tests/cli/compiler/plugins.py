"""Plug-ins that extend compiled classes, or that compiled code calls."""

from roamcast.node.repair.etx import EtxRepair
from roamcast.node.strategies.strategy import SubscriptionStrategy


class Near(SubscriptionStrategy):
    def on_start(self):
        self.max_hops = 1
        self.call_later(1, self.now)  # an action may return a value
        self.call_every(5, self.now)

    def next_hops(self, event, in_link):
        links, clients = super().next_hops(event, in_link)
        return (links if event.hop_count < self.max_hops else []), clients


class Careless(EtxRepair):
    """Its hooks return values, and it keeps an attribute in the search."""

    def on_parent_check(self):
        return self.depth

    def on_parent_lost(self, search):
        search.neighbors_at_start = self.neighbors
        super().on_parent_lost(search)
        return search

    def should_rebroadcast(self, orphan, hops):
        return self.children

    def on_route_request(self, request):
        request.reply()
        return request


PARTS = {
    "parent_selection": {"careless": {"part": Careless, "doc": "as etx"}},
    "strategy": {"near": {"part": Near, "doc": "one hop", "supplies": ["announcements"], "needs": ["links"]}},
}
