"""One run studied: from its log files to everything that the report and the summary show."""

from __future__ import annotations

from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

import numpy as np
import pandas as pd
import pyarrow as pa
import pyarrow.parquet as pq

from roamcast import mobility
from roamcast.analysis.captures import fades, signal
from roamcast.analysis.delivery import ordering as order
from roamcast.analysis.delivery import safety
from roamcast.analysis.delivery.outcomes import EventTotals
from roamcast.analysis.delivery.state import build_state
from roamcast.analysis.io import warehouse
from roamcast.analysis.io.ingest import Ingest
from roamcast.analysis.io.run import Run, with_end
from roamcast.analysis.metrics import overhead, recovery
from roamcast.analysis.metrics.aggregate import Breakdown
from roamcast.analysis.metrics.collect import run_metrics
from roamcast.analysis.metrics.facts import (
    Healing,
)
from roamcast.analysis.network import intervals, outages, roaming, tree
from roamcast.analysis.network import uptime as lives
from roamcast.analysis.quality import unrecorded
from roamcast.analysis.quality.checks import check_run
from roamcast.analysis.quality.notes import as_notes
from roamcast.analysis.quality.outsiders import Outsiders, outsiders
from roamcast.analysis.spark import pipeline
from roamcast.analysis.spark.local import Context
from roamcast.analysis.stabilization import recovery_time
from roamcast.diagnostics import Diagnostic
from roamcast.util.stages import stage


@dataclass
class Findings:
    """What is known of a run after the analysis. Frames are small: by bin, by reason, by second."""

    run: Run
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
    outages: pd.DataFrame  # outages.outages
    links: tree.LinkChanges
    shape: pd.DataFrame  # tree.over_time
    deliveries: dict[str, int]  # in the whole run: remote, local, duplicates
    lives: pd.DataFrame
    contacts: pd.DataFrame
    tree_links: pd.DataFrame
    tree_ends: pd.DataFrame  # tree links as each end held them (intervals.Intervals)
    standings: pd.DataFrame  # tree_state: t, node, leader, seeking
    moves: pd.DataFrame | None  # roaming.moves; None where no client roams
    recoveries: pd.DataFrame  # recovery.recoveries
    heard: signal.Heard | None  # by radios; None where no capture tells
    unrecorded: pd.DataFrame  # unrecorded.unrecorded
    totals: Counter[str]  # sums over all events
    truncated: pd.DataFrame  # uptime.cut_short
    episodes: list[recovery_time.Episode]  # of corruption
    healed: Healing | None
    outsiders: Outsiders
    capture_diagnostics: list[Diagnostic]
    diagnostics: list[Diagnostic]

    @property
    def notes(self) -> list[str]:
        """The diagnostics as text."""
        return as_notes(self.diagnostics)

    @property
    def numbers(self) -> dict[str, float]:
        """The headline numbers by key (metrics.METRICS); nan where there is nothing to divide."""
        return run_metrics(self)


def findings(context: Context, run: Run) -> Findings:
    """Analyse one run: write its tables, all or none, and return what they say. Raises AnalysisError."""
    with warehouse.growing(run) as folder:
        found = _findings(context, run, folder)
        warehouse.seal(folder)
        return found


def _findings(context: Context, run: Run, folder: Path) -> Findings:
    """`folder`: where the tables are written."""
    frames = warehouse.notes(run)
    with stage("read the records"):
        found = warehouse.records(context, run, folder)
    run = with_end(run, found.last)
    tables, end = found.tables, max(run.ended, found.last)
    if run.links_unknown:  # any that were recorded have turned out to be wrong
        tables = tables | {kind: tables[kind].head(0) for kind in ("radio_up", "radio_down")}
    cut = lives.cut_short(run, found)
    with stage("find lives, contacts and tree links"):
        spans = intervals.intervals(tables, end, cut)
        for name in ("lives", "radio_links", "contacts", "tree_links"):
            _keep(getattr(spans, name), folder, name)
    hosts = 1 + max([*run.hosts, *found.nodes, -1, int(spans.radio_links[["tail", "head"]].to_numpy().max(initial=-1))])
    devices = {*tables["moved_in"]["node"].tolist(), *tables["session_opened"]["device"].tolist()}
    attached = roaming.attachments(tables, spans.lives, end) if run.roaming or devices else None
    outside = outsiders(run, found.nodes, spans.tree_ends["far"].tolist(), devices)
    living, contacts = _brokers(spans, {*run.roaming, *devices, *outside.bystanders})
    audit = recovery_time.audit(run, found, spans)
    with stage("judge events, follow the tree"), ThreadPoolExecutor(1) as pool:  # tasks are at work meanwhile
        movement = _movement(run)
        known = build_state(run, found, spans, cut, hosts, attached, end, outside, audit.gaps, movement)
        judging = pool.submit(pipeline.judge, context, known, found.counts, folder)
        shape = tree.over_time(living, contacts, spans.tree_links, run.ended, hosts)
        waits = outages.outages(spans.tree_links, contacts, living, end)
        ordered = None if run.order is None else order.check(run.order, order.steps(_order_tables(folder)))
        judged, counted = judging.result()
    totals = EventTotals.merge(judged)
    sums, named = totals.sums, totals.lives
    sent = overhead.by_type(found.sums)
    sent["cost"] = overhead.normalized(sent, sums["misrouted"])
    moves = None if attached is None else roaming.moves(movement, tables, attached, totals.attachments)
    heard, unread = _signals(context, run, folder)
    episodes = recovery_time.episodes(run, tables["corrupted"], audit, list(totals.spoiled))
    whole = Findings(
        run=run,
        ingest=found,
        parts=counted,
        violations=safety.violations([totals.breaches]),
        order=ordered,
        sent=sent,
        misrouted={"sent": sums["sent"], "misrouted": sums["misrouted"]},
        drops=overhead.drops(found.sums),
        traffic=overhead.totals(found.sums),
        repairs=tree.repairs(tables),
        seeking_times=tree.seeking_times(tables),
        outages=waits,
        links=tree.link_changes(tables),
        shape=shape,
        deliveries={"remote": sums["remote"], "local": sums["local"], "duplicates": found.counts.get("duplicate", 0)},
        lives=spans.lives,
        contacts=spans.contacts,
        tree_links=spans.tree_links,
        tree_ends=spans.tree_ends,
        standings=_standings(tables),
        moves=moves,
        recoveries=recovery.recoveries(tables),
        heard=heard,
        unrecorded=unrecorded.unrecorded(named, known.ends.numbers),
        totals=sums,
        truncated=cut,
        episodes=episodes,
        healed=recovery_time.facts(episodes, audit),
        outsiders=outside,
        capture_diagnostics=[Diagnostic("capture-problem", "", note) for note in (*unread, *frames)],
        diagnostics=[],
    )
    _keep_results(whole, folder)
    whole.diagnostics = check_run(whole)
    return whole


def _keep_results(whole: Findings, folder: Path) -> None:
    _keep(whole.outages, folder, "outages")
    if whole.moves is not None:
        _keep(whole.moves, folder, "moves")
    if whole.order is not None:
        _keep(whole.order.violations, folder, "misordered")


def _keep(frame: pd.DataFrame, folder: Path, name: str) -> None:
    """Write a table. Handed over as a file, since no letter of a path means anything then."""
    with (folder / f"{name}.parquet").open("wb") as file:
        frame.to_parquet(file, index=False)


def _brokers(spans: intervals.Intervals, others: set[int]) -> tuple[pd.DataFrame, pd.DataFrame]:
    """`lives` and `contacts` of the hosts that may be in a tree. `others` are clients only, or run no node."""
    lives, contacts = spans.lives, spans.contacts
    return lives[~lives["node"].isin(others)], contacts[~contacts["i"].isin(others) & ~contacts["j"].isin(others)]


def _signals(context: Context, run: Run, folder: Path) -> tuple[signal.Heard | None, list[str]]:
    """Write the table of signals where captures have any; what they told, and notes on what was not read."""
    captures, notes = signal.captured(run)
    if not captures:
        return None, notes
    with stage("read signals from captures"):
        model, unread = fades.model(run)
        found = signal.signals(context, run, captures, folder, model)
    return found, [*notes, *unread, *signal.broken_off(found, run.ended)]


def _standings(tables: dict[str, pd.DataFrame]) -> pd.DataFrame:
    return tables["tree_state"].sort_values(["node", "t", "line"], ignore_index=True).drop(columns=["line", "parent"])


def _movement(run: Run) -> mobility.Movement | None:
    try:
        return mobility.read(run.path / "trace.movements.gz", "bonnmotion")
    except (OSError, mobility.TraceError):
        return None


def _order_tables(folder: Path) -> dict[str, pa.Table]:
    return {kind: pq.read_table(path) for kind in order.KINDS if (path := folder / f"{kind}.parquet").is_dir()}
