"""Outages: the time from the opening of a gap in the tree until the gap's two ends are in one tree again.

A tree link that loses radio contact leaves one gap, and a host that goes down with k tree neighbors leaves k - 1.
The world records the loss, and the nodes notice it later. Only tree links with radio contact count as connecting.
An outage is censored if the radio partitions its ends or the run ends. Its duration then enters the Kaplan-Meier
estimator (J. American Statistical Association 53, 1958) as a lower bound.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping

import numpy as np
import pandas as pd

from roamcast.analysis.definitions.facts import Outages
from roamcast.analysis.network.intervals import iter_rows
from roamcast.analysis.network.timeline import intersect, overlapping

REPAIRABLE = ["joined", "path_lost", "ended", "suspended"]  # outcomes of outages whose ends still had a radio path
PROMPT = 2.0  # s; the target time for a repair
_UP, _DOWN, _OUTAGE = range(3)  # the order within one instant, since intervals are closed
_GAP = {
    "link": object,
    "i": "int64",
    "j": "int64",
    "cause": object,
    "departed": "Int64",
    "lost": float,
    "noticed": float,
    "seconds": float,
}


def find_outages(
    tree_links: pd.DataFrame,
    contacts: pd.DataFrame,
    uptime: pd.DataFrame,
    end: float,
    departures: Mapping[tuple[int, float], str],
    closings: pd.DataFrame,
) -> pd.DataFrame:
    """Return the table `outages`, without `in_window`.

    `departures` is from `uptime.departures`, and `closings` are the `link_lost` records. The outcomes are:

        joined      the ends were in one tree again after `seconds`
        no_path     no radio path connected the ends at the time of the loss
        path_lost   the last radio path broke after `seconds`
        ended       the run ended after `seconds`
        returned    the contact returned after `seconds`, before either end closed the link

    A link that closes while it has contact causes no outage, and neither does the departure of a leaf.
    """
    working = intersect(overlapping(tree_links, contacts, ["i", "j"]))
    gaps = [*_contact_losses(tree_links, contacts, uptime, end), *_departure_gaps(working, departures, closings)]
    losses = pd.DataFrame(gaps, columns=list(_GAP)).astype(_GAP)
    seconds = losses["seconds"].to_numpy(float, copy=True)
    outcomes = np.full(len(losses), "returned", dtype=object)
    lost = losses["lost"].tolist()
    for row, t, outcome in _follow(losses[np.isnan(seconds)], contacts, working, end):
        seconds[row] = t - lost[row]
        outcomes[row] = outcome
    return losses.assign(seconds=seconds, outcome=outcomes).sort_values(["lost", "link"], ignore_index=True)


def censor_at_suspensions(outages: pd.DataFrame, suspensions: pd.DataFrame) -> pd.DataFrame:
    """Return the outages, ended with the outcome `suspended` where an end left the tree to broadcast (modes.py)."""
    starts = suspensions.groupby("node")["up"].agg(list).to_dict()
    censored = outages.copy()
    for row, i, j, lost, seconds in outages[["i", "j", "lost", "seconds"]].itertuples():
        if waits := [t - lost for host in (i, j) for t in starts.get(host, ()) if lost <= t < lost + seconds]:
            censored.loc[row, ["seconds", "outcome"]] = min(waits), "suspended"
    return censored


def _contact_losses(
    tree_links: pd.DataFrame, contacts: pd.DataFrame, uptime: pd.DataFrame, end: float
) -> Iterator[tuple[object, ...]]:
    """Yield the _GAP of each tree link that lost contact. `seconds` is NaN unless the contact returned in time."""
    contacts = contacts.sort_values(["i", "j", "up"])
    contacts = contacts.assign(next_up=contacts.groupby(["i", "j"])["up"].shift(-1))
    joined = overlapping(tree_links, contacts, ["i", "j"])
    stops = set(iter_rows(uptime, "node", "down"))
    for link, i, j, closed, lost, next_up in iter_rows(joined, "link", "i", "j", "down", "down2", "next_up"):
        if lost >= min(closed, end) or (i, lost) in stops or (j, lost) in stops:
            continue
        returned = next_up <= closed
        unnoticed = returned or closed >= end or (i, closed) in stops or (j, closed) in stops
        noticed = np.nan if unnoticed else closed
        yield link, i, j, "radio", None, lost, noticed, next_up - lost if returned else np.nan


def _departure_gaps(
    working: pd.DataFrame, departures: Mapping[tuple[int, float], str], closings: pd.DataFrame
) -> Iterator[tuple[object, ...]]:
    """Yield the _GAP between a departed host's lowest neighbor over a `working` tree link and each of the others.

    Adjacent hosts that go down in the same instant count as one, so both ends of a gap are always up.
    """
    closed = {(node, link): t for node, link, t in iter_rows(closings, "node", "link", "t")}
    broken = defaultdict(list)  # by host and time of departure: the neighbors, each with its link
    for link, i, j, down in iter_rows(working, "link", "i", "j", "down"):
        for host, neighbor in ((i, j), (j, i)):
            if (host, down) in departures:
                broken[host, down].append((neighbor, link))
    for first, lost in list(broken):
        group = [first]
        survivors = []
        for host in group:
            for neighbor, link in broken.pop((host, lost), ()):
                if (neighbor, lost) in departures:
                    group.append(neighbor)
                else:
                    survivors.append((neighbor, link, host))
        survivors.sort()
        for j, link, departed in survivors[1:]:
            i, first_link, _ = survivors[0]
            noticed = np.fmin(closed.get((i, first_link), np.nan), closed.get((j, link), np.nan))
            yield link, i, j, departures[departed, lost], departed, lost, noticed, np.nan


def _follow(
    losses: pd.DataFrame, contacts: pd.DataFrame, working: pd.DataFrame, end: float
) -> Iterator[tuple[int, float, str]]:
    """Replay all changes of the radio and of the `working` tree links. Yield (row, time, outcome) for each loss."""
    radio = _Multigraph()
    tree = _Multigraph()
    ends = dict(zip(losses.index, iter_rows(losses, "i", "j"), strict=True))
    changes = [(lost, _OUTAGE, tree, ends[row], row) for row, lost in losses["lost"].items()]
    for graph, intervals in ((radio, contacts), (tree, working)):
        for i, j, up, down in iter_rows(intervals, "i", "j", "up", "down"):
            changes += [(up, _UP, graph, (i, j), None), (down, _DOWN, graph, (i, j), None)]
    pending: dict[int, set[tuple[int, int]]] = {}  # a radio path between the ends of each current outage
    for t, change, graph, (i, j), row in sorted(changes, key=lambda change: change[:2]):
        if t >= end:
            break
        if change == _OUTAGE:
            if j in tree.search(i):
                yield row, t, "joined"
            elif path := radio.path(i, j):
                pending[row] = path
            else:
                yield row, t, "no_path"
            continue
        graph.update(i, j, 1 if change == _UP else -1)
        if change == _UP and graph is tree and pending:
            fragment = tree.search(i)
            for row in [row for row in pending if all(host in fragment for host in ends[row])]:
                del pending[row]
                yield row, t, "joined"
        elif change == _DOWN and graph is radio:
            for row in [row for row, path in pending.items() if (i, j) in path]:
                pending[row] = radio.path(*ends[row])
                if not pending[row]:
                    del pending[row]
                    yield row, t, "path_lost"
    yield from ((row, end, "ended") for row in pending)


class _Multigraph:
    """An undirected graph that counts parallel edges."""

    def __init__(self) -> None:
        self._edges: defaultdict[int, Counter[int]] = defaultdict(Counter)

    def update(self, i: int, j: int, count: int) -> None:
        for near, far in ((i, j), (j, i)):
            self._edges[near][far] += count
            if not self._edges[near][far]:
                del self._edges[near][far]

    def search(self, start: int) -> dict[int, int]:
        """Return the breadth-first predecessor of each host that `start` reaches."""
        predecessors = {start: start}
        queue = [start]
        for near in queue:
            for far in self._edges[near]:
                if far not in predecessors:
                    predecessors[far] = near
                    queue.append(far)
        return predecessors

    def path(self, i: int, j: int) -> set[tuple[int, int]]:
        """Return the edges of a shortest path, each with its lower id first; empty if there is no path."""
        predecessors = self.search(i)
        edges = set()
        while j != i and j in predecessors:
            edges.add((min(j, predecessors[j]), max(j, predecessors[j])))
            j = predecessors[j]
        return edges


def outage_facts(outages: pd.DataFrame) -> Outages:
    """Summarize the result of `find_outages`."""
    counted = outages[outages["outcome"].isin(REPAIRABLE)].sort_values("seconds")
    seconds = counted["seconds"].to_numpy(float)
    joined = (counted["outcome"] == "joined").to_numpy()
    surviving = survival(seconds, joined)

    # The estimate is undefined beyond the longest observation, unless it has reached zero.
    defined = len(counted) and (seconds[-1] >= PROMPT or surviving[-1] == 0)
    outcomes = Counter(outages["outcome"])
    return Outages(
        counted=len(counted),
        departures=int((counted["cause"] != "radio").sum()),
        median=survival_quantile(seconds, surviving, 0.5),
        p95=survival_quantile(seconds, surviving, 0.95),
        worst=float(max(seconds, default=np.nan)),
        prompt=1 - float(surviving[seconds <= PROMPT].min(initial=1.0)) if defined else np.nan,
        noticed=float((counted["noticed"] - counted["lost"]).dropna().median()),
        censored=int((~joined).sum()),
        no_path=outcomes["no_path"],
        returned=outcomes["returned"],
    )


def survival(seconds: np.ndarray, joined: np.ndarray) -> np.ndarray:
    """Return the Kaplan-Meier survival function at each of the ascending `seconds`. All shapes are (n,).

    Durations that are not `joined` are censored. Equals `scipy.stats.ecdf`, whose import takes half a second.
    """
    if not len(seconds):
        return np.zeros(0)
    durations, offsets = np.unique(seconds, return_index=True)
    at_risk = len(seconds) - offsets
    return np.cumprod(1 - np.add.reduceat(joined, offsets) / at_risk)[np.searchsorted(durations, seconds)]


def survival_quantile(seconds: np.ndarray, surviving: np.ndarray, share: float) -> float:
    """Return the time (s) by which this share has ended, given the result of `survival`. NaN if it never has."""
    return float(min(seconds[surviving <= 1 - share + 1e-12], default=np.nan))
