"""The HTML report of one run."""

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

import numpy as np
import pandas as pd

from roamcast.analysis.definitions.facts import Sent, share
from roamcast.analysis.definitions.reasons import CAUSES, SUBSCRIBER_DOWN, reason_name
from roamcast.analysis.definitions.registry import METRICS, bounds, compute_metrics
from roamcast.analysis.metrics import flows, overhead, recovery
from roamcast.analysis.metrics.aggregate import delivery_facts
from roamcast.analysis.metrics.survival import survival
from roamcast.analysis.network import access_points, roaming
from roamcast.analysis.network.timeline import within
from roamcast.analysis.report import charts, flow_table, run_details
from roamcast.analysis.report.channel import channel_series
from roamcast.analysis.report.churn import Churn, find_churn
from roamcast.analysis.report.disruption_tables import disruption_tables
from roamcast.analysis.report.event_traces import loss_reasons
from roamcast.analysis.report.link_loss import link_loss
from roamcast.analysis.report.map import playback_data
from roamcast.analysis.report.page import format_cell, render_page
from roamcast.analysis.report.sequence_diagrams import message_meaning
from roamcast.analysis.report.text import OBSERVED_BOUND, Summary, format_bounds, format_duration
from roamcast.analysis.tracing.sample import costliest_disruptions
from roamcast.node.schema import record_values

if TYPE_CHECKING:
    from roamcast.analysis.io.run import Run
    from roamcast.analysis.metrics.result import RunResult

MAX_ROWS = 200  # The report lists this many gap notices, links, changes of access point, and hosts by energy.
MAX_DETAILS = 10  # The report lists this many details of each loss cause.
MAX_CHART_HOSTS = 40  # The chart of churn has a row for this many hosts.
_OUTCOMES = {
    "complete": "The run completed.",
    "interrupted": "The run was interrupted; the analysis covers what it had recorded by then.",
    "disk_full": "The disk filled up and the run stopped; records of the last seconds may be missing.",
    "failed": "The run failed; the analysis covers what it had recorded by then.",
    "killed": "The run was killed; records of the last seconds may be missing.",
    "running": "The run did not record its end: it was killed, or it is still running.",
}


def render(result: RunResult) -> str:
    """Return the content of report.html. The run's outcomes and record tables must have been written."""
    run = result.run
    breakdown = result.breakdown
    summary = Summary.of_run(result)
    [metrics] = summary.numbers
    sections, omitted_keys = run_details.scenario_sections(run)
    sent = result.sent
    if run.mesh_routing:  # The routing messages of a strategy, such as OLSR's HELLO and TC, are in this family too.
        sent = sent.replace({"family": {"subscriptions": "routing and subscriptions"}})
    families = sent.groupby("family", as_index=False)[["messages", "bytes", "cost"]].sum(min_count=1)
    channel, channel_width = channel_series(result.tables, run.ended)
    churn = None if "subscribers" in run.unmeasured else find_churn(result)
    reasons = loss_reasons(result)
    drawn = _draw_charts(result, churn, channel, channel_width)
    if len(reasons):
        drawn["losses"] = charts.losses(reasons)
    if (links := link_loss(run, result.uptime)) is not None and len(links.by_distance):
        drawn["distance"] = charts.loss_by_distance(links.by_distance)
    return render_page(
        "report.html",
        run=run,
        summary=summary,
        metrics=metrics,
        text={
            metric.key: format_bounds(*bounds(metrics, metric.key), format_cell(metrics.get(metric.key), metric.form))
            for metric in METRICS
        },
        duration=format_duration,
        name={metric.key: metric.name.capitalize() for metric in METRICS},
        outcome=_outcome(run),
        violations=result.violations,
        order=result.order,
        charts=drawn,
        link_losses=[] if links is None else links.by_link.to_dict("records"),
        channel=channel,
        channel_width=channel_width,
        bin_width=breakdown.bin_width,
        losses=_loss_rows(reasons),
        lost_all=reasons["expected"].sum(),
        lost_while_down=result.budget.set_index("part")["lost_pairs"][SUBSCRIBER_DOWN],
        lost_while_up=result.budget["lost_expected_pairs"].sum(),
        churn=churn,
        gaps=_gap_rows(result.ingest.tables["gap"]),
        gap_counts=result.ingest.tables["gap"].groupby("reason").size().to_dict(),
        event_kinds=_delivery_rows(result, churn, "kinds", "kind", {}),
        subscribers=_delivery_rows(result, churn, "nodes", "node", run.hosts),
        publishers=_delivery_rows(result, churn, "sources", "source", run.hosts),
        flows=_flow_cells(result),
        playback=playback_data(result),
        moves=[] if result.moves is None else roaming.by_speed(result.moves),
        reassociations=access_points.changes(result.ingest.tables["host_association"], result.moves, result.tables),
        max_rows=MAX_ROWS,
        episodes=result.episodes,
        suppliers=recovery.by_supplier(result.recoveries),
        samples=len(within(result.shape, run.window)),
        searches=result.repairs.to_dict("records"),
        interruptions=result.tables.read("interruptions").sort_by([("seconds", "descending")]).to_pylist(),
        budget=result.budget.to_dict("records"),
        causes=CAUSES,
        reason_name=reason_name,
        disruptions=disruption_tables(costliest_disruptions(result.tables), run.hosts),
        reconciler=run.scenario.get("node", {}).get("reconcile") if "SUB" in set(result.sent["type"]) else None,
        lost_links=result.links.lost,
        links_gained=result.links.gained,
        traffic=overhead.totals(result.sums),
        message_types=_overhead_rows(result, sent),
        families=_overhead_rows(result, families.sort_values("bytes", ascending=False)),
        drops=overhead.drops(result.sums).to_dict("records"),
        energy=result.energy.nlargest(MAX_ROWS, "energy").to_dict("records") if len(result.energy) else [],
        codes=record_values,
        message_meaning=message_meaning,
        headline=run_details.headline(run),
        provenance=run_details.provenance(run),
        sections=sections,
        omitted_keys=omitted_keys,
        fidelity=list(run_details.fidelity_rows(run.manifest.get("fidelity") or {})),
    )


def _draw_charts(
    result: RunResult, churn: Churn | None, channel: pd.DataFrame, width: float
) -> dict[str, charts.Drawing]:
    """Return the charts for which the run has data, by their name in the template."""
    run = result.run
    breakdown = result.breakdown
    drawn = {}
    everyone = churn.counts("bin") if churn else None
    if len(churn.pairs if churn else breakdown.bins) and "subscribers" not in run.unmeasured:
        bins = breakdown.bins
        drawn["delivery"] = charts.delivery_over_time(bins, breakdown.bin_width, run.window, _bound_name(run), everyone)
    if churn and (hosts := sorted(row["node"] for row in churn.by_host()[:MAX_CHART_HOSTS])):
        names = {host: run.hosts.get(host, str(host)) for host in hosts}
        drawn["churn"] = charts.churn(churn.down, churn.losses(breakdown.bin_width), names, run.ended)
    latencies = breakdown.classes.loc[breakdown.classes["class"] == "counted", "percentiles"].dropna()
    if len(latencies):
        drawn["latency"] = charts.latency(np.asarray(latencies.iloc[0], dtype=float))
    if len(breakdown.hops) and not run.middleware:
        drawn["hops"] = charts.hops(breakdown.hops)
    if result.sent["bytes"].sum() > 0:
        drawn["overhead"] = charts.overhead(result.sent)
    if "load_mean" in channel:
        drawn["load"] = charts.channel_load(channel, width)
    if "radio_wait_s" in channel or "node_wait_s" in channel:
        drawn["queueing"] = charts.queueing(channel, width)
    if len(bounded := result.interruptions.dropna(subset="seconds")):
        drawn["interruptions"] = charts.interruptions(bounded)
    if run.mesh_routing:
        return drawn
    if len(result.shape) and result.shape["hosts"].max() > 0:
        drawn["shape"] = charts.fragments(result.shape, run.radio_known)
    if len(result.seeking_times):
        drawn["seeking"] = charts.durations(result.seeking_times, "time since the break was noticed")
    outages = result.disruptions.query("in_window").dropna(subset="outage_seconds").sort_values("outage_seconds")
    if len(outages):
        durations = outages["outage_seconds"].to_numpy(float)
        drawn["outages"] = charts.outages(durations, survival(durations, outages["reunited"].to_numpy()))
    return drawn


def _bound_name(run: Run) -> str:
    if run.links_observed:
        return OBSERVED_BOUND
    return "physical bound" if run.radio_known else ""


def _outcome(run: Run) -> dict[str, str]:
    """Return the CSS class and the text of the banner that says how the run ended."""
    outcome = run.manifest.get("outcome", "running")
    text = _OUTCOMES.get(outcome, f"The run ended as {outcome!r}.")
    if run.invalid_because and outcome != "failed":
        text = f"This run is not valid, its numbers reflect the machine: {'; '.join(run.invalid_because)}. {text}"
    if reason := run.manifest.get("reason"):
        text += f" ({reason})"
    return {"style": "good" if outcome == "complete" and not run.invalid_because else "bad", "text": text}


def _flow_cells(result: RunResult) -> list[list[str]]:
    run = result.run
    if not run.scenario.get("workload", {}).get("flows"):
        return []
    outcomes = result.tables.read("outcomes", flows.OUTCOME_COLUMNS)
    return flow_table.cells(flows.by_flow(outcomes, run.window, run.grace).to_dict("records"), run.hosts)


def _loss_rows(reasons: pd.DataFrame) -> list[dict[str, Any]]:
    """Return the most frequent details of each reason, and a row for its others. Details may name hosts."""
    reasons = reasons.sort_values("expected", ascending=False, kind="stable")
    is_listed = reasons.groupby("reason").cumcount() < MAX_DETAILS
    rows = reasons[is_listed].to_dict("records")
    for reason, rest in reasons[~is_listed].groupby("reason"):
        detail = f"{len(rest):,} others, in the table `outcomes`"
        rows.append({"reason": reason, "detail": detail, "expected": rest["expected"].sum()})
    return [row | {"share": row["expected"] / reasons["expected"].sum()} for row in rows]


def _gap_rows(gaps: pd.DataFrame) -> list[dict[str, Any]]:
    earliest = gaps.sort_values(["t", "node", "line"]).head(MAX_ROWS)
    return list(earliest.fillna({"after": ""}).to_dict("records"))


def _overhead_rows(result: RunResult, sent: pd.DataFrame) -> list[dict[str, Any]]:
    start, end = result.run.window
    rows: list[dict[str, Any]] = sent.to_dict("records")
    for row in rows:
        row |= compute_metrics(Sent(result.totals["remote"], int(row["messages"]), int(row["bytes"])))
        row["bytes_per_second"] = share(row["bytes"], end - start)
    return rows


def _delivery_rows(
    result: RunResult, churn: Churn | None, group: str, key: str, names: Mapping[int, str]
) -> list[dict[str, Any]]:
    """Return the metrics for each `key` of the Breakdown frame `group`, and with churn its `Churn.counts`."""
    if "subscribers" in result.run.unmeasured:
        return []
    own = {}
    for row in getattr(result.breakdown, group).dropna(subset=key).to_dict("records"):
        own[row[key]] = compute_metrics(delivery_facts(row, result.run.radio_known))
    everyone = churn.counts(key).to_dict("index") if churn else {}
    never_up = {"expected": 0, "delivered": 0, "ratio": None, "bound": None, "latency_median": None}
    rows = []
    for value in everyone or own:
        rows.append(own.get(value, never_up) | everyone.get(value, {}) | {"name": names.get(value, value)})
    return rows
