"""A plug-in that extends compiled classes."""

from roamcast.node.strategies.strategy import SubscriptionStrategy


class Near(SubscriptionStrategy):
    def on_start(self):
        self.max_hops = 1
        self.call_later(1, self.now)  # an action may return a value
        self.call_every(5, self.now)

    def next_hops(self, event, in_link):
        links, clients = super().next_hops(event, in_link)
        return (links if event.hop_count < self.max_hops else []), clients


PARTS = {"strategy": {"near": {"part": Near, "doc": "one hop", "supplies": ["announcements"], "needs": ["links"]}}}
