"""Tells the neighbors which events this node has (RFC 7731, section 10). Times are in seconds.

A beacon's summary lists all events of the last few seconds, so it also shows which events its sender lacks. An *offer*
is a summary outside the beacons, and lists only events that a neighbor probably lacks.

A summary lists every event that its sender has received within its span. If the tags do not all fit, the span is
shortened, so a neighbor can rely on an absence. Only events that are still repairable are offered, and an overheard
offer cancels this node's own.

At high rates of events, the beacons' summaries and the offers after an outage each keep to an allowance.
"""

import math
from collections.abc import Callable, Iterable, Sequence
from itertools import islice
from typing import Final

from roamcast.node import wire
from roamcast.node.core.base.event_cache import EventCache
from roamcast.node.core.base.interfaces import Broadcaster, LocalNode
from roamcast.node.core.link.recovery_budget import RecoveryBudget
from roamcast.node.strategies.mesh.mpl.history import MAX_ENTRIES, MAX_TAGS, TAG_BYTES, Entry, History, Tag
from roamcast.node.strategies.mesh.mpl.trickle import Trickle
from roamcast.node.util.ratelimit import TokenBucket
from roamcast.node.wire.events import age_of

# Events are repaired for at least this many seconds. Repair is part of the protocol, so turning off the tree's backfill
# must not stop it.
MIN_WINDOW: Final = 10.0
# A summary covers this many seconds for each beacon of Trickle's interval. Successive summaries thus overlap, and a
# lost one does no harm. Rare summaries can afford to be longer.
SPAN: Final = 4.0
# A summary for a node from another partition covers this many seconds, the shortest repair window. Requests for its
# events then extend the offers to older ones.
GREETING_SPAN: Final = 10.0
# Each summary also lists this many older events at random, which reveal an earlier outage. One hit suffices for that,
# and each sample costs four bytes.
OLDER_SAMPLES: Final = 8
# This many consistent summaries suppress this node's own. It is Trickle's k, which is typically 1 to 5 (RFC 6206). With
# 1, a single summary that some neighbor has missed would silence the others.
REDUNDANCY: Final = 2
# Trickle's longest interval is this many beacons. A longer one would save more while no events flow, but a lost event
# would be noticed later.
MAX_INTERVAL: Final = 16
# For lack of airtime, at most this many summaries in a row are left out. Otherwise the two ends of the only link
# between two busy groups might never compare their events.
MAX_SKIPPED: Final = 7
# For this many seconds after a copy, the flood may still reach a neighbor, since relays delay their copies about that
# long. The event is neither offered nor requested meanwhile.
SETTLING_TIME: Final = 0.1
# Events within this many seconds of the start of a neighbor's span are not offered. The typical error of an age
# suffices as a margin, since a needless offer does no harm.
SPAN_MARGIN: Final = 0.5
# An offer is delayed at random by up to this many seconds, so that one neighbor's offer can cancel those of the others.
OFFER_JITTER: Final = 0.05
# After an outage, an event is offered at most once in this many seconds. Each request extends the offers, and would
# otherwise repeat all earlier ones.
OFFER_INTERVAL: Final = 2.0
# This bit of an age marks an event that exceeds a datagram. The other seven bits cover the default `backfill_window` in
# seconds.
LARGE: Final = 0x80
# If a missing event is older than this many seconds, several summaries have failed to repair it. That suggests an
# outage, in which older events were missed too.
MIN_OUTAGE: Final = SPAN / 2
# A listed event takes its tag, and one byte for its age.
LISTED_BITS: Final = 8 * (TAG_BYTES + 1)


class Allowance:
    """The airtime that is left for one kind of summary, at this node and its neighbors.

    A summary grows with the rate of events, and every node sends one. At a hundred events a second, the summaries would
    thus take more airtime than the events that they help to repair, and collide with new ones. They are speculative
    recovery (link/recovery_budget.py), so all neighbors together get that share of the time.
    """

    def __init__(self, node: LocalNode, budget: RecoveryBudget) -> None:
        self._env = node.env
        self._base_rate = node.config.base_rate
        self._budget = budget
        self._airtime = TokenBucket(budget.speculative_rate(), self._env.now())

    def has_room(self) -> bool:
        return self._airtime.available(self._env.now()) >= 0

    def count(self, events: int) -> None:
        """Count a list of this many events, which this node has sent or heard. A past excess is soon forgotten."""
        now = self._env.now()
        rate = self._budget.speculative_rate()
        self._airtime.set_rate(rate, now)
        if self._airtime.available(now) > -rate.burst:
            self._airtime.consume(events * LISTED_BITS / self._base_rate, now)


class Summaries:
    """Sends this node's summaries and offers, and compares the neighbors' with the history."""

    def __init__(
        self, node: Broadcaster, budget: RecoveryBudget, history: History, store: EventCache, wanted_since: float
    ) -> None:
        self._budget = budget
        self._node = node
        self._env = node.env
        self._history = history
        self._store = store
        self._wanted_since = wanted_since  # no client here is subscribed to older events
        self._offers: dict[Tag, Entry] = {}
        self._outage_offers: dict[Tag, Entry] = {}  # of events that a neighbor may have missed in an outage
        self._offer_allowance = Allowance(node, budget)
        self._beacon_allowance = Allowance(node, budget)
        self._skipped = 0  # summaries since the last one
        self._outage_start = math.inf  # of the events to add to the next offer
        self._scheduled = False
        self._is_summary_scheduled = False
        self.window = max(node.config.backfill_window, MIN_WINDOW)  # for which events are repaired
        self.trickle = Trickle(REDUNDANCY, MAX_INTERVAL)

    def for_beacon(self) -> tuple[wire.Message, ...]:
        """Return the summary for the next beacon, or nothing if Trickle suppresses the summary."""
        span = SPAN * self.trickle.interval
        if self._can_offer_outage():
            self._schedule()
        if not self.trickle.tick():
            return ()
        if self._skipped < MAX_SKIPPED and not self._beacon_allowance.has_room():
            self._skipped += 1
            return ()
        self._skipped = 0
        summary = self._summary_of(span)
        self._beacon_allowance.count(len(summary.ages))
        return (summary,)

    def send_soon(self) -> None:
        """Send a long summary outside the beacons, if there are any events."""
        if not self._is_summary_scheduled:
            self._is_summary_scheduled = True
            self._request_soon(self._send_summary)

    def reach_back(self, since: float) -> None:
        """Want the events since an earlier time, and send a summary that makes the neighbors offer them."""
        self._wanted_since = min(self._wanted_since, since)
        self.trickle.reset()
        self._request_soon(lambda: self._broadcast(self._summary_of(self._env.now() - since)))

    def _send_summary(self) -> None:
        self._is_summary_scheduled = False
        if self._history.entries:
            self._broadcast(self._summary_of(GREETING_SPAN))

    def _summary_of(self, span: float) -> wire.MplSummary:
        now = self._env.now()
        entries = self._history.received_since(now - self.window)
        recent = [entry for entry in entries[: MAX_TAGS - OLDER_SAMPLES] if entry.received_at >= now - span]
        older = entries[len(recent) :]
        since = older[0].received_at if older else max(self._wanted_since, now - self.window)
        samples = self._env.random.sample(older, min(len(older), OLDER_SAMPLES))
        return self._summary(age_of(since, now), [*recent, *filter(self.is_repairable, samples)])

    def received(self, span: float, tags: Sequence[Tag], reaches_all: Callable[[], bool]) -> None:
        """Offer the events that a neighbor's summary lacks. A `span` of 0 marks an offer.

        `reaches_all()` returns whether all of this node's neighbors are in range of the summary's sender.
        """
        now = self._env.now()
        by_tag = self._history.by_tag
        if not span:
            self._offer_allowance.count(len(tags))
            for tag in tags:
                if entry := by_tag.get(tag):
                    entry.offered_at = now
                    self._offers.pop(tag, None)
                    self._outage_offers.pop(tag, None)
            return
        self._beacon_allowance.count(len(tags))
        listed = set(tags)
        since = now - span + SPAN_MARGIN
        lacking = [
            entry
            for entry in self._history.received_since(since)
            if entry.tag not in listed and entry.published_at >= since and entry.heard_at < now - SETTLING_TIME
        ]
        if lacking:
            self.offer(lacking)
            self.trickle.reset()
        elif (
            not self.trickle.is_suppressed()
            and listed <= by_tag.keys()
            and self._covers_next_summary(span, reaches_all)
        ):
            self.trickle.heard_consistent()

    def _covers_next_summary(self, span: float, reaches_all: Callable[[], bool]) -> bool:
        """Return whether a neighbor's summary can stand in for this node's next one.

        The rare summaries of the longer intervals are the last chance of a lost event. A substitute must therefore
        reach the same neighbors, or the two ends of the only link between two groups would stay silent for good. It
        must also reach back as far, which it does not after a restart.
        """
        if self.trickle.interval == 1:
            return True
        if not reaches_all():
            return False
        now = self._env.now()
        entries = self._history.received_since(now - min(SPAN * self.trickle.interval, self.window))
        return not entries or entries[-1].received_at >= now - span - SPAN_MARGIN

    def offer(self, entries: Iterable[Entry]) -> None:
        """Offer these events soon, unless a neighbor does so first."""
        for entry in entries:
            if len(self._offers) < MAX_ENTRIES and self.is_repairable(entry):
                self._offers[entry.tag] = entry
        self._schedule()

    def note_missing(self, entry: Entry) -> None:
        """Note that this node or a neighbor has lacked an event. If the event is old, offer up to twice its age.

        Each request for an older event doubles the reach again, until the offers cover the whole outage.
        """
        age = self._env.now() - entry.published_at
        if age > MIN_OUTAGE:
            self._outage_start = min(self._outage_start, entry.published_at - age)
            self._schedule()

    def is_repairable(self, entry: Entry) -> bool:
        """Return whether an event is stored, and within its lifetime or else the window.

        Other protocols may store it for longer. If that counted, each restarted host would fetch the event and keep it
        anew, and old events would circulate for ever.
        """
        stored = self._store.get(entry.id)
        if stored is None:
            return False
        return self._env.now() - stored.published_at <= (self._store.lifetime(stored.event) or self.window)

    def _schedule(self) -> None:
        if not self._scheduled:
            self._scheduled = True
            self._request_soon(self._send_offer)

    def _send_offer(self) -> None:
        now = self._env.now()
        if self._offer_allowance.has_room():
            self._add_outage_offers(now)
        if self._offers:
            entries = list(islice(self._offers.values(), MAX_TAGS))
            for entry in entries:
                entry.offered_at = now
                del self._offers[entry.tag]
            self._offer_allowance.count(len(entries))
            self._broadcast(self._summary(0, entries))
        self._scheduled = False
        if self._offers or self._can_offer_outage():
            self._schedule()

    def _can_offer_outage(self) -> bool:
        is_pending = bool(self._outage_offers) or self._outage_start < math.inf
        return is_pending and self._offer_allowance.has_room()

    def _add_outage_offers(self, now: float) -> None:
        """Fill the next offer with events from an outage, and keep the others for later ones."""
        waiting = self._outage_offers
        for entry in self._history.received_since(self._outage_start):
            if entry.offered_at < now - OFFER_INTERVAL and len(waiting) < MAX_ENTRIES:
                waiting[entry.tag] = entry
        self._outage_start = math.inf
        while waiting and len(self._offers) < MAX_TAGS:
            entry = waiting.pop(next(iter(waiting)))
            if self.is_repairable(entry):
                self._offers[entry.tag] = entry

    def _request_soon(self, action: Callable[[], None]) -> None:
        self._env.call_later(OFFER_JITTER * self._env.random.random(), lambda: self._budget.request(action))

    def _broadcast(self, summary: wire.MplSummary) -> None:
        self._budget.charge(self._budget.load.count_broadcast(wire.encoded_size(summary)))
        self._node.broadcast(summary)

    def _summary(self, span_ms: int, entries: list[Entry]) -> wire.MplSummary:
        tags = b"".join([entry.tag for entry in entries])
        now = self._env.now()
        ages = bytes(min(math.ceil(now - entry.published_at), LARGE - 1) | LARGE * entry.is_large for entry in entries)
        return wire.MplSummary(span_ms, tags, ages)
