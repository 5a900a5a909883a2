"""The protocol that the heuristics share: brokers tell their neighborhood about themselves, and agree on an exchange.

jaeger-self-managing-thesis, section 5.5.4, algorithms 17 and 18:

    every interval   COST_BROADCAST with the filter of the cache goes `optimize_hops` hops along the tree
    evaluation       a receiver that wants a direct link to the sender starts COST_REQUEST back along that path
    consensus        each broker of the cycle adds, for each edge, what the cycle would cost it without that edge
    reconfiguration  the last one picks the cheapest, and asks for the exchange unless that is the proposed link

A request leaves no state behind, so one that is lost or dropped needs no timer.
"""

from __future__ import annotations

from collections.abc import Sequence

from roamcast.node import wire
from roamcast.node.interfaces import LinkHandlers
from roamcast.node.optimize import Context
from roamcast.node.optimize.bloom import Cache, Sample
from roamcast.node.optimize.heuristic import Cycle, Heuristic
from roamcast.node.optimize.interests import BROKERS, Environment
from roamcast.node.types import EventId, LinkId, NodeId, Route, is_valid_route_record, route_index
from roamcast.node.util.ratelimit import Limit, Rate
from roamcast.node.util.timers import PeriodicTimer

DEAREST = 1e12  # of a link or a broker, so that no sum overflows
MAX_ESTIMATE = 1e30
TIE = 1e-9  # a relative gain below this is a rounding error


def _within(costs: Sequence[float], count: int, most: float = DEAREST) -> bool:
    """Whether these are `count` costs from 0 to `most`. NaN fails the comparison."""
    for cost in costs:
        if not 0 <= cost <= most:
            return False
    return len(costs) == count


def edge_to_remove(estimates: Sequence[float]) -> int | None:
    """Equation 5.14; None for the proposed link, which is the last. It wins ties, or trees would change for nothing."""
    cheapest = min(estimates)
    return estimates.index(cheapest) if cheapest < estimates[-1] * (1 - TIE) else None


class Consensus:
    """An `Optimizer` that decides by a heuristic."""

    def __init__(self, ctx: Context, heuristic: Heuristic, cache: Cache | None = None) -> None:
        """An evaluation may bring a `cache` that it fills in bulk."""
        self._endpoint, self._channels, self._links, self._exchanger, self._costs, _ = ctx
        self._local, self._env = ctx.endpoint.local.node, ctx.endpoint.env
        self._config = config = ctx.endpoint.config
        self._heuristic = heuristic
        self._cache = cache or Cache(config.optimize_cache, config.optimize_history, config.optimize_filter)
        self.environment = Environment(Sample((), config.optimize_filter), config.optimize_lifetime)
        rate = Rate(burst=2 * BROKERS, per_second=BROKERS / config.optimize_interval)
        self._endpoint.limiter.configure("cost_broadcasts", Limit(total=rate))
        self.link_handlers: LinkHandlers = {
            wire.CostBroadcast: self._broadcast_received,
            wire.CostRequest: self._request_received,
        }

    def start(self) -> None:
        PeriodicTimer(self._env, self._config.optimize_interval, self._broadcast).set(self._env.random.random())

    def consumed(self, event: EventId) -> None:
        if self._heuristic.compares_interests:
            self._cache.add(event)

    def subscriptions_changed(self) -> None:
        """Only events count here."""

    # ---- algorithm 17 ---------------------------------------------------------------------------
    def _broadcast(self) -> None:
        bloom, sample = self._cache.end_period()
        self.environment.renew(sample, self._env.now())
        self._spread((), (), (), bloom)

    def _spread(self, path: Route, processing: tuple[float, ...], links: tuple[float, ...], bloom: bytes) -> None:
        onward = [link for link in self._links if link.other_end(self._local) not in path]
        if onward and (own := self._processing_cost()) is not None:
            self._channels.send(onward, wire.CostBroadcast((*path, self._local), (*processing, own), links, bloom))

    def _broadcast_received(self, link: LinkId, message: wire.CostBroadcast) -> None:
        path, processing, links, bloom = message.path, message.processing, message.links, message.bloom
        sender = link.other_end(self._local)
        if len(path) > self._config.optimize_hops or not is_valid_route_record(path, self._local, sender):
            self._endpoint.dropped("bad_path")
        elif not (_within(processing, len(path)) and _within(links, len(path) - 1)):
            self._endpoint.dropped("bad_cost")
        elif not self._cache.could_make(bloom):
            self._endpoint.dropped("bad_bloom")
        elif not self._endpoint.limiter.allow("cost_broadcasts"):
            self._endpoint.dropped("many_broadcasts")
        elif (arrival := self._link_cost(sender)) is not None:
            links = (*links, arrival)
            self.environment.heard(path[0], bloom, self._env.now())
            if len(path) > 1:
                self._evaluate(path, processing, links)
            if len(path) < self._config.optimize_hops:
                self._spread(path, processing, links, bloom)

    def _evaluate(self, path: Route, processing: tuple[float, ...], links: tuple[float, ...]) -> None:
        direct, own = self._link_cost(path[0]), self._processing_cost()
        if direct is None or own is None:
            return
        cycle = Cycle((self._local, *path[::-1]), (own, *processing[::-1]), (*links[::-1], direct))
        if self._knows(cycle.brokers) and self._heuristic.proposes(cycle, self.environment):
            self._add_estimates(cycle, 0, (0.0,) * len(cycle.brokers))

    # ---- algorithm 18 ---------------------------------------------------------------------------
    def _request_received(self, link: LinkId, message: wire.CostRequest) -> None:
        size = len(message.cycle)
        at = route_index(message.cycle, self._local, link.other_end(self._local))
        if not at or not 3 <= size <= self._config.optimize_hops + 1:
            self._endpoint.dropped("bad_path")
        elif not (
            _within(message.processing, size)
            and _within(message.links, size)
            and _within(message.estimates, size, MAX_ESTIMATE)
        ):
            self._endpoint.dropped("bad_cost")
        elif self._knows(message.cycle):
            self._add_estimates(Cycle(message.cycle, message.processing, message.links), at, message.estimates)

    def _add_estimates(self, cycle: Cycle, at: int, so_far: Sequence[float]) -> None:
        brokers = cycle.brokers
        following = brokers[(at + 1) % len(brokers)]
        # Over radio the two ends of a link may rate it differently. Each judges its own links by its own measure.
        back, ahead = self._link_cost(brokers[at - 1]), self._link_cost(following)
        if back is None or ahead is None:
            return
        links = list(cycle.links)
        links[at - 1], links[at] = back, ahead
        own = self._heuristic.estimates(Cycle(brokers, cycle.processing, tuple(links)), at, self.environment)
        estimates = tuple([theirs + ours for theirs, ours in zip(so_far, own)])
        if at == len(brokers) - 1:
            self._decide(brokers, estimates)
        elif (link := self._link_to(following)) is not None:  # otherwise the tree has changed meanwhile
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

    # ---- what this broker knows -----------------------------------------------------------------
    def _knows(self, brokers: Route) -> bool:
        """A broker that lacks a filter cannot judge, and waits for the next broadcast."""
        if self._heuristic.compares_interests:
            now = self._env.now()
            for node in brokers:
                if node != self._local and not self.environment.knows(node, now):
                    return False
        return True

    def _link_to(self, node: NodeId) -> LinkId | None:
        return next((link for link in self._links if node == link.low or node == link.high), None)

    def _link_cost(self, other: NodeId) -> float | None:
        return self._checked(self._costs.link_cost(other))

    def _processing_cost(self) -> float | None:
        return self._checked(self._costs.processing_cost())

    def _checked(self, cost: float | None) -> float | None:
        if cost is None or 0 <= cost <= DEAREST:
            return cost
        self._endpoint.dropped("bad_cost")
        return None
