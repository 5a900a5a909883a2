"""What the protocols did about the disruptions of a run. Each step replaces a host's link to its parent or broker.

The kinds are:

    repair    a search for a parent after a loss, which found one
    search    any other search: one that ended in an election, or a merge of two trees
    link      the closing or opening of a tree link for which nobody searched, such as that of a fallen leaf
    handoff   a client's move to another broker
    return    any other time that a client spent without a broker
"""

from __future__ import annotations

import math
from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Iterator
from functools import cached_property
from itertools import count, pairwise
from operator import itemgetter
from typing import TYPE_CHECKING, Any, NamedTuple

from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.network.timeline import Window, in_window
from roamcast.analysis.tracing.node_records import other_end

if TYPE_CHECKING:
    from roamcast.analysis.io.run import Run
    from roamcast.analysis.io.warehouse import RunTables

KINDS = ("repair", "handoff")  # those that have a number and a table
# An event or a probe that left this many seconds before a link broke may still have been under way.
IN_FLIGHT = 0.1
# If no record shows when a link broke, it may have been failing for this many seconds before a host noticed.
DETECTION_TIME = 2.0
# A merge opens its link within this many seconds of its end at the leader.
ACTIVATION_TIME = 0.5

Row = dict[str, Any]


class Replacement(NamedTuple):
    """A repair, a handoff or another step. Times are in s."""

    kind: str
    number: int  # among those of its kind, from 1 and in order of time; 0 outside the measured window and KINDS
    host: int  # the one that lost its parent, or the roaming client
    old_peer: int | None  # its former parent or broker; None for a search after an interrupted merge
    new_link: tuple[int, int] | None  # with the end on the host's side first; None if another search gave it a parent
    lost: float | None  # when the old link broke; None if it still worked, or no record shows that
    noticed: float  # when the host gave up the old link
    restored: float | None  # when it had joined, or was served; None for a client that left before that
    since: float  # No earlier message or event was affected.
    until: float  # The client left its new broker at this time. It is infinite for a repair.
    link_ids: tuple[str | None, str | None] = (None, None)  # of a repair's old and new link
    disruption: str | None = None  # its id; None if the network stayed connected, or no record tells
    outcome: str | None = "joined"  # of a search, as in `repair_ended`

    @property
    def is_client(self) -> bool:
        return self.kind in ("handoff", "return")

    @property
    def id(self) -> str:
        """The name by which users select it, such as "repair-12"."""
        return f"{self.kind}-{self.number}"

    @property
    def start(self) -> float:
        return self.noticed if self.lost is None else self.lost

    @property
    def end(self) -> float:
        return self.until if self.restored is None else self.restored


class History:
    """Looks up the rows of an analysed run's small tables. Each table is read on first use, which may raise OSError."""

    def __init__(self, run: Run, tables: RunTables, window: Window) -> None:
        self.run = run
        self.tables = tables
        self.window = window
        self.time_scale = float(run.scenario.get("node", {}).get("time_scale", 1.0))
        self._indexes: dict[tuple[str, str], dict[object, list[Row]]] = {}

    def name(self, host: int) -> str:
        return self.run.hosts.get(host, str(host))

    def rows(self, table: str, column: str, value: object) -> list[Row]:
        """Return the rows with this value in `column`, or among its items. Records are in order of time."""
        if (table, column) not in self._indexes:
            content = self.tables.read(table)
            if "t" in content.column_names:
                content = content.sort_by("t")
            index = self._indexes[table, column] = defaultdict(list)
            for row in content.to_pylist():
                keys = row[column] if isinstance(row[column], list) else [row[column]]
                for key in keys:
                    index[key].append(row)
        return self._indexes[table, column].get(value, [])

    def between(self, kind: str, column: str, value: object, start: float, end: float) -> list[Row]:
        """Return the records with this value in `column`, from `start` to `end` (s) inclusive."""
        records = self.rows(kind, column, value)
        time = itemgetter("t")
        return records[bisect_left(records, start, key=time) : bisect_right(records, end, key=time)]

    def disruption(self, column: str, value: object, at: float) -> Row | None:
        """Return the latest disruption with this value in `column` that had begun by `at` (s)."""
        rows = self.rows("disruptions", column, value)
        index = bisect_right(rows, at, key=itemgetter("broke"))
        return rows[index - 1] if index else None

    @cached_property
    def publication_times(self) -> dict[str | None, float]:
        """The time (s) of each event's publication, by its id."""
        records = self.tables.read("published", ["event", "t"]).to_pydict()
        return dict(zip(records["event"], records["t"], strict=True))

    @cached_property
    def replacements(self) -> list[Replacement]:
        """The steps of the whole run, in order of time."""
        searches = list(_searches(self))
        found = [*searches, *_other_links(self, searches), *_attachments(self), *_absences(self)]
        found.sort(key=lambda item: (item[0].start, item[0].host))
        numbers = {kind: count(1) for kind in KINDS}
        return [
            one._replace(number=next(numbers[one.kind])) if one.kind in KINDS and in_window(t, self.window) else one
            for one, t in found
        ]


def find_replacements(history: History, kind: str) -> list[Replacement]:
    """Return the repairs or the handoffs that the metrics `repairs` and `roam_moves` count. Raises OSError."""
    return [one for one in history.replacements if one.kind == kind and one.number]


def of_disruption(history: History, disruption: str) -> list[Replacement]:
    """Return the steps of the disruption with this id, in order of time. Raises OSError."""
    return [one for one in history.replacements if one.disruption == disruption]


def find_replacement(history: History, name: str) -> Replacement:
    """Return the replacement with this id, which starts with one of KINDS. Raises AnalysisError and OSError."""
    kind = next(kind for kind in KINDS if name.startswith(kind))
    found = find_replacements(history, kind)
    if selected := [one for one in found if one.id == name]:
        return selected[0]
    advice = f"give an id from {kind}-1 to {kind}-{len(found)}" if found else "its measured window has none"
    raise AnalysisError(f"{name}: no such {kind} happened in {history.run.path}; {advice}")


_Timed = tuple[Replacement, float]  # with the time (s) that decides whether it is in the window


def _searches(history: History) -> Iterator[_Timed]:
    openings = history.tables.read("tree_links", ["link", "i", "j", "up"]).sort_by("up").to_pylist()
    for record in history.tables.read("repair_ended").to_pylist():
        host, end, old_id, outcome = (record[key] for key in ("node", "t", "reconfiguration_id", "outcome"))
        noticed = round(end - record["seconds"], 6)
        kind = "repair" if record["cause"] == "repair" and outcome == "joined" else "search"
        new_id, new_link = _new_link(history, old_id) if kind == "repair" else (None, None)
        row = history.disruption("links", old_id, end)
        lost = _lost(row, noticed)
        if old_id is None and outcome == "joined" and (opened := _opened_about(history, openings, end)):
            row = history.disruption("new_links", opened["link"], math.inf)
            if kind == "search":
                new_id = opened["link"]
                new_link = (opened["j"], opened["i"]) if opened["j"] == host else (opened["i"], opened["j"])
        elif old_id is None and (row := history.disruption("cut_off", host, end)):
            row = row if end <= row["broke"] + row["seconds"] else None
        old_peer = None if old_id is None else other_end(old_id, host)
        times = lost, noticed, end, _since(history, lost, noticed), math.inf
        yield Replacement(kind, 0, host, old_peer, new_link, *times, (old_id, new_id), _id(row), outcome), noticed


def _new_link(history: History, old_id: str | None) -> tuple[str | None, tuple[int, int] | None]:
    for record in history.rows("link_replaced", "reconfiguration_id", old_id):
        if record["role"] == "new_near":
            return record["new_link"], (record["node"], other_end(record["new_link"], record["node"]))
    return None, None


def _opened_about(history: History, openings: list[Row], t: float) -> Row | None:
    """Return the tree link that opened nearest to `t` (s), within ACTIVATION_TIME. `openings` are in order of time."""
    index = bisect_left(openings, t, key=itemgetter("up"))
    nearest = min(openings[max(index - 1, 0) : index + 1], key=lambda link: abs(link["up"] - t), default=None)
    return nearest if nearest and abs(nearest["up"] - t) <= ACTIVATION_TIME * history.time_scale else None


def _other_links(history: History, searches: list[_Timed]) -> Iterator[_Timed]:
    replaced = {search.link_ids[0] for search, _ in searches}
    found = {search.link_ids[1] for search, _ in searches}
    for link in history.tables.read("tree_links", ["link", "i", "j", "up"]).to_pylist():
        name = link["link"]
        row = history.disruption("new_links", name, math.inf)
        if name not in found and row and name not in row["links"]:
            ends = link["i"], link["j"]
            opened = None, link["up"], link["up"], _since(history, link["up"], link["up"]), math.inf
            yield Replacement("link", 0, ends[0], None, ends, *opened, (None, name), row["id"], None), link["up"]
        row = history.disruption("links", name, math.inf)
        closings = history.rows("link_lost", "link", name)
        if name not in replaced and row and closings and name not in row["new_links"]:
            host, peer, noticed = (closings[0][key] for key in ("node", "neighbor", "t"))
            lost = _lost(row, noticed)
            times = lost, noticed, noticed, _since(history, lost, noticed), math.inf
            yield Replacement("link", 0, host, peer, None, *times, (name, None), row["id"], None), noticed


def _attachments(history: History) -> Iterator[_Timed]:
    for device in set(history.tables.read("device_attached", ["node"])["node"].to_pylist()):
        served = -math.inf  # by the previous broker
        records = history.rows("device_attached", "node", device)
        for previous, record in pairwise([records[0], *records]):
            at, broker = record["t"], record["broker"]
            old_peer = None if record is previous or record["detached_seconds"] is None else previous["broker"]
            row = history.disruption("host", device, at) or history.disruption("kind", "startup", 0.0)
            departures = history.between("device_detached", "node", device, previous["t"], at)
            noticed = departures[-1]["t"] if departures else at
            lost = None if old_peer is None else _lost(row, noticed)
            is_planned = bool(departures) and departures[-1]["announced"]
            since = max(_since(history, noticed if is_planned and lost is None else lost, noticed), served)
            later = history.between("device_detached", "node", device, math.nextafter(at, math.inf), math.inf)
            until = later[0]["t"] if later else max(history.window[1], at) + history.run.deadline
            admissions = history.between("device_admitted", "node", device, at, until)
            times_served = [one["t"] for one in admissions if one["attach_sequence"] == record["attach_sequence"]]
            restored = min(times_served, default=None)
            served = at if restored is None else restored
            kind = "return" if old_peer in (None, broker) else "handoff"
            times = lost, noticed, restored, since, until
            yield Replacement(kind, 0, device, old_peer, (device, broker), *times, disruption=_id(row)), at


def _absences(history: History) -> Iterator[_Timed]:
    """Yield the clients that found no broker again."""
    for row in history.rows("disruptions", "kind", "client"):
        if row["joined"] is None and (noticed := row["noticed"]) is not None:
            lost = _lost(row, noticed)
            times = lost, noticed, None, _since(history, lost, noticed), row["broke"] + row["seconds"]
            yield Replacement("return", 0, row["host"], row["peer"], None, *times, disruption=row["id"]), noticed


def _lost(disruption: Row | None, noticed: float) -> float | None:
    """Return when the link broke, or None if it still worked when the host gave it up."""
    if disruption is None or disruption["cause"] in ("closed", "exchange", "start"):
        return None
    return disruption["broke"] if disruption["broke"] <= noticed and disruption["outcome"] != "contact" else None


def _id(disruption: Row | None) -> str | None:
    return None if disruption is None else str(disruption["id"])


def _since(history: History, lost: float | None, noticed: float) -> float:
    if lost is None:
        return noticed - DETECTION_TIME * history.time_scale
    return lost - IN_FLIGHT * history.time_scale
