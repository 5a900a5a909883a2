"""The rows of the table `disruptions`: each episode with what the nodes recorded about it, and what it cost."""

import math
from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any

import pandas as pd

from roamcast.analysis.disruptions.episodes import Episode, Gap, Span, covered, times_with_path
from roamcast.analysis.disruptions.evidence import Deliveries, Reactions
from roamcast.analysis.disruptions.host_sets import holds, members

if TYPE_CHECKING:
    from roamcast.analysis.disruptions.costs import Costs
    from roamcast.analysis.disruptions.routes import Watch
    from roamcast.analysis.disruptions.waits import Wait
    from roamcast.analysis.io.run import Run
    from roamcast.analysis.network.modes import BroadcastTimes

type Row = dict[str, Any]
_COUNTS = ["lost_pairs", "lost_expected_pairs", "delayed_pairs"]
_HOST_COLUMNS = ("host", "peer", "new_host", "new_peer")
_NUMBER_COLUMNS = (
    *("bypassed", "restarted", "joined", "reconciled", "cleaned", "resumed", "avoidable_pairs", "avoidable_delay"),
    *(f"{name}_seconds" for name in "no_path protocol outage detection search bypass down return".split()),
)
# A row has these values unless a step below knows better.
_UNKNOWN: Row = {**dict.fromkeys(_HOST_COLUMNS), **dict.fromkeys(_NUMBER_COLUMNS, math.nan), "reunited": False}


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
        last = gaps[-1] if gaps else Gap(0, lost_link=None, owner=None, sides=[])
        end = _end_of(waits) if episode.kind == "route" else min(last.closed, run.ended)
        row: Row = _UNKNOWN | _break_columns(episode, waits)
        row |= {name: costs.counts[episode][name] for name in _COUNTS}
        row |= _join_columns(last, watches) | _tree_columns(episode, gaps)
        row["resumed"] = _resumption(waits) if waits else _first_delivery(gaps, deliveries)
        row |= _reaction_columns(episode, last, end, reactions)
        if episode.kind == "route":
            row["outcome"] = "open" if math.isnan(row["resumed"]) else "rerouted"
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
        "host": episode.host,
        "peer": episode.peer,
        "cut_off": list(members(cut_off)) or sorted({wait.node for wait in waits}),
        "links": episode.links,
        "broke": episode.broke,
        "restarted": episode.restarted,
    }


def _reaction_columns(episode: Episode, last: Gap, end: float, reactions: Reactions) -> Row:
    noticed = reactions.noticed(episode, end)
    outcome = reactions.outcome(episode, last, is_noticed=not math.isnan(noticed))
    cause = "exchange" if outcome == "exchange" else episode.cause
    return {
        "noticed": noticed,
        "search_began": reactions.search_began(episode, end),
        "outcome": outcome,
        "cause": cause,
    }


def _join_columns(last: Gap, watches: Mapping[Gap, Watch]) -> Row:
    """Describe the link that closed the last gap, if one did."""
    link = last.new_link
    if link is None:
        return {}
    cut_off, _ = last.joined_parts
    new_host, new_peer = (link.i, link.j) if holds(cut_off, link.i) else (link.j, link.i)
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
    joined = [gap for gap in gaps if gap.new_link]
    return deliveries.first_between(joined[-1].joined_parts, joined[-1].closed) if joined else math.nan


def _resumption(waits: Sequence[Wait]) -> float:
    """Return the first delivery (s) in these pairs' flows since the last of the pairs was due, or NaN."""
    last_due = max(wait.due for wait in waits)
    return min((wait.resumed for wait in waits if last_due <= wait.resumed < math.inf), default=math.nan)


def _end_of(waits: Sequence[Wait]) -> float:
    """Return when (s) service resumed for these pairs, or else when the last stopped waiting."""
    waited_until = max(wait.until for wait in waits)
    resumed = _resumption(waits)
    return waited_until if math.isnan(resumed) else min(resumed, waited_until)


def _interrupted(waits: Sequence[Wait], since: float | None) -> list[Span]:
    """Return the times in which these pairs waited with a radio path, until service resumed.

    If a path had existed `since` an earlier time (s), the time from then until a flow's first wait counts too, unless
    the flow was served meanwhile.
    """
    spans = sorted(span for wait in waits for span in wait.interrupted)
    if not spans:
        return []
    if since is not None:
        unserved = [wait.interrupted[0][0] for wait in waits if wait.interrupted and wait.last_served < since]
        spans.append((since, min(unserved, default=since)))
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
    is_without_tree = row["without_tree"]
    columns: Row = {}
    is_route = episode.kind == "route"
    spans = _interrupted(waits, since=broke) if is_route else times_with_path(episode.gaps, end)
    own = {wait for wait in waits if episode.is_return_of(wait.source, wait.node)}
    relayed = [wait for wait in waits if wait.due < end and wait not in own]
    if is_without_tree and episode.kind == "host" and relayed:
        spans += _interrupted(relayed, since=None if any(gap.lost_link for gap in episode.gaps) else broke)
        columns["bypassed"] = _resumption(relayed)
    afterwards = [wait for wait in waits if wait.due >= end and (is_without_tree or wait in own)]
    spans += _interrupted(afterwards, since=end)
    served = max([end, *(stop for _, stop in spans)])
    columns["seconds"] = round(served - broke, 6)
    with_path = covered(spans, broke, served)
    # Traffic may flow before and between the waits. That time belongs neither to physics nor to the protocol.
    stopped = [(broke, broke if is_route else end), *spans, *((wait.published, wait.until) for wait in waits)]
    columns["no_path_seconds"] = _rest(covered(stopped, broke, served), with_path)
    if waits or with_path or not is_without_tree:
        columns["protocol_seconds"] = with_path

    restarted = served if math.isnan(episode.restarted) else min(episode.restarted, served)
    before_restart = covered(spans, broke, restarted)
    if not is_without_tree:
        began = broke if episode.kind == "startup" else row["search_began"]
        detection = before_restart if math.isnan(began) else covered(spans, broke, min(began, restarted))
        columns |= {"detection_seconds": detection, "search_seconds": round(before_restart - detection, 6)}
    if episode.kind == "host":
        columns["down_seconds"] = _rest(restarted - broke, before_restart)
        if relayed or not is_without_tree:
            columns["bypass_seconds"] = before_restart
        if not math.isnan(episode.restarted) and (afterwards or not is_without_tree):
            columns["return_seconds"] = round(with_path - before_restart, 6)
    outage = covered(times_with_path(_splits_of_tree(episode.gaps), end), broke, end)
    if outage and row["outcome"] not in ("contact", "exchange"):
        columns["outage_seconds"] = outage
    return columns


def _rest(whole: float, part: float) -> float:
    return round(round(whole, 6) - part, 6)  # Without the inner rounding, nothing would often be -0.0.


def _splits_of_tree(gaps: Sequence[Gap]) -> list[Gap]:
    return [gap for gap in gaps if gap.lost_link and gap.lost_link.kind == "link"]
