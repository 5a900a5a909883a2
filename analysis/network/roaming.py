"""Roaming clients: their attachments and sessions, and the cost of each move.

The protocol is that of cugola-murphy-picco-mobile-environment, section 4 (docs/concepts/roaming.md). A client's
*session* at a broker outlasts its *attachment*, until the handoff or a timeout.
"""

import math
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from itertools import pairwise
from typing import TYPE_CHECKING, Any, NamedTuple

import pandas as pd

from roamcast.analysis.definitions.facts import Roaming
from roamcast.analysis.network.intervals import Tables, iter_rows
from roamcast.analysis.network.timeline import Window, within
from roamcast.node.schema.record_values import message_families

if TYPE_CHECKING:
    from roamcast.mobility import Movement

# The message types of a move, without keepalives, events and routing updates.
CONTROL = tuple(
    name
    for name, family in message_families().items()
    if family in ("clients", "handoff") and name not in ("ALIVE", "SERVED", "HAND_OUT", "PUBLISH")
)
SPEEDS = (0.0, 0.5, 1.5, 3.0, 7.0, 15.0, math.inf)  # bin edges in m/s
PING_PONG_TIME = 5.0  # s
_SESSION = {"device": "int64", "broker": "int64", "up": "float64", "down": "float64"}


class Association(NamedTuple):
    """An attachment or session of a roaming client, from `up` to `down` (s)."""

    row: int  # in the frame of attachments or sessions
    broker: int
    up: float
    down: float


class AssociationIndex:
    """Attachments or sessions by client."""

    def __init__(self, intervals: pd.DataFrame, roaming_clients: Iterable[int] = ()) -> None:
        """`intervals` is from `attachments` or `sessions`. `roaming_clients` may add those that never attached."""
        self._by_client: dict[int, list[Association]] = {}
        for row, (client, broker, up, down) in enumerate(iter_rows(intervals, *_SESSION)):
            self._by_client.setdefault(client, []).append(Association(row, broker, up, down))
        self.roaming_clients = frozenset([*roaming_clients, *self._by_client])

    def during(self, client: int, start: float, end: float) -> list[Association]:
        """Return the client's associations that intersect [start, end] (s)."""
        return [entry for entry in self._by_client.get(client, ()) if entry.up <= end and start <= entry.down]

    def until(self, client: int, at: float) -> float | None:
        """Return the end (s) of the client's association at `at`, or None if it has none."""
        return max((entry.down for entry in self.during(client, at, at)), default=None)


def attachments(tables: Tables, uptime: pd.DataFrame, end: float) -> pd.DataFrame:
    """Return `device`, `broker`, `up`, `down` (s), `attach_sequence` and `link` of each attachment.

    `link` has the form "@device-broker.attach_sequence".
    """
    rows = []
    for move, down in _with_ends(tables["device_attached"], tables["device_detached"], ["node"], uptime, end):
        link = f"@{move.node}-{move.broker}.{move.attach_sequence}"
        rows.append((move.node, move.broker, move.t, down, move.attach_sequence, link))
    types = _SESSION | {"attach_sequence": "int64", "link": "object"}
    return pd.DataFrame(rows, columns=list(types)).astype(types)


def sessions(tables: Tables, uptime: pd.DataFrame, end: float) -> pd.DataFrame:
    """Return `device`, `broker`, `up` and `down` (s) of each period in which a broker kept a client's subscriptions."""
    periods = _with_ends(tables["session_opened"], tables["session_closed"], ["node", "device"], uptime, end)
    rows = [(opened.device, opened.node, opened.t, down) for opened, down in periods]
    return pd.DataFrame(rows, columns=list(_SESSION)).astype(_SESSION)


def _with_ends(
    opening: pd.DataFrame, closing: pd.DataFrame, key: list[str], uptime: pd.DataFrame, end: float
) -> Iterator[tuple[Any, float]]:
    """Yield each opening record with its end (s): the next record of its key, its host's stop or the run's end."""
    stops = defaultdict(list)
    changes = defaultdict(list)
    for node, down in iter_rows(uptime, "node", "down"):
        stops[node].append(down)
    for records in (closing, opening):  # their order within one instant
        for values, record in zip(iter_rows(records, *key), records.itertuples(), strict=True):
            changes[values].append((record.t, record if records is opening else None))
    for values in sorted(changes):
        ordered = sorted(changes[values], key=lambda change: change[0])
        for (t, record), (next_time, _) in pairwise([*ordered, (end, None)]):
            if record is not None:
                yield record, min(next_time, end, *(stop for stop in stops[record.node] if stop >= t))


def while_served(attachments: pd.DataFrame, admitted: pd.DataFrame) -> pd.DataFrame:
    """Return the attachments from their `device_admitted` record on. Before it, no event passes in either direction."""
    admissions = _admissions(attachments, admitted)
    return attachments.loc[admissions.index].assign(up=admissions["t"].astype(float))


def _admissions(attachments: pd.DataFrame, admitted: pd.DataFrame) -> pd.DataFrame:
    """Return the `device_admitted` record of each attachment that has one, with that attachment's index."""
    keys = ["device", "attach_sequence"]
    spans = attachments[[*keys, "up", "down"]].reset_index()
    matches = spans.merge(admitted.rename(columns={"node": "device"}), on=keys)
    # Sequence numbers restart in each incarnation of a roaming client, so the time must match as well.
    matches = matches[matches["t"].between(matches["up"], matches["down"])]
    return matches.drop_duplicates("index").set_index("index")


def as_links(attachments: pd.DataFrame) -> pd.DataFrame:
    """Return attachments with the columns of tree links, since an event's path may begin or end with one."""
    ends = attachments[["device", "broker"]]
    return attachments.assign(i=ends.min(axis=1), j=ends.max(axis=1))[["link", "i", "j", "up", "down"]]


def moves(
    movement: Movement | None,
    tables: Tables,
    attachments: pd.DataFrame,
    arrivals: Mapping[int, tuple[float, int]],
    disruptions: pd.DataFrame | None,
) -> pd.DataFrame:
    """Return a row for each attachment, with the columns listed below. `arrivals` is `EventTotals.attachments`.

    `detached_seconds` is the time since its disruption began. `admission_delay` and `first`, the first event of another
    host, count from `at`. All are in s, and NaN for what did not happen or is unknown.
    """
    arrived = pd.DataFrame(list(arrivals.values()), list(arrivals), ["first", "duplicates"], float)
    frame = attachments.join(arrived.replace(math.inf, math.nan)).rename(columns={"up": "at"})
    frame["first"] -= frame["at"]
    admissions = _admissions(attachments, tables["device_admitted"])
    frame["admission_delay"] = admissions["seconds"].astype(float)
    frame["timed_out"] = admissions["timed_out"].reindex(frame.index).eq(True)

    keys = ["device", "attach_sequence", "at"]
    attached = tables["device_attached"].rename(columns={"node": "device", "t": "at"})
    frame = frame.merge(attached[[*keys, "detached_seconds"]], on=keys, how="left")
    frame = frame.sort_values(["device", "at"], ignore_index=True)
    same_incarnation = frame["device"].eq(frame["device"].shift()) & frame["detached_seconds"].notna()
    frame["moved"] = same_incarnation & frame["broker"].ne(frame["broker"].shift())
    frame["ping_pong"] = _ping_pongs(frame)
    frame["detached_seconds"] = _seconds_away(frame, disruptions, tables["host_association"])

    # A broker may finish a handoff after the client has left, so a handoff counts for the latest attachment there.
    handoffs = tables["handoff"].rename(columns={"node": "broker"}).sort_values("t")
    handoffs = handoffs.astype({"t": "float64", "device": "int64", "broker": "int64"})  # an empty table has no types
    starts = frame[["device", "broker", "at"]].reset_index().sort_values("at", kind="stable")
    handoffs = pd.merge_asof(handoffs, starts, left_on="t", right_on="at", by=["device", "broker"])
    totals = handoffs.groupby("index")[["events", "duplicates"]].sum().reindex(frame.index, fill_value=0)
    frame["fetched"] = totals["events"]
    frame["duplicates"] = totals["duplicates"] + frame["duplicates"].fillna(0).astype("int64")

    trajectories = [] if movement is None else movement.trajectories
    frame["speed"] = [
        trajectories[client].speed(at) if client < len(trajectories) else math.nan
        for client, at in iter_rows(frame, "device", "at")
    ]
    delays = ["detached_seconds", "speed", "admission_delay", "timed_out", "first"]
    return frame[["device", "broker", "at", "moved", *delays, "fetched", "duplicates", "ping_pong"]]


def _ping_pongs(frame: pd.DataFrame) -> pd.Series:
    """Return for each attachment whether it undoes the client's previous move within PING_PONG_TIME."""
    moved = frame.assign(left=frame["broker"].shift())[frame["moved"]]
    previous = moved.groupby("device").shift()
    returns = moved["broker"].eq(previous["left"]) & moved["left"].eq(previous["broker"])
    return (returns & (moved["at"] - previous["at"] <= PING_PONG_TIME)).reindex(frame.index, fill_value=False)


def _seconds_away(moves: pd.DataFrame, disruptions: pd.DataFrame | None, associations: pd.DataFrame) -> pd.Series:
    """Return the time (s) from the start of a client's disruption to the first attachment in it, by that attachment.

    Only radio links or an access point's records show when a broker was lost. Without them a length would lack the
    detection, which is nearly all of it, so it is left out.
    """
    if disruptions is None:
        return pd.Series(dtype=float)
    absences = disruptions[disruptions["kind"] == "client"]
    has_true_start = absences["no_path_seconds"].notna() | absences["host"].isin(associations["host"])
    absences = absences.loc[has_true_start, ["host", "broke", "seconds"]].astype({"host": "int64", "broke": float})
    starts = moves[["device", "at"]].rename(columns={"device": "host"}).reset_index().sort_values("at")
    following = pd.merge_asof(absences, starts, left_on="broke", right_on="at", by="host", direction="forward")
    following["away"] = (following["at"] - following["broke"]).round(6)
    during = following[following["away"] <= following["seconds"]]
    return during.groupby("index")["away"].last()


def roaming_facts(
    window: Window, hands_off: bool, moves: pd.DataFrame | None, sent: pd.DataFrame, counts: Mapping[str, int]
) -> Roaming | None:
    """Return None if no client attached. `sent` is from `overhead.by_type`, and `counts` has the records by kind."""
    if moves is None or moves.empty:
        return None
    control = int(sent.loc[sent["type"].isin(CONTROL), "messages"].sum())
    measured = within(moves, window, "at")
    handoffs = ping_pongs = 0
    if hands_off:
        handoffs = int(measured["moved"].sum())
        ping_pongs = int(measured["ping_pong"].sum())
    dropped = counts.get("buffer_dropped", 0) + counts.get("publication_dropped", 0)
    return Roaming(measured, handoffs, control, dropped, ping_pongs)


def by_speed(moves: pd.DataFrame) -> list[dict[str, object]]:
    """Summarize the changes of broker in each bin of SPEEDS, followed by those of unknown speed. Times are in s."""
    moved = moves[moves["moved"]]
    labels = [f"{low:g} and more" if math.isinf(high) else f"{low:g} to {high:g}" for low, high in pairwise(SPEEDS)]
    bins = pd.cut(moved["speed"], SPEEDS, right=False, labels=labels)
    bins = bins.cat.add_categories("not known").fillna("not known")
    rows = []
    for label, group in moved.groupby(bins, observed=True):
        row: dict[str, object] = {"speed": label, "moves": len(group)}
        for name in ("detached_seconds", "admission_delay", "first"):
            row[name] = float(group[name].dropna().median())
        row["first_p95"] = float(group["first"].quantile(0.95))
        row["fetched"] = float(group["fetched"].mean())
        row["duplicates"] = float(group["duplicates"].mean())
        row["timed_out"] = int(group["timed_out"].sum())
        rows.append(row)
    return rows
