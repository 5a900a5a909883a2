"""The two experiments on the colored tree: corrupt it and watch it heal, or exchange links under load."""

from collections import Counter
from collections.abc import Callable, Collection
from functools import partial
from typing import Any, NamedTuple

from roamcast.analysis.delivery import ordering as order
from roamcast.extensions.papers import wire
from roamcast.extensions.papers.colored_tree.coloring import COLORS
from roamcast.extensions.papers.experiments.thesis.colored_overlay import CLIENT, CURRENT, Broker, Overlay
from roamcast.node.config import NodeConfig
from roamcast.node.core.routing.damage import Damage
from roamcast.node.filters import parse
from roamcast.node.schema import stabilization
from roamcast.node.types import LinkId, NodeId
from roamcast.node.wire.events import AnyEvent, id_of

FILTERS = [parse(f"x = {x}") for x in range(6)]
SHORTEST = 0.01  # s per hop
LONGEST = 0.1  # the longest is that of section 4.4.3
REFRESH = 1.0  # s
KINDS = ("cycles", "flags", "clocks", "messages", "tables", "clients")  # of damage
LOOKS = 20  # at the state, per period
PUBLISHERS = 4


class Parameters(NamedTuple):
    seed: int
    brokers: int = 20
    damage: str = ""  # a key of DAMAGE; empty: exchange links instead
    order: str = "none"
    proposals: int = 1  # of exchanges, per period
    periods: int = 8
    events: int = 150  # per period, on average, besides the replies
    shortest: float = SHORTEST  # s per hop
    printed_timeout: bool = False  # use (4.1)


DAMAGE = {"everything": KINDS, "the tree": KINDS[:3], "the tables": KINDS[4:]}


def config(brokers: int, **others: Any) -> NodeConfig:
    """As in the thesis, h allows for a chain of all brokers. The period is 1 ms longer than (4.2) demands."""
    height = max(brokers - 1, 1)
    values: dict[str, Any] = {"tree": "colored", "strategy": "colored", "diameter": height, "max_children": 3}
    values |= {"refresh": REFRESH, "hop_delay_min": SHORTEST, "hop_delay_max": LONGEST}
    values["lease"] = REFRESH + 2 * height * LONGEST + 0.001
    return NodeConfig(**values | others)


def bound(chosen: NodeConfig) -> float:
    """Return the stabilization time (s) of equation (4.3)."""
    times = chosen.lease, chosen.refresh, chosen.diameter, chosen.hop_delay_min, chosen.hop_delay_max
    return stabilization.colored_bound(stabilization.Timing(*times)).seconds


def settled(brokers: int, chosen: NodeConfig, seed: int) -> Overlay:
    """A legal overlay at a random phase of its period, in which each broker has up to two subscriptions."""
    world = Overlay(brokers, chosen, seed)
    for broker in world.brokers:
        for wanted in world.draw.sample(FILTERS, world.draw.randrange(3)):
            broker.subscribe(wanted)
    world.run((2 + world.draw.random()) * chosen.lease)
    return world


# ---- healing --------------------------------------------------------------------------------------
def corrupt(world: Overlay, kinds: Collection[str], share: float) -> None:
    """Hit each item of these KINDS with probability `share`, at all brokers."""
    if "cycles" in kinds:
        _rewire(world, share)
    for what in ("flags", "clocks", "tables", "clients"):
        if what in kinds:
            for broker in world.brokers:
                broker.routing.corrupt(Damage(what, world.draw, share))
    if "messages" in kinds:
        for number in [number for number in world.in_flight if world.draw.random() < share]:
            del world.in_flight[number]
        for broker in world.brokers:
            for link in [link for link in broker.routing.links if world.draw.random() < share]:
                forge(world, broker.local.node, link)


def _rewire(world: Overlay, share: float) -> None:
    """Give brokers random parents that agree, which makes cycles and partitions that no broker can see."""
    for broker in world.brokers:
        if broker.neighbors.two_way and world.draw.random() < share:
            node = broker.local.node
            parent = world.draw.choice(sorted(broker.neighbors.two_way))
            link = LinkId.between(node, parent, 1 + node)
            for own, above in zip(broker.tree.layers, world.brokers[parent].tree.layers):
                own.parent = link
                above.children.add(link)
    for broker in world.brokers:
        broker.tree.corrupt_pointers(world.draw, 0.0)  # opens the links


def forge(world: Overlay, sender: NodeId, link: LinkId) -> None:
    """Send a random, well-formed message to the far end of the link."""
    draw = world.draw
    far = link.other_end(sender)
    count = len(world.brokers)
    color = draw.randrange(COLORS + 1)
    depth = draw.randrange(count)
    flag = draw.random() < 0.5
    asked = world.brokers[far].tree.joiner.asked
    wanted = draw.choice(FILTERS)
    cycle = (sender, far, *draw.choices(range(count), k=draw.randrange(3)))
    message = draw.choice(
        [
            wire.Recolor(color, depth, ((0, flag),) * draw.randrange(2)),
            wire.Recolor(color, 1, ()),
            wire.Recolored(),
            wire.Placed(color, depth, flag),
            wire.Propose(color, cycle, draw.randrange(3), 0, flag),
            wire.Proposed(color, 0, flag, depth),
            wire.ForTable(color, wire.Sub((wanted,), None)),
            wire.ForTable(color, wire.Unsub((wanted.hash,))),
            wire.AskPlace(0),
            wire.Pointer(asked.link_token if asked else 0, draw.randrange(count)),
            wire.Leave(link.link_token),
        ]
    )
    if type(message) in world.root.tree.relay_handlers:
        world.send_directly(sender, far, message)
    else:
        world.send(sender, link, message)


def healing_time(world: Overlay, periods: int = 7) -> float:
    """Run for `periods`, and return the time (s) from which every sampled state was legal."""
    step = world.config.lease / LOOKS
    healed = 0.0
    for look in range(periods * LOOKS):
        if world.flaw() is not None:
            healed = (look + 1) * step
        world.run(step)
    return healed


def _heal(given: Parameters) -> dict[str, Any]:
    world = settled(given.brokers, config(given.brokers), given.seed)
    corrupt(world, DAMAGE[given.damage], world.draw.choice((0.1, 0.5, 1.0)))
    seconds = healing_time(world)
    return {"healing": seconds, "late": int(seconds > bound(world.config)), "link_messages": world.sent.total()}


# ---- exchanges ------------------------------------------------------------------------------------
class Load:
    """Publications, replies to them, changing subscriptions and exchanges, all at random times."""

    def __init__(self, world: Overlay) -> None:
        self._world = world
        self._draw = world.draw
        world.delivered = self._delivered
        self.steps: list[order.Step] = []
        self.outcomes: Counter[str] = Counter()
        self.edges = self._edges()  # as they should be after the exchanges so far
        self._due: dict[tuple[NodeId, str], tuple[int, float]] = {}  # (subscriber, event) -> x, published (s)
        self._got: Counter[tuple[NodeId, str]] = Counter()
        self._delays: list[float] = []
        self._unwanted = self._published = 0
        self._crossing = world.config.diameter * world.config.hop_delay_max

    def _edges(self) -> set[frozenset[NodeId]]:
        return {frozenset(link[:2]) for link in (self._world.parents(CURRENT) or {}).values()}

    def run(self, periods: int, events: int, proposals: int) -> None:
        """Run with these mean numbers of events and proposals per period, and then for three quiet periods."""
        world = self._world
        draw = self._draw
        publishers = draw.choices(world.brokers, k=PUBLISHERS)
        actions: list[Callable[[], None]] = [self.propose] * (periods * proposals) + [self._toggle] * (periods * 3)
        actions += [partial(self.publish, draw.choice(publishers), True) for _ in range(periods * events)]
        for action in actions:
            world.clock.call_at(world.clock.time + draw.uniform(0, periods * world.config.lease), action)
        world.run((periods + 3) * world.config.lease)

    def publish(self, broker: Broker, answerable: bool = False) -> None:
        now = broker.env.now()
        x = self._draw.randrange(len(FILTERS))
        self._published += 1
        event = wire.Event(broker.local.node, 1, self._published, now, 0, {"x": x}, b"?" * answerable)
        name = str(id_of(event))
        self.steps.append(order.Step(now, (broker.local.node, 1, CLIENT), name, True))
        for other in self._world.brokers:
            if other.subscriptions.get(FILTERS[x], now) + self._crossing < now:
                self._due[other.local.node, name] = x, now
        broker.routing.publish(event)

    def _delivered(self, node: NodeId, event: AnyEvent) -> None:
        broker = self._world.brokers[node]
        name = str(id_of(event))
        self.steps.append(order.Step(broker.env.now(), (node, 1, CLIENT), name, False))
        self._got[node, name] += 1
        self._delays.append(broker.env.now() - event.published)
        self._unwanted += not any(wanted.matches(event.attributes) for wanted in broker.subscriptions)
        if event.payload and self._draw.random() < 1 / len(self._world.brokers):  # makes chains of causes
            broker.env.call_later(0.0, partial(self.publish, broker))

    def _toggle(self) -> None:
        broker = self._draw.choice(self._world.brokers)
        x = self._draw.randrange(len(FILTERS))
        if FILTERS[x] not in broker.subscriptions:
            broker.subscribe(FILTERS[x])
            return
        broker.unsubscribe(FILTERS[x])
        since = broker.env.now() - 4 * self._crossing  # what was published since then may still be on its way
        for key in [key for key, due in self._due.items() if key[0] == broker.local.node and due[0] == x]:
            if self._due[key][1] >= since and key not in self._got:
                del self._due[key]

    def propose(self) -> None:
        cycle = self._world.path(*self._draw.sample(range(len(self._world.brokers)), 2))
        if len(cycle) > 2:
            old = self._draw.randrange(len(cycle) - 1)
            self._world.brokers[cycle[0]].tree.exchange(cycle, old, partial(self._ended, cycle, old))

    def _ended(self, cycle: tuple[NodeId, ...], old: int, outcome: str) -> None:
        self.outcomes[outcome] += 1
        if outcome == "exchanged":
            self.edges ^= {frozenset(cycle[old : old + 2]), frozenset((cycle[0], cycle[-1]))}

    def result(self) -> dict[str, Any]:
        """Counts, but `delay` (the mean) and `longest` in s. `unasked`: links that differ from those asked for."""
        world = self._world
        return {
            "deliveries": self._got.total(),
            "lost": len(self._due.keys() - self._got.keys()),
            "twice": self._got.total() - len(self._got) + world.records["duplicate"],
            "unwanted": self._unwanted,
            **{name: len(order.check(name, self.steps).violations) for name in ("fifo", "causal")},
            "delay": sum(self._delays) / max(len(self._delays), 1),
            "longest": max(self._delays, default=0.0),
            "exchanges": self.outcomes["exchanged"],
            "timeouts": world.lost["no_leader"],
            "unasked": len(self.edges ^ self._edges()),
            "link_messages": world.sent.total(),
        }


def _exchange(given: Parameters) -> dict[str, Any]:
    chosen = config(given.brokers, order=given.order, hop_delay_min=given.shortest)
    world = settled(given.brokers, chosen, given.seed)
    if given.printed_timeout:
        for broker in world.brokers:
            broker.tree.recolor_timeout -= chosen.diameter * chosen.hop_delay_min
    load = Load(world)
    load.run(given.periods, given.events, given.proposals)
    return load.result()


def run(**fields: Any) -> dict[str, Any]:
    """Run the experiment with these fields of `Parameters`, and return its counts."""
    parameters = Parameters(**fields)
    return _heal(parameters) if parameters.damage else _exchange(parameters)
