"""Converts records of state changes into intervals: uptime, radio contacts, tree links and subscriptions.

Intervals are closed, [up, down] in s, and end with the run at the latest. One run's intervals must fit into memory.
"""

import math
from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, NamedTuple

import numpy as np
import pandas as pd

from roamcast.analysis.network.timeline import intersect, overlapping

# Records by kind, with the columns `t`, `node`, `line` (the position in the node's file) and the kind's fields.
type Tables = Mapping[str, pd.DataFrame]
type _Change = tuple[tuple[Any, ...], float, Any, bool]  # key, time (s), order within the instant, whether it opens
SUBSCRIBING_TIME = 1.0  # s after a host's start within which its clients subscribe, even in real time
_SUBSCRIPTION = {"node": "int64", "client": "object", "hash": "object"}


class Intervals(NamedTuple):
    """The intervals of one run. Each frame has `up` and `down` (s) besides the columns named here."""

    uptime: pd.DataFrame  # `node`: one row per incarnation
    radio_links: pd.DataFrame  # `tail`, `head`: both were or may have been up, and head could receive from tail
    contacts: pd.DataFrame  # `i` < `j`: radio links in both directions, as a channel needs them
    tree_links: pd.DataFrame  # `link`, `i` < `j`: open at both ends
    tree_ends: pd.DataFrame  # `link`, `near`, `far`: open at `near`, or `near` went down and `far` had not noticed
    requested: pd.DataFrame  # `node`, `client`, `hash`: the client wanted the filter, even while its host was down
    registered: pd.DataFrame  # `node`, `client`, `hash`: the running node knew the subscription; rows may overlap


def iter_rows(frame: pd.DataFrame, *columns: str) -> Iterator[tuple[Any, ...]]:
    """Iterate over some columns as tuples of Python values. Much faster than `itertuples`."""
    return zip(*(frame[name].tolist() for name in columns), strict=True)


def build_intervals(tables: Tables, end: float, truncated: pd.DataFrame | None = None) -> Intervals:
    """Return the intervals of a run that ended at `end` (s). `truncated` is from `uptime.truncated_incarnations`."""
    uptime = _pair_changes(_uptime_changes(tables, truncated), {"node": "int64"}, end)

    recorded = radio_intervals(tables, end)
    radio = _between_up_hosts(recorded, uptime)
    contacts = _contacts(radio)
    if truncated is not None and (truncated["unknown_until"] > truncated["t"]).any():
        # A host can have relayed events in the time whose records are lost.
        extended = _uptime_changes(tables, truncated.assign(t=truncated["unknown_until"]))
        radio = _between_up_hosts(recorded, _pair_changes(extended, {"node": "int64"}, end))

    changes = _changes(tables["link_gained"], tables["link_lost"], "node", "neighbor", "link")
    ends = _pair_changes(changes, {"near": "int64", "far": "int64", "link": "object"}, end)

    subscribed = tables["subscribed"]
    requested = _pair_changes(_changes(subscribed, _withdrawals(tables), *_SUBSCRIPTION), _SUBSCRIPTION, end)
    return Intervals(
        uptime=uptime,
        radio_links=radio,
        contacts=contacts,
        tree_links=_tree_links(ends, uptime),
        tree_ends=_tree_ends(ends, uptime),
        requested=_until_departure(_without_lapses(requested, subscribed, uptime), tables["host_left"]),
        registered=_registered(requested, subscribed, uptime),
    )


def with_early_requests(spans: Intervals, tables: Tables, workload: Mapping[str, Any]) -> Intervals:
    """Let a host that begins down want its first subscriptions from when the scenario's `workload` asks for them.

    No record shows them before the host starts. A host that is absent from the movement wants nothing yet.
    """
    starts = tables["host_up"].groupby("host")["t"].min()
    ups = spans.requested["up"].to_numpy(float, copy=True)
    for host, started in starts[starts > SUBSCRIBING_TIME].items():
        subscribed = started + SUBSCRIBING_TIME
        asked = [0.0, workload.get("start", 0.0)]
        for table in workload.get("subscribe", ()):
            if host in (table.get("hosts") or [host]):
                is_periodic = table.get("on") is not None
                asked.append(started if is_periodic else table.get("at", 0.0))
        absences = iter_rows(tables["host_absent"], "host", "t", "seconds")
        asked += [t + seconds for absent, t, seconds in absences if absent == host]
        since = max(t for t in asked if t <= subscribed)
        is_first = (spans.requested["node"].to_numpy() == host) & (ups <= subscribed)
        ups[is_first] = np.minimum(ups[is_first], since)
    return spans._replace(requested=spans.requested.assign(up=ups))


def radio_intervals(tables: Tables, end: float) -> pd.DataFrame:
    """Return the recorded radio links (`tail`, `head`) until `end` (s), whether or not their hosts were up."""
    changes = _changes(tables["radio_up"], tables["radio_down"], "from", "to")
    return _pair_changes(changes, {"tail": "int64", "head": "int64"}, end)


def strong_links(tables: Tables, radio_links: pd.DataFrame) -> pd.DataFrame:
    """Return the parts of `Intervals.radio_links` in which a link carried at least half of the broadcasts."""
    changes = [
        *_changes(tables["radio_up"], tables["radio_down"], "from", "to"),
        *_changes(tables["radio_strong"], tables["radio_weak"], "from", "to"),
    ]
    strong = _pair_changes(changes, {"tail": "int64", "head": "int64"}, math.inf)
    strong = strong[strong["up"] < strong["down"]]  # a link may be weak from its first instant
    return intersect(overlapping(radio_links, strong, ["tail", "head"]))


def _changes(opening: pd.DataFrame, closing: pd.DataFrame, *key: str) -> Iterator[_Change]:
    for records, opens in ((opening, True), (closing, False)):
        for row in iter_rows(records, "t", "line", *key):
            yield row[2:], row[0], row[1], opens


def _pair_changes(changes: Iterable[_Change], key_types: dict[str, str], end: float) -> pd.DataFrame:
    """Pair each opening with the next closing of its key, ignoring repeats. Rows are sorted by key and time."""
    rows: list[list[Any]] = []
    open_key = None
    for key, t, _, opens in sorted(change for change in changes if change[1] <= end):
        if opens and key != open_key:
            rows.append([*key, t, end])
            open_key = key
        elif not opens and key == open_key:
            rows[-1][-1] = t
            open_key = None
    types = key_types | {"up": "float64", "down": "float64"}
    return pd.DataFrame(rows, columns=list(types)).astype(types)


def _uptime_changes(tables: Tables, truncated: pd.DataFrame | None) -> list[_Change]:
    """Merge the starts and stops that the nodes and the world recorded.

    Their files have no common order. Within one instant, the last record decides whether the host ends up running:
    the world's if there is one, since it also knows of crashes, and otherwise the node's.
    """
    own = _changes(tables["node_started"], tables["node_stopped"], "node")
    ranked = [(1, line, key, t, starts) for key, t, line, starts in own]
    ranked += [(2, line, key, t, starts) for key, t, line, starts in _world_changes(tables)]
    if truncated is not None:  # no record follows such a stop, unless the next incarnation starts at that instant
        stops = iter_rows(truncated, "node", "t", "back")
        ranked += [(0 if restart == t else 3, 0, (node,), t, False) for node, t, restart in stops]
    final = {(key, t): starts for _, _, key, t, starts in sorted(ranked)}
    return [(key, t, starts == final[key, t], starts) for _, _, key, t, starts in ranked]


def _world_changes(tables: Tables) -> Iterator[_Change]:
    """Yield the world's starts and stops of hosts, corrected by the nodes' own records.

    In real time, a node stops a moment after the command, and may restart before the world has recorded the stop.
    """

    def times(kind: str) -> dict[tuple[int, float], float]:
        unique = tables[kind].drop_duplicates(["node", "epoch"], keep=False)
        return {(node, epoch): t for node, epoch, t in iter_rows(unique, "node", "epoch", "t")}

    started = times("node_started")
    stopped = times("node_stopped")
    new_epochs = dict(iter_rows(tables["host_up"], "line", "epoch"))
    epochs: defaultdict[int, float] = defaultdict(lambda: math.nan)
    changes = _changes(tables["host_up"], tables["host_down"], "host")
    for (host,), t, line, starts in sorted(changes, key=lambda change: change[2]):
        if starts:
            epochs[host] = new_epochs[line]
            t = min(t, started.get((host, epochs[host]), t))
        else:
            t = max(t, stopped.get((host, epochs[host]), t))
            t = min(t, started.get((host, epochs[host] + 1), t))
        yield (host,), t, line, starts


def _withdrawals(tables: Tables) -> pd.DataFrame:
    """Return the `unsubscribed` records that clients asked for, without those that a stopping node writes."""
    stops = {*iter_rows(tables["host_down"], "host", "t"), *iter_rows(tables["node_stopped"], "node", "t")}
    records = tables["unsubscribed"]
    return records.loc[[row not in stops for row in iter_rows(records, "node", "t")]]


def _contacts(radio: pd.DataFrame) -> pd.DataFrame:
    forward = radio[radio["tail"] < radio["head"]].rename(columns={"tail": "i", "head": "j"})
    reverse = radio[radio["tail"] > radio["head"]].rename(columns={"tail": "j", "head": "i"})
    both = intersect(overlapping(forward, reverse, ["i", "j"]))
    return both[both["up"] < both["down"]]  # one direction may end in the instant in which the other begins


def _tree_links(ends: pd.DataFrame, uptime: pd.DataFrame) -> pd.DataFrame:
    low = ends[ends["near"] < ends["far"]].rename(columns={"near": "i", "far": "j"})
    high = ends[ends["near"] > ends["far"]][["link", "up", "down"]]
    both = intersect(overlapping(low, high, ["link"]))
    both = both[both["up"] < both["down"]]
    return _until_stop(_until_stop(both, "i", uptime), "j", uptime)[["link", "i", "j", "up", "down"]]


def _tree_ends(ends: pd.DataFrame, uptime: pd.DataFrame) -> pd.DataFrame:
    """Return when each end had its link open. Routes still lead through a stopped host until its neighbor notices."""
    ends = _until_stop(ends, "near", uptime)[["link", "near", "far", "up", "down"]]
    closed = {(link, near): down for link, near, down in iter_rows(ends, "link", "near", "down")}
    stops = set(iter_rows(uptime, "node", "down"))
    downs = []
    for link, near, far, down in iter_rows(ends, "link", "near", "far", "down"):
        if (near, down) in stops:
            down = max(down, closed.get((link, far), down))
        downs.append(down)
    return ends.assign(down=np.array(downs, dtype=float))


def _without_lapses(requested: pd.DataFrame, subscribed: pd.DataFrame, uptime: pd.DataFrame) -> pd.DataFrame:
    """Interrupt each subscription from the end of an incarnation that never registered it until its next renewal.

    A withdrawal while the host is down leaves no record. It shows only when the client fails to subscribe again.
    """
    starts = defaultdict(list)
    stops = defaultdict(list)
    renewals = defaultdict(list)
    for node, up, down in iter_rows(uptime, "node", "up", "down"):
        starts[node].append(up)
        stops[node].append(down)
    for t, node, client, hash_ in sorted(iter_rows(subscribed, "t", *_SUBSCRIPTION)):
        renewals[node, client, hash_].append(t)
    rows = []
    for node, client, hash_, up, down in iter_rows(requested, *requested.columns):
        times = renewals[node, client, hash_]
        for incarnation in range(bisect_right(starts[node], up), bisect_right(starts[node], down)):
            start, stop = starts[node][incarnation], stops[node][incarnation]
            index = bisect_left(times, start)
            renewed = times[index] if index < len(times) else math.inf
            if up < start and renewed > stop:
                rows.append((node, client, hash_, up, min(stop, down)))
                up = renewed
        if up <= down:
            rows.append((node, client, hash_, up, down))
    return pd.DataFrame(rows, columns=requested.columns).astype(requested.dtypes)


def _until_departure(requested: pd.DataFrame, departures: pd.DataFrame) -> pd.DataFrame:
    """End the subscriptions of each host that left the movement for good, such as a car that drove off the map."""
    left = dict(iter_rows(departures, "host", "t"))
    ends = [max(up, min(down, left.get(node, down))) for node, up, down in iter_rows(requested, "node", "up", "down")]
    return requested.assign(down=np.array(ends, dtype=float))


def _registered(requested: pd.DataFrame, subscribed: pd.DataFrame, uptime: pd.DataFrame) -> pd.DataFrame:
    """Return the intervals from each `subscribed` record until the withdrawal or the end of the incarnation."""
    key = list(_SUBSCRIPTION)
    instants = subscribed[key].assign(up=subscribed["t"], down=subscribed["t"]).drop_duplicates()
    rows = overlapping(instants, requested, key).drop(columns="up2").rename(columns={"down2": "withdrawn"})
    rows = overlapping(rows, uptime, ["node"])
    return rows[[*key, "up"]].assign(down=np.minimum(rows["down2"], rows["withdrawn"]))


def _until_stop(links: pd.DataFrame, host: str, uptime: pd.DataFrame) -> pd.DataFrame:
    """End each interval with the incarnation in which it began. `host` names a column."""
    both = overlapping(links, uptime.rename(columns={"node": host}), [host])
    return intersect(both[both["up"] >= both["up2"]]).reset_index(drop=True)


def _between_up_hosts(radio: pd.DataFrame, uptime: pd.DataFrame) -> pd.DataFrame:
    return _while_up(_while_up(radio, "tail", uptime), "head", uptime)


def _while_up(links: pd.DataFrame, host: str, uptime: pd.DataFrame) -> pd.DataFrame:
    """Return the parts of the intervals during which a host was up. `host` names a column."""
    return intersect(overlapping(links, uptime.rename(columns={"node": host}), [host]))
