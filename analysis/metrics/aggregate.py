"""Groups the outcomes of a run by class, time, event kind, host and hop count.

Each task calls `partial_counts` on its outcomes, and `merge_counts` combines the results.
"""

import math
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np
import pandas as pd
import pyarrow as pa
import pyarrow.compute as pc

from roamcast.analysis.definitions.facts import AllPairs, Delivered, Flows, percentiles
from roamcast.analysis.definitions.reasons import MAYBE_DELIVERED
from roamcast.analysis.metrics import flows, returns

TIME_TOLERANCE = 2e-6  # s; the rounding error between two recorded times
MAX_BINS = 75
_BIN_WIDTHS = (0.1, 0.2, 0.5, 1, 2, 5, 10, 20, 30, 60, 120, 300, 600, 1800, 3600, 7200, 21600, 86400)  # s
_GROUP_KEYS = {  # by field of Breakdown
    "classes": ["class"],
    "bins": ["bin"],
    "kinds": ["kind"],
    "nodes": ["node"],
    "sources": ["source"],
    "hops": ["hops"],
}
_WITH_LATENCY = ("classes", "kinds", "nodes", "sources")
_SUMS = "expected undecided reachable late delivered repeats impossible early withheld recovered hops_sum".split()


class Breakdown(NamedTuple):
    """Counts of pairs. All frames but `classes` cover only the class "counted". Their columns are:

    expected      all pairs of the group
    undecided     whose subscriber's host may have lost the record of the delivery in a power cut
    reachable     within the physical bound, and not undecided
    repeats       deliveries after the first
    late          delivered after the deadline
    delivered     in time; the remaining columns cover only these pairs
    impossible    delivered before the bound by more than the clock error, or without one
    early         delivered before the publication, by more than the clock error
    withheld      without a latency, because the clock error has no bound
    recovered     by backfill, recovery or handoff
    hops_sum      links crossed
    percentiles   latency percentiles 0 to 100 (s), or None; only in classes, kinds, nodes and sources
    """

    classes: pd.DataFrame  # by `class`: counted, local, node_down or local_down
    bins: pd.DataFrame  # by `bin`, the start (s) of the publication's time bin
    kinds: pd.DataFrame  # by the event's `kind`
    nodes: pd.DataFrame  # by the subscriber's `node`
    sources: pd.DataFrame  # by the publisher's host, `source`
    hops: pd.DataFrame  # delivered pairs by `hops`
    flows: Flows
    arrivals: pa.Table  # returns.samples
    bin_width: float  # s


def partial_counts(outcomes: pa.Table, window: tuple[float, float]) -> dict[str, pa.Table]:
    """Group some outcomes in all ways. The result keeps every latency, so that percentiles are exact."""
    pairs = _indicators(outcomes, window)
    counted = pairs.filter(pc.equal(pairs["class"], "counted"))
    groups = {name: _group(name, pairs if name == "classes" else counted) for name in _GROUP_KEYS}
    return groups | {"flows": flows.samples(outcomes), "arrivals": returns.samples(outcomes)}


def merge_counts(parts: Sequence[Mapping[str, pa.Table]], window: tuple[float, float], grace: float = 0.0) -> Breakdown:
    """Combine one or more results of `partial_counts`, given the run's measurement `window` and `grace` (s)."""
    frames = {name: _merge(name, [part[name] for part in parts]) for name in _GROUP_KEYS}
    frames["hops"] = frames["hops"].dropna(subset="hops")
    samples = pa.concat_tables(part["flows"] for part in parts)
    arrivals = pa.concat_tables(part["arrivals"] for part in parts)
    return Breakdown(
        **frames, flows=flows.flow_facts(samples, window, grace), arrivals=arrivals, bin_width=bin_width(window)
    )


def by_class(outcomes: pa.Table, window: tuple[float, float]) -> pd.DataFrame:
    """Return only `Breakdown.classes`."""
    return _merge("classes", [_group("classes", _indicators(outcomes, window))])


def class_totals(classes: pd.DataFrame, name: str) -> dict[str, Any]:
    """Return a row of `Breakdown.classes`, with zeros if the class is empty."""
    empty: dict[str, Any] = dict.fromkeys(_SUMS, 0) | {"percentiles": None}
    return next((row for row in classes.to_dict("records") if row["class"] == name), empty)


def delivery_facts(row: Mapping[str, Any], radio_known: bool) -> Delivered:
    """Convert a row of a Breakdown frame that has percentiles."""
    return Delivered(
        expected=int(row["expected"]),
        delivered=int(row["delivered"]),
        reachable=row["reachable"] if radio_known else math.nan,
        beyond=int(row["impossible"]) if radio_known else 0,
        latency=row["percentiles"],
        hops=row["hops_sum"],
        recovered=int(row["recovered"]),
        withheld=int(row["withheld"]),
        late=int(row["late"]),
    )


def all_pairs(classes: pd.DataFrame, radio_known: bool) -> AllPairs:
    """Count the decided remote pairs in `Breakdown.classes`, whether or not the subscriber's host stayed up."""
    remote = classes[classes["class"].isin(["counted", "node_down"])]
    reachable = int(remote["reachable"].sum()) if radio_known else math.nan
    pairs = remote["expected"].sum() - remote["undecided"].sum()
    return AllPairs(int(pairs), int(remote["delivered"].sum()), reachable)


def bin_width(window: tuple[float, float]) -> float:
    """Return a round width (s) that divides the window into at most MAX_BINS bins."""
    length = window[1] - window[0]
    return float(next((width for width in _BIN_WIDTHS if length / width <= MAX_BINS), length / 60))


def _indicators(outcomes: pa.Table, window: tuple[float, float]) -> pa.Table:
    """Return the group keys, the latency and the summands of each pair."""

    def values(name: str, default: object = None) -> np.ndarray:
        return np.asarray(outcomes[name] if default is None else outcomes[name].fill_null(default))

    published = values("published")
    delivered = values("delivered")
    latest = delivered + values("clocks_apart", 0.0) + TIME_TOLERANCE  # at which the delivery can have happened
    bound = values("bound", math.inf)
    in_time = values("in_time")
    hops = values("hops", 0)
    undecided = np.asarray(pc.equal(outcomes["detail"], MAYBE_DELIVERED[1]).fill_null(False))
    summands = {
        "expected": np.ones_like(in_time),
        "undecided": undecided,
        "reachable": (bound < math.inf) & ~undecided,
        "late": ~in_time & ~np.isnan(delivered),
        "delivered": in_time,
        "repeats": np.maximum(values("times") - 1, 0),
        "impossible": in_time & ((latest < bound) | (bound == math.inf)),
        "early": in_time & (latest < published),
        "withheld": in_time & np.isnan(values("latency")),
        "recovered": in_time & values("recovered", False),
        "hops_sum": in_time * hops,
    }
    classes = pa.array(["counted", "local", "node_down", "local_down"])
    return pa.table(
        {
            "class": classes.take(values("local") + 2 * values("node_down")),
            "bin": bin_starts(published, window),
            "hops": pa.array(hops, mask=~in_time),
            **{name: outcomes[name] for name in ("kind", "node", "source", "latency")},
            **{name: column.astype(np.int32) for name, column in summands.items()},
        }
    )


def bin_starts(times: np.ndarray, window: tuple[float, float]) -> np.ndarray:
    """Return the start (s) of each time's bin. The last includes the window's end. It rounds as `round_time` does."""
    width = bin_width(window)
    last = max(np.ceil(round((window[1] - window[0]) / width, 9)) - 1, 0)
    starts: np.ndarray = window[0] + width * np.minimum(np.floor(np.round((times - window[0]) / width, 9)), last)
    return starts.round(9)


def _group(name: str, pairs: pa.Table) -> pa.Table:
    keys = _GROUP_KEYS[name]
    functions = dict.fromkeys(_SUMS, "sum")
    if name in _WITH_LATENCY:
        functions["latency"] = "list"
    groups = pairs.group_by(keys, use_threads=False).aggregate(list(functions.items()))
    return groups.rename_columns([*keys, *functions])


def _merge(name: str, parts: Sequence[pa.Table]) -> pd.DataFrame:
    table = pa.concat_tables(parts)
    keys = _GROUP_KEYS[name]
    groups = table.select([*keys, *_SUMS]).to_pandas().groupby(keys, dropna=False)
    merged = groups.sum().reset_index()
    if name in _WITH_LATENCY:
        latencies: list[list[np.ndarray]] = [[] for _ in range(len(merged))]
        for group, latency in zip(groups.ngroup(), table["latency"], strict=True):
            latencies[group].append(latency.values.drop_null().to_numpy())
        merged["percentiles"] = [percentiles(np.concatenate(arrays)) for arrays in latencies]
    return merged
