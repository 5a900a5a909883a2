"""The result of analysing one run."""

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

import numpy as np
import pandas as pd

from roamcast.analysis.captures.signal import SignalResult
from roamcast.analysis.definitions.facts import Healing
from roamcast.analysis.delivery import ordering, safety
from roamcast.analysis.io.ingest import RecordSummary
from roamcast.analysis.io.run import Run
from roamcast.analysis.io.warehouse import RunTables
from roamcast.analysis.metrics.aggregate import Breakdown
from roamcast.analysis.metrics.window import WindowSums
from roamcast.analysis.network import tree
from roamcast.analysis.network.outsiders import Outsiders
from roamcast.analysis.stabilization import recovery_time
from roamcast.diagnostics import Diagnostic


@dataclass
class RunResult:
    """The input of a run's metrics, warnings and report. Single outcomes and records are in `tables`.

    Comments name the function that documents a field's columns.
    """

    run: Run
    tables: RunTables
    ingest: RecordSummary
    file_problems: list[Diagnostic]  # run_files.check_files

    # The network
    uptime: pd.DataFrame  # this and the next three: intervals.build_intervals
    contacts: pd.DataFrame
    tree_links: pd.DataFrame
    tree_ends: pd.DataFrame
    truncated: pd.DataFrame  # uptime.truncated_incarnations
    unknown_since: Mapping[int, float]  # uptime.unknown_since
    outsiders: Outsiders
    moves: pd.DataFrame | None  # roaming.moves; None without roaming clients
    signals: SignalResult

    # The tree
    tree_states: pd.DataFrame  # t, node, leader, seeking
    shape: pd.DataFrame  # tree.sample_shape
    links: tree.LinkChanges
    repairs: pd.DataFrame  # tree.repairs
    seeking_times: np.ndarray  # s

    # Disruptions
    disruptions: pd.DataFrame  # disruptions.table.build_table, with the traffic
    waits: pd.DataFrame  # this and the next two: as their tables
    interruptions: pd.DataFrame
    budget: pd.DataFrame
    resolutions: np.ndarray  # Account.resolutions
    activities: Mapping[Any, Any]  # sequences.activities.find_activities, of the whole run

    # Delivery
    breakdown: Breakdown
    totals: Counter[str]  # EventTotals.counts
    violations: list[safety.Violation]
    order: ordering.Order | None  # None unless the scenario sets node.order
    recoveries: pd.DataFrame  # recovery.recoveries
    unrecorded: pd.DataFrame  # publications without a record

    # Overhead in the measurement window
    sums: WindowSums
    sent: pd.DataFrame  # overhead.by_type
    energy: pd.DataFrame  # energy.by_host

    # Recovery from corrupted state
    episodes: list[recovery_time.Episode]
    healing: Healing | None

    numbers: dict[str, float]  # the metrics by key; NaN for those that the run does not define
    diagnostics: list[Diagnostic]

    @property
    def notes(self) -> list[str]:
        """The diagnostics as text."""
        return list(map(str, self.diagnostics))
