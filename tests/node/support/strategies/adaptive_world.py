"""Brokers with the strategy `adaptive`, whose modes the tests set."""

from roamcast.node.host.control.status import mode_of
from roamcast.node.strategies.adaptive.mode import Cause
from tests.node.support.radio_world import RadioWorld


def leave_tree(broker):
    """Make a broker leave the tree at once, as if its links had kept breaking. All nodes connected to it follow."""
    selector = broker.routing.selector
    if selector.cause is None:
        selector._leave(Cause.BREAKS, None)


class AdaptiveChain(RadioWorld):
    """Brokers in a row, whose clients check each delivery."""

    def __init__(self, hosts, **config):
        self.events = []  # time, publisher and kind; the index is the event's number
        self.delivered = {host: [] for host in range(hosts)}  # numbers
        self.subscribed_at = {}  # by host and kind
        self.booted_at = {}
        super().__init__(hosts, **config)
        self.link(*range(hosts))
        self.run(6)

    def boot(self, node):
        latest = {}

        def recovered(event):
            assert event.attributes["kind"] in self.subscribed_at[node], "unsubscribed"
            assert event.attributes["n"] not in self.delivered[node], "twice"
            self.delivered[node].append(event.attributes["n"])

        def in_order(event):
            assert event.sequence > latest.get((event.source, event.epoch), -1), "out of order"
            latest[event.source, event.epoch] = event.sequence
            recovered(event)

        broker = super().boot(node)
        broker.attach("app", in_order, recovered)
        self.booted_at[node] = self.time
        self.subscribed_at[node] = {}
        self.toggle_subscription(node, 0)
        return broker

    def toggle_subscription(self, host, kind):
        if self.subscribed_at[host].pop(kind, None) is None:
            self.subscribed_at[host][kind] = self.time
            self.brokers[host].subscribe("app", f"kind = {kind}")
        else:
            self.brokers[host].unsubscribe("app", f"kind = {kind}")

    def publish(self, host, kind=0, size=0):
        self.events.append((self.time, host, kind))
        self.brokers[host].publish("app", {"n": len(self.events) - 1, "kind": kind}, bytes(size))

    def modes(self):
        """Return the first letter of each host's mode."""
        return "".join(mode_of(broker.routing)[0] for broker in self.brokers.values())

    def missing(self):
        """Return the lost pairs of host and event, among the publishers and subscriptions that have lasted."""
        return [
            (host, number)
            for number, (at, source, kind) in enumerate(self.events)
            for host, subscribed_at in self.subscribed_at.items()
            if at > max(subscribed_at.get(kind, at) + 2, self.booted_at[source]) and number not in self.delivered[host]
        ]
