"""A chain of brokers with addresses, a stream of events along it, and an attacker in range."""

from __future__ import annotations

from roamcast.node import wire
from tests.node.radio_world import RadioWorld

ATTACKER = b"attacker"


class Field(RadioWorld):
    """The first node publishes and the last one subscribes."""

    def __init__(self, nodes=3, seed=5, **config):
        super().__init__(nodes, seed=seed, **config)
        self.addresses = {node: b"host %d" % node for node in range(nodes)}
        self.link(*range(nodes))
        self.run(12.0)
        self.got, self.published = {}, []  # event id -> when it was delivered; ids
        self.brokers[nodes - 1].attach("c", lambda event: self.got.setdefault(event.attributes["x"], self.time))
        self.brokers[nodes - 1].subscribe("c", "x exists")
        self.brokers[0].attach("c", print)
        self.run(2.0)
        self.records.clear()

    def every(self, pause, seconds, action):
        """Call `action(i)` again and again, from now on."""
        for i in range(round(seconds / pause)):
            self.at(self.time + i * pause, lambda i=i: action(i))

    def stream(self, seconds):
        """Publish ten events a second for so long, and wait for the last. Returns the share that was delivered."""

        def publish(_):
            self.published.append(str(self.brokers[0].publish("c", {"x": len(self.published)})))

        self.began = self.time
        self.every(0.1, seconds, publish)
        self.run(seconds + 2.0)
        return len(self.got) / len(self.published)

    def longest_gap(self):
        """The longest time of the stream without a delivery, s."""
        times = [self.began, *sorted(self.got.values()), self.time - 2.0]
        return max(late - early for early, late in zip(times, times[1:]))

    def forge(self, receiver, sender, counter, *messages, source=ATTACKER):
        return self.brokers[receiver].datagram_received(wire.encode(sender, counter, messages), None, source)

    def sent(self, kind):
        """How many messages of this type all nodes have sent since the records were cleared."""
        for broker in self.brokers.values():
            broker.flush_records()
        return sum(row["messages"] for r in self.of_kind("traffic") for row in r["sent"] if row["type"] == kind)


def hello(sequence, *heard, interval=500):
    return wire.Hello(sequence, interval, tuple(heard), len(heard), 0, 0, False, ())
