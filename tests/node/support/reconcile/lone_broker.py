"""One broker's routing and reconciliation, whose tree and neighbors are played by the test. Times are in seconds."""

from itertools import count

from roamcast.node import wire
from roamcast.node.types import LinkId
from tests.node.support.reconcile.timed_world import TimedWorld

LOCAL = 0


class LoneBroker(TimedWorld):
    """The broker LOCAL. `routed` has the route and the message of everything that it has sent off the tree."""

    def __init__(self, reconciler, **config):
        super().__init__(1, [], reconciler, **config)
        self.core = self.cores[LOCAL]
        self.routed = []
        self._tokens = count(1)

    def sent(self, node, link, message):
        pass

    def relay(self, route, message):
        self.routed.append((route, message))

    def link(self, a, b):
        """Return the id of a new link."""
        return LinkId.between(a, b, next(self._tokens))

    def add_link(self, neighbor, *filters):
        """Open and return a link that replaces no other, on which the neighbor subscribes to these filters."""
        link = self.link(LOCAL, neighbor)
        self.core.gained(link)
        if filters:
            self.core.receive(link, wire.Sub(filters, None))
        return link

    def lose(self, link):
        self.core.lost(link, "channel")

    def report(self, lost, new, path, *roles):
        for role in roles:
            self.core.replaced(lost, lost, new, path, role)

    def wait(self, seconds):
        self.run(self.time + seconds)

    def take(self):
        """Return the far end and the type of each message that has been sent over a link since the last call."""
        return [(far_end, name) for far_end, name, _ in self.core.take_sent()]

    def recorded(self, kind, field):
        return [fields[field] for _, fields in self.records(kind)]

    def forget_output(self):
        self.clear()
        self.core.take_sent()
        self.routed.clear()

    def close_all(self):
        """Lose all links, and let all timers expire."""
        for link in list(self.core.routing.links):
            self.lose(link)
        self.settle()
        self.forget_output()
