"""The rows of the table `disruptions`: each episode with what the nodes recorded about it, and what it cost."""

import math
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

import pandas as pd

from roamcast.analysis.disruptions import sums
from roamcast.analysis.disruptions.episodes import Episode, Gap, Span, covered, times_with_path
from roamcast.analysis.disruptions.evidence import Deliveries, Reactions
from roamcast.analysis.disruptions.host_sets import holds, members
from roamcast.analysis.disruptions.routes import Watch
from roamcast.analysis.io.run import Run
from roamcast.analysis.io.schema import arrow_schema
from roamcast.analysis.network.intervals import iter_rows

type Row = dict[str, Any]
_HOST_COLUMNS = ("host", "peer", "new_host", "new_peer")


class _Piece(NamedTuple):
    """An avoidable row of `sums.piece_table`."""

    disruption: str
    source: int
    node: int
    client: str
    interrupted_at: float
    opened: float
    began: float
    ended: float
    last_served: float
    resumed: float
    earliest_start: float
    earliest_end: float
    latest_end: float


def describe(
    run: Run,
    episodes: Mapping[str, Episode],
    avoidable: pd.DataFrame,
    watches: Mapping[Gap, Watch],
    reactions: Reactions,
    deliveries: Deliveries,
) -> list[Row]:
    """Return some rows without their costs. `episodes` and the `avoidable` pieces are from `account.of_period`."""
    by_episode = defaultdict(list)
    for piece in map(_Piece._make, iter_rows(avoidable, *_Piece._fields)):
        by_episode[piece.disruption].append(piece)
    rows = []
    for episode_id, episode in episodes.items():
        pieces = by_episode[episode_id]
        stalled = [piece for piece in pieces if not math.isnan(piece.interrupted_at)]
        gaps = episode.gaps_by_end()
        end = min(episode.closed, run.ended)
        if episode.kind == "route":
            end = max(piece.ended for piece in stalled) if stalled else episode.broke
        row = _break_columns(episode, pieces) | _tree_columns(episode, gaps)
        row["id"] = episode_id
        if gaps:
            row |= _join_columns(gaps[-1], watches)
        row["noticed"] = reactions.noticed(episode, end)
        row["resumed"] = _resumption(stalled)
        if not stalled or row["resumed"] < row.get("joined", -math.inf):
            row["resumed"] = _first_delivery(gaps, deliveries)
        row["outcome"] = reactions.outcome(episode, is_noticed=not math.isnan(row["noticed"]))
        if row["outcome"] == "exchange":
            row["cause"] = "exchange"
        elif episode.kind == "route" and not (stalled and math.isnan(row["resumed"])):
            row["outcome"] = "rerouted"
        row["seconds"] = round(end - episode.broke, 6)
        if run.radio_known:
            row |= _path_columns(episode, row["outcome"], stalled, end)
        rows.append(row)
    return rows


def build_table(run: Run, rows: Sequence[Row], waits: pd.DataFrame) -> pd.DataFrame:
    """Return the table without its traffic, given all rows from `describe`.

    The further column `reunited` tells whether tree links ended an outage, whose length is otherwise a lower bound.
    The column `without_tree` marks the rows whose phases and messages no record shows.
    """
    names = [*arrow_schema("disruptions").names, "reunited", "without_tree"]
    frame = pd.DataFrame(rows, columns=names).astype(dict.fromkeys(_HOST_COLUMNS, "Int64"))
    costs = sums.costs(waits, "disruption").reindex(frame["id"], fill_value=0).reset_index()
    frame[sums.COUNTS] = costs[sums.COUNTS]
    if run.radio_known:
        frame[["avoidable_pairs", "avoidable_delay"]] = costs[["avoidable_pairs", "avoidable_delay"]]
    window_start, window_end = run.window
    overlaps_window = (frame["broke"] < window_end) & (frame["broke"] + frame["seconds"] >= window_start)
    frame["in_window"] = overlaps_window | frame["id"].isin(waits["disruption"].dropna().unique())
    return frame


def _break_columns(episode: Episode, pieces: Sequence[_Piece]) -> Row:
    cut_off = 0
    for gap in episode.gaps:
        cut_off |= gap.cut_off
    names = ("kind", "cause", "host", "peer", "links", "broke", "restarted", "without_tree")
    columns = {name: getattr(episode, name) for name in names}
    return columns | {"cut_off": list(members(cut_off)) or sorted({piece.node for piece in pieces})}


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
    columns: Row = {"new_links": list(dict.fromkeys(new_links)), "reunited": False}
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


def _resumption(pieces: Iterable[_Piece]) -> float:
    """Return when (s) the last of these pieces' flows had resumed, or NaN if one never did."""
    resumed = max((piece.resumed for piece in pieces), default=math.inf)
    return resumed if resumed < math.inf else math.nan


def _path_columns(episode: Episode, outcome: str, stalled: Sequence[_Piece], end: float) -> Row:
    """Divide the seconds between physics and the protocol's phases. The last gap or wait ended at `end` (s)."""
    broke = episode.broke
    has_tree = not episode.without_tree
    own = [piece for piece in stalled if episode.is_return_of(piece.source, piece.node)]
    relayed = [piece for piece in stalled if not episode.is_return_of(piece.source, piece.node)]

    # The protocol's time is that in which service was cut although a path existed. The records show it on a tree,
    # until the join. For the rest, only the pieces do.
    recorded = times_with_path(episode.gaps, end)
    shown = [piece for piece in own if piece.ended > end] if has_tree else stalled
    with_path = [*recorded, *(_span(piece, broke) for piece in shown)]
    served = max([end, *(stop for _, stop in with_path)])
    protocol = covered(with_path, broke, served)
    cut = [(broke, end)] if episode.gaps else []
    columns: Row = {"seconds": round(served - broke, 6)}
    columns["no_path_seconds"] = _rest(covered([*cut, *with_path], broke, served), protocol)
    if has_tree or shown or protocol:
        columns["protocol_seconds"] = protocol
        columns |= _bounds(episode, recorded, shown)

    # The phases divide the protocol's time.
    restarted = episode.restarted if episode.restarted < served else served
    before_restart = covered(with_path, broke, restarted)
    if has_tree:
        columns["detection_seconds"] = covered(with_path, broke, min(episode.search_began, restarted))
        columns["search_seconds"] = round(before_restart - columns["detection_seconds"], 6)
    if episode.kind == "host":
        columns["down_seconds"] = _rest(restarted - broke, before_restart)
        if relayed and not has_tree:
            columns["bypassed"] = _resumption(relayed)
        if has_tree or relayed:
            columns["bypass_seconds"] = before_restart
        if (has_tree or protocol > before_restart) and not math.isnan(episode.restarted):
            columns["return_seconds"] = round(protocol - before_restart, 6)

    outage = covered(times_with_path(_splits_of_tree(episode.gaps), end), broke, end)
    if outage and outcome not in ("contact", "exchange"):
        columns["outage_seconds"] = outage
    return columns


def _span(piece: _Piece, broke: float) -> Span:
    """A piece reaches back to the break or to the opening of its path, unless its flow was served since."""
    since = min(max(broke, piece.opened), piece.began)
    return since if piece.last_served < since else piece.began, piece.ended


def _bounds(episode: Episode, recorded: Sequence[Span], pieces: Sequence[_Piece]) -> Row:
    """Return the least and the most that the protocol can have taken (s). The latter is NaN if it never finished."""
    certain: dict[tuple[int, int, str, float], Span] = {}
    possible = list(recorded)
    for piece in pieces:
        interruption = piece.source, piece.node, piece.client, piece.interrupted_at
        began, until = certain.get(interruption, (piece.began, piece.earliest_end))
        certain[interruption] = min(began, piece.began), max(until, piece.earliest_end)
        start, _ = _span(piece, episode.broke)
        possible.append((min(start, piece.earliest_start), piece.latest_end))
    is_unfinished = any(math.isinf(gap.closed) and gap.has_path(math.inf) for gap in episode.gaps)
    most = math.nan
    if not is_unfinished and not any(math.isnan(stop) for _, stop in possible):
        most = covered(possible, episode.broke, math.inf)
    least = covered([*recorded, *certain.values()], episode.broke, math.inf)
    return {"protocol_seconds_min": least, "protocol_seconds_max": most}


def _rest(whole: float, part: float) -> float:
    return round(round(whole, 6) - part, 6)  # Without the inner rounding, nothing would often be -0.0.


def _splits_of_tree(gaps: Sequence[Gap]) -> list[Gap]:
    return [gap for gap in gaps if gap.lost_link and gap.lost_link.kind == "link"]
