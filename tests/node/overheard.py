"""A small world for attacks that take a few forged datagrams at the right moment."""

from __future__ import annotations

from collections import Counter

import pytest

from roamcast.node import wire
from roamcast.node.broker import Broker
from roamcast.node.ids import Peer
from roamcast.node.keyring import Keyring
from roamcast.node.roaming.device import Device
from roamcast.node.roaming.sealing import Sealer, Secrets
from tests.node.radio_world import RadioWorld

DEVICE = 9
keyed = pytest.mark.parametrize("secret", ["", "emulated"])


def host(node, *rest):
    return Device(node, *rest, bytes([node]) * 16) if node == DEVICE else Broker(node, *rest)


class Overheard(RadioWorld):
    """A chain of subscribers, and an attacker who overhears them and speaks in any name: with a key, a member."""

    def __init__(self, *chain, **config):
        super().__init__(0, make=host, **config)
        self.keys = Keyring.of_text(self.config.secret)
        self.latest, self.counters, self.got = {}, Counter(), Counter()
        for node in chain:
            self.hears[node] = set()
            self.boot(node).attach("c", lambda event, node=node: self.got.update([node]))
            self.brokers[node].subscribe("c", "x exists")
        self.link(*chain)
        self.run(20)

    def source(self, node):
        return b"host %d" % node

    def transmit(self, sender, receiver, datagram):
        life, counter, messages = wire.decode(datagram, bool(self.keys))
        self.counters[life] = counter
        for message in messages:
            inner = message.message if type(message) is wire.Relay else message
            self.latest[sender, type(inner)] = inner
        return super().transmit(sender, receiver, datagram)

    def wait(self, sender, kind):
        """The next such message, before it arrives."""
        self.latest.pop((sender, kind), None)
        until = self.time + 20
        while (sender, kind) not in self.latest and self.time < until:
            self.run(0.0005)
        return self.latest[sender, kind]

    def say(self, life, to, message):
        self.counters[life] += 8 if life.epoch == 1 else 1  # ahead of what a true life has on its way
        source = b"life %d" % life.epoch if self.keys and life.epoch > 1 else self.source(life.node)
        seal = self.keys and wire.Seal(self.keys.sender, source, to)
        self.brokers[to].datagram_received(wire.encode(life, self.counters[life], [message], seal), None, source)

    def relay(self, life, to, message):
        self.say(life, to, wire.Relay(self.counters[life], message))

    def prove(self, life, to):
        if self.keys:
            self.say(life, to, wire.Missed(()))
            self.say(life, to, wire.Reply(self.latest[to, wire.Challenge].nonce))

    def meet(self, life, to, leader):
        self.prove(life, to)
        for number in (1, 2, 3):
            self.say(life, to, wire.Hello(number, 500, ((to, 1),), 1, leader, 0, leader == life.node, ()))

    def granted(self, life, by) -> int:
        self.meet(life, by, life.node)
        self.relay(life, by, wire.Join(5, None, (), (life.node, by), ()))
        return self.latest[by, wire.Grant].nonce

    def attach(self, life, to, nonce):
        self.prove(life, to)
        self.say(life, to, wire.Knock(nonce))
        plain, invite = wire.Attach(nonce, 1, (), (), *[b""] * 5), self.latest[to, wire.Invite]
        self.say(life, to, Sealer(life, b"").seal(Secrets(bytes(16), ()), Peer(to, 1), invite, plain))

    def is_whole(self) -> bool:
        self.got.clear()
        for node in sorted(self.brokers):  # the device last, because sending would show it that its channel is gone
            self.brokers[node].publish("c", {"x": 1})
            self.run(1)
            if len(self.got) < len(self.brokers):
                return False
        return self.got == dict.fromkeys(self.brokers, len(self.brokers))
