"""A carrier over the real link layer, whose peers are played by the test."""

from types import SimpleNamespace

from roamcast.node import wire
from roamcast.node.core.base.event_cache import EventCache
from roamcast.node.core.base.group_commit import Database
from roamcast.node.core.link.channel_load import ChannelLoad
from roamcast.node.core.link.recovery_budget import RecoveryBudget
from roamcast.node.layers.carry.carrier import Carrier, Context
from roamcast.node.types import Peer
from tests.node.support.lossy_air import LoneHost

PEER = Peer(2, 1)


class CarrierHost(LoneHost):
    """Starts at 100 s, with two-way neighbors from node 2 on. Its clients want every event."""

    def __init__(self, *published, peers=1, carry="epidemic", **config):
        super().__init__(carry=carry, **config)
        self.wait(100)
        self.neighbors.two_way |= {node: Peer(node, 1) for node in range(2, 2 + peers)}
        self.clients = ["app"]
        self.tree_links = []
        self.routed = []
        self.delivered = []
        self.broadcast_time = self.unicast_time = 0.0  # no fresh traffic
        self.budget = RecoveryBudget(self, ChannelLoad(self, self.neighbors, self.monitor))
        self.carrier = Carrier(
            Context(
                endpoint=self,
                neighbors=self.neighbors,
                channels=self.links,
                budget=self.budget,
                tree=SimpleNamespace(status=self.tree_status),
                store=EventCache(self),
                database=Database(self, 1),
                tree_links=lambda: self.tree_links,
                subscribers=lambda attributes: self.clients,
                was_routed=lambda event, published_at: event.sequence in self.routed,
                deliver=lambda client, event, published_at: self.delivered.append((event.sequence, published_at)),
                report_eviction=lambda event: None,
            )
        )
        self.contacts = self.carrier.contacts
        self.handlers[wire.Contact] = self.contacts.contact_received
        for event in published:
            self.carrier.observe(event, None, published_here=True)
