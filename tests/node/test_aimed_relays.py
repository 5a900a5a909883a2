"""One attacker among many nodes that all hear each other: broadcasts that all would answer, and made-up routes."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from itertools import combinations, count

import pytest

from emulation.medium import Frame
from node import wire
from node.ids import Peer
from tests.node.roaming_world import World

HOSTS = 12
NAME = 100  # the attacker's first id; no host has it


class Cell(World):
    """The attacker's own datagrams take no airtime, and his radio acknowledges nothing."""

    def __init__(self, hosts: int = HOSTS, ids: int = 1, seed: int = 1, **config) -> None:
        super().__init__(hosts, devices=0, seed=seed, delay=0.0, carrier_sense=True, **config)
        self.nodes, self.names = self.sim.brokers, range(NAME, NAME + ids)
        self._counters: Counter[int] = Counter()
        for pair in set(combinations(self.brokers, 2)) - self.links:
            self.restore(pair)
        self.sim.sources = dict(enumerate(self.sim.sources)) | dict.fromkeys(self.names, b"attacker")
        self.subscribe(hosts - 1, 'kind = "honest"')
        self.run(5.0)
        self._befriend()
        self.records.clear()

    def say(self, name: int, to: int | None, *messages: wire.Message) -> None:
        """To one host, or by broadcast."""
        self._counters[name] += 1
        keys = self.nodes[0].station.keys
        seal = keys and wire.Seal(keys.sender, b"attacker", to)
        frame = Frame(name, to, wire.encode(Peer(name, 1), self._counters[name], messages, seal))
        for host in self.brokers if to is None else [to]:
            self.sim._deliver(host, frame)

    def _befriend(self) -> None:
        beacons, heard = count(1), tuple(tuple(node.me) for node in self.nodes)
        keyed = [node.station._challenges for node in self.nodes if node.station.keyed]
        replies = [wire.Reply(one._new_call().nonce) for one in keyed]

        def beacon() -> None:
            hello = wire.Hello(next(beacons), 500, heard, len(heard), 0, 3, False, ())
            for name in self.names:
                self.say(name, None, hello, *replies)

        self.every(0.5, beacon, float("inf"))
        self.run(1.6)
        assert all(NAME in node.neighbors.two_way for node in self.nodes)

    def attack(self, rate: int, act: Callable[[int, int], None]) -> None:
        """From now on `act(id, number)`, under his ids in turn."""
        numbers = count(1)
        self.every(1 / rate, lambda: act(self.names[(n := next(numbers)) % len(self.names)], n), float("inf"))

    def datagrams(self) -> int:
        return sum(node.station.counter for node in self.nodes)

    def stream(self, seconds: int) -> tuple[int, int]:
        """Ten events a second. Returns how many are lost, and how often an end gives up a link."""
        for _ in range(10 * seconds):
            self.publish(1, kind="honest")
            self.run(0.1)
        self.run(0.2)
        return 10 * seconds - len(self.got(len(self.brokers) - 1)), len(self.kinds("link_lost"))


KEYS = pytest.mark.parametrize("secret", ["", "emulated"], ids=["no key", "member"])
FOR_ONE: dict[str, Callable[[int], wire.Message]] = {
    "RELAY": lambda number: wire.Relay(number, wire.Routed((NAME, 99), wire.Resync(0))),
    "ALIVE": wire.Alive,
    "MOVE_OUT": lambda number: wire.MoveOut(number, False),
    "KNOCK": wire.Knock,
}
FOR_SEVERAL: dict[str, Callable[[int], wire.Message]] = {
    "DATA": lambda number: wire.Data(tuple((host, number, 0) for host in range(HOSTS)), wire.Resync(0)),
    "ONCE": lambda number: wire.Once(tuple((host, number) for host in range(HOSTS)), wire.Resync(0)),
    "CHALLENGE": lambda number: wire.Challenge(number.to_bytes(8)),
}
