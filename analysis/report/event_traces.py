"""A sample of a run's losses, slowest deliveries and traces, for the report's timeline and map (templates/trace.js).

The page's size is bounded: the events of losses and slow deliveries have priority, and the sample is spread evenly
over the run. Only some traces are complete.
"""

from collections import Counter
from collections.abc import Iterable, Sequence
from itertools import accumulate, chain, zip_longest
from typing import TYPE_CHECKING, Any

import pandas as pd

from roamcast.analysis.definitions.reasons import REASONS, SUBSCRIBER_DOWN, WITHOUT_RADIO, reason_name
from roamcast.analysis.delivery.areas import destination
from roamcast.analysis.network import roaming
from roamcast.analysis.network.forest import Forest
from roamcast.analysis.network.transmission import FAILURES, RECEPTIONS, Transmission
from roamcast.analysis.report.trace_text import Names, with_names
from roamcast.analysis.tracing.sample import even_order, lost_pairs, sample_losses, slowest_deliveries
from roamcast.analysis.tracing.trace import Trace, read_records, read_traces
from roamcast.util.garbage_collection import paused_gc

if TYPE_CHECKING:
    from roamcast.analysis.io.warehouse import RunTables
    from roamcast.analysis.metrics.result import RunResult

MAX_LOSSES = 3_000
MAX_SLOW = 30
MAX_EVENTS = 3_000
MAX_HOPS = 60_000  # hops and deliveries of all events together
MAX_COMPLETE_BYTES = 40_000  # The complete traces take about this much of the page at most.
TRANSMISSION_BYTES, RECEPTION_BYTES = 20, 4  # Each takes about this much of the page.
TICK = 1e-4  # s
# The delivery ratio leaves out the pairs of hosts that were down. The report shows their losses too.
_DOWN_MEANING = "the subscriber's host was down; only the ratio over all subscribers counts it"
_CODES = {outcome: code for code, outcome in enumerate(RECEPTIONS)}


@paused_gc()
def trace_events(result: RunResult) -> tuple[dict[str, Any], list[str]]:
    """Return the data for the page's scripts, and notes on the size of the sample. Times are in TICK.

    The data has these keys:
        reasons: `name`, `meaning` and `count` of each loss cause, the most frequent first.
        receptions: The outcomes at a receiver, by their code.
        events: By id, `t`, `source`, and lists with times since `t`. `deliveries` is a flat list of time and host.
            Each item of `sent` has the start, the duration, the sender, the attempt of a unicast or 0, and then a list
            for each outcome: its code and the hosts, each followed by the interferer if it collided. An event for an
            area has `area` (m). An event in `losses` or `slow` has `actions` (time, host, outcome, detail), the hosts
            that have `not_forwarded` it, and whether `sent` is `complete`.
        losses, slow: `t`, `event`, `node`, `client`, `reason`, `detail`, the failed hop `near` and `far`, the `path`
            through the tree at time `t`, the `latency` of a delivery, the `disruption`, and the `part` of the budget.
            Unknown values are None.
        lost: The number of lost pairs in the whole run.
    """
    tables = result.tables
    lost, lost_count = sample_losses(tables, MAX_LOSSES)
    slow = slowest_deliveries(tables, MAX_SLOW)
    selectable = _by_priority(lost, slow)
    event_ids, event_count = _sample_events(tables, selectable)
    names = result.run.hosts
    events = _encode_traces(read_traces(tables, event_ids), set(selectable), names)
    for event, (attributes,) in read_records(tables, "published", ["attributes"], event_ids):
        if (area := destination(attributes)) is not None:
            events[event]["area"] = area
    forest = None if result.run.mesh_routing else Forest(_links(result), result.tree_ends)
    losses = [_describe_pair(pair, forest, names) for pair in lost if pair["event"] in events]
    meanings = REASONS | ({} if result.run.radio_known else WITHOUT_RADIO) | {SUBSCRIBER_DOWN: _DOWN_MEANING}
    counts = loss_reasons(result).groupby("reason")["expected"].sum().sort_values(ascending=False, kind="stable")
    notes = []
    if len(losses) < lost_count:
        notes.append(f"the timeline marks {len(losses):,} of {lost_count:,} losses; the table `outcomes` has them all")
    if len(events) < event_count:
        notes.append(f"the map plays {len(events):,} of {event_count:,} events, preferring those with losses")
    data = {
        "reasons": [
            {"name": name, "label": reason_name(name), "meaning": meanings[name], "count": int(count)}
            for name, count in counts.items()
        ],
        "receptions": list(RECEPTIONS),
        "events": events,
        "losses": losses,
        "slow": [_describe_pair(pair, None, names) for pair in slow if pair["event"] in events],
        "lost": lost_count,
    }
    return data, notes


def loss_reasons(result: RunResult) -> pd.DataFrame:
    """Return the lost pairs (`expected`) by `reason` and `detail`, over all subscribers. Raises OSError."""
    counts: Counter[tuple[str, str]] = Counter()
    for batch in lost_pairs(result.tables, ["reason", "detail"]):
        for row in batch.group_by(["reason", "detail"]).aggregate([([], "count_all")]).to_pylist():
            counts[row["reason"], row["detail"]] += row["count_all"]
    return pd.DataFrame([(*key, counts[key]) for key in sorted(counts)], columns=["reason", "detail", "expected"])


def _by_priority(lost: list[dict[str, Any]], slow: list[dict[str, Any]]) -> list[str]:
    """Return the ids of the pairs' events. Slow and lost ones take turns."""
    lost_ids = list(dict.fromkeys(pair["event"] for pair in lost))
    slow_ids = dict.fromkeys(pair["event"] for pair in slow)
    turns = zip_longest((lost_ids[index] for index in even_order(len(lost_ids))), slow_ids)
    return list(dict.fromkeys(filter(None, chain.from_iterable(turns))))


def _sample_events(tables: RunTables, preferred: list[str]) -> tuple[list[str], int]:
    """Return the ids of the events that fit within MAX_EVENTS and MAX_HOPS, and the number of all events."""
    published = tables.read("published", ["event", "t"]).sort_by([("t", "ascending"), ("event", "ascending")])
    all_ids = published["event"].unique()
    others = all_ids.take(even_order(len(all_ids))[:MAX_EVENTS]).to_pylist()
    candidates = list(dict.fromkeys(preferred + others))[:MAX_EVENTS]
    sizes: Counter[str] = Counter()
    for kind in ("delivered", "event_received"):
        for batch in tables.batches(kind, ["event"]):
            sizes.update({row["values"]: row["counts"] for row in batch["event"].value_counts().to_pylist()})
    for event, (links,) in read_records(tables, "forwarded", ["to"], candidates):
        sizes[event] += len(links)
    totals = accumulate(sizes[event] for event in candidates)
    return [event for event, total in zip(candidates, totals, strict=True) if total <= MAX_HOPS], len(all_ids)


def _encode_traces(traces: dict[str, Trace], selectable: set[str], names: Names) -> dict[str, dict[str, Any]]:
    """The first selectable traces stay complete. Other events are only played, so their first copies suffice."""
    events = {}
    remaining = MAX_COMPLETE_BYTES
    for event, trace in traces.items():
        start = trace.published
        deliveries = [(ticks(t - start), host) for t, host, outcome, _ in trace.actions if outcome == "delivered"]
        entry: dict[str, Any] = {"t": ticks(start), "source": trace.source, "deliveries": list(chain(*deliveries))}
        if event in selectable:
            size = _estimate_bytes(trace.transmissions)
            entry["complete"] = size <= remaining
            remaining -= size if entry["complete"] else 0
            sent = trace.transmissions if entry["complete"] else _abridge(trace.transmissions, trace.source)
            entry["not_forwarded"] = sorted(host for _, host, outcome, _ in trace.actions if outcome == "not_forwarded")
            entry["actions"] = []
            for t, host, outcome, detail in trace.actions:
                if outcome in ("dropped", "not_sent"):
                    entry["actions"].append((ticks(t - start), host, outcome, detail and with_names(detail, names)))
            entry["sent"] = [_encode(one, one.receivers.items(), start) for one in sent]
        else:
            firsts = (one for one in trace.transmissions if "received" in one.receivers)
            entry["sent"] = [_encode(one, [("received", one.receivers["received"])], start) for one in firsts]
        events[event] = entry
    return events


def _estimate_bytes(transmissions: Sequence[Transmission]) -> int:
    receptions = sum(len(hosts) for sent in transmissions for hosts in sent.receivers.values())
    return TRANSMISSION_BYTES * len(transmissions) + RECEPTION_BYTES * receptions


def _abridge(transmissions: Sequence[Transmission], source: int) -> list[Transmission]:
    """Keep the first copies, and each sender's last failure at each host that never got one."""
    reached = {source}.union(*(sent.receivers.get("received", ()) for sent in transmissions))
    failed: set[tuple[int, int]] = set()
    kept = []
    for sent in reversed(transmissions):
        receivers = {}
        for outcome, hosts in sent.receivers.items():
            if outcome == "received":
                receivers[outcome] = hosts
            elif outcome in FAILURES and not reached.issuperset(hosts):
                if last := [host for host in hosts if host not in reached and (sent.sender, host) not in failed]:
                    receivers[outcome] = last
                    failed.update((sent.sender, host) for host in last)
        if receivers:
            kept.append(sent._replace(receivers=receivers))
    return kept[::-1]


def _encode(sent: Transmission, receivers: Iterable[tuple[str, list[int]]], published: float) -> list[Any]:
    start = ticks(sent.start - published)
    row: list[Any] = [start, ticks(sent.end - published) - start, sent.sender, sent.attempt or 0]
    for outcome, hosts in receivers:
        numbers = chain(*((host, sent.interferers[host]) for host in hosts)) if outcome == "collided" else hosts
        row.append([_CODES[outcome], *numbers])
    return row


def _describe_pair(pair: dict[str, Any], forest: Forest | None, names: Names) -> dict[str, Any]:
    path = None if forest is None else forest.path(pair["source"], pair["node"], pair["published"])
    return {key: pair[key] for key in ("event", "node", "client", "reason", "near", "far", "disruption", "part")} | {
        "detail": pair["detail"] and with_names(pair["detail"], names),
        "t": ticks(pair["published"]),
        "path": None if path is None else [pair["source"], *(int(hop.far) for hop in path)],
        "latency": None if pd.isna(pair["delivered"]) else ticks(max(pair["delivered"] - pair["published"], 0)),
    }


def _links(result: RunResult) -> pd.DataFrame:
    """Return the tree links and the attachments of roaming clients."""
    if result.moves is None:
        return result.tree_links
    attached = roaming.attachments(result.ingest.tables, result.uptime, max(result.run.ended, result.ingest.last))
    return pd.concat([result.tree_links, roaming.as_links(attached)], ignore_index=True)


def ticks(seconds: float) -> int:
    return round(seconds / TICK)
