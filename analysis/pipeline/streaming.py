"""Computes the main metrics of a simulation from records in memory, for `roamcast run --measure`.

The kernels are those of the full analysis. Loss causes, disruptions, ordering and stabilization are skipped.
"""

from collections import Counter, defaultdict
from functools import cached_property
from typing import Any

import pandas as pd
import pyarrow as pa

from roamcast.analysis.definitions.facts import Disruptions, Interruptions, LatencyParts, Modes, Repairs, Roaming, Tree
from roamcast.analysis.definitions.registry import RECORD_KINDS, compute_metrics
from roamcast.analysis.delivery.event import EVENT_FIELDS, Records
from roamcast.analysis.delivery.outcomes import EventResults, evaluate_grouped
from roamcast.analysis.delivery.state import NetworkState
from roamcast.analysis.disruptions import sums, waits
from roamcast.analysis.disruptions.account import build_account, cut_flows
from roamcast.analysis.io.ingest import to_frame
from roamcast.analysis.io.records import table_schema
from roamcast.analysis.io.run import MeasurementConfig
from roamcast.analysis.io.summaries import AGGREGATES, COUNTED, KEPT, summarize_records
from roamcast.analysis.metrics import aggregate, flows, overhead, returns
from roamcast.analysis.metrics.collect import Measurements, collect_facts, without_unmeasured
from roamcast.analysis.metrics.window import SUMMED_KINDS, WindowSums
from roamcast.analysis.network import roaming
from roamcast.analysis.network.intervals import Intervals, Tables, build_intervals, with_early_requests
from roamcast.analysis.network.timeline import round_time
from roamcast.analysis.network.uptime import total_uptime
from roamcast.analysis.quality.checks import check_measurement
from roamcast.diagnostics import Diagnostic
from roamcast.node.schema.config import base_of
from roamcast.topologies.scenario.scenario import Scenario

BATCH_RECORDS = 4096  # of one kind, after which they are reduced to sums
_SUMMED = {*COUNTED, *SUMMED_KINDS}
# The fields after `t` and `node`. The other event records matter only for loss causes.
_EVENT_FIELDS = {kind: fields[2:] for kind, fields in EVENT_FIELDS.items() if fields[:2] == ["t", "node"]}


class MetricsCollector:
    """Pass every record of a run to `record`, then call `metrics` and `diagnostics`.

    Memory grows with the records about events and topology changes. Traffic records are reduced as they arrive.
    """

    def __init__(self, scenario: Scenario) -> None:
        self.counts: Counter[str] = Counter()  # records by kind
        self.mesh_routing = scenario.node.tree == "none"
        self._scenario = scenario
        self._run = scenario.run
        start = self._run.window[0]
        self._config = MeasurementConfig(
            (start, max(start, round_time(self._run.last_measured))),
            self._run.grace,
            self._run.deadline,
            radio_known=True,
            mesh_routing=self.mesh_routing,
            retransmits=scenario.node.retransmission,
            ended=self._run.duration,
        )
        self._sums = WindowSums(self._config.window, scenario.node.traffic_interval)
        self._events: defaultdict[str, Records] = defaultdict(dict)
        self._rows: dict[str, list[tuple[Any, ...]]] = {kind: [] for kind in KEPT}
        self._line = 0
        self._metric_records: dict[str, list[dict[str, Any]]] = {kind: [] for kind in RECORD_KINDS}
        self._batches: defaultdict[str, list[dict[str, Any]]] = defaultdict(list)
        self._summaries: defaultdict[str, list[pa.Table]] = defaultdict(list)

    def record(self, t: float, node: int, kind: str, fields: dict[str, Any]) -> None:
        """Add a record of node/schema/records.toml. `t` is in s, and `node` is -1 for the world."""
        self.counts[kind] += 1
        if kind in _EVENT_FIELDS:
            self._events[fields["event"]].setdefault(kind, []).append((t, node, *map(fields.get, _EVENT_FIELDS[kind])))
        if kind in self._metric_records:
            self._metric_records[kind].append({**fields, "t": t, "node": node})
        if kind in KEPT:
            self._line += 1
            self._rows[kind].append((t, node, self._line, *map(fields.get, KEPT[kind])))
        elif kind in _SUMMED:
            self._batches[kind].append({**fields, "t": t, "node": node})
            if len(self._batches[kind]) >= BATCH_RECORDS:
                self._reduce(kind)

    def metrics(self) -> dict[str, float]:
        """Return the metrics by key, including registry.STREAMING_METRICS. An undefined ratio is NaN."""
        return dict(self._metrics)

    def by_flow(self) -> pd.DataFrame:
        """Return the main metrics of each flow, as `flows.by_flow` does."""
        return flows.by_flow(self._results.outcomes, self._config.window, self._run.grace)

    def sent(self) -> dict[str, int]:
        """Return the number of messages by type that were transmitted in the measurement window."""
        self._reduce_all()
        return {name: round(fields["messages"]) for name, fields in self._sums.sent.items()}

    def diagnostics(self) -> list[Diagnostic]:
        """Return the warnings and notes about the metrics."""
        self._reduce_all()
        republished = self._results.totals.counts["published_twice"]
        incidents = dict.fromkeys(AGGREGATES, pd.DataFrame()) | dict(self._tables)
        incidents |= {name: to_frame(pa.concat_tables(parts)) for name, parts in self._summaries.items()}
        corrupted = self.counts["corrupted"] > 0
        outcomes = self._results.outcomes
        return check_measurement(self._scenario, self._metrics, incidents, outcomes, republished, corrupted)

    def _reduce(self, kind: str) -> None:
        table = pa.Table.from_pylist(self._batches.pop(kind), table_schema(kind))
        if kind in SUMMED_KINDS:
            self._sums.add(kind, table)
        for name, summary in summarize_records(kind, table):
            self._summaries[name].append(summary)

    def _reduce_all(self) -> None:
        for kind in list(self._batches):
            self._reduce(kind)

    @cached_property
    def _tables(self) -> Tables:
        return {
            kind: pd.DataFrame(rows, columns=["t", "node", "line", *KEPT[kind]]) for kind, rows in self._rows.items()
        }

    @cached_property
    def _intervals(self) -> Intervals:
        spans = build_intervals(self._tables, self._run.duration)
        workload = self._scenario.workload.model_dump(include={"start", "subscribe"})
        return with_early_requests(spans, self._tables, workload)

    @cached_property
    def _state(self) -> NetworkState:
        state = NetworkState.from_intervals(self._config, self._tables, self._intervals, len(self._scenario.names))
        if roaming_clients := self._scenario.workload.roam:
            inputs = self._tables, self._intervals.uptime, self._run.duration
            state = state.with_roaming(roaming.attachments(*inputs), roaming.sessions(*inputs), roaming_clients)
        return state

    @cached_property
    def _results(self) -> EventResults:
        return evaluate_grouped(self._state, self._events)

    def _roaming_facts(self) -> Roaming | None:
        if not self.counts["device_attached"]:
            return None
        attachments = roaming.attachments(self._tables, self._intervals.uptime, self._run.duration)
        moves = roaming.moves(None, self._tables, attachments, self._results.totals.attachments, None)
        sent = overhead.by_type(self._sums, 0)
        return roaming.roaming_facts(self._config.window, self._scenario.node.handoff, moves, sent, self._sums.counts)

    @cached_property
    def _metrics(self) -> dict[str, float]:
        self._reduce_all()
        outcomes, totals = self._results
        window = self._config.window
        scenario = self._scenario
        measured = Measurements(
            config=self._config,
            node=dict(scenario.node) | {"strategy": base_of("strategy", scenario.node.strategy)},
            radio=dict(scenario.radio),
            hosts=len(scenario.names),
            clients=scenario.workload.roam,
            host_seconds=total_uptime(self._intervals.uptime, *window),
            records=self._tables,
            uptime=self._intervals.uptime,
            contacts=self._intervals.contacts,
            classes=aggregate.by_class(outcomes, window),
            flows=flows.flow_facts(flows.samples(outcomes), window, self._run.grace),
            arrivals=returns.samples(outcomes),
            violations=totals.safety.violations(),
            totals=totals.counts,
            sums=self._sums,
            metric_records={
                kind: pa.Table.from_pylist(rows, table_schema(kind)) for kind, rows in self._metric_records.items()
            },
        )
        pairs = outcomes.select(["in_time", "local", "node_down", "published", "bound", "delivered"]).to_pandas()
        timely = pairs[pairs["in_time"] & ~pairs["local"] & ~pairs["node_down"]]
        parts = LatencyParts(timely["bound"] - timely["published"], timely["delivered"] - timely["bound"])
        least_delay = waits.least_delay(outcomes)
        cut = cut_flows(waits.numbered(outcomes), totals.sequels, least_delay, self._state, self._intervals)
        account = build_account([cut], (), radio_known=True)
        interruptions = sums.interruptions(account.waits, radio_known=True)
        interrupted = sums.interruption_facts(interruptions, account.resolutions, radio_known=True)
        unknown = Disruptions, Interruptions, Modes, Repairs, Tree
        metrics = compute_metrics(*collect_facts(measured), parts, interrupted, self._roaming_facts(), unknown=unknown)
        return without_unmeasured(metrics, self._config, has_nodes=True)
