"""Collects the facts of a run, and computes its metrics.

FACTS serves both the full analysis and pipeline/streaming.py. ANALYSIS_FACTS need the stages that only the full
analysis has.
"""

import math
from collections import Counter
from collections.abc import Collection, Iterator, Mapping
from fnmatch import fnmatchcase
from typing import TYPE_CHECKING, Any, NamedTuple

from roamcast.analysis.definitions import facts, registry
from roamcast.analysis.definitions.reasons import REASONS
from roamcast.analysis.disruptions.sums import costs, interruption_facts
from roamcast.analysis.io.ingest import to_frame
from roamcast.analysis.io.run import MeasurementConfig
from roamcast.analysis.metrics import aggregate, disruptions, energy, overhead, recovery, returns
from roamcast.analysis.metrics.imported import only_measured
from roamcast.analysis.network import modes, parts, roaming, tree, uptime
from roamcast.analysis.network.timeline import within

if TYPE_CHECKING:
    import pandas as pd
    import pyarrow as pa

    from roamcast.analysis.delivery.safety import Violation
    from roamcast.analysis.io.run import MeasurementConfig
    from roamcast.analysis.metrics.result import RunResult
    from roamcast.analysis.metrics.window import WindowSums
    from roamcast.analysis.network.intervals import Tables

# A run may be unable to measure these metrics. Their formulas would give 0, which a reader would take for a result.
_NEED_A_TREE = (
    *("repairs", "merges", "elections", "links_*", "outage_*", "tables_repaired", "ordering_abandoned", "duplicates"),
    *("normalized_cost", "reconciliation_*", "messages_reconcile", "bytes_reconcile"),
)
_NEED_RADIO_LINKS = ("beyond_bound", "lost_partitioned", "lost_weak_link", "lost_no_end_to_end_path")
_NEED_NODES = ("hops_mean", "path_stretch", "recovered_in_time", "gap_notices", "message_fragments")
_SEEN_WITHOUT_NODES = {"partitioned", "weak_link", "no_end_to_end_path", "late", "unknown"}  # the reasons of losses


class Measurements(NamedTuple):
    """The input of FACTS."""

    config: MeasurementConfig
    node: Mapping[str, Any]  # this and the next: the scenario's tables
    radio: Mapping[str, Any]
    hosts: int
    clients: Collection[int]  # the hosts that roam, and run no broker
    host_seconds: float  # the uptime of the hosts with records, within the window
    records: Tables  # of the kinds in summaries.KEPT
    uptime: pd.DataFrame  # this and the next: intervals.build_intervals
    contacts: pd.DataFrame
    classes: pd.DataFrame  # aggregate.by_class
    flows: facts.Flows
    arrivals: pa.Table  # returns.samples
    violations: list[Violation]
    totals: Counter[str]  # EventTotals.counts
    sums: WindowSums
    metric_records: Mapping[str, pa.Table]  # of the kinds in registry.RECORD_KINDS
    unknown_since: Mapping[int, float] = {}  # uptime.unknown_since


def collect_facts(measured: Measurements) -> list[object]:
    """Return the groups of FACTS, for `registry.compute_metrics`."""
    return [group for function in FACTS for group in function(measured)]


def run_metrics(result: RunResult) -> dict[str, float]:
    """Return every metric by key. It is NaN if it is undefined, or if the run has no data for it."""
    groups = collect_facts(_measurements(result))
    groups += [group for function in ANALYSIS_FACTS for group in function(result)]
    metrics = dict.fromkeys(registry.BY_KEY, math.nan) | registry.compute_metrics(*groups)
    metrics = without_unmeasured(metrics, result.run.measurement, has_nodes=not result.run.middleware)
    return only_measured(metrics, result.run.unmeasured) if result.run.is_imported else metrics


def _measurements(result: RunResult) -> Measurements:
    run = result.run
    return Measurements(
        config=run.measurement,
        node=run.node,
        radio=run.scenario.get("radio", {}),
        hosts=len({*run.hosts, *result.uptime["node"]}),
        clients={*run.roaming, *result.ingest.tables["device_attached"]["node"]},
        host_seconds=_host_seconds(result),
        records=result.ingest.tables,
        uptime=result.uptime,
        contacts=result.contacts,
        classes=result.breakdown.classes,
        flows=result.breakdown.flows,
        arrivals=result.breakdown.arrivals,
        violations=result.violations,
        totals=result.totals,
        sums=result.sums,
        metric_records={kind: result.tables.read(kind) for kind in registry.RECORD_KINDS},
        unknown_since=result.unknown_since,
    )


def _host_seconds(result: RunResult) -> float:
    """Return the uptime of the hosts with records. A host without a start record counts for the whole window."""
    start, end = result.run.window
    recorded = result.uptime[result.uptime["node"].isin(result.ingest.nodes)]
    never_started = set(result.ingest.nodes) - set(recorded["node"])
    return uptime.total_uptime(recorded, start, end) + len(never_started) * (end - start)


def _delivery(measured: Measurements) -> Iterator[object]:
    radio_known = measured.config.radio_known
    yield aggregate.delivery_facts(aggregate.class_totals(measured.classes, "counted"), radio_known)
    yield aggregate.all_pairs(measured.classes, radio_known)
    yield facts.AllDelays(facts.percentiles(measured.arrivals["latency"].drop_null().to_numpy()))
    yield facts.Clocks(measured.config.clock_error)
    yield facts.Gaps(len(measured.records["gap"]))
    yield measured.flows
    yield returns.return_facts(measured.arrivals, measured.uptime, measured.config.window)
    yield facts.Safety(**{violation.name: violation.deliveries for violation in measured.violations})


def _overhead(measured: Measurements) -> Iterator[object]:
    config = measured.config
    start, end = config.window
    sums = measured.sums
    deliveries = measured.totals["remote"]
    by_type = overhead.by_type(sums, measured.totals["misrouted"])
    traffic = overhead.totals(sums)

    def total(rows: pd.DataFrame) -> facts.Sent:
        if math.isnan(traffic["datagrams_sent"]):
            return facts.Sent(deliveries, math.nan, math.nan, measured.host_seconds)
        return facts.Sent(deliveries, int(rows["messages"].sum()), int(rows["bytes"].sum()), measured.host_seconds)

    sent = total(by_type)._replace(control=traffic["control_datagrams_sent"])
    yield sent
    families = by_type["family"].replace(registry.MERGED_FAMILIES)
    yield facts.Families({family: total(by_type[families == family]) for family in registry.FAMILIES})
    yield facts.Cost(
        normalized=overhead.cost(by_type, config.mesh_routing),
        lost_links=tree.link_changes(measured.records, config.window).broken,
        event_messages=measured.totals["sent"],
        misrouted=measured.totals["misrouted"],
        duplicates=math.nan if config.mesh_routing else sums.counts["duplicate"],
    )
    yield facts.Airtime(
        total=traffic["airtime"] + traffic["ack_airtime"],
        first_attempts=traffic["airtime"] - traffic["retry_airtime"],
        busy=traffic["busy_time"],
        on=traffic["on_time"],
        seconds=end - start,
        deliveries=deliveries,
    )
    yield energy.energy_facts(measured.radio, traffic, sent)
    yield energy.host_facts(energy.by_host(measured.radio, measured.records, config.window))
    yield overhead.protocol_facts(sums.counts, by_type)
    yield facts.Counters(dict(sums.counters))


def _network(measured: Measurements) -> Iterator[object]:
    config = measured.config
    records = measured.records
    contacts = measured.contacts if config.radio_known else None
    absences = records["host_absent"]
    unknown = measured.unknown_since
    yield uptime.measure_churn(measured.uptime, contacts, absences, measured.hosts, config.window, unknown)
    if config.mesh_routing:
        return
    if measured.node.get("strategy") == "adaptive":
        running = uptime.known_uptime(measured.uptime, unknown)
        brokers = running[~running["node"].isin(measured.clients)]
        yield modes.mode_facts(records, brokers, config.window)
    if measured.node.get("tree") != "colored":  # which records no repairs
        links = tree.link_changes(records, config.window)
        seeking = tree.seeking_times(records, config.window)
        yield facts.Repairs(len(tree.joins(records, "repair", config.window)))
        yield facts.Tree(len(tree.joins(records, "merge", config.window)), links.elections, links.gained, seeking)


def _records(measured: Measurements) -> Iterator[object]:
    by_kind = {}
    for kind, table in measured.metric_records.items():
        rows = within(to_frame(table.drop_columns("line")), measured.config.window)
        by_kind[kind] = rows.sort_values(["t", "node"], kind="stable", ignore_index=True)
    if "part_record" in by_kind:
        by_kind |= parts.records_by_name(by_kind["part_record"], measured.records["part_declared"])
    yield facts.Records(by_kind)


FACTS = (_delivery, _overhead, _network, _records)


def _losses(result: RunResult) -> Iterator[object]:
    local, down = (aggregate.class_totals(result.breakdown.classes, name) for name in ("local", "node_down"))
    yield facts.Excluded(
        local_expected=local["expected"],
        local_delivered=local["delivered"],
        node_down=down["expected"] - down["undecided"],
        unrecorded=int(result.unrecorded["missing"].sum()),
    )
    yield facts.Lost(costs(result.waits, "reason")["lost_expected_pairs"].to_dict())


def _waits(result: RunResult) -> Iterator[object]:
    yield interruption_facts(result.interruptions, result.resolutions, result.run.radio_known)
    if len(result.resolutions):
        yield facts.Budget(result.budget.set_index("part"))


def _connectivity(result: RunResult) -> Iterator[object]:
    run = result.run
    rows = result.disruptions
    rows = rows[rows["in_window"] & (rows["kind"] != "startup")]
    yield facts.Disruptions(rows, result.totals["remote"])
    if run.radio_known and not run.mesh_routing and not result.outsiders.brokers:
        yield disruptions.outage_facts(rows)
        shape = within(result.shape, run.window)
        yield facts.Shape(shape["radio_pairs"].to_numpy(), shape["tree_pairs"].to_numpy())


def _optional(result: RunResult) -> Iterator[object]:
    """Yield the facts of optional features, or None for those that the run does not use."""
    window = result.run.window
    yield result.order.facts if result.order else None
    yield result.healing
    yield tree.exchange_facts(result.ingest.tables, window, result.run.exchanges)
    yield roaming.roaming_facts(window, result.run.hands_off, result.moves, result.sent, result.sums.counts)
    yield recovery.recovery_facts(result.recoveries, result.sent)
    yield result.signals.signals
    yield result.signals.fades


ANALYSIS_FACTS = (_losses, _waits, _connectivity, _optional)


def without_unmeasured(metrics: Mapping[str, float], config: MeasurementConfig, has_nodes: bool) -> dict[str, float]:
    """Return the metrics with NaN for those that need what the run lacks. A middleware runs without our nodes."""
    patterns: list[str] = []
    if config.mesh_routing or math.isclose(metrics.get("broadcast_share", 0), 1):
        patterns += _NEED_A_TREE
    if not config.radio_known:
        patterns += _NEED_RADIO_LINKS
    if not has_nodes:
        patterns += _NEED_NODES
        unseen = [f"lost_{reason}" for reason in REASONS.keys() - _SEEN_WITHOUT_NODES]
        patterns += [key for key in unseen if not metrics[key]]  # A publisher that went down is seen all the same.
    unmeasured = [key for key in metrics if any(fnmatchcase(key, pattern) for pattern in patterns)]
    return {**metrics, **dict.fromkeys(unmeasured, math.nan)}
