"""The headline numbers of a run straight from its records, without a run directory and without Spark.

A sweep of many runs needs a few numbers of each and nothing to look at. The metrics are those of the analysis
(metrics.py), and so are most of the functions (intervals, bound, misrouted, overhead); what is a join there is a loop
here. tests/analysis/metrics/test_tally.py holds that the numbers are equal to those of the same run's analysis
(analysis/findings.py). So are the notes, but for those on files. Why events were lost, what moves of clients cost,
order and healing it does not tell. For worlds that record the radio's truth: `sim`.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping
from functools import cached_property
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np
import pandas as pd
import pyarrow as pa

from roamcast.analysis.delivery.constraints import matches
from roamcast.analysis.delivery.expected import Wishes
from roamcast.analysis.io import summaries
from roamcast.analysis.metrics import misrouted, overhead, registry
from roamcast.analysis.metrics.aggregate import PERCENTS, RECORDED
from roamcast.analysis.metrics.facts import AllPairs, Breaches, Cost, Delivered, Repairs, Sent
from roamcast.analysis.network import roaming
from roamcast.analysis.network.attachments import Attached
from roamcast.analysis.network.churn import measure_churn
from roamcast.analysis.network.intervals import Intervals, put_together
from roamcast.analysis.network.reachability import ContactGraph
from roamcast.analysis.network.routes import SLICE
from roamcast.analysis.network.timeline import moment
from roamcast.analysis.network.tree import EXCHANGED
from roamcast.analysis.quality.checks import check_measurement
from roamcast.diagnostics import Diagnostic

if TYPE_CHECKING:
    from roamcast.topologies.scenario import Scenario

# kind -> (family, field of a, field of b, field of the name, field of the hash, whether it rises); "": the record's
# node
CHANGES = {
    "host_up": ("life", "host", None, None, None, True),
    "host_down": ("life", "host", None, None, None, False),
    "node_started": ("life", "", None, None, None, True),
    "node_stopped": ("life", "", None, None, None, False),
    "radio_up": ("radio", "from", "to", None, None, True),
    "radio_down": ("radio", "from", "to", None, None, False),
    "link_gained": ("tree", "", "neighbor", "link", None, True),
    "link_lost": ("tree", "", "neighbor", "link", None, False),
    "subscribed": ("want", "", None, "client", "hash", True),
    "unsubscribed": ("want", "", None, "client", "hash", False),
}
KEPT = {
    *CHANGES,
    "published",
    "delivered",
    "duplicate",
    "forwarded",
    "event_dropped",
    "repair_ended",
    "traffic",
    "radio_traffic",
    "moved_in",
    "moved_out",
    "session_opened",
    "session_closed",
    "buffer_dropped",
    "event_rejected",
    *summaries.COUNTED,
}
Record = tuple[float, int, dict[str, Any]]  # t in s, node, fields
Span = tuple[float, float]  # s


class Pair(NamedTuple):
    """An event that a client on another host than the publisher's should have had."""

    event: str
    source: int
    published: float
    node: int
    client: str
    node_down: bool  # the client's host was not up throughout


class Published(NamedTuple):
    at: float  # s
    source: int
    filters: list[str]  # hashes of those that it matches


class Arrival(NamedTuple):
    """The first delivery of a pair, before its deadline."""

    published: float  # s
    bound: float  # s: the earliest arrival that the radio allowed
    at: float  # s
    hops: int
    recovered: bool


class Tally:
    """Give it every record of a run as it is made, then ask for `numbers`, and for the `notes` on them."""

    def __init__(self, scenario: Scenario) -> None:
        run = scenario.run
        self.hosts = len(scenario.names)
        self._scenario = scenario
        self.ended, self.warm_up, self.grace, self.deadline = run.duration, run.warm_up, run.grace, run.deadline
        first, last = run.window
        self.window = (first, max(first, moment(min(last, run.duration - run.deadline))))
        self.roams = bool(scenario.workload.roam)
        self.treeless = scenario.node.tree == "none" or scenario.node.strategy == "flood"
        self._repairs_recorded = not self.treeless and scenario.node.tree != "colored"
        self.counts: Counter[str] = Counter()  # records by kind
        self._of: dict[str, list[Record]] = {kind: [] for kind in KEPT}
        self._changes: list[tuple[str, Record]] = []  # kinds of CHANGES, in order

    def record(self, t: float, node: int, kind: str, fields: dict[str, Any]) -> None:
        """As emulation/observe.py tells it: time (s), node (-1: the world), kind and fields of
        records.toml."""
        self.counts[kind] += 1
        if kind in KEPT:
            self._of[kind].append((t, node, fields))
        if kind in CHANGES:
            self._changes.append((kind, (t, node, fields)))

    def numbers(self, known: Known | None = None) -> dict[str, float]:
        """Metrics by key; nan where there is nothing to divide. `known` caches the bound between runs.

        Beyond the metrics: the overhead after the warm-up (`paid_`), `losses` of tree links, tables `healed`, and the
        95th percentiles (s) of a latency's two parts: until a radio path existed (`unavoidable_p95`), and from then
        on (`added_p95`).
        """
        spans = self._intervals()
        pairs = list(self._expected(spans))
        due = [pair for pair in pairs if not pair.node_down]
        whole, paid = self._overhead(-1.0, spans), self._overhead(self.warm_up, spans)
        bounds = (known or Known()).bounds(due, spans, self.hosts, self.deadline)
        arrivals = list(self._arrivals(due, bounds))
        return {
            **registry.numbers(
                _delivered(bounds, arrivals),
                AllPairs(len(pairs), sum(self._in_time(pair) is not None for pair in pairs)),
                measure_churn(spans.lives, spans.contacts, self.hosts, self.window),
                self._breaches(spans),
                *whole,
                overhead.protocol_facts(self.counts, _by_type(iter(self._of["traffic"]))),
                *([Repairs(self._repairs())] if self._repairs_recorded else []),
                unknown=(Repairs,),
            ),
            "unavoidable_p95": _p95([one.bound - one.published for one in arrivals if one.bound < np.inf]),
            "added_p95": _p95([one.at - one.bound for one in arrivals if one.bound < np.inf]),
            "losses": whole[1].lost_links,
            "healed": self.counts["table_healed"],
            "paid_losses": paid[1].lost_links,
            **{f"paid_{key}": value for key, value in registry.numbers(*paid).items()},
        }

    def diagnostics(self, numbers: Mapping[str, float]) -> list[Diagnostic]:
        """Return the warnings and notes about these metrics."""
        twice = sum(n > 1 for n in Counter(fields["event"] for _, _, fields in self._of["published"]).values())
        return check_measurement(self._scenario, numbers, self._incidents(), twice, self.counts["corrupted"] > 0)

    def _incidents(self) -> dict[str, pd.DataFrame]:
        """What the tasks of an analysis count for incidents.py."""
        found = {kind: pd.DataFrame() for kind in summaries.COUNTED}
        for kind, (by, sums, most) in summaries.COUNTED.items():
            if self._of[kind]:
                found[kind] = summaries.count_records(self._table(kind, *by, *sums, *most), by, sums, most).to_pandas()
        drops = [row for _, _, fields in self._of["traffic"] for row in fields["dropped"]]
        rejected = self._table("event_rejected", "reason").to_pandas()
        return found | {"dropped": pd.DataFrame(drops), "event_rejected": rejected}

    def _table(self, kind: str, *names: str) -> pa.Table:
        rows = [{"t": t, "node": node, **fields} for t, node, fields in self._of[kind]]
        return pa.table({name: [row[name] for row in rows] for name in ("node", *names)})

    # ---- intervals ----------------------------------------------------------------------------------------
    def _intervals(self) -> Intervals:
        stops = {
            (node if kind == "node_stopped" else fields["host"], t)
            for kind in ("node_stopped", "host_down")
            for t, node, fields in self._of[kind]
        }
        changes: dict[tuple[str, int, int, str, str], list[tuple[float, bool]]] = defaultdict(list)
        for kind, (t, node, fields) in self._changes:
            if kind == "unsubscribed" and (node, t) in stops:
                continue  # the host's end, not the client's will
            family, a, b, name, hash_, rises = CHANGES[kind]
            key = (
                family,
                fields[a] if a else node,
                fields[b] if b else -1,
                fields[name] if name else "",
                fields[hash_] if hash_ else "",
            )
            changes[key].append((t, rises))
        rows = [(*key, *span) for key, told in changes.items() for span in _paired(key[0], told, self.ended)]
        rows += [
            ("told", node, -1, fields["client"], fields["hash"], t, t) for t, node, fields in self._of["subscribed"]
        ]
        return put_together(pd.DataFrame(rows, columns=["family", "a", "b", "name", "hash", "up", "down"]))

    # ---- delivery -----------------------------------------------------------------------------------------
    def _expected(self, spans: Intervals) -> Iterator[Pair]:
        """expected.py for one run, without local pairs."""
        wants, held = _by_hash(spans.wants), _by_hash(spans.held)
        lives: dict[int, list[Span]] = defaultdict(list)
        for node, up, down in spans.lives[["node", "up", "down"]].itertuples(index=False):
            lives[node].append((up, down))
        for event, (t, source, filters) in self._events.items():
            if not self.window[0] <= t <= self.window[1]:
                continue
            start, end = moment(t - self.grace), moment(t + self.deadline)
            asked: dict[tuple[int, str], set[bool]] = {}
            for known, of in ((False, wants), (True, held)):
                several: dict[tuple[int, str], list[Span]] = defaultdict(list)
                for hash_ in filters:
                    for client, span in of.get(hash_, ()):
                        several[client].append(span)
                for client, all_of in several.items():
                    if _covers(all_of, start, end):
                        asked.setdefault(client, set()).add(known)
            for (node, name), how in asked.items():
                lived = any(born <= start and died >= end for born, died in lives[node])
                if node != source and (not lived or True in how):
                    yield Pair(event, source, t, node, name, not lived)

    @cached_property
    def _events(self) -> dict[str, Published]:
        filters: dict[str, list[dict[str, Any]]] = {}
        for _, _, fields in self._of["subscribed"]:
            filters.setdefault(fields["hash"], fields["constraints"])
        found: dict[str, Published] = {}
        judged: dict[str, list[str]] = {}
        for t, node, fields in sorted(self._of["published"], key=lambda record: record[:2]):
            text = repr(fields["attributes"])
            if text not in judged:
                judged[text] = [key for key, wanted in filters.items() if matches(fields["attributes"], wanted)]
            found.setdefault(fields["event"], Published(t, node, judged[text]))
        return found

    @cached_property
    def _first_deliveries(self) -> dict[tuple[str, int, str], tuple[float, int, bool]]:
        first: dict[tuple[str, int, str], tuple[float, int, bool]] = {}
        for t, node, fields in self._of["delivered"]:
            first.setdefault(
                (fields["event"], node, fields["client"]), (t, fields["hops"], bool(fields.get("recovered")))
            )
        return first

    def _in_time(self, pair: Pair) -> tuple[float, int, bool] | None:
        """Return (time in s, hops, recovered) of the pair's first delivery, or None if none met the deadline."""
        got = self._first_deliveries.get((pair.event, pair.node, pair.client))
        return got if got is not None and got[0] <= moment(pair.published + self.deadline) else None

    def _arrivals(self, due: list[Pair], bounds: list[float]) -> Iterator[Arrival]:
        for pair, bound in zip(due, bounds, strict=True):
            if got := self._in_time(pair):
                yield Arrival(pair.published, bound, *got)

    def _breaches(self, spans: Intervals) -> Breaches:
        """correctness.py for one run."""
        held = _by_hash(spans.held)
        events = self._events
        seen: Counter[tuple[int, str, str]] = Counter()
        early = unwanted = 0
        for t, node, fields in self._of["delivered"]:
            event, client = fields["event"], fields["client"]
            seen[node, client, event] += 1
            if event not in events or events[event].at > t:
                early += 1
            if event in events and not any(
                who == (node, client) and up <= t <= down
                for hash_ in events[event].filters
                for who, (up, down) in held.get(hash_, ())
            ):
                unwanted += 1
        return Breaches(sum(seen.values()) - len(seen), early, unwanted)

    # ---- overhead -----------------------------------------------------------------------------------------
    def _overhead(self, since: float, spans: Intervals) -> tuple[Sent, Cost]:
        """Of what was sent after `since` s; -1 for the whole run."""
        sent = _by_type(record for record in self._of["traffic"] if record[0] > since)
        messages, octets = int(sent["messages"].sum()), int(sent["bytes"].sum())
        over, wasted = self._misrouted(since, spans)
        cost = overhead.cost(sent.assign(cost=overhead.normalized(sent, wasted)), self.treeless)
        lost: dict[str, tuple[float, str]] = {}
        for t, _, fields in self._of["link_lost"]:
            lost.setdefault(fields["link"], (t, fields["reason"]))
        losses = sum(t > since and reason != EXCHANGED for t, reason in lost.values())
        remote = len(
            {
                (node, fields["client"], fields["event"])
                for t, node, fields in self._of["delivered"]
                if int(fields["event"].partition(".")[0]) != node and t > since
            }
        )
        span = self.ended - max(since, 0.0)
        airtime = sum(fields["airtime"] for t, _, fields in self._of["radio_traffic"] if t > since)
        duplicates = np.nan if self.treeless else sum(t > since for t, _, _ in self._of["duplicate"])
        return (
            Sent(remote, messages, octets, overhead.uptime(spans.lives, max(since, 0.0), self.ended)),
            Cost(cost, losses, over, wasted, duplicates, airtime, span),
        )

    def _misrouted(self, since: float, spans: Intervals) -> tuple[int, int]:
        """(messages, misrouted ones) of events published after `since` s."""
        events = self._events
        ways: dict[str, list[tuple[int, str | None, str]]] = defaultdict(list)
        for t, node, fields in self._of["forwarded"]:
            ways[fields["event"]] += [(node, link, "sent") for link in fields["to"]]
            if fields["to"]:
                ways[fields["event"]].append((node, fields["from"], "came"))
        for event, node in (
            self._wanted(spans)
            if self.roams
            else ((fields["event"], node) for _, node, fields in self._of["delivered"])
        ):
            ways[event].append((node, None, "wanted"))
        for t, node, fields in self._of["event_dropped"]:
            ways[fields["event"]].append((node, fields["link"], "lost"))
        for t, node, fields in self._of["duplicate"]:
            ways[fields["event"]].append((node, fields["link"], "again"))
        counted = [
            misrouted.count(int(event.partition(".")[0]), of)
            for event, of in ways.items()
            if since < 0 or event in events and events[event].at > since
        ]
        return sum(sent for sent, _ in counted), sum(wasted for _, wasted in counted)

    def _wanted(self, spans: Intervals) -> Iterator[tuple[str, int]]:
        """(event, broker that had a client that wants it), where clients roam; see misrouted.py."""
        moves = self._told("moved_in", "moved_out", ["turn", "broker"])
        sessions = self._told("session_opened", "session_closed", ["device"])
        at = Attached(roaming.attached(moves, spans.lives, self.ended))
        held = Attached(roaming.held(sessions, spans.lives, self.ended))
        for t, node, fields in self._of["delivered"]:
            brokers = at.brokers([node], t) or [node]
            brokers += [one.broker for one in held.of(node) if one.up <= t and one.down >= fields["published"]]
            yield from ((fields["event"], broker) for broker in brokers)
        wishes = Wishes(spans.wants, spans.held, spans.lives)
        for event, (t, _, filters) in self._events.items():
            yield from ((event, broker) for broker in held.brokers(wishes.wanting(filters, t), t))
        yield from ((fields["event"], node) for _, node, fields in self._of["buffer_dropped"])

    def _told(self, begins: str, ends: str, names: list[str]) -> pd.DataFrame:
        rows = [
            (node, t, *(fields[name] for name in names), kind == begins)
            for kind in (begins, ends)
            for t, node, fields in self._of[kind]
        ]
        return pd.DataFrame(rows, columns=["node", "t", *names, "rises"])

    def _repairs(self) -> int:
        return sum(
            fields["cause"] == "repair" and fields["outcome"] == "joined" for _, _, fields in self._of["repair_ended"]
        )


class Known:
    """The bound of the last run, for the next one if it has the same contacts and events: protocols of one seed do."""

    def __init__(self) -> None:
        self._of: tuple[object, ...] | None = None
        self._bounds: list[float] = []

    def bounds(self, due: list[Pair], spans: Intervals, hosts: int, deadline: float) -> list[float]:
        """Per pair the earliest arrival (s) that the radio allowed; inf when not by the deadline."""
        graph = ContactGraph.of(spans.radio_links, spans.lives, hosts)
        columns = (graph.tail, graph.head, graph.up, graph.down)
        order = np.lexsort(columns[::-1])
        asked = (due, tuple(column[order].tobytes() for column in columns), hosts, deadline)
        if asked != self._of:
            self._of, self._bounds = asked, list(_bounds(due, graph, deadline))
        return self._bounds


def _delivered(bounds: list[float], arrivals: list[Arrival]) -> Delivered:
    return Delivered(
        len(bounds),
        len(arrivals),
        sum(bound < np.inf for bound in bounds),
        sum(one.at < one.bound - RECORDED for one in arrivals),
        np.percentile([one.at - one.published for one in arrivals], PERCENTS) if arrivals else None,
        sum(one.hops for one in arrivals),
        sum(one.recovered for one in arrivals),
    )


def _p95(values: list[float]) -> float:
    return float(np.percentile(values, 95)) if values else np.nan


def _bounds(due: list[Pair], graph: ContactGraph, deadline: float) -> Iterator[float]:
    arrivals: dict[str, np.ndarray] = {}
    events = sorted({(pair.published, pair.event, pair.source) for pair in due})
    piece, part = 0.0, graph.between(0.0, SLICE + deadline)
    for published, event, source in events:
        if published // SLICE != piece:
            piece = published // SLICE
            part = graph.between(piece * SLICE, (piece + 1) * SLICE + deadline)
        arrivals[event] = part.earliest(source, published, published + deadline)
    for pair in due:
        yield float(arrivals[pair.event][pair.node])


def _paired(family: str, told: list[tuple[float, bool]], end: float) -> Iterator[Span]:
    """intervals.py's: each rise with the fall that follows it; repeated rises or falls change nothing."""
    if family == "life":  # told twice, by node and world: within an instant a life ends before the next one starts
        told = sorted(told)
    up = None
    for t, rises in told:
        if rises and up is None:
            up = t
        elif not rises and up is not None:
            if up <= end:
                yield up, min(t, end)
            up = None
    if up is not None and up <= end:
        yield up, end


def _by_hash(spans: pd.DataFrame) -> Mapping[str, list[tuple[tuple[int, str], Span]]]:
    found: dict[str, list[tuple[tuple[int, str], Span]]] = defaultdict(list)
    for node, client, hash_, up, down in spans[["node", "client", "hash", "up", "down"]].itertuples(index=False):
        found[hash_].append(((node, client), (up, down)))
    return found


def _covers(spans: list[Span], start: float, end: float) -> bool:
    """Whether these leave no gap in [start, end]."""
    reached = start
    for up, down in sorted(span for span in spans if span[0] <= end and span[1] >= start):
        if up > reached:
            return False
        reached = max(reached, down)
    return reached >= end


def _by_type(traffic: Iterator[Record]) -> pd.DataFrame:
    """`type`, `messages`, `bytes`, `filters` (nan where the type carries none), as overhead.by_type has them."""
    found: dict[str, list[Any]] = {}
    for _, _, fields in traffic:
        for row in fields["sent"]:
            sums = found.setdefault(row["type"], [0, 0, None])
            sums[0] += row["messages"]
            sums[1] += row["bytes"]
            if row.get("filters") is not None:
                sums[2] = (sums[2] or 0) + row["filters"]
    rows = [(name, *sums) for name, sums in sorted(found.items())]
    return pd.DataFrame(rows, columns=["type", "messages", "bytes", "filters"]).astype({"filters": float})
