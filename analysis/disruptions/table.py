"""The rows of the table `disruptions`: each episode with what the nodes recorded about it."""

import math
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any

import pandas as pd

from roamcast.analysis.disruptions.episodes import Episode, Gap, disruption_id, seconds_with_path
from roamcast.analysis.disruptions.evidence import Deliveries, Reactions
from roamcast.analysis.disruptions.host_sets import holds, members
from roamcast.analysis.disruptions.pairs import COUNTS

if TYPE_CHECKING:
    import numpy as np

    from roamcast.analysis.disruptions.routes import Watch
    from roamcast.analysis.io.run import Run
    from roamcast.analysis.io.warehouse import RunTables
    from roamcast.analysis.network.intervals import Tables

type Row = dict[str, Any]
_HOST_COLUMNS = ("host", "peer", "new_host", "new_peer")
_TIME_COLUMNS = (
    *("bypassed", "joined", "reconciled", "cleaned", "resumed"),
    *("no_path_seconds", "protocol_seconds", "outage_seconds"),
)
# A row has these values unless a step below knows better.
_UNKNOWN: Row = {**dict.fromkeys(_HOST_COLUMNS), **dict.fromkeys(_TIME_COLUMNS, math.nan), "reunited": False}


def build_table(
    run: Run,
    episodes: Sequence[Episode],
    watches: Mapping[Gap, Watch],
    counts: np.ndarray,
    records: Tables,
    tables: RunTables,
) -> pd.DataFrame:
    """Return the table without its traffic. `counts` is from `assign_pairs`.

    The further column `reunited` tells whether tree links ended an outage, whose length is otherwise a lower bound.
    """
    reactions = Reactions(records, run.hands_off)
    deliveries = Deliveries(tables, run.deadline)
    rows = []
    for index, episode in enumerate(episodes):
        gaps = episode.gaps_by_end()
        last = gaps[-1] if gaps else Gap(index, lost_link=None, owner=None, sides=[])  # No host ever started.
        end = min(last.closed, run.ended)
        row: Row = _UNKNOWN | {"id": disruption_id(index), "seconds": round(end - episode.broke, 6)}
        row |= _break_columns(episode)
        row |= _reaction_columns(episode, last, end, reactions)
        row |= _join_columns(last, watches, deliveries)
        row |= _tree_columns(episode, gaps)
        if run.radio_known:
            row |= _path_columns(gaps, end, row["seconds"], row["outcome"])
        rows.append(row)

    frame = pd.DataFrame(rows).astype(dict.fromkeys(_HOST_COLUMNS, "Int64"))
    frame[list(COUNTS)] = counts
    window_start, window_end = run.window
    overlaps_window = (frame["broke"] < window_end) & (frame["broke"] + frame["seconds"] >= window_start)
    frame["in_window"] = overlaps_window | counts.any(axis=1)
    return frame


def _break_columns(episode: Episode) -> Row:
    cut_off = 0
    for gap in episode.gaps:
        cut_off |= gap.cut_off
    return {
        "kind": episode.kind,
        "host": episode.host,
        "peer": episode.peer,
        "cut_off": list(members(cut_off)),
        "links": episode.links,
        "broke": episode.broke,
    }


def _reaction_columns(episode: Episode, last: Gap, end: float, reactions: Reactions) -> Row:
    noticed = reactions.noticed(episode, end)
    outcome = reactions.outcome(episode, last, is_noticed=not math.isnan(noticed))
    cause = "exchange" if outcome == "exchange" else episode.cause
    return {"noticed": noticed, "outcome": outcome, "cause": cause}


def _join_columns(last: Gap, watches: Mapping[Gap, Watch], deliveries: Deliveries) -> Row:
    """Describe the link that closed the last gap, if one did."""
    link = last.new_link
    if link is None:
        return {}
    cut_off, _ = last.joined_parts
    new_host, new_peer = (link.i, link.j) if holds(cut_off, link.i) else (link.j, link.i)
    columns = {
        "new_host": new_host,
        "new_peer": new_peer,
        "joined": last.closed,
        "resumed": deliveries.first_between(last.joined_parts, last.closed),
    }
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


def _path_columns(gaps: Sequence[Gap], end: float, seconds: float, outcome: str) -> Row:
    """Divide the seconds between physics and the protocol."""
    with_path = seconds_with_path(gaps, end)
    columns = {"no_path_seconds": round(seconds - with_path, 6), "protocol_seconds": with_path}
    outage = seconds_with_path(_splits_of_tree(gaps), end)
    if outage and outcome not in ("contact", "exchange"):
        columns["outage_seconds"] = outage
    return columns


def _splits_of_tree(gaps: Sequence[Gap]) -> list[Gap]:
    return [gap for gap in gaps if gap.lost_link and gap.lost_link.kind == "link"]
