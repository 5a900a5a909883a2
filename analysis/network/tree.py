"""Statistics of the overlay tree: repairs, merges, elections, link exchanges and fragments over time.

The protocol is that of cugola-murphy-picco-mobile-environment, section 5.1.1.
"""

import math
from collections import Counter
from collections.abc import Iterable
from typing import NamedTuple

import numpy as np
import pandas as pd

from roamcast.analysis.definitions.facts import Exchanges, percentiles
from roamcast.analysis.network.intervals import Tables
from roamcast.analysis.network.timeline import Window, in_window, within

MAX_SAMPLES = 1200
SAMPLES_PER_BATCH = 50  # bounds the memory for large networks
PLANNED = ("exchanged", "suspended")  # the reasons for a link that was closed on purpose
_REFUSED = ["busy", "no_path", "refused"]  # outcomes of an exchange that changed nothing


class LinkChanges(NamedTuple):
    """Counts of tree links and elections."""

    gained: int
    lost: dict[str, int]  # by the reason at the end that closed first, in descending order
    elections: int

    @property
    def broken(self) -> int:
        """The number of links that were lost and not closed on purpose."""
        return sum(count for reason, count in self.lost.items() if reason not in PLANNED)


def link_changes(tables: Tables, window: Window) -> LinkChanges:
    """Count the changes in the window. A link changes with the first of its two ends."""
    gained = within(_first_by_link(tables["link_gained"]), window)
    lost = within(_first_by_link(tables["link_lost"]), window)
    ended = _begun_within(tables["repair_ended"], window)
    reasons = dict(Counter(sorted(lost["reason"])).most_common())
    return LinkChanges(len(gained), reasons, int((ended["outcome"] == "elected").sum()))


def _first_by_link(records: pd.DataFrame) -> pd.DataFrame:
    return records.sort_values(["t", "line"]).drop_duplicates("link")


def _begun_within(ended: pd.DataFrame, window: Window) -> pd.DataFrame:
    """Return the records that end a repair or an exchange which began in the window, `seconds` earlier."""
    return ended[in_window((ended["t"] - ended["seconds"]).astype(float).round(6), window)]


def repairs(tables: Tables, window: Window) -> pd.DataFrame:
    """Return `count` and the durations `median`, `p95` and `max` (s) by `cause` and `outcome`.

    Repairs count if they began in the window. Those that never ended have the outcome "open".
    """
    ended = _begun_within(tables["repair_ended"], window)
    rows = []
    for (cause, outcome), seconds in ended.groupby(["cause", "outcome"])["seconds"]:
        rows.append((cause, outcome, len(seconds), *np.percentile(seconds, [50, 95, 100])))
    unfinished = Counter(within(tables["repair_started"], window)["cause"]) - Counter(ended["cause"])
    rows += [(cause, "open", count, np.nan, np.nan, np.nan) for cause, count in unfinished.items()]
    rows.sort(key=lambda row: (row[0], -row[2]))
    return pd.DataFrame(rows, columns=["cause", "outcome", "count", "median", "p95", "max"])


def joins(tables: Tables, cause: str, window: Window) -> pd.DataFrame:
    """Return the records `repair_ended` of the window's searches that joined a tree, for a "repair" or a "merge"."""
    ended = _begun_within(tables["repair_ended"], window)
    return ended[(ended["cause"] == cause) & (ended["outcome"] == "joined")]


def seeking_times(tables: Tables, window: Window) -> np.ndarray:
    """Return the percentiles 0 to 100 of the time (s) from noticing a lost link until joining; empty if none."""
    times = percentiles(joins(tables, "repair", window)["seconds"].to_numpy(float))
    return np.array([]) if times is None else times


def exchange_facts(tables: Tables, window: Window, enabled: bool) -> Exchanges | None:
    """Summarize the exchanges that began in the window. None if exchanges cannot occur."""
    started = len(within(tables["exchange_started"], window))
    ended = _begun_within(tables["exchange_ended"], window)
    if ended.empty:
        return Exchanges(0, 0, 0, 0.0, 0, 0.0, started) if enabled or started else None
    attempts = ended[ended["initiator"]]
    done = attempts["outcome"] == "done"
    refused = attempts["outcome"].isin(_REFUSED)
    return Exchanges(
        done=int(done.sum()),
        refused=int(refused.sum()),
        fell_back=int((~done & ~refused).sum()),
        seconds=float(attempts.loc[done, "seconds"].sum()),
        queued=int(ended["queued"].sum()),
        queued_seconds=float(ended["queued_seconds"].sum()),
        unfinished=max(started - len(attempts), 0),
    )


def sample_shape(
    uptime: pd.DataFrame,
    contacts: pd.DataFrame,
    links: pd.DataFrame,
    times: np.ndarray,
    hosts: int,
    suspensions: pd.DataFrame | None = None,
) -> pd.DataFrame:
    """Sample the network at these `times` (s). Host ids are below `hosts`.

    Columns: `t`, `hosts` that were up, radio `partitions` and tree `fragments` (single hosts count), `cycles` (links
    beyond those of a forest), `radio_pairs` (of hosts connected by radio) and `tree_pairs` (those also in one tree).
    During its `suspensions` (modes.py), a host is in no fragment or pair.
    """
    rows = []
    for offset in range(0, len(times), SAMPLES_PER_BATCH):
        batch = times[offset : offset + SAMPLES_PER_BATCH]
        running = np.zeros((len(batch), hosts), dtype=bool)
        samples, active = _active(uptime, batch)
        running[samples, uptime["node"].to_numpy(np.int64)[active]] = True
        on_tree = running.copy()
        if suspensions is not None:
            samples, active = _active(suspensions, batch)
            on_tree[samples, suspensions["node"].to_numpy(np.int64)[active]] = False
        partitions, _ = _components(contacts, batch, hosts)
        fragments, link_counts = _components(links, batch, hosts)
        for index, t in enumerate(batch):
            up = running[index]
            cycles = link_counts[index] - (hosts - len(set(fragments[index].tolist())))
            radio = partitions[index, on_tree[index]].tolist()
            tree = fragments[index, on_tree[index]].tolist()
            pairs = _equal_pairs(radio), _equal_pairs(zip(radio, tree, strict=True))
            rows.append((t, int(up.sum()), len(set(partitions[index, up].tolist())), len(set(tree)), cycles, *pairs))
    counts = ["hosts", "partitions", "fragments", "cycles", "radio_pairs", "tree_pairs"]
    return pd.DataFrame(rows, columns=["t", *counts]).astype({"t": float, **dict.fromkeys(counts, int)})


def _equal_pairs(labels: Iterable[object]) -> int:
    return sum(math.comb(size, 2) for size in Counter(labels).values())


def sample_times(end: float) -> np.ndarray:
    """Return a time in every second until `end` (s), but at most MAX_SAMPLES."""
    if end <= MAX_SAMPLES:
        return np.arange(0.5, end)
    # Long equal steps would alias with a trace's time slots, so the golden ratio shifts each sample within its step.
    steps = np.arange(MAX_SAMPLES)
    return np.asarray((steps + (0.5 + steps * (5**0.5 - 1) / 2) % 1) * end / MAX_SAMPLES)


def _active(intervals: pd.DataFrame, times: np.ndarray) -> tuple[np.ndarray, ...]:
    """Return the index arrays (sample, row) of all combinations with up <= time < down."""
    up = intervals["up"].to_numpy(float)
    down = intervals["down"].to_numpy(float)
    samples, rows = np.nonzero((up <= times[:, None]) & (times[:, None] < down))
    return samples, rows


def _components(links: pd.DataFrame, times: np.ndarray, hosts: int) -> tuple[np.ndarray, np.ndarray]:
    """Return the component labels (times, hosts) and the numbers of distinct edges (times,).

    One graph holds a copy of all hosts for each time, because a call of SciPy costs more than a small search.
    """
    from scipy.sparse import csgraph, csr_array  # slow to import, and `--measure` never gets here

    samples, rows = _active(links, times)
    i, j = (samples * hosts + links[end].to_numpy(np.int64)[rows] for end in "ij")
    graph = csr_array((np.ones(len(rows)), (i, j)), shape=(len(times) * hosts,) * 2)
    labels = csgraph.connected_components(graph, directed=False)[1]
    return labels.reshape(len(times), hosts), np.diff(graph.indptr[hosts * np.arange(len(times) + 1)])
