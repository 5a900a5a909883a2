"""The background of the report's map: footprints, and lines of latitude and longitude. Places are in 0.1 m."""

from __future__ import annotations

import math
from collections.abc import Iterator

import numpy as np
from matplotlib.ticker import MaxNLocator

from roamcast.analysis.io.run import Run
from roamcast.mobility import TraceError
from roamcast.mobility.geo import Origin
from roamcast.topologies.schema.obstacles import FOOTPRINTS, Obstacles

MAX_CORNERS = 200_000  # that the page holds


def place(run: Run, box: list[int]) -> tuple[dict[str, object], list[str]]:
    """The data for templates/map.js around `box` (left, bottom, right, top), and notes on what is left out."""
    corners = np.reshape(box, (2, 2)) / 10
    size = float((corners[1] - corners[0]).max())
    view = corners.mean(axis=0) + np.array([[-1.25], [1.25]]) * size  # the canvas may be wider than the box
    data: dict[str, object] = {"footprints": [], "osm": False, "graticule": [], "origin": None}
    origin, notes = _recorded_origin(run), []
    if table := run.scenario.get("radio", {}).get("obstacles"):
        try:
            obstacles = Obstacles.model_validate(table).model_copy(update={"file": str(run.path / FOOTPRINTS)})
            origin = Origin(*obstacles.origin) if obstacles.origin else origin
            data |= _footprints(obstacles, origin, view)
        except TraceError as error:
            notes.append(f"the map shows no footprints: {error}")
        except ValueError:
            notes.append("the map shows no footprints: [radio.obstacles] in scenario.toml is not valid")
    if origin is not None:
        data["origin"] = f"{_degrees(origin.latitude, 'NS', 5)}, {_degrees(origin.longitude, 'EW', 5)}"
        data["graticule"] = list(_graticule(origin, view))
    return data, notes


def _recorded_origin(run: Run) -> Origin | None:
    match run.manifest.get("origin"):
        case {"latitude": float() | int() as north, "longitude": float() | int() as east}:
            return Origin(north, east) if abs(north) <= 90 and abs(east) <= 180 else None
    return None


def _footprints(obstacles: Obstacles, origin: Origin | None, view: np.ndarray) -> dict[str, object]:
    """The footprints in view, terrain first so that buildings are drawn on top."""
    site = obstacles.site(origin)
    shown = [site.footprints[k] for k in np.flatnonzero(site.distances(view) == 0).tolist()]
    rows, corners = [], 0
    for one in sorted(shown, key=lambda one: not one.terrain):
        outlines = one.outlines()
        if (corners := corners + sum(map(len, outlines))) > MAX_CORNERS:
            raise TraceError(FOOTPRINTS, None, f"more than {MAX_CORNERS:,} corners are in view")
        rows.append({"terrain": one.terrain, "solid": one.solid, "outlines": [_packed(at) for at in outlines]})
    return {"footprints": rows, "osm": site.from_osm}


def _graticule(origin: Origin, view: np.ndarray) -> Iterator[dict[str, object]]:
    """Parallels and meridians at round degrees, across the view."""
    degrees = origin.to_degrees(np.array([(x, y) for x in view[:, 0] for y in view[:, 1]]))
    if not np.isfinite(degrees).all():
        return
    degrees[:, 1] = np.unwrap(degrees[:, 1], period=360)
    span = np.array([degrees.min(axis=0), degrees.max(axis=0)])
    for axis, sides in enumerate(("NS", "EW")):
        ticks = MaxNLocator(12, steps=[1, 2, 5, 10]).tick_values(*span[:, axis])
        digits = max(0, math.ceil(-math.log10(ticks[1] - ticks[0]) - 0.01))
        for tick in (tick for tick in ticks if span[0, axis] <= tick <= span[1, axis]):
            along = np.linspace(span[0], span[1], 11)
            along[:, axis] = tick
            label = _degrees((tick + 180) % 360 - 180, sides, digits)
            yield {"parallel": axis == 0, "label": label, "line": _packed(origin.to_meters(*along.T))}


def _degrees(value: float, sides: str, digits: int) -> str:
    return f"{abs(value):.{digits}f}° {sides[1] if value < 0 else sides[0]}"


def _packed(points: np.ndarray) -> list[list[int]]:
    return list(np.rint(points * 10).astype(int).tolist())
