"""The rows of the table `disruptions`: each episode with what the nodes recorded about it, and what it cost."""

import math
from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import Any

import pandas as pd

from roamcast.analysis.disruptions.costs import Costs
from roamcast.analysis.disruptions.episodes import Episode, Gap, Span, covered, earliest, times_with_path
from roamcast.analysis.disruptions.evidence import Deliveries, Reactions
from roamcast.analysis.disruptions.host_sets import holds, members
from roamcast.analysis.disruptions.routes import Watch
from roamcast.analysis.disruptions.waits import Wait
from roamcast.analysis.io.run import Run
from roamcast.analysis.network.modes import BroadcastTimes

type Row = dict[str, Any]
_COUNTS = ["lost_pairs", "lost_expected_pairs", "delayed_pairs"]
_HOST_COLUMNS = ("host", "peer", "new_host", "new_peer")
_NUMBER_COLUMNS = (
    *("bypassed", "restarted", "joined", "reconciled", "cleaned", "resumed", "avoidable_pairs", "avoidable_delay"),
    *("no_path_seconds", "protocol_seconds", "outage_seconds", "detection_seconds", "search_seconds"),
    *("bypass_seconds", "down_seconds", "return_seconds"),
)
# A row has these values unless a step below knows better.
_UNKNOWN: Row = {**dict.fromkeys(_HOST_COLUMNS), **dict.fromkeys(_NUMBER_COLUMNS, math.nan), "reunited": False}
_NO_GAP = Gap(0, lost_link=None, owner=None, sides=[])  # A broken route has none, so its outcome starts as "open".


def build_table(
    run: Run,
    costs: Costs,
    watches: Mapping[Gap, Watch],
    reactions: Reactions,
    deliveries: Deliveries,
    off_tree: BroadcastTimes,
) -> pd.DataFrame:
    """Return the table without its traffic.

    The further column `reunited` tells whether tree links ended an outage, whose length is otherwise a lower bound.
    The column `without_tree` marks the rows whose phases and messages no record shows, and `search_began` ends the
    detection.
    """
    avoidable = defaultdict(list)
    for wait in costs.waits.pairs:
        if wait.is_avoidable:
            avoidable[wait.episode].append(wait)
    rows = []
    for episode in costs.episodes:
        waits = avoidable[episode]
        gaps = episode.gaps_by_end()
        last = gaps[-1] if gaps else _NO_GAP
        end = min(last.closed, run.ended)
        if episode.kind == "route":
            end = _end_of(waits)

        row: Row = _UNKNOWN | _break_columns(episode, waits)
        for name in _COUNTS:
            row[name] = costs.counts[episode][name]
        row |= _join_columns(last, watches)
        row |= _tree_columns(episode, gaps)
        row |= _reaction_columns(episode, last, end, reactions)
        if waits:
            row["resumed"] = _resumption(waits)
        else:
            row["resumed"] = _first_delivery(gaps, deliveries)
        if episode.kind == "route" and not math.isnan(row["resumed"]):
            row["outcome"] = "rerouted"
        row["seconds"] = round(end - episode.broke, 6)
        row["without_tree"] = _is_without_tree(episode, off_tree)
        if run.radio_known:
            row |= _path_columns(episode, row, waits, end)
            row["avoidable_pairs"] = sum(not wait.in_time for wait in waits)
            row["avoidable_delay"] = round(sum(wait.avoidable_delay for wait in waits), 6)
        rows.append(row)

    frame = pd.DataFrame(rows).astype(dict.fromkeys(_HOST_COLUMNS, "Int64"))
    window_start, window_end = run.window
    overlaps_window = (frame["broke"] < window_end) & (frame["broke"] + frame["seconds"] >= window_start)
    frame["in_window"] = overlaps_window | frame[_COUNTS].any(axis=1)
    return frame


def _break_columns(episode: Episode, waits: Sequence[Wait]) -> Row:
    cut_off = 0
    for gap in episode.gaps:
        cut_off |= gap.cut_off
    return {
        "id": episode.id,
        "kind": episode.kind,
        "cause": episode.cause,
        "host": episode.host,
        "peer": episode.peer,
        "cut_off": list(members(cut_off)) or sorted({wait.node for wait in waits}),
        "links": episode.links,
        "broke": episode.broke,
        "restarted": episode.restarted,
    }


def _reaction_columns(episode: Episode, last: Gap, end: float, reactions: Reactions) -> Row:
    columns: Row = {"noticed": reactions.noticed(episode, end), "search_began": reactions.search_began(episode, end)}
    columns["outcome"] = reactions.outcome(episode, last, is_noticed=not math.isnan(columns["noticed"]))
    if columns["outcome"] == "exchange":
        columns["cause"] = "exchange"
    return columns


def _join_columns(last: Gap, watches: Mapping[Gap, Watch]) -> Row:
    """Describe the link that closed the last gap, if one did."""
    link = last.new_link
    if link is None:
        return {}
    cut_off, _ = last.joined_parts
    new_host, new_peer = link.j, link.i
    if holds(cut_off, link.i):
        new_host, new_peer = link.i, link.j
    columns = {"new_host": new_host, "new_peer": new_peer, "joined": last.closed}
    if watch := watches.get(last):
        columns |= {"reconciled": watch.reconciled, "cleaned": watch.cleaned}
    return columns


def _tree_columns(episode: Episode, gaps: Sequence[Gap]) -> Row:
    """Describe how the brokers' parts were joined. `gaps` are in the order of their ends."""
    new_links = [gap.new_link.id for gap in gaps if gap.new_link and gap.new_link.id]
    columns: Row = {"new_links": list(dict.fromkeys(new_links))}
    between_parts = [gap for gap in gaps if gap.lost_link]
    if episode.kind == "host" and between_parts and between_parts[-1].new_link:
        columns["bypassed"] = between_parts[-1].closed
    if splits := _splits_of_tree(gaps):
        new_link = splits[-1].new_link
        columns["reunited"] = new_link is not None and new_link.kind == "link"
    return columns


def _first_delivery(gaps: Sequence[Gap], deliveries: Deliveries) -> float:
    """Return when (s) an event first passed between the parts that were joined last, or NaN."""
    for gap in reversed(gaps):
        if gap.new_link:
            return deliveries.first_between(gap.joined_parts, gap.closed)
    return math.nan


def _resumption(waits: Sequence[Wait]) -> float:
    """Return the first delivery (s) in these pairs' flows since the last of the pairs was due, or NaN."""
    last_due = max(wait.due for wait in waits)
    return min((wait.resumed for wait in waits if last_due <= wait.resumed < math.inf), default=math.nan)


def _end_of(waits: Sequence[Wait]) -> float:
    """Return when (s) service resumed for these pairs, or else when the last stopped waiting."""
    waited_until = max(wait.until for wait in waits)
    return earliest(_resumption(waits), waited_until)


def _interrupted(waits: Sequence[Wait], since: float | None) -> list[Span]:
    """Return the times in which these pairs waited with a radio path, until service resumed.

    If a path had existed `since` an earlier time (s), the time from then until a flow's first wait counts too, unless
    the flow was served meanwhile.
    """
    spans = []
    first_waits = []  # of the flows that were not served since
    for wait in waits:
        spans += wait.interrupted
        if wait.interrupted and since is not None and wait.last_served < since:
            first_waits.append(wait.interrupted[0][0])
    if not spans:
        return []
    if since is not None:
        spans.append((since, min(first_waits, default=since)))
    end = _end_of(waits)
    return [(start, min(stop, end)) for start, stop in spans if start < end]


def _is_without_tree(episode: Episode, off_tree: BroadcastTimes) -> bool:
    """Return whether mere contacts stood in for service links. Only the pairs then show what the protocol took."""
    if episode.kind in ("link", "client"):
        return False
    if episode.kind == "route" or any(gap.new_link and gap.new_link.kind == "partition" for gap in episode.gaps):
        return True
    return episode.host is not None and off_tree.overlap(episode.host, episode.broke, episode.broke)


def _path_columns(episode: Episode, row: Row, waits: Sequence[Wait], end: float) -> Row:
    """Divide the seconds between physics and the protocol's phases. The last gap or wait ended at `end` (s)."""
    broke = episode.broke
    has_tree = not row["without_tree"]
    columns: Row = {}
    relayed = []  # the waits of other hosts' flows before the end
    afterwards = []  # those that the episode still caused after it
    for wait in waits:
        is_own = episode.is_return_of(wait.source, wait.node)
        if wait.due < end and not is_own:
            relayed.append(wait)
        elif wait.due >= end and (is_own or not has_tree):
            afterwards.append(wait)

    # The protocol's time is that in which service was cut although a path existed.
    if episode.kind == "route":
        cut = []
        with_path = _interrupted(waits, since=broke)
    else:
        cut = [(broke, end)]
        with_path = times_with_path(episode.gaps, end)
    if episode.kind == "host" and relayed and not has_tree:
        has_parted = any(gap.lost_link for gap in episode.gaps)
        with_path += _interrupted(relayed, since=None if has_parted else broke)
        columns["bypassed"] = _resumption(relayed)
    with_path += _interrupted(afterwards, since=end)
    served = end
    for _, stop in with_path:
        served = max(served, stop)
    protocol = covered(with_path, broke, served)
    columns["seconds"] = round(served - broke, 6)
    if has_tree or waits or protocol:
        columns["protocol_seconds"] = protocol

    # Traffic may flow before and between the waits. That time belongs neither to physics nor to the protocol.
    waited = [(wait.published, wait.until) for wait in waits]
    stopped = covered([*cut, *with_path, *waited], broke, served)
    columns["no_path_seconds"] = _rest(stopped, protocol)

    # The phases divide the protocol's time.
    restarted = earliest(episode.restarted, served)
    before_restart = covered(with_path, broke, restarted)
    if has_tree:
        search_began = broke if episode.kind == "startup" else earliest(row["search_began"], restarted)
        columns["detection_seconds"] = covered(with_path, broke, search_began)
        columns["search_seconds"] = round(before_restart - columns["detection_seconds"], 6)
    if episode.kind == "host":
        columns["down_seconds"] = _rest(restarted - broke, before_restart)
        if has_tree or relayed:
            columns["bypass_seconds"] = before_restart
        if (has_tree or afterwards) and not math.isnan(episode.restarted):
            columns["return_seconds"] = round(protocol - before_restart, 6)

    split_with_path = times_with_path(_splits_of_tree(episode.gaps), end)
    outage = covered(split_with_path, broke, end)
    if outage and row["outcome"] not in ("contact", "exchange"):
        columns["outage_seconds"] = outage
    return columns


def _rest(whole: float, part: float) -> float:
    return round(round(whole, 6) - part, 6)  # Without the inner rounding, nothing would often be -0.0.


def _splits_of_tree(gaps: Sequence[Gap]) -> list[Gap]:
    return [gap for gap in gaps if gap.lost_link and gap.lost_link.kind == "link"]
