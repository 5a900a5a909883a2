"""The delivery outcomes counted in every way the report shows: by each task for its events, then put together."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, NamedTuple

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

if TYPE_CHECKING:
    import pandas as pd

PERCENTS = np.arange(101)
RECORDED = 2e-6  # s that two times in records may be off each other
WAYS = {
    "whole": [],
    "bin": ["bin"],
    "reason": ["reason", "detail"],
    "kind": ["kind"],
    "node": ["node"],
    "source": ["source"],
    "hops": ["hops"],
}
_SPREAD = ("whole", "kind", "node", "source")  # those of which latencies are told
_SUMS = ["delivered", "repeats", "impossible", "early", "withheld", "recovered", "hops_sum"]


class Breakdown(NamedTuple):
    """Frames with `expected`, `delivered` (in time), `reachable` (by the bound), `impossible` (delivered before
    the bound, or without one), `early` (before the publication by more than the
    clocks may differ), `withheld` (in time, and the clocks may differ by more than the delay, so that there is no
    latency), `recovered` and `repeats`; those of classes, kinds, nodes and sources also with `percentiles`, the
    latency's percentiles 0, 1, .. 100 in s (None where nothing was delivered). Only pairs whose hosts were up
    throughout and whose client is not at the publisher's own node, except `classes`."""

    classes: pd.DataFrame  # by `class`: counted, local, node_down, local_down; also `hops_sum`
    bins: pd.DataFrame  # by `bin`, start of the bin in s
    reasons: pd.DataFrame  # lost pairs by `reason`, `detail`
    kinds: pd.DataFrame  # by `kind`
    nodes: pd.DataFrame  # by subscriber's `node`
    sources: pd.DataFrame  # by publisher's `source`
    hops: pd.DataFrame  # delivered pairs by `hops`
    bin_width: float  # s


def count(outcomes: pa.Table, window: tuple[float, float]) -> dict[str, pa.Table]:
    """Some rows of the table `outcomes`, counted in all ways at once: way -> its sums."""
    number = pa.int64()
    at, in_time, bound = outcomes["published"], outcomes["in_time"], outcomes["bound"]
    beyond = pc.or_kleene(pc.is_null(bound), pc.less(outcomes["delivered"], pc.subtract(bound, RECORDED)))
    hops = pc.if_else(in_time, outcomes["hops"], pa.scalar(None, number))
    pairs = pa.table(
        {
            "class": pc.if_else(
                outcomes["node_down"],
                pc.if_else(outcomes["local"], "local_down", "node_down"),
                pc.if_else(outcomes["local"], "local", "counted"),
            ),
            "bin": _bins(at.to_numpy(), window),
            **{name: outcomes[name] for name in ("reason", "detail", "kind", "node", "source")},
            "hops": hops,
            "delivered": in_time.cast(number),
            "reachable": bound,
            "latency": outcomes["latency"],
            "repeats": pc.max_element_wise(pc.subtract(outcomes["times"], 1), 0),
            "impossible": pc.and_(in_time, pc.fill_null(beyond, False)).cast(number),
            "early": pc.and_(
                in_time,
                pc.fill_null(
                    pc.less(
                        pc.add(outcomes["delivered"], pc.fill_null(outcomes["clocks_apart"], 0.0)),
                        pc.subtract(at, RECORDED),
                    ),
                    False,
                ),
            ).cast(number),
            "withheld": pc.and_(in_time, pc.is_null(outcomes["latency"])).cast(number),
            "recovered": pc.and_(in_time, pc.fill_null(outcomes["recovered"], False)).cast(number),
            "hops_sum": hops,
        }
    )
    found = {}
    for way, by in WAYS.items():
        keys = ["class", *by]
        rows = pairs if way == "whole" else pairs.filter(pc.equal(pairs["class"], "counted"))
        spread = [("latency", "list")] if way in _SPREAD else []
        found[way] = (
            rows.group_by(keys)
            .aggregate([([], "count_all"), ("reachable", "count"), *((name, "sum") for name in _SUMS), *spread])
            .rename_columns([*keys, "expected", "reachable", *_SUMS, *(["latency"] if spread else [])])
        )
    return found


def _bins(at: np.ndarray, window: tuple[float, float]) -> np.ndarray:
    """The start (s) of each time's bin. The window's end belongs to the last. Rounded as by timeline.moment."""
    width = bin_width(window)
    last = max(np.ceil(round((window[1] - window[0]) / width, 9)) - 1, 0)
    starts: np.ndarray = window[0] + width * np.minimum(np.floor(np.round((at - window[0]) / width, 9)), last)
    return starts.round(9)


def breakdown(whole: dict[str, pd.DataFrame], window: tuple[float, float]) -> Breakdown:
    """whole: way -> the result of `together`."""
    return Breakdown(
        whole["whole"],
        whole["bin"],
        whole["reason"][whole["reason"]["reason"].notna()],
        whole["kind"],
        whole["node"],
        whole["source"],
        whole["hops"][whole["hops"]["hops"].notna()],
        bin_width(window),
    )


def together(way: str, parts: Sequence[pa.Table]) -> pd.DataFrame:
    """Add up one way's counts of all parts of the outcomes, and reduce their latencies to percentiles."""
    table, keys = pa.concat_tables(parts), ["class", *WAYS[way]]
    counts = table.select([name for name in table.column_names if name != "latency"]).to_pandas()
    rows = counts.groupby(keys, dropna=False)
    found = rows.sum(min_count=1).reset_index()
    if way in _SPREAD:
        taken = [latency.values.drop_null().to_numpy() for latency in table["latency"]]
        found["percentiles"] = [_percentiles([taken[row] for row in group.index]) for _, group in rows]
    return found if way == "whole" else found.drop(columns="hops_sum")


def _percentiles(latencies: list[np.ndarray]) -> np.ndarray | None:
    values = np.concatenate(latencies)
    return np.percentile(values, PERCENTS) if len(values) else None


def bin_width(window: tuple[float, float]) -> float:
    """A round number of s that cuts the window into 30 to 75 bins."""
    span = max(window[1] - window[0], 0.0)
    for width in (0.1, 0.2, 0.5, 1, 2, 5, 10, 20, 30, 60, 120, 300, 600, 1800, 3600, 7200, 21600, 86400):
        if span / width <= 75:
            return float(width)
    return span / 60
