"""Collects the facts of an analysed run."""

from __future__ import annotations

import math
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

import pandas as pd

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
from roamcast.analysis.network import outages, roaming, tree
from roamcast.analysis.network.churn import measure_churn

if TYPE_CHECKING:
    from roamcast.analysis.result import RunResult
# kinds of facts that a run may lack; their metrics are nan then
MAY_LACK = (Exchanges, Ordered, Signals, Fades, Roaming, Recovery, Healing, Repairs, Tree, Waits, Shape)


def run_metrics(result: RunResult) -> dict[str, float]:
    return registry.numbers(*_facts(result), unknown=MAY_LACK)


def class_totals(parts: Breakdown, name: str) -> dict[str, Any]:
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


def _host_seconds(whole: RunResult) -> float:
    """The uptime of the hosts that left records. Without a start record, a host's traffic is spread over the run."""
    recorded = whole.lives[~whole.lives["node"].isin(whole.run.silent)]
    unknown = set(whole.ingest.nodes) - set(recorded["node"])
    return overhead.uptime(recorded, 0.0, whole.run.ended) + len(unknown) * whole.run.ended


def _facts(whole: RunResult) -> list[object]:
    """The groups that metrics are computed from; what this run cannot give is left out."""
    run, known, counted = whole.run, whole.run.radio_known, class_totals(whole.parts, "counted")
    local, reasons = class_totals(whole.parts, "local"), whole.parts.reasons.groupby("reason")["expected"].sum()
    told = whole.ingest.counts.get("traffic", 0) > 0
    messages, octets = (int(whole.sent[column].sum()) if told else math.nan for column in ("messages", "bytes"))
    down, hosts = class_totals(whole.parts, "node_down"), len({*run.hosts, *whole.lives["node"]})
    groups: list[object] = [
        delivered(counted, known),
        AllPairs(int(counted["expected"] + down["expected"]), int(counted["delivered"] + down["delivered"])),
        measure_churn(whole.lives, whole.contacts if known else None, hosts, run.rules.window),
        Beside(
            int(local["expected"]),
            int(local["delivered"]),
            int(down["expected"] + class_totals(whole.parts, "local_down")["expected"]),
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
        overhead.protocol_facts(whole.ingest.counts, whole.sent),
        *whole.signals.facts(),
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
