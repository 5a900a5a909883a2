"""Accounts for every wait of a run, and completes the table `outcomes`. All times are in s.

Flows are independent of each other, so `cut_flows` may get them in any groups.
"""

from collections.abc import Iterable, Mapping, Sequence
from operator import attrgetter, itemgetter
from typing import NamedTuple

import numpy as np
import pandas as pd
import pyarrow as pa
import pyarrow.compute as pc

from roamcast.analysis.definitions.reasons import SUBSCRIBER_DOWN
from roamcast.analysis.delivery.outcomes import Flow, Sequel
from roamcast.analysis.delivery.state import NetworkState
from roamcast.analysis.disruptions.broken_routes import RouteFinder
from roamcast.analysis.disruptions.circumstances import add_circumstances
from roamcast.analysis.disruptions.episodes import Episode
from roamcast.analysis.disruptions.pieces import FLOW, add_interruptions, cut
from roamcast.analysis.disruptions.sums import piece_table, wait_table
from roamcast.analysis.disruptions.waits import Wait, find_waits
from roamcast.analysis.io.warehouse import RunTables, read_batches
from roamcast.analysis.network.intervals import Intervals

ROWS_PER_FILE = 1 << 32  # The rows in file N of `outcomes` are numbered from N times this.
IN_FLIGHT = 1.0  # An episode that begins this long after an event was due can still catch it.


class Account(NamedTuple):
    """The waits of a run."""

    waits: pd.DataFrame  # sums.wait_table
    resolutions: np.ndarray  # of all flows


class CutWaits(NamedTuple):
    """The waits of some flows. They refer to episodes by provisional names, so that they can leave their process."""

    pieces: pd.DataFrame  # sums.piece_table
    routes: dict[str, Episode]  # the broken routes that these waits have met, by name
    resolutions: np.ndarray


class Decisions(NamedTuple):
    """What `complete_outcomes` needs of some CutWaits."""

    pieces: pd.DataFrame  # by `row`, the decisive piece's `part`, `held_up`, and name of its `disruption`
    routes: dict[str, Episode]


def cut_flows(
    outcomes: pa.Table,
    sequels: Mapping[Flow, Sequel],
    least_delay: float,
    state: NetworkState,
    spans: Intervals,
    cuts: Sequence[Episode] = (),
    finder: RouteFinder | None = None,
) -> CutWaits:
    """Cut the waits of some flows. Without a `finder`, only the interruptions are whole. Raises OSError.

    The first three arguments are as for `find_waits`, and `cuts` are the episodes of the replay.
    """
    radio_known = state.config.radio_known
    waits, resolutions = find_waits(outcomes, sequels, least_delay, state.config)
    if finder is None:
        waits = [wait for wait in waits if wait.is_avoidable]
    add_circumstances(waits, cuts, spans.contacts if radio_known else None, spans.uptime, state.roaming_clients)
    routes = {}
    if finder:
        for wait in waits:
            wait.episode = _first_episode(wait, finder.in_flight)
        routes = {f"route {one.broke!r} {one.host} {one.peer}": one for one in finder.explain(waits)}

    pieces = []
    for wait in sorted(waits, key=attrgetter("published", "source")):  # as the forest is quickest
        pieces += cut(wait, state.evidence, radio_known)
        wait.episode, wait.circumstances = None, []
    pieces.sort(key=FLOW)
    add_interruptions(pieces, sorted(spans.contacts["down"].tolist()), state.config.ended)
    name_of: dict[Episode | None, str] = {episode: name for name, episode in _by_name(cuts, [routes]).items()}
    names = [name_of.get(piece.episode) for piece in pieces]
    return CutWaits(piece_table(pieces, names), routes, resolutions)


def build_account(parts: Sequence[CutWaits], breaks: Sequence[float], radio_known: bool) -> Account:
    """Combine the waits of all flows. `breaks` has the start of each of the replay's episodes."""
    pieces = pd.concat([part.pieces for part in parts]) if parts else piece_table([], [])
    ids = _ids(breaks, [part.routes for part in parts])
    waits = wait_table(_with_ids(pieces, ids), radio_known)
    resolutions = np.sort(np.concatenate([np.zeros(0), *(part.resolutions for part in parts)]))
    return Account(waits, resolutions)


def of_period(
    parts: Sequence[CutWaits], cuts: Sequence[Episode], period: int, periods: int
) -> tuple[dict[str, Episode], pd.DataFrame]:
    """Return the episodes by id, in one of several periods with equally many, and their avoidable pieces."""
    routes = [part.routes for part in parts]
    episodes = _by_name(cuts, routes)
    ids = list(_ids([episode.broke for episode in cuts], routes).items())
    own = dict(ids[len(ids) * period // periods : len(ids) * (period + 1) // periods])
    pieces = [piece_table([], [])]
    for part in parts:
        pieces.append(part.pieces[part.pieces["avoidable"] & part.pieces["disruption"].isin(own)])
    return {episode_id: episodes[name] for name, episode_id in own.items()}, _with_ids(pd.concat(pieces), own)


def _with_ids(pieces: pd.DataFrame, ids: Mapping[str, str]) -> pd.DataFrame:
    return pieces.assign(disruption=pieces["disruption"].map(ids).astype(str))


def _by_name(cuts: Sequence[Episode], routes: Iterable[Mapping[str, Episode]]) -> dict[str, Episode]:
    return {f"cut {number}": episode for number, episode in enumerate(cuts)} | _merged(routes)


def _merged(routes: Iterable[Mapping[str, Episode]]) -> dict[str, Episode]:
    return {name: episode for some in routes for name, episode in some.items()}


def _ids(breaks: Sequence[float], routes: Iterable[Mapping[str, Episode]]) -> dict[str, str]:
    """Return the id of each episode by its name, in order of time."""
    named = [(f"cut {number}", broke) for number, broke in enumerate(breaks)]
    in_order = sorted(_merged(routes).items(), key=lambda item: (item[1].broke, item[1].host, item[1].peer))
    named += [(name, episode.broke) for name, episode in in_order]
    return {name: f"disruption-{number}" for number, (name, _) in enumerate(sorted(named, key=itemgetter(1)))}


def _first_episode(wait: Wait, in_flight: float) -> Episode | None:
    """Return the downtime that a pair was lost to, or else the episode that parted its hosts once it was due."""
    if wait.reason == SUBSCRIBER_DOWN:
        return next((one.episode for one in wait.circumstances if one.obstacle == SUBSCRIBER_DOWN), None)
    when_due = [one for one in wait.circumstances if one.began <= wait.due][-1:]
    just_before = [one for one in wait.circumstances if one.began < wait.due][-1:]  # It may have ended at that time.
    soon_after = [one for one in wait.circumstances if wait.due < one.began <= min(wait.due + in_flight, wait.until)]
    return next((one.episode for one in when_due + just_before + soon_after if one.episode), None)


def decisions(waits: CutWaits) -> Decisions:
    """Return the decisive piece of each wait."""
    decisive = waits.pieces[waits.pieces["decisive"]].rename(columns={"cause": "part"})
    return Decisions(decisive.set_index("row")[["disruption", "part", "held_up"]], waits.routes)


def complete_outcomes(parts: Sequence[Decisions], breaks: Sequence[float], tables: RunTables, file: int) -> None:
    """Write a file of `outcomes` again, with the columns of each pair's decisive piece. Raises OSError."""
    first = file * ROWS_PER_FILE
    own = [part.pieces[part.pieces.index // ROWS_PER_FILE == file] for part in parts]
    if not any(map(len, own)):
        return
    outcomes = pa.concat_tables(read_batches(tables.file("outcomes", file)))
    rows = _with_ids(pd.concat(own), _ids(breaks, [part.routes for part in parts]))
    positions = pa.array(rows.index.get_indexer(range(first, first + len(outcomes))))
    positions = pc.if_else(pc.less(positions, 0), None, positions)
    for name, values in rows.items():
        column = pa.array(values.astype(object), outcomes[name].type, from_pandas=True).take(positions)
        outcomes = outcomes.set_column(outcomes.column_names.index(name), name, column)
    tables.write("outcomes", outcomes, part=file)
