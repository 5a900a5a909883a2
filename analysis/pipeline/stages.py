"""The stages of one run's analysis, after its records have been parsed (io/ingest.py).

The stages connect the kernels to the warehouse. stage_plan.py has their order, and divides them among tasks.
"""

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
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
from roamcast.analysis.delivery.outcomes import EventTotals, Flow, Sequel, evaluate_events
from roamcast.analysis.delivery.state import NetworkState, build_state
from roamcast.analysis.disruptions import routes, sums, waits
from roamcast.analysis.disruptions.account import (
    IN_FLIGHT,
    ROWS_PER_FILE,
    CutWaits,
    build_account,
    cut_flows,
    of_period,
)
from roamcast.analysis.disruptions.broken_routes import RouteFinder
from roamcast.analysis.disruptions.episodes import Episode
from roamcast.analysis.disruptions.evidence import Deliveries, Reactions
from roamcast.analysis.disruptions.history import run_episodes
from roamcast.analysis.disruptions.service import without_hosts
from roamcast.analysis.disruptions.table import Row, build_table, describe
from roamcast.analysis.io.filesystem import AnyPath, local_copy
from roamcast.analysis.io.ingest import RecordSummary
from roamcast.analysis.io.run import Run, with_end
from roamcast.analysis.io.warehouse import RunTables, read_batches
from roamcast.analysis.metrics import aggregate, energy, overhead, recovery
from roamcast.analysis.metrics.collect import run_metrics
from roamcast.analysis.metrics.result import RunResult
from roamcast.analysis.metrics.window import WindowSums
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
from roamcast.diagnostics import Diagnostic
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
    roaming_clients: set[int]
    non_brokers: set[int]  # roaming clients, and hosts without a node
    attachments: pd.DataFrame | None  # of roaming clients
    outsiders: Outsiders
    audit: recovery_time.Audit
    movement: mobility.Movement | None
    state: NetworkState
    unknown_since: dict[int, float]  # uptime.unknown_since


class BucketResult(NamedTuple):
    """The aggregates of one bucket of events."""

    totals: EventTotals
    counts: dict[str, pa.Table]
    pairs: int
    least_delay: float  # s; see `waits.least_delay`


class Background(NamedTuple):
    """What follows from the records without the outcomes."""

    order: ordering.Order | None
    shapes: Sequence[pd.DataFrame]  # `sample_shape` of each period
    sums: Sequence[WindowSums]  # `sum_window` of each file
    energy: pd.DataFrame  # `write_energy`
    file_problems: list[Diagnostic]  # `run_files.check_files`


class WaitSums(NamedTuple):
    """The account of all waits. Each frame has the table of its name."""

    waits: pd.DataFrame
    resolutions: np.ndarray  # of all flows
    interruptions: pd.DataFrame
    budget: pd.DataFrame


class Period(NamedTuple):
    """The disruptions of one period."""

    rows: list[Row]
    watches: dict[str, routes.Watch]  # by new tree link


def build_network(run: Run, ingest: RecordSummary) -> Network:
    """Derive the intervals of hosts, links and subscriptions, and index them. All other stages wait for this one."""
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
    clients = {*run.roaming, *roaming_clients}
    return Network(
        run, ingest, spans, truncated, end, host_count, clients, non_brokers, attachments, outside, audit, movement,
        state, unknown,
    )  # fmt: skip


def write_intervals(network: Network, tables: RunTables) -> None:
    """Write the tables of the hosts, their uptimes and their links."""
    run, spans = network.run, network.intervals
    tables.write("hosts", host_table(run))
    known = uptime.known_uptime(spans.uptime, network.unknown_since)
    lives = uptime.with_causes(known, network.ingest.tables, run.ended)
    tables.write("uptime", mark_intervals(lives.head(0) if "uptime" in run.unmeasured else lives, run.window))
    for name in ("radio_links", "contacts", "tree_links"):
        tables.write(name, mark_intervals(getattr(spans, name), run.window))


def write_positions(network: Network, tables: RunTables) -> None:
    """Write the table `positions`."""
    if network.state.trajectories:
        places = positions.sample_positions(network.state.trajectories, network.run.ended)
    else:
        places = positions.recorded_positions(network.ingest.tables["position"])
    tables.write("positions", mark_times(places, network.run.window))


def find_episodes(network: Network) -> list[Episode]:
    """Replay the links. This is one pass, because each gap depends on all earlier ones that are still open."""
    records, clients = network.ingest.tables, network.roaming_clients
    return run_episodes(network.run, records, network.intervals, network.attachments, clients, network.outsiders)


def sample_shape(network: Network, period: int, periods: int) -> pd.DataFrame:
    """Return `tree.sample_shape` of the brokers, in one of several equal periods of the run."""
    spans = network.intervals
    contacts = without_hosts(spans.contacts, network.non_brokers)
    times = np.array_split(tree.sample_times(network.run.ended), periods)[period]
    suspended = modes.suspensions(network.ingest.tables, spans.uptime)
    return tree.sample_shape(_broker_uptime(network), contacts, spans.tree_links, times, network.host_count, suspended)


def check_order(run: Run, tables: RunTables) -> ordering.Order | None:
    """Check the order of the deliveries, if the scenario asks for one."""
    if run.order is None:
        return None
    history = {kind: tables.read(kind, ordering.FIELDS) for kind in ordering.KINDS}
    return ordering.check(run.order, ordering.steps(history))


def sum_window(run: Run, tables: RunTables, kind: str, file: int) -> WindowSums:
    """Read back one file of summed records, because the window of a killed run is unknown until all are parsed."""
    window_sums = _no_sums(run)
    *earlier, path = tables.files(kind)[: file + 1]
    for previous in earlier[-1:]:  # A node's records may begin there.
        for batch in read_batches(previous, ["t", "node"]):
            window_sums.follow(batch)
    for batch in read_batches(path):
        window_sums.add(kind, batch)
    return window_sums


def count_buckets(ingest: RecordSummary, bucket_records: int = BUCKET_RECORDS) -> int:
    """Return the number of buckets for the records that name an event."""
    return max(1, math.ceil(sum(ingest.counts.get(kind, 0) for kind in EVENT_FIELDS) / bucket_records))


def bucket_records(kind: str, path: AnyPath, buckets: int) -> Iterator[tuple[int, pa.Table]]:
    """Yield the records of a file in batches, each with the number of its bucket."""
    for batch in read_batches(path):
        records = event_columns(batch, kind)
        yield from _partition(records, stable_hashes(records["event"]) % buckets)


def _partition(rows: pa.Table, assigned: np.ndarray) -> Iterator[tuple[int, pa.Table]]:
    """Yield each bucket's rows in their order, given the bucket of each row."""
    order = np.argsort(assigned, kind="stable")
    buckets, starts = np.unique(assigned[order], return_index=True)
    for bucket, own in zip(buckets.tolist(), np.split(order, starts)[1:], strict=True):
        yield bucket, rows.take(own)


def evaluate_bucket(
    network: Network, bucket: int, records: Iterable[tuple[str, pa.Table]], tables: RunTables
) -> BucketResult:
    """Evaluate a bucket's events from all their records, given with their kinds. Write a file of `outcomes`."""
    records = list(records)
    results = evaluate_events(network.state, records)
    tables.write("outcomes", results.outcomes, part=bucket)
    tables.write("attributes", attribute_table(records, results.outcomes), part=bucket)
    counts = aggregate.partial_counts(results.outcomes, network.run.window)
    return BucketResult(results.totals, counts, len(results.outcomes), waits.least_delay(results.outcomes))


def bucket_pairs(tables: RunTables, part: int, buckets: int) -> Iterator[tuple[int, pa.Table]]:
    """Yield the pairs in a file of `outcomes` in batches, each with the number of the bucket of its flows."""
    first_row = part * ROWS_PER_FILE
    for batch in read_batches(tables.file("outcomes", part), waits.COLUMNS):
        pairs = waits.numbered(batch, first_row)
        first_row += len(pairs)
        yield from _partition(pairs, waits.flow_hashes(pairs) % buckets)


@paused_gc()
def cut_waits(
    network: Network,
    episodes: Sequence[Episode],
    pairs: pa.Table,
    sequels: Mapping[Flow, Sequel],
    least_delay: float,
    tables: RunTables,
) -> CutWaits:
    """Cut the waits of some flows, given all their `pairs` from `bucket_pairs`."""
    spans = _account_intervals(network)
    in_flight = IN_FLIGHT * network.run.scenario.get("node", {}).get("time_scale", 1.0)
    finder = RouteFinder(episodes, spans.contacts, network.state, _off_tree(network), in_flight, tables)
    return cut_flows(pairs, sequels, least_delay, network.state, spans, episodes, finder)


def sum_waits(network: Network, breaks: Sequence[float], cut: Sequence[CutWaits], tables: RunTables) -> WaitSums:
    """Write the tables `waits`, `interruptions` and `budget`."""
    run = network.run
    waits, resolutions = build_account(cut, breaks, run.radio_known)
    interruptions = sums.interruptions(waits, run.radio_known)
    keeps_tree = not _off_tree(network).overlap_any((), run.window[0], run.ended)
    budget = sums.budget(waits, run.radio_known, not run.middleware, keeps_tree)
    for name, rows in (("waits", waits), ("interruptions", interruptions), ("budget", budget)):
        tables.write(name, rows)
    return WaitSums(waits, resolutions, interruptions, budget)


@paused_gc()
def describe_period(
    network: Network, episodes: Sequence[Episode], cut: Sequence[CutWaits], tables: RunTables, period: int, periods: int
) -> Period:
    """Describe the disruptions in one of several periods with equally many."""
    run, ingest, spans = network.run, network.ingest, network.intervals
    own, avoidable = of_period(cut, episodes, period, periods)
    watches = routes.watch_routes(own.values(), _off_tree(network))
    lacks_records = ingest.malformed or ingest.counts.keys() & {"records_lost", "records_thinned"}
    if not lacks_records and not network.outsiders.brokers:
        routes.answer(watches.values(), ingest.tables["routes_changed"], spans.tree_links, spans.uptime)
    joins = [gap.closed for episode in own.values() for gap in episode.gaps if gap.new_link]
    deliveries = Deliveries(tables, run.deadline, (min(joins, default=0.0), max(joins, default=0.0)))
    rows = describe(run, own, avoidable, watches, Reactions(ingest.tables, run.hands_off), deliveries)
    return Period(rows, {gap.new_link.id: watch for gap, watch in watches.items() if gap.new_link and gap.new_link.id})


def write_energy(network: Network, tables: RunTables) -> pd.DataFrame:
    """Write and return the table `energy`."""
    run = network.run
    host_energy = energy.by_host(run.scenario.get("radio", {}), network.ingest.tables, run.window)
    tables.write("energy", host_energy)
    return host_energy


def build_result(
    network: Network,
    background: Background,
    totals: EventTotals,
    breakdown: aggregate.Breakdown,
    account: WaitSums,
    periods: Sequence[Period],
    signals: SignalResult,
    tables: RunTables,
) -> RunResult:
    """Combine the results of all other stages, and compute the repairs, the metrics and the warnings."""
    run = network.run
    ingest = network.ingest
    spans = network.intervals
    records = network.ingest.tables
    window_sums = _no_sums(run)
    for of_file in background.sums:
        window_sums.update(of_file)
    episodes = recovery_time.evaluate_faults(run, records["corrupted"], network.audit, list(totals.error_times))
    write_part_tables(tables, run.window)
    disruptions, moves, activities = _disruptions(network, periods, account.waits, totals, tables)
    result = RunResult(
        run=run,
        tables=tables,
        ingest=ingest,
        breakdown=breakdown,
        violations=totals.safety.violations(),
        order=background.order,
        sums=window_sums,
        energy=background.energy,
        sent=overhead.by_type(window_sums, totals.counts["misrouted"]),
        repairs=tree.repairs(records, run.window),
        seeking_times=tree.seeking_times(records, run.window),
        disruptions=disruptions,
        interruptions=account.interruptions,
        waits=account.waits,
        resolutions=account.resolutions,
        budget=account.budget,
        activities=activities,
        links=tree.link_changes(records, run.window),
        shape=pd.concat(background.shapes, ignore_index=True),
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
        file_problems=background.file_problems,
        numbers={},
        diagnostics=[],
    )
    result.numbers = run_metrics(result)
    result.diagnostics = check_run(result)
    return result


def _broker_uptime(network: Network) -> pd.DataFrame:
    uptimes = network.intervals.uptime
    return uptimes[~uptimes["node"].isin(network.non_brokers)]


def _off_tree(network: Network) -> modes.BroadcastTimes:
    if network.run.mesh_routing:
        return modes.BroadcastTimes(_broker_uptime(network))
    return modes.BroadcastTimes(modes.suspensions(network.ingest.tables, network.intervals.uptime))


def _account_intervals(network: Network) -> Intervals:
    contacts = without_hosts(network.intervals.contacts, network.outsiders.bystanders)
    return network.intervals._replace(contacts=contacts)


@paused_gc()
def _disruptions(
    network: Network, periods: Sequence[Period], waits: pd.DataFrame, totals: EventTotals, tables: RunTables
) -> tuple[pd.DataFrame, pd.DataFrame | None, Activities]:
    """Write `disruptions`, `repairs` and `handoffs`. Return the first, `roaming.moves`, and what the report reuses."""
    run, records = network.run, network.ingest.tables
    disruptions = build_table(run, [row for period in periods for row in period.rows], waits)
    moves = None
    if network.attachments is not None:
        moves = roaming.moves(network.movement, records, network.attachments, totals.attachments, disruptions)

    tables.write("disruptions", disruptions)  # for History
    history = History(run, tables, run.window)
    activities = find_activities(history, history.replacements)
    by_link = {link: watch for period in periods for link, watch in period.watches.items()}
    return write_tables(history, activities, disruptions, by_link, moves), moves, activities


def _no_sums(run: Run) -> WindowSums:
    return WindowSums(run.window, run.scenario.get("node", {}).get("traffic_interval", 1.0))


def _read_movement(run: Run) -> mobility.Movement | None:
    try:
        with local_copy(run.path / "trace.movements.gz") as path:
            return mobility.read(path, "bonnmotion")
    except OSError, mobility.TraceError:
        return None
