"""[workload]: the subscriptions and publications of a run.

The generator has `kinds` kinds of events, "k00", "k01" and so on. Every host subscribes to some kinds and publishes
events of a random kind. Explicit subscriptions, events, flows and a log switch the generator off by default.
"""

import math
from typing import Annotated, Any, Literal

from pydantic import AfterValidator, BeforeValidator, Field

from roamcast.mobility.io.options import TableOptions
from roamcast.node.schema.max_wait import LONGEST_WAIT
from roamcast.topologies.scenario.schema.base import AsTuple, Host, Hosts, Moment, NotNegative, Positive, Section, Share
from roamcast.topologies.scenario.schema.distributions import Amount, Distribution, Value, mean

MAX_FILTERS = 1024  # a node's limit per client
MAX_PAYLOAD = 262_144  # bytes
DEFAULT_PAYLOAD = 512  # bytes, as in Das, Perkins and Royer, INFOCOM 2000
DESTINATION = "to"  # the attribute that addresses an event to one host, by its id
MIN_INTERVAL = 1e-3  # s: of an on or off period, and between two events of a table

Filter = Annotated[str, Field(min_length=1, max_length=4096)]
Area = Annotated[tuple[Annotated[float, Field(ge=-1e9, le=1e9)], ...], AsTuple]
Pair = Annotated[tuple[Host, ...], AsTuple, Field(min_length=2, max_length=2)]
Radius = Annotated[float, Field(gt=0, le=1e9)]
HopLimit = Annotated[int, Field(ge=1, le=255)]
Count = Annotated[int, Field(ge=1, le=100_000)]


def _constants_first(event: dict[str, Value]) -> dict[str, Value]:
    """Sort attributes as TOML is written, so that a run's scenario.toml reproduces the same bytes."""
    return dict(sorted(event.items(), key=lambda attribute: isinstance(attribute[1], Distribution)))


Event = Annotated[dict[str, Value], AfterValidator(_constants_first)]


def snap_time(time: float) -> float:
    """Remove floating-point noise from a time (s): 3 * 0.7 must not come before a fault at 2.1."""
    rounded = round(time, 6)
    return rounded if abs(rounded - time) <= 4 * math.ulp(time) else time


class Subscribe(Section):
    """[[workload.subscribe]]: explicit subscriptions."""

    hosts: Hosts | None = Field(None, description="subscribers, by id, name or group; by default all")
    count: Count | None = Field(
        None, description="number of subscribers, drawn among `hosts` by the seed; by default all"
    )
    filter: str | None = Field(
        None, min_length=1, max_length=4096, description='a filter, such as `kind = "temp" and value > 30`'
    )
    filters: Annotated[tuple[Filter, ...], AsTuple] = Field(
        (), max_length=100_000, description="several filters, in place of `filter`"
    )
    pick: Annotated[int, Field(ge=1, le=MAX_FILTERS)] | None = Field(
        None, description="number of `filters` drawn for each host and on period; by default all"
    )
    area: Area | None = Field(
        None, description="m: receive only events published in [x_min, y_min, x_max, y_max]; by default anywhere"
    )
    at: NotNegative = Field(0.0, description="s: time of the subscription")
    until: Positive | None = Field(None, description="s: time of the unsubscription; by default never")
    on: Amount | None = Field(None, description="s: length of each subscribed period; a number or a distribution")
    off: Amount | None = Field(None, description="s: length of each unsubscribed period; requires `on`")

    @property
    def filter_count(self) -> int:
        """The number of filters that a host has at a time."""
        return self.pick or len(self.all_filters)

    @property
    def all_filters(self) -> tuple[str, ...]:
        """The filter expressions, restricted to `area` (node/filters/location/attributes.py)."""
        texts = self.filters if self.filter is None else (self.filter, *self.filters)
        if self.area is None:
            return texts
        operations = '"@x" >=', '"@y" >=', '"@x" <=', '"@y" <='
        bounds = " and ".join(f"{operation} {value!r}" for operation, value in zip(operations, self.area))
        return tuple(bounds if text.strip() == "*" else f"{text} and {bounds}" for text in texts)

    def host_count(self, hosts: int) -> int:
        """Return the number of the table's subscribers in a run of `hosts` hosts."""
        return self.count or (hosts if self.hosts is None else len(self.hosts))

    def expected_changes(self, duration: float) -> float:
        """Return the mean number of subscriptions and unsubscriptions of one host in a run of `duration` s."""
        span = max(min(duration, math.inf if self.until is None else self.until) - self.at, 0.0)
        period = math.inf if self.on is None or self.off is None else mean(self.on) + mean(self.off)
        cycles = span / max(period, MIN_INTERVAL) + 1.0  # a shorter one is refused
        return 2.0 * self.filter_count * cycles


class Source(Section):
    """The keys that say who publishes, when, and how much."""

    hosts: Hosts | None = Field(None, description="publishers, by id, name or group; by default all")
    count: Count | None = Field(
        None, description="number of publishers, drawn among `hosts` by the seed; by default all"
    )
    at: NotNegative = Field(0.0, description="s: time at which publishing starts")
    every: Annotated[float, Field(ge=MIN_INTERVAL)] | None = Field(
        None, description="s: interval between a host's events; by default a single event"
    )
    until: Positive | None = Field(None, description="s: time at which publishing stops; by default never")
    spread: NotNegative | None = Field(
        None,
        description="s: period over which the hosts' first events are staggered, or 0 for all at once; by default a "
        "random phase for several hosts with `every`",
    )
    process: Literal["periodic", "poisson"] = Field(
        "periodic", description="events every `every` s, or at random with that mean"
    )
    jitter: Annotated[float, Field(ge=0, le=0.5)] = Field(
        0.0, description="largest share of `every` by which a periodic event is early or late"
    )
    burst: Amount = Field(1, description="events per burst, rounded; a number or a distribution")
    gap: NotNegative = Field(0.1, description="s: interval between the events of a burst")
    on: Amount | None = Field(None, description="s: length of each publishing period; a number or a distribution")
    off: Amount | None = Field(None, description="s: length of each pause; requires `on`")
    day: Annotated[float, Field(ge=1)] | None = Field(
        None, description="s: length of a day, in which the rate rises and falls like a cosine; `every` is the mean"
    )
    night: Share = Field(0.0, description="lowest rate of the day as a share of the highest")
    noon: NotNegative | None = Field(None, description="s: time of the highest rate; by default `day` / 2")
    payload: Amount = Field(
        DEFAULT_PAYLOAD,
        description="bytes: payload size, at most 262,144; a number or a distribution; by default workload.payload",
    )
    lifetime: Annotated[float, Field(gt=0, le=30 * 86400)] | None = Field(
        None, description="s: how long an event may be stored and delivered late; by default the node's settings decide"
    )

    @property
    def amplitude(self) -> float:
        """The amplitude of the diurnal rate, relative to its mean."""
        return 0.0 if self.day is None else (1.0 - self.night) / (1.0 + self.night)

    def integrated_rate(self, time: float) -> float:
        """Return the antiderivative (s) at `time` of the diurnal rate, whose mean is 1."""
        if self.day is None:
            return time
        noon = self.day / 2 if self.noon is None else self.noon
        return time + self.amplitude * self.day / math.tau * math.sin(math.tau * (time - noon) / self.day)

    def source_count(self, hosts: int) -> int:
        """Return the number of the table's event streams in a run of `hosts` hosts."""
        return self.count or (hosts if self.hosts is None else len(self.hosts))

    def expected_events(self, hosts: int, duration: float) -> float:
        """Return the mean number of the table's events in a run of `hosts` hosts and `duration` s."""
        publishers = self.source_count(hosts)
        end = min(duration, math.inf if self.until is None else self.until)
        burst = max(mean(self.burst), 0.0)
        if self.every is None:
            return publishers * burst if self.at < end else 0.0
        span = max(self.integrated_rate(end) - self.integrated_rate(self.at), 0.0)
        if self.on is not None and self.off is not None and mean(self.on) + mean(self.off) > 0:
            span *= mean(self.on) / (mean(self.on) + mean(self.off))
        regular = self.process == "periodic" and not self.jitter and self.on is None and self.day is None
        starts_at_once = self.spread == 0 or (self.spread is None and publishers == 1)
        return publishers * burst * (math.ceil(span / self.every) if regular and starts_at_once else span / self.every)

    def peak_rate(self) -> float:
        """Return one host's events per second at the diurnal peak, averaged over bursts."""
        return 0.0 if self.every is None else max(mean(self.burst), 0.0) * (1.0 + self.amplitude) / self.every


class Publish(Source):
    """[[workload.publish]]: explicit events."""

    area: Area | None = Field(
        None, description="m: deliver only to subscribers in [x_min, y_min, x_max, y_max]; by default anywhere"
    )
    radius: Radius | None = Field(None, description="m: deliver only within this distance of the publisher")
    max_hops: HopLimit | None = Field(
        None, description="hops after which no host passes an event on; with 1, it reaches only the neighbors"
    )
    retain: bool | Annotated[str, Field(min_length=1, max_length=256)] = Field(
        False,
        description="keep the last event for later subscribers, under this key; with true, per `topic`, or else per "
        "publisher and `kind`",
    )
    clear: bool = Field(False, description="delete the retained event of that key instead")
    event: Event = Field(min_length=1, max_length=64, description="attributes of the event: values or distributions")


class Flows(Source):
    """[[workload.flows]]: events for one host each. Without `count` or `pairs`, each event goes to a random host."""

    every: Annotated[float, Field(ge=MIN_INTERVAL)] = Field(1.0, description="s: interval between a flow's events")
    to: Hosts | None = Field(None, description="destinations to draw from, by id, name or group; by default all")
    count: Count | None = Field(None, description="number of flows, each between two hosts that are drawn once")
    pairs: Annotated[tuple[Pair, ...], AsTuple] = Field(
        (), description="[source, destination] of each flow, by id or name, in place of `count`, `hosts` and `to`"
    )

    def source_count(self, hosts: int) -> int:
        return len(self.pairs) or super().source_count(hosts)


def _one_or_several(tables: Any) -> Any:
    return (tables,) if isinstance(tables, dict) else tables


FlowTables = Annotated[tuple[Flows, ...], AsTuple, BeforeValidator(_one_or_several)]


class LogOptions(TableOptions):
    """[workload.log_options]: how to read workload.log, where its content does not say."""

    start: Moment | None = Field(
        None,
        description="s: the time in the log at which the run begins; "
        "with dates, a date, a time of day or the time since the first; "
        "by default 0, but with dates the start of a trace that has dates, or else the first row",
    )


class Workload(Section):
    """[workload]: the generator's settings and the other sources of events."""

    kinds: int = Field(
        ge=0,
        le=1_000_000,
        description="number of the generator's event kinds; by default 20, or 0 (off) with explicit tables or a log",
    )
    subscriptions: int = Field(
        ge=0,
        le=MAX_FILTERS,
        description="kinds that each host subscribes to; by default 2, or 0 without a generator",
    )
    publish_interval: float = Field(5.0, ge=0, description="s: interval between a host's events, or 0 for none")
    publish_jitter: Annotated[float, Field(ge=0, le=0.5)] = Field(
        0.1, description="largest share of the interval by which an event is early or late"
    )
    payload: int = Field(
        DEFAULT_PAYLOAD,
        ge=0,
        le=MAX_PAYLOAD,
        description="bytes: payload size for the generator, and for tables without their own",
    )
    start: NotNegative = Field(0.0, description="s: time at which the generator starts")
    until: Positive | None = Field(None, description="s: when the generator stops publishing; by default never")
    hosts: Hosts | None = Field(
        None, description="hosts that the generator drives, by id, name or group; by default all"
    )
    event: Event = Field(
        default={}, max_length=63, description="further attributes of the generator's events: values or distributions"
    )
    radius: Radius | None = Field(
        None, description="m: deliver the generator's events only within this distance of their publisher"
    )
    max_hops: HopLimit | None = Field(None, description="hops after which no host passes the generator's events on")
    positions: bool | None = Field(
        None,
        description="give the nodes their positions; by default only if an area, a radius or the strategy needs them",
    )
    log: str | None = Field(
        None,
        min_length=1,
        description="publications to replay (CSV, .jsonl or The ONE's messages), relative to the scenario",
    )
    log_options: LogOptions | None = Field(None, description="how to read the log: the table [workload.log_options]")
    roam: Annotated[tuple[Host, ...], AsTuple] = Field(
        (), description="roaming clients without a broker, by id, name or group"
    )
    catch_up: bool = Field(
        False,
        description="subscriptions are durable: every event arrives in its publisher's order, even after a restart",
    )
    max_wait: Annotated[float, Field(ge=0, le=LONGEST_WAIT)] | None = Field(
        None, description="s: with catch_up, how long later events wait for a missing one; by default a minute"
    )
    subscribe: Annotated[tuple[Subscribe, ...], AsTuple] = Field((), description="explicit subscriptions")
    publish: Annotated[tuple[Publish, ...], AsTuple] = Field((), description="explicit events")
    flows: FlowTables = Field(
        (), description="one-to-one flows: one table, several, or an ns-2 traffic file, relative to the scenario"
    )

    def flows_key(self, index: int) -> str:
        """Return the scenario key of a table of flows."""
        return "workload.flows" if len(self.flows) == 1 else f"workload.flows[{index}]"

    @property
    def sources(self) -> dict[str, Source]:
        """The tables that publish events, by scenario key."""
        tables: dict[str, Source] = {f"workload.publish[{index}]": table for index, table in enumerate(self.publish)}
        return tables | {self.flows_key(index): table for index, table in enumerate(self.flows)}

    @property
    def uses_areas(self) -> bool:
        """Whether any subscription or event has an area or a radius."""
        published = any(table.area or table.radius for table in self.publish)
        return bool(self.radius) or published or any(table.area for table in self.subscribe)

    @property
    def has_positions(self) -> bool:
        """Whether the nodes learn their positions from the movement."""
        return self.positions or self.uses_areas

    def expected_events(self, hosts: int, duration: float) -> float:
        """Return the mean number of events in a run of `hosts` hosts and `duration` s, without those of the log."""
        explicit = sum(table.expected_events(hosts, duration) for table in self.sources.values())
        if not self.kinds or not self.publish_interval:
            return explicit
        span = max(min(duration, self.until or math.inf) - self.start, 0.0)
        publishers = hosts if self.hosts is None else len(self.hosts)
        return explicit + publishers * span / max(self.publish_interval, MIN_INTERVAL)
