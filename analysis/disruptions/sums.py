"""The table `waits`, and the sums over it. docs/how-to/analyse/waits.md gives each of them in SQL."""

from collections.abc import Collection, Sequence
from operator import attrgetter

import numpy as np
import pandas as pd

from roamcast.analysis.definitions.facts import Interruptions
from roamcast.analysis.definitions.reasons import CAUSES, SEEN_FROM_OUTSIDE, SUBSCRIBER_DOWN
from roamcast.analysis.disruptions.pieces import Piece

_FLOW = ["source", "node", "client"]
_FIELDS: dict[type, list[str]] = {  # of a Piece, by the type of their columns
    int: ["wait.row", "wait.source", "wait.node"],
    bool: ["wait.in_time", "wait.node_down", "avoidable", "decisive"],
    str: ["wait.event", "wait.client", "wait.reason", "cause"],
    float: [
        *("wait.published", "wait.resolution", "wait.held_up", "wait.resumed", "wait.last_served", "began", "ended"),
        *("interrupted_at", "earliest_start", "earliest_end", "latest_end"),
    ],
}
COUNTS = ["lost_pairs", "lost_expected_pairs", "delayed_pairs"]


def piece_table(pieces: Sequence[Piece], disruptions: Sequence[str | None]) -> pd.DataFrame:
    """Return the _FIELDS of the pieces, the name of each one's `disruption`, and when (s) its path `opened`."""
    columns = {}
    for dtype, fields in _FIELDS.items():
        for field in fields:
            columns[field.removeprefix("wait.")] = pd.Series(list(map(attrgetter(field), pieces)), dtype=dtype)
    columns["disruption"] = pd.Series(disruptions, dtype=str)
    columns["opened"] = pd.Series([piece.path and piece.path[0] for piece in pieces], dtype=float)
    return pd.DataFrame(columns, copy=False)


def wait_table(pieces: pd.DataFrame, radio_known: bool) -> pd.DataFrame:
    """Return the table `waits` with the further columns of `piece_table`, given that of all flows."""
    waits = pieces.sort_values(_FLOW, kind="stable", ignore_index=True).assign(in_window=True)
    waits["interruption"] = 1.0 + waits.groupby(["interrupted_at", *_FLOW]).ngroup()
    waits["seconds"] = (waits["ended"] - waits["began"]).round(6)
    if not radio_known:  # A wait may then be a partition.
        waits[["earliest_start", "earliest_end", "latest_end"]] = np.nan
        waits["avoidable"] = None
    return waits


def costs(waits: pd.DataFrame, key: str) -> pd.DataFrame:
    """Return the lost pairs, the held-up pairs and their delay (s), by the values of a column."""
    lost = waits["decisive"] & ~waits["in_time"]
    delay = waits["seconds"].where(waits["in_time"], 0.0)
    is_avoidable = waits["avoidable"].eq(True)
    summands = {
        "lost_pairs": lost,
        "lost_expected_pairs": lost & ~waits["node_down"],
        "delayed_pairs": waits["decisive"] & waits["in_time"],
        "delay_seconds": delay,
        "avoidable_pairs": lost & is_avoidable,
        "avoidable_delay": delay * is_avoidable,
    }
    return pd.DataFrame(summands).groupby(waits[key]).sum().round(6)


def budget(waits: pd.DataFrame, radio_known: bool, has_nodes: bool, keeps_tree: bool) -> pd.DataFrame:
    """Return the table `budget`, with the further columns of `costs`. What the run may hide is NaN in place of 0."""
    hidden: Collection[str] = ()
    if not radio_known:
        hidden = CAUSES.keys() - {SUBSCRIBER_DOWN, "unknown"}
    elif not has_nodes:
        hidden = CAUSES.keys() - {*SEEN_FROM_OUTSIDE, "unknown"}
    table = costs(waits, "cause").reindex(list(CAUSES), fill_value=0).astype(float)
    table.loc[list(hidden)] = np.nan
    if not keeps_tree:  # The records then show where an event was lost, but not what a delayed one waited for.
        delays = ["detection", "search", "routes", "radio", "central_broker"], ["delayed_pairs", "delay_seconds"]
        for cells in (delays, (["search"], COUNTS)):
            table.loc[cells] = table.loc[cells].replace(0, np.nan)
    return table.reset_index(names="part")


def interruptions(waits: pd.DataFrame, radio_known: bool) -> pd.DataFrame:
    """Return the table `interruptions`."""
    pieces = waits.dropna(subset="interruption").sort_values(["began", "published", "event"])
    groups = pieces.groupby("interruption")
    table = groups[[*_FLOW, "began", "resolution", "disruption"]].first()
    table["ended"] = groups["ended"].max()
    table["seconds"] = (table["ended"] - table["began"]).round(6) if radio_known else np.nan
    table["seconds_min"] = (groups["earliest_end"].max() - table["began"]).round(6)
    table["seconds_max"] = (groups["latest_end"].max(skipna=False) - groups["earliest_start"].min()).round(6)
    first_pieces = pieces.drop_duplicates("row").assign(decisive=True)
    counts = costs(first_pieces, "interruption").reindex(table.index, fill_value=0)
    return table.join(counts[["lost_pairs", "delayed_pairs"]]).reset_index().assign(in_window=True)


def interruption_facts(table: pd.DataFrame, resolutions: np.ndarray, radio_known: bool) -> Interruptions | None:
    """Return None if nothing was measured. Without radio links, a partition looks like an interruption."""
    if not radio_known or not len(resolutions):
        return None
    longest = table["seconds_max"].fillna(np.inf)
    return Interruptions(table["seconds"], pd.Series(resolutions), table["seconds_min"], longest)
