"""Random links are exchanged one after the other, by the planned exchange or by the strawman.

jaeger-self-managing-thesis, section 4.4.3. Each exchange has its own stretch of time. Publishers start early enough for
events to be under way everywhere, and stop when the last control message has arrived. Once the network is quiet, the
run checks every delivery and every table.
"""

from collections import Counter
from functools import lru_cache, partial
from itertools import count
from typing import Any, NamedTuple

from roamcast.analysis.delivery import ordering
from roamcast.emulation.radio.keyed_random import stream
from roamcast.extensions.papers import wire
from roamcast.extensions.papers.experiments.overlay import graph
from roamcast.extensions.papers.experiments.overlay.events import CLIENT, Text, pattern
from roamcast.extensions.papers.experiments.thesis import underlay
from roamcast.extensions.papers.experiments.thesis.world import World
from roamcast.node.config import NodeConfig
from roamcast.node.types import NodeId, Route
from roamcast.node.wire.events import AnyEvent

LONGEST = 0.1  # s, the delay of the longest overlay link
PROCESSING = 0.00001  # s per message; the thesis's upper limit, added to each link's delay
INTERVAL = 0.05  # s between a publisher's events, on average
SUBSCRIBERS = 9  # per publisher
SHARES = {"all": 1.0, "sample": 0.02, "none": 0.0}  # of the thesis's events, how many are published
STRETCH = 1000.0  # s per exchange; far more than any needs
OUT_OF_BAND = (wire.Begin, wire.Relayed, wire.End)  # one hop in the thesis; the node passes them along the cycle

_between_brokers = lru_cache(maxsize=2)(underlay.between_brokers)  # the runs of a seed follow each other


class Parameters(NamedTuple):
    algorithm: str  # "strawman", or the `order` of the planned exchange
    events: str  # a key of SHARES
    seed: int
    brokers: int = 100
    publishers: int = 50
    exchanges: int = 100
    domains: int = underlay.DOMAINS


class Experiment:
    """One seed gives every algorithm the same underlay, tree, clients, exchanges and events.

    `exchange` returns these counts. Those of events are not scaled, and a delivery is one event at one broker.

    length      brokers on the cycle
    control     control messages as the thesis counts: one per filter, and one hop for what it sends out of band
    hops        the same, with every hop that the node takes
    outside     of `control`, those on links outside the cycle
    due, lost, duplicates, misordered    deliveries
    queued, waited                       events that waited for their order, and the sum of their waits in s
    wrong       table entries that differ afterwards from those computed from scratch
    """

    def __init__(self, given: Parameters) -> None:
        self._given = given
        planned = given.algorithm != "strawman"
        self.order = "causal" if given.algorithm == "causal" else "fifo"  # by which deliveries are judged
        config = NodeConfig(
            strategy="subscription",
            order=given.algorithm if planned else "none",
            exchange_wait=STRETCH / 10,
            digest=False,
            backfill_window=0,
        )
        delays = _between_brokers(given.seed, given.brokers, LONGEST, given.domains) + PROCESSING
        edges = graph.labelled(given.brokers, given.brokers, stream(given.seed, "tree"))
        self.world = world = World(config, delays, edges, given.seed)
        clients = stream(given.seed, "clients")
        self._jobs = [
            (clients.randrange(given.brokers), {clients.randrange(given.brokers) for _ in range(SUBSCRIBERS)})
            for _ in range(given.publishers)
        ]
        for job, (_, subscribers) in enumerate(self._jobs):
            for node in sorted(subscribers):
                world.brokers[node].routing.subscribe(CLIENT, pattern(job))
        world.clock.run(STRETCH)
        world.on_sent = self._sent
        world.on_delivered = self._delivered
        world.on_record = self._recorded
        self._sequence = count(1)
        self._cycle: Route = ()
        self._ends: set[NodeId] = set()  # of the old and the new link
        self._busy_until = 0.0  # s, when the last control message arrives
        self._counts: dict[str, float] = {}
        self._steps: list[ordering.Step] = []

    def exchange(self, number: int) -> dict[str, float]:
        """Replace a random link by a random other one that reconnects the tree. RuntimeError if that fails."""
        world = self.world
        clock = self.world.clock
        cycle, old = self._choose(number)
        self._cycle = cycle
        self._ends = {cycle[0], cycle[old], cycle[old + 1], cycle[-1]}
        self._counts = dict.fromkeys(("control", "hops", "outside", "due", "queued", "waited"), 0)
        self._steps = []
        self._busy_until = clock.time + max(map(self._farthest, self._ends))
        if self._given.algorithm == "strawman":
            clock.call_at(self._busy_until, partial(self._strawman, cycle, old))
        else:
            clock.call_at(self._busy_until, partial(world.brokers[cycle[0]].exchange.exchange, cycle, old))
        end = clock.time + STRETCH
        self._publish(number)
        clock.run(end)
        neighbors = world.tree.neighbors
        if cycle[-1] not in neighbors[cycle[0]] or cycle[old + 1] in neighbors[cycle[old]]:
            raise RuntimeError(f"exchange {number} did not replace link {old} of the cycle {cycle}")
        return {"length": len(cycle), **self._counts, **self._deliveries(), "wrong": self.wrong()}

    def _choose(self, number: int) -> tuple[Route, int]:
        """The cycle, and the place of the old link in it. Trees stay uniformly distributed under this choice."""
        chance = stream(self._given.seed, "exchanges", number)
        tree = self.world.tree
        links = graph.Graph(self._given.brokers, self._given.brokers, sorted(link[:2] for link in tree.links))
        old = chance.choice(links.edges)
        links.remove(*old)
        sides = [sorted(links.part(end)) for end in old]
        while (new := tuple(map(chance.choice, sides))) == old:
            pass
        cycle = tree.path(*chance.sample(new, 2))
        return cycle, min(map(cycle.index, old))

    def _farthest(self, node: NodeId) -> float:
        """Return the longest time (s) that an event takes to reach this broker."""
        far = {node: 0.0}
        world = self.world
        for one in world.tree.component(node):
            for other in world.tree.neighbors[one]:
                far.setdefault(other, far[one] + world.delays[one][other])
        return max(far.values())

    def _strawman(self, cycle: Route, old: int) -> None:
        """Section 4.4.1: all four ends act at the same instant. What is on the old link is lost."""
        tree = self.world.tree
        tree.cut(tree.neighbors[cycle[old]][cycle[old + 1]])
        tree.join(cycle[0], cycle[-1])

    def _publish(self, number: int) -> None:
        """All publishers together are one Poisson process. Time passes until it stops."""
        chance = stream(self._given.seed, "events", number)
        clock = self.world.clock
        rate = SHARES[self._given.events] * len(self._jobs) / INTERVAL
        while rate:
            clock.run(clock.time + chance.expovariate(rate))
            if clock.time > self._busy_until:
                return
            job = chance.randrange(len(self._jobs))
            sequence = next(self._sequence)
            node, subscribers = self._jobs[job]
            self._counts["due"] += len(subscribers)
            self._steps.append(ordering.Step(clock.time, (node, 0, CLIENT), str(sequence), True))
            text = Text(clock.time, node, [job])
            self.world.brokers[node].routing.publish(wire.Event(node, 1, sequence, clock.time, 0, text, b""))

    # ---- the world's hooks --------------------------------------------------------------------------
    def _sent(self, message: wire.Message, sender: NodeId, receiver: NodeId) -> None:
        counts = self._counts
        self._busy_until = max(self._busy_until, self.world.clock.time + self.world.delays[sender][receiver])
        inner = message.message if isinstance(message, wire.Relayed) else message
        single = len(inner.filters) if isinstance(inner, (wire.Sub, wire.Unsub, wire.Snapshot)) else 1
        counts["hops"] += single
        if receiver in self._ends or not isinstance(message, OUT_OF_BAND):
            counts["control"] += single
        if sender not in self._cycle or receiver not in self._cycle:
            counts["outside"] += single

    def _delivered(self, node: NodeId, event: AnyEvent) -> None:
        # All clients of a broker count as one. Otherwise no publisher would receive anything, and causal order
        # would ask no more than FIFO order does.
        self._steps.append(ordering.Step(self.world.clock.time, (node, 0, CLIENT), str(event.sequence), False))

    def _recorded(self, node: NodeId, kind: str, fields: dict[str, Any]) -> None:
        if kind in ("dropped", "ordering_abandoned") or fields.get("outcome", "done") != "done":
            raise RuntimeError(f"broker {node} of the cycle {self._cycle} recorded {kind}: {fields}")
        if kind == "exchange_ended":
            self._counts["queued"] += fields["queued"]
            self._counts["waited"] += fields["queued_seconds"]

    # ---- the checks ---------------------------------------------------------------------------------
    def _deliveries(self) -> dict[str, float]:
        copies = Counter((step.client, step.event) for step in self._steps if not step.publishes)
        return {
            "lost": self._counts["due"] - len(copies),
            "duplicates": copies.total() - len(copies),
            "misordered": len(ordering.check(self.order, self._steps).violations) if copies else 0,
        }

    def wrong(self) -> int:
        """Count the table entries that differ from those computed from the subscribers and the tree."""
        tree = self.world.tree
        brokers = self.world.brokers
        beyond: list[Counter[bytes]] = [Counter() for _ in brokers]  # subscribers of each filter in a subtree
        for job, (_, subscribers) in enumerate(self._jobs):
            for node in subscribers:
                beyond[node][pattern(job).hash] += 1
        everyone = {pattern(job).hash: len(subscribers) for job, (_, subscribers) in enumerate(self._jobs)}
        wrong = sum(
            len(filters)
            for one in brokers
            for hop, filters in one.table.by_hop().items()
            if hop != CLIENT and hop not in tree.links
        )
        for child in reversed(tree.component(0)):
            if (parent := tree.parent(child)) is not None:
                link = tree.neighbors[child][parent]
                below = beyond[child]
                above = {key for key, total in everyone.items() if below.get(key) != total}
                wrong += len(brokers[parent].table.filters_of(link).keys() ^ below.keys())
                wrong += len(brokers[child].table.filters_of(link).keys() ^ above)
                beyond[parent].update(below)
        return wrong


def run(**fields: Any) -> dict[str, Any]:
    """Run the experiment with these fields of `Parameters`, and return its counts."""
    parameters = Parameters(**fields)
    experiment = Experiment(parameters)
    exchanges = [experiment.exchange(number) for number in range(parameters.exchanges)]
    wrong = sum(counts["wrong"] for counts in exchanges)
    return {"exchanges": exchanges, "wrong": wrong, "link_messages": experiment.world.messages}
