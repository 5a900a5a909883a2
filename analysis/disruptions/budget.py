"""Splits the lost and held-up pairs by what would have had to be better (docs/concepts/disruptions.md)."""

import math
from collections.abc import Mapping, Sequence
from itertools import pairwise
from operator import attrgetter
from typing import Any

import pandas as pd

from roamcast.analysis.definitions.reasons import PARTS
from roamcast.analysis.delivery.evidence import Evidence
from roamcast.analysis.disruptions.episodes import Span, covered, earliest
from roamcast.analysis.disruptions.waits import Wait, count_columns
from roamcast.analysis.io.schema import arrow_schema

type Shares = dict[str, float]  # by part; they add up to 1
_ALWAYS = -math.inf, math.inf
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
    is_detailed = radio_known and not evidence.middleware
    known = ["unknown"]
    if is_detailed:
        known = list(PARTS)
    elif radio_known:
        known.append("unavoidable")
    columns = arrow_schema("budget").names[1:]
    totals = {part: dict.fromkeys(columns, 0.0) for part in known}
    rows = disruptions.set_index("id").to_dict("index")
    parts = {}
    for wait in sorted(waits, key=attrgetter("published", "source")):  # as the forest is quickest
        if not wait.is_avoidable:
            shares = {"unavoidable": 1.0}
        elif is_detailed:
            shares = _shares(wait, rows, evidence)
        else:
            shares = {"unknown": 1.0}
        parts[wait] = max(shares, key=shares.__getitem__)
        for column in count_columns(wait.in_time, wait.node_down):
            totals[parts[wait]][column] += 1
        for name, share in shares.items():
            totals[name]["delay_seconds"] += share * wait.avoidable_delay
        if radio_known:
            totals["unavoidable"]["delay_seconds"] += wait.held_up - wait.avoidable_delay
    table = pd.DataFrame.from_dict(totals, orient="index").reindex(list(PARTS)).round(6)
    return table.reset_index(names="part"), parts


def _shares(wait: Wait, disruptions: Mapping[str, Mapping[str, Any]], evidence: Evidence) -> Shares:
    """Return the parts of an avoidable wait, given the rows of `disruptions` by id."""
    if part := _part_by_cause(wait, evidence):
        return {part: 1.0}
    never_came = math.isnan(wait.delivered)
    if wait.episode and not math.isnan(disruptions[wait.episode.id]["search_seconds"]):
        phases = _phases(disruptions[wait.episode.id])
    elif never_came and wait.reason != "handoff":
        phases = {"unknown": _ALWAYS}
    elif never_came or wait.episode:
        phases = {"search": _ALWAYS}
    else:
        phases = {"radio": _ALWAYS}
    if never_came:
        part_when_due = next(part for part, (_, end) in phases.items() if wait.due < end)
        return {part_when_due: 1.0}
    return _shares_of_delay(wait, phases)


def _part_by_cause(wait: Wait, evidence: Evidence) -> str | None:
    """Return the part that the whole wait belongs to, or None if the phases of its disruption decide."""
    episode = wait.episode
    if episode and episode.is_return_of(wait.source, wait.node):
        if episode.broke <= wait.due or wait.reason in (None, "node_down"):
            return "return"
    if wait.reason in _PART_BY_REASON:
        return _PART_BY_REASON[wait.reason]
    if wait.reason == "no_end_to_end_path":
        has_one_way_link = wait.connected
        return "routes" if has_one_way_link else "carrying"
    if wait.in_time and _is_congested(wait, evidence):
        return "congestion"
    return None


def _shares_of_delay(wait: Wait, phases: Mapping[str, Span]) -> Shares:
    """Divide the time from the bound to the delivery. The bound assumes that hosts carry events between partitions."""
    with_path = [*wait.interrupted, (wait.until, wait.delivered)]
    total = max(wait.delivered - wait.due, 1e-6)
    shares = {}
    for part, (start, end) in phases.items():
        shares[part] = covered(with_path, max(start, wait.due), end) / total
    shares["carrying"] = max(1 - sum(shares.values()), 0.0)
    return shares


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
    joined = earliest(row["bypassed"], row["joined"])
    searched = earliest(joined, row["restarted"])
    detected = earliest(row["search_began"], searched)
    if row["kind"] == "startup":  # Nothing was lost, so the search begins at once.
        detected = -math.inf
    times = pairwise([-math.inf, detected, searched, joined, math.inf])
    return dict(zip(("detection", "search", "return", "routes"), times, strict=True))
