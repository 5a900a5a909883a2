"""The stages of one run's analysis, after its records have been parsed (io/ingest.py).

1. `build_network` derives the intervals of hosts, links and subscriptions.
2. `bucket_records` assigns the records that name an event to buckets, by a hash of the event. On Spark, a shuffle does.
3. `evaluate_bucket` finds the outcomes of one bucket's events.
4. `build_result` combines the buckets and the signals (captures/signal.py), and adds the per-run measurements.

The stages connect the kernels to the warehouse. driver.py calls them in one process, and spark/distributed.py in tasks.
"""

import math
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

import numpy as np
import pandas as pd
import pyarrow as pa

from roamcast import mobility
from roamcast.analysis.captures.columns import stable_hashes
from roamcast.analysis.captures.signal import SignalResult
from roamcast.analysis.delivery import ordering, unrecorded
from roamcast.analysis.delivery.attributes import attribute_table
from roamcast.analysis.delivery.event import EVENT_FIELDS, event_columns
from roamcast.analysis.delivery.outcomes import EventTotals, evaluate_events
from roamcast.analysis.delivery.state import NetworkState, build_state
from roamcast.analysis.disruptions import routes, sums, waits
from roamcast.analysis.disruptions.account import IN_FLIGHT, Account, build_account, complete_outcomes
from roamcast.analysis.disruptions.broken_routes import RouteFinder
from roamcast.analysis.disruptions.episodes import Episode
from roamcast.analysis.disruptions.evidence import Deliveries, Reactions
from roamcast.analysis.disruptions.history import run_episodes
from roamcast.analysis.disruptions.service import without_hosts
from roamcast.analysis.disruptions.table import build_table
from roamcast.analysis.io.filesystem import AnyPath, local_copy
from roamcast.analysis.io.ingest import RecordSummary
from roamcast.analysis.io.run import Run, with_end
from roamcast.analysis.io.warehouse import RunTables, read_batches
from roamcast.analysis.metrics import aggregate, energy, overhead, recovery
from roamcast.analysis.metrics.collect import run_metrics
from roamcast.analysis.metrics.result import RunResult
from roamcast.analysis.metrics.window import SUMMED_KINDS, WindowSums
from roamcast.analysis.network import modes, positions, roaming, tree, uptime
from roamcast.analysis.network.hosts import host_table
from roamcast.analysis.network.intervals import Intervals, build_intervals, with_early_requests
from roamcast.analysis.network.outsiders import Outsiders, outsiders
from roamcast.analysis.network.parts import write_part_tables
from roamcast.analysis.network.timeline import mark_intervals, mark_times
from roamcast.analysis.quality.checks import check_run
from roamcast.analysis.sequences.activities import Activities, find_activities
from roamcast.analysis.sequences.replacements import History
from roamcast.analysis.sequences.tables import write_tables
from roamcast.analysis.stabilization import recovery_time
from roamcast.util.garbage_collection import paused_gc

BUCKET_RECORDS = 200_000  # evaluated together, as Python objects


class Network(NamedTuple):
    """The history of a run's hosts, links and subscriptions. It must fit into the memory of one task."""

    run: Run  # with its end and window known
    ingest: RecordSummary
    intervals: Intervals
    truncated: pd.DataFrame  # incarnations without a recorded end
    end: float  # s; the later of the run's end and its last record
    host_count: int  # the highest id + 1
    non_brokers: set[int]  # roaming clients, and hosts without a node
    attachments: pd.DataFrame | None  # of roaming clients
    outsiders: Outsiders
    audit: recovery_time.Audit
    movement: mobility.Movement | None
    state: NetworkState
    disruptions: list[Episode]
    unknown_since: dict[int, float]  # uptime.unknown_since


class BucketResult(NamedTuple):
    """The aggregates of one bucket of events."""

    totals: EventTotals
    counts: dict[str, pa.Table]


def build_network(run: Run, ingest: RecordSummary, tables: RunTables) -> Network:
    """Derive the network's history, and write the tables of intervals and positions."""
    run = with_end(run, ingest.last)
    records = ingest.tables
    end = max(run.ended, ingest.last)
    if run.links_unknown:  # the recorded links failed the world's check
        records = records | {kind: records[kind].head(0) for kind in ("radio_up", "radio_down")}
    truncated = uptime.truncated_incarnations(run, ingest)
    spans = build_intervals(records, end, truncated)
    if run.world != "field" and not run.is_imported:
        spans = with_early_requests(spans, records, run.scenario.get("workload", {}))
    unknown = uptime.unknown_since(run, ingest, truncated)
    lives = uptime.with_causes(uptime.known_uptime(spans.uptime, unknown), records, run.ended)
    tables.write("hosts", host_table(run))
    tables.write("uptime", mark_intervals(lives.head(0) if "uptime" in run.unmeasured else lives, run.window))
    for name in ("radio_links", "contacts", "tree_links"):
        tables.write(name, mark_intervals(getattr(spans, name), run.window))

    last_radio = int(spans.radio_links[["tail", "head"]].to_numpy().max(initial=-1))
    host_count = 1 + max([*run.hosts, *ingest.nodes, last_radio])
    roaming_clients = {*records["device_attached"]["node"], *records["session_opened"]["device"]}
    attachments = roaming.attachments(records, spans.uptime, end) if run.roaming or roaming_clients else None
    outside = outsiders(run, ingest.nodes, spans.tree_ends["far"].tolist(), roaming_clients)
    non_brokers = {*run.roaming, *roaming_clients, *outside.bystanders}
    audit = recovery_time.audit_tables(run, ingest, spans)
    movement = _read_movement(run)
    state = build_state(
        run, ingest, spans, truncated, host_count, attachments, end, outside, audit.missing_routes, movement
    )
    if state.trajectories:
        places = positions.sample_positions(state.trajectories, run.ended)
    else:
        places = positions.recorded_positions(records["position"])
    tables.write("positions", mark_times(places, run.window))
    episodes = run_episodes(run, records, spans, attachments, {*run.roaming, *roaming_clients}, outside)
    return Network(
        run, ingest, spans, truncated, end, host_count, non_brokers, attachments, outside, audit, movement, state,
        episodes, unknown,
    )  # fmt: skip


def count_buckets(ingest: RecordSummary, bucket_records: int = BUCKET_RECORDS) -> int:
    """Return the number of buckets for the records that name an event."""
    return max(1, math.ceil(sum(ingest.counts.get(kind, 0) for kind in EVENT_FIELDS) / bucket_records))


def bucket_records(kind: str, path: AnyPath, buckets: int) -> Iterator[tuple[int, pa.Table]]:
    """Yield the records of a file in batches, each with the number of its bucket."""
    for batch in read_batches(path):
        records = event_columns(batch, kind)
        assigned = stable_hashes(records["event"]) % buckets
        for bucket in np.unique(assigned).tolist():
            yield bucket, records.filter(assigned == bucket)


def evaluate_bucket(
    network: Network, bucket: int, records: Iterable[tuple[str, pa.Table]], tables: RunTables
) -> BucketResult:
    """Evaluate a bucket's events from all their records, given with their kinds. Write a file of `outcomes`."""
    records = list(records)
    results = evaluate_events(network.state, records)
    tables.write("outcomes", results.outcomes, part=bucket)
    tables.write("attributes", attribute_table(records, results.outcomes), part=bucket)
    return BucketResult(results.totals, aggregate.partial_counts(results.outcomes, network.run.window))


def build_result(
    network: Network, buckets: Sequence[BucketResult], signals: SignalResult, tables: RunTables
) -> RunResult:
    """Combine the results of all buckets, and measure the tree, the overhead and the order of deliveries."""
    run = network.run
    ingest = network.ingest
    spans = network.intervals
    records = network.ingest.tables
    buckets = buckets or [evaluate_bucket(network, 0, [], tables)]
    totals = EventTotals.merge([bucket.totals for bucket in buckets])
    window_sums = _sum_window(run, ingest, tables)
    broker_uptime = spans.uptime[~spans.uptime["node"].isin(network.non_brokers)]
    broker_contacts = without_hosts(spans.contacts, network.non_brokers)
    episodes = recovery_time.evaluate_faults(run, records["corrupted"], network.audit, list(totals.error_times))
    order = None
    if run.order is not None:
        history = {kind: tables.read(kind, ordering.FIELDS) for kind in ordering.KINDS}
        order = ordering.check(run.order, ordering.steps(history))
    host_energy = energy.by_host(run.scenario.get("radio", {}), records, run.window)
    tables.write("energy", host_energy)
    write_part_tables(tables, run.window)
    suspended = modes.suspensions(records, spans.uptime)
    off_tree = modes.BroadcastTimes(broker_uptime if run.mesh_routing else suspended)
    account = _account(network, totals, off_tree, tables)
    disruptions, moves, activities = _disruptions(network, account, totals, off_tree, tables)
    interruptions = sums.interruptions(account.waits, run.radio_known)
    keeps_tree = not off_tree.overlap_any((), run.window[0], run.ended)
    budget = sums.budget(account.waits, run.radio_known, not run.middleware, keeps_tree)
    for name, rows in (("waits", account.waits), ("interruptions", interruptions), ("budget", budget)):
        tables.write(name, rows)
    complete_outcomes(account.waits, tables)
    result = RunResult(
        run=run,
        tables=tables,
        ingest=ingest,
        breakdown=aggregate.merge_counts([bucket.counts for bucket in buckets], run.window, run.grace),
        violations=totals.safety.violations(),
        order=order,
        sums=window_sums,
        energy=host_energy,
        sent=overhead.by_type(window_sums, totals.counts["misrouted"]),
        repairs=tree.repairs(records, run.window),
        seeking_times=tree.seeking_times(records, run.window),
        disruptions=disruptions,
        interruptions=interruptions,
        waits=account.waits,
        resolutions=account.resolutions,
        budget=budget,
        activities=activities,
        links=tree.link_changes(records, run.window),
        shape=tree.sample_shape(
            broker_uptime, broker_contacts, spans.tree_links, run.ended, network.host_count, suspended
        ),
        uptime=spans.uptime,
        contacts=spans.contacts,
        tree_links=spans.tree_links,
        tree_ends=spans.tree_ends,
        tree_states=records["tree_state"].sort_values(["node", "t", "line"])[["t", "node", "leader", "repairing"]],
        moves=moves,
        recoveries=recovery.recoveries(records, run.window),
        signals=signals,
        unrecorded=unrecorded.unrecorded(totals.sequences, network.state.publications.last),
        totals=totals.counts,
        truncated=network.truncated,
        unknown_since=network.unknown_since,
        episodes=episodes,
        healing=recovery_time.healing_facts(episodes, network.audit),
        outsiders=network.outsiders,
        numbers={},
        diagnostics=[],
    )
    result.numbers = run_metrics(result)
    result.diagnostics = check_run(result)
    return result


@paused_gc()
def _account(network: Network, totals: EventTotals, off_tree: modes.BroadcastTimes, tables: RunTables) -> Account:
    run = network.run
    contacts = without_hosts(network.intervals.contacts, network.outsiders.bystanders)
    spans = network.intervals._replace(contacts=contacts)
    in_flight = IN_FLIGHT * run.scenario.get("node", {}).get("time_scale", 1.0)
    finder = RouteFinder(network.disruptions, contacts, network.state, off_tree, in_flight, tables)
    outcomes = tables.read("outcomes", waits.COLUMNS)
    return build_account(outcomes, totals.sequels, network.state, spans, run.ended, network.disruptions, finder)


@paused_gc()
def _disruptions(
    network: Network, account: Account, totals: EventTotals, off_tree: modes.BroadcastTimes, tables: RunTables
) -> tuple[pd.DataFrame, pd.DataFrame | None, Activities]:
    """Write `disruptions`, `repairs` and `handoffs`. Return the first, `roaming.moves`, and what the report reuses."""
    run, ingest, spans = network.run, network.ingest, network.intervals
    records = ingest.tables
    watches = routes.watch_routes(network.disruptions, off_tree)
    lacks_records = ingest.malformed or ingest.counts.keys() & {"records_lost", "records_thinned"}
    if not lacks_records and not network.outsiders.brokers:
        routes.answer(watches.values(), records["routes_changed"], spans.tree_links, spans.uptime)
    reactions = Reactions(records, run.hands_off)
    disruptions = build_table(run, account, watches, reactions, Deliveries(tables, run.deadline))
    moves = None
    if network.attachments is not None:
        moves = roaming.moves(network.movement, records, network.attachments, totals.attachments, disruptions)

    tables.write("disruptions", disruptions)  # for History
    history = History(run, tables, run.window)
    activities = find_activities(history, history.replacements)
    by_link = {gap.new_link.id: watch for gap, watch in watches.items() if gap.new_link and gap.new_link.id}
    return write_tables(history, activities, disruptions, by_link, moves), moves, activities


def _sum_window(run: Run, ingest: RecordSummary, tables: RunTables) -> WindowSums:
    """Read the summed records back, because the window of a killed run is unknown until all records are parsed."""
    window_sums = WindowSums(run.window, run.scenario.get("node", {}).get("traffic_interval", 1.0))
    for kind in filter(ingest.counts.get, SUMMED_KINDS):
        for batch in tables.batches(kind):
            window_sums.add(kind, batch)
    return window_sums


def _read_movement(run: Run) -> mobility.Movement | None:
    try:
        with local_copy(run.path / "trace.movements.gz") as path:
            return mobility.read(path, "bonnmotion")
    except OSError, mobility.TraceError:
        return None
