"""A sample of a run's losses and of its events' hops, for the report's timeline and map.

A hop departs when a host records `forwarded`, and arrives with the first record of the event at the link's other end.
The page's size is bounded: events with losses have priority, and the sample is spread evenly over the run.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from itertools import accumulate, chain
from typing import TYPE_CHECKING, Any

import numpy as np
import pandas as pd
import pyarrow as pa
import pyarrow.compute as pc

from roamcast.analysis.delivery.areas import destination
from roamcast.analysis.delivery.reasons import REASONS, WITHOUT_RADIO
from roamcast.analysis.network import roaming
from roamcast.analysis.network.forest import Forest

if TYPE_CHECKING:
    from roamcast.analysis.io.warehouse import RunTables
    from roamcast.analysis.result import RunResult

MAX_LOSSES = 3_000
MAX_EVENTS = 3_000
MAX_HOPS = 60_000  # hops and deliveries of all events together
TICK = 1e-4  # s
_GOLDEN_RATIO = (1 + 5**0.5) / 2
_LOSS_COLUMNS = ["event", "node", "client", "source", "published", "delivered", "reason", "detail", "near", "far"]
_RECORD_COLUMNS = {
    "published": ["t", "node"],
    "forwarded": ["t", "node", "from", "to"],
    "event_sent": ["t", "node", "recipient"],
    "event_received": ["t", "node", "sender"],
    "delivered": ["t", "node"],
    "undelivered": ["t", "node"],
    "duplicate": ["t", "node", "link"],
    "event_recovered": ["t", "node"],
    "event_carried": ["t", "node"],
}
_Records = dict[str, list[tuple[Any, ...]]]  # one event's rows of _RECORD_COLUMNS, by kind


def trace_events(result: RunResult) -> tuple[dict[str, Any], list[str]]:
    """Return the data for the page's scripts, and notes on the size of the sample. Times are in TICK.

    The data has these keys:
        reasons: `name`, `meaning` and `count` of each loss cause, the most frequent first.
        events: By id, `t`, `source`, and two flat lists with times since `t`: `hops` (departure, sender, receiver,
            arrival or -1) and `deliveries` (time, host). An event for an area also has `area` (m).
        losses: `t`, `event`, `node`, `client`, `reason`, `detail`, the failed hop `near` and `far`, the `path` through
            the tree at time `t`, and the `latency` of a late delivery. Unknown values are None.
        lost: The number of lost pairs in the whole run.
    """
    lost, lost_count = _sample_losses(result.tables)
    event_ids, event_count = _sample_events(result.tables, lost)
    links = _links(result)
    events = _trace(result.tables, event_ids, links)
    forest = None if result.run.treeless else Forest(links, result.tree_ends)
    losses = list(_describe_losses([loss for loss in lost if loss["event"] in events], forest))
    meanings = REASONS if result.run.radio_known else REASONS | WITHOUT_RADIO
    counts = result.breakdown.reasons.groupby("reason")["expected"].sum().sort_values(ascending=False, kind="stable")
    reasons = [{"name": name, "meaning": meanings[name], "count": int(count)} for name, count in counts.items()]
    notes = []
    if len(losses) < lost_count:
        notes.append(f"the timeline marks {len(losses):,} of {lost_count:,} losses; the table `outcomes` has them all")
    if len(events) < event_count:
        notes.append(f"the map plays {len(events):,} of {event_count:,} events, preferring those with losses")
    return {"reasons": reasons, "events": events, "losses": losses, "lost": lost_count}, notes


def _sample_losses(tables: RunTables) -> tuple[list[dict[str, Any]], int]:
    """Return up to MAX_LOSSES lost pairs in order of publication, and their total. Two passes bound the memory."""

    def lost(columns: list[str]) -> Iterator[pa.Table]:
        for batch in tables.batches("outcomes", [*columns, "local", "node_down"]):
            yield batch.filter(pc.and_not(pc.is_valid(batch["reason"]), pc.or_(batch["local"], batch["node_down"])))

    times = np.concatenate([[], *(batch["published"].to_numpy() for batch in lost(["published", "reason"]))])
    selected = np.zeros(len(times), dtype=bool)
    selected[np.argsort(times, kind="stable")[_even_order(len(times))[:MAX_LOSSES]]] = True
    rows = []
    offset = 0
    for batch in lost(_LOSS_COLUMNS):
        rows += batch.filter(selected[offset : offset + len(batch)]).to_pylist()
        offset += len(batch)
    return sorted(rows, key=lambda row: (row["published"], row["event"], row["node"], row["client"])), len(times)


def _sample_events(tables: RunTables, lost: list[dict[str, Any]]) -> tuple[list[str], int]:
    """Return the ids of the events that fit within MAX_EVENTS and MAX_HOPS, and the number of all events."""
    published = tables.read("published", ["event", "t"]).sort_by([("t", "ascending"), ("event", "ascending")])
    all_ids = published["event"].unique()
    lost_ids = list(dict.fromkeys(loss["event"] for loss in lost))
    candidates = [lost_ids[index] for index in _even_order(len(lost_ids))]
    candidates += all_ids.take(_even_order(len(all_ids))[:MAX_EVENTS]).to_pylist()
    candidates = list(dict.fromkeys(candidates))[:MAX_EVENTS]
    sizes = Counter(event for (event,) in _read(tables, "delivered", [], candidates))
    for event, links in _read(tables, "forwarded", ["to"], candidates):
        sizes[event] += len(links)
    sizes.update(event for (event,) in _read(tables, "event_received", [], candidates))
    totals = accumulate(sizes[event] for event in candidates)
    return [event for event, total in zip(candidates, totals, strict=True) if total <= MAX_HOPS], len(all_ids)


def _trace(tables: RunTables, event_ids: Sequence[str], links: pd.DataFrame) -> dict[str, dict[str, Any]]:
    by_event: dict[str, _Records] = {event: defaultdict(list) for event in event_ids}
    for kind, columns in _RECORD_COLUMNS.items():
        for row in _read(tables, kind, columns, event_ids):
            by_event[row[0]][kind].append(row[1:])
    ends = {link: (int(i), int(j)) for link, i, j in links[["link", "i", "j"]].itertuples(index=False)}
    events = {}
    for event, records in by_event.items():
        start, source = min(records["published"])
        events[event] = {
            "t": _ticks(start),
            "source": source,
            "hops": list(chain(*_hops(records, ends, start), *_mesh_hops(records, start))),
            "deliveries": list(chain(*((_ticks(t - start), node) for t, node in sorted(records["delivered"])))),
        }
    for event, attributes in _read(tables, "published", ["attributes"], event_ids):
        if (area := destination(attributes)) is not None:
            events[event]["area"] = area
    return events


def _hops(records: _Records, ends: dict[str, tuple[int, int]], start: float) -> list[tuple[int, int, int, int]]:
    departures = sorted(
        (t, sender, sum(ends[link]) - sender, link)
        for t, sender, _, links in records["forwarded"]
        for link in links
        if sender in ends.get(link, ())
    )
    pending = defaultdict(list)  # by receiver
    for index, (t, _, receiver, link) in enumerate(departures):
        pending[receiver].append((index, t, link))
    arrivals: dict[int, int] = {}
    for t, node, link in _arrivals(records):
        matches = [i for i, sent, over in pending[node] if i not in arrivals and sent <= t and link in (None, over)]
        if matches:  # earlier copies were lost, or are still in flight
            arrivals[matches[-1]] = _ticks(t - start)
    return [
        (_ticks(t - start), sender, receiver, arrivals.get(index, -1))
        for index, (t, sender, receiver, _) in enumerate(departures)
    ]


def _mesh_hops(records: _Records, start: float) -> list[tuple[int, int, int, int]]:
    """Return the hops that brought each host its first copy, under a strategy without a tree."""
    sent = defaultdict(list)
    for t, sender, recipient in records["event_sent"]:
        sent[sender, recipient].append(t)
    hops = []
    for arrival, node, sender in records["event_received"]:
        departure = max((t for t in sent[sender, node] + sent[sender, None] if t <= arrival), default=arrival)
        hops.append((_ticks(departure - start), sender, node, _ticks(arrival - start)))
    return sorted(hops)


def _arrivals(records: _Records) -> list[tuple[float, int, str | None]]:
    """Return the time, host and link of each arrival. Arrivals over an unknown link come last."""
    relayed: dict[tuple[int, str], float] = {}
    for t, node, link, _ in records["forwarded"]:
        if link is not None:
            relayed[node, link] = min(t, relayed.get((node, link), t))
    # A recovered or carried event did not arrive over a tree link.
    explained = {node for node, _ in relayed} | {
        node for _, node in records["event_recovered"] + records["event_carried"]
    }
    leaves: dict[int, float] = {}
    for t, node in sorted(records["delivered"] + records["undelivered"]):
        if node not in explained:
            leaves.setdefault(node, t)
    linked = [(t, node, link) for (node, link), t in relayed.items()] + [row for row in records["duplicate"] if row[2]]
    return [*sorted(linked), *((t, node, None) for node, t in leaves.items())]


def _describe_losses(lost: list[dict[str, Any]], forest: Forest | None) -> Iterator[dict[str, Any]]:
    for loss in lost:
        path = None if forest is None else forest.path(loss["source"], loss["node"], loss["published"])
        yield {key: loss[key] for key in ("event", "node", "client", "reason", "detail", "near", "far")} | {
            "t": _ticks(loss["published"]),
            "path": None if path is None else [loss["source"], *(int(hop.far) for hop in path)],
            "latency": None if pd.isna(loss["delivered"]) else _ticks(loss["delivered"] - loss["published"]),
        }


def _links(result: RunResult) -> pd.DataFrame:
    """Return the tree links and the attachments of roaming clients."""
    if result.moves is None:
        return result.tree_links
    attached = roaming.attachments(result.ingest.tables, result.uptime, max(result.run.ended, result.ingest.last))
    return pd.concat([result.tree_links, roaming.as_links(attached)], ignore_index=True)


def _even_order(count: int) -> np.ndarray:
    """Return a permutation of range(count) whose every prefix is spread evenly (a low-discrepancy sequence)."""
    return np.argsort((np.arange(count) * _GOLDEN_RATIO) % 1.0, kind="stable")


def _read(tables: RunTables, kind: str, columns: list[str], event_ids: Sequence[str]) -> Iterator[tuple[Any, ...]]:
    """Yield the event id and `columns` of the records about the given events."""
    wanted = pa.array(event_ids, pa.string())
    columns = ["event", *columns]
    for batch in tables.batches(kind, columns):
        rows = batch.filter(pc.is_in(batch["event"], wanted))
        yield from zip(*(rows[column].to_pylist() for column in columns), strict=True)


def _ticks(seconds: float) -> int:
    return round(seconds / TICK)
