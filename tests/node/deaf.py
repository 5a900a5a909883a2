"""Attackers whose radio acknowledges nothing, on the simulator's medium, which repeats each unicast to them."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from functools import partial
from itertools import count

from roamcast.node import wire
from roamcast.node.broker import Broker
from roamcast.node.filters import parse
from roamcast.node.ids import LinkId, Peer
from tests.node.roaming_world import APP, World

VICTIM, FIRST = 1, 100  # the attacker's ids begin here; no host has them
SOURCE = b"attacker"

# What a two-way neighbor can ask without a link, by its id and a running number.
QUESTIONS: dict[str, Callable[[int, int], wire.Message]] = {
    "alive": lambda name, number: wire.Alive(number),
    "move_out": lambda name, number: wire.MoveOut(number, False),
    "knock": lambda name, number: wire.Knock(number),
    "data": lambda name, number: wire.Data(((VICTIM, number, 0),), wire.Resync(0)),
    "relay": lambda name, number: wire.Relay(1, wire.Routed((name, VICTIM), wire.Resync(0))),
    "join": lambda name, number: wire.Relay(number, wire.Join(number, None, (), (0, name, VICTIM), ())),
    "routed": lambda name, number: wire.Relay(number, wire.Routed((name, VICTIM, FIRST - 1), wire.Resync(0))),
}
# Likewise, but passed on to the asker's twin, so it needs an even number of ids.
TO_HIMSELF = {"twin": lambda name, number: wire.Relay(number, wire.Routed((name, VICTIM, name ^ 1), wire.Resync(0)))}


class Chain(World):
    """Three brokers in a row. The first publishes, the last subscribes, and the attacker is near the middle one."""

    def __init__(self, seed: int = 1, **config) -> None:
        super().__init__(3, devices=0, seed=seed, delay=0.0, **config)
        self.subscribe(2, 'kind = "honest"')
        self.run(6.0)
        self.records.clear()
        self.victim: Broker = self.sim.brokers[VICTIM]
        self._counters: Counter[int] = Counter()

    def datagram(self, name: int, *messages: wire.Message) -> bytes:
        """With the key, if there is one."""
        self._counters[name] += 1
        keys = self.victim.station.keys
        return wire.encode(Peer(name, 1), self._counters[name], messages, keys and wire.Seal(keys.sender, SOURCE))

    def say(self, name: int, *messages: wire.Message) -> None:
        self.victim.datagram_received(self.datagram(name, *messages), None, SOURCE)

    def befriend(self, names: range) -> None:
        """These ids are two-way neighbors from now on."""
        beacons, challenges = count(1), self.victim.station._challenges

        def beacon() -> None:
            hello = wire.Hello(next(beacons), 500, (tuple(self.victim.me),), 1, 0, 3, False, ())
            call = challenges and (challenges._call.nonce or challenges._new_call().nonce)
            for name in names:
                self.say(name, hello, *([wire.Reply(call)] if call else []))

        if challenges:
            challenges._new_call()
        self.every(0.5, beacon, float("inf"))
        self.run(2.1)
        assert set(names) <= self.victim.neighbors.two_way.keys()

    def ask(self, question: str, ids: int, pause: float, at_once: int = 1) -> None:
        """From now on, under so many ids in turn."""
        self.befriend(range(FIRST - 1, FIRST + ids))
        numbers = count(1)

        def burst() -> None:
            for _ in range(at_once):
                name = FIRST + (number := next(numbers)) % ids
                self.say(name, (QUESTIONS | TO_HIMSELF)[question](name, number))

        self.every(pause, burst, float("inf"))

    def overhear(self) -> None:
        """From now on he acknowledges every message to him, as soon as it is handed to the radio."""
        env = self.victim.station.env
        unicast, broadcast = env.unicast, env.broadcast

        def later(name: int, answer: wire.Message) -> None:
            if name >= FIRST - 1:
                self.clock.call_at(self.clock.time + 0.001, partial(self.say, name, answer))

        def heard(datagram: bytes) -> bytes:
            for one in wire.decode(datagram, self.victim.station.keyed).messages:
                if type(one) is wire.Relay and type(one.message) is wire.Routed:
                    later(one.message.route[-1], wire.RelayAck(one.number))
                elif type(one) is wire.Data:
                    for name, nonce, sequence in one.addressees:
                        later(name, wire.Ack(VICTIM, nonce, sequence + 1, 0))
            return datagram

        env.unicast = lambda to, datagram: unicast(to, heard(datagram))
        env.broadcast = lambda datagram: broadcast(heard(datagram))

    def have_relayed(self, ids: int, pause: float = 0.005, at_once: int = 1) -> None:
        """From now on, messages from each of his ids to another."""
        self.overhear()
        self.ask("twin", ids, pause, at_once)

    def attract(self, ids: int, pause: float = 0.005) -> None:
        """Each id becomes the victim's child, and subscribes to its share of a stream that the victim publishes."""
        self.overhear()
        self.befriend(names := range(FIRST, FIRST + ids))
        for name in names:
            self.say(name, wire.Relay(1, wire.Join(1, None, (), (name, VICTIM), ())))
            self.run(0.2)
            nonce = self.victim.tree.join._crossings[name][name, 1].nonce
            self.say(name, wire.Relay(2, wire.Activate(None, (), (name, VICTIM), nonce, nonce)))
            self.say(name, wire.Data(((VICTIM, nonce, 0),), wire.Sub((parse(f"share = {name}"),), None)))
            assert LinkId.between(name, VICTIM, nonce) in self.victim.routing.links
        numbers = count()
        self.every(pause, lambda: self.victim.publish(APP, {"share": names[next(numbers) % ids]}), float("inf"))

    def flicker(self, pause: float, at_once: int) -> None:
        """`have_relayed` under two ids, for each of which the radio reports one acknowledged frame every 5 s."""

        def acknowledge() -> None:
            for name in (FIRST, FIRST + 1):
                self.victim.unicast_ended(name, True)

        self.have_relayed(2, pause, at_once)
        acknowledge()
        self.every(5.0, acknowledge, float("inf"))

    def play(self, pause: float, at_once: int) -> None:
        """From now on, recorded challenges of absent nodes."""
        names = count(FIRST)
        self.every(pause, lambda: [self.say(next(names), wire.Challenge(bytes(8))) for _ in range(at_once)], 1e9)

    def stream(self, seconds: int) -> tuple[int, int]:
        """Ten events a second. Returns how many arrive, and how often an end gives up a link."""
        for _ in range(10 * seconds):
            self.publish(0, kind="honest")
            self.run(0.1)
        self.run(1.0)
        return len(self.got(2)), len(self.kinds("link_lost"))
