"""What losses.py goes by beside the records that name events: put together once for a run, for every task that
judges."""

from __future__ import annotations

import math
from collections.abc import Mapping
from typing import Any

import pandas as pd

from roamcast.analysis.delivery.loss_causes import Evidence, Passed, Rejections, Span
from roamcast.analysis.io.ingest import Ingest
from roamcast.analysis.io.run import Run
from roamcast.analysis.network import uptime
from roamcast.analysis.network.intervals import Intervals
from roamcast.topologies.validation.stabilization import floods


def evidence(run: Run, found: Ingest, spans: Intervals, cut: pd.DataFrame) -> Evidence:
    """`run` has its end; `cut`: lives.cut_short."""
    tables = found.tables
    ended = (
        {} if run.treeless else dict.fromkeys(run.silent, -math.inf) | uptime.broken_off(run, found, spans.lives, cut)
    )
    overflows = found.sums["radio_overflow"]
    full: dict[int, list[float]] = {} if overflows.empty else overflows.groupby("host")["t"].agg(list).to_dict()
    return Evidence(
        tables["link_lost"].groupby(["node", "link"])["t"].min().to_dict(),
        spans.tree_links.groupby("link")["up"].min().to_dict(),
        _held_back(tables),
        ended,
        full,
        not floods(run.scenario.get("node", {})),
        {
            way: Rejections(frozenset(rows["event"]), sorted(rows["t"]))
            for way, rows in tables["event_rejected"].groupby(["node", "giver"])
        },
        _passed(found.sums["passed"], ["node", "from"]),
        _passed(found.sums["passed"], ["node", "from", "to"]),
    )


def _passed(parts: pd.DataFrame, by: list[str]) -> dict[Any, Passed]:
    if parts.empty:
        return {}
    latest = parts.groupby(by)[["t", "published"]].max()
    return {end: Passed(t, published) for end, t, published in latest.itertuples()}


def _held_back(tables: Mapping[str, pd.DataFrame]) -> dict[tuple[int, str], Span]:
    """(host, link) -> since the host opened the link, until it had told it all that was wanted."""

    def first(kind: str) -> dict[tuple[int, str], float]:
        found: dict[tuple[int, str], float] = tables[kind].groupby(["node", "link"])["t"].min().to_dict()
        return found

    gained, lost, released = first("link_gained"), first("link_lost"), first("subscriptions_released")
    found = {}
    for t, node, link, held in tables["link_activated"][["t", "node", "link", "held"]].itertuples(index=False):
        end = released.get((node, link), lost.get((node, link), math.inf)) if held else t
        found[node, link] = gained.get((node, link), t), end
    return found
