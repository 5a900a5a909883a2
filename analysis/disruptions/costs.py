"""Connects the pairs of a whole run with its episodes, and completes the table `outcomes`."""

from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from operator import attrgetter
from typing import NamedTuple

import numpy as np
import pandas as pd
import pyarrow as pa

from roamcast.analysis.delivery.outcomes import Flow, Sequel
from roamcast.analysis.delivery.state import NetworkState
from roamcast.analysis.disruptions.broken_routes import RouteFinder
from roamcast.analysis.disruptions.episodes import Episode
from roamcast.analysis.disruptions.interruptions import Interruption, find_interruptions
from roamcast.analysis.disruptions.pairs import IN_FLIGHT, assign_pairs
from roamcast.analysis.disruptions.waits import COLUMNS, Wait, Waits, count_columns, find_waits
from roamcast.analysis.io.run import Run
from roamcast.analysis.io.warehouse import RunTables, read_batches
from roamcast.analysis.network.modes import BroadcastTimes


class Costs(NamedTuple):
    """What a run's episodes cost."""

    episodes: list[Episode]  # with the broken routes, in order of time, and with their ids
    waits: Waits
    interruptions: list[Interruption]
    by_outcome: dict[int, Episode]  # by row; it also has the pairs that an episode delayed too little to be waits
    counts: Mapping[Episode, Counter[str]]  # by the names of the columns


def find_costs(
    run: Run,
    cuts: Sequence[Episode],
    contacts: pd.DataFrame,
    state: NetworkState,
    off_tree: BroadcastTimes,
    sequels: Mapping[Flow, Sequel],
    tables: RunTables,
) -> Costs:
    """Read the `outcomes`, and assign their pairs to the episodes in `cuts` or to broken routes. Raises OSError."""
    outcomes = tables.read("outcomes", COLUMNS)
    in_flight = IN_FLIGHT * run.scenario.get("node", {}).get("time_scale", 1.0)
    waits = find_waits(outcomes, sequels, state.config)
    resumed = {wait.row: wait.resumed for wait in waits.pairs}
    by_outcome = assign_pairs(outcomes, resumed, cuts, run.deadline, in_flight, state.radio.hosts)
    for wait in waits.pairs:
        wait.episode = by_outcome.get(wait.row)
    finder = RouteFinder(cuts, contacts, state, off_tree, in_flight)
    finder.explain(waits.pairs, tables)
    for wait in waits.pairs:
        if wait.episode:
            by_outcome[wait.row] = wait.episode
    routes = [finder.found[broken] for broken in sorted(finder.found)]
    episodes = sorted([*cuts, *routes], key=attrgetter("broke"))
    for number, episode in enumerate(episodes):
        episode.id = f"disruption-{number}"

    counts: defaultdict[Episode, Counter[str]] = defaultdict(Counter)
    in_time = outcomes["in_time"].to_numpy()
    node_down = outcomes["node_down"].to_numpy()
    for row, episode in by_outcome.items():
        counts[episode].update(count_columns(in_time[row], node_down[row]))
    interruptions = find_interruptions(waits.pairs, contacts if run.radio_known else None, state.devices)
    return Costs(episodes, waits, interruptions, by_outcome, counts)


def complete_outcomes(costs: Costs, parts: Mapping[Wait, str], tables: RunTables) -> None:
    """Write the files of `outcomes` again, with `disruption`, `part` and `held_up`. Raises OSError."""
    known: dict[str, Mapping[int, object]] = {  # by column and row
        "disruption": {row: episode.id for row, episode in costs.by_outcome.items()},
        "part": {wait.row: part for wait, part in parts.items()},
        "held_up": {wait.row: wait.held_up for wait in parts if wait.in_time},
    }
    if not any(known.values()):
        return
    first = 0
    for path in tables.files("outcomes"):
        batches = list(read_batches(path))
        if not batches:
            continue
        outcomes = pa.concat_tables(batches)
        rows = np.arange(first, first + len(outcomes)).tolist()
        for name, values in known.items():
            column = pa.array(list(map(values.get, rows)), outcomes[name].type)
            outcomes = outcomes.set_column(outcomes.column_names.index(name), name, column)
        tables.write("outcomes", outcomes, part=int(path.stem.removeprefix("part-")))
        first += len(outcomes)
