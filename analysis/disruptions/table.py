"""The rows of the table `disruptions`: each episode with what the nodes recorded about it."""

from __future__ import annotations

import math
from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any

import numpy as np
import pandas as pd
import pyarrow as pa
import pyarrow.compute as pc

from roamcast.analysis.disruptions.pairs import COUNTS, disruption_id
from roamcast.analysis.disruptions.parts import as_mask, members
from roamcast.analysis.disruptions.replay import Episode, Gap
from roamcast.analysis.disruptions.routes import Watch
from roamcast.analysis.network.intervals import Tables, iter_rows

if TYPE_CHECKING:
    from roamcast.analysis.io.run import Run
    from roamcast.analysis.io.warehouse import RunTables
    from roamcast.analysis.network.modes import BroadcastTimes

SEARCH_ROWS = 2048  # deliveries that are tested at once


class _Times:
    """The times (s) of some records, by the values of their `key` columns."""

    def __init__(self, records: pd.DataFrame, *key: str) -> None:
        self._times = defaultdict(list)
        for t, *values in iter_rows(records.sort_values("t"), "t", *key):
            self._times[tuple(values)].append(t)

    def between(self, start: float, end: float, *values: object) -> list[float]:
        times = self._times.get(values, [])
        return times[bisect_left(times, start) : bisect_right(times, end)]


def watch_routes(episodes: Sequence[Episode], records: Tables, off_tree: BroadcastTimes) -> dict[Gap, Watch]:
    """Return a watch for each gap that a tree link closed, or an attachment to a broker on the tree."""
    admissions = _Times(records["device_admitted"], "node")
    sessions = _Times(records["routes_changed"], "node", "client")
    watches = {}
    for episode in episodes:
        for gap in episode.gaps if episode.kind != "startup" else _by_end(episode.gaps)[-1:]:
            if (link := gap.link) is None or link.kind == "partition" or off_tree.overlap(link.j, link.up, link.up):
                continue
            if link.kind == "link":
                watches[gap] = Watch(link.j, link.up, link.down)
            elif admitted := admissions.between(link.up, link.down, link.i):  # Its filters have arrived by then.
                subscribed = sessions.between(link.up, admitted[0], link.j, f"@{link.i}")
                watches[gap] = Watch(link.j, max([link.up, *subscribed]), link.down)
    return watches


def build_table(
    run: Run,
    episodes: Sequence[Episode],
    watches: Mapping[Gap, Watch],
    counts: np.ndarray,
    records: Tables,
    tables: RunTables,
) -> pd.DataFrame:
    """Return the table without its traffic. `counts` is from `assign_pairs`.

    The further column `reunited` tells whether tree links ended an outage, whose length is otherwise a lower bound.
    """
    describe = partial(_describe, run, _Evidence(records), watches, _Deliveries(tables, run.deadline))
    frame = pd.DataFrame(map(describe, episodes))
    frame = frame.astype(dict.fromkeys(("host", "peer", "new_host", "new_peer"), "Int64"))
    frame.insert(0, "id", [disruption_id(index) for index in frame.index])
    frame[list(COUNTS)] = counts
    start, end = run.window
    frame["in_window"] = ((frame["broke"] < end) & (frame["broke"] + frame["seconds"] >= start)) | counts.any(axis=1)
    return frame


class _Evidence:
    """The records that tell when a loss was noticed, and what followed."""

    def __init__(self, records: Tables) -> None:
        lost = records["link_lost"]
        ended = records["repair_ended"]
        self.closings = _Times(lost, "link")
        self.exchanged = set(lost.loc[lost["reason"] == "exchanged", "link"])
        self.elections = _Times(ended[ended["outcome"] == "elected"], "reconfiguration_id")
        self.detachments = _Times(records["device_detached"], "node")
        self.neighbors_lost = _Times(records["neighbor_down"], "node", "neighbor")
        self.hosts_lost = _Times(records["neighbor_down"], "neighbor")

    def noticed(self, episode: Episode, end: float) -> float:
        """Return the time (s) of the first record of the loss before `end`, or NaN."""
        span = episode.broke, end
        times = [t for link in episode.links for t in self.closings.between(*span, link)]
        if episode.kind == "client":
            times += self.detachments.between(*span, episode.host)
        elif episode.kind == "host":
            times += self.hosts_lost.between(*span, episode.host)
        elif episode.kind == "partition":
            times += self.neighbors_lost.between(*span, episode.host, episode.peer)
            times += self.neighbors_lost.between(*span, episode.peer, episode.host)
        return min(times, default=math.nan)

    def outcome(self, episode: Episode, last: Gap, is_noticed: bool) -> str:
        """Return how the episode ended, given its last gap."""
        if (link := last.link) is None:
            return "open" if last.closed == math.inf else "host_down"
        if episode.kind in ("startup", "host"):
            return "formed" if episode.kind == "startup" else "restart"
        if episode.kind == "client" and link.j != episode.peer:
            return "handoff"
        if episode.kind == "client":
            return "return" if is_noticed else "contact"
        if link.kind == episode.kind == "partition" or link.id in episode.links:
            return "contact"
        if link.kind == "partition":
            return "left_tree"
        if self.exchanged.intersection(episode.links):
            return "exchange"
        elections = [t for old in episode.links for t in self.elections.between(episode.broke, last.closed, old)]
        return "merge" if elections or episode.kind == "partition" else "repair"


class _Deliveries:
    """All deliveries in order of time, each with the hosts of its publisher and its subscriber."""

    def __init__(self, tables: RunTables, patience: float) -> None:
        self._patience = patience
        batches = [np.zeros((0, 3))]
        for batch in tables.batches("delivered", ["t", "node", "event"]):
            sources = pc.list_element(pc.split_pattern(batch["event"], ".", max_splits=1), 0).cast(pa.int64())
            batches.append(np.column_stack([batch["t"], batch["node"], sources]))
        rows = np.concatenate(batches)
        rows = rows[rows[:, 0].argsort()]
        self._times = rows[:, 0].copy()
        self._hosts = rows[:, 1:].astype(np.int64)

    def first_between(self, parts: tuple[int, int], since: float) -> float:
        """Return the time (s) of the first delivery from one part to the other, or NaN if none came in time."""
        count = max(parts).bit_length() + 1  # The last entry stands for all higher ids.
        signs = as_mask(parts[0], count).astype(np.int8) - as_mask(parts[1], count)
        first, last = self._times.searchsorted([since, since + self._patience])
        for start in range(first, last, SEARCH_ROWS):
            hosts = self._hosts[start : min(start + SEARCH_ROWS, last)]
            if len(crossing := np.flatnonzero(signs.take(hosts, mode="clip").prod(axis=1) < 0)):
                return float(self._times[start + crossing[0]])
        return math.nan


def _describe(
    run: Run, evidence: _Evidence, watches: Mapping[Gap, Watch], deliveries: _Deliveries, episode: Episode
) -> dict[str, Any]:
    gaps = _by_end(episode.gaps)
    last = gaps[-1] if gaps else Gap(0, None, None, [])  # No host ever started.
    end = min(last.closed, run.ended)
    noticed = evidence.noticed(episode, end)
    outcome = evidence.outcome(episode, last, not math.isnan(noticed))
    seconds = round(end - episode.broke, 6)
    with_path = _seconds_with_path(gaps, end) if run.radio_known else math.nan
    splits = [gap for gap in gaps if gap.lost and gap.lost.kind == "link"]
    outage = _seconds_with_path(splits, end) if run.radio_known and outcome not in ("contact", "exchange") else 0
    bypasses = [gap for gap in gaps if gap.lost and episode.kind == "host"]
    new_ends = sorted(last.link[1:3], key=lambda host: not last.joined[0] >> host & 1) if last.link else [None, None]
    watch = watches.get(last, Watch(0, 0, 0))
    return {
        "kind": episode.kind,
        "cause": "exchange" if outcome == "exchange" else episode.cause,
        "outcome": outcome,
        "host": episode.host,
        "peer": episode.peer,
        "cut_off": sorted({host for gap in gaps for host in members(gap.sides[0][1])}),
        "links": episode.links,
        "new_links": list(dict.fromkeys(gap.link.id for gap in gaps if gap.link and gap.link.id)),
        "new_host": new_ends[0],
        "new_peer": new_ends[1],
        "broke": episode.broke,
        "noticed": noticed,
        "bypassed": bypasses[-1].closed if bypasses and bypasses[-1].link else math.nan,
        "joined": last.closed if last.link else math.nan,
        "reconciled": watch.reconciled,
        "cleaned": watch.cleaned,
        "resumed": deliveries.first_between(last.joined, last.closed) if last.link else math.nan,
        "seconds": seconds,
        "no_path_seconds": round(seconds - with_path, 6),
        "protocol_seconds": with_path,
        "outage_seconds": outage or math.nan,
        "reunited": bool(splits and splits[-1].link and splits[-1].link.kind == "link"),
    }


def _by_end(gaps: Iterable[Gap]) -> list[Gap]:
    return sorted(gaps, key=lambda gap: gap.closed)


def _seconds_with_path(gaps: Iterable[Gap], end: float) -> float:
    """Return for how long (s) before `end` a radio contact crossed any of these gaps."""
    intervals: list[tuple[float, float]] = []
    for gap in gaps:
        edges = [*gap.paths, min(gap.closed, end)]
        intervals += zip(edges[::2], edges[1::2], strict=False)
    total = 0.0
    covered = -math.inf
    for up, down in sorted(intervals):
        total += max(down - max(up, covered), 0.0)
        covered = max(covered, down)
    return round(total, 6)
