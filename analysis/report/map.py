"""The data for the report's map and timeline (templates/map.js): movement, links, leaders and the background.

Times are in 0.01 s, and coordinates in 0.1 m. Intervals are as exact as the rows of a sequence diagram. The page draws
any moment from intervals and waypoints, so nothing is sampled. A layer that would make the page too large is omitted,
with a note.
"""

import math
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np
import pandas as pd
from matplotlib.ticker import MaxNLocator

from roamcast import mobility
from roamcast.analysis.delivery.areas import Area, subscribed_area
from roamcast.analysis.io.filesystem import local_copy
from roamcast.analysis.network.intervals import build_intervals, iter_rows
from roamcast.analysis.network.modes import suspensions
from roamcast.analysis.network.roaming import attachments
from roamcast.analysis.report.charts import axis_limit
from roamcast.analysis.report.event_traces import ticks, trace_events
from roamcast.analysis.report.run_details import mininet_script
from roamcast.analysis.report.sequence_diagrams import sequence_diagrams
from roamcast.mobility.geo import Origin
from roamcast.mobility.io.trace import MOVEMENTS

if TYPE_CHECKING:
    from roamcast.analysis.io.run import Run
    from roamcast.analysis.metrics.result import RunResult

MAX_INTERVALS = 300_000  # per layer
MAX_WAYPOINTS = 1_000_000
MAX_CORNERS = 200_000
TIME_SCALE = 100  # units per s
LENGTH_SCALE = 10  # units per m


class Playback(NamedTuple):
    """The page's JSON `data`, `notes` about omitted data, and the reason why there is `no_map` (or "")."""

    data: dict[str, Any]
    notes: list[str]
    no_map: str


def playback_data(result: RunResult) -> Playback:
    """Return everything that the page's scripts need to play a run."""
    run = result.run
    trajectories, no_map = read_trajectories(run)
    box = bounding_box(run, trajectories)
    attached = attachments(result.ingest.tables, result.uptime, max(run.ended, result.ingest.last))
    traces, notes = trace_events(result)
    diagrams, diagram_notes = sequence_diagrams(result)
    backdrop, backdrop_notes = ({}, []) if no_map else background(run, box)

    def layer(name: str, rows: pd.DataFrame, columns: list[str]) -> list[float]:
        """Return the rows as one flat list, sorted by start time."""
        if len(rows) > MAX_INTERVALS:
            notes.append(f"the map shows no {name}: the run had {len(rows):,}, and the limit is {MAX_INTERVALS:,}")
            return []
        values = []
        for row in iter_rows(rows.sort_values("up", kind="stable"), *columns):
            for column, value in zip(columns, row, strict=True):
                values.append(ticks(value) / 100 if column in ("up", "down") else int(value))
        return values

    if run.world == "field" and not no_map:
        unplaced = [name for host, name in run.hosts.items() if not _appears(trajectories[host])]
        if unplaced:
            notes.append(f"hosts without positions are not on the map: {', '.join(unplaced)}")
    curves = [name for name, known in (("fragments", not run.mesh_routing), ("partitions", run.radio_known)) if known]
    suspended = suspensions(result.ingest.tables, result.uptime)
    host_count = max(len(trajectories), 1 + max(run.hosts, default=-1))
    waypoints = []
    presence = []
    for path in trajectories:
        waypoints.append(_round(np.column_stack([path.times * TIME_SCALE, path.points[:, :2] * LENGTH_SCALE]).ravel()))
        presence.append(None if path.always_present else _round(np.clip(path.presence * TIME_SCALE, 0, 1e9)))
    data = {
        "end": round(run.ended * TIME_SCALE),
        "window": [round(t * TIME_SCALE) for t in run.window],
        "names": [run.hosts.get(host, str(host)) for host in range(host_count)],
        "waypoints": waypoints,
        "presence": presence,
        "box": box,
        "uptime": layer("uptime intervals", result.uptime, ["node", "up", "down"]),
        "unknownSince": {str(host): round(t * TIME_SCALE) for host, t in result.unknown_since.items()},
        "radio": layer("radio links", result.contacts, ["i", "j", "up", "down"]),
        "tree": layer("tree links", result.tree_links, ["i", "j", "up", "down"]),
        "clients": sorted({*run.roaming, *attached["device"].tolist()}),
        "bystanders": sorted(result.outsiders.bystanders),
        "real": [] if run.world == "sim" else sorted(run.per_host("interface")),
        "attachments": layer("attachments", attached, ["device", "broker", "up", "down"]),
        "broadcasting": layer("broadcasting hosts", suspended, ["node", "up", "down"]),
        "leaders": layer("leader changes", _leader_changes(result.tree_states), ["node", "up", "leader", "repairing"]),
        "areas": _subscribed_areas(result),
        "shape": {name: result.shape[name].astype(int).tolist() for name in curves},
        "shapeLimit": axis_limit(result.shape[curves].max(axis=1).to_numpy(float)) if curves else None,
        "range": radio_range(run),
        "mesh_routing": run.mesh_routing,
        "folder": run.path.resolve().name,
    }
    return Playback(data | backdrop | traces | diagrams, notes + diagram_notes + backdrop_notes, no_map)


def radio_range(run: Run) -> float | None:
    """Return the range (m) of all hosts, or None if it is unknown or differs between them."""
    is_uniform = not (run.world == "field" or mininet_script(run) or run.per_host("range"))
    return run.scenario.get("radio", {}).get("range") if is_uniform else None


def background(run: Run, box: list[int]) -> tuple[dict[str, Any], list[str]]:
    """Return the footprints and the graticule around `box` (left, bottom, right, top), and notes on omitted data."""
    data: dict[str, Any] = {"footprints": [], "osm": False}
    notes = []
    recorded = run.manifest.get("origin")
    origin = Origin(recorded["latitude"], recorded["longitude"]) if recorded else None
    if obstacles := run.scenario.get("radio", {}).get("obstacles"):
        origin = Origin(*obstacles["origin"]) if obstacles.get("origin") else origin
        try:
            data |= _footprints(run, obstacles, origin, _view(box))
        except (OSError, mobility.TraceError) as error:
            notes.append(f"the map shows no footprints: {error}")
    return data | coordinates(origin, box), notes


def coordinates(origin: Origin | None, box: list[int]) -> dict[str, Any]:
    """Return the map's `origin` as text, and its `graticule` around `box`."""
    if origin is None:
        return {"origin": None, "graticule": []}
    text = f"{_format_degrees(origin.latitude, 'NS', 5)}, {_format_degrees(origin.longitude, 'EW', 5)}"
    return {"origin": text, "graticule": list(_graticule(origin, _view(box)))}


def _view(box: list[int]) -> np.ndarray:
    """Return two corners (m) of the area that may be visible, because the canvas can be wider than the box."""
    corners = np.reshape(box, (2, 2)) / LENGTH_SCALE
    return np.asarray(corners.mean(axis=0) + np.array([[-1.25], [1.25]]) * np.ptp(corners, axis=0).max())


def read_trajectories(run: Run) -> tuple[Sequence[mobility.Trajectory], str]:
    """Return a trajectory per host, or none and the reason."""
    if run.contacts_only:
        source = "link table" if run.links_only else "contact trace"
        return [], f"Hosts followed a {source}, which has no positions, so there is no map."
    if not (run.path / MOVEMENTS).exists():
        reason = "Host positions were not recorded" if run.world == "field" else f"The run directory has no {MOVEMENTS}"
        return [], f"{reason}, so there is no map."
    try:
        with local_copy(run.path / MOVEMENTS) as file:
            trajectories = mobility.read(file, "bonnmotion").trajectories
    except (OSError, mobility.TraceError) as error:
        return [], f"There is no map, because the movement cannot be read: {error}"
    if sum(len(path.times) for path in trajectories) > MAX_WAYPOINTS:
        return [], f"There is no map: the trace has more than {MAX_WAYPOINTS:,} waypoints."
    return trajectories, ""


def bounding_box(run: Run, trajectories: Sequence[mobility.Trajectory]) -> list[int]:
    """Return the left, bottom, right and top edge of the area in which the hosts move."""
    points = [np.array([(0, 0), run.area])] if run.area else []
    if not run.area or run.placed_hosts:  # fixed hosts and groups may be outside the area
        points += [path.points[:, :2] for path in trajectories if _appears(path)]
    stacked = np.concatenate(points) if points else np.zeros((1, 2))
    low = stacked.min(axis=0)
    return _round(np.concatenate([low, np.maximum(stacked.max(axis=0), low + 1)]) * LENGTH_SCALE)


def _subscribed_areas(result: RunResult) -> list[tuple[Area, int, int, int]]:
    """Return the area (m), host, start and end of each subscription to an area."""
    filters = iter_rows(result.ingest.tables["subscribed"].drop_duplicates("hash"), "hash", "constraints")
    if not (areas := {hash_: area for hash_, constraints in filters if (area := subscribed_area(constraints))}):
        return []
    periods = build_intervals(result.ingest.tables, result.run.ended).registered
    rows = iter_rows(periods[periods["hash"].isin(areas)].head(MAX_INTERVALS), "hash", "node", "up", "down")
    return [(areas[hash_], host, round(up * TIME_SCALE), round(down * TIME_SCALE)) for hash_, host, up, down in rows]


def _appears(path: mobility.Trajectory) -> bool:
    return bool((path.presence[:, 1] > 0).any())


def _leader_changes(states: pd.DataFrame) -> pd.DataFrame:
    columns = ["leader", "repairing"]
    return states[states.groupby("node")[columns].shift().ne(states[columns]).any(axis=1)].rename(columns={"t": "up"})


def _footprints(run: Run, table: dict[str, Any], origin: Origin | None, view: np.ndarray) -> dict[str, Any]:
    from roamcast.topologies.scenario.schema.obstacles import FOOTPRINTS, Obstacles  # slow to import, and rarely needed

    with local_copy(run.path / FOOTPRINTS) as file:
        site = Obstacles.model_validate(table).model_copy(update={"file": str(file)}).site(origin)
    visible = [site.footprints[index] for index in np.flatnonzero(site.distances(view) == 0).tolist()]
    rows = []
    corners = 0
    for footprint in sorted(visible, key=lambda footprint: not footprint.terrain):  # buildings are drawn on top
        outlines = [_round(outline * LENGTH_SCALE) for outline in footprint.outlines()]
        if (corners := corners + sum(map(len, outlines))) > MAX_CORNERS:
            raise mobility.TraceError(FOOTPRINTS, None, f"more than {MAX_CORNERS:,} corners are in view")
        rows.append({"terrain": footprint.terrain, "solid": footprint.solid, "outlines": outlines})
    return {"footprints": rows, "osm": site.from_osm}


def _graticule(origin: Origin, view: np.ndarray) -> Iterator[dict[str, object]]:
    """Yield parallels and meridians at round degrees, across the view."""
    degrees = origin.to_degrees(np.array([(x, y) for x in view[:, 0] for y in view[:, 1]]))
    if not np.isfinite(degrees).all():
        return
    degrees[:, 1] = np.unwrap(degrees[:, 1], period=360)
    span = np.array([degrees.min(axis=0), degrees.max(axis=0)])
    for axis, hemispheres in enumerate(("NS", "EW")):
        ticks = MaxNLocator(12, steps=[1, 2, 5, 10]).tick_values(*span[:, axis])
        digits = max(0, math.ceil(-math.log10(ticks[1] - ticks[0]) - 0.01))
        for tick in (tick for tick in ticks if span[0, axis] <= tick <= span[1, axis]):
            line = np.linspace(span[0], span[1], 11)
            line[:, axis] = tick
            label = _format_degrees((tick + 180) % 360 - 180, hemispheres, digits)
            yield {"parallel": axis == 0, "label": label, "line": _round(origin.to_meters(*line.T) * LENGTH_SCALE)}


def _format_degrees(value: float, hemispheres: str, digits: int) -> str:
    return f"{abs(value):.{digits}f}° {hemispheres[1] if value < 0 else hemispheres[0]}"


def _round(values: np.ndarray) -> list[Any]:
    return list(np.rint(values).astype(int).tolist())
