"""The evidence from which loss causes are inferred: the trace of one event, and facts about the whole run."""

import math
from collections.abc import Collection, Mapping
from typing import Any, NamedTuple

import pandas as pd

from roamcast.analysis.delivery.congestion import Congestion, find_congestion
from roamcast.analysis.delivery.event import Event
from roamcast.analysis.io.ingest import RecordSummary
from roamcast.analysis.io.run import Run
from roamcast.analysis.network import roaming, uptime
from roamcast.analysis.network.forest import Forest, Hop, TreeStates
from roamcast.analysis.network.intervals import Intervals, Tables, iter_rows
from roamcast.analysis.network.modes import BroadcastTimes, suspensions
from roamcast.node.schema.record_values import RESUMING_CLIENT_PREFIX
from roamcast.topologies.scenario.validation.stabilization import floods

type LinkEnd = tuple[int, str]  # host and link
# These kinds of record show that a host had the event.
_SIGHTINGS = ("published", "forwarded", "event_received", "duplicate", "event_dropped", "event_withheld")
_DELIVERIES = ("delivered", "undelivered", "delivery_withheld")


class EventTrace:
    """How far one event travelled. Times are in s. Where records repeat, the earliest counts."""

    def __init__(self, event: Event, fetched_by: Collection[int] = ()) -> None:
        """`fetched_by` holds the hosts that may have fetched the event from the publisher's log."""
        # The delivery of a recovered or carried event does not show progress through the tree.
        recovered = event.nodes("event_recovered", "event_carried").union(fetched_by)
        sightings = []
        for kind in (*_SIGHTINGS, *_DELIVERIES):
            for record in event.records(kind):
                if kind in _SIGHTINGS or record.node not in recovered:
                    sightings.append((record.t, record.node))

        # Each table is filled from the latest record to the earliest, which thus remains.
        self.seen: dict[int, float] = {host: t for t, host in sorted(sightings, reverse=True)}
        self.queued: dict[LinkEnd, float] = {}
        for record in sorted(event.records("forwarded"), key=lambda record: -record.t):
            for link in record.to:
                self.queued[record.node, link] = record.t
        self.dropped: dict[LinkEnd, tuple[float, str]] = {}
        for record in sorted(event.records("event_dropped"), reverse=True):
            self.dropped[record.node, record.link] = record.t, record.reason
        self.evicted: dict[int, str] = {}  # from a broker's buffer
        for record in sorted(event.records("buffer_dropped"), reverse=True):
            self.evicted[record.device] = record.reason
        self.slow_clients = {(record.node, record.client) for record in event.records("undelivered")}
        self.unsent = "publication_dropped" in event.kinds  # by a roaming publisher

    def remaining(self, path: list[Hop]) -> list[Hop]:
        """Return the path from the first hop that the event did not cross."""
        for index, (near, far, link) in enumerate(path):
            _, reason = self.dropped.get((near, link), (math.nan, ""))
            # A host may overhear an event that was dropped on the way to it. It then delivers but does not forward it.
            only_overheard = reason == "congestion" and all(host != far for host, _ in self.queued)
            if far not in self.seen or only_overheard:
                return path[index:]
        return []


class Rejections(NamedTuple):
    """One host's records of events with invalid signatures from one neighbor."""

    events: frozenset[str]
    times: list[float]  # s, ascending


class LinkProgress(NamedTuple):
    """The events that a host forwarded after receiving them over one link, whose channel keeps their order."""

    last_forwarded: float = -math.inf  # s
    newest_publication: float = -math.inf  # s

    def arrived(self, queued: float) -> bool:
        """Return whether an event that was queued at that time (s) must have arrived, because a later one did."""
        return self.newest_publication > queued

    def backlogged(self, queued: float) -> bool:
        """Return whether that event waited behind older ones, and no later one arrived."""
        return self.newest_publication <= queued < self.last_forwarded


class Evidence(NamedTuple):
    """Facts about a run's links and hosts. Times are in s."""

    forest: Forest  # includes the attachments of roaming clients
    tree_states: TreeStates
    broadcast_times: BroadcastTimes
    opened: Mapping[str, float]  # by link: when both ends had opened it
    closed: Mapping[LinkEnd, float]
    withheld: Mapping[LinkEnd, tuple[float, float]]  # when a reconciler withheld subscriptions from the new link
    log_ends: Mapping[int, float]  # by host that outlived its records; -inf if it has none
    radio_overflows: Mapping[int, list[float]]  # by host: when the world reported a full transmit queue
    congestion: Congestion
    middleware: str | None  # see Run.middleware
    carries: bool  # whether hosts carry events for others
    uses_tables: bool  # whether events follow routing tables, and are not flooded
    rejections: Mapping[tuple[int, int], Rejections]  # by (receiver, sender)
    progress: Mapping[LinkEnd, LinkProgress]  # by incoming link
    onward_progress: Mapping[tuple[int, str, str], LinkProgress]  # by (host, incoming link, outgoing link)
    catches_up: bool = False  # whether the workload's subscriptions are durable
    selfish_hosts: frozenset[int] = frozenset()  # those that withheld any event
    central_broker: int | None = None  # the host that relays the events under one-to-one routing

    def is_durable(self, client: str) -> bool:
        """Return whether the client of this name has durable subscriptions."""
        return self.catches_up or client.startswith(RESUMING_CLIENT_PREFIX)


def collect_evidence(
    run: Run, records: RecordSummary, intervals: Intervals, truncated: pd.DataFrame, attachments: pd.DataFrame | None
) -> Evidence:
    """Index the evidence of a run. The arguments are those of `state.build_state`."""
    tables = records.tables
    overflows = records.sums["radio_overflow"]
    links = intervals.tree_links
    if attachments is not None:
        links = pd.concat([links, roaming.as_links(attachments)], ignore_index=True)
    log_ends = {}
    if not run.mesh_routing:  # Without beacons, a host may have nothing to record.
        log_ends = dict.fromkeys(run.missing_hosts, -math.inf)
        log_ends |= uptime.truncated_logs(run, records, intervals.uptime, truncated)
    rejections = {}
    for hosts, rows in tables["event_rejected"].groupby(["node", "received_from"]):
        rejections[hosts] = Rejections(frozenset(rows["event"]), sorted(rows["t"]))
    return Evidence(
        forest=Forest(links, intervals.tree_ends),
        tree_states=TreeStates(tables["tree_state"]),
        broadcast_times=BroadcastTimes(suspensions(tables, intervals.uptime)),
        opened=dict(sorted(iter_rows(intervals.tree_links, "link", "up"), reverse=True)),
        closed=_first_times(tables["link_lost"]),
        withheld=_withheld(tables),
        log_ends=log_ends,
        radio_overflows={} if overflows.empty else overflows.groupby("host")["t"].agg(list).to_dict(),
        congestion=find_congestion(records, uptime.traffic_interval(run)),
        middleware=run.middleware,
        carries=run.scenario.get("node", {}).get("carry", "none") != "none",
        uses_tables=not floods(run.scenario.get("node", {})),
        rejections=rejections,
        progress=_progress(records.sums["last_forwarded"], ["node", "from"]),
        onward_progress=_progress(records.sums["last_forwarded"], ["node", "from", "to"]),
        catches_up=run.scenario.get("workload", {}).get("catch_up", False),
        selfish_hosts=frozenset(records.sums["event_withheld"].get("node", ())),
        central_broker=_central_broker(records.sums["part_record"]),
    )


def _central_broker(part_records: pd.DataFrame) -> int | None:
    if part_records.empty:
        return None
    return next((int(host) for host in part_records["node"][part_records["name"] == "CentralBrokerUsed"]), None)


def _first_times(records: pd.DataFrame) -> dict[LinkEnd, float]:
    return {(host, link): t for t, host, link in sorted(iter_rows(records, "t", "node", "link"), reverse=True)}


def _progress(forwarded: pd.DataFrame, by: list[str]) -> dict[Any, LinkProgress]:
    if forwarded.empty:
        return {}
    latest = forwarded.groupby(by)[["t", "published"]].max()
    return {key: LinkProgress(t, published) for key, t, published in latest.itertuples()}


def _withheld(tables: Tables) -> dict[LinkEnd, tuple[float, float]]:
    """Return the interval from the opening of each activated link until its host had sent all subscriptions."""
    opened = _first_times(tables["link_gained"])
    released = _first_times(tables["link_lost"]) | _first_times(tables["subscriptions_released"])
    withheld = {}
    for t, host, link, held in iter_rows(tables["link_activated"], "t", "node", "link", "held_filters"):
        until = t
        if held:
            until = released.get((host, link), math.inf)
        withheld[host, link] = opened.get((host, link), t), until
    return withheld
