"""Every metric, in one table: its name, unit and meaning, which direction is better, and how it is computed.

`roamcast analyse`, `compare` and `run --measure`, the report, the files of `--out` and the table of
docs/reference/metrics.md all use it. To add a metric, add a row here (docs/development/extending.md).
"""

import difflib
import math
from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING, Any, Literal, NamedTuple

import numpy as np

from roamcast.analysis.definitions.facts import (
    Airtime,
    AllDelays,
    AllPairs,
    Budget,
    Churn,
    Clocks,
    Cost,
    Counters,
    Delivered,
    Disruptions,
    Energy,
    Exchanges,
    Excluded,
    Fades,
    Families,
    Flows,
    Gaps,
    Healing,
    HostEnergy,
    Interruptions,
    LatencyParts,
    Lost,
    Modes,
    Ordered,
    Outages,
    Protocol,
    Records,
    Recovery,
    Repairs,
    Returns,
    Roaming,
    Safety,
    Sent,
    Shape,
    Signals,
    Tree,
    percentile,
    share,
)
from roamcast.analysis.definitions.reasons import CAUSES, OUT_OF_RANGE, REASONS, reason_name
from roamcast.analysis.errors import AnalysisError
from roamcast.migrations import metrics as earlier_metrics
from roamcast.node.schema import messages, plugins, records
from roamcast.util.metric_plugins import METRIC_PLUGINS

if TYPE_CHECKING:
    import pandas as pd

type Better = Literal["higher", "lower", ""]  # "": neither
# When the printed table shows a metric. "known": unless it is NaN; "some": if it is positive.
type Shown = Literal["always", "known", "some", "never"]
HIGHER: Better = "higher"
LOWER: Better = "lower"
NEITHER: Better = ""
COUNTER_PREFIX = "counter_"  # of the keys of a part's own counters, which are known only from a run's records


class NumberFormat(NamedTuple):
    """A number format: scaled by `factor`, with `unit` and `digits` decimals (`mean_digits` decimals for a mean)."""

    factor: float
    unit: str
    digits: int
    mean_digits: int


FORMS = {
    "count": NumberFormat(1, "", 0, 1),
    "number": NumberFormat(1, "", 2, 2),
    "share": NumberFormat(100, " %", 1, 1),
    "bytes": NumberFormat(1, " B", 0, 0),
    "rate": NumberFormat(1, " B/s", 0, 0),
    "bitrate": NumberFormat(1e-3, " kbit/s", 2, 2),
    "frequency": NumberFormat(1, " /min", 2, 2),
    "energy": NumberFormat(1, " J", 3, 3),
    "power": NumberFormat(1, " dBm", 0, 1),
    "gain": NumberFormat(1, " dB", 1, 1),
    "length": NumberFormat(1, " m", 0, 1),
    "speed": NumberFormat(1, " m/s", 1, 2),
    "seconds": NumberFormat(1, " s", 2, 2),  # printed in ms if small
}


class Formula(NamedTuple):
    """How a metric is computed, and from which group of facts."""

    facts: type
    function: Callable[[Any], float]
    record_kind: str | None = None  # that the group Records must hold


def of[F](facts: type[F], function: Callable[[F], float]) -> Formula:
    """Return the formula that applies `function` to the group of type `facts`."""
    return Formula(facts, function)


def of_records(kind: str, function: Callable[[pd.DataFrame], float]) -> Formula:
    """Return the formula that applies `function` to the records of one kind that were written in the measured window.

    The DataFrame has the columns `t` (s), `node` and the kind's fields, and may be empty. A null number is NaN, and a
    null text is None. `kind` may also name a class among a part's `records`. The metric is then null for a run without
    that part. Raises ValueError for an unknown kind.
    """
    if kind[:1].isupper():
        return Formula(
            Records, lambda f: float(function(f.by_kind[kind])) if kind in f.by_kind else math.nan, "part_record"
        )
    if kind not in records():
        raise ValueError(f"found {kind!r}, which is not a kind of record; see the reference of records")
    return Formula(Records, lambda facts: float(function(facts.by_kind[kind])), kind)


@dataclass(frozen=True)
class Metric:
    """One named number of a run. `key` is its column in the table `runs`."""

    key: str
    section: str
    label: str
    form: str  # a key of FORMS
    better: Better
    formula: Formula
    description: str  # a clause, without a final period
    shown: Shown = "always"
    compared: bool = False  # whether `roamcast compare` shows it
    by_seed: bool = False  # whether the table of several runs shows it per seed
    plain: bool = False  # whether the printed table omits the description

    @property
    def name(self) -> str:
        """The name to show when the metric appears without its section."""
        if self.section == "Latency" and self.form == "seconds" and self.formula.facts not in (Flows, Clocks):
            return f"{self.label} latency"
        return f"lost, {self.label}" if self.section == "Lost" else self.label.rstrip(".")

    @property
    def is_latency(self) -> bool:
        """Whether the metric compares the clocks of publishers with those of subscribers."""
        return self.key.startswith("latency_") and self.form == "seconds"


# A reconciler's own messages count as subscriptions, since its cost lies mostly in the SUBs and UNSUBs that it causes.
MERGED_FAMILIES = {"reconcile": "subscriptions"}
FAMILIES = (*dict.fromkeys(MERGED_FAMILIES.get(one.family, one.family) for one in messages().values()), "other")


def _loss_metric(reason: str, description: str) -> Metric:
    return Metric(
        f"lost_{reason}",
        "Lost",
        reason_name(reason),
        "count",
        LOWER,
        of(Lost, lambda f: f.reasons.get(reason, 0)),
        description,
        shown="some",
        compared=True,
    )


def _budget_metrics(part: str, description: str) -> list[Metric]:
    lost = of(Budget, lambda f: f.value(part, "lost_pairs"))
    delay = of(Budget, lambda f: f.value(part, "delay_seconds"))
    better = NEITHER if part == OUT_OF_RANGE else LOWER
    name = part.replace("_", " ")
    return [
        Metric(f"budget_lost_{part}", "Budget", f"{name}, lost", "count", better, lost, description, "some"),
        Metric(f"budget_delay_{part}", "Budget", f"{name}, delay", "seconds", better, delay,
               "the time that it took of the held-up pairs' waits, summed", "some"),
    ]  # fmt: skip


def _duration_metrics(
    key: str, label: str, function: Callable[[pd.Series, Interruptions], float], description: str, **options: Any
) -> list[Metric]:
    """Return a statistic of the interruptions' durations, and the same of their two `bounds`."""

    def most(facts: Interruptions) -> float:
        value = function(facts.longest, facts)
        return value if value < math.inf else math.nan

    observed = of(Interruptions, lambda f: function(f.seconds, f))
    least = of(Interruptions, lambda f: function(f.shortest, f))
    return [
        Metric(key, "Interrupted", label, "seconds", LOWER, observed, description, compared=True, **options),
        Metric(f"{key}_min", "Interrupted", f"{label}, at least", "seconds", LOWER, least,
               "its lower bound", "never"),
        Metric(f"{key}_max", "Interrupted", f"{label}, at most", "seconds", LOWER, of(Interruptions, most),
               "its upper bound; null if that depends on a flow which never resumed", "never"),
    ]  # fmt: skip


def _quantile(seconds: pd.Series, share: float) -> float:
    """Interpolate as pandas does, but let an infinite value count only where the result depends on it."""
    highest = seconds.quantile(share, interpolation="higher")
    return float(seconds.clip(upper=highest).quantile(share)) if highest < math.inf else math.nan


def _family_metric(family: str, quantity: str, form: str, function: Callable[[Sent], float]) -> Metric:
    return Metric(
        f"{quantity}_{family}",
        "Overhead",
        f"{quantity}, {family}",
        form,
        LOWER,
        of(Families, lambda f: function(f.sent[family])),
        f"{quantity} per delivery for the {family} family",
        shown="never",
        compared=True,
    )


def _messages_per_delivery(sent: Sent) -> float:
    return share(sent.messages, sent.deliveries)


def _bytes_per_delivery(sent: Sent) -> float:
    return share(sent.bytes, sent.deliveries)


def _latency(percent: int, delays: AllDelays) -> float:
    return percentile(delays.latency, percent)


def _level(signals: Signals, percent: int) -> float:
    """Return a percentile (dBm), interpolated between the two nearest frames as by `np.percentile`."""
    counts = np.array(list(signals.frames.values()))
    last = np.cumsum(counts) - 1  # the rank of each level's last frame
    ranks = np.column_stack([last - counts + 1, last]).ravel()
    return float(np.interp(last[-1] * percent / 100, ranks, np.repeat(list(signals.frames), 2)))


METRICS: list[Metric] = [
    Metric("expected", "Delivery", "expected", "count", NEITHER, of(Delivered, lambda f: f.expected),
           "pairs of an event and a subscriber whose host stayed up", compared=True),
    Metric("delivered", "Delivery", "delivered in time", "count", HIGHER,
           of(Delivered, lambda f: f.delivered), "pairs in which the event arrived by the deadline"),
    Metric("delivered_late", "Delivery", "delivered too late", "count", NEITHER, of(Delivered, lambda f: f.late),
           "pairs that count as lost, although the event arrived before the run ended", shown="some"),
    Metric("ratio", "Delivery", "packet delivery ratio", "share", HIGHER,
           of(Delivered, lambda f: share(f.delivered, f.expected)),
           "share of expected pairs delivered in time", compared=True, by_seed=True),
    Metric("bound", "Delivery", "physical bound", "share", NEITHER,
           of(Delivered, lambda f: share(f.reachable, f.expected)),
           "share that the radio links allowed any protocol to deliver", compared=True, by_seed=True),
    Metric("ratio_to_bound", "Delivery", "ratio to the bound", "share", HIGHER,
           of(Delivered, lambda f: share(f.delivered, f.reachable)),
           "pairs delivered in time, divided by those within the bound", compared=True, by_seed=True),
    Metric("expected_all", "Delivery", "expected, all", "count", NEITHER, of(AllPairs, lambda f: f.pairs),
           "event-subscriber pairs, including those whose host was down"),
    Metric("ratio_all", "Delivery", "ratio, all subscribers", "share", HIGHER,
           of(AllPairs, lambda f: share(f.delivered, f.pairs)), "includes subscribers whose host was down",
           compared=True),
    Metric("ratio_all_to_bound", "Delivery", "to the bound, all", "share", HIGHER,
           of(AllPairs, lambda f: share(f.delivered, f.reachable)),
           "the ratio to the bound, including subscribers whose host was down", shown="known"),
    Metric("gap_notices", "Delivery", "gap notices", "count", LOWER, of(Gaps, lambda f: f.notices),
           "spans that durable subscribers may lack, in the whole run", shown="some"),
    Metric("goodput", "Delivery", "goodput", "bitrate", HIGHER, of(Flows, lambda f: share(8 * f.payload, f.seconds)),
           "payload delivered in time to all remote subscribers, per second of the window", compared=True, plain=True),
    Metric("beyond_bound", "Delivery", "beyond the bound", "count", LOWER, of(Delivered, lambda f: f.beyond),
           "deliveries that no recorded radio link explains", shown="some"),
    Metric("recovered_in_time", "Delivery", "recovered or backfilled", "count", NEITHER,
           of(Delivered, lambda f: f.recovered),
           "included in those delivered in time", shown="some"),
    Metric("local_ratio", "Delivery", "local, delivered", "share", HIGHER,
           of(Excluded, lambda f: share(f.local_delivered, f.local_expected)),
           "clients at the publisher's own host, not counted above"),
    Metric("node_down", "Delivery", "not counted: host down", "count", NEITHER,
           of(Excluded, lambda f: f.node_down), "the rest of all pairs: the subscriber's host was down"),
    Metric("unrecorded", "Delivery", "not counted: no record", "count", NEITHER,
           of(Excluded, lambda f: f.unrecorded), "publications known only by their sequence numbers", shown="some"),

    Metric("host_churn", "Churn", "host churn", "frequency", NEITHER,
           of(Churn, lambda f: share(60 * f.departures, f.uptime)), "times a host goes down, per minute of uptime"),
    Metric("link_churn", "Churn", "link churn", "frequency", NEITHER,
           of(Churn, lambda f: share(60 * 2 * f.link_breaks, f.uptime)),
           "radio links a host loses, per minute of uptime", shown="known"),
    Metric("availability", "Churn", "availability", "share", NEITHER,
           of(Churn, lambda f: share(f.uptime, f.host_seconds)),
           "share of the time that hosts were up, while present in the movement"),
    Metric("returns", "Churn", "returns", "count", NEITHER, of(Returns, lambda f: f.returns),
           "times a subscriber's host came back", shown="some"),
    Metric("return_wait_median", "Churn", "wait after a return", "seconds", LOWER,
           of(Returns, lambda f: f.wait_median), "median time from a host's restart to its first event",
           shown="known", compared=True),
    Metric("return_wait_p95", "Churn", "wait after a return, 95th perc.", "seconds", LOWER,
           of(Returns, lambda f: f.wait_p95), "95th percentile of the time from a restart to the first event",
           shown="known", compared=True, plain=True),
    Metric("return_ratio", "Churn", "ratio after a return", "share", HIGHER,
           of(Returns, lambda f: share(f.first_delivered, f.first_pairs)),
           "of the events published in a host's first second back", shown="known", compared=True),
    Metric("latency_all_median", "Churn", "latency, all pairs, median", "seconds", LOWER,
           of(AllDelays, lambda f: percentile(f.latency, 50)), "includes subscribers whose host was down",
           shown="known", compared=True),
    *(Metric(f"latency_all_p{percent}", "Churn", f"latency, all pairs, {percent}th perc.", "seconds", LOWER,
             of(AllDelays, partial(_latency, percent)),
             f"{percent}th percentile of the latency, including subscribers whose host was down", shown="known",
             compared=True, plain=True) for percent in (95, 99)),

    Metric("interruptions", "Interrupted", "interruptions", "count", LOWER,
           of(Interruptions, lambda f: len(f.seconds)),
           "times a flow's events were lost or held up although a radio path existed", shown="known", compared=True),
    *_duration_metrics("interruption_median", "interruption, median", lambda seconds, _: _quantile(seconds, 0.5),
                       "from the first such event until the next delivery", shown="known"),
    *_duration_metrics("interruption_p95", "interruption, 95th perc.", lambda seconds, _: _quantile(seconds, 0.95),
                       "the 95th percentile of the interruptions' durations", shown="known", plain=True),
    *_duration_metrics("interruption_worst", "interruption, longest", lambda seconds, _: max(seconds, default=0.0),
                       "0 if no event was lost or held up", shown="some", plain=True),
    *_duration_metrics("interruption_time", "interrupted, per flow",
                       lambda seconds, f: float(seconds.sum()) / len(f.resolutions),
                       "the sum of a flow's interruptions, on average", shown="known"),
    Metric("interruption_resolution", "Interrupted", "resolution", "seconds", NEITHER,
           of(Interruptions, lambda f: float(f.resolutions.dropna().median())),
           "time between a flow's events; a shorter break may be missed", shown="known"),

    Metric("avoidable_losses", "Budget", "avoidable losses", "count", LOWER,
           of(Budget, lambda f: f.total("avoidable_pairs")),
           "lost pairs within the bound, also at hosts that were down", shown="known", compared=True),
    Metric("budget_lost_unavoidable", "Budget", "unavoidable losses", "count", NEITHER,
           of(Budget, lambda f: f.total("lost_pairs") - f.total("avoidable_pairs")),
           "the other lost pairs, of any cause", shown="never"),
    Metric("budget_delay_unavoidable", "Budget", "unavoidable delay", "seconds", NEITHER,
           of(Budget, lambda f: round(f.total("delay_seconds") - f.total("avoidable_delay"), 6)),
           "the time that held-up pairs waited for their bound, of any cause", shown="never"),
    *(metric for part, description in CAUSES.items() for metric in _budget_metrics(part, description)),

    Metric("disruptions", "Disruptions", "disruptions", "count", NEITHER, of(Disruptions, lambda f: len(f.rows)),
           "times a tree link, a route, a client's broker or a host was lost, or the network split", shown="known",
           compared=True),
    Metric("disruption_worst", "Disruptions", "longest", "seconds", LOWER,
           of(Disruptions, lambda f: float(f.rows["protocol_seconds"].max())),
           "the protocol's time, without downtime and partitions", shown="known"),
    Metric("disruption_worst_min", "Disruptions", "longest, at least", "seconds", LOWER,
           of(Disruptions, lambda f: float(f.rows["protocol_seconds_min"].max())), "its lower bound", shown="never"),
    Metric("disruption_worst_max", "Disruptions", "longest, at most", "seconds", LOWER,
           of(Disruptions, lambda f: float(f.rows.dropna(subset="protocol_seconds")["protocol_seconds_max"]
                                           .max(skipna=False))),
           "its upper bound; null if the protocol never finished with one", shown="never"),
    Metric("reconciled_median", "Disruptions", "routes right again, median", "seconds", LOWER,
           of(Disruptions, lambda f: f.median_wait("joined", "reconciled")),
           "time from the join until no route was missing", shown="known", compared=True),
    Metric("cleaned_median", "Disruptions", "stale routes gone, median", "seconds", LOWER,
           of(Disruptions, lambda f: f.median_wait("joined", "cleaned")),
           "time from the join until the stale routes were gone too", shown="known", compared=True),
    Metric("reconciliation_messages", "Disruptions", "reconciliation, messages", "number", LOWER,
           of(Disruptions, lambda f: share(f.total("reconciliation_messages"), len(f.on_tree))),
           "per disruption of the tree, with the routing updates that it caused", shown="known", compared=True),
    Metric("reconciliation_bytes", "Disruptions", "reconciliation, bytes", "bytes", LOWER,
           of(Disruptions, lambda f: share(f.total("reconciliation_bytes"), len(f.on_tree))),
           "the size of those messages, per disruption", shown="known", compared=True, plain=True),

    Metric("latency_mean", "Latency", "mean end-to-end delay", "seconds", LOWER, of(Flows, lambda f: f.delay),
           "time from publication to delivery, for deliveries in time", compared=True),
    Metric("latency_median", "Latency", "median", "seconds", LOWER,
           of(Delivered, lambda f: percentile(f.latency, 50)),
           "time from publication to delivery, for deliveries in time", compared=True, by_seed=True,
           plain=True),
    Metric("latency_p95", "Latency", "95th percentile", "seconds", LOWER,
           of(Delivered, lambda f: percentile(f.latency, 95)),
           "95th percentile of the time from publication to delivery", compared=True, plain=True),
    Metric("latency_p99", "Latency", "99th percentile", "seconds", LOWER,
           of(Delivered, lambda f: percentile(f.latency, 99)),
           "99th percentile of the time from publication to delivery", compared=True, plain=True),
    Metric("jitter", "Latency", "jitter", "seconds", LOWER, of(Flows, lambda f: f.jitter),
           "mean change in delay between consecutive deliveries from one host to one client", compared=True,
           plain=True),
    Metric("clock_error", "Latency", "clock error", "seconds", LOWER, of(Clocks, lambda f: f.error),
           "largest offset between two real devices' aligned clocks, by which any latency may be wrong",
           shown="never"),
    Metric("latency_withheld", "Latency", "withheld", "count", LOWER, of(Delivered, lambda f: f.withheld),
           "deliveries in time whose clock error has no bound; excluded from the latencies above",
           shown="some"),
    Metric("hops_mean", "Latency", "hops, mean", "number", LOWER,
           of(Delivered, lambda f: share(f.hops, f.delivered)), "links crossed per delivery in time",
           compared=True, plain=True),
    Metric("path_stretch", "Latency", "path stretch", "number", LOWER, of(Flows, lambda f: f.stretch),
           "hops taken, divided by those of the shortest radio path", shown="known", compared=True),

    *(_loss_metric(reason, description) for reason, description in REASONS.items()),

    Metric("twice", "Correctness", "delivered twice", "count", LOWER, of(Safety, lambda f: f.twice),
           "deliveries of an event that the client already had", plain=True),
    Metric("unpublished", "Correctness", "not published", "count", LOWER,
           of(Safety, lambda f: f.unpublished), "deliveries of an event that was not published before",
           plain=True),
    Metric("unsubscribed", "Correctness", "not subscribed", "count", LOWER,
           of(Safety, lambda f: f.unsubscribed),
           "deliveries to a client that had not subscribed to the event", plain=True),

    Metric("order_checked", "Order", "deliveries checked", "count", NEITHER, of(Ordered, lambda f: f.checked),
           "against node.order, in the whole run", shown="known"),
    Metric("misordered", "Order", "out of order", "count", LOWER, of(Ordered, lambda f: f.misordered),
           "deliveries after an event that should have followed them", shown="known", compared=True),
    Metric("misordered_recovered", "Order", "out of order after a loss", "count", LOWER,
           of(Ordered, lambda f: f.recovered), "those of them that backfill or recovery brought late", shown="some"),

    Metric("airtime_per_delivery", "Overhead", "airtime per delivery", "seconds", LOWER,
           of(Airtime, lambda f: share(f.total, f.deliveries)),
           "time that radios transmitted, with retries and acknowledgements", shown="known", compared=True),
    # Das, Perkins and Royer, "Performance comparison of two on-demand routing protocols for ad hoc networks", 2000.
    Metric("routing_load", "Overhead", "normalized routing load", "number", LOWER,
           of(Sent, lambda f: share(f.control, f.deliveries)), "packets without an event, per delivery",
           compared=True),
    Metric("messages_per_delivery", "Overhead", "messages per delivery", "number", LOWER,
           of(Sent, _messages_per_delivery),
           "messages sent per delivery in time to a host other than the publisher's", compared=True,
           plain=True),
    Metric("bytes_per_delivery", "Overhead", "bytes per delivery", "bytes", LOWER,
           of(Sent, _bytes_per_delivery),
           "bytes sent per delivery in time to a host other than the publisher's", compared=True),
    *(_family_metric(family, "messages", "number", _messages_per_delivery) for family in FAMILIES),
    *(_family_metric(family, "bytes", "bytes", _bytes_per_delivery) for family in FAMILIES),
    Metric("messages_reconcile", "Overhead", "messages, reconciliation", "number", LOWER,
           of(Disruptions, lambda f: share(f.total("reconciliation_messages"), f.deliveries)),
           "`reconciliation_messages` per delivery; a part of `messages_subscriptions`", shown="never", compared=True),
    Metric("bytes_reconcile", "Overhead", "bytes, reconciliation", "bytes", LOWER,
           of(Disruptions, lambda f: share(f.total("reconciliation_bytes"), f.deliveries)),
           "`reconciliation_bytes` per delivery; a part of `bytes_subscriptions`", shown="never", compared=True),
    Metric("normalized_cost", "Overhead", "normalized cost", "number", LOWER,
           of(Cost, lambda f: f.normalized),
           "subscriptions, reconciliation and misrouted events, with Cugola et al.'s weights", shown="known"),
    Metric("cost_per_loss", "Overhead", "normalized cost per lost link", "number", LOWER,
           of(Cost, lambda f: share(f.normalized, f.lost_links)), "the cost divided by tree links lost",
           shown="known"),
    Metric("misrouted_share", "Overhead", "events misrouted", "share", LOWER,
           of(Cost, lambda f: share(f.misrouted, f.event_messages)),
           "event messages over tree links that led to no delivery", shown="known"),
    Metric("bytes_per_host_second", "Overhead", "bytes sent per host", "rate", LOWER,
           of(Sent, lambda f: share(f.bytes, f.host_seconds)), "bytes sent per host per second of uptime",
           plain=True),
    Metric("duplicates", "Overhead", "duplicates on arrival", "count", LOWER,
           of(Cost, lambda f: f.duplicates), "events that arrived again and were discarded"),
    Metric("airtime_share", "Overhead", "airtime", "share", LOWER, of(Airtime, lambda f: share(f.total, f.seconds)),
           "of all hosts per second, with retries and ACK frames; can exceed 100 %", compared=True),
    Metric("first_attempt_airtime_share", "Overhead", "airtime, first attempts", "share", LOWER,
           of(Airtime, lambda f: share(f.first_attempts, f.seconds)),
           "the same without retries and ACK frames, as in Ethernet captures", shown="known"),
    Metric("busy_share", "Overhead", "radio busy", "share", LOWER, of(Airtime, lambda f: share(f.busy, f.on)),
           "share of the time in which a radio sent or sensed a frame", shown="known", compared=True),

    Metric("energy", "Energy", "radio energy", "energy", LOWER, of(Energy, lambda f: f.total),
           "of all hosts: transmitting, receiving and idle", shown="known", compared=True),
    Metric("energy_above_idle", "Energy", "energy above idle", "energy", LOWER, of(Energy, lambda f: f.above_idle),
           "the part that traffic causes", shown="known", compared=True),
    Metric("energy_per_delivery", "Energy", "energy per delivery", "energy", LOWER,
           of(Energy, lambda f: share(f.total, f.deliveries)),
           "radio energy per delivery in time to a host other than the publisher's", shown="known", plain=True),
    Metric("energy_max", "Energy", "highest energy of a host", "energy", LOWER, of(HostEnergy, lambda f: f.highest),
           "the table `energy` has each host", shown="known", plain=True),
    Metric("batteries_empty", "Energy", "empty batteries", "count", LOWER,
           of(HostEnergy, lambda f: f.empty_batteries),
           "hosts whose battery ran out, in the whole run", shown="known", compared=True),
    Metric("network_lifetime", "Energy", "network lifetime", "seconds", HIGHER,
           of(HostEnergy, lambda f: f.first_empty_at),
           "until the first battery ran out; undefined if none did", shown="known", compared=True),

    Metric("signal_median", "Radio", "signal, median", "power", HIGHER, of(Signals, lambda f: _level(f, 50)),
           "strength of received frames, if captures record it", shown="known"),
    Metric("signal_weak", "Radio", "signal, weakest 5 %", "power", HIGHER,
           of(Signals, lambda f: _level(f, 5)), "5th percentile of the signal strength", shown="known", plain=True),
    Metric("fade_mean", "Radio", "fade, mean", "gain", NEITHER, of(Fades, lambda f: f.mean),
           "signal of received frames minus the model's mean for the distance", shown="known"),
    Metric("fade_deviation", "Radio", "fade, deviation", "gain", NEITHER, of(Fades, lambda f: f.deviation),
           "standard deviation of the fades", shown="known", plain=True),

    Metric("roam_attachments", "Roaming", "attachments", "count", NEITHER,
           of(Roaming, lambda f: len(f.attachments)), "times a roaming client attached to a broker",
           shown="known"),
    Metric("roam_moves", "Roaming", "handoffs", "count", NEITHER, of(Roaming, lambda f: f.handoffs),
           "times a roaming client moved to another broker, which asked the old one for its events", shown="known"),
    Metric("roam_ping_pongs", "Roaming", "ping-pong handoffs", "count", LOWER, of(Roaming, lambda f: f.ping_pongs),
           "handoffs that took a client back to the broker that it had left, within 5 s of its previous handoff",
           shown="known"),
    Metric("roam_away", "Roaming", "without a broker, median", "seconds", LOWER,
           of(Roaming, lambda f: float(f.attachments["detached_seconds"].dropna().median())),
           "time from the loss of a broker until the next attachment, with detection", shown="known"),
    Metric("roam_let_in", "Roaming", "let in, median", "seconds", LOWER,
           of(Roaming, lambda f: float(f.moves["admission_delay"].dropna().median())),
           "time from a move until the former brokers have handed over, or the wait for them ends", shown="known"),
    Metric("roam_waited", "Roaming", "waited in vain", "count", LOWER,
           of(Roaming, lambda f: int(f.attachments["timed_out"].sum())),
           "a former broker did not hand over in time", shown="known"),
    Metric("roam_first", "Roaming", "first event, median", "seconds", LOWER,
           of(Roaming, lambda f: float(f.moves["first"].dropna().median())),
           "time from attachment to the first event, of the moves that had one", shown="known"),
    Metric("roam_first_p95", "Roaming", "first event, 95th perc.", "seconds", LOWER,
           of(Roaming, lambda f: float(f.moves["first"].quantile(0.95))),
           "95th percentile of the time to the first event", shown="known", plain=True),
    Metric("roam_fetched", "Roaming", "events fetched", "number", NEITHER,
           of(Roaming, lambda f: float(f.moves["fetched"].mean())), "from former brokers, per move",
           shown="known"),
    Metric("roam_duplicates", "Roaming", "duplicates suppressed", "number", LOWER,
           of(Roaming, lambda f: float(f.moves["duplicates"].mean())), "per move", shown="known"),
    Metric("roam_control", "Roaming", "control messages", "number", LOWER,
           of(Roaming, lambda f: share(f.control, len(f.attachments))),
           "per attachment, all brokers together", shown="known"),
    Metric("roam_dropped", "Roaming", "events given up", "count", LOWER, of(Roaming, lambda f: f.dropped),
           "dropped from full or expired broker and client buffers", shown="known"),

    Metric("heal_tables", "Healing", "tables right again", "seconds", LOWER, of(Healing, lambda f: f.tables),
           "longest time from a corruption until every table was right", shown="known", compared=True),
    Metric("heal_deliveries", "Healing", "deliveries right again", "seconds", LOWER,
           of(Healing, lambda f: f.deliveries), "longest time from a corruption to a delivery that it spoiled",
           shown="known", compared=True),
    Metric("heal_bound", "Healing", "stabilization bound", "seconds", NEITHER, of(Healing, lambda f: f.bound),
           "the time within which the strategy promises to heal", shown="known"),
    Metric("heal_healed", "Healing", "corruptions healed", "count", HIGHER, of(Healing, lambda f: f.healed),
           "within the bound, if there is one", shown="known", compared=True),
    Metric("heal_late", "Healing", "bound exceeded", "count", LOWER, of(Healing, lambda f: f.late),
           "corruptions that took longer to heal than the bound", shown="some", compared=True),
    Metric("heal_never", "Healing", "never healed", "count", LOWER, of(Healing, lambda f: f.never),
           "corruptions that left a table wrong until the run ended", shown="some", compared=True),
    Metric("heal_unjudged", "Healing", "cannot be judged", "count", NEITHER, of(Healing, lambda f: f.inconclusive),
           "corruptions without a verdict; a note says why", shown="some", compared=True),

    Metric("recovered_events", "Recovery", "recovered by gossip", "count", NEITHER,
           of(Recovery, lambda f: len(f.events)), "events from another host's cache; backfill is not among them",
           shown="known"),
    Metric("recovered_from_source", "Recovery", "from the publisher itself", "share", NEITHER,
           of(Recovery, lambda f: float((f.events["received_from"] == f.events["source"]).mean())),
           "share of recovered events that came from the publisher's cache", shown="known", plain=True),
    Metric("recovered_rounds", "Recovery", "gossip rounds, mean", "number", LOWER,
           of(Recovery, lambda f: float(f.events["rounds"].mean())), "rounds needed to recover an event",
           shown="known", plain=True),
    Metric("recovered_median", "Recovery", "noticed to recovered, median", "seconds", LOWER,
           of(Recovery, lambda f: float(f.events["seconds"].median())),
           "time from noticing a missing event to receiving it", shown="known", plain=True),
    Metric("recovered_p95", "Recovery", "95th percentile", "seconds", LOWER,
           of(Recovery, lambda f: float(f.events["seconds"].quantile(0.95))),
           "95th percentile of the time to recover an event", shown="known", plain=True),
    Metric("recovery_share", "Recovery", "share of all bytes", "share", LOWER,
           of(Recovery, lambda f: share(f.spent, f.bytes) if f.spent else 0.0),
           "backfill with its copies, gossip, requests and answers", shown="known"),

    Metric("broadcast_share", "Forwarding", "in mesh routing", "share", NEITHER,
           of(Modes, lambda f: share(f.broadcast, f.uptime)),
           "share of the brokers' time; otherwise they used the tree", shown="known"),
    Metric("suspensions", "Forwarding", "tree departures", "count", NEITHER, of(Modes, lambda f: f.suspensions),
           "hosts that left the tree during the measured window", shown="some"),

    Metric("repairs", "Tree", "repairs", "count", NEITHER, of(Repairs, lambda f: f.joined),
           "times a host lost its link toward the root, and found a new one", shown="known", compared=True),
    Metric("seeking_median", "Tree", "seeking, median", "seconds", LOWER,
           of(Tree, lambda f: percentile(f.seeking, 50)), "time from noticing the loss to joining", shown="known",
           compared=True),
    Metric("seeking_p95", "Tree", "seeking, 95th percentile", "seconds", LOWER,
           of(Tree, lambda f: percentile(f.seeking, 95)), "95th percentile of the time from noticing to joining",
           shown="known", compared=True, plain=True),
    Metric("outage_count", "Tree", "outages", "count", NEITHER,
           of(Outages, lambda f: f.counted), "disruptions that split the tree while a radio path joined its parts",
           shown="known", compared=True),
    Metric("outage_departures", "Tree", "outages after departures", "count", NEITHER,
           of(Outages, lambda f: f.departures), "those that a host caused by going down",
           shown="some"),
    Metric("outage_noticed", "Tree", "noticed, median", "seconds", LOWER, of(Outages, lambda f: f.noticed),
           "time from the loss until an end closed its link", shown="known", compared=True),
    Metric("outage_median", "Tree", "one tree again, median", "seconds", LOWER, of(Outages, lambda f: f.median),
           "time for which the tree was split although a radio path existed", shown="known", compared=True),
    Metric("outage_p95", "Tree", "one tree again, 95th perc.", "seconds", LOWER, of(Outages, lambda f: f.p95),
           "95th percentile of the time for which the tree was split", shown="known", compared=True, plain=True),
    Metric("outage_worst", "Tree", "one tree again, worst", "seconds", LOWER, of(Outages, lambda f: f.worst),
           "including waits that were cut short", shown="known"),
    Metric("outage_prompt", "Tree", "one tree again within 2 s", "share", HIGHER,
           of(Outages, lambda f: f.prompt), "share of the outages that ended within 2 s", shown="known",
           compared=True, plain=True),
    Metric("outage_cut_short", "Tree", "waits cut short", "count", NEITHER, of(Outages, lambda f: f.censored),
           "hosts went down or left the tree, or the run ended", shown="some"),
    Metric("outage_disconnected", "Tree", "losses that parted the ends", "count", NEITHER,
           of(Outages, lambda f: f.no_path), "no radio path was left for some time, which the waits exclude",
           shown="some"),
    Metric("outage_returned", "Tree", "losses that went by", "count", NEITHER,
           of(Outages, lambda f: f.returned), "radio contact returned before an end closed the link", shown="some"),
    Metric("merges", "Tree", "merges", "count", NEITHER, of(Tree, lambda f: f.merges),
           "times two trees merged into one", shown="known", compared=True, plain=True),
    Metric("elections", "Tree", "elections", "count", NEITHER, of(Tree, lambda f: f.elections),
           "leader elections", shown="known", compared=True, plain=True),
    Metric("links_gained", "Tree", "links opened", "count", NEITHER, of(Tree, lambda f: f.gained),
           "tree links opened, counting each incarnation", shown="known", compared=True, plain=True),
    Metric("tree_share", "Tree", "connected pairs in one tree", "share", HIGHER,
           of(Shape, lambda f: share(f.tree_pairs.sum(), f.radio_pairs.sum())),
           "share of the host pairs connected by radio, without broadcasting hosts", shown="known", compared=True),
    Metric("whole_share", "Tree", "one tree per partition", "share", HIGHER,
           of(Shape, lambda f: share((f.tree_pairs == f.radio_pairs).sum(), len(f.radio_pairs))),
           "share of the time", shown="known"),

    Metric("exchanges", "Exchanges", "links exchanged", "count", NEITHER, of(Exchanges, lambda f: f.done),
           "tree links replaced on purpose, while they still worked", shown="known", compared=True),
    Metric("exchange_time", "Exchanges", "duration, mean", "seconds", LOWER,
           of(Exchanges, lambda f: share(f.seconds, f.done)), "from LOCK to UNLOCK at the initiator", shown="known"),
    Metric("exchanges_refused", "Exchanges", "attempts refused", "count", LOWER, of(Exchanges, lambda f: f.refused),
           "the cycle was locked already, or had changed", shown="some"),
    Metric("exchanges_fell_back", "Exchanges", "fell back", "count", LOWER, of(Exchanges, lambda f: f.fell_back),
           "a link or a broker of the cycle failed during the exchange", shown="known", compared=True),
    Metric("exchanges_unfinished", "Exchanges", "unfinished", "count", LOWER, of(Exchanges, lambda f: f.unfinished),
           "the initiator went down during the exchange, or the run ended", shown="some"),
    Metric("exchange_queued", "Exchanges", "events held back", "count", LOWER, of(Exchanges, lambda f: f.queued),
           "events that waited at the new link", shown="some"),
    Metric("exchange_queue_time", "Exchanges", "time held back, mean", "seconds", LOWER,
           of(Exchanges, lambda f: share(f.queued_seconds, f.queued)), "their wait", shown="known", plain=True),

    Metric("links_abandoned", "Protocol", "lost links not replaced", "count", NEITHER,
           of(Protocol, lambda f: f.links_abandoned), "times a node stopped looking for a replacement", shown="some"),
    Metric("tables_repaired", "Protocol", "tables repaired", "count", NEITHER,
           of(Protocol, lambda f: f.tables_repaired), "times a digest revealed a wrong subscription table",
           shown="some"),
    Metric("ordering_abandoned", "Protocol", "ordering given up", "count", LOWER,
           of(Protocol, lambda f: f.ordering_abandoned),
           "times a broker released events early during a link exchange", shown="some"),
    Metric("message_fragments", "Protocol", "message fragments", "count", NEITHER, of(Protocol, lambda f: f.fragments),
           "parts of large events and other messages", shown="some"),

    Metric("local_expected", "Totals", "local expected", "count", NEITHER,
           of(Excluded, lambda f: f.local_expected), "event-subscriber pairs at the publisher's own host",
           shown="never"),
    Metric("deliveries", "Totals", "deliveries", "count", NEITHER, of(Sent, lambda f: f.deliveries),
           "arrivals in time within the window, at other hosts than the publisher's; the divisor of all costs",
           shown="never"),
    Metric("messages", "Totals", "messages", "count", LOWER, of(Sent, lambda f: f.messages),
           "sent by all nodes", shown="never"),
    Metric("bytes", "Totals", "bytes", "bytes", LOWER, of(Sent, lambda f: f.bytes), "sent by all nodes",
           shown="never"),
    Metric("links_lost", "Totals", "tree links lost", "count", NEITHER, of(Cost, lambda f: f.lost_links),
           "tree links that broke", shown="never"),
]  # fmt: skip
BUILTIN_METRICS = tuple(METRICS)  # without plugins
_STREAMING_SECTION = "Only with `roamcast run --measure --json`"


# Only pipeline/streaming.py has the facts for these, so they are not columns of the tables.
STREAMING_METRICS = (
    Metric("latency_unavoidable_p95", _STREAMING_SECTION, "unavoidable latency", "seconds", NEITHER,
           of(LatencyParts, lambda f: float(f.unavoidable.quantile(0.95))),
           "95th percentile of the time from publication to the physical bound"),
    Metric("latency_added_p95", _STREAMING_SECTION, "added latency", "seconds", LOWER,
           of(LatencyParts, lambda f: float(f.added.quantile(0.95))),
           "95th percentile of the time from the physical bound to delivery"),
)  # fmt: skip


def _plugin_metrics() -> list[Metric]:
    """Return the metrics of plugins (docs/how-to/simulate/plugins.md). Raises PluginError."""
    metrics: list[Metric] = []
    for plugin in plugins.discover(METRIC_PLUGINS):
        declared = plugin.value
        if not isinstance(declared, list | tuple):
            declared = [declared]
        for metric in declared:
            if not isinstance(metric, Metric):
                raise plugins.PluginError(
                    f"{plugin.source}: found {type(metric).__name__} among its metrics; expected Metric"
                )
            if metric.form not in FORMS or metric.key in (known.key for known in (*BUILTIN_METRICS, *metrics)):
                raise plugins.PluginError(
                    f"{plugin.source}: {metric.key}: found an unknown form, or a key that is taken; use one of the "
                    f"forms {', '.join(FORMS)} and another key"
                )
            group = metric.formula.facts
            groups = {known.formula.facts for known in BUILTIN_METRICS}
            if group not in groups and metric.formula.record_kind is None:
                raise plugins.PluginError(
                    f"{plugin.source}: {metric.key}: found {getattr(group, '__name__', group)}, which is not a group "
                    f"of facts; give `of` one of {', '.join(sorted(known.__name__ for known in groups))}"
                )
            description = f"{metric.description} (from {plugin.source}, sha256 {plugin.sha256[:12]})"
            metrics.append(replace(metric, description=description, formula=_locating_errors(metric, plugin)))
    return metrics


def _locating_errors(metric: Metric, plugin: plugins.Plugin) -> Formula:
    """Return a plugin's formula, changed to raise AnalysisError with the file and line of any exception."""

    def compute(facts: object) -> float:
        try:
            return metric.formula.function(facts)
        except Exception as error:  # a plugin may raise anything
            raise AnalysisError(
                f"the metric {metric.key} failed: {plugins.describe_error(error, [plugin.file])}"
            ) from error

    return metric.formula._replace(function=compute)


METRICS += _plugin_metrics()
BY_KEY = {metric.key: metric for metric in METRICS}
RECORD_KINDS = {metric.formula.record_kind for metric in METRICS if metric.formula.record_kind}  # of `of_records`
UNITS = {
    "count": "",
    "number": "",
    "share": "0 to 1",
    "seconds": "s",
    "bytes": "B",
    "rate": "B/s",
    "bitrate": "bit/s",
    "frequency": "1/min",
    "energy": "J",
    "power": "dBm",
    "gain": "dB",
    "length": "m",
    "speed": "m/s",
}


def find_metric(key: str) -> Metric | None:
    """Return the metric with this key, which may be a strategy's counter or that of an earlier version, or None."""
    if key in BY_KEY:
        return BY_KEY[key]
    if not key.startswith(COUNTER_PREFIX):
        return _earlier_metric(key)
    name = key.removeprefix(COUNTER_PREFIX)
    formula = of(Counters, lambda f: f.totals[name])
    description = "counted by a part, on all hosts"
    return Metric(
        key, "Counters", name.replace("_", " "), "count", NEITHER, formula, description, compared=True, plain=True
    )


def _earlier_metric(key: str) -> Metric | None:
    """Return a metric that only stored results have: a retired one, or an earlier definition such as `bytes_v13`."""
    if retired := earlier_metrics.RETIRED.get(key):
        unknown = of(Counters, lambda _: math.nan)
        return Metric(key, retired.section, retired.label, retired.form, NEITHER, unknown, retired.description, "known")
    parts = earlier_metrics.split_key(key)
    if parts is None or (metric := find_metric(parts[0])) is None:
        return None
    version = parts[1]
    return replace(
        metric,
        key=key,
        label=f"{metric.label} (until format {version})",
        description=f"as defined until version {version} of the tables",
        shown="known",
        compared=False,
        by_seed=False,
    )


def bounds(numbers: Mapping[str, float], key: str) -> tuple[float, float]:
    """Return the least and the most that a run's metric can truly be. Only durations have bounds besides their value.

    The upper one may be inf. Both are NaN if the run lacks the metric.
    """
    value = numbers.get(key, math.nan)
    least = numbers.get(f"{key}_min", math.nan)
    most = numbers.get(f"{key}_max", math.nan)
    if math.isnan(least):
        return value, value
    return least, math.inf if math.isnan(most) else most


def require_metric(key: str) -> Metric:
    """Return the metric with this key. Raises AnalysisError."""
    if (metric := find_metric(key)) is None:
        examples = difflib.get_close_matches(key, BY_KEY) or ["ratio", "latency_median", "bytes_per_delivery"]
        raise AnalysisError(f"{key}: unknown metric; give one such as {' or '.join(examples)}")
    return metric


def with_counters(keys: Iterable[str]) -> list[Metric]:
    """Return METRICS, followed by the strategies' counters and the earlier metrics among `keys`."""
    return [*METRICS, *filter(None, map(find_metric, sorted(set(keys) - BY_KEY.keys())))]


def compute_metrics(*facts: object, unknown: Collection[type] = ()) -> dict[str, float]:
    """Return the metrics of these groups of facts by key, in the order of METRICS. Those of `unknown` types are NaN."""
    groups = {type(group): group for group in facts}
    values = {}
    counters = [COUNTER_PREFIX + name for group in facts if isinstance(group, Counters) for name in group.totals]
    for metric in (*with_counters(counters), *STREAMING_METRICS):
        group_type, function, _ = metric.formula
        if group_type in groups:
            values[metric.key] = function(groups[group_type])
        elif group_type in unknown:
            values[metric.key] = math.nan
    return values


SAFETY = [metric.key for metric in METRICS if metric.section == "Correctness"]
UNSAFE = "safety is VIOLATED"
