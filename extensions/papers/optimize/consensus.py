"""The protocol that the heuristics share: brokers advertise their costs and interests, and agree on an exchange.

jaeger-self-managing-thesis, section 5.5.4, algorithms 17 and 18:

    every interval   COST_BROADCAST with the filter of the cache goes `optimize_hops` hops along the tree
    evaluation       a receiver that wants a direct link to the sender starts COST_REQUEST back along that path
    consensus        each broker of the cycle adds, for each edge, its cost in the cycle without that edge
    reconfiguration  the last one picks the cheapest, and asks for the exchange unless that is the proposed link

A request leaves no state behind, so one that is lost or dropped needs no timer.
"""

from collections.abc import Sequence
from functools import partial

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.optimize import Context, heuristics
from roamcast.extensions.papers.optimize.bloom import Cache, Sample
from roamcast.extensions.papers.optimize.heuristics import Cycle, Heuristic
from roamcast.extensions.papers.optimize.interests import MAX_BROKERS, InterestTable
from roamcast.extensions.papers.optimize.optimizer import Optimizer
from roamcast.node.types import EventId, LinkId, NodeId, Route, is_valid_route_record, route_index
from roamcast.node.util.ratelimit import Limit, Rate
from roamcast.node.util.timers import PeriodicTimer

MAX_COST = 1e12  # of a link or a broker, so that no sum overflows
MAX_ESTIMATE = 1e30
TOLERANCE = 1e-9  # a relative gain below this is a rounding error


def _valid_costs(costs: Sequence[float], count: int, limit: float = MAX_COST) -> bool:
    """Return whether there are `count` costs between 0 and `limit`. NaN fails the comparison."""
    for cost in costs:
        if not 0 <= cost <= limit:
            return False
    return len(costs) == count


def edge_to_remove(estimates: Sequence[float]) -> int | None:
    """Return the best edge to remove (equation 5.14), or None if that is no better than the current tree."""
    cheapest = min(estimates)
    return estimates.index(cheapest) if cheapest < estimates[-1] * (1 - TOLERANCE) else None


class Consensus(Optimizer):
    """An `Optimizer` that decides by a heuristic."""

    def __init__(self, ctx: Context, heuristic: Heuristic, cache: Cache | None = None) -> None:
        """A simulation may supply a prefilled `cache`."""
        super().__init__()
        self._endpoint = ctx.endpoint
        self._channels = ctx.channels
        self._links = ctx.links
        self._exchanger = ctx.exchanger
        self._costs = ctx.costs
        self._local = ctx.endpoint.local.node
        self._env = ctx.endpoint.env
        self._config = config = ctx.endpoint.config
        self._heuristic = heuristic
        self._cache = cache or Cache(config.optimize_cache, config.optimize_history, config.optimize_filter)
        self.interests = InterestTable(Sample((), config.optimize_filter), config.optimize_lifetime)
        rate = Rate(burst=2 * MAX_BROKERS, per_second=MAX_BROKERS / config.optimize_interval)
        self._endpoint.limiter.configure("cost_broadcasts", Limit(total=rate))
        self.link_handlers = {
            wire.CostBroadcast: self._on_broadcast,
            wire.CostRequest: self._on_request,
        }

    def start(self) -> None:
        PeriodicTimer(self._env, self._config.optimize_interval, self._broadcast).set(self._env.random.random())

    def consumed(self, event: EventId) -> None:
        if self._heuristic.compares_interests:
            self._cache.add(event)

    # ---- algorithm 17: broadcast and evaluation
    def _broadcast(self) -> None:
        bloom, sample = self._cache.end_period()
        self.interests.renew(sample, self._env.now())
        self._forward_broadcast((), (), (), bloom)

    def _forward_broadcast(
        self, path: Route, processing: tuple[float, ...], links: tuple[float, ...], bloom: bytes
    ) -> None:
        onward = [link for link in self._links if link.other_end(self._local) not in path]
        if onward:
            own = self._costs.processing_cost()
            self._channels.send(onward, wire.CostBroadcast((*path, self._local), (*processing, own), links, bloom))

    def _on_broadcast(self, link: LinkId, message: wire.CostBroadcast) -> None:
        path = message.path
        processing = message.processing
        links = message.links
        bloom = message.bloom
        sender = link.other_end(self._local)
        if len(path) > self._config.optimize_hops or not is_valid_route_record(path, self._local, sender):
            self._endpoint.dropped("bad_path")
        elif not (_valid_costs(processing, len(path)) and _valid_costs(links, len(path) - 1)):
            self._endpoint.dropped("bad_cost")
        elif bloom and len(bloom) != self._config.optimize_filter:
            self._endpoint.dropped("bad_bloom")
        elif not self._endpoint.limiter.allow("cost_broadcasts"):
            self._endpoint.dropped("many_broadcasts")
        elif (in_link_cost := self._costs.link_cost(sender)) is not None:
            links = (*links, in_link_cost)
            self.interests.store(path[0], bloom, self._env.now())
            if len(path) > 1:
                self._evaluate(path, processing, links)
            if len(path) < self._config.optimize_hops:
                self._forward_broadcast(path, processing, links, bloom)

    def _evaluate(self, path: Route, processing: tuple[float, ...], links: tuple[float, ...]) -> None:
        direct = self._costs.link_cost(path[0])
        own = self._costs.processing_cost()
        if direct is None:
            return
        cycle = Cycle((self._local, *path[::-1]), (own, *processing[::-1]), (*links[::-1], direct))
        if self._has_filters(cycle.brokers) and self._heuristic.proposes(cycle, self.interests):
            self._add_estimates(cycle, 0, (0.0,) * len(cycle.brokers))

    # ---- algorithm 18: consensus
    def _on_request(self, link: LinkId, message: wire.CostRequest) -> None:
        size = len(message.cycle)
        index = route_index(message.cycle, self._local, link.other_end(self._local))
        if not index or not 3 <= size <= self._config.optimize_hops + 1:
            self._endpoint.dropped("bad_path")
        elif not (
            _valid_costs(message.processing, size)
            and _valid_costs(message.links, size)
            and _valid_costs(message.estimates, size, MAX_ESTIMATE)
        ):
            self._endpoint.dropped("bad_cost")
        elif self._has_filters(message.cycle):
            self._add_estimates(Cycle(message.cycle, message.processing, message.links), index, message.estimates)

    def _add_estimates(self, cycle: Cycle, index: int, totals: Sequence[float]) -> None:
        brokers = cycle.brokers
        successor = brokers[(index + 1) % len(brokers)]
        # Over radio the two ends of a link may rate it differently. Each uses its own measurements.
        back = self._costs.link_cost(brokers[index - 1])
        ahead = self._costs.link_cost(successor)
        if back is None or ahead is None:
            return
        links = list(cycle.links)
        links[index - 1] = back
        links[index] = ahead
        own = self._heuristic.estimates(Cycle(brokers, cycle.processing, tuple(links)), index, self.interests)
        estimates = tuple([theirs + ours for theirs, ours in zip(totals, own)])
        if index == len(brokers) - 1:
            self._decide(brokers, estimates)
        elif (link := self._link_to(successor)) is not None:  # otherwise the tree has changed meanwhile
            self._channels.send([link], wire.CostRequest(brokers, cycle.processing, cycle.links, estimates))

    def _decide(self, brokers: Route, estimates: Sequence[float]) -> None:
        edge = edge_to_remove(estimates)
        if edge is None:
            self._env.record("optimize_declined", cycle=list(brokers), cost=estimates[-1])
            return
        removed = list(brokers[edge : edge + 2])
        self._env.record(
            "optimize_agreed", cycle=list(brokers), removed=removed, cost=estimates[-1], expected=estimates[edge]
        )
        self._exchanger.exchange(brokers[::-1], len(brokers) - 2 - edge)

    def _has_filters(self, brokers: Route) -> bool:
        """Return whether all Bloom filters that the heuristic needs for these brokers are present."""
        if self._heuristic.compares_interests:
            now = self._env.now()
            for node in brokers:
                if node != self._local and not self.interests.knows(node, now):
                    return False
        return True

    def _link_to(self, node: NodeId) -> LinkId | None:
        return next((link for link in self._links if node == link.low or node == link.high), None)


# The choices of the setting `optimize`, each of which takes a `Context`.
ci = partial(Consensus, heuristic=heuristics.CostAndInterest())
mst = partial(Consensus, heuristic=heuristics.MinimumSpanningTree())
mit = partial(Consensus, heuristic=heuristics.MaximumInterestTree())
