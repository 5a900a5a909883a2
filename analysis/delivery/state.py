"""The network state against which events are evaluated. It is built once per run, and every task gets a copy."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

import numpy as np
import pandas as pd

from roamcast.analysis.delivery.areas import PositionIndex
from roamcast.analysis.delivery.evidence import Evidence, collect_evidence
from roamcast.analysis.delivery.expected import SubscriptionIndex, UptimeIndex
from roamcast.analysis.delivery.matching import FilterIndex
from roamcast.analysis.delivery.safety import RecordedPublications
from roamcast.analysis.network import roaming
from roamcast.analysis.network.intervals import Intervals, Tables, iter_rows, strong_links
from roamcast.analysis.network.reachability import ContactGraph
from roamcast.analysis.network.roaming import AssociationIndex
from roamcast.analysis.network.uptime import UnknownPeriods, UptimeHistory, records_complete

if TYPE_CHECKING:
    from roamcast.analysis.io.ingest import RecordSummary
    from roamcast.analysis.io.run import MeasurementConfig, Run
    from roamcast.analysis.network.outsiders import Outsiders
    from roamcast.analysis.network.table_audit import MissingRoutes
    from roamcast.mobility import Movement, Trajectory


@dataclass(frozen=True)
class NetworkState:
    """Indexes over one run's intervals."""

    config: MeasurementConfig
    uptime: UptimeIndex
    uptime_history: UptimeHistory
    filters: FilterIndex
    subscriptions: SubscriptionIndex
    positions: PositionIndex
    radio: ContactGraph
    tree_changes: np.ndarray  # s, ascending: when tree links closed
    retained_until: Mapping[str, float]  # s, by the id of a retained value
    attachments: AssociationIndex | None = None  # None unless clients roam
    sessions: AssociationIndex | None = None  # likewise
    evidence: Evidence | None = None  # None skips the loss causes
    strong_radio: ContactGraph | None = None  # `radio` without its weak links; None if it has none
    missing_routes: MissingRoutes | None = None  # None unless tables were corrupted
    publications: RecordedPublications = RecordedPublications()
    unrecorded_nodes: frozenset[int] = frozenset()
    unknown_periods: UnknownPeriods = field(default_factory=UnknownPeriods)
    trajectories: Sequence[Trajectory] = ()  # by host; empty if positions are unknown

    @classmethod
    def from_intervals(
        cls, config: MeasurementConfig, tables: Tables, intervals: Intervals, hosts: int
    ) -> NetworkState:
        """Return the minimal state, which suffices for delivery, the bound and safety. Host ids are below `hosts`."""
        uptime = UptimeIndex(intervals.uptime)
        strong_radio = None
        if config.radio_known and len(tables["radio_weak"]):
            strong = strong_links(tables, intervals.radio_links)
            strong_radio = ContactGraph.from_intervals(strong, intervals.uptime, hosts)
        return cls(
            config=config,
            uptime=uptime,
            uptime_history=UptimeHistory(intervals.uptime, tables["host_absent"]),
            filters=FilterIndex(dict(iter_rows(tables["subscribed"].drop_duplicates("hash"), "hash", "constraints"))),
            subscriptions=SubscriptionIndex(intervals.requested, intervals.registered, uptime),
            positions=PositionIndex(tables),
            radio=ContactGraph.from_intervals(intervals.radio_links, intervals.uptime, hosts),
            strong_radio=strong_radio,
            tree_changes=np.sort(intervals.tree_links["down"].to_numpy(float)),
            retained_until=replacement_times(tables["retained"]),
        )

    @property
    def roaming_clients(self) -> frozenset[int]:
        """The hosts of roaming clients, which relay nothing."""
        return frozenset() if self.attachments is None else self.attachments.roaming_clients

    def with_roaming(
        self, attachments: pd.DataFrame, sessions: pd.DataFrame, roaming_clients: Sequence[int]
    ) -> NetworkState:
        """Return a copy with the results of `roaming.attachments` and `roaming.sessions`."""
        return replace(
            self, attachments=AssociationIndex(attachments, roaming_clients), sessions=AssociationIndex(sessions)
        )


def build_state(
    run: Run,
    records: RecordSummary,
    intervals: Intervals,
    truncated: pd.DataFrame,
    hosts: int,
    attachments: pd.DataFrame | None,
    end: float,
    outsiders: Outsiders,
    missing_routes: MissingRoutes | None,
    movement: Movement | None,
) -> NetworkState:
    """Return the full state of a recorded run whose intervals end at `end` (s). Host ids are below `hosts`.

    `truncated` is from `uptime.truncated_incarnations`, and `attachments` from `roaming.attachments` if clients roam.
    """
    intervals = intervals._replace(radio_links=outsiders.without_bystanders(intervals.radio_links))
    state = NetworkState.from_intervals(run.measurement, records.tables, intervals, hosts)
    if attachments is not None:
        state = state.with_roaming(attachments, roaming.sessions(records.tables, intervals.uptime, end), run.roaming)
    return replace(
        state,
        evidence=collect_evidence(run, records, intervals, truncated, attachments),
        missing_routes=missing_routes,
        publications=_recorded_publications(run, records),
        unrecorded_nodes=outsiders.brokers | outsiders.roaming_clients,
        unknown_periods=UnknownPeriods(truncated),
        trajectories=() if movement is None or run.contacts_only else movement.trajectories,
    )


def _recorded_publications(run: Run, records: RecordSummary) -> RecordedPublications:
    sequences = records.sums["sequences"]
    return RecordedPublications(
        lossy_hosts=run.missing_hosts if records_complete(run) else None,
        stopped={f"{node}.{epoch}" for node, epoch in iter_rows(records.tables["node_stopped"], "node", "epoch")},
        first={} if sequences.empty else sequences.groupby("incarnation")["first"].min().to_dict(),
        last={} if sequences.empty else sequences.groupby("incarnation")["number"].max().to_dict(),
    )


def replacement_times(records: pd.DataFrame) -> dict[str, float]:
    """Return when (s) each value was replaced or cleared, or inf, by event id. `records` are of the kind `retained`."""
    replaced: dict[str, float] = {}
    next_change: dict[str, float] = {}
    rows = sorted(iter_rows(records, "t", "event", "key", "clear"), key=lambda row: row[0])
    for t, event, key, clear in reversed(rows):
        if not clear:
            replaced[event] = next_change.get(key, math.inf)
        next_change[key] = t
    return replaced
