"""Associativity: a broker links to a broker whose subscriptions overlap its own more than a neighbor's do.

virgillito-event-routing-reconfiguration, sections 4.2 to 5.2. A DREQ follows the routing tables to the first better
neighbor. PREP or NREP comes back the same way, and the planned exchange does the rest. We depart from the paper in
four ways (docs/concepts/exchange.md):

- The threshold is the associativity with the present neighbor, as the prose of 4.5 says. The printed formula,
  AS(X, Z_k) - a_sk, finds nobody when a_sk is 0, which is the case in the paper's own example.
- A routing table does not show a neighbor's own zone, so neighbors exchange ZONE messages.
- The tree changes for other reasons too, so a new neighbor and more associativity behind a link also start a search.
- The new link must have more associativity than the dropped one. The tree's total thus rises with each exchange,
  and exchanges end when subscriptions stop changing.

Measuring zones can take seconds. Messages and periods are therefore jobs, which run in order and in slices
(util/workqueue.py). Only jobs change the optimizer's state, but the tree and the table may change between slices.
"""

import math
from collections.abc import Callable, Generator, Iterable, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any, NamedTuple

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.optimize import Context
from roamcast.extensions.papers.optimize.optimizer import Optimizer
from roamcast.extensions.papers.optimize.zones import EMPTY_ZONE, Size, Zone, ZoneError, measure_overlap, overlapping
from roamcast.node import schema
from roamcast.node.core.routing.table import digest_of
from roamcast.node.filters import Filter
from roamcast.node.types import LinkId, NodeId, Route
from roamcast.node.util.containers import BoundedDict
from roamcast.node.util.timers import PeriodicTimer
from roamcast.node.util.workqueue import Job, Lane

MAX_ZONE_FILTERS = schema.bound("ZONE", "filters")
MAX_ZONE_BYTES = 8192
MAX_ZONE_STEPS = 2900  # to decode it; a DREQ has two zones and a route, within wire.MAX_STEPS
MAX_ROUTE = 64  # brokers, likewise
MAX_TRIES = 6  # requests over one link after a trigger; the pauses between them double
REQUEST_TIMEOUT = 10.0  # s that a request blocks a link if no reply comes
MAX_QUEUED = 64  # messages in the work queue
# Handling a message costs this many steps of the work budget, apart from the zones that it makes the broker measure.
MESSAGE_STEPS = 64
CACHE_SIZE = 32
TOLERANCE = 1e-9  # sizes that differ by less than this fraction are equal

type Handler = Callable[[LinkId, Any], Job | None]


class Request(NamedTuple):
    """A DREQ that has passed this broker and awaits its reply. It blocks both its links."""

    number: int
    route: Route  # from the initiator to this broker
    in_link: LinkId | None  # None at the initiator
    out_link: LinkId
    expires_at: float  # s


@dataclass
class Search:
    """The retry state of the search over one link."""

    tries: int = 0  # made so far
    backoff: int = 0  # periods until the next try


def exceeds(a: float, b: float) -> bool:
    return a > b * (1 + TOLERANCE)


def truncate_zone(filters: Iterable[Filter]) -> Zone:
    """Return as many filters as fit in a message, preferring the shortest."""
    kept = []
    size = 0
    steps = 0
    for filter_ in sorted(set(filters), key=lambda filter_: (len(filter_.key), filter_.key))[:MAX_ZONE_FILTERS]:
        size = size + len(filter_.key)
        steps = steps + wire.filter_steps(filter_)
        if size > MAX_ZONE_BYTES or steps > MAX_ZONE_STEPS:
            break
        kept.append(filter_)
    return frozenset(kept)


def is_valid_zone(filters: Sequence[Filter]) -> bool:
    """Return whether received filters are distinct and small enough to be forwarded."""
    return len(truncate_zone(filters)) == len(filters)


def sorted_filters(zone: Zone) -> tuple[Filter, ...]:
    return tuple(sorted(zone, key=lambda filter_: filter_.key))


class Associativity(Optimizer):
    """An `Optimizer` that compares zones: the sets of events to which the brokers' clients subscribe."""

    def __init__(self, ctx: Context) -> None:
        super().__init__()
        self._ctx = ctx
        self._endpoint = ctx.endpoint
        self._env = ctx.endpoint.env
        self._local = ctx.endpoint.local.node
        self._by_share = ctx.endpoint.config.associativity_metric == "share"
        self._drop_weakest = ctx.endpoint.config.associativity_drop == "weakest"
        self._zone = EMPTY_ZONE
        self._digests: list[bytes] = []  # of the clients' subscriptions, as `_zone` reflects them
        self._links: dict[LinkId, None] = {}  # those that know this broker's zone
        self._zones: dict[LinkId, Zone] = {}  # announced by the neighbors
        self._covered: dict[LinkId, tuple[bytes, float]] = {}  # digest and associativity of each link's zone
        self._searches: dict[LinkId, Search] = {}
        self._blocked: dict[LinkId, Request] = {}
        self._number = 0  # of this broker's last request
        self._cache: BoundedDict[tuple[frozenset[bytes], ...], float] = BoundedDict(CACHE_SIZE)  # by filter hashes
        self._jobs = Lane(ctx.endpoint.work)
        self._queued = 0  # messages among the jobs
        self.link_handlers = {
            wire.Zone: partial(self._receive, self._on_zone),
            wire.Dreq: partial(self._receive, self._on_dreq),
            wire.Prep: partial(self._receive, self._on_prep),
            wire.Nrep: partial(self._receive, self._on_nrep),
        }

    def start(self) -> None:
        interval = self._endpoint.config.optimize_interval
        timer = PeriodicTimer(self._env, interval, lambda: self._jobs.submit(self._tick(), "period"))
        timer.set(self._env.random.random())

    def _receive(self, handler: Handler, link: LinkId, message: wire.Message) -> None:
        if self._queued >= MAX_QUEUED:
            self._endpoint.dropped("many_discoveries")
            return
        self._queued += 1
        self._jobs.submit(self._handle(handler, link, message))

    def _handle(self, handler: Handler, link: LinkId, message: wire.Message) -> Job:
        self._queued -= 1
        yield MESSAGE_STEPS
        yield from self._synchronize()
        if link in self._links and (link in self._zones or type(message) is wire.Zone):
            yield from handler(link, message) or ()
        else:
            self._endpoint.dropped("misplaced")

    def _synchronize(self) -> Job:
        """Apply changes of links and subscriptions. This runs first, so ZONE precedes any request or reply."""
        for link in [link for link in self._links if link not in self._ctx.links]:
            for by_link in (self._links, self._zones, self._covered, self._searches, self._blocked):
                by_link.pop(link, None)
        changed = yield from self._update_local_zone()
        new = [link for link in self._ctx.links if link not in self._links]
        self._links |= dict.fromkeys(new)
        if recipients := list(self._links) if changed else new:
            self._ctx.channels.send(recipients, wire.Zone(sorted_filters(self._zone)))

    # ---- starting the reconfiguration (4.4, 4.5)
    def _restart_searches(self) -> None:
        self._searches = {link: Search() for link in self._zones}

    def _tick(self) -> Job:
        yield from self._synchronize()
        yield from self._update_link_zones()
        for link, search in list(self._searches.items()):
            if search.backoff:
                search.backoff -= 1
                continue
            search.tries += 1
            search.backoff = self._env.random.randrange(2**search.tries)  # separates requests that collided
            if not (yield from self._send_request(link)) or search.tries == MAX_TRIES:
                self._searches.pop(link, None)

    def _update_local_zone(self) -> Generator[int, None, bool]:
        """Recompute the local zone and return whether it changed. Growth triggers a search."""
        table = self._ctx.table
        clients = [hop for hop in table.by_hop() if type(hop) is str]
        digests = [table.digest(client) for client in clients]
        if digests == self._digests:
            return False
        self._digests = digests
        subscribed = {filter_.plain for client in clients for filter_ in table.filters_of(client).values()}
        before = self._zone
        self._zone = truncate_zone(subscribed)
        if self._zone != subscribed:
            self._env.record("zone_truncated", filters=len(subscribed), kept=len(self._zone))
        if (yield from self._overlap(self._zone, self._zone, before)):
            self._restart_searches()
        return self._zone != before

    def _update_link_zones(self) -> Job:
        for link in self._zones:
            digest, size = self._covered.get(link, (digest_of(()), 0.0))
            if digest != (present := self._ctx.table.digest(link)):
                self._covered[link] = present, (yield from self._overlap(self._zone, self._link_zone(link)))
                if exceeds(self._covered[link][1], size):
                    self._searches[link] = Search()

    def _on_zone(self, link: LinkId, message: wire.Zone) -> None:
        """Store a neighbor's zone. Search if the zone has shrunk (4.4) or the neighbor is new."""
        zone = frozenset(message.filters)
        before = self._zones.get(link)
        if not is_valid_zone(message.filters):
            self._endpoint.dropped("bad_zone")
            return
        self._zones[link] = zone
        if before is None or not zone >= before:
            self._restart_searches()

    def _send_request(self, link: LinkId) -> Generator[int, None, bool]:
        """Send a DREQ unless the link is blocked. Return whether a better neighbor may lie behind the link."""
        known = EMPTY_ZONE
        if self._by_share:  # each zone is counted only once (5.2)
            others = (filter_ for other, zone in self._zones.items() if other != link for filter_ in zone)
            known = truncate_zone((yield from overlapping(others, sorted_filters(self._zone))))
        threshold = yield from self._overlap(self._zone, self._zones[link], known)
        if not exceeds((yield from self._overlap(self._zone, self._link_zone(link), known)), threshold):
            return False
        if self._blocking(link) is None:
            self._number = (self._number + 1) % 2**32
            self._forward(
                None,
                link,
                wire.Dreq(self._number, (), sorted_filters(self._zone), sorted_filters(known), threshold, False),
            )
        return True

    # ---- discovery (4.5)
    def _on_dreq(self, link: LinkId, message: wire.Dreq) -> Job:
        route = message.route
        zone = frozenset(message.zone)
        known = frozenset(message.known)
        if not (
            route[-1:] == (link.other_end(self._local),)
            and len(set(route)) == len(route) < MAX_ROUTE
            and 0 <= message.threshold <= 1
            and is_valid_zone(message.zone)
            and is_valid_zone(message.known)
        ):
            self._endpoint.dropped("bad_discovery")
            return
        refuse = partial(self._refuse, link, route[0], message.number)
        if not self._endpoint.limiter.allow("discovery_requests", link.other_end(self._local)):
            self._endpoint.dropped("many_discoveries")
            return refuse(again=True)
        if self._local in route or self._blocking(link) is not None:  # an exchange can lead a request back here
            return refuse(again=True)
        if len(route) > 1 and exceeds((yield from self._overlap(zone, self._zone, known)), message.threshold):
            if self._may_link(route[0]):
                reply = wire.Prep(message.number, (*route, self._local), sorted_filters(self._zone), ())
                return self._ctx.channels.send([link], reply)
            message = message._replace(missed=True)
        out_link = None
        if len(route) + 1 < MAX_ROUTE:
            out_link = yield from self._best_link(link, zone, known, message.threshold)
        if out_link is None:
            # During an exchange, the table may lack filters that are moving to the new link.
            refuse(again=message.missed or self._ctx.exchanger.busy)
        elif self._blocking(out_link) is not None:
            refuse(again=True)
        else:
            self._forward(link, out_link, message)

    def _best_link(
        self, in_link: LinkId, zone: Zone, known: Zone, threshold: float
    ) -> Generator[int, None, LinkId | None]:
        """Return the link with the highest associativity above the threshold, breaking ties at random."""
        sizes = {}
        for link in [link for link in self._links if link != in_link]:
            sizes[link] = yield from self._overlap(zone, self._link_zone(link), known)
        best = max(sizes.values(), default=0.0)
        if not exceeds(best, threshold):
            return None
        return self._env.random.choice([link for link, size in sizes.items() if not exceeds(best, size)])

    def _forward(self, in_link: LinkId | None, out_link: LinkId, message: wire.Dreq) -> None:
        route = (*message.route, self._local)
        request = Request(message.number, route, in_link, out_link, self._env.now() + REQUEST_TIMEOUT)
        self._blocked |= {link: request for link in (in_link, out_link) if link is not None}
        self._ctx.channels.send([out_link], message._replace(route=route))

    def _refuse(self, in_link: LinkId | None, initiator: int, number: int, again: bool) -> None:
        """Send NREP. Conflicting requests are refused instead of queued, so they cannot deadlock."""
        if in_link in self._links:
            self._ctx.channels.send([in_link], wire.Nrep(number, initiator, again))

    def _blocking(self, link: LinkId) -> Request | None:
        request = self._blocked.get(link)
        return request if request is not None and self._env.now() < request.expires_at else None

    def _release(self, request: Request) -> None:
        self._blocked = {link: other for link, other in self._blocked.items() if other is not request}

    def _match_reply(self, link: LinkId, initiator: int, number: int) -> Request | None:
        """Return the pending request that a reply over this link answers, if any."""
        request = self._blocking(link)
        if request is None or (request.out_link, request.route[0], request.number) != (link, initiator, number):
            return None
        return request

    def _on_nrep(self, link: LinkId, message: wire.Nrep) -> None:
        request = self._match_reply(link, message.initiator, message.number)
        if request is None:
            self._endpoint.dropped("late")
            return
        self._release(request)
        self._refuse(request.in_link, message.initiator, message.number, message.again)
        search = self._searches.get(link)
        if (
            request.in_link is None and not message.again and search is not None and search.tries
        ):  # otherwise the search was triggered again meanwhile
            del self._searches[link]

    def _on_prep(self, link: LinkId, message: wire.Prep) -> Job:
        cycle = message.route
        zone = frozenset(message.zone)
        request = self._match_reply(link, cycle[0], message.number) if cycle else None
        if request is None:
            self._endpoint.dropped("late")
            return
        if not (
            len(cycle) > 2
            and cycle[: len(request.route) + 1] == (*request.route, link.other_end(self._local))
            and len(set(cycle)) == len(cycle) == len(request.route) + 1 + len(message.shared)
            and all(0 <= size <= 1 for size in message.shared)
            and is_valid_zone(message.zone)
        ):
            self._endpoint.dropped("bad_discovery")
            return
        self._release(request)
        shared = ((yield from self._overlap(self._zone, self._zones[link])), *message.shared)
        if request.in_link is None:
            yield from self._rearrange(link, cycle, zone, shared)
        elif request.in_link in self._links:
            self._ctx.channels.send([request.in_link], message._replace(shared=shared))

    # ---- rearrangement (4.5, 5.1)
    def _rearrange(self, first: LinkId, cycle: Route, zone: Zone, shared: Sequence[float]) -> Job:
        """Link to cycle[-1], which has `zone`, if that is a gain. `shared` is the associativity of each path link."""
        if self._ctx.exchanger.busy or not self._may_link(cycle[-1]):
            return
        if self._by_share and len(self._zones) < len(self._links):
            return  # AS' is not known until a new neighbor has announced its zone
        weakest = next(index for index, size in enumerate(shared) if not exceeds(size, min(shared)))
        before = yield from self._associativity(list(self._zones.values()))
        new = yield from self._overlap(self._zone, zone)
        removable = [0]  # positions of links on the path
        if self._drop_weakest:
            removable = [weakest, 0]
        for old in removable:
            staying = [kept for link, kept in self._zones.items() if old or link != first]
            after = yield from self._associativity([zone, *staying])
            if exceeds(new, shared[old]) and exceeds(after, before):
                ends = list(cycle[old : old + 2])
                self._env.record("associativity_proposed", cycle=list(cycle), removed=ends, before=before, after=after)
                # If it is refused, the search goes on. If it succeeds, the new link triggers the next.
                self._ctx.exchanger.exchange(cycle, old)
                return

    def _associativity(self, neighbors: Sequence[Zone]) -> Size:
        """Return this broker's AS (4.2) or AS' (5.2) with these neighbors, as a fraction of its own zone."""
        whole = yield from self._overlap(self._zone, self._zone)
        if not whole:
            return 0.0
        if self._by_share:
            return (yield from self._overlap(self._zone, EMPTY_ZONE.union(*neighbors))) / whole / len(neighbors)
        sizes = {}
        for index, zone in enumerate(neighbors):
            sizes[index] = yield from self._overlap(self._zone, zone)
        return math.fsum(sizes.values()) / whole

    def _may_link(self, other: NodeId) -> bool:
        return self._ctx.costs.link_cost(other) is not None

    # ---- zones
    def _link_zone(self, link: LinkId) -> Zone:
        """Return the zone that a link covers (3.3)."""
        return frozenset(filter_.plain for filter_ in self._ctx.table.filters_of(link).values())

    def _overlap(self, x: Zone, y: Zone, without: Zone = EMPTY_ZONE) -> Size:
        """Return the size of the intersection of x and y outside `without`, or 0 if it is too complex to measure."""
        yield len(y) // 4
        key = tuple(frozenset([filter_.hash for filter_ in zone]) for zone in (x, y, without))
        size = self._cache.get(key)
        if size is None:
            try:
                size = yield from measure_overlap(x, y, without)
            except ZoneError:
                self._endpoint.dropped("zone_too_complex")
                return 0.0
        self._cache.put(key, size)
        return size
