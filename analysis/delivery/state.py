"""The state of the network against which events are evaluated."""

from __future__ import annotations

from collections.abc import Collection
from typing import NamedTuple

import pandas as pd

from roamcast import mobility
from roamcast.analysis.delivery import evidence
from roamcast.analysis.delivery.constraints import Filters
from roamcast.analysis.delivery.expected import Wishes
from roamcast.analysis.delivery.loss_causes import Evidence
from roamcast.analysis.delivery.safety import Ends
from roamcast.analysis.io.ingest import Ingest
from roamcast.analysis.io.run import Rules, Run
from roamcast.analysis.network import intervals, roaming
from roamcast.analysis.network.attachments import Attached
from roamcast.analysis.network.fragments import Forest, Standings
from roamcast.analysis.network.reachability import ContactGraph
from roamcast.analysis.quality.outsiders import Outsiders
from roamcast.analysis.stabilization.table_audit import Gaps


class NetworkState(NamedTuple):
    """What is known of the run when its events are judged."""

    rules: Rules
    wishes: Wishes
    filters: Filters
    graph: ContactGraph  # what the radio connected
    forest: Forest  # tree links, and attachments of clients that roam
    standings: Standings
    evidence: Evidence
    ends: Ends
    attached: Attached | None  # to brokers, where clients roam
    sessions: Attached | None  # with brokers
    gaps: Gaps | None = None  # where tables were corrupted
    unseen: frozenset[int] = frozenset()  # nodes without records


def build_state(
    run: Run,
    found: Ingest,
    spans: intervals.Intervals,
    cut: pd.DataFrame,
    hosts: int,
    attached: pd.DataFrame | None,
    end: float,
    outside: Outsiders,
    gaps: Gaps | None,
    movement: mobility.Movement | None,
) -> NetworkState:
    """What every task that judges events has a copy of."""
    tables, links = found.tables, spans.tree_links
    sessions = None if attached is None else roaming.sessions(tables, spans.lives, end)
    if attached is not None:  # an event's way begins or ends with one
        links = pd.concat([links, roaming.as_links(attached)], ignore_index=True)
    filters = tables["subscribed"].drop_duplicates("hash")
    stopped = tables["node_stopped"]
    numbers = found.sums["numbers"]
    ends = Ends(
        _lossy(run),
        {f"{node}.{epoch}" for node, epoch in zip(stopped["node"], stopped["epoch"], strict=True)},
        {} if numbers.empty else numbers.groupby("life")["number"].max().to_dict(),
        {} if numbers.empty else numbers.groupby("life")["first"].min().to_dict(),
    )
    return NetworkState(
        run.rules,
        Wishes(spans.wants, spans.held, spans.lives),
        Filters(dict(zip(filters["hash"], filters["constraints"], strict=True))),
        ContactGraph.of(outside.without_bystanders(spans.radio_links), spans.lives, hosts),
        Forest(links, spans.tree_ends),
        Standings(tables["tree_state"].sort_values(["node", "t", "line"])),
        evidence.evidence(run, found, spans, cut),
        ends,
        None if attached is None else Attached(attached, run.roaming),
        None if sessions is None else Attached(sessions),
        gaps=gaps,
        unseen=outside.brokers | outside.devices,
    )


def _lossy(run: Run) -> Collection[int] | None:
    """Hosts of whose records the last may be lost; None for all."""
    return run.silent if run.in_order and run.world != "field" else None
