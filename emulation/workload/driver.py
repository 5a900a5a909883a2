"""Carries out a workload: each host's local client subscribes, advertises and publishes at the planned times."""

from collections import Counter
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass
from functools import lru_cache, partial
from itertools import chain
from typing import Any, Protocol

from roamcast.emulation.scheduler import Scheduler
from roamcast.emulation.workload import advertisements, flows, members, schedule
from roamcast.emulation.workload.checkpoint import EmulatedCheckpoint
from roamcast.emulation.workload.plan import Event, flow_events, generate, kind_names, logged_event, table_events
from roamcast.emulation.workload.positions import PositionSource
from roamcast.mobility import Trajectory
from roamcast.node.client.checkpoint import Checkpoint
from roamcast.node.filters import Filter, parse
from roamcast.node.layers.durable.subscriber import Update
from roamcast.node.schema.record_values import RESUMING_CLIENT_PREFIX
from roamcast.node.types import EventId
from roamcast.node.wire.codec import AnyEvent
from roamcast.node.wire.options import NO_OPTIONS
from roamcast.topologies.scenario.inputs.churn import Spans, is_down
from roamcast.topologies.scenario.inputs.publications import Publication
from roamcast.topologies.scenario.schema.faults import HostFault
from roamcast.topologies.scenario.schema.workload import Workload

CLIENT = "app"
UNLIMITED_CREDIT = 2**53  # Bytes; the client handles each event at once.
_parse = lru_cache(maxsize=4096)(parse)


class Counts(Protocol):
    """Counters of published events, and of their deliveries to other hosts."""

    published: int
    delivered: int


@dataclass(slots=True)
class LocalCounts:
    """Counters that are not shared with another process."""

    published: int = 0
    delivered: int = 0


class Driver:
    """Drives the clients of one run.

    A host that is down publishes nothing. Its client subscribes again when the host returns. With `catch_up`, the
    client's checkpoint survives, like a file.
    """

    def __init__(
        self,
        clock: Scheduler,
        workload: Workload,
        hosts: int,
        seed: int,
        end: float,
        broker_of: Callable[[int], Any],
        only: Collection[int] | None = None,
        counts: Counts | None = None,
        log: Sequence[Publication] = (),
        advertise: bool = False,
        down: Spans | None = None,
        trajectories: Sequence[Trajectory] = (),
        reboots: Sequence[HostFault] = (),
    ) -> None:
        """Schedule the workload of `hosts` hosts until `end` (s).

        `broker_of(host)` returns the host's broker, or None while the host is down. `only` selects the hosts of this
        process. `log` has publications to replay, sorted by time. With `advertise`, publishers advertise their events.
        `down` suppresses publications even if a stop signal has not reached the node yet.
        `trajectories` supplies the hosts' positions, if the workload needs them. `reboots` are the stops and crashes
        that switch a host off.
        """
        self.counts = LocalCounts() if counts is None else counts
        self._clock = clock
        self._end = end
        self._downtime = down or {}
        self._broker_of = broker_of
        driven = range(hosts) if only is None else only
        self._filters: dict[int, dict[Filter, tuple[str, float]]] = {host: {} for host in driven}  # text, start time
        self._catches_up = workload.catch_up
        self._max_wait = workload.max_wait
        self._checkpoints: dict[int, EmulatedCheckpoint] = {}  # of the hosts that have started
        # The prefix tells the analysis that events may come again, as they do after a power cut.
        self._client = RESUMING_CLIENT_PREFIX + CLIENT if workload.catch_up and reboots else CLIENT
        for fault in reboots:
            self._at(fault.at, self._power_off, fault)
        self._advertising = advertise
        self._advertised: dict[int, Counter[Filter]] = {host: Counter() for host in driven}  # reference counts
        self._positions: dict[int, PositionSource] = {}
        if trajectories and workload.has_positions:
            for host in driven:
                self._positions[host] = PositionSource(clock, trajectories[host], end, partial(broker_of, host))
        workload = members.draw(workload, hosts, seed)
        generating = driven
        if workload.hosts is not None:
            generating = [host for host in workload.hosts if host in driven]
        for host in generating:
            subscriptions, events = generate(workload, host, seed, end)
            for text in subscriptions:
                self._at(workload.start, self._subscribe, host, text)
            self._add_source(
                host,
                events,
                workload.start,
                lambda: advertisements.for_generator(kind_names(workload.kinds), workload.event),
            )
        for index, subscribe in enumerate(workload.subscribe):
            for host in subscribe.hosts or driven:
                if host in driven:
                    self._schedule_period(
                        host,
                        schedule.subscription_periods(subscribe, index, host, subscribe.host_count(hosts), seed, end),
                    )
        for index, publish in enumerate(workload.publish):
            publishers = publish.hosts or range(hosts)
            for rank, host in enumerate(publishers):
                if host in driven:
                    events = table_events(publish, index, host, rank, len(publishers), seed, end)
                    self._add_source(host, events, publish.at, partial(advertisements.for_table, publish.event))
        drawn = flows.draw(workload.flows, hosts, seed)
        for host, text in flows.subscriptions(drawn, log).items():
            if host in driven:
                self._at(0.0, self._subscribe, host, text)
        for flow in drawn:
            if flow.source in driven:
                events = flow_events(flow, seed, end)
                self._add_source(flow.source, events, 0.0, partial(advertisements.for_flow, flow.destinations))
        for host, rows in _group_by_host(log, driven).items():
            self._add_source(host, map(logged_event, rows), 0.0, partial(advertisements.for_log, rows))

    def started(self, host: int, broker: Any) -> None:
        """Attach the client to a broker that has just started, and renew subscriptions and advertisements."""
        if self._positions:
            self._positions[host].update(broker)
        broker.attach(self._client, partial(self._deliver, host))
        if self._catches_up:
            checkpoint = self._checkpoints.setdefault(host, EmulatedCheckpoint(self._clock.now))
            broker.resume(self._client, partial(self._on_update, host, checkpoint), self._max_wait)
            for cursor in checkpoint.cursors.values():
                broker.seek(self._client, cursor)
            broker.grant(self._client, UNLIMITED_CREDIT)
        for text, _ in self._filters[host].values():
            self._register(host, broker, text)
        for advertisement in +self._advertised[host]:
            broker.advertise(self._client, advertisement)

    def _power_off(self, fault: HostFault) -> None:
        if fault.host in self._checkpoints:
            self._checkpoints[fault.host].power_off(is_clean=fault.action == "stop")

    def _add_source(
        self, host: int, events: Iterator[Event], begin: float, make_advertisement: Callable[[], Filter]
    ) -> None:
        """Schedule the events and, if enabled, their advertisement from `begin` (s) until the last event."""
        if not self._advertising:
            self._schedule_event(host, events)
        elif (first := next(events, None)) is not None:
            advertisement = make_advertisement()
            self._at(min(begin, first.time), self._advertise, host, advertisement, 1)
            self._schedule_event(host, self._unadvertise_after(host, chain([first], events), advertisement))

    def _unadvertise_after(self, host: int, events: Iterator[Event], advertisement: Filter) -> Iterator[Event]:
        yield from events
        self._at(self._clock.now(), self._advertise, host, advertisement, -1)  # after the last publication

    def _schedule_event(self, host: int, events: Iterator[Event]) -> None:
        """Schedule the next event. Events are drawn even during downtime, so that faults shift no later draw."""
        if (event := next(events, None)) is not None:
            self._at(event.time, self._on_event, host, events, event)

    def _on_event(self, host: int, events: Iterator[Event], event: Event) -> None:
        self._schedule_event(host, events)
        if not is_down(self._downtime, host, event.time):
            self._publish(host, event)

    def _schedule_period(self, host: int, periods: Iterator[schedule.SubscriptionPeriod]) -> None:
        """Schedule the start and the end of the next subscription period."""
        if (period := next(periods, None)) is None:
            return
        for text in period.filters:
            self._at(period.begin, self._subscribe, host, text)
        if period.until is not None:
            self._at(period.until, self._end_period, host, period.filters, periods)

    def _end_period(self, host: int, filters: Sequence[str], periods: Iterator[schedule.SubscriptionPeriod]) -> None:
        for text in filters:
            # Keep a filter to which another table has subscribed at this instant.
            if self._filters[host].get(_parse(text), ("", None))[1] != self._clock.now():
                self._unsubscribe(host, text)
        self._schedule_period(host, periods)

    def _at(self, time: float, action: Callable[..., None], *arguments: Any) -> None:
        if time < self._end:
            self._clock.call_at(time, lambda: action(*arguments))

    def _subscribe(self, host: int, text: str) -> None:
        self._filters[host][_parse(text)] = text, self._clock.now()
        broker = self._broker_of(host)
        if broker is not None:
            self._register(host, broker, text)

    def _register(self, host: int, broker: Any, text: str) -> None:
        if (checkpoint := self._checkpoints.get(host)) is None:
            broker.subscribe(self._client, text)
            return
        subscription = broker.subscribe(self._client, text, checkpoint.subscriptions.get(str(_parse(text))))
        checkpoint.subscribed(str(subscription), broker.durable.subscriber(self._client).start_of(subscription))

    def _unsubscribe(self, host: int, text: str) -> None:
        self._filters[host].pop(_parse(text), None)
        if host in self._checkpoints:
            self._checkpoints[host].unsubscribed(str(_parse(text)))
        broker = self._broker_of(host)
        if broker is not None:
            broker.unsubscribe(self._client, text)

    def _advertise(self, host: int, advertisement: Filter, delta: int) -> None:
        """Change an advertisement's reference count, and withdraw the advertisement at zero."""
        self._advertised[host][advertisement] += delta
        broker = self._broker_of(host)
        if broker is not None:
            change = broker.advertise if self._advertised[host][advertisement] else broker.unadvertise
            change(self._client, advertisement)

    def _publish(self, host: int, event: Event) -> None:
        broker = self._broker_of(host)
        if broker is not None:
            if self._positions:
                self._positions[host].update(broker)
            options = () if event.options == NO_OPTIONS else (event.options,)
            broker.publish(self._client, event.attributes, event.payload, *options)
            self.counts.published += 1

    def _deliver(self, host: int, event: AnyEvent | EventId) -> None:
        if event.source != host:
            self.counts.delivered += 1

    def _on_update(self, host: int, checkpoint: Checkpoint, update: Update) -> None:
        if update.event is not None:
            self._deliver(host, update.event)
        checkpoint.confirm(update.publisher, update.cursor)


def _group_by_host(log: Sequence[Publication], driven: Collection[int]) -> dict[int, list[Publication]]:
    rows: dict[int, list[Publication]] = {}
    for row in log:
        if row.host in driven:
            rows.setdefault(row.host, []).append(row)
    return rows
