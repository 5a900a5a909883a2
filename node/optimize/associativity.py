"""Associativity: a broker links to a broker whose subscriptions overlap its own more than a neighbor's do.

virgillito-event-routing-reconfiguration, sections 4.2 to 5.2. A DREQ follows the routing tables to the first better
neighbor. PREP or NREP comes back the same way, and the planned exchange does the rest. We depart from the print in
four ways (docs/concepts/optimization.md):

- The threshold is the associativity with the present neighbor, as the prose of 4.5 says. The printed formula,
  AS(X, Z_k) - a_sk, finds nobody when a_sk is 0, which is the case in the paper's own example.
- A routing table does not show a neighbor's own zone, so neighbors tell each other (ZONE).
- The tree changes for other reasons too, so a new neighbor and more associativity behind a link also start a search.
- The new link must have more associativity than the dropped one. The sum over the tree thus rises with each exchange,
  and exchanges end when subscriptions stop changing.

Measuring zones can take seconds. Messages and periods are therefore jobs, which run in order and in slices
(util/workqueue.py). Only jobs change this part's state, but the tree and the table may change between two slices.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Generator, Iterable, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any, NamedTuple

from roamcast.node import wire
from roamcast.node.filters import Filter
from roamcast.node.filters.zones import EMPTY_ZONE, Size, Zone, ZoneError, measure_overlap, overlapping
from roamcast.node.interfaces import LinkHandlers
from roamcast.node.optimize import Context
from roamcast.node.routing.table import digest_of
from roamcast.node.types import EventId, LinkId, NodeId, Route
from roamcast.node.util.containers import BoundedDict
from roamcast.node.util.timers import PeriodicTimer
from roamcast.node.util.workqueue import Job, Lane

MAX_ZONE = 64  # filters of a zone in a message (schema/messages.toml)
MAX_ZONE_BYTES = 8192
MAX_ZONE_STEPS = 2900  # to decode it; a DREQ has two zones and a route, within wire.MAX_STEPS
MAX_ROUTE = 64  # brokers, likewise
TRIES = 6  # requests over one link after a trigger; the pauses between them double
PATIENCE = 10.0  # s that a request blocks a link if no reply comes
MAX_WAITING = 64  # messages that wait for a slice
SIZES = 32  # that are remembered
ROUNDING = 1e-9  # sizes that differ by less than this share are equal

Handler = Callable[[LinkId, Any], Job | None]


class Request(NamedTuple):
    """A DREQ that has passed this broker and awaits its reply. It blocks both its links."""

    number: int
    route: Route  # from the initiator to this broker
    back: LinkId | None  # None at the initiator
    onward: LinkId
    until: float  # s


@dataclass
class Search:
    """The requests that are still to be made over one link."""

    tries: int = 0  # made so far
    pause: int = 0  # periods to let pass before the next


def exceeds(one: float, other: float) -> bool:
    return one > other * (1 + ROUNDING)


def bounded(filters: Iterable[Filter]) -> Zone:
    """As many of these filters as a message carries, the shortest first."""
    kept, size, steps = [], 0, 0
    for one in sorted(set(filters), key=lambda one: (len(one.key), one.key))[:MAX_ZONE]:
        size, steps = size + len(one.key), steps + wire.filter_steps(one)
        if size > MAX_ZONE_BYTES or steps > MAX_ZONE_STEPS:
            break
        kept.append(one)
    return frozenset(kept)


def is_zone(filters: Sequence[Filter]) -> bool:
    """Whether a broker can have listed these. Repeats would let a message grow beyond what can be passed on."""
    return len(bounded(filters)) == len(filters)


def listed(zone: Zone) -> tuple[Filter, ...]:
    return tuple(sorted(zone, key=lambda one: one.key))


class Associativity:
    def __init__(self, ctx: Context) -> None:
        self._ctx = ctx
        self._host, self._env, self._local = ctx.endpoint, ctx.endpoint.env, ctx.endpoint.local.node
        self._by_share = ctx.endpoint.config.associativity_metric == "share"
        self._drop_weakest = ctx.endpoint.config.associativity_drop == "weakest"
        self._zone = EMPTY_ZONE
        self._stale = True  # the clients may have changed their subscriptions
        self._links: dict[LinkId, None] = {}  # those that know this broker's zone
        self._zones: dict[LinkId, Zone] = {}  # of the neighbors that have told theirs
        self._covered: dict[LinkId, tuple[bytes, float]] = {}  # digest and associativity of each link's zone
        self._searches: dict[LinkId, Search] = {}
        self._blocked: dict[LinkId, Request] = {}
        self._number = 0  # of this broker's last request
        self._sizes: BoundedDict[tuple[frozenset[bytes], ...], float] = BoundedDict(
            SIZES
        )  # hashes keep no filters alive
        self._jobs = Lane(ctx.endpoint.work)
        self._waiting = 0  # messages among the jobs
        self.link_handlers: LinkHandlers = {
            wire.Zone: partial(self._receive, self._on_zone),
            wire.Dreq: partial(self._receive, self._on_dreq),
            wire.Prep: partial(self._receive, self._on_prep),
            wire.Nrep: partial(self._receive, self._on_nrep),
        }

    def start(self) -> None:
        PeriodicTimer(self._env, self._host.config.optimize_interval, self._period).set(self._env.random.random())

    def consumed(self, event: EventId) -> None:
        """Only subscriptions count."""

    def subscriptions_changed(self) -> None:
        self._stale = True

    def _receive(self, handler: Handler, link: LinkId, message: wire.Message) -> None:
        if self._waiting >= MAX_WAITING:
            self._host.dropped("many_discoveries")
            return
        self._waiting += 1
        self._jobs.submit(self._handling(handler, link, message))

    def _handling(self, handler: Handler, link: LinkId, message: wire.Message) -> Job:
        self._waiting -= 1
        yield 64
        yield from self._catch_up()
        if link in self._links and (link in self._zones or type(message) is wire.Zone):
            yield from handler(link, message) or ()
        else:
            self._host.dropped("misplaced")

    def _catch_up(self) -> Job:
        """Follow the tree and the clients. On every link, ZONE thus goes before any request or reply."""
        for link in [link for link in self._links if link not in self._ctx.links]:
            for of_links in (self._links, self._zones, self._covered, self._searches, self._blocked):
                of_links.pop(link, None)
        changed = self._stale and (yield from self._look_at_clients())
        new = [link for link in self._ctx.links if link not in self._links]
        self._links |= dict.fromkeys(new)
        if untold := list(self._links) if changed else new:
            self._ctx.channels.send(untold, wire.Zone(listed(self._zone)))

    # ---- starting the reconfiguration (4.4, 4.5) ------------------------------------------------------------
    def _trigger(self) -> None:
        self._searches = {link: Search() for link in self._zones}

    def _period(self) -> None:
        self._jobs.submit(self._tick(), "period")

    def _tick(self) -> Job:
        yield from self._catch_up()
        yield from self._look_behind_links()
        for link, search in list(self._searches.items()):
            if search.pause:
                search.pause -= 1
                continue
            search.tries += 1
            search.pause = self._env.random.randrange(2**search.tries)  # at random, so that two that crossed part
            if not (yield from self._ask(link)) or search.tries == TRIES:
                self._searches.pop(link, None)

    def _look_at_clients(self) -> Generator[int, None, bool]:
        """Whether this broker's filters have changed. Only a zone that grows triggers a search here."""
        self._stale = False
        table = self._ctx.table.by_hop()
        subscribed = {one.plain for hop, filters in table.items() if type(hop) is str for one in filters.values()}
        before, self._zone = self._zone, bounded(subscribed)
        if self._zone != subscribed:
            self._env.record("zone_cut", filters=len(subscribed), kept=len(self._zone))
        if (yield from self._size(self._zone, self._zone, before)):
            self._trigger()
        return self._zone != before

    def _look_behind_links(self) -> Job:
        for link in self._zones:
            digest, size = self._covered.get(link, (digest_of(()), 0.0))
            if digest != (present := self._ctx.table.digest(link)):
                self._covered[link] = present, (yield from self._size(self._zone, self._behind(link)))
                if exceeds(self._covered[link][1], size):
                    self._searches[link] = Search()

    def _on_zone(self, link: LinkId, message: wire.Zone) -> None:
        """A neighbor whose zone shrinks triggers a search (4.4), and so does a new neighbor."""
        zone, before = frozenset(message.filters), self._zones.get(link)
        if not is_zone(message.filters):
            self._host.dropped("bad_zone")
            return
        self._zones[link] = zone
        if before is None or not zone >= before:
            self._trigger()

    def _ask(self, link: LinkId) -> Generator[int, None, bool]:
        """Send a DREQ unless the link is blocked. False if the table shows no better neighbor behind the link."""
        known = EMPTY_ZONE
        if self._by_share:  # each zone is counted only once (5.2)
            others = (one for other, zone in self._zones.items() if other != link for one in zone)
            known = bounded((yield from overlapping(others, listed(self._zone))))
        threshold = yield from self._size(self._zone, self._zones[link], known)
        if not exceeds((yield from self._size(self._zone, self._behind(link), known)), threshold):
            return False
        if self._blocking(link) is None:
            self._number = (self._number + 1) % 2**32
            self._pass_on(None, link, wire.Dreq(self._number, (), listed(self._zone), listed(known), threshold, False))
        return True

    # ---- discovery (4.5) ------------------------------------------------------------------------------------
    def _on_dreq(self, link: LinkId, message: wire.Dreq) -> Job:
        route, zone, known = message.route, frozenset(message.zone), frozenset(message.known)
        if not (
            route[-1:] == (link.other_end(self._local),)
            and len(set(route)) == len(route) < MAX_ROUTE
            and 0 <= message.threshold <= 1
            and is_zone(message.zone)
            and is_zone(message.known)
        ):
            self._host.dropped("bad_discovery")
            return
        refuse = partial(self._refuse, link, route[0], message.number)
        if not self._host.limiter.allow("discovery_requests", link.other_end(self._local)):
            self._host.dropped("many_discoveries")
            return refuse(again=True)
        if self._local in route:  # an exchange has bent its way back here
            return refuse(again=True)
        if self._blocking(link) is not None:
            return refuse(again=True)
        if len(route) > 1 and exceeds((yield from self._size(zone, self._zone, known)), message.threshold):
            if self._may_link(route[0]):
                reply = wire.Prep(message.number, (*route, self._local), listed(self._zone), ())
                return self._ctx.channels.send([link], reply)
            message = message._replace(missed=True)
        onward = None
        if len(route) + 1 < MAX_ROUTE:
            onward = yield from self._best_link(link, zone, known, message.threshold)
        if onward is None:
            refuse(again=message.missed)
        elif self._blocking(onward) is not None:
            refuse(again=True)
        else:
            self._pass_on(link, onward, message)

    def _best_link(
        self, back: LinkId, zone: Zone, known: Zone, threshold: float
    ) -> Generator[int, None, LinkId | None]:
        """The link with the most associativity above the threshold; one of several equals at random."""
        sizes = {}
        for link in [link for link in self._links if link != back]:
            sizes[link] = yield from self._size(zone, self._behind(link), known)
        most = max(sizes.values(), default=0.0)
        if not exceeds(most, threshold):
            return None
        return self._env.random.choice([link for link, size in sizes.items() if not exceeds(most, size)])

    def _pass_on(self, back: LinkId | None, onward: LinkId, message: wire.Dreq) -> None:
        route = (*message.route, self._local)
        request = Request(message.number, route, back, onward, self._env.now() + PATIENCE)
        self._blocked |= {link: request for link in (back, onward) if link is not None}
        self._ctx.channels.send([onward], message._replace(route=route))

    def _refuse(self, back: LinkId | None, initiator: int, number: int, again: bool) -> None:
        """A request never waits for another, so none can deadlock."""
        if back in self._links:
            self._ctx.channels.send([back], wire.Nrep(number, initiator, again))

    def _blocking(self, link: LinkId) -> Request | None:
        request = self._blocked.get(link)
        return request if request is not None and self._env.now() < request.until else None

    def _release(self, request: Request) -> None:
        self._blocked = {link: other for link, other in self._blocked.items() if other is not request}

    def _answered(self, link: LinkId, initiator: int, number: int) -> Request | None:
        """The request that a reply over this link belongs to, if it is still open."""
        request = self._blocking(link)
        if request is None or (request.onward, request.route[0], request.number) != (link, initiator, number):
            return None
        return request

    def _on_nrep(self, link: LinkId, message: wire.Nrep) -> None:
        request = self._answered(link, message.initiator, message.number)
        if request is None:
            self._host.dropped("late")
            return
        self._release(request)
        self._refuse(request.back, message.initiator, message.number, message.again)
        search = self._searches.get(link)
        if request.back is None and not message.again and search is not None and search.tries:  # else triggered since
            del self._searches[link]

    def _on_prep(self, link: LinkId, message: wire.Prep) -> Job:
        cycle, zone = message.route, frozenset(message.zone)
        request = self._answered(link, cycle[0], message.number) if cycle else None
        if request is None:
            self._host.dropped("late")
            return
        if not (
            len(cycle) > 2
            and cycle[: len(request.route) + 1] == (*request.route, link.other_end(self._local))
            and len(set(cycle)) == len(cycle) == len(request.route) + 1 + len(message.shared)
            and all(0 <= size <= 1 for size in message.shared)
            and is_zone(message.zone)
        ):
            self._host.dropped("bad_discovery")
            return
        self._release(request)
        shared = ((yield from self._size(self._zone, self._zones[link])), *message.shared)
        if request.back is None:
            yield from self._rearrange(link, cycle, zone, shared)
        elif request.back in self._links:
            self._ctx.channels.send([request.back], message._replace(shared=shared))

    # ---- rearrangement (4.5, 5.1) ---------------------------------------------------------------------------
    def _rearrange(self, first: LinkId, cycle: Route, zone: Zone, shared: Sequence[float]) -> Job:
        """Link to the last of `cycle`, whose zone is `zone`. `shared`: the associativity of each link on the way."""
        if self._ctx.exchanger.busy or not self._may_link(cycle[-1]):
            return
        if self._by_share and len(self._zones) < len(self._links):
            return  # AS' is not known until a new neighbor has told its zone
        weakest = next(at for at, size in enumerate(shared) if not exceeds(size, min(shared)))
        before = yield from self._overall(list(self._zones.values()))
        new = yield from self._size(self._zone, zone)
        for old in (weakest, 0) if self._drop_weakest else (0,):
            staying = [kept for link, kept in self._zones.items() if old or link != first]
            after = yield from self._overall([zone, *staying])
            if exceeds(new, shared[old]) and exceeds(after, before):
                ends = list(cycle[old : old + 2])
                self._env.record("associativity_proposed", cycle=list(cycle), removed=ends, before=before, after=after)
                # If it is refused, the search goes on. If it succeeds, the new link triggers the next.
                self._ctx.exchanger.exchange(cycle, old)
                return

    def _overall(self, neighbors: Sequence[Zone]) -> Size:
        """AS of 4.2, or AS' of 5.2, of this broker with these neighbors; both as shares of its own zone."""
        whole = yield from self._size(self._zone, self._zone)
        if not whole:
            return 0.0
        if self._by_share:
            return (yield from self._size(self._zone, EMPTY_ZONE.union(*neighbors))) / whole / len(neighbors)
        sizes = {}
        for at, zone in enumerate(neighbors):
            sizes[at] = yield from self._size(self._zone, zone)
        return math.fsum(sizes.values()) / whole

    def _may_link(self, other: NodeId) -> bool:
        return self._ctx.costs.link_cost(other) is not None

    # ---- zones ------------------------------------------------------------------------------------------------
    def _behind(self, link: LinkId) -> Zone:
        """The zone that a link covers (3.3)."""
        return frozenset(one.plain for one in self._ctx.table.filters_of(link).values())

    def _size(self, x: Zone, y: Zone, without: Zone = EMPTY_ZONE) -> Size:
        """Zones that cannot be measured are counted, and taken to share nothing."""
        yield len(y) // 4
        key = tuple(frozenset([one.hash for one in zone]) for zone in (x, y, without))
        size = self._sizes.get(key)
        if size is None:
            try:
                size = yield from measure_overlap(x, y, without)
            except ZoneError:
                self._host.dropped("intricate_zone")
                return 0.0
        self._sizes.put(key, size)
        return size
