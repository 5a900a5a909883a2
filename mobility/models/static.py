"""Hosts that do not move, on a grid or at random positions.

These are the lattice and random networks of Li, Blake, De Couto, Lee and Morris, "Capacity of ad hoc wireless
networks" (2001). Density levels are BonnMotion's.
"""

import math
from collections.abc import Iterator
from typing import ClassVar, Literal

from pydantic import Field

from roamcast.mobility.models.model import Model, ParameterError
from roamcast.mobility.models.paths import collect, random_position, random_streams
from roamcast.mobility.trajectory import Trajectory


class StaticGrid(Model):
    """Hosts at the centers of equal cells, row by row from the origin. The last row may be incomplete."""

    seeded: ClassVar[bool] = False
    scattered: ClassVar[bool] = False

    model: Literal["static_grid"] = Field("static_grid", description="stand at the centers of a grid's cells")
    columns: int | None = Field(None, ge=1, le=100_000, description="hosts per row; by default, cells are about square")

    def check(self, count: int, duration: float) -> None:
        _check_per_host("columns", self.columns or 1, count)

    def _trajectories(self, count: int, duration: float, seed: int) -> Iterator[Trajectory]:
        width, height = self.size
        columns = self.columns or max(1, min(count, round(math.sqrt(count * width / height))))
        rows = math.ceil(count / columns)
        for host in range(count):
            row, column = divmod(host, columns)
            yield collect([(0.0, (column + 0.5) * width / columns, (row + 0.5) * height / rows)], duration)


class StaticRandom(Model):
    """BonnMotion's Static. Hosts are assigned to the levels round-robin, so adding hosts does not move the others."""

    model: Literal["static_random"] = Field("static_random", description="stand at uniformly random positions")
    densityLevels: int = Field(
        1, ge=1, le=100_000, description="hosts form n equal sets, and set k uses the left k/n of the area"
    )

    def check(self, count: int, duration: float) -> None:
        _check_per_host("densityLevels", self.densityLevels, count)

    def _trajectories(self, count: int, duration: float, seed: int) -> Iterator[Trajectory]:
        for host, stream in enumerate(random_streams(count, seed)):
            share = 1 - host % self.densityLevels / self.densityLevels
            yield collect([(0.0, *random_position(stream, (share * self.size[0], self.size[1])))], duration)


def _check_per_host(key: str, value: int, count: int) -> None:
    if value > count > 0:
        raise ParameterError(key, str(value), f"expected at most the number of hosts ({count})")
