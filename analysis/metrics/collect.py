"""Collects the facts of an analysed run, and computes all its metrics."""

from __future__ import annotations

import math
from collections.abc import Iterator
from typing import TYPE_CHECKING

from roamcast.analysis.metrics import aggregate, energy, facts, overhead, recovery, registry
from roamcast.analysis.network import modes, outages, roaming, tree, uptime

if TYPE_CHECKING:
    import pandas as pd

    from roamcast.analysis.result import RunResult


def run_metrics(result: RunResult) -> dict[str, float]:
    """Return every metric by key. It is NaN if it is undefined, or if the run has no data for it."""
    groups = (*_delivery(result), *_overhead(result), *_network(result), *_optional(result))
    unknown = ("hops_mean", "path_stretch", "recovered_in_time") if result.run.middleware else ()
    metrics = dict.fromkeys(registry.BY_KEY, math.nan) | registry.compute_metrics(*groups)
    return metrics | dict.fromkeys(unknown, math.nan)


def _delivery(result: RunResult) -> Iterator[object]:
    classes = result.breakdown.classes
    counted, local, down, local_down = (
        aggregate.class_totals(classes, name) for name in ("counted", "local", "node_down", "local_down")
    )
    yield aggregate.delivery_facts(counted, result.run.radio_known)
    yield aggregate.all_pairs(classes, result.run.radio_known)
    yield result.breakdown.flows
    yield facts.Excluded(
        local_expected=local["expected"],
        local_delivered=local["delivered"],
        node_down=down["expected"] + local_down["expected"],
        unrecorded=int(result.unrecorded["missing"].sum()),
    )
    yield facts.Lost(result.breakdown.reasons.groupby("reason")["expected"].sum().to_dict())
    yield facts.Safety(**{violation.name: violation.deliveries for violation in result.violations})


def _overhead(result: RunResult) -> Iterator[object]:
    run = result.run
    sent = result.sent
    host_seconds = _host_seconds(result)

    def total(rows: pd.DataFrame) -> facts.Sent:
        recorded = result.ingest.counts.get("traffic")
        messages, size = (int(rows[column].sum()) if recorded else math.nan for column in ("messages", "bytes"))
        control = overhead.control_messages(rows) if recorded else math.nan
        return facts.Sent(result.deliveries["remote"], messages, size, host_seconds, control)

    yield total(sent)
    yield energy.energy_facts(run.scenario.get("radio", {}), result.traffic, total(sent))
    yield facts.Families({family: total(sent[sent["family"] == family]) for family in registry.FAMILIES})
    yield facts.Cost(
        normalized=overhead.cost(sent, run.treeless),
        lost_links=result.links.broken,
        event_messages=result.misrouted["sent"],
        misrouted=result.misrouted["misrouted"],
        duplicates=math.nan if run.treeless else result.deliveries["duplicates"],
        airtime=result.traffic["airtime"],
        retry_airtime=result.traffic["retry_airtime"],
        seconds=run.ended,
    )
    yield overhead.protocol_facts(result.ingest.counts, sent)


def _host_seconds(result: RunResult) -> float:
    """Return the uptime of the hosts with records. A host without a start record counts for the whole run."""
    recorded = result.uptime[~result.uptime["node"].isin(result.run.missing_hosts)]
    never_started = set(result.ingest.nodes) - set(recorded["node"])
    return uptime.total_uptime(recorded, 0.0, result.run.ended) + len(never_started) * result.run.ended


def _network(result: RunResult) -> Iterator[object]:
    run = result.run
    hosts = len({*run.hosts, *result.uptime["node"]})
    contacts = result.contacts if run.radio_known else None
    yield uptime.measure_churn(result.uptime, contacts, result.ingest.tables["host_absent"], hosts, run.window)
    if run.treeless:
        return
    if run.scenario.get("node", {}).get("strategy") == "adaptive":
        yield modes.mode_facts(result.ingest.tables, result.uptime, run.window)
    if run.scenario.get("node", {}).get("tree") != "colored":  # which records no repairs
        yield facts.Repairs(tree.count_joins(result.repairs, "repair"))
        merges = tree.count_joins(result.repairs, "merge")
        yield facts.Tree(merges, result.links.elections, result.links.gained, result.seeking_times)
    if run.radio_known and not result.outsiders.brokers:
        yield outages.outage_facts(result.outages)
        yield facts.Shape(result.shape["radio_pairs"].to_numpy(), result.shape["tree_pairs"].to_numpy())


def _optional(result: RunResult) -> Iterator[object]:
    """Yield the facts of optional features, or None for those that the run does not use."""
    counts = result.ingest.counts
    yield result.order.facts if result.order else None
    yield result.healing
    yield overhead.counter_facts(result.ingest.sums["counted"])
    yield tree.exchange_facts(
        result.ingest.sums["exchange_ended"], counts.get("exchange_started", 0), result.run.exchanges
    )
    yield roaming.roaming_facts(result.moves, result.sent, counts)
    yield recovery.recovery_facts(result.recoveries, result.sent)
    yield from result.signals.facts()
