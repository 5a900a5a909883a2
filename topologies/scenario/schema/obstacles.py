"""[radio.obstacles]: buildings and terrain that weaken the signal, and whether they fit the movement."""

from collections.abc import Iterator
from functools import lru_cache
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import numpy as np
from pydantic import Field

from roamcast.diagnostics import Diagnostic
from roamcast.mobility import Movement, TraceError
from roamcast.mobility.geo import Origin
from roamcast.mobility.io.options import Degrees
from roamcast.topologies.scenario.errors import show
from roamcast.topologies.scenario.schema.base import AsTuple, Section
from roamcast.util.checksums import stamp

if TYPE_CHECKING:
    from roamcast.mobility.obstacles.site import Site

FOOTPRINTS = "footprints"  # the copy of the file in a run directory, whatever its format
MAX_GAP = 1000.0  # m: a map with no footprint this close to the hosts shows another place
MARGIN = 200.0  # m, about a radio range: hosts farther outside the footprints may have left the map


class ObstacleKind(Section):
    """[[radio.obstacles.kinds]]: the loss of all features with a tag."""

    tag: str = Field(
        min_length=1, max_length=200, description='an OSM tag, GeoJSON property or SUMO type: "key" or "key=value"'
    )
    wall_loss: float = Field(ge=0, le=1000, description="dB: loss each time a path crosses the outline")
    depth_loss: float = Field(ge=0, le=1000, description="dB/m: loss per meter of a path inside")


class Obstacles(Section):
    """A map file and the losses of its features. The defaults are those of Sommer et al. (2011) for buildings."""

    file: str = Field(description="path of a GeoJSON, OSM XML or SUMO polygon file, relative to the scenario")
    origin: Degrees | None = Field(
        None,
        description="degrees: [latitude, longitude] of x = y = 0; needed for a map in degrees, unless the trace is too",
    )
    wall_loss: float = Field(9.0, ge=0, le=1000, description="dB: loss for each wall that a path crosses")
    depth_loss: float = Field(0.4, ge=0, le=1000, description="dB/m: loss per meter of a path inside a building")
    kinds: Annotated[tuple[ObstacleKind, ...], AsTuple] = Field(
        (), max_length=100, description="tags with their own losses, such as terrain"
    )

    def site(self, origin: Origin | None) -> Site:
        """Return the footprints in m, for a movement with this origin. Raises mobility.TraceError."""
        origin = Origin(*self.origin) if self.origin else origin
        if (file_stamp := stamp(self.file)) is None:
            raise TraceError(self.file, None, "no such file; give its path relative to the scenario")
        return _read(self, origin, file_stamp)

    def problem(self, movement: Movement) -> str | None:
        """Return why these obstacles do not fit the movement, as "found ...; hint". Raises mobility.TraceError."""
        if movement.links is not None:
            return "found obstacles with a contact trace, which has no positions; leave them out"
        if tag := next((kind.tag for kind in self.kinds if not kind.tag.partition("=")[2] and "=" in kind.tag), ""):
            return f"found the kind {show(tag)} without a value; add one, or leave out the = to match any"
        if self.origin and movement.origin and self.origin != movement.origin:
            return f"found origin = {list(self.origin)}, but the movement has {list(movement.origin)}; leave it out"
        if (gap := self._gap(movement)) > MAX_GAP:
            return (
                f"found the nearest footprint {gap / 1000:,.1f} km from the hosts; check the origin, and that the map "
                "shows the area in which they move"
            )
        return None

    def summary(self, movement: Movement) -> str:
        """Return one line on the content of the map. Raises mobility.TraceError."""
        site = self.site(movement.origin)
        return f"footprints read: {len(site.footprints):,}; features skipped: {site.skipped:,}; heights ignored"

    def warnings(self, movement: Movement) -> Iterator[Diagnostic]:
        """Yield the warnings for obstacles without a `problem`. Raises mobility.TraceError."""
        site = self.site(movement.origin)
        for index, kind in enumerate(self.kinds):
            if kind.tag not in site.used_kinds:
                message = f"{show(kind.tag)} applies to no feature of the map"
                hint = "check the spelling, and list specific kinds before general ones"
                yield Diagnostic("unused-key", f"radio.obstacles.kinds[{index}]", message, hint)
        hint = "check the origin, and that the map covers the hosts' area"
        if (gap := self._gap(movement)) > 0:
            message = f"the nearest footprint is {gap:.3g} m outside the hosts' area, so no path is obstructed"
            yield Diagnostic("map-coverage", "radio.obstacles", message, hint)
        elif (distance := site.overshoot(_points(movement))) > MARGIN:
            message = f"hosts move {distance:,.0f} m beyond the outermost footprints, where the ground counts as open"
            yield Diagnostic("map-coverage", "radio.obstacles", message, hint)

    def _gap(self, movement: Movement) -> float:
        return float(self.site(movement.origin).distances(_points(movement)).min())


def _points(movement: Movement) -> np.ndarray:
    return np.vstack([path.points[:, :2] for path in movement.trajectories])


@lru_cache(maxsize=2)
def _read(table: Obstacles, origin: Origin | None, file_stamp: object) -> Site:
    from roamcast.mobility.obstacles import site  # most scenarios do not need shapely

    kinds = [(kind.tag, (kind.wall_loss, kind.depth_loss)) for kind in table.kinds]
    return site.read(Path(table.file), origin, (table.wall_loss, table.depth_loss), kinds)
