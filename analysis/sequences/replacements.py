"""What the protocols did about the disruptions of a run. Each step replaces a host's link to its parent or broker.

The kinds are:

    repair    a search for a parent after a loss, which found one
    search    any other search: one that ended in an election, or a merge of two trees
    link      the closing or opening of a tree link for which nobody searched, such as that of a fallen leaf
    handoff   a client's move to another broker, except with `handoff = false`
    return    any other time that a client spent without a broker
"""

import math
from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Iterator
from functools import cached_property
from itertools import count
from operator import itemgetter
from typing import TYPE_CHECKING, Any, NamedTuple

from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.network.forest import other_end
from roamcast.analysis.network.timeline import Window, in_window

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

type Row = dict[str, Any]


class Replacement(NamedTuple):
    """A repair, a handoff or another step. Times are in s."""

    kind: str
    host: int  # the one that lost its parent, or the roaming client
    noticed: float  # when the host gave up the old link
    since: float  # No earlier message or event was affected.
    number: int = 0  # among those of its kind, from 1 and in order of time; 0 outside the measured window and KINDS
    old_peer: int | None = None  # its former parent or broker; None for a search after an interrupted merge
    new_link: tuple[int, int] | None = None  # the host's side first; None if another search gave it a parent
    lost: float | None = None  # when the old link broke; None if it still worked, or no record shows that
    restored: float | None = None  # when it had joined, or was served; None for a client that left before that
    attached: float | None = None  # when a client reached its new broker
    until: float = math.inf  # A client left its new broker at this time.
    old_link_id: str | None = None  # this and the next: of tree links
    new_link_id: str | None = None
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
        self._rows: dict[str, list[Row]] = {}  # by table
        self._indexes: dict[tuple[str, str], dict[object, list[Row]]] = {}

    def name(self, host: int) -> str:
        return self.run.hosts.get(host, str(host))

    def rows(self, table: str, column: str, value: object) -> list[Row]:
        """Return the rows with this value in `column`, or among its items. Records are in order of time."""
        if (table, column) not in self._indexes:
            index = self._indexes[table, column] = defaultdict(list)
            for row in self._all_rows(table):
                keys = row[column] if isinstance(row[column], list) else [row[column]]
                for key in keys:
                    index[key].append(row)
        return self._indexes[table, column].get(value, [])

    def _all_rows(self, table: str) -> list[Row]:
        if table not in self._rows:
            content = self.tables.read(table)
            if "t" in content.column_names:
                content = content.sort_by("t")
            self._rows[table] = content.select([name for name in content.column_names if name != "line"]).to_pylist()
        return self._rows[table]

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
        links = self.tables.read("tree_links", ["link", "i", "j", "up"]).sort_by("up").to_pylist()
        searches = [_search(self, record, links) for record in self.tables.read("repair_ended").to_pylist()]
        found = [*searches, *_other_links(self, searches, links), *_attachments(self), *_absences(self)]
        numbers = {kind: count(1) for kind in KINDS}
        steps = []
        for step in sorted(found, key=lambda step: (step.start, step.host)):
            counted_at = step.noticed if step.attached is None else step.attached
            if step.kind in KINDS and in_window(counted_at, self.window):
                step = step._replace(number=next(numbers[step.kind]))
            steps.append(step)
        return steps


def find_replacements(history: History, kind: str) -> list[Replacement]:
    """Return the repairs or the handoffs that the metrics `repairs` and `roam_moves` count. Raises OSError."""
    return [one for one in history.replacements if one.kind == kind and one.number]


def of_disruption(history: History, disruption: str) -> list[Replacement]:
    """Return the steps of the disruption with this id, in order of time. Raises OSError."""
    return [one for one in history.replacements if one.disruption == disruption]


def lacks_tree(disruption: Row) -> bool:
    """Return whether neither a tree link nor a client took part, so that no message can be attributed to it."""
    return not disruption["links"] and not disruption["new_links"] and disruption["kind"] != "client"


def find_replacement(history: History, name: str) -> Replacement:
    """Return the replacement with this id, which starts with one of KINDS. Raises AnalysisError and OSError."""
    kind = next(kind for kind in KINDS if name.startswith(kind))
    found = find_replacements(history, kind)
    for one in found:
        if one.id == name:
            return one
    advice = f"give an id from {kind}-1 to {kind}-{len(found)}" if found else "its measured window has none"
    raise AnalysisError(f"{name}: no such {kind} happened in {history.run.path}; {advice}")


def _search(history: History, record: Row, openings: list[Row]) -> Replacement:
    """Return the step that a `repair_ended` record concludes."""
    host = record["node"]
    end = record["t"]
    old_id = record["reconfiguration_id"]
    noticed = round(end - record["seconds"], 6)
    has_joined = record["outcome"] == "joined"
    disruption = history.disruption("links", old_id, end)
    lost = _lost(disruption, noticed)
    step = Replacement("search", host, noticed, _since(history, lost, noticed), lost=lost, restored=end)
    if has_joined and record["cause"] == "repair":
        new_id, new_link = _new_link(history, old_id)
        step = step._replace(kind="repair", new_link=new_link, new_link_id=new_id)

    if old_id is not None:
        step = step._replace(old_peer=other_end(old_id, host), old_link_id=old_id)
    # No lost link names the disruption, so the new link or else the host must.
    elif has_joined and (opened := _opened_about(history, openings, end)):
        disruption = history.disruption("new_links", opened["link"], math.inf)
        if step.kind == "search":
            near, far = opened["i"], opened["j"]
            step = step._replace(new_link=(far, near) if far == host else (near, far), new_link_id=opened["link"])
    else:
        disruption = _cutting_off(history, host, end)
    return step._replace(disruption=_id(disruption), outcome=record["outcome"])


def _cutting_off(history: History, host: int, t: float) -> Row | None:
    """Return the latest disruption that cut the host off, if it still lasted at `t` (s)."""
    disruption = history.disruption("cut_off", host, t)
    if disruption and t <= disruption["broke"] + disruption["seconds"]:
        return disruption
    return None


def _new_link(history: History, old_id: str | None) -> tuple[str | None, tuple[int, int] | None]:
    for record in history.rows("link_replaced", "reconfiguration_id", old_id):
        if record["role"] == "new_near":
            return record["new_link"], (record["node"], other_end(record["new_link"], record["node"]))
    return None, None


def _opened_about(history: History, openings: list[Row], t: float) -> Row | None:
    """Return the tree link that opened nearest to `t` (s), within ACTIVATION_TIME. `openings` are in order of time."""
    index = bisect_left(openings, t, key=itemgetter("up"))
    neighbors = openings[max(index - 1, 0) : index + 1]
    nearest = min(neighbors, key=lambda link: abs(link["up"] - t), default=None)
    if nearest and abs(nearest["up"] - t) <= ACTIVATION_TIME * history.time_scale:
        return nearest
    return None


def _other_links(history: History, searches: list[Replacement], links: list[Row]) -> Iterator[Replacement]:
    """Yield the openings and closings of tree links that belong to a disruption, but to no search."""
    replaced = {search.old_link_id for search in searches}
    found = {search.new_link_id for search in searches}
    for link in links:
        name = link["link"]
        ended = history.disruption("new_links", name, math.inf)
        if name not in found and ended and name not in ended["links"]:
            opening = _link_change(history, link["i"], link["up"], link["up"], ended)
            yield opening._replace(new_link=(link["i"], link["j"]), new_link_id=name, lost=None)
        begun = history.disruption("links", name, math.inf)
        closings = history.rows("link_lost", "link", name)
        if name not in replaced and begun and closings and name not in begun["new_links"]:
            first = closings[0]
            closing = _link_change(history, first["node"], _lost(begun, first["t"]), first["t"], begun)
            yield closing._replace(old_peer=first["neighbor"], old_link_id=name)


def _link_change(history: History, host: int, lost: float | None, t: float, disruption: Row) -> Replacement:
    since = _since(history, lost, t)
    return Replacement("link", host, t, since, lost=lost, restored=t, disruption=disruption["id"], outcome=None)


def _attachments(history: History) -> Iterator[Replacement]:
    for client in set(history.tables.read("device_attached", ["node"])["node"].to_pylist()):
        previous = None
        served = -math.inf  # by the previous broker
        for record in history.rows("device_attached", "node", client):
            step = _attachment(history, record, previous, served)
            yield step
            previous = record
            served = record["t"] if step.restored is None else step.restored


def _attachment(history: History, record: Row, previous: Row | None, served: float) -> Replacement:
    """Return the step of a `device_attached` record, given the client's previous one, and when (s) that served it."""
    client = record["node"]
    broker = record["broker"]
    at = record["t"]
    disruption = history.disruption("host", client, at) or history.disruption("kind", "startup", 0.0)
    departures = history.between("device_detached", "node", client, (previous or record)["t"], at)
    noticed = departures[-1]["t"] if departures else at

    old_peer = lost = None
    if previous and record["detached_seconds"] is not None:  # Otherwise the client has just started.
        old_peer = previous["broker"]
        lost = _lost(disruption, noticed)
    is_planned = lost is None and bool(departures) and departures[-1]["announced"]
    since = _since(history, noticed if is_planned else lost, noticed)
    until = _left_at(history, client, at)
    admissions = history.between("device_admitted", "node", client, at, until)
    times_served = [one["t"] for one in admissions if one["attach_sequence"] == record["attach_sequence"]]
    is_handoff = history.run.hands_off and old_peer not in (None, broker)
    return Replacement(
        kind="handoff" if is_handoff else "return",
        host=client,
        old_peer=old_peer,
        new_link=(client, broker),
        lost=lost,
        noticed=noticed,
        restored=min(times_served, default=None),
        since=max(since, served),
        attached=at,
        until=until,
        disruption=_id(disruption),
    )


def _left_at(history: History, client: int, attached: float) -> float:
    """Return when (s) the client left the broker of this time, or else when the last event was due."""
    later = history.between("device_detached", "node", client, math.nextafter(attached, math.inf), math.inf)
    if later:
        return float(later[0]["t"])
    _, window_end = history.window
    return max(window_end, attached) + history.run.deadline


def _absences(history: History) -> Iterator[Replacement]:
    """Yield the clients that found no broker again."""
    for disruption in history.rows("disruptions", "kind", "client"):
        noticed = disruption["noticed"]
        if disruption["joined"] is not None or noticed is None:
            continue
        lost = _lost(disruption, noticed)
        yield Replacement(
            kind="return",
            host=disruption["host"],
            old_peer=disruption["peer"],
            lost=lost,
            noticed=noticed,
            since=_since(history, lost, noticed),
            until=disruption["broke"] + disruption["seconds"],
            disruption=disruption["id"],
        )


def _lost(disruption: Row | None, noticed: float) -> float | None:
    """Return when the link broke, or None if it still worked when the host gave it up."""
    if disruption is None or disruption["cause"] in ("closed", "exchange", "start"):
        return None
    if disruption["broke"] > noticed or disruption["outcome"] == "contact":
        return None
    return float(disruption["broke"])


def _id(disruption: Row | None) -> str | None:
    return None if disruption is None else str(disruption["id"])


def _since(history: History, lost: float | None, noticed: float) -> float:
    if lost is None:
        return noticed - DETECTION_TIME * history.time_scale
    return lost - IN_FLIGHT * history.time_scale
