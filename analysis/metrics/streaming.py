"""Computes the main metrics of a simulation from records in memory, for `roamcast run --measure`.

The kernels are those of the full analysis. Loss causes, outages, moves, ordering and stabilization are skipped.
"""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from functools import cached_property
from typing import TYPE_CHECKING, Any

import pandas as pd
import pyarrow as pa

from roamcast.analysis.delivery.event import EVENT_FIELDS, Records, publication_time
from roamcast.analysis.delivery.outcomes import EventResults, EventTotals, evaluate_grouped
from roamcast.analysis.delivery.safety import PROPERTIES
from roamcast.analysis.delivery.state import NetworkState
from roamcast.analysis.io.ingest import to_frame
from roamcast.analysis.io.records import table_schema
from roamcast.analysis.io.run import MeasurementConfig
from roamcast.analysis.io.summaries import AGGREGATES, COUNTED, KEPT, summarize_records
from roamcast.analysis.metrics import aggregate, energy, flows, overhead
from roamcast.analysis.metrics.facts import AfterWarmUp, Cost, LatencyParts, Modes, Repairs, Safety, Sent
from roamcast.analysis.metrics.registry import compute_metrics
from roamcast.analysis.network import modes, roaming, tree
from roamcast.analysis.network.intervals import Intervals, Tables, build_intervals, iter_rows
from roamcast.analysis.network.timeline import round_time
from roamcast.analysis.network.uptime import measure_churn, total_uptime
from roamcast.analysis.quality.checks import check_measurement

if TYPE_CHECKING:
    from roamcast.diagnostics import Diagnostic
    from roamcast.topologies.scenario import Scenario

BATCH_RECORDS = 4096  # of one kind, after which they are reduced to sums
_SUMMED = {*COUNTED, "traffic", "radio_traffic"}
# The fields after `t` and `node`. The other event records matter only for loss causes.
_EVENT_FIELDS = {kind: fields[2:] for kind, fields in EVENT_FIELDS.items() if fields[:2] == ["t", "node"]}


class MetricsCollector:
    """Pass every record of a run to `record`, then call `metrics` and `diagnostics`.

    Memory grows with the records about events and topology changes. Traffic records are reduced as they arrive.
    """

    def __init__(self, scenario: Scenario) -> None:
        self.counts: Counter[str] = Counter()  # records by kind
        self.treeless = scenario.node.tree == "none"
        self._scenario = scenario
        self._run = scenario.run
        start, end = self._run.window
        self._window = start, max(start, round_time(min(end, self._run.duration - self._run.deadline)))
        self._events: defaultdict[str, Records] = defaultdict(dict)
        self._rows: dict[str, list[tuple[Any, ...]]] = {kind: [] for kind in KEPT}
        self._line = 0
        # The keys of these two also say whether the records came after the warm-up.
        self._batches: defaultdict[tuple[str, bool], list[dict[str, Any]]] = defaultdict(list)
        self._summaries: defaultdict[tuple[str, bool], list[pa.Table]] = defaultdict(list)

    def record(self, t: float, node: int, kind: str, fields: dict[str, Any]) -> None:
        """Add a record of node/schema/records.toml. `t` is in s, and `node` is -1 for the world."""
        self.counts[kind] += 1
        if kind in _EVENT_FIELDS:
            self._events[fields["event"]].setdefault(kind, []).append((t, node, *map(fields.get, _EVENT_FIELDS[kind])))
        if kind in KEPT:
            self._line += 1
            self._rows[kind].append((t, node, self._line, *map(fields.get, KEPT[kind])))
        elif kind in _SUMMED:
            key = kind, t > self._run.warm_up
            self._batches[key].append({**fields, "t": t, "node": node})
            if len(self._batches[key]) >= BATCH_RECORDS:
                self._reduce(*key)

    def metrics(self) -> dict[str, float]:
        """Return the metrics by key, including registry.STREAMING_METRICS. An undefined ratio is NaN."""
        return dict(self._metrics)

    def sent(self) -> dict[str, int]:
        """Return the number of transmitted messages by type."""
        return dict(iter_rows(overhead.by_type(self._sums()), "type", "messages"))

    def diagnostics(self) -> list[Diagnostic]:
        """Return the warnings and notes about the metrics."""
        republished = sum(results.totals.counts["published_twice"] for results in self._results)
        incidents = self._sums() | dict(self._tables)
        return check_measurement(self._scenario, self._metrics, incidents, republished, self.counts["corrupted"] > 0)

    def _reduce(self, kind: str, after_warm_up: bool) -> None:
        table = pa.Table.from_pylist(self._batches.pop((kind, after_warm_up)), table_schema(kind))
        for name, summary in summarize_records(kind, table):
            self._summaries[name, after_warm_up].append(summary)

    def _sums(self, skip_warm_up: bool = False) -> dict[str, pd.DataFrame]:
        for key in list(self._batches):
            self._reduce(*key)
        sums = dict.fromkeys(AGGREGATES, pd.DataFrame())
        for name in AGGREGATES:
            if parts := ([] if skip_warm_up else self._summaries[name, False]) + self._summaries[name, True]:
                sums[name] = to_frame(pa.concat_tables(parts))
        return sums

    @cached_property
    def _tables(self) -> Tables:
        return {
            kind: pd.DataFrame(rows, columns=["t", "node", "line", *KEPT[kind]]) for kind, rows in self._rows.items()
        }

    @cached_property
    def _intervals(self) -> Intervals:
        return build_intervals(self._tables, self._run.duration)

    @cached_property
    def _results(self) -> list[EventResults]:
        """The results for the events that were published during the warm-up, and after it."""
        run = self._run
        scenario = self._scenario
        config = MeasurementConfig(
            self._window,
            run.grace,
            run.deadline,
            radio_known=True,
            treeless=self.treeless,
            retransmits=scenario.node.retransmission,
        )
        state = NetworkState.from_intervals(config, self._tables, self._intervals, len(scenario.names))
        if devices := scenario.workload.roam:
            inputs = self._tables, self._intervals.uptime, run.duration
            state = state.with_roaming(roaming.attachments(*inputs), roaming.sessions(*inputs), devices)
        phases: list[dict[str, Records]] = [{}, {}]
        for event_id, records in self._events.items():
            phases[publication_time(records) > run.warm_up][event_id] = records
        return [evaluate_grouped(state, events) for events in phases]

    @cached_property
    def _metrics(self) -> dict[str, float]:
        outcomes = pa.concat_tables(results.outcomes for results in self._results)
        totals = EventTotals.merge(results.totals for results in self._results)
        classes = aggregate.by_class(outcomes, self._window)
        sent, cost = self._overhead(totals, skip_warm_up=False)
        facts: list[object] = [
            aggregate.delivery_facts(aggregate.class_totals(classes, "counted"), radio_known=True),
            aggregate.all_pairs(classes, radio_known=True),
            flows.flow_facts(flows.samples(outcomes), self._window, self._run.grace),
            measure_churn(
                self._intervals.uptime,
                self._intervals.contacts,
                self._tables["host_absent"],
                len(self._scenario.names),
                self._window,
            ),
            Safety(**{name: totals.safety.counts[name] for name in PROPERTIES}),
            sent,
            cost,
            energy.energy_facts(dict(self._scenario.radio), overhead.totals(self._sums()), sent),
            AfterWarmUp(*self._overhead(self._results[1].totals, skip_warm_up=True)),
            overhead.counter_facts(self._sums()["counted"]),
            overhead.protocol_facts(self.counts, overhead.by_type(self._sums())),
        ]
        if self._scenario.node.strategy == "adaptive":
            facts.append(modes.mode_facts(self._tables, self._intervals.uptime, self._window))
        if not self.treeless and self._scenario.node.tree != "colored":
            facts.append(Repairs(tree.count_joins(tree.repairs(self._tables), "repair")))
        pairs = outcomes.select(["in_time", "local", "node_down", "published", "bound", "delivered"]).to_pandas()
        timely = pairs[pairs["in_time"] & ~pairs["local"] & ~pairs["node_down"]]
        facts.append(LatencyParts(timely["bound"] - timely["published"], timely["delivered"] - timely["bound"]))
        return compute_metrics(
            *facts,
            unknown=(
                Modes,
                Repairs,
            ),
        )

    def _overhead(self, totals: EventTotals, skip_warm_up: bool) -> tuple[Sent, Cost]:
        """Return the overhead of the whole run, or of the time after the warm-up. `totals` covers the same time."""
        since = self._run.warm_up if skip_warm_up else -math.inf
        start, end = max(since, 0.0), self._run.duration
        sums = self._sums(skip_warm_up)
        sent = overhead.by_type(sums)
        sent["cost"] = overhead.normalized(sent, totals.counts["misrouted"])
        deliveries, duplicates = (
            self._arrivals(since) if skip_warm_up else (totals.counts["remote"], self.counts["duplicate"])
        )
        host_seconds = total_uptime(self._intervals.uptime, start, end)
        traffic = overhead.totals(sums)
        control = overhead.control_messages(sent)
        return Sent(deliveries, int(sent["messages"].sum()), int(sent["bytes"].sum()), host_seconds, control), Cost(
            normalized=overhead.cost(sent, self.treeless),
            lost_links=tree.link_changes(self._tables, since).broken,
            event_messages=totals.counts["sent"],
            misrouted=totals.counts["misrouted"],
            duplicates=math.nan if self.treeless else duplicates,
            airtime=traffic["airtime"],
            retry_airtime=traffic["retry_airtime"],
            seconds=end - start,
        )

    def _arrivals(self, since: float) -> tuple[int, int]:
        """Count the remote deliveries and the duplicates after `since` (s), including those of earlier events."""
        deliveries = duplicates = 0
        for event_id, records in self._events.items():
            source = int(event_id.partition(".")[0])
            deliveries += len(
                {(host, name) for t, host, name, *_ in records.get("delivered", ()) if t > since and host != source}
            )
            duplicates += sum(t > since for t, _, _ in records.get("duplicate", ()))
        return deliveries, duplicates
