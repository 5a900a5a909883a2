"""Brokers without a tree, each with a client that notes its deliveries."""

from itertools import combinations

from roamcast.node.core.routing.announcements.versioned import Announcement
from roamcast.node.filters import parse
from tests.node.support.radio_world import RadioWorld


class MeshWorld(RadioWorld):
    """`subscribers` maps hosts to their filters. `signals` holds the dBm of links, by their sorted ends."""

    def __init__(self, hosts, *chains, subscribers=None, signals=None, strategy="shortest_path", settle=10.0, **config):
        self.delivered = {host: [] for host in range(hosts)}  # the events' numbers
        self.filters = dict(subscribers or {})
        self.signals = signals or {}
        self.datagrams = {}  # those that had a host in range -> their sender
        self.published = 0
        super().__init__(hosts, strategy=strategy, **config)
        for chain in chains:
            self.link(*chain)
        self.run(settle)
        self.forget()

    def boot(self, node):
        def deliver(event):
            self.delivered[node].append(event.attributes["n"])

        broker = super().boot(node)
        broker.attach("app", deliver, deliver)
        if node in self.filters:
            broker.subscribe("app", self.filters[node])
        return broker

    def transmit(self, sender, receiver, datagram):
        self.datagrams[datagram] = sender
        return super().transmit(sender, receiver, datagram)

    def arrive(self, sender, receiver, datagram):
        if receiver in self.brokers and receiver in self.hears[sender]:
            signal = self.signals.get((min(sender, receiver), max(sender, receiver)))
            self.brokers[receiver].datagram_received(datagram, signal, self.source(sender))

    def forget(self):
        self.datagrams.clear()
        self.records.clear()

    def publish(self, host, kind="a", size=0, wait=0.5):
        self.brokers[host].publish("app", {"n": self.published, "kind": kind}, bytes(size))
        self.published += 1
        self.run(wait)

    def hops(self):
        """Return the sender and the recipient of each transmission of an event. A broadcast has no recipient."""
        return [(record["node"], record["recipient"]) for record in self.of_kind("event_sent")]

    def broadcasters(self):
        return [sender for sender, recipient in self.hops() if recipient is None]

    def sent(self, kind):
        """Return the sender and the message of each hop message of this type."""
        return [
            (sender, message)
            for datagram, sender in self.datagrams.items()
            for message in self.decode(datagram, self.config.secret != "").messages
            if type(message) is kind
        ]


def clique(hosts):
    """Return the links among all these hosts."""
    return list(combinations(hosts, 2))


def announcement_of(host, *filters, **fields):
    """Return a HOST_FILTERS with these filters in a host's name. `fields` replace those of the message."""
    announcement = Announcement(host, 0, 0.0, 0.0)
    announcement.replace(dict.fromkeys(map(parse, filters), 0.0))
    return announcement.message(0, 0.0)._replace(**fields)
