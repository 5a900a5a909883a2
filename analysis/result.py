"""The result of analysing one run."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass
from functools import cached_property

import numpy as np
import pandas as pd

from roamcast.analysis.captures.signal import SignalResult
from roamcast.analysis.delivery import ordering as order
from roamcast.analysis.delivery import safety
from roamcast.analysis.io.ingest import Ingest
from roamcast.analysis.io.run import Run
from roamcast.analysis.io.warehouse import RunTables
from roamcast.analysis.metrics.aggregate import Breakdown
from roamcast.analysis.metrics.collect import run_metrics
from roamcast.analysis.metrics.facts import (
    Healing,
)
from roamcast.analysis.network import tree
from roamcast.analysis.quality.notes import as_notes
from roamcast.analysis.quality.outsiders import Outsiders
from roamcast.analysis.stabilization import recovery_time
from roamcast.diagnostics import Diagnostic


@dataclass
class RunResult:
    """What is known of a run after the analysis. Frames are small: by bin, by reason, by second."""

    run: Run
    tables: RunTables
    ingest: Ingest
    parts: Breakdown
    violations: list[safety.Violation]
    order: order.Order | None  # None where the scenario asks for none
    sent: pd.DataFrame  # overhead.by_type, and `cost`: overhead.normalized
    misrouted: dict[str, int]  # messages of events over tree links: sent, misrouted
    drops: pd.DataFrame  # overhead.drops
    traffic: dict[str, float]  # overhead.totals
    repairs: pd.DataFrame  # tree.repairs
    seeking_times: np.ndarray  # tree.seeking_times
    outages: pd.DataFrame  # outages.find_outages
    links: tree.LinkChanges
    shape: pd.DataFrame  # tree.sample_shape
    deliveries: dict[str, int]  # in the whole run: remote, local, duplicates
    lives: pd.DataFrame
    contacts: pd.DataFrame
    tree_links: pd.DataFrame
    tree_ends: pd.DataFrame  # tree links as each end held them (intervals.Intervals)
    standings: pd.DataFrame  # tree_state: t, node, leader, seeking
    moves: pd.DataFrame | None  # roaming.moves; None where no client roams
    recoveries: pd.DataFrame  # recovery.recoveries
    signals: SignalResult
    unrecorded: pd.DataFrame  # unrecorded.unrecorded
    totals: Counter[str]  # sums over all events
    truncated: pd.DataFrame  # uptime.truncated_incarnations
    episodes: list[recovery_time.Episode]  # of corruption
    healed: Healing | None
    outsiders: Outsiders
    capture_diagnostics: list[Diagnostic]
    diagnostics: list[Diagnostic]

    @property
    def notes(self) -> list[str]:
        """The diagnostics as text."""
        return as_notes(self.diagnostics)

    @cached_property
    def numbers(self) -> dict[str, float]:
        """The headline numbers by key (metrics.METRICS); nan where there is nothing to divide."""
        return run_metrics(self)
