"""One run of jaeger-self-managing-thesis, section 5.6: the node's optimizers and planned exchange under a workload.

Every message of a heuristic and of an exchange travels hop by hop. Events do not: the meter charges them to the tree,
and their ids go straight to the caches of their brokers. Only associativity reads subscriptions, so the routing tables
stay empty unless a run asks for them.
"""

from collections import Counter
from functools import cache, partial
from typing import Any, NamedTuple

from roamcast.extensions.papers import optimize, wire
from roamcast.extensions.papers.experiments.overlay.events import CLIENT
from roamcast.extensions.papers.experiments.thesis.caches import caches
from roamcast.extensions.papers.experiments.thesis.costs import Tree
from roamcast.extensions.papers.experiments.thesis.jobs import LONGEST_DELAY, Reassignment, Scenario, Workload
from roamcast.extensions.papers.experiments.thesis.meter import BIN, Meter
from roamcast.extensions.papers.experiments.thesis.world import World
from roamcast.extensions.papers.optimize.consensus import Consensus
from roamcast.extensions.papers.optimize.heuristics import CostAndInterest, Heuristic, MaximumInterestTree
from roamcast.extensions.papers.optimize.optimizer import OPTIMIZERS, Optimizer
from roamcast.node.config import NodeConfig
from roamcast.node.core.routing.table import SubscriptionTable
from roamcast.node.filters import Constraint, Filter
from roamcast.node.types import NodeId

TICK = 0.01  # s, as in section 4.4.3
BROADCAST_INTERVAL = 250  # ticks
BITS_PER_ID = 12
EXCHANGE_WAIT = 5.0  # s: longer than a LOCK takes round the longest cycles
BY_EVENTS: dict[str, Heuristic] = {"ci": CostAndInterest(), "mit": MaximumInterestTree()}  # those that have a cache
# The heuristic's own messages. All others belong to the planned exchange, which the thesis calls a reconfiguration.
PURPOSES: dict[type, str] = {wire.CostBroadcast: "broadcasts", wire.CostRequest: "requests"}


class Settings(NamedTuple):
    """The defaults are table 5.2."""

    heuristic: str = "ci"  # a choice of the node's key `optimize`
    ttl: int = 3
    cache: int = 4608
    history: int = 3  # broadcast intervals for which an id stays in the cache; the thesis does not say
    subscriptions: bool = False  # whether subscribers subscribe, so that exchanges have routing entries to move

    def config(self) -> NodeConfig:
        return NodeConfig(
            strategy="subscription",
            optimize=self.heuristic,
            optimize_interval=BROADCAST_INTERVAL * TICK,
            optimize_lifetime=(BROADCAST_INTERVAL + self.ttl * LONGEST_DELAY + 1) * TICK,
            optimize_hops=self.ttl,
            optimize_history=self.history,
            optimize_cache=self.cache,
            optimize_filter=self.cache * BITS_PER_ID // 8,
            exchange_wait=EXCHANGE_WAIT,
            backfill_window=0.0,
        )


@cache
def job_filter(job: int) -> Filter:
    return Filter([Constraint("job", "=", (job,))])


class _Costs(NamedTuple):
    """The costs as one broker knows them (`node.optimize.Costs`)."""

    links: list[float]
    processing: float

    def link_cost(self, other: NodeId) -> float:
        return self.links[other]

    def processing_cost(self) -> float:
        return self.processing


class Experiment:
    """The heuristic starts after the first bin. `world.clock` counts seconds, everything else ticks."""

    def __init__(self, scenario: Scenario, settings: Settings) -> None:
        if settings.heuristic == "associativity" and not settings.subscriptions:
            raise ValueError("subscriptions: found false; associativity needs them, so give true")
        self.workload = workload = Workload(scenario)
        self.meter = Meter(workload)
        self._settings = settings
        delays = workload.delays * TICK
        self.world = world = World(settings.config(), delays, workload.links, scenario.seed, SubscriptionTable)
        world.on_sent = self._sent
        world.on_record = self._recorded
        self.records: Counter[str] = Counter()  # by kind, with the outcome or reason if there is one
        self._prices = (workload.costs.links + workload.costs.processing).tolist()  # [sender][receiver]
        known = map(_Costs, workload.costs.links.tolist(), workload.costs.processing.tolist())
        self.optimizers = self.make_optimizers(
            [optimize.context_of(broker.core, broker.exchange, costs) for broker, costs in zip(world.brokers, known)]
        )
        for broker, optimizer in zip(world.brokers, self.optimizers):
            broker.core.add(optimizer)
        self._counts = dict.fromkeys((*PURPOSES.values(), "reconfigurations", "control messages", "exchanges"), 0.0)
        self._newest = next(reversed(world.tree.links))
        for job, group in enumerate(workload.groups.tolist()):
            self._move_subscribers(job, [], group[1:])
        self._schedule()

    def make_optimizers(self, contexts: list[optimize.Context]) -> list[Optimizer]:
        """One for each broker, as the node builds them, but with caches that need not see each event."""
        config = self._settings.config()
        if config.optimize == "none":
            return []
        if config.optimize not in BY_EVENTS:
            return list(map(OPTIMIZERS[config.optimize], contexts))
        sizes = config.optimize_cache, config.optimize_history, config.optimize_filter
        filled = caches(self.workload, *sizes, lambda: self.world.clock.time / TICK)
        return [Consensus(ctx, BY_EVENTS[config.optimize], cache) for ctx, cache in zip(contexts, filled)]

    def _schedule(self) -> None:
        call_at = self.world.clock.call_at
        workload = self.workload
        for optimizer in self.optimizers:
            call_at(BIN * TICK, optimizer.start)
        for change in workload.reassignments:
            call_at(change.at * TICK, partial(self._reassign, change))

    def run(self) -> dict[str, Any]:
        """Return the result, whose `sums` have a value per bin for each name."""
        for begin in range(0, self.workload.scenario.ticks, BIN):
            self.world.clock.run((begin + BIN) * TICK)
            for name, count in self._counts.items():
                self.meter.add(name, begin, count)
                self._counts[name] = 0.0
        self.meter.settle(self.workload.scenario.ticks)
        return {
            "sums": dict(self.meter.sums),
            "records": dict(self.records),
            "link_messages": self.world.messages,
        }

    # ---- the workload -----------------------------------------------------------------------------
    def _reassign(self, change: Reassignment) -> None:
        self._move_subscribers(change.job, self.meter.groups[change.job, 1:].tolist(), change.group[1:].tolist())
        self.meter.reassign(change)

    def _move_subscribers(self, job: int, old: list[NodeId], new: list[NodeId]) -> None:
        if not self._settings.subscriptions:
            return
        for node in sorted(set(old) ^ set(new)):
            if node in new:
                self.world.brokers[node].routing.subscribe(CLIENT, job_filter(job))
            else:
                self.world.brokers[node].routing.unsubscribe(CLIENT, job_filter(job).hash)

    # ---- the world's hooks ------------------------------------------------------------------------
    def _sent(self, message: wire.Message, sender: NodeId, receiver: NodeId) -> None:
        """As in the thesis, a message costs the same whatever its size."""
        self._counts[PURPOSES.get(type(message), "reconfigurations")] += self._prices[sender][receiver]
        self._counts["control messages"] += 1

    def _recorded(self, node: NodeId, kind: str, fields: dict[str, Any]) -> None:
        if kind == "exchange_ended":
            links = self.world.tree.links
            if (newest := next(reversed(links))) != self._newest:
                self._newest = newest
                tree = Tree(len(self.world.brokers), [(link.low, link.high) for link in links])
                self.meter.set_tree(self.world.clock.time / TICK, tree)
            if not fields["initiator"]:
                return
            self._counts["exchanges"] += fields["outcome"] == "done"
        said = fields.get("outcome") or fields.get("reason")
        self.records[f"{kind}:{said}" if said else kind] += 1


def run(**fields: Any) -> dict[str, Any]:
    """Run the experiment with these fields of `Scenario` and `Settings`, and return its counts."""
    settings = Settings(**{key: fields.pop(key) for key in Settings._fields if key in fields})
    return Experiment(Scenario(**fields), settings).run()
