"""Pull: reactive gossip with negative digests. The three algorithms share the tagging of events and loss detection.

Source: costa-epidemic-reliability, section 4.2. A gap in a counter, seen in an event or in COUNTERS, adds entries to
the lost buffer. The next gossip round requests them together (the paper's footnote 6).
"""

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.gossip.base import MAX_ROUTE, Gossip
from roamcast.extensions.papers.gossip.counters import (
    CounterAnnouncer,
    CounterId,
    CounterTable,
    PublisherCounters,
    tags_of,
)
from roamcast.extensions.papers.gossip.covered import CoveredPatterns
from roamcast.extensions.papers.gossip.digest import pack, unpack
from roamcast.extensions.papers.gossip.lost import Loss, LostBuffer
from roamcast.node.core.routing.recovery import Context
from roamcast.node.filters import Filter
from roamcast.node.types import LinkId, NodeId, Route, is_valid_route_record, route_index
from roamcast.node.util.containers import BoundedDict
from roamcast.node.wire.events import AnyEvent

MAX_LOSS_BURST = 1024  # losses detected at one instant; later numbers reveal the remaining gaps
MAX_ROUTES = 1024


class Pull(Gossip):
    records_routes = False  # whether events record the brokers that they visit

    def __init__(self, ctx: Context) -> None:
        super().__init__(ctx)
        self.lost = LostBuffer(self._config.lost_patience, self._env.now)
        self._published = PublisherCounters(self._config.cache_lifetime, self._env.now)
        self._latest = CounterTable(self._env.now)  # all patterns, for announcements
        self._expected = CounterTable(self._env.now)  # local patterns, for loss detection
        self._burst_size = 0
        self._burst_at = 0.0
        self._covered = CoveredPatterns(ctx, self._covered_pattern_added, self._published.withdraw)
        self._announcer = CounterAnnouncer(ctx, self._covered.links_for, self._latest)
        self.link_handlers |= {wire.Counters: self._counters_received}
        self.link_handlers |= self._covered.link_handlers

    def start(self) -> None:
        super().start()
        self._covered.start()

    def _pattern(self, key: bytes) -> Filter | None:
        pattern = self._covered.get(key)
        return super()._pattern(key) if pattern is None else pattern

    # ---- events ----
    def process_event(
        self, event: AnyEvent, in_link: LinkId | None, clients: list[str], published_at: float | None = None
    ) -> tuple[AnyEvent, list[str]]:
        # A roaming client's events stay untagged, because its next broker could not continue the counters.
        if in_link is None and event.source == self._local:
            event = self._tag(event)
        elif type(event) is wire.TaggedEvent:
            if event.route:
                event = event._replace(route=self._extend_route(event, in_link))
            time = self._env.now() if published_at is None else published_at
            for key, number in event.counters:
                for counters in (self._latest, self._expected):
                    counters.rewind_if_forged((key, event.source, event.epoch), number, time)
            self.lost.resolve(tags_of(event))
            self._update_counters(event, in_link)
        return super().process_event(event, in_link, clients, published_at)

    def _tag(self, event: AnyEvent) -> wire.TaggedEvent:
        """Return the event with a sequence number for each matching pattern of a remote subscriber."""
        matching = self._table.matching(event.attributes)
        remote = [key for key in matching if any(type(hop) is LinkId for hop in self._table.hops_of(key))]
        patterns = sorted(self._covered.matching(event.attributes).union(remote))
        counters = self._published.count(event.sequence, event.attributes, patterns)
        for key, number in counters:
            self._update_latest((key, event.source, event.epoch), number, None)
        return wire.TaggedEvent(*event[:7] + (counters, (self._local,) if self.records_routes else ()) + event[7:])

    def _extend_route(self, event: wire.TaggedEvent, in_link: LinkId | None) -> Route:
        """Return the event's route including this broker, or an empty route if it is invalid or too long."""
        if in_link is None:  # a planned exchange has removed the link
            return ()
        route = (*event.route, self._local)
        sender = in_link.other_end(self._local)
        if route[0] != event.source or not is_valid_route_record(event.route, self._local, sender):
            self._endpoint.dropped("bad_route")
        elif len(route) <= MAX_ROUTE:
            self._learn_route(route)
            return route
        return ()

    def _learn_route(self, route: Route) -> None:
        """Note a route from a publisher to this broker."""

    # ---- loss detection ----
    def _update_counters(self, event: wire.TaggedEvent, in_link: LinkId | None) -> None:
        for key, number in event.counters:
            counter = key, event.source, event.epoch
            self._update_latest(counter, number, in_link)
            self._detect_losses(counter, number, received=True)

    def _update_latest(self, counter: CounterId, number: int, in_link: LinkId | None) -> None:
        # With retransmission, the event itself is certain to carry the number to the subscribed links.
        if self._latest.update(counter, number) is not None and not self._config.retransmission:
            self._announcer.announce(counter, in_link, intervals=1.0)

    def _counters_received(self, link: LinkId, message: wire.Counters) -> None:
        if not self._accept(link.other_end(self._local)):
            return
        for key, rows in message.latest:
            for source, epoch, number in rows:
                counter = key, source, epoch
                if source != self._local and self._latest.update(counter, number) is not None:
                    self._announcer.announce(counter, link)
                    self._detect_losses(counter, number, received=False)

    def _detect_losses(self, counter: CounterId, number: int, received: bool) -> None:
        """Add the gap before `number` to the lost buffer, and `number` itself unless its event was `received`."""
        if (now := self._env.now()) != self._burst_at:
            self._burst_size = 0
            self._burst_at = now
        if self._burst_size >= MAX_LOSS_BURST or not self._table.is_local(counter[0]):
            return
        is_baseline = self._expected.get(counter) is None
        gap = self._expected.update(counter, number)
        if is_baseline or gap is None:
            return
        missed = list(gap)
        if not received:
            missed.append(number)
        for missing in missed:
            self.lost.add((*counter, missing))
            self._burst_size += 1
            self._reset_backoff()

    def _resolve_loss(self, event: AnyEvent) -> Loss | None:
        if type(event) is not wire.TaggedEvent or (loss := self.lost.resolve(tags_of(event))) is None:
            return None
        for key, number in event.counters:
            counter = key, event.source, event.epoch
            # A recovered event is not forwarded, so the other subscribers learn its numbers only from COUNTERS.
            if self._latest.update(counter, number) is not None:
                self._announcer.announce(counter, None)
            self._detect_losses(counter, number, received=True)
        self._reset_backoff()
        return loss

    # ---- subscriptions ----
    def link_subscribed(self, link: LinkId, key: bytes) -> None:
        self._covered.entry_added(key)
        for pattern in (key, *self._covered.covered_by(key)):
            self._send_baseline(link, pattern)

    def link_unsubscribed(self, pattern: Filter) -> None:
        self._published.withdraw(pattern)

    def client_subscribed(self, key: bytes) -> None:
        """Take the numbers known here as the baseline, because no neighbor will repeat them."""
        self._covered.entry_added(key)
        for counter in self._latest.of_pattern(key):
            if self._expected.get(counter) is None:
                self._expected.update(counter, self._latest.get(counter) or 0)

    def client_unsubscribed(self, key: bytes) -> None:
        self._expected.remove_pattern(key)
        self.lost.remove_pattern(key)

    def _covered_pattern_added(self, key: bytes) -> None:
        for link in self._covered.links_for(key):
            self._send_baseline(link, key)

    def _send_baseline(self, link: LinkId, key: bytes) -> None:
        """Announce all counters of a pattern, including this node's own."""
        self._latest.update((key, *self._endpoint.local), self._published.current(key))
        self._announcer.announce_pattern(link, key)


class SubscriberPull(Pull):
    """Routes gossip towards other subscribers of the pattern (figure 3, left).

    Unlike the figure, a broker removes the events that it has sent from the digest. Otherwise every cache on the route
    would send them again.
    """

    def __init__(self, ctx: Context) -> None:
        super().__init__(ctx)
        self.link_handlers |= {wire.SubscriberPull: self._gossip_received}

    def start_round(self) -> bool:
        """startGossipRound: request the lost events of a random local pattern."""
        for key in self._rng.sample(patterns := self.lost.patterns(), len(patterns)):
            if links := self._choose_links(key, (self._local,)):
                digest = pack(tag[1:] for tag in reversed(self.lost.of_pattern(key)))
                self.lost.count_round((key, source, epoch, number) for source, epoch, number in unpack(digest))
                self._channels.send(links, wire.SubscriberPull((self._local,), key, digest))
                return True
        return False

    def _gossip_received(self, link: LinkId, message: wire.SubscriberPull) -> None:
        """handleGossipMsg: a subscriber forwards with probability P_forward, and any other broker always."""
        if not self._accept_gossip(link, message.route, message.lost):
            return
        route = (*message.route, self._local)
        key = message.pattern
        remaining = []
        for identifier in unpack(message.lost):
            source, epoch, number = identifier
            if event := self.cache.get_by_tag((key, source, epoch, number)):
                self._reply(route[::-1], event)
            else:
                remaining.append(identifier)
        if not remaining or (self._is_subscribed(key) and self._rng.random() >= self._config.gossip_forward):
            return
        if links := self._choose_links(key, route):
            self._channels.send(links, wire.SubscriberPull(route, key, pack(remaining)))


class PublisherPull(Pull):
    """Routes gossip back along the route of the publisher's last event (figure 3, right).

    As in the paper's text, the first broker that has an event replies, and removes it from the digest.
    """

    records_routes = True

    def __init__(self, ctx: Context) -> None:
        super().__init__(ctx)
        self._routes: BoundedDict[NodeId, Route] = BoundedDict(MAX_ROUTES)  # from this node to each publisher
        self.routed_handlers |= {wire.PublisherPull: self._pull_received}

    def _learn_route(self, route: Route) -> None:
        self._routes.put(route[0], route[::-1])

    def start_round(self) -> bool:
        """startGossipRound: request the lost events of a random publisher."""
        publishers = [(source, epoch) for source, epoch in self.lost.publishers() if source in self._routes]
        if not publishers:
            return False
        source, epoch = publishers[int(self._rng.random() * len(publishers))]
        digest = pack((key, number) for key, _, _, number in reversed(self.lost.of_publisher(source, epoch)))
        self.lost.count_round((key, source, epoch, number) for key, number in unpack(digest))
        route = self._routes[source]
        self._source_router.send(route[:2], wire.PublisherPull(route, epoch, digest))
        return True

    def _pull_received(self, last_hop: Route, message: wire.PublisherPull) -> None:
        """handleGossipMsg"""
        route = message.route
        sender = last_hop[0]
        if not (index := route_index(route, self._local, sender)):
            self._endpoint.dropped("bad_route")
            return
        if not self._accept(sender, message.lost):
            return
        remaining = []
        for key, number in unpack(message.lost):
            if event := self.cache.get_by_tag((key, route[-1], message.epoch, number)):
                self._reply(route[index::-1], event)
            else:
                remaining.append((key, number))
        if remaining and index + 1 < len(route):
            self._source_router.send(
                route[index : index + 2], wire.PublisherPull(route, message.epoch, pack(remaining))
            )


class Combined(SubscriberPull, PublisherPull):
    """Each round uses subscriber pull with probability `gossip_subscribers`, and else publisher pull (section 5).

    If the chosen algorithm has nobody to ask, the round uses the other.
    """

    def start_round(self) -> bool:
        pulls = [SubscriberPull, PublisherPull]
        if self._rng.random() >= self._config.gossip_subscribers:
            pulls.reverse()
        return any(pull.start_round(self) for pull in pulls)
