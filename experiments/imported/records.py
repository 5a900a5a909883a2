"""Writes an experiment's traffic as the records that Roamcast's nodes would have written. Times are in s."""

import hashlib
import json
from bisect import bisect_right
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from functools import cache
from operator import attrgetter, itemgetter
from typing import Any

from roamcast.experiments.imported.network import Incarnation
from roamcast.experiments.imported.traffic import CLIENT, Subscription, Traffic
from roamcast.node import __version__
from roamcast.node.filters import Constraint, attributes_as_record

# The attribute that lists the hosts for which an event is, as " 1 4 ". It is empty if subscriptions decide.
RECEIVERS = "@receivers"
# The order of a host's records within one instant.
_RANKS = {"node_started": 0, "subscribed": 1, "published": 2, "delivered": 3, "unsubscribed": 4, "node_stopped": 5}

type Record = tuple[float, int, str, dict[str, Any]]  # the time, the rank, the kind and the fields


class HostRecords:
    """The records of all hosts, for traffic that is in the run's time and lies within the run.

    Attributes:
        while_down: The number of publications and receptions at hosts that were down.
    """

    def __init__(
        self, traffic: Traffic, ids: Mapping[str, int], incarnations: Sequence[Sequence[Incarnation]], duration: float
    ) -> None:
        self._ids = ids
        self._incarnations = incarnations
        self._starts = [[incarnation.start for incarnation in own] for own in incarnations]
        self._duration = duration
        self._records: list[list[Record]] = [[] for _ in incarnations]
        self._has_receivers = any(publication.receivers is not None for publication in traffic.publications)
        self.while_down = 0
        self._add_incarnations()
        self._add_subscriptions(traffic)
        self._add_events(traffic)

    def of(self, host: int) -> list[Record]:
        """Return a host's records in order."""
        return sorted(self._records[host], key=itemgetter(0, 1))

    def _add(self, host: int, time: float, kind: str, **fields: Any) -> None:
        self._records[host].append((time, _RANKS[kind], kind, fields))

    def _add_incarnations(self) -> None:
        for host, own in enumerate(self._incarnations):
            for epoch, start, end, cause in own:
                self._add(host, start, "node_started", epoch=epoch, version=__version__)
                if cause == "stop":
                    self._add(host, end, "node_stopped", epoch=epoch)

    def _add_subscriptions(self, traffic: Traffic) -> None:
        addressees = {self._ids[name] for row in traffic.publications for name in row.receivers or ()}
        for host in sorted(addressees):
            self._subscribe(host, CLIENT, [Constraint(RECEIVERS, "contains", (f" {host} ",))], 0.0, self._duration)
        unaddressed = [Constraint(RECEIVERS, "=", ("",))] if self._has_receivers else []
        for row in _merged(traffic.subscriptions, self._ids):
            start = max(row.start, 0.0)
            if start <= min(row.end, self._duration):
                constraints = [*row.filter.constraints, *unaddressed]
                self._subscribe(self._ids[row.host], row.client, constraints, start, row.end)

    def _subscribe(self, host: int, client: str, constraints: list[Constraint], start: float, end: float) -> None:
        """A client subscribes anew whenever its host starts."""
        recorded = [constraint.as_record() for constraint in constraints]
        text = " and ".join(map(str, constraints))
        digest = hashlib.sha256(json.dumps(recorded).encode()).hexdigest()[:16]
        restarts = [time for time in self._starts[host] if start < time <= end]
        for time in (start, *restarts):
            self._add(host, time, "subscribed", client=client, filter=text, hash=digest, constraints=recorded)
        if end < self._duration:
            self._add(host, end, "unsubscribed", client=client, hash=digest)

    def _add_events(self, traffic: Traffic) -> None:
        publications = traffic.publications
        events = [""] * len(publications)
        listed = cache(self._listed)
        sequences = Counter[tuple[int, int]]()
        for index in sorted(range(len(publications)), key=lambda index: publications[index].time):
            time, name, attributes, payload, receivers = publications[index]
            host = self._ids[name]
            epoch = self._epoch_at(host, time)
            sequences[host, epoch] += 1
            event = events[index] = f"{host}.{epoch}.{sequences[host, epoch]}"
            if self._has_receivers:
                attributes = attributes | {RECEIVERS: listed(receivers)}
            recorded = attributes_as_record(attributes)
            self._add(host, time, "published", client=CLIENT, event=event, attributes=recorded, bytes=payload)
        for time, name, index, client in traffic.receptions:
            host = self._ids[name]
            self._epoch_at(host, time)
            event, published = events[index], publications[index].time
            self._add(host, time, "delivered", client=client, event=event, hops=0, published=published, recovered=False)

    def _listed(self, receivers: Sequence[str] | None) -> str:
        return "" if receivers is None else f" {' '.join(str(self._ids[name]) for name in receivers)} "

    def _epoch_at(self, host: int, time: float) -> int:
        """Return the number of a host's latest start, and count the row if the host was down."""
        epoch = bisect_right(self._starts[host], time)
        self.while_down += not epoch or self._incarnations[host][epoch - 1].end < time
        return max(epoch, 1)


def _merged(subscriptions: Sequence[Subscription], ids: Mapping[str, int]) -> Iterator[Subscription]:
    """Join the overlapping periods of each client's filter, because the first withdrawal would end them all."""
    latest: dict[object, Subscription] = {}
    for row in sorted(subscriptions, key=attrgetter("start")):
        key = ids[row.host], row.client, row.filter
        before = latest.get(key)
        if before and row.start <= before.end:
            row = before._replace(end=max(before.end, row.end))
        elif before:
            yield before
        latest[key] = row
    yield from latest.values()
