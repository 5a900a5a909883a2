"""The stations' changes of access point in a Mininet-WiFi network."""

import math
from typing import NamedTuple

import pandas as pd

from roamcast.analysis.io.warehouse import RunTables
from roamcast.analysis.network.intervals import iter_rows


class Change(NamedTuple):
    """A station left an access point. Times are in s, and None stands for something that did not follow."""

    at: float
    host: int
    from_ap: str
    to_ap: str | None
    interruption: float | None  # until it had joined
    broker: int | None  # to which it attached at the new access point, if it is a roaming client
    attached_after: float | None  # counted from `at`
    resumed_after: float | None  # from `at` to the first measured event from another host at the new access point


def changes(associations: pd.DataFrame, moves: pd.DataFrame | None, tables: RunTables) -> list[Change]:
    """Return the changes in order of time, from the records `host_association`, the moves and the run's outcomes."""
    if associations.empty:
        return []
    outcomes = tables.read("outcomes", ["node", "local", "delivered"]).to_pandas()
    attachments = [] if moves is None else list(iter_rows(moves.sort_values("at"), "device", "at", "broker"))
    found = []
    for host in associations["host"].unique().tolist():
        intervals = _intervals(associations[associations["host"] == host])
        deliveries = outcomes["delivered"][(outcomes["node"] == host) & ~outcomes["local"]]
        for index, (left, _, at) in enumerate(intervals):
            if math.isinf(at):
                break
            if index + 1 == len(intervals):
                found.append(Change(at, host, left, None, None, None, None, None))
                break
            joined, start, end = intervals[index + 1]
            following = ((broker, t - at) for client, t, broker in attachments if client == host and start <= t < end)
            broker, attached_after = next(following, (None, None))
            arrived = deliveries[deliveries.between(start, end, inclusive="left")]
            resumed_after = float(arrived.min()) - at if len(arrived) else None
            found.append(Change(at, host, left, joined, start - at, broker, attached_after, resumed_after))
    return sorted(found, key=lambda change: change.at)


def _intervals(associations: pd.DataFrame) -> list[tuple[str, float, float]]:
    """Return the access point, start and end (s) of each association of one station. The last may end at infinity."""
    records = list(iter_rows(associations.sort_values(["t", "line"]), "access_point", "t"))
    ends = [*(t for _, t in records[1:]), math.inf]
    return [(name, start, end) for (name, start), end in zip(records, ends, strict=True) if not pd.isna(name)]
