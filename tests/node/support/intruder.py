"""An attacker without a key, in range of one broker, that fakes neighbors and their tree links."""

from collections import Counter
from itertools import count

from roamcast.extensions.papers import wire
from roamcast.node.types import LinkId, Peer
from tests.node.support.radio_world import RadioWorld


class Intruder:
    """Reads only broker state that is also visible on the air: link tokens and channel positions."""

    def __init__(self, world: RadioWorld, node: int) -> None:
        self.world = world
        self.node = node
        self.broker = world.brokers[node]
        self.datagrams = 0
        self._numbers = count(1)
        self._sequences: Counter[LinkId] = Counter()
        self._beacons: Counter[int] = Counter()

    def say(self, name: int, *messages: wire.Message) -> None:
        """Send a datagram as neighbor `name`, with the next packet counter that the broker expects."""
        known = self.broker.neighbors._table.get(name)
        self.datagrams += 1
        self.broker.datagram_received(wire.encode(Peer(name, 1), known.counter + 1 if known else 1, messages))

    def beacon(self, name: int, listing: bool = True) -> None:
        self._beacons[name] += 1
        heard = (tuple(self.broker.local),) * listing
        self.say(name, wire.Hello(self._beacons[name], 2000, heard, len(heard), name, 0, True, ()))

    def meet(self, name: int) -> None:
        for _ in range(3):
            self.beacon(name)

    def part(self, name: int) -> None:
        """Stop listing the broker in beacons until it considers the link one-way."""
        while name in self.broker.neighbors.two_way:
            self.world.run(0.31)
            self.beacon(name, listing=False)

    def relay(self, name: int, message: wire.Message) -> None:
        self.say(name, wire.Relay(next(self._numbers), message))

    def ask(self, name: int) -> LinkId:
        """Request a link, and return the one that the broker grants."""
        request = next(self._numbers)
        self.relay(name, wire.Join(request, None, (), (name, self.node), (), 0))
        if self.broker.tree.parent is not None:
            self.world.run(0.02)
        return LinkId.between(name, self.node, self.broker.tree.join._incoming[name][name, request].link_token)

    def join(self, name: int) -> LinkId:
        """Make a neighbor the broker's child."""
        if self.broker.config.tree == "colored":
            self.relay(name, wire.AskPlace(link_token := next(self._numbers)))
            return LinkId.between(name, self.node, link_token)
        link = self.ask(name)
        self.activate(link)
        return link

    def activate(self, link: LinkId) -> None:
        name = link.other_end(self.node)
        self.relay(name, wire.Activate(None, (), (name, self.node), link.link_token, link.link_token, 0))

    def attach(self, name: int, link_token: int) -> LinkId:
        """Attach as a device."""
        self.say(name, wire.Attach(link_token, 1, bytes(16), (), ()))
        return LinkId.between(name, self.node, link_token)

    def tell(self, link: LinkId, *messages: wire.Message) -> None:
        """Send messages over the link's channel."""
        first = self._sequences[link]
        self._sequences[link] = self._sequences[link] + len(messages)
        data = (wire.Data(((self.node, link.link_token, at),), one) for at, one in enumerate(messages, first))
        self.say(link.other_end(self.node), *data)

    def acknowledge(self, link: LinkId) -> None:
        if (channel := self.broker.links._links.get(link)) is not None and channel.in_flight:
            self.say(link.other_end(self.node), wire.Ack(self.node, link.link_token, channel.next_sequence, 0, 0))
