"""The deliveries that a repair or a handoff delayed, and those that were lost meanwhile."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from typing import Any

import numpy as np
import pyarrow as pa

from roamcast.analysis.definitions.reasons import NO_PATH_IN_LIFETIME
from roamcast.analysis.sequences.replacements import History, Replacement
from roamcast.analysis.tracing.sample import COLUMNS

# The new routes are in place this many seconds after the new link. Events until then may still miss them.
SETTLING_TIME = 0.5

Pair = dict[str, Any]  # the COLUMNS of a row of the table `outcomes`


def affected_pairs(history: History, replacements: Sequence[Replacement]) -> list[list[Pair]]:
    """Return the delayed and lost pairs of each replacement, in order of publication. Raises OSError.

    A pair counts if its route led over the old link, and its event was published while that link was being replaced.
    It was delayed if it had to wait for the new link, or was recovered. A lost pair has a `reason`.
    """
    if not replacements:
        return []
    topology = _Topology(history)
    sides = [topology.sides(one) for one in replacements]
    settling = SETTLING_TIME * history.time_scale
    found: list[list[Pair]] = [[] for _ in replacements]
    for batch in history.tables.batches("outcomes", [*COLUMNS, "recovered", "node_down"]):
        batch = batch.sort_by("published")
        published, delivered, source, node = (
            batch[name].to_numpy() for name in ("published", "delivered", "source", "node")
        )
        is_lost = batch["reason"].is_valid().to_numpy()
        is_recovered, is_down = (batch[name].fill_null(False).to_numpy() for name in ("recovered", "node_down"))
        for pairs, one, (near, far) in zip(found, replacements, sides, strict=True):
            rows = np.arange(*np.searchsorted(published, [one.since, one.end + settling]))
            crosses = (near[source[rows]] & far[node[rows]]) | (far[source[rows]] & near[node[rows]])
            waited = (delivered[rows] >= one.end) & ((published[rows] < one.end) | is_recovered[rows])
            if len(rows := rows[crosses & (waited | is_lost[rows]) & ~is_down[rows]]):
                candidates = batch.select(COLUMNS).take(pa.array(rows)).to_pylist()
                pairs += (pair for pair in candidates if not _is_partitioned_elsewhere(pair, one, history.run.deadline))
    return [sorted(pairs, key=lambda pair: (pair["published"], pair["event"], pair["node"])) for pairs in found]


def _is_partitioned_elsewhere(pair: Pair, replacement: Replacement, deadline: float) -> bool:
    """Return whether a pair had no path although the new link came in time, as when its other host is out of range."""
    if pair["reason"] != "partitioned" or pair["detail"] == NO_PATH_IN_LIFETIME:
        return False
    return bool(replacement.end < pair["published"] + deadline)


class _Topology:
    """The tree links and the attachments of roaming clients over time."""

    def __init__(self, history: History) -> None:
        self._history = history
        links = history.tables.read("tree_links", ["i", "j", "up", "down"])
        self._ends = np.column_stack([links["i"].to_numpy(), links["j"].to_numpy()])
        self._up = links["up"].to_numpy()
        self._down = links["down"].to_numpy()
        nodes = history.tables.read("uptime", ["node"])["node"].to_pylist()
        self._host_count = 1 + max([*history.run.hosts, *nodes, int(self._ends.max(initial=0))])

    def sides(self, replacement: Replacement) -> tuple[np.ndarray, np.ndarray]:
        """Return masks of shape (hosts,): the hosts behind the old link, and all others."""
        near = np.zeros(self._host_count, dtype=bool)
        near[replacement.host] = True
        if replacement.kind == "handoff":
            return near, ~near
        at = replacement.noticed if replacement.lost is None else replacement.lost
        for link in self._history.rows("tree_links", "link", replacement.link_ids[0]):
            at = min(at, link["down"])
        neighbors = self._neighbors(at)
        far = np.zeros(self._host_count, dtype=bool)
        if (peer := replacement.old_peer) is not None:
            far[list(_reachable(neighbors, peer, without=replacement.host))] = True
        near[list(_reachable(neighbors, replacement.host, without=peer))] = True
        return near, far

    def _neighbors(self, at: float) -> dict[int, list[int]]:
        edges = self._ends[(self._up <= at) & (at <= self._down)].tolist()
        for device in self._history.run.roaming:
            attachments = self._history.between("device_attached", "node", device, 0.0, at)
            edges += [(device, record["broker"]) for record in attachments[-1:]]
        neighbors = defaultdict(list)
        for i, j in edges:
            neighbors[i].append(j)
            neighbors[j].append(i)
        return neighbors


def _reachable(neighbors: dict[int, list[int]], start: int, without: int | None) -> set[int]:
    reached = {start}
    queue = [start]
    for host in queue:
        for neighbor in neighbors[host]:
            if neighbor != without and neighbor not in reached:
                reached.add(neighbor)
                queue.append(neighbor)
    return reached
