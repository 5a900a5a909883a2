"""What the pulls share: events tagged at their source, losses noticed by the tags, the buffer of what is lost.

costa-epidemic-reliability, section 4.2. A loss is noticed when a number is higher than the one expected: in an
event that came, or in a neighbor's advertisement. It is asked for from the next gossip round on, with what else was
lost meanwhile (the paper's footnote 6).
"""

from __future__ import annotations

from roamcast.node import wire
from roamcast.node.filters import Filter
from roamcast.node.recovery import Context
from roamcast.node.recovery.adverts import Adverts
from roamcast.node.recovery.cache import Number
from roamcast.node.recovery.counters import Counter, Numbers, Published
from roamcast.node.recovery.covered import CoveredPatterns
from roamcast.node.recovery.gossip import FARTHEST, Gossip
from roamcast.node.recovery.lost import Lost
from roamcast.node.types import LinkId, is_valid_route_record
from roamcast.node.wire.events import AnyEvent

NOTICED = 1024  # losses in one input, and those of one counter more


class Pull(Gossip):
    routes = False  # whether events record the brokers that they meet

    def __init__(self, ctx: Context) -> None:
        super().__init__(ctx)
        config, now = self._config, self._env.now
        self.lost = Lost(config.lost_patience, now)
        self._published = Published(config.cache_lifetime, now)
        self._latest = Numbers(now)  # of whatever passes here
        self._expected = Numbers(now)  # of what local clients want
        self._noticed, self._noticed_at = 0, 0.0
        self._covered = CoveredPatterns(ctx, self._covered_pattern_added, self.link_unsubscribed)
        self._adverts = Adverts(self._endpoint, self._channels, self._covered.links_for, self._latest)
        self.link_handlers |= {wire.Counters: self._counters_received}
        self.link_handlers |= self._covered.link_handlers

    def start(self) -> None:
        super().start()
        self._covered.start()

    def _filter_of(self, key: bytes) -> Filter | None:
        pattern = self._covered.get(key)
        return super()._filter_of(key) if pattern is None else pattern

    # ---- events on their way -----------------------------------------------------------------------
    def process_event(
        self, event: AnyEvent, arrival: LinkId | None, clients: list[str], published_at: float | None = None
    ) -> tuple[AnyEvent, list[str]]:
        if (
            arrival is None and event.source == self._local
        ):  # a device's are not counted: its next broker would start anew
            event = self._tagged(event)
        elif type(event) is wire.TaggedEvent:
            # An event can outlive the link that brought it, during a planned exchange.
            event = event._replace(route=()) if arrival is None else self._met(event, arrival)
            for numbers in (self._latest, self._expected):
                for key, number in event.counters:
                    numbers.refute(
                        (key, event.source, event.epoch),
                        number,
                        self._env.now() if published_at is None else published_at,
                    )
            self._take(event, arrival)
        self.cache.add(
            event._replace(route=()) if type(event) is wire.TaggedEvent else event,
            arrival is None or bool(clients),
            published_at,
        )
        return event, self._not_recovered(event, arrival, clients, published_at)

    def _tagged(self, event: AnyEvent) -> wire.TaggedEvent:
        """An event of this node with the numbers that others will miss it by."""
        table = self._table
        matching = table.matching(event.attributes)
        live = [key for key in matching if any(type(hop) is LinkId for hop in table.hops_of(key))]
        live = sorted(self._covered.matching(event.attributes).union(live))
        counters = self._published.attach(event.sequence, event.attributes, live)
        for key, number in counters:
            self._heard((key, event.source, event.epoch), number, None)
        return wire.TaggedEvent(*event[:7], counters, (self._local,) if self.routes else (), event.signature)

    def _met(self, event: wire.TaggedEvent, arrival: LinkId) -> wire.TaggedEvent:
        """The event with this broker on its route; with none if that is not the way it can have come."""
        route = event.route
        if not route:
            return event
        if route[0] != event.source or not is_valid_route_record(route, self._local, arrival.other_end(self._local)):
            self._endpoint.dropped("bad_route")
            return event._replace(route=())
        if len(route) < FARTHEST:
            self.learned(event.source, route)
        return event._replace(route=(*route, self._local) if len(route) < FARTHEST else ())

    def learned(self, source: int, route: tuple[int, ...]) -> None:
        """The way that an event of this source came, up to the neighbor that sent it."""

    def _take(self, event: wire.TaggedEvent, arrival: LinkId | None) -> None:
        """Note the numbers of an event that is here now."""
        self.lost.found(_numbers(event))
        for key, number in event.counters:
            counter = key, event.source, event.epoch
            self._heard(counter, number, arrival)
            self._notice(counter, number, number)

    # ---- losses ------------------------------------------------------------------------------------
    def _heard(self, counter: Counter, number: int, arrival: LinkId | None) -> None:
        """Over links that retransmit, the event itself tells its number to all who want it."""
        if self._latest.heard(counter, number) is not None and not self._config.retransmission:
            self._adverts.grown(counter, arrival, soon=False)

    def _counters_received(self, link: LinkId, message: wire.Counters) -> None:
        if not self.may_ask(link.other_end(self._local)):
            return
        for key, rows in message.latest:
            for source, epoch, number in rows:
                counter = key, source, epoch
                if source == self._local or self._latest.heard(counter, number) is None:
                    continue
                self._adverts.grown(counter, link, soon=True)
                self._notice(counter, number, number + 1)

    def _notice(self, counter: Counter, number: int, end: int) -> None:
        """A number of a counter is known: what a local client wants of it and did not get, below `end`, is lost."""
        if (now := self._env.now()) != self._noticed_at:
            self._noticed, self._noticed_at = 0, now
        if self._noticed >= NOTICED or not self._table.is_local(counter[0]):  # what comes next shows the rest
            return
        known = self._expected.get(counter) is not None
        skipped = self._expected.heard(counter, number)
        if not known or skipped is None:
            return  # the baseline; nothing new
        missed = (*skipped, *range(number, end))
        for one in missed:
            self.lost.add((*counter, one))
        if missed:
            self.busy()
        self._noticed += len(missed)

    # ---- what the routing tells -----------------------------------------------------------------------
    def link_subscribed(self, link: LinkId, key: bytes) -> None:
        self._covered.entry_added(key)
        for pattern in (key, *self._covered.covered_by(key)):
            self._send_counters(link, pattern)

    def client_subscribed(self, key: bytes) -> None:
        """Take the numbers known here as the baseline, because no neighbor will repeat them."""
        self._covered.entry_added(key)
        for counter in self._latest.of(key):
            if self._expected.get(counter) is None:
                self._expected.heard(counter, self._latest.get(counter) or 0)

    def _covered_pattern_added(self, key: bytes) -> None:
        for link in self._covered.links_for(key):
            self._send_counters(link, key)

    def _send_counters(self, link: LinkId, key: bytes) -> None:
        """Where this node's own counter stands is told with the others': the baseline of a new subscriber."""
        self._latest.heard((key, *self._endpoint.local), self._published.current(key))
        self._adverts.told(link, key)

    def link_unsubscribed(self, wanted: Filter) -> None:
        self._published.withdrawn(wanted)

    def client_unsubscribed(self, key: bytes) -> None:
        self._expected.forget(key)
        self.lost.forget(key)

    def asked_for(self, event: AnyEvent) -> tuple[float, int] | None:
        if type(event) is not wire.TaggedEvent:
            return None
        found = self.lost.found(_numbers(event))
        if found is not None:
            self._take(event, None)
            self.busy()
        return found


def _numbers(event: wire.TaggedEvent) -> list[Number]:
    return [(key, event.source, event.epoch, number) for key, number in event.counters]
