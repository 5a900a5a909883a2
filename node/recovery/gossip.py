"""What the four algorithms share: rounds, the way of gossip over the tree, answers given and answers got.

costa-epidemic-reliability, section 4 (the common structure: startGossipRound by a timer, handleGossipMsg). Where the
paper leaves it open: gossip goes "towards one or more subscribers" by one of the links that want its pattern, drawn at
random, and each of the others with probability 1/2; it carries its route, so that answers find back and
nothing goes in a circle; a round that has nothing to say sends nothing; an answer counts only if it was asked for.
"""

from __future__ import annotations

from roamcast.node import wire
from roamcast.node.environment import Timer
from roamcast.node.filters import Filter, covers
from roamcast.node.interfaces import LinkHandlers, RoutedHandlers
from roamcast.node.recovery import Context
from roamcast.node.recovery.answers import Answers
from roamcast.node.recovery.cache import Cache
from roamcast.node.recovery.digest import Digest, too_large
from roamcast.node.recovery.interval import Interval
from roamcast.node.routing.duplicates import RecoveredEvents, SeenEvents
from roamcast.node.types import EventId, LinkId, NodeId, Route, is_valid_route_record
from roamcast.node.util.ratelimit import Limit, Rate
from roamcast.node.wire.events import AnyEvent, id_of, record_fields

FARTHEST = 64  # ids in a route (schema/messages.toml)
HANDLED = 256  # messages of one neighbor in a gossip interval; more are turned away


class Gossip:
    """The common part; see node/recovery/__init__.py for what it offers and calls. An algorithm adds
    `start_round() -> bool`, whether it sent anything, and `asked_for(event)`."""

    def __init__(self, ctx: Context) -> None:
        self._endpoint, self._channels, self._source_router, self._table, self._seen, self._delivery, _ = ctx
        self._local = self._endpoint.local.node
        self._env, self._config = env, config = self._endpoint.env, self._endpoint.config
        self._chance = env.random
        self.cache = Cache(config.cache_bytes, config.cache_lifetime, config.cache_eviction, env.now, env.random)
        self._answers = Answers(self._endpoint, self._source_router)
        # apart from what the tree brought: that must be passed on whatever was recovered
        self._recovered = SeenEvents(env.now, True) if config.signatures else RecoveredEvents(env.now)
        self._interval = Interval(config.gossip_interval, config.gossip_adaptive, env.random)
        self._timer: Timer | None = None
        self._useful = False  # something was missing, here or elsewhere, since the last round
        rate = Rate(burst=HANDLED, per_second=HANDLED / config.gossip_interval)
        self._endpoint.limiter.configure("gossip_messages", Limit(per_neighbor=rate))
        self.link_handlers: LinkHandlers = {}
        self.routed_handlers: RoutedHandlers = {wire.GossipAnswer: self._answered}

    # ---- rounds ---------------------------------------------------------------------------------
    def start(self) -> None:
        self._schedule_round()

    def _schedule_round(self) -> None:
        self._timer = self._env.call_later(self._interval.draw(), self._round)

    def _round(self) -> None:
        if not self._useful:
            self._interval.idle()
        self._useful = False
        self.start_round()
        self._schedule_round()

    def busy(self) -> None:
        """There is something to recover: the next round is not farther than the shortest interval."""
        self._useful = True
        if self._interval.busy() and self._timer is not None:
            self._timer.cancel()
            self._schedule_round()

    def start_round(self) -> bool:
        raise NotImplementedError

    # ---- what the routing tells; a pull has more to do in them -----------------------------------------
    def process_event(
        self, event: AnyEvent, arrival: LinkId | None, clients: list[str], published_at: float | None = None
    ) -> tuple[AnyEvent, list[str]]:
        self.cache.add(event, arrival is None or bool(clients), published_at)
        return event, self._not_recovered(event, arrival, clients, published_at)

    def link_subscribed(self, link: LinkId, key: bytes) -> None: ...
    def link_unsubscribed(self, wanted: Filter) -> None: ...
    def client_subscribed(self, key: bytes) -> None: ...
    def client_unsubscribed(self, key: bytes) -> None: ...

    def _not_recovered(
        self, event: AnyEvent, arrival: LinkId | None, clients: list[str], published_at: float | None
    ) -> list[str]:
        """The clients, unless they have had this event from a cache."""
        if clients and self._recovered.has(*event[:4], published_at):
            self._env.record("duplicate", **record_fields(event), link=str(arrival))
            return []
        return clients

    # ---- the way of gossip -------------------------------------------------------------------------------
    def subscribed(self, key: bytes) -> bool:
        """Whether a local client wants this pattern (with covering: one that it covers, or that covers it)."""
        return any(map(self._table.is_local, self._patterns(key)))

    def towards(self, key: bytes, route: Route) -> list[LinkId]:
        """One or more of the links that want the pattern, none of them to who is in the route; none if there are
        none."""
        hops = dict.fromkeys(hop for pattern in self._patterns(key) for hop in self._table.hops_of(pattern))
        links = [hop for hop in hops if type(hop) is LinkId and hop.other_end(self._local) not in route]
        if not links or len(route) >= FARTHEST:
            return []
        first = links[int(self._chance.random() * len(links))]
        return [link for link in links if link is first or self._chance.random() < 0.5]

    def _filter_of(self, key: bytes) -> Filter | None:
        return self._table.filter(key) if self._table.hops_of(key) else None

    def _patterns(self, key: bytes) -> list[bytes]:
        if self._config.forwarding == "covering" and (pattern := self._filter_of(key)) is not None:
            # what a filter covers was not told where that filter was, so its events are to be had under its name
            return [key, *(other.hash for other in self._related(pattern))]
        return [key]

    def _related(self, wanted: Filter) -> list[Filter]:
        """Return the other filters of the table that cover `wanted` or are covered by it."""
        index = self._table.cover
        candidates = self._table.distinct() if index is None else index.wider(wanted)[0] + index.narrower(wanted)[0]
        return [one for one in candidates if one.hash != wanted.hash and (covers(wanted, one) or covers(one, wanted))]

    def came_well(self, link: LinkId, route: Route, digest: Digest) -> bool:
        """Whether gossip from this link may be listened to; what may not is counted."""
        if not is_valid_route_record(route, self._local, link.other_end(self._local)):
            self._endpoint.dropped("bad_route")
            return False
        return self.in_bounds(route[-1], digest)

    def in_bounds(self, sender: NodeId, digest: Digest) -> bool:
        """Whether a digest from this neighbor is looked through."""
        if not self.may_ask(sender):
            return False
        if too_large(digest):
            self._endpoint.dropped("digest")
            return False
        return True

    def may_ask(self, sender: NodeId) -> bool:
        """Whether this neighbor has sent no more than is handled."""
        allowed = self._endpoint.limiter.allow("gossip_messages", sender)
        if not allowed:
            self._endpoint.dropped("flooded")
        return allowed

    # ---- answers ---------------------------------------------------------------------------------------
    def has_received(self, name: EventId, published_at: float | None = None) -> bool:
        """isReceived of figure 2. `published_at`: when it was published (s); if unknown, as early as caches go back."""
        published_at = self._env.now() - self._config.cache_lifetime if published_at is None else published_at
        cached = self.cache.published_at(name) is not None  # forged numbers can push each other out of the other two
        return cached or self._seen.contains(*name, published_at) or self._recovered.contains(*name)

    def answer(self, route: Route, event: AnyEvent) -> None:
        """Send a cached event along a route, this node's id first."""
        self.busy()
        published_at = self.cache.published_at(id_of(event))
        self._answers.put(route, event, self._env.now() if published_at is None else published_at)

    def asked_for(self, event: AnyEvent) -> tuple[float, int] | None:
        """Since when an event was missed and how many rounds asked for it; None if none did."""
        raise NotImplementedError

    def _answered(self, route: Route, message: wire.GossipAnswer) -> None:
        event = message.event
        if not isinstance(event, (wire.Event, wire.TaggedEvent)):
            self._endpoint.dropped("misplaced")
            return
        asked = self.asked_for(event)
        published_at = self._env.now() - message.age / 1000
        if self.has_received(id_of(event), published_at):
            self._endpoint.dropped("late")
        elif asked is None:
            self._endpoint.dropped("unasked")
        else:
            self._recovered.add_if_new(*event[:4], published_at)
            hops = min(event.hop_count + len(route) - 1, 255)
            event = event._replace(hop_count=hops)  # also for whoever recovers it from here
            self.cache.add(event._replace(route=()) if type(event) is wire.TaggedEvent else event, True, published_at)
            since, rounds = asked
            self._env.record(
                "event_recovered",
                **record_fields(event),
                giver=route[0],
                rounds=rounds,
                seconds=round(self._env.now() - since, 6),
            )
            self._delivery.deliver_recovered(event, published_at)
