"""Checks the safety properties of a publish/subscribe system, for every delivery of the run.

jaeger-self-managing-thesis, definition 5: a client receives a notification (a) at most once, (b) only after its
publication, and (c) only while it has a matching subscription.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Mapping
from itertools import pairwise
from typing import NamedTuple

from roamcast.analysis.delivery.areas import PositionIndex
from roamcast.analysis.delivery.event import Client, Event, PublishedEvent
from roamcast.analysis.delivery.expected import Subscribers, UptimeIndex
from roamcast.analysis.io.run import MeasurementConfig
from roamcast.node.schema.record_values import RESUMING_CLIENT_PREFIX

MAX_EXAMPLES = 5
PROPERTIES = {
    "twice": "nothing is delivered to a client twice",
    "unpublished": "nothing is delivered that was not published before",
    "unsubscribed": "nothing is delivered to a client that is not subscribed to it",
}
type _Example = tuple[float, Client, str]  # time (s), client, event id


class Violation(NamedTuple):
    """One of PROPERTIES, with the number of deliveries that violate it and the earliest examples."""

    name: str
    description: str
    deliveries: int
    examples: list[str]


class RecordedPublications(NamedTuple):
    """The publications on record, by incarnation ("source.epoch"). The default means that no record was lost."""

    lossy_hosts: Collection[int] | None = ()  # hosts that may have lost records; None for all
    stopped: Collection[str] = ()  # incarnations with a stop record
    first: Mapping[str, int] = {}  # the lowest sequence number
    last: Mapping[str, int] = {}  # the highest sequence number

    def may_lack(self, event: Event) -> bool:
        """Return whether the publication's record may be lost: early ones to a disk limit, late ones to a power cut."""
        if self.lossy_hosts is not None and event.source not in self.lossy_hosts:
            return False
        if 0 < event.sequence < self.first.get(event.incarnation, 0):
            return True
        return event.incarnation not in self.stopped and event.sequence > self.last.get(event.incarnation, 0)


class SafetyLog:
    """Checks events, and accumulates their violations."""

    def __init__(self) -> None:
        self.counts: Counter[str] = Counter()  # violating deliveries, by property
        self._examples: dict[str, list[_Example]] = {name: [] for name in PROPERTIES}

    def check_repeats(
        self, event: Event, uptime: UptimeIndex, retained: bool = False, subscribers: Subscribers | None = None
    ) -> int:
        """Check (a). Return the number of repeats that followed a restart of the subscriber's host.

        A `retained` value is meant to reach each incarnation. A durable subscriber asks again for the events
        that its previous connection left unconfirmed, although the node has recorded them as delivered.
        """
        after_restart = 0
        for client, deliveries in event.deliveries.items():
            if len(deliveries) == 1:
                continue
            host, name = client
            for earlier, later in pairwise(deliveries):
                times = earlier.t, later.t
                stayed_subscribed = subscribers and subscribers.is_subscribed(client, *times)
                if name.startswith(RESUMING_CLIENT_PREFIX) and not stayed_subscribed:
                    continue
                has_restarted = uptime.restarted(host, *times)
                if retained and has_restarted:
                    continue
                self._add("twice", [(deliveries[-1].t, client, event.id)])
                after_restart += has_restarted
        return after_restart

    def check_publication(self, event: Event, recorded: RecordedPublications, config: MeasurementConfig) -> None:
        """Check (b). A delivery may seem to precede its publication by the error of the two hosts' clocks."""
        for delivery in event.records("delivered"):
            if not isinstance(event, PublishedEvent):
                is_violated = not recorded.may_lack(event)
            elif delivery.t < event.published:
                clock_error = config.max_clock_offset(event.source, delivery.node) or 0.0
                is_violated = event.published - delivery.t > clock_error
            else:
                continue
            if is_violated:
                self._add("unpublished", [(delivery.t, (delivery.node, delivery.client), event.id)])

    def check_subscriptions(self, event: Event, subscribers: Subscribers, positions: PositionIndex) -> list[float]:
        """Check (c), which includes the event's area. Return the times (s) of the unwanted deliveries."""
        unwanted = []
        for client, deliveries in event.deliveries.items():
            for delivery in deliveries:
                t = delivery.t
                outside = event.area is not None and not positions.was_in(event.area, delivery.node, t)
                if outside or not subscribers.is_subscribed(client, t, t):
                    self._add("unsubscribed", [(t, client, event.id)])
                    unwanted.append(t)
        return unwanted

    def update(self, other: SafetyLog) -> None:
        """Add the violations of other events."""
        for name, count in other.counts.items():
            self._add(name, other._examples[name], count)

    def violations(self) -> list[Violation]:
        """Return the result for each of PROPERTIES, including those that hold."""
        violations = []
        for name, description in PROPERTIES.items():
            examples = [describe_delivery(*example) for example in self._examples[name]]
            violations.append(Violation(name, description, self.counts[name], examples))
        return violations

    def _add(self, name: str, examples: Iterable[_Example], count: int = 1) -> None:
        self.counts[name] += count
        self._examples[name] = sorted({*self._examples[name], *examples})[:MAX_EXAMPLES]


def describe_delivery(t: float, client: Client, event_id: str) -> str:
    """Return a phrase that identifies a delivery at `t` (s)."""
    host, name = client
    return f"event {event_id} at client {name} of host {host}, t = {t:.3f} s"
