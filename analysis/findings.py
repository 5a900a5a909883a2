"""One run studied: from its log files to everything that the report and the summary show."""

from __future__ import annotations

import math
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
import pyarrow as pa
import pyarrow.parquet as pq

from roamcast import mobility
from roamcast.analysis.captures import fades, signal
from roamcast.analysis.delivery import ordering as order
from roamcast.analysis.delivery import safety
from roamcast.analysis.delivery.constraints import OPERATORS, fits
from roamcast.analysis.delivery.loss_causes import WITHOUT_RADIO
from roamcast.analysis.delivery.outcomes import EventTotals
from roamcast.analysis.delivery.state import build_state
from roamcast.analysis.io import warehouse
from roamcast.analysis.io.ingest import Ingest
from roamcast.analysis.io.run import Run, some, with_end
from roamcast.analysis.metrics import overhead, recovery
from roamcast.analysis.metrics.aggregate import Breakdown
from roamcast.analysis.metrics.collect import class_totals, run_metrics
from roamcast.analysis.metrics.facts import (
    Healing,
)
from roamcast.analysis.network import intervals, outages, roaming, tree
from roamcast.analysis.network import uptime as lives
from roamcast.analysis.quality import incidents, unrecorded
from roamcast.analysis.quality import messages as remarks
from roamcast.analysis.quality.outsiders import Outsiders, outsiders
from roamcast.analysis.spark import pipeline
from roamcast.analysis.spark.local import Context
from roamcast.analysis.stabilization import recovery_time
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
    odd: dict[str, Any]  # _odd
    episodes: list[recovery_time.Episode]  # of corruption
    healed: Healing | None
    outsiders: Outsiders
    notes: list[str]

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
        odd=_odd(tables, sums),
        episodes=episodes,
        healed=recovery_time.facts(episodes, audit),
        outsiders=outside,
        notes=[],
    )
    _keep_results(whole, folder)
    whole.notes = _all_notes(whole, cut, [*unread, *frames])
    return whole


def _keep_results(whole: Findings, folder: Path) -> None:
    _keep(whole.outages, folder, "outages")
    if whole.moves is not None:
        _keep(whole.moves, folder, "moves")
    if whole.order is not None:
        _keep(whole.order.violations, folder, "misordered")


def _all_notes(whole: Findings, cut: pd.DataFrame, of_captures: list[str]) -> list[str]:
    run, found = whole.run, whole.ingest
    return [
        *run.notes,
        *whole.outsiders.notes(run),
        *(whole.order.notes() if whole.order else ()),
        *lives.notes(run, cut),
        *lives.uncounted(run, found, cut),
        *lives.unheard(run, found, whole.lives, cut),
        *unrecorded.notes(whole.unrecorded, run.hosts),
        *_notes(whole),
        *recovery_time.notes(run.scenario, found.tables["corrupted"], whole.episodes),
        *of_captures,
        *overhead.notes(whole.sent),
        *incidents.incidents(found.sums | {"event_rejected": found.tables["event_rejected"]}, run.hosts),
    ]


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


def _odd(tables: dict[str, pd.DataFrame], sums: Counter[str]) -> dict[str, Any]:
    """What contradicts itself or is not known here: `twice`, events published more than once; `foreign`, those that
    were published at another host than their name says; `doubled`, those that have an attribute twice; `links`, changes
    of tree links whose name is another pair's than the one they are told of; `operators` of constraints that nothing
    satisfies here; `filters` told in two ways under one hash; `misfits`, constraints whose values are not as their
    operator takes them; `versions` of the nodes; `across_lives`, deliveries that a host's earlier life had made;
    `left` and `left_served` of judge.Found."""
    told = tables["subscribed"]
    ways = pd.Series(map(repr, told["constraints"]), told["hash"], dtype=object).groupby(level=0).nunique()
    operators = {one["op"] for constraints in told["constraints"] for one in constraints}
    changes = pd.concat([tables["link_gained"], tables["link_lost"]])
    others = sum(
        not link.startswith(f"{min(ends)}-{max(ends)}.")
        for link, *ends in zip(changes["link"], changes["node"], changes["neighbor"], strict=True)
    )
    misfits = sum(not fits(one) for constraints in told["constraints"] for one in constraints if one["op"] in OPERATORS)
    return {
        "twice": sums["twice"],
        "across_lives": sums["across_lives"],
        "left": sums["left"],
        "left_served": sums["left_served"],
        "foreign": sums["foreign"],
        "doubled": sums["doubled"],
        "links": others,
        "misfits": misfits,
        "operators": sorted(operators - OPERATORS),
        "filters": int((ways > 1).sum()),
        "versions": sorted(set(tables["node_started"]["version"])),
    }


def _notes(whole: Findings) -> list[str]:
    notes, found = remarks.about_logs(whole.run, whole.ingest), whole.ingest
    if not sum(found.counts.values()):
        notes.append("the run left no records")
    notes += _contradictions(whole)
    counted = class_totals(whole.parts, "counted")
    if not counted["expected"]:
        notes.append(remarks.NOTHING_EXPECTED)
    notes += remarks.left_early(whole.odd["left"], whole.odd["left_served"], counted["expected"], counted["delivered"])
    if whole.run.world == "field":
        notes += tree.switched_off(found.tables["link_lost"], whole.lives)
    early = int(counted["early"] + class_totals(whole.parts, "local")["early"])
    if early:
        notes.append(
            f"{early} deliveries are recorded before their publication: clocks or records are wrong, and so "
            "are latencies"
        )
    if counted["withheld"]:
        notes.append(_withheld(whole.run, int(counted["withheld"]), int(counted["delivered"])))
    if whole.run.radio_known and counted["impossible"]:
        notes.append(remarks.beyond_bound(int(counted["impossible"])))
    if not whole.run.radio_known and (unsure := sorted(WITHOUT_RADIO.keys() & set(whole.parts.reasons["reason"]))):
        notes.append(remarks.out_of_range(unsure))
    return notes


def _withheld(run: Run, withheld: int, delivered: int) -> str:
    """Why some deliveries have no latency, and what that does to the statistics."""
    unknown = sorted(node for node, wrong in run.clocks.items() if math.isinf(wrong))
    known = [wrong for wrong in run.clocks.values() if not math.isinf(wrong)]
    why = [f"the clocks of nodes {some(unknown)} have no bound"] if unknown else []
    if len(known) > 1:
        why.append(f"two clocks may differ by up to {1000 * sum(sorted(known)[-2:]):.1f} ms")
    rest = (
        "latencies cover only the other, slower deliveries, so short delays are missing"
        if withheld < delivered
        else "there are no latencies"
    )
    return (
        f"the one-way delays of {withheld:,} of {delivered:,} deliveries in time are withheld from latencies: the "
        f"clocks of publisher and subscriber may differ by more than the delay ({'; '.join(why)}); {rest}"
    )


def _contradictions(whole: Findings) -> list[str]:
    notes, odd = [], whole.odd
    lifeless = sorted(set(whole.ingest.nodes) - set(map(int, whole.lives["node"])))
    if lifeless:
        notes.append(
            f"{len(lifeless)} hosts left records but no start record ({some(lifeless)}): they count as down throughout"
        )
    if headless := sorted(set(whole.ingest.untold.get("node_started", ())) - set(lifeless)):
        notes.append(
            f"records of {len(headless)} hosts begin after the start of their life ({some(headless)}): their earlier "
            "activity is unknown, and counts as lost or as never sent"
        )
    notes += _apart(whole)
    if odd["twice"]:
        notes.append(remarks.published_twice(odd["twice"]))
    if odd["across_lives"]:
        notes.append(remarks.across_lives(odd["across_lives"]))
    if odd["foreign"]:
        notes.append(
            f"{odd['foreign']:,} events were published at a host other than the one in their id; the publishing "
            "host counts"
        )
    if odd["doubled"]:
        notes.append(f"{odd['doubled']:,} events have an attribute more than once: each of its values counts")
    if odd["links"]:
        notes.append(
            f"{odd['links']:,} tree link changes have a link id that does not match the two hosts involved: the link "
            "counts as between those two"
        )
    if odd["misfits"]:
        notes.append(
            f"{odd['misfits']:,} filter constraints have values of the wrong type for their operator, too few or too "
            "many: a value of the wrong type matches nothing, and if there are too many, the first is used"
        )
    if odd["operators"]:
        notes.append(f"filters have unknown operators ({some(odd['operators'])}): nothing satisfies these")
    if odd["filters"]:
        notes.append(f"{odd['filters']:,} filters were recorded in different ways under one hash; one of these counts")
    if len(odd["versions"]) > 1:
        notes.append(f"the nodes ran different versions: {some(odd['versions'])}")
    elif whole.run.world == "field" and (named := whole.run.manifest.get("roamcast")):
        notes += [
            f"the nodes ran version {theirs[:40]}; the run's version, {str(named)[:40]}, is only that of `collect`"
            for theirs in odd["versions"]
            if theirs != named
        ]
    return notes


def _apart(whole: Findings) -> list[str]:
    """Hosts of a field that their wall clocks alone put wholly beside the time of the others."""
    notes, lived = [], whole.lives
    for host in whole.run.unplaced:
        own, others = lived[lived["node"] == host], lived[~lived["node"].isin(whole.run.unplaced)]
        if (
            len(own)
            and len(others)
            and (own["down"].max() < others["up"].min() or own["up"].min() > others["down"].max())
        ):
            notes.append(
                f"host {host} heard no other host, and by its wall clock it ran "
                f"{'before' if own['down'].max() < others['up'].min() else 'after'} "
                "the others: if that clock was wrong, its share of events and deliveries is missing here. "
                "The duration spans its time and that of the others; collect the records again, which leaves "
                "out such a host"
            )
    return notes


def _movement(run: Run) -> mobility.Movement | None:
    try:
        return mobility.read(run.path / "trace.movements.gz", "bonnmotion")
    except (OSError, mobility.TraceError):
        return None


def _order_tables(folder: Path) -> dict[str, pa.Table]:
    return {kind: pq.read_table(path) for kind in order.KINDS if (path := folder / f"{kind}.parquet").is_dir()}
