"""Sequence counters per pattern and publisher, whose gaps reveal lost events.

Source: costa-epidemic-reliability, section 4.2. We add three rules:

- The first number that a subscriber sees is its baseline; earlier events are not losses.
- A publisher counts a withdrawn pattern for one more cache lifetime, so that a partition leaves a gap.
- Brokers announce their latest numbers (COUNTERS). In the paper, only the next event reveals a loss, which is slow for
  rare events and never happens for the last one. `gossip_counters = false` turns this rule off.
"""

from collections import OrderedDict
from collections.abc import Callable, Mapping

from roamcast.extensions.papers import wire
from roamcast.node import schema
from roamcast.node.core.routing.duplicates import STALE_AFTER
from roamcast.node.core.routing.recovery import Context
from roamcast.node.environment import Timer
from roamcast.node.filters import Attributes, Filter
from roamcast.node.types import Epoch, LinkId, NodeId
from roamcast.node.util.containers import BoundedDict
from roamcast.node.wire.events import AnyEvent

MAX_TAGS = schema.bound("TAGGED_EVENT", "counters")
MAX_COUNTED = 8192  # patterns per publisher
MAX_WITHDRAWN, MAX_WITHDRAWN_BYTES = 1024, 131072  # withdrawn patterns that are still counted
MAX_COUNTERS = 16384  # per CounterTable
MAX_GAP = 256  # only the last numbers of a longer gap count as losses

ANNOUNCE_DELAY = 0.25  # gossip intervals
MAX_UNSENT = 1 << 18  # counters on all links; beyond that, only the next event reveals a loss
MESSAGE_PATTERNS = schema.bound("COUNTERS", "latest")
MESSAGE_SOURCES = schema.bound("COUNTERS", "latest", 0, 1)
MESSAGE_COUNTERS = 100  # at most three datagrams
BATCH_MESSAGES = 8  # per link

type CounterId = tuple[bytes, NodeId, Epoch]  # pattern, publisher, epoch
type EventTag = tuple[bytes, NodeId, Epoch, int]  # a counter and its number for one event


def tags_of(event: AnyEvent) -> list[EventTag]:
    if type(event) is not wire.TaggedEvent:
        return []
    return [(key, event.source, event.epoch, number) for key, number in event.counters]


class PublisherCounters:
    """Numbers this node's events per pattern. A withdrawn pattern is counted for `lifetime` more seconds."""

    def __init__(self, lifetime: float, now: Callable[[], float]) -> None:
        self._lifetime = lifetime
        self._now = now
        self._numbers: BoundedDict[bytes, int] = BoundedDict(MAX_COUNTED)
        self._withdrawn: OrderedDict[bytes, tuple[Filter, float]] = OrderedDict()  # with expiry time, earliest first
        self._withdrawn_bytes = 0
        self._last_sequence = 0

    def current(self, key: bytes) -> int:
        """Return the number of the pattern's last event."""
        if key not in self._numbers:  # start at the count of all events, so an evicted counter never decreases
            self._numbers.put(key, self._last_sequence)
        return self._numbers[key]

    def withdraw(self, pattern: Filter) -> None:
        self._discard_withdrawn(pattern.hash)
        while len(self._withdrawn) == MAX_WITHDRAWN or self._withdrawn_bytes + len(pattern.key) > MAX_WITHDRAWN_BYTES:
            self._discard_withdrawn(next(iter(self._withdrawn)))
        self._withdrawn[pattern.hash] = pattern, self._now() + self._lifetime
        self._withdrawn_bytes += len(pattern.key)

    def _discard_withdrawn(self, key: bytes) -> None:
        if key in self._withdrawn:
            self._withdrawn_bytes -= len(self._withdrawn.pop(key)[0].key)

    def count(self, sequence: int, attributes: Attributes, subscribed: list[bytes]) -> tuple[tuple[bytes, int], ...]:
        """Count an event that matches the `subscribed` patterns, and return its (pattern, number) pairs."""
        while self._withdrawn and self._withdrawn[oldest := next(iter(self._withdrawn))][1] < self._now():
            self._discard_withdrawn(oldest)
        keys = list(subscribed)
        known = set(subscribed)
        keys += [key for key, (old, _) in self._withdrawn.items() if key not in known and old.matches(attributes)]
        if len(keys) > MAX_TAGS:  # round robin
            start = sequence * MAX_TAGS % len(keys)
            keys = (keys + keys)[start : start + MAX_TAGS]
        for key in keys:
            self._numbers.put(key, self.current(key) + 1)
        self._last_sequence = sequence
        return tuple([(key, self._numbers[key]) for key in keys])


class CounterTable:
    """The highest known number of each counter, with least-recently-used eviction."""

    def __init__(self, now: Callable[[], float]) -> None:
        self._now = now
        self._highest: OrderedDict[CounterId, int] = OrderedDict()
        self._by_pattern: dict[bytes, dict[CounterId, None]] = {}
        self._updated_at: dict[CounterId, float] = {}  # s

    def get(self, counter: CounterId) -> int | None:
        return self._highest.get(counter)

    def of_pattern(self, key: bytes) -> Mapping[CounterId, None]:
        return self._by_pattern.get(key, {})

    def update(self, counter: CounterId, number: int) -> range | None:
        """Store a new number and return the numbers that it skipped, or return None for an old number.

        The first number is a baseline and skips none. So is one far below the highest, which was probably forged.
        """
        highest = self._highest.get(counter)
        if highest is not None:
            self._highest.move_to_end(counter)
            if highest - MAX_GAP < number <= highest:
                return None
        self._highest[counter] = number
        self._updated_at[counter] = self._now()
        if highest is not None:
            return range(max(highest + 1, number - MAX_GAP), number)
        self._by_pattern.setdefault(counter[0], {})[counter] = None
        if len(self._highest) > MAX_COUNTERS:
            self._remove(next(iter(self._highest)))
        return range(0)

    def rewind_if_forged(self, counter: CounterId, number: int, published_at: float) -> None:
        """Rewind a counter that reached an event's number long before the event was published (s)."""
        if 0 < number <= self._highest.get(counter, 0) and published_at - self._updated_at[counter] >= STALE_AFTER:
            self._highest[counter] = number - 1

    def remove_pattern(self, key: bytes) -> None:
        for counter in list(self.of_pattern(key)):
            self._remove(counter)

    def _remove(self, counter: CounterId) -> None:
        del self._highest[counter], self._updated_at[counter], self._by_pattern[counter[0]][counter]
        if not self._by_pattern[counter[0]]:
            del self._by_pattern[counter[0]]


class CounterAnnouncer:
    """Sends the `latest` numbers in batches. `links_for(key)` returns the links that subscribe to a pattern."""

    def __init__(self, ctx: Context, links_for: Callable[[bytes], list[LinkId]], latest: CounterTable) -> None:
        self._endpoint = ctx.endpoint
        self._env = ctx.endpoint.env
        self._channels = ctx.channels
        self._links_for = links_for
        self._latest = latest
        self._enabled = ctx.endpoint.config.gossip_counters
        self._unsent: dict[LinkId, dict[CounterId, None]] = {}
        self._timer: Timer | None = None
        self._send_at = 0.0

    def announce_pattern(self, link: LinkId, key: bytes) -> None:
        """Queue all counters of a pattern for a link that has just subscribed to it."""
        if self._enabled and not self._is_full():
            self._unsent.setdefault(link, {}).update(self._latest.of_pattern(key))
            self._schedule(ANNOUNCE_DELAY)

    def announce(self, counter: CounterId, in_link: LinkId | None, intervals: float = ANNOUNCE_DELAY) -> None:
        """Send a counter to the subscribed links except `in_link`, within this many gossip intervals."""
        if not self._enabled or self._is_full():
            return
        for link in self._links_for(counter[0]):
            if link != in_link:
                self._unsent.setdefault(link, {})[counter] = None
                self._schedule(intervals)

    def _is_full(self) -> bool:
        if full := sum(map(len, self._unsent.values())) >= MAX_UNSENT:
            self._endpoint.limiter.limit_reached("pending_counters", MAX_UNSENT)
        return full

    def _schedule(self, intervals: float) -> None:
        delay = intervals * self._endpoint.config.gossip_interval
        if self._timer is not None:
            if self._send_at <= self._env.now() + delay:
                return
            self._timer.cancel()
        self._send_at = self._env.now() + delay
        self._timer = self._env.call_later(delay, self._send_batch)

    def _send_batch(self) -> None:
        unsent = self._unsent
        self._unsent = {}
        self._timer = None
        for link, counters in unsent.items():
            subscribed = {key for key in {counter[0] for counter in counters} if link in self._links_for(key)}
            remaining = [counter for counter in counters if counter[0] in subscribed]
            for _ in range(BATCH_MESSAGES):
                remaining = self._send_message(link, remaining)
                if not remaining:
                    break
            if remaining:
                self._unsent[link] = dict.fromkeys(remaining)
        if self._unsent:
            self._schedule(ANNOUNCE_DELAY)

    def _send_message(self, link: LinkId, counters: list[CounterId]) -> list[CounterId]:
        """Send the counters that fit one message, and return the rest."""
        groups: dict[bytes, list[tuple[NodeId, Epoch, int]]] = {}
        remaining = []
        capacity = MESSAGE_COUNTERS
        for counter in counters:
            key, source, epoch = counter
            if (number := self._latest.get(counter)) is None:
                continue
            if capacity and (len(groups[key]) < MESSAGE_SOURCES if key in groups else len(groups) < MESSAGE_PATTERNS):
                groups.setdefault(key, []).append((source, epoch, number))
                capacity -= 1
            else:
                remaining.append(counter)
        if groups:
            self._channels.send([link], wire.Counters(tuple((key, tuple(rows)) for key, rows in groups.items())))
        return remaining
