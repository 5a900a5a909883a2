"""The delivery kernel: evaluates events, and returns one outcome per pair of an event and an expected client.

Events are independent of each other, so a run's events may be split among tasks in any way.
"""

import math
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

import numpy as np
import pyarrow as pa

from roamcast.analysis.definitions.reasons import MAYBE_DELIVERED
from roamcast.analysis.delivery.event import (
    Client,
    Event,
    PublishedEvent,
    Records,
    group_records,
    publication_time,
)
from roamcast.analysis.delivery.expected import Subscribers
from roamcast.analysis.delivery.hop_limit import hosts_within_limit
from roamcast.analysis.delivery.loss_causes import LossClassifier
from roamcast.analysis.delivery.misrouting import count_messages, interested_brokers
from roamcast.analysis.delivery.safety import SafetyLog
from roamcast.analysis.delivery.state import NetworkState
from roamcast.analysis.delivery.unrecorded import SequenceCounts
from roamcast.analysis.io.schema import arrow_schema
from roamcast.analysis.network import medium, positions
from roamcast.analysis.network.medium import TransmissionIndex
from roamcast.analysis.network.roaming import AssociationIndex
from roamcast.analysis.network.timeline import in_window, round_time
from roamcast.mobility import Trajectory
from roamcast.util.garbage_collection import paused_gc

OUTCOMES = arrow_schema("outcomes")
BATCH_ROWS = 20_000  # outcomes that are held as Python objects
_COMPUTED_AT_ONCE = (
    *("disruption", "part", "held_up", "speed", "meters", "since_change", "since_subscriber_start"),
    *("since_publisher_start", "hosts_down", "in_window"),
)
_UNMEASURED_COLUMNS = {  # by what an imported run lacks
    "uptime": ("since_subscriber_start", "since_publisher_start", "hosts_down"),
    "payloads": ("payload",),
}
_ROW_FIELDS = [column for column in OUTCOMES if column.name not in _COMPUTED_AT_ONCE]


type Flow = tuple[int, int, str]  # the publisher's host, and the subscriber's host and name


class Sequel(NamedTuple):
    """How a flow went on after the measurement window. Times are in s."""

    first_delivery: float = math.inf
    last_publication: float = -math.inf


@dataclass
class EventTotals:
    """Totals over a set of events. The keys of `counts` are:

    sent, misrouted         event messages over tree links, of the events first forwarded in the measurement window
    remote                  first deliveries in the window and in time, to clients on other hosts than the publisher
    published_twice         events with several publication records
    repeats_after_restart   deliveries that an earlier incarnation of the host had already made
    left, left_served       remote subscribers that withdrew before the deadline, and those of them served in time
    """

    counts: Counter[str] = field(default_factory=Counter)
    safety: SafetyLog = field(default_factory=SafetyLog)
    sequences: dict[tuple[int, int], SequenceCounts] = field(default_factory=dict)  # by source and epoch
    # By row of `roaming.attachments`: the first delivery (s, or inf) and the number of duplicates.
    attachments: dict[int, tuple[float, int]] = field(default_factory=dict)
    error_times: set[float] = field(default_factory=set)  # s: unwanted deliveries, and publications lost to corruption
    sequels: dict[Flow, Sequel] = field(default_factory=dict)

    @classmethod
    def merge(cls, parts: Iterable[EventTotals]) -> EventTotals:
        """Return the totals of several disjoint sets of events."""
        total = cls()
        for part in parts:
            total.counts.update(part.counts)
            total.safety.update(part.safety)
            total.error_times.update(part.error_times)
            for incarnation, sequence in part.sequences.items():
                total.add_sequence(incarnation, sequence)
            for row, (first, duplicates) in part.attachments.items():
                total.add_arrivals(row, first, duplicates)
            for flow, sequel in part.sequels.items():
                total.add_sequel(flow, *sequel)
        return total

    def add_sequence(self, incarnation: tuple[int, int], sequence: SequenceCounts) -> None:
        self.sequences[incarnation] = self.sequences.get(incarnation, SequenceCounts()).plus(sequence)

    def add_arrivals(self, row: int, first: float = math.inf, duplicates: int = 0) -> None:
        previous_first, previous_duplicates = self.attachments.get(row, (math.inf, 0))
        self.attachments[row] = min(previous_first, first), previous_duplicates + duplicates

    def add_sequel(self, flow: Flow, delivered: float, published: float) -> None:
        first_delivery, last_publication = self.sequels.get(flow, Sequel())
        self.sequels[flow] = Sequel(min(first_delivery, delivered), max(last_publication, published))


class EventResults(NamedTuple):
    """The results for a set of events."""

    outcomes: pa.Table  # OUTCOMES, in the order of publication
    totals: EventTotals


@paused_gc()
def evaluate_events(state: NetworkState, tables: Iterable[tuple[str, pa.Table]]) -> EventResults:
    """Evaluate the events in `tables`, which must hold all their records as (kind, result of `event_columns`)."""
    tables = list(tables)
    transmissions = TransmissionIndex([table for kind, table in tables if kind == medium.KIND])
    return evaluate_grouped(state, group_records(item for item in tables if item[0] != medium.KIND), transmissions)


def evaluate_grouped(
    state: NetworkState, events: Mapping[str, Records], transmissions: TransmissionIndex | None = None
) -> EventResults:
    """Evaluate events whose records are already grouped by event id. `transmissions` refine the loss causes."""
    totals = EventTotals()
    batches = []
    rows: list[tuple[object, ...]] = []
    start, end = state.config.window
    for event_id, records in sorted(events.items(), key=lambda item: (publication_time(item[1]), item[0])):
        if "published" not in records:
            _count(state, Event(event_id, records), None, totals)
            continue
        event = PublishedEvent(event_id, records)
        filters = state.filters.matching(event.attributes)
        subscribers = state.subscriptions.subscribers(filters)
        _count(state, event, subscribers, totals)
        if start <= event.published <= end:
            _count_leavers(state, event, subscribers, totals)
        elif event.published > end:
            _add_sequels(state, event, subscribers, totals)
        for demand in _demands(state, event, subscribers):
            rows += _outcomes(state, event, filters, demand, totals, transmissions)
        if len(rows) >= BATCH_ROWS:
            batches.append(_to_table(state, rows))
            rows = []
    return EventResults(pa.concat_tables([*batches, _to_table(state, rows)]), totals)


class _Demand(NamedTuple):
    """The clients at which an event is due from one moment on."""

    since: float  # s; the publication, or a later subscription
    deadline: float  # s
    clients: list[tuple[Client, bool]]  # each with whether its host was down


def _demands(state: NetworkState, event: PublishedEvent, subscribers: Subscribers) -> Iterator[_Demand]:
    """Yield the demands that begin in the measurement window."""
    config = state.config
    published = event.published
    start, end = config.window
    if start <= published <= end:
        deadline = round_time(min(config.due(published), event.expires))
        yield _Demand(published, deadline, subscribers.expected(round_time(published - config.grace), deadline))
    replaced = state.retained_until.get(event.id)
    if replaced is None:
        return

    # A retained value is due anew to each later subscriber.
    for client, subscribed in subscribers.joining(round_time(published - config.grace)):
        since = max(subscribed, published)
        may_be_replaced = state.unknown_periods.overlaps(event.source, published, since)
        is_current = since < min(replaced, event.expires) and not may_be_replaced
        deadline = round_time(min(config.due(since), event.expires))
        if is_current and start <= since <= end and subscribers.is_subscribed(client, since, deadline):
            yield _Demand(since, deadline, [(client, False)])


def _addressed(
    state: NetworkState, event: PublishedEvent, clients: list[tuple[Client, bool]], start: float, end: float
) -> list[tuple[Client, bool]]:
    """Return the clients within the event's hop limit that stayed in its area from `start` to `end` (s)."""
    near = hosts_within_limit(state, event)
    if near is None and event.area is None:
        return clients
    addressed = []
    for client, node_down in clients:
        host, _ = client
        is_near = near is None or host in near
        is_in_area = event.area is None or state.positions.stayed_in(event.area, host, start, end)
        if is_near and is_in_area:
            addressed.append((client, node_down))
    return addressed


def _add_sequels(state: NetworkState, event: PublishedEvent, subscribers: Subscribers, totals: EventTotals) -> None:
    """Note an event after the window. It has no outcomes, but shows how long a stop at the window's end lasted."""
    published = event.published
    for client, _ in _addressed(state, event, subscribers.expected(published, published), published, published):
        delivered = math.inf
        if deliveries := event.deliveries.get(client):
            delivered = max(deliveries[0].t, published)
            if state.config.max_clock_offset(event.source, client[0]) == math.inf:
                delivered = published
        totals.add_sequel((event.source, *client), delivered, published)


def _outcomes(
    state: NetworkState,
    event: PublishedEvent,
    filters: frozenset[str],
    demand: _Demand,
    totals: EventTotals,
    transmissions: TransmissionIndex | None,
) -> Iterator[tuple[object, ...]]:
    """Yield the _ROW_FIELDS for each client at which the event is expected."""
    config = state.config
    source = event.source
    published, deadline, expected = demand
    expected = _addressed(state, event, expected, round_time(published - config.grace), deadline)
    if not expected:
        return
    kind = event.kind
    source_down = not state.uptime.was_up(source, published, deadline)
    hosts = [host for (host, _), _ in expected]
    arrivals = state.radio.earliest_arrivals(source, event.published, deadline, state.roaming_clients, hosts)
    classifier = None  # built at the first loss
    for client, node_down in expected:
        host, name = client

        # What the radio links allowed
        earliest = max(arrivals.time.item(host), published)
        connected = earliest == published
        bound = distance = None
        if earliest < math.inf:
            bound = earliest
        if connected:
            distance = arrivals.hops.item(host)

        # What happened
        copies, delivered, hops, recovered = _deliveries(state, event, client)
        clock_error = config.max_clock_offset(source, host)
        subscriber_up = not node_down or state.uptime.was_up(host, published, deadline)
        could_arrive = earliest if config.radio_known else published
        in_time = False
        latency = None
        loss: tuple[object, ...] = (None, None, None, None)
        if delivered is not None and delivered <= deadline:
            in_time = True
            if clock_error != math.inf:  # leaving out the delays below a finite error would bias the rest
                latency = max(delivered - published, 0.0)  # only the clock error can make it negative
        elif not subscriber_up and state.unknown_periods.overlaps(host, could_arrive, deadline):
            loss = (*MAYBE_DELIVERED, None, None)
        elif state.evidence is not None:
            classifier = classifier or LossClassifier(state, state.evidence, event, filters, published, transmissions)
            loss = classifier.classify(client, bound, source_down)
            if loss[0] == "corrupted" and not node_down:
                totals.error_times.add(published)
        yield (
            event.id, host, name, source, published, kind, event.payload, host == source, node_down, subscriber_up,
            source_down, delivered, hops, recovered, copies, bound, connected, in_time, latency, clock_error,
            *loss, distance,
        )  # fmt: skip


def _deliveries(
    state: NetworkState, event: PublishedEvent, client: Client
) -> tuple[int, float | None, int | None, bool | None]:
    """Return the number of deliveries to a client, and the time (s), the `hops` and `recovered` of the first."""
    if client not in event.deliveries:
        return 0, None, None, None
    deliveries = event.deliveries[client]
    first = deliveries[0]
    hops = first.hops
    if state.evidence and state.evidence.middleware:
        hops = None
    elif first.node != event.source:  # The nodes count only the links between brokers.
        hops += len(state.roaming_clients & {event.source, first.node})
    return len(deliveries), first.t, hops, first.recovered


def _to_table(state: NetworkState, rows: list[tuple[object, ...]]) -> pa.Table:
    """Convert rows to OUTCOMES, adding the columns that are computed for all rows at once."""
    if not rows:
        return OUTCOMES.empty_table()
    columns = {}
    for column, values in zip(_ROW_FIELDS, zip(*rows, strict=True), strict=True):
        columns[column.name] = pa.array(values, column.type)
    hosts = columns["node"].to_numpy()
    sources = columns["source"].to_numpy()
    published = columns["published"].to_numpy()
    changes_before = state.tree_changes.searchsorted(published, "right")
    last_change = np.append(np.nan, state.tree_changes)[changes_before]
    offsets = _points(state, hosts, published) - _points(state, sources, published)
    history = state.uptime_history
    circumstances = {
        "since_change": (published - last_change).round(9),
        "speed": _speeds(state.trajectories, hosts, published),
        "meters": np.linalg.norm(offsets, axis=1).round(6),
        "since_subscriber_start": history.since_start(hosts, published),
        "since_publisher_start": history.since_start(sources, published),
        "hosts_down": history.hosts_down(published),
    }
    for name, values in circumstances.items():
        columns[name] = pa.array(values, from_pandas=True)  # NaN becomes null
    unmeasured = [name for lack in state.config.unmeasured for name in _UNMEASURED_COLUMNS.get(lack, ())]
    for name in ("disruption", "part", "held_up", *unmeasured):  # disruptions/account.py adds the first three
        columns[name] = pa.nulls(len(rows), OUTCOMES.field(name).type)
    columns["in_window"] = pa.repeat(True, len(rows))
    return pa.table(columns, schema=OUTCOMES)


def _speeds(trajectories: Sequence[Trajectory], hosts: np.ndarray, times: np.ndarray) -> np.ndarray:
    """Return the speed (m/s) of each host at its time, or NaN."""
    speeds = np.full(len(hosts), np.nan)
    for host in np.unique(hosts[hosts < len(trajectories)]).tolist():
        rows = np.flatnonzero(hosts == host)
        speeds[rows] = positions.speeds(trajectories[host], times[rows])
    return speeds


def _points(state: NetworkState, hosts: np.ndarray, times: np.ndarray) -> np.ndarray:
    """Return x, y and z (m) of each host at its time, from the movement or else from its own records, or NaN."""
    points = np.zeros((len(hosts), 3))
    for host in np.unique(hosts).tolist():
        rows = np.flatnonzero(hosts == host)
        if host < len(state.trajectories):
            coordinates = positions.points(state.trajectories[host], times[rows])
        else:
            coordinates = state.positions.points(host, times[rows])
        points[rows, : coordinates.shape[1]] = coordinates
    return points


def _count(state: NetworkState, event: Event, subscribers: Subscribers | None, totals: EventTotals) -> None:
    """Add an event to `totals`. Its `subscribers` are unknown if its publication was not recorded."""
    counts = totals.counts
    publications = len(event.records("published"))
    is_retained = event.id in state.retained_until
    counts["repeats_after_restart"] += totals.safety.check_repeats(event, state.uptime, is_retained, subscribers)
    totals.safety.check_publication(event, state.publications, state.config)
    if subscribers is not None:
        totals.error_times.update(totals.safety.check_subscriptions(event, subscribers, state.positions))

    window = state.config.window
    if "forwarded" in event.kinds and in_window(min(record.t for record in event.records("forwarded")), window):
        sent, misrouted = count_messages(event, interested_brokers(state, event, subscribers))
        counts["sent"] += sent
        counts["misrouted"] += misrouted
    # A retained value has no single deadline, because it is due anew to each later subscriber.
    deadline = math.inf
    if isinstance(event, PublishedEvent) and not is_retained:
        deadline = round_time(state.config.due(event.published))
    for (host, _), deliveries in event.deliveries.items():
        arrival = deliveries[0].t
        counts["remote"] += host != event.source and arrival <= deadline and in_window(arrival, window)
    counts["published_twice"] += publications > 1

    beyond = event.sequence > state.publications.last.get(event.incarnation, 0)
    only_delivered = bool(event.deliveries) and not publications
    sequence = SequenceCounts(event.sequence, min(publications, 1), int(only_delivered), int(beyond))
    totals.add_sequence((event.source, event.epoch), sequence)
    if state.attachments is not None:
        _count_arrivals(state.attachments, event, totals)


def _count_arrivals(attachments: AssociationIndex, event: Event, totals: EventTotals) -> None:
    """Attribute deliveries and duplicates to attachments. A roaming client gets its own events without a broker."""
    for kind in ("delivered", "duplicate"):
        for record in event.records(kind):
            if record.node == event.source:
                continue
            for attachment in attachments.during(record.node, record.t, record.t):
                if kind == "delivered":
                    totals.add_arrivals(attachment.row, first=record.t)
                else:
                    totals.add_arrivals(attachment.row, duplicates=1)


def _count_leavers(state: NetworkState, event: PublishedEvent, subscribers: Subscribers, totals: EventTotals) -> None:
    deadline = round_time(state.config.due(event.published))
    for client in subscribers.leaving(event.published, deadline):
        host, _ = client
        near = hosts_within_limit(state, event)
        is_near = near is None or host in near
        is_in_area = event.area is None or state.positions.was_in(event.area, host, event.published)
        if is_near and is_in_area and host != event.source:
            totals.counts["left"] += 1
            totals.counts["left_served"] += client in event.deliveries and event.deliveries[client][0].t <= deadline
