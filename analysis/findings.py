"""One run studied: from its log files to everything that the report and the summary show."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Collection, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd

from roamcast.analysis.captures import fades, signal
from roamcast.analysis.delivery import evidence, safety
from roamcast.analysis.delivery import ordering as order
from roamcast.analysis.delivery.constraints import OPERATORS, Filters, fits
from roamcast.analysis.delivery.expected import Wishes
from roamcast.analysis.delivery.loss_causes import WITHOUT_RADIO
from roamcast.analysis.delivery.outcomes import Known
from roamcast.analysis.delivery.safety import Ends
from roamcast.analysis.io import warehouse
from roamcast.analysis.io.ingest import Ingest
from roamcast.analysis.io.run import Run, some, with_end
from roamcast.analysis.metrics import overhead, recovery, registry
from roamcast.analysis.metrics.aggregate import Breakdown
from roamcast.analysis.metrics.facts import (
    AllPairs,
    Beside,
    Breaches,
    Cost,
    Delivered,
    Exchanges,
    Fades,
    Healing,
    Lost,
    Ordered,
    Recovery,
    Repairs,
    Roaming,
    Sent,
    Shape,
    Signals,
    Tree,
    Waits,
)
from roamcast.analysis.network import intervals, outages, roaming, tree
from roamcast.analysis.network import uptime as lives
from roamcast.analysis.network.attachments import Attached
from roamcast.analysis.network.churn import measure_churn
from roamcast.analysis.network.fragments import Forest, Standings
from roamcast.analysis.network.reachability import ContactGraph
from roamcast.analysis.quality import incidents, unrecorded
from roamcast.analysis.quality import messages as remarks
from roamcast.analysis.quality.outsiders import Outsiders, outsiders
from roamcast.analysis.spark import pipeline
from roamcast.analysis.spark.local import Context
from roamcast.analysis.stabilization import recovery_time
from roamcast.util.stages import stage

# kinds of facts that a run may lack; their metrics are nan then
MAY_LACK = (Exchanges, Ordered, Signals, Fades, Roaming, Recovery, Healing, Repairs, Tree, Waits, Shape)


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
        return registry.numbers(*_facts(self), unknown=MAY_LACK)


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
        known = _known(run, found, spans, cut, hosts, attached, end, outside)._replace(gaps=audit.gaps)
        judging = pool.submit(pipeline.judge, context, known, found.counts, folder)
        shape = tree.over_time(living, contacts, spans.tree_links, run.ended, hosts)
        waits = outages.outages(spans.tree_links, contacts, living, end)
        ordered = None if run.order is None else order.check(run.order, order.steps(folder))
        judged, counted = judging.result()
    sums, named, came = pipeline.added(judged)
    sent = overhead.by_type(found.sums)
    sent["cost"] = overhead.normalized(sent, sums["misrouted"])
    moves = None if attached is None else roaming.moves(run, tables, attached, _came(came))
    heard, unread = _signals(context, run, folder)
    episodes = recovery_time.episodes(run, tables["corrupted"], audit, [at for one in judged for at in one.spoiled])
    whole = Findings(
        run=run,
        ingest=found,
        parts=counted,
        violations=safety.violations(one.breaches for one in judged),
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


def _came(came: Mapping[int, tuple[float, int]]) -> pd.DataFrame:
    """What came to clients that roam, a row an attachment: events.added."""
    firsts = [first if first < math.inf else math.nan for first, _ in came.values()]  # only duplicates came
    return pd.DataFrame(
        {"first": firsts, "duplicates": [again for _, again in came.values()]},
        index=list(came),
    )


def _known(
    run: Run,
    found: Ingest,
    spans: intervals.Intervals,
    cut: pd.DataFrame,
    hosts: int,
    attached: pd.DataFrame | None,
    end: float,
    outside: Outsiders,
) -> Known:
    """What every task that judges events has a copy of."""
    tables, links = found.tables, spans.tree_links
    sessions = None if attached is None else roaming.sessions(tables, spans.lives, end)
    if attached is not None:  # an event's way begins or ends with one
        links = pd.concat([links, roaming.as_links(attached)], ignore_index=True)
    filters = tables["subscribed"].drop_duplicates("hash")
    stopped = tables["node_stopped"]
    numbers = found.sums["numbers"]
    ends = Ends(
        _lossy(run),
        {f"{node}.{epoch}" for node, epoch in zip(stopped["node"], stopped["epoch"], strict=True)},
        {} if numbers.empty else numbers.groupby("life")["number"].max().to_dict(),
        {} if numbers.empty else numbers.groupby("life")["first"].min().to_dict(),
    )
    return Known(
        run.rules,
        Wishes(spans.wants, spans.held, spans.lives),
        Filters(dict(zip(filters["hash"], filters["constraints"], strict=True))),
        ContactGraph.of(outside.without_bystanders(spans.radio_links), spans.lives, hosts),
        Forest(links, spans.tree_ends),
        Standings(_standings(tables)),
        evidence.evidence(run, found, spans, cut),
        ends,
        None if attached is None else Attached(attached, run.roaming),
        None if sessions is None else Attached(sessions),
        unseen=outside.brokers | outside.devices,
    )


def _keep(frame: pd.DataFrame, folder: Path, name: str) -> None:
    """Write a table. Handed over as a file, since no letter of a path means anything then."""
    with (folder / f"{name}.parquet").open("wb") as file:
        frame.to_parquet(file, index=False)


def _lossy(run: Run) -> Collection[int] | None:
    """Hosts of whose records the last may be lost; None for all."""
    return run.silent if run.in_order and run.world != "field" else None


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
    counted = _class(whole.parts, "counted")
    if not counted["expected"]:
        notes.append(remarks.NOTHING_EXPECTED)
    notes += remarks.left_early(whole.odd["left"], whole.odd["left_served"], counted["expected"], counted["delivered"])
    if whole.run.world == "field":
        notes += tree.switched_off(found.tables["link_lost"], whole.lives)
    early = int(counted["early"] + _class(whole.parts, "local")["early"])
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


def _class(parts: Breakdown, name: str) -> dict[str, Any]:
    rows = parts.classes[parts.classes["class"] == name]
    empty: dict[str, Any] = {
        "expected": 0,
        "delivered": 0,
        "reachable": 0,
        "repeats": 0,
        "impossible": 0,
        "recovered": 0,
        "early": 0,
        "withheld": 0,
        "hops_sum": math.nan,
        "percentiles": None,
    }
    return rows.iloc[0].to_dict() if len(rows) else empty


def _host_seconds(whole: Findings) -> float:
    """The uptime of the hosts that left records. Without a start record, a host's traffic is spread over the run."""
    recorded = whole.lives[~whole.lives["node"].isin(whole.run.silent)]
    unknown = set(whole.ingest.nodes) - set(recorded["node"])
    return overhead.uptime(recorded, 0.0, whole.run.ended) + len(unknown) * whole.run.ended


def _facts(whole: Findings) -> list[object]:
    """The groups that metrics are computed from; what this run cannot give is left out."""
    run, known, counted = whole.run, whole.run.radio_known, _class(whole.parts, "counted")
    local, reasons = _class(whole.parts, "local"), whole.parts.reasons.groupby("reason")["expected"].sum()
    told = whole.ingest.counts.get("traffic", 0) > 0
    messages, octets = (int(whole.sent[column].sum()) if told else math.nan for column in ("messages", "bytes"))
    down, hosts = _class(whole.parts, "node_down"), len({*run.hosts, *whole.lives["node"]})
    groups: list[object] = [
        delivered(counted, known),
        AllPairs(int(counted["expected"] + down["expected"]), int(counted["delivered"] + down["delivered"])),
        measure_churn(whole.lives, whole.contacts if known else None, hosts, run.rules.window),
        Beside(
            int(local["expected"]),
            int(local["delivered"]),
            int(down["expected"] + _class(whole.parts, "local_down")["expected"]),
            int(whole.unrecorded["missing"].sum()),
        ),
        Lost({str(reason): int(pairs) for reason, pairs in reasons.items()}),
        Breaches(**{violation.name: violation.deliveries for violation in whole.violations}),
        Sent(whole.deliveries["remote"], messages, octets, _host_seconds(whole)),
        Cost(
            overhead.cost(whole.sent, run.treeless),
            whole.links.broken,
            whole.misrouted["sent"],
            whole.misrouted["misrouted"],
            math.nan if run.treeless else whole.deliveries["duplicates"],
            whole.traffic["airtime"],
            run.ended,
        ),
        whole.order.facts if whole.order else None,
        tree.exchanges(
            whole.ingest.sums["exchange_ended"], whole.ingest.counts.get("exchange_started", 0), run.exchanges
        ),
        whole.healed,
        incidents.protocol_facts(whole.ingest.counts, whole.sent),
        signal.facts(whole.heard),
        signal.fade_facts(whole.heard),
        roaming.facts(whole.moves, whole.sent, whole.ingest.counts),
        recovery.facts(whole.recoveries, whole.sent),
    ]
    if not run.treeless and run.scenario.get("node", {}).get("tree") != "colored":  # which records no repairs
        groups += [
            Repairs(_ended(whole.repairs, "repair")),
            Tree(_ended(whole.repairs, "merge"), whole.links.elections, whole.links.gained, whole.seeking_times),
        ]
    if not run.treeless and known and not whole.outsiders.brokers:
        groups += [
            outages.waits(whole.outages),
            Shape(whole.shape["radio_pairs"].to_numpy(), whole.shape["tree_pairs"].to_numpy()),
        ]
    return [group for group in groups if group is not None]


def delivered(counts: Mapping[str, Any], radio_known: bool) -> Delivered:
    """From a row of one of the frames of Breakdown."""
    return Delivered(
        int(counts["expected"]),
        int(counts["delivered"]),
        counts["reachable"] if radio_known else math.nan,
        int(counts["impossible"]) if radio_known else 0,
        counts["percentiles"],
        counts.get("hops_sum", math.nan),
        int(counts.get("recovered", 0)),
        int(counts.get("withheld", 0)),
    )


def _ended(repairs: pd.DataFrame, cause: str) -> int:
    """How many by joining."""
    return int(repairs[(repairs["cause"] == cause) & (repairs["outcome"] == "joined")]["count"].sum())
