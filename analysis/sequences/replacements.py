"""The repairs and handoffs of a run. Both replace a host's link: that to its parent, or that to its broker."""

from __future__ import annotations

import math
from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Iterator
from itertools import count
from operator import itemgetter
from typing import TYPE_CHECKING, Any, NamedTuple

from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.network import tree
from roamcast.analysis.network.timeline import Window, in_window
from roamcast.analysis.tracing.node_records import other_end

if TYPE_CHECKING:
    from roamcast.analysis.io.run import Run
    from roamcast.analysis.io.warehouse import RunTables

KINDS = ("repair", "handoff")
# An event or a probe that left this many seconds before a link broke may still have been under way.
IN_FLIGHT = 0.1
# If no record shows when a link broke, it may have been failing for this many seconds before a host noticed.
DETECTION_TIME = 2.0

Row = dict[str, Any]


class Replacement(NamedTuple):
    """A repair or a handoff. Times are in s."""

    kind: str  # one of KINDS
    number: int  # among those of its kind, from 1 and in order of time; 0 outside the measured window
    host: int  # the one that lost its parent, or the roaming client
    old_peer: int | None  # its former parent or broker; None for a search after an interrupted merge
    new_link: tuple[int, int] | None  # with the end on the host's side first; None if another search gave it a parent
    lost: float | None  # when the old link broke; None if it still worked, or no record shows that
    noticed: float  # when the host gave up the old link
    restored: float | None  # when it had joined, or was served; None for a client that left before that
    since: float  # No earlier message or event was affected.
    until: float  # The client left its new broker at this time. It is infinite for a repair.
    link_ids: tuple[str | None, str | None] = (None, None)  # of a repair's old and new link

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
        """Return the rows with this value in `column`. Records are in order of time."""
        if (table, column) not in self._indexes:
            content = self.tables.read(table)
            if "t" in content.column_names:
                content = content.sort_by("t")
            index = self._indexes[table, column] = defaultdict(list)
            for row in content.to_pylist():
                index[row[column]].append(row)
        return self._indexes[table, column].get(value, [])

    def between(self, kind: str, column: str, value: object, start: float, end: float) -> list[Row]:
        """Return the records with this value in `column`, from `start` to `end` (s) inclusive."""
        records = self.rows(kind, column, value)
        time = itemgetter("t")
        return records[bisect_left(records, start, key=time) : bisect_right(records, end, key=time)]


def find_replacements(history: History, kind: str) -> list[Replacement]:
    """Return the repairs or the handoffs that the metrics `repairs` and `roam_moves` count. Raises OSError."""
    return [one for one in all_replacements(history, kind) if one.number]


def all_replacements(history: History, kind: str) -> list[Replacement]:
    """Return the repairs or the handoffs of the whole run, in order of time. Raises OSError."""
    found = list(_repairs(history) if kind == "repair" else _handoffs(history))
    found.sort(key=lambda item: (item[0].start, item[0].host))
    numbers = count(1)
    return [one._replace(number=next(numbers)) if in_window(t, history.window) else one for one, t in found]


def find_replacement(history: History, name: str) -> Replacement:
    """Return the replacement with this id, which starts with one of KINDS. Raises AnalysisError and OSError."""
    kind = next(kind for kind in KINDS if name.startswith(kind))
    found = find_replacements(history, kind)
    if selected := [one for one in found if one.id == name]:
        return selected[0]
    advice = f"give an id from {kind}-1 to {kind}-{len(found)}" if found else "its measured window has none"
    raise AnalysisError(f"{name}: no such {kind} happened in {history.run.path}; {advice}")


def _repairs(history: History) -> Iterator[tuple[Replacement, float]]:
    """Yield each repair with the time (s) that decides whether it is in the window."""
    if not len(ended := history.tables.read("repair_ended")):
        return
    for record in tree.completed_repairs(ended.to_pandas(), (-math.inf, math.inf)).to_dict("records"):
        host = record["node"]
        noticed = round(record["t"] - record["seconds"], 6)
        old_id = record["reconfiguration_id"] if isinstance(record["reconfiguration_id"], str) else None
        old_peer = None if old_id is None else other_end(old_id, host)
        new_id, new_link = _new_link(history, old_id)
        lost = None if old_peer is None else _contact_lost(history, old_id, old_peer, noticed)
        since = _since(history, lost, noticed)
        repair = Replacement(
            "repair", 0, host, old_peer, new_link, lost, noticed, record["t"], since, math.inf, (old_id, new_id)
        )
        yield repair, noticed


def _new_link(history: History, old_id: str | None) -> tuple[str | None, tuple[int, int] | None]:
    for record in history.rows("link_replaced", "reconfiguration_id", old_id):
        if record["role"] == "new_near":
            return record["new_link"], (record["node"], other_end(record["new_link"], record["node"]))
    return None, None


def _contact_lost(history: History, link: str | None, peer: int, noticed: float) -> float | None:
    """Return when a tree link lost radio contact for good, or its other end went down."""
    times = [row["lost"] for row in history.rows("outages", "link", link) if row["outcome"] != "returned"]
    for opened in history.rows("tree_links", "link", link):
        times += [row["down"] for row in history.rows("uptime", "node", peer) if row["down"] >= opened["up"]]
    return min((t for t in times if t <= noticed), default=None)


def _handoffs(history: History) -> Iterator[tuple[Replacement, float]]:
    """Yield each handoff with the time (s) that decides whether it is in the window."""
    for move in history.rows("moves", "moved", True):
        device = move["device"]
        attachments = [row for row in history.rows("moves", "device", device) if row["at"] < move["at"]]
        previous = max(attachments, key=itemgetter("at"))
        departures = history.between("device_detached", "node", device, previous["at"], move["at"])
        noticed = departures[-1]["t"] if departures else move["at"]
        lost = _attachment_lost(history, previous, noticed)
        is_planned = bool(departures) and departures[-1]["announced"]
        since = _since(history, noticed if is_planned and lost is None else lost, noticed)
        later = history.between("device_detached", "node", device, math.nextafter(move["at"], math.inf), math.inf)
        delay = move["admission_delay"]
        handoff = Replacement(
            kind="handoff",
            number=0,
            host=device,
            old_peer=previous["broker"],
            new_link=(device, move["broker"]),
            lost=lost,
            noticed=noticed,
            restored=None if delay is None else round(move["at"] + delay, 6),
            since=max(since, previous["at"] + (previous["admission_delay"] or 0.0)),
            until=later[0]["t"] if later else max(history.window[1], move["at"]) + history.run.deadline,
        )
        yield handoff, move["at"]


def _attachment_lost(history: History, attachment: Row, noticed: float) -> float | None:
    """Return when a client left its access point, or else lost radio contact with its broker for good."""
    device = attachment["device"]
    for change in reversed(history.between("host_association", "host", device, attachment["at"], noticed)):
        if change["access_point"] is None:
            return float(change["t"])
    low, high = sorted((device, attachment["broker"]))
    ends = [row["down"] for row in history.rows("contacts", "i", low) if row["j"] == high and row["up"] <= noticed]
    last = max(ends, default=math.inf)
    return last if attachment["at"] <= last <= noticed else None


def _since(history: History, lost: float | None, noticed: float) -> float:
    if lost is None:
        return noticed - DETECTION_TIME * history.time_scale
    return lost - IN_FLIGHT * history.time_scale
