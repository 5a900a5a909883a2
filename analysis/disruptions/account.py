"""Accounts for every wait of a run, and completes the table `outcomes`. All times are in s."""

from collections.abc import Mapping, Sequence
from operator import attrgetter
from typing import NamedTuple

import numpy as np
import pandas as pd
import pyarrow as pa

from roamcast.analysis.definitions.reasons import SUBSCRIBER_DOWN
from roamcast.analysis.delivery.outcomes import Flow, Sequel
from roamcast.analysis.delivery.state import NetworkState
from roamcast.analysis.disruptions.broken_routes import RouteFinder
from roamcast.analysis.disruptions.circumstances import add_circumstances
from roamcast.analysis.disruptions.episodes import Episode
from roamcast.analysis.disruptions.pieces import Piece, add_interruptions, cut
from roamcast.analysis.disruptions.sums import wait_table
from roamcast.analysis.disruptions.waits import Wait, find_waits
from roamcast.analysis.io.warehouse import RunTables, read_batches
from roamcast.analysis.network.intervals import Intervals

IN_FLIGHT = 1.0  # An episode that begins this long after an event was due can still catch it.


class Account(NamedTuple):
    """The waits of a run."""

    waits: pd.DataFrame  # sums.wait_table
    pieces: list[Piece]  # its rows
    episodes: list[Episode]  # with the broken routes, in order of time, and with their ids
    resolutions: np.ndarray  # of all flows


def build_account(
    outcomes: pa.Table,
    sequels: Mapping[Flow, Sequel],
    state: NetworkState,
    spans: Intervals,
    ended: float,
    cuts: Sequence[Episode] = (),
    finder: RouteFinder | None = None,
) -> Account:
    """Cut the waits among a whole run's `outcomes`. Without a `finder`, only the interruptions are whole.

    `cuts` are the episodes of the replay, and `ended` is the end of the run. Raises OSError.
    """
    radio_known = state.config.radio_known
    waits, resolutions = find_waits(outcomes, sequels, state.config)
    if finder is None:
        waits = [wait for wait in waits if wait.is_avoidable]
    add_circumstances(waits, cuts, spans.contacts if radio_known else None, spans.uptime, state.roaming_clients)
    routes = []
    if finder:
        for wait in waits:
            wait.episode = _first_episode(wait, finder.in_flight)
        routes = finder.explain(waits)
    episodes = sorted([*cuts, *routes], key=attrgetter("broke"))
    for number, episode in enumerate(episodes):
        episode.id = f"disruption-{number}"

    pieces = []
    for wait in sorted(waits, key=attrgetter("published", "source")):  # as the forest is quickest
        pieces += cut(wait, state.evidence, radio_known)
    pieces.sort(key=attrgetter("wait.flow"))
    add_interruptions(pieces, sorted(spans.contacts["down"].tolist()), ended)
    return Account(wait_table(pieces, radio_known), pieces, episodes, resolutions)


def _first_episode(wait: Wait, in_flight: float) -> Episode | None:
    """Return the downtime that a pair was lost to, or else the episode that parted its hosts once it was due."""
    if wait.reason == SUBSCRIBER_DOWN:
        return next((one.episode for one in wait.circumstances if one.obstacle == SUBSCRIBER_DOWN), None)
    when_due = [one for one in wait.circumstances if one.began <= wait.due][-1:]
    just_before = [one for one in wait.circumstances if one.began < wait.due][-1:]  # It may have ended at that time.
    soon_after = [one for one in wait.circumstances if wait.due < one.began <= min(wait.due + in_flight, wait.until)]
    return next((one.episode for one in when_due + just_before + soon_after if one.episode), None)


def complete_outcomes(waits: pd.DataFrame, tables: RunTables) -> None:
    """Write the files of `outcomes` again, with the columns of each pair's decisive piece. Raises OSError."""
    if waits.empty:
        return
    decisive = waits[waits["decisive"]].set_index("row").rename(columns={"cause": "part"})
    first = 0
    for path in tables.files("outcomes"):
        batches = list(read_batches(path))
        if not batches:
            continue
        outcomes = pa.concat_tables(batches)
        rows = decisive[["disruption", "part", "held_up"]].reindex(range(first, first + len(outcomes)))
        for name, values in rows.items():
            column = pa.array(values, outcomes[name].type, from_pandas=True)
            outcomes = outcomes.set_column(outcomes.column_names.index(name), name, column)
        tables.write("outcomes", outcomes, part=int(path.stem.removeprefix("part-")))
        first += len(outcomes)
