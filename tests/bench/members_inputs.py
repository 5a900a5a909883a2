"""The second table of bench_members.py: inputs that handle a whole table, or all recent events.

A whole broker has three tree links whose far ends acknowledge everything. Each cell is the longest input or timer from
the named step until SETTLE s later. The exchange runs on three brokers without channels, but encodes all it sends.
"""

from __future__ import annotations

import heapq
import time
from collections import defaultdict
from collections.abc import Callable, Sequence
from functools import partial

from roamcast.node import wire
from roamcast.node.filters import Filter, parse
from roamcast.node.ids import LinkId, Peer
from roamcast.node.links import Links
from roamcast.node.roaming.session import Session
from roamcast.node.routing.table import parts
from roamcast.node.seams import COLORS, Coloring
from tests.node.exchange_world import ExchangeWorld
from tests.node.radio_world import RadioWorld

SETTLE = 0.25
CURRENT = 1  # the tag of the wrapper's newer table, and the current color
STEPS = ("held messages", "send snapshot", "replay", "zone", "program leaves", "session ends", "exchange", "abort")
SETTINGS = {
    "identity": {},
    "simple": {"forwarding": "simple"},
    "covering": {"forwarding": "covering"},
    "merging": {"forwarding": "merging"},
    "advertisements, covering": {"forwarding": "covering", "advertisements": "on"},
    "wrapped, covering": {"forwarding": "covering", "strategy": "wrapped"},
    "colored, covering": {"forwarding": "covering", "strategy": "colored", "tree": "colored", "diameter": 3},
}


class Stopwatch:
    """Runs the actions of a world, and keeps the longest of each step (s)."""

    def __init__(self) -> None:
        self.longest: dict[str, float] = defaultdict(float)

    def timed(self, step: str, action: Callable[[], object]) -> None:
        began = time.process_time()
        action()
        self.longest[step] = max(self.longest[step], time.process_time() - began)

    def run(self, step: str, world: RadioWorld | ExchangeWorld, seconds: float) -> None:
        until = world.time + seconds
        while world.heap and world.heap[0][0] <= until:
            world.time, _, action = heapq.heappop(world.heap)
            self.timed(step, action)
        world.time = until


class Victim:
    """One broker, and what its neighbors and clients do to it."""

    def __init__(self, watch: Stopwatch, **config: str) -> None:
        self.watch, self.world = watch, RadioWorld(1, **config)
        self.broker = self.world.brokers[0]
        self.links = [LinkId.between(0, far, far) for far in (1, 2, 3)]
        self._strategy = config.get("strategy")
        self._sequences = dict.fromkeys(self.links, 0)
        self.coloring = Coloring(0, CURRENT + 1, (tuple(self.links),) * COLORS, False)
        for link in self.links:
            self.broker.gained(link)
        if self._strategy == "colored":
            self.broker.tree.coloring = lambda: self.coloring
            self.broker.routing.tree_changed()

    def do(self, step: str, action: Callable[[], object], seconds: float = SETTLE) -> None:
        self.watch.timed(step, action)
        for _ in range(round(seconds / 0.01)):
            self.watch.run(step, self.world, 0.01)
            for link in self.links:
                sent = self.broker.links._links[link].next_sequence
                self._arrive(link, wire.Ack(0, link.nonce, sent, 0))

    def _arrive(self, link: LinkId, message: wire.Message) -> None:
        self.broker.links.hop_messages[type(message)](Peer(link.high, 1), message)

    def _tagged(self, message: wire.Message) -> wire.Message:
        if isinstance(message, wire.Event):
            return wire.InColor(CURRENT, message) if self._strategy == "colored" else message
        return wire.ForTable(CURRENT, message) if self._strategy in ("wrapped", "colored") else message

    def receive(self, step: str, link: LinkId, messages: Sequence[wire.Message], seconds: float = SETTLE) -> None:
        """The first of up to 64 datagrams is lost, and arrives last."""
        arrivals = []
        for parcel in (one for message in messages for one in Links._parcels(self._tagged(message))):
            arrivals.append(parcel.addressed(((0, link.nonce, self._sequences[link]),)))
            self._sequences[link] += 1
        for data in arrivals[1:]:
            self._arrive(link, data)
        self.do(step, partial(self._arrive, link, arrivals[0]), seconds)

    def fill(self, step: str, link: LinkId, filters: Sequence[Filter]) -> None:
        subs = [wire.Sub(part, None) for part in parts(filters)]
        together = 64 // len(Links._parcels(subs[-1]))
        for at in range(0, len(subs), together):
            self.receive(step, link, subs[at : at + together], 0.0)
            while self.broker.links.received_position(link) < self._sequences[link]:
                self.do(step, lambda: None, 0.01)
        self.do(step, lambda: None)

    def client(self, subscribe: Callable[[Filter], object], filters: Sequence[Filter]) -> None:
        for at, wanted in enumerate(filters):
            self.do("", partial(subscribe, wanted), 0.0 if at % 32 else 0.01)
        self.do("", lambda: None)

    def fill_older_tables(self, client: str, filters: Sequence[Filter]) -> None:
        """After a few leases, a subscription is in every table of the wrapper or the colored tree."""
        if self._strategy in ("wrapped", "colored"):
            self.do("", partial(self.broker.routing.tables[0].inner.refresh, [(client, one) for one in filters]), 1.0)


def clients_leave(victim: Victim, filters: Sequence[Filter]) -> None:
    broker = victim.broker
    broker.attach("program", lambda event: None)
    victim.client(partial(broker.subscribe, "program"), filters[:1024])
    victim.fill_older_tables("program", filters[:1024])
    victim.do("program leaves", partial(broker.detach, "program"))
    sessions, link = broker.sessions, LinkId.between(0, 9, 9)
    session = Session(broker.station, broker.links, 9, 1, b"")
    sessions.of[9] = sessions.hops[session.hop] = sessions.links[link] = session
    victim.client(lambda one: sessions.device_messages[wire.Want](link, wire.Want((one,))), filters[:1024])
    victim.fill_older_tables(session.hop, filters[:1024])
    victim.do("session ends", partial(sessions.end, session, "left"))


def replay(victim: Victim, filters: Sequence[Filter]) -> None:
    """The memory is full of events that fail each long pattern only at its last constraint."""
    member, second, _ = victim.links
    events = [wire.Event(1, 1, number + 1, 0.0, 0, {"x": "abcdefghijklmno"}, b"") for number in range(4096)]
    for at in range(0, len(events), 64):
        victim.receive("held messages", member, events[at : at + 64], 0.02)
    for some in (filters[:8], filters[8:72]):
        victim.receive("replay", second, [wire.Sub(part, 1000) for part in parts(some)])
    victim.receive("replay", second, [wire.Sub((parse("*"),), 1000)])


def zones(watch: Stopwatch, filters: Sequence[Filter], **config: str) -> None:
    victim = Victim(watch, optimize="associativity", **config)
    member, second, _ = victim.links
    victim.fill("", second, filters)
    boxes = tuple(parse(f"x > {n} and y > {n} and y < {n + 20} and z > {-n} and z < {n % 7}") for n in range(64))
    victim.broker.attach("program", lambda event: None)
    victim.client(partial(victim.broker.subscribe, "program"), boxes)
    for zone in (boxes[:32], boxes):
        victim.receive("zone", member, [wire.Zone(zone), wire.Dreq(1, (7, 1), zone, (), 1.0, False)], 2 * SETTLE)


def exchanges(watch: Stopwatch, filters: Sequence[Filter], **config: str) -> None:
    """Broker 0 is an end of both links. It holds the filters in the first exchange, and has told them in the second,
    which falls back."""
    world = ExchangeWorld(3, [(0, 1), (1, 2)], paces=(0.001,), **config)
    transmit = world.transmit
    world.transmit = lambda sender, link, message: (wire.encode_message(message), transmit(sender, link, message))
    for part in parts(filters):
        world.cores[2].routing.refresh(("program", one) for one in part)
        world.run(0.02)
    world.settle()
    outcomes = [world.exchange((0, 1, 2), 0)]
    watch.run("exchange", world, 10.0)
    world.swallows = lambda sender, receiver, message: type(message) is wire.Separator
    outcomes.append(world.exchange((0, 2, 1), 0))
    watch.run("abort", world, 10.0)
    assert outcomes == [["done"], ["timeout"]], outcomes


def attack(setting: str, filters: Sequence[Filter], quick: bool) -> dict[str, float]:
    """The longest input of each step that the setting has, s. `quick`: the index can tell the filters apart."""
    watch, config = Stopwatch(), SETTINGS[setting]
    victim = Victim(watch, **config)
    if "advertisements" in config:
        for link in victim.links:
            victim.receive("", link, [wire.Adv((parse("*"),))])
    clients_leave(victim, filters)
    victim.fill("held messages", victim.links[0], filters)
    if "strategy" not in config:
        victim.do("send snapshot", partial(victim.broker.routing.send_snapshot, victim.links[1]))
    if config.get("strategy") != "colored":  # it has no replay
        replay(victim, filters)
    if setting == "identity":
        zones(watch, filters)
    # The exchange must wait until all filters are compared, which takes minutes for patterns.
    if config.keys() <= {"forwarding"} and (quick or setting in ("identity", "simple")):
        exchanges(watch, filters, **config)
    return watch.longest
