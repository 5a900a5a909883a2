"""A lone node that floods and keeps the hosts' filters."""

from roamcast.node.core.routing.announcements.versioned import Announcement
from roamcast.node.filters import parse
from roamcast.node.strategies.mesh.shortest_path.distances import DistanceTable
from roamcast.node.strategies.mesh.shortest_path.filter_flood import FilterFlood
from roamcast.node.strategies.mesh.shortest_path.host_filters import HostFilterTable
from tests.node.support.strategies.transmitting_node import Node

ISSUED_AT = 5000.0  # s, by the clock of the other hosts


def announcement(host, filters, generation=0, start=ISSUED_AT):
    """Return an announcement of the filters `x = 0`, `x = 1` and so on, each of which is one version."""
    result = Announcement(host, generation, ISSUED_AT, ISSUED_AT)
    result.replace({parse(f"x = {number}"): start for number in range(filters)})
    return result


class AnnouncingNode(Node):
    """Also stands in for the transport. `changed` has the hosts whose filters have changed."""

    def __init__(self, **config):
        super().__init__(**config)
        self.broadcast_once = self.broadcast
        self.changed = []
        self.distances = DistanceTable(0, self.env.now)
        self.flood = FilterFlood(self, self, self, self.distances)
        self.table = HostFilterTable(self, self.flood, self, self.distances, self.changed.append, None)

    def take(self, wait=1.0):
        """Wait, and return the host and the two versions of each new message."""
        self.run(wait)
        sent, self.broadcasts = self.broadcasts, []
        return [(message.host, message.after, message.version) for _, *messages in sent for message in messages]
