"""Splits the lost and held-up pairs by what would have had to be better (docs/concepts/disruptions.md)."""

import math
from collections.abc import Mapping, Sequence
from itertools import pairwise
from typing import TYPE_CHECKING, Any

import pandas as pd

from roamcast.analysis.definitions.reasons import PARTS
from roamcast.analysis.disruptions.episodes import Span, covered
from roamcast.analysis.io.schema import arrow_schema

if TYPE_CHECKING:
    from roamcast.analysis.delivery.evidence import Evidence
    from roamcast.analysis.disruptions.waits import Wait

type Shares = dict[str, float]  # by part; they add up to 1
# Any other reason, and a delay, leave the part to the phases of the pair's disruption.
_PART_BY_REASON = {
    **dict.fromkeys(("link_broke", "node_down"), "detection"),
    **dict.fromkeys(("tree_repair", "separate_trees"), "search"),
    **dict.fromkeys(("stale_route", "not_forwarded", "selfish", "corrupted", "rejected"), "routes"),
    **dict.fromkeys(("congestion", "overflow"), "congestion"),
    **dict.fromkeys(("radio", "weak_link"), "radio"),
    **dict.fromkeys(("withheld", "subscriber_down"), "return"),
}


def split_budget(
    waits: Sequence[Wait], disruptions: pd.DataFrame, evidence: Evidence, radio_known: bool
) -> tuple[pd.DataFrame, dict[Wait, str]]:
    """Return the table `budget`, and each wait's part. A delay is shared among parts; its pair goes to the largest."""
    known = list(PARTS)
    if evidence.middleware or not radio_known:
        known = ["unavoidable", "unknown"] if radio_known else ["unknown"]
    totals = {part: dict.fromkeys(arrow_schema("budget").names[1:], 0.0) for part in known}
    rows = {row["id"]: row for row in disruptions.to_dict("records")}
    parts = {}
    for wait in sorted(waits, key=lambda wait: (wait.published, wait.source)):  # as the forest is quickest
        shares = {"unknown" if wait.is_avoidable else "unavoidable": 1.0}
        if wait.is_avoidable and len(known) == len(PARTS):
            shares = _shares(wait, rows[wait.episode.id] if wait.episode else None, evidence)
        part = parts[wait] = max(shares, key=shares.__getitem__)
        totals[part]["delayed_pairs" if wait.in_time else "lost_pairs"] += 1
        totals[part]["lost_expected_pairs"] += not wait.in_time and not wait.node_down
        for name, share in shares.items():
            totals[name]["delay_seconds"] += share * wait.avoidable_delay
        if radio_known:
            totals["unavoidable"]["delay_seconds"] += wait.held_up - wait.avoidable_delay
    table = pd.DataFrame.from_dict(totals, orient="index").reindex(list(PARTS)).round(6)
    return table.reset_index(names="part"), parts


def _shares(wait: Wait, disruption: Mapping[str, Any] | None, evidence: Evidence) -> Shares:
    """Return the parts of an avoidable wait."""
    episode = wait.episode
    if episode and episode.is_return_of(wait.source, wait.node):
        if episode.broke <= wait.due or wait.reason in (None, "node_down"):
            return {"return": 1.0}
    if wait.reason in _PART_BY_REASON:
        return {_PART_BY_REASON[wait.reason]: 1.0}
    if wait.reason == "no_end_to_end_path":  # With a path, one of its links was one-way.
        return {"routes" if wait.connected else "carrying": 1.0}
    if wait.in_time and _is_congested(wait, evidence):
        return {"congestion": 1.0}
    if math.isnan(wait.delivered):
        if disruption and not math.isnan(disruption["search_seconds"]):
            return {next(part for part, (_, end) in _phases(disruption).items() if wait.due < end): 1.0}
        return {"search" if wait.reason == "handoff" else "unknown": 1.0}
    return _shares_of_delay(wait, disruption)


def _shares_of_delay(wait: Wait, disruption: Mapping[str, Any] | None) -> Shares:
    """Divide the time from the bound to the delivery. The bound assumes that hosts carry events between partitions."""
    phases = {"search" if disruption else "radio": (-math.inf, math.inf)}
    if disruption and not math.isnan(disruption["search_seconds"]):
        phases = _phases(disruption)
    with_path = [*wait.interrupted, (wait.until, wait.delivered)]
    total = max(wait.delivered - wait.due, 1e-6)
    shares = {part: covered(with_path, max(start, wait.due), end) / total for part, (start, end) in phases.items()}
    return shares | {"carrying": max(1 - sum(shares.values()), 0.0)}


def _is_congested(wait: Wait, evidence: Evidence) -> bool:
    """A node's queue also grows behind a dead link, so in a disruption only a full channel counts."""
    radios, nodes = evidence.congestion
    if not radios and not nodes:
        return False
    path = evidence.forest.path(wait.source, wait.node, wait.published) or []
    hosts = {wait.source, wait.node, *(hop.near for hop in path)}
    span = wait.published, wait.delivered
    return radios.overlap(hosts, *span) or (wait.episode is None and nodes.overlap(hosts, *span))


def _phases(row: Mapping[str, Any]) -> dict[str, Span]:
    """Return the time (s) of each part in a row of `disruptions`, in their order."""
    joined = _first(row["bypassed"], row["joined"])
    searched = _first(joined, row["restarted"])
    detected = -math.inf if row["kind"] == "startup" else _first(row["search_began"], searched)
    times = pairwise([-math.inf, detected, searched, joined, math.inf])
    return dict(zip(("detection", "search", "return", "routes"), times, strict=True))


def _first(*times: float) -> float:
    """Return the earliest of the times that are known, or inf."""
    return min((t for t in times if not math.isnan(t)), default=math.inf)
