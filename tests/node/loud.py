"""An attacker with a radio of his own, on the simulator's medium with carrier sense: airtime is what counts here."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from itertools import combinations, count, product

import numpy as np

from roamcast import mobility
from roamcast.emulation.worlds.sim.simulation import Simulation
from roamcast.node import wire
from roamcast.node.broker import Broker
from roamcast.node.config import NodeConfig
from roamcast.node.ids import Peer
from roamcast.topologies.schema.radio import UnitDiskRadio

APP = "app"


class Loud:
    """Brokers that all hear each other and him, or a `chain` of which he hears the last. Broker 1 publishes, and the
    last one subscribes. His ids follow theirs, and his radio acknowledges for all of them."""

    def __init__(self, brokers: int, ids: int = 1, chain: bool = False, seed: int = 1, **config) -> None:
        hosts, self.last = brokers + ids, brokers - 1
        self.names = range(brokers, hosts)
        self.records: list[tuple[int, str, dict]] = []
        places = [mobility.Trajectory(np.zeros(1), np.zeros((1, 2))) for _ in range(hosts)]
        self.sim = sim = Simulation(
            mobility.Movement([str(host) for host in range(hosts)], places, 600.0),
            UnitDiskRadio(range=10.0),
            NodeConfig(**config),
            seed,
            600.0,
            [self._recorder(host) for host in range(hosts)],
            self._recorder(-1),
        )
        for a, b in combinations(range(hosts), 2):
            if chain and b > a + 1 and a < self.last:
                sim.medium.neighborhood.cut(a, b)
        for host in range(brokers):
            sim.start(host)
        self.victims = sim.brokers[self.last if chain else 0 : brokers]
        self.sent: Counter[str] = Counter()  # datagrams of the brokers, by their first message
        for host in range(brokers):
            self._watch(sim.brokers[host].env)
        self.got: list[wire.Event] = []
        sim.brokers[1].attach(APP, self.got.append)
        sim.brokers[self.last].attach(APP, self.got.append)
        sim.brokers[self.last].subscribe(APP, "x exists")
        self._counters: Counter[int] = Counter()
        self._beaconed: Counter[int] = Counter()
        self.claim = lambda: (0, 3, True)  # his beacons' leader, depth, and whether it seeks
        self.run(8.0)
        self.every(0.5, self._beacons)
        self.run(3.0)
        assert all(set(self.names) <= one.neighbors.two_way.keys() for one in self.victims)
        self.records.clear()
        self.sent.clear()

    def _recorder(self, host: int) -> Callable[..., None]:
        return lambda kind, **fields: self.records.append((host, kind, fields))

    def _watch(self, env) -> None:
        transmit = env._transmit

        def watched(host: int, to: int | None, datagram: bytes) -> None:
            first = wire.decode(datagram, self.victims[0].station.keyed).messages[0]
            self.sent[(first.message if type(first) is wire.Relay else first).name] += 1
            if to in self.names and type(first) is wire.Relay:  # it costs him no airtime, to keep this simple
                ack = self._datagram(to, wire.RelayAck(first.number))
                self._soon(lambda: self.sim.brokers[host].datagram_received(ack, None, self._source))
            transmit(host, to, datagram)

        env._transmit = watched

    def _soon(self, action: Callable[[], object], delay: float = 0.001) -> None:
        self.sim.clock.call_at(self.sim.clock.time + delay, action)

    @property
    def _source(self) -> bytes:
        return self.sim.sources[self.names[0]]

    def _datagram(self, name: int, *messages: wire.Message) -> bytes:
        """With the key, if there is one."""
        self._counters[name] += 1
        keys = self.victims[0].station.keys
        return wire.encode(Peer(name, 1), self._counters[name], messages, keys and wire.Seal(keys.sender, self._source))

    def say(self, name: int, *messages: wire.Message) -> None:
        """All in range hear it, one after the other. It takes no airtime, so all harm is the brokers' own work."""
        datagram = self._datagram(name, *messages)
        for victim in self.victims:
            victim.datagram_received(datagram, None, self._source)

    def hello(self, name: int) -> wire.Hello:
        heard = tuple(tuple(one.me) for one in self.victims)
        self._beaconed[name] += 1
        return wire.Hello(self._beaconed[name], 500, heard, len(heard), *self.claim(), ())

    def _beacons(self) -> None:
        proving = [one.station._challenges for one in self.victims if one.station.keyed]
        replies = [wire.Reply((one._call if one._call.nonce else one._new_call()).nonce) for one in proving]
        for name in self.names:
            self.say(name, self.hello(name), *replies)

    def run(self, seconds: float) -> None:
        self.sim.clock.run(self.sim.clock.time + seconds)

    def every(self, pause: float, action: Callable[[], object]) -> None:
        self._soon(lambda: (action(), self.every(pause, action)), pause)

    def keep_saying(self, a_second: int, message: Callable[[int, int], wire.Message | list[wire.Message]]) -> None:
        """From now on `message(id, number)`, under his ids in turn."""

        def once() -> None:
            number = next(numbers)
            name = self.names[number % len(self.names)]
            said = message(name, number)
            self.say(name, *(said if isinstance(said, list) else [said]))

        numbers = count(1)
        self.every(1 / a_second, once)

    def join(self, victims: list[Broker]) -> dict[tuple[int, int], int]:
        """Each of his ids becomes a child of each of these. Returns the links' nonces by id and broker."""
        nonces = {}
        self.every(0.05, self._acknowledge)
        for name, victim in product(self.names, victims):
            route = name, victim.me.node
            self._tell(victim, name, wire.Relay(1, wire.Join(1, None, (), route, ())))
            self.run(0.02)
            nonce = nonces[route] = victim.tree.join._crossings[name][name, 1].nonce
            self._tell(victim, name, wire.Relay(2, wire.Activate(None, (), route, nonce, nonce)))
        self.run(1.0)
        self.records.clear()
        self.sent.clear()
        return nonces

    def _acknowledge(self) -> None:
        for victim in self.victims:
            for link, channel in list(victim.links._links.items()):
                if channel.far in self.names and channel.flights:
                    self._tell(victim, channel.far, wire.Ack(victim.me.node, link.nonce, channel.next_sequence, 0))

    def _tell(self, victim: Broker, name: int, message: wire.Message) -> None:
        victim.datagram_received(self._datagram(name, message), None, self._source)

    def stream(self, seconds: int) -> tuple[int, int]:
        """Ten events a second. Returns how many arrive, and how often an end gives up a link."""
        for _ in range(10 * seconds):
            self.sim.brokers[1].publish(APP, {"x": 1})
            self.run(0.1)
        self.run(0.5)
        return len(self.got), sum(kind == "link_lost" for _, kind, _ in self.records)
