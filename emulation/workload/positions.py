"""Gives a host's node its position from the movement, as a GPS receiver would on a real host."""

import math
from collections.abc import Callable
from typing import Any

from roamcast.emulation.scheduler import Scheduler
from roamcast.mobility import Movement, Trajectory
from roamcast.node.filters.location.geometry import Point, Position

STEP = 1.0  # m between updates
MIN_INTERVAL = 0.1  # s between updates


def point_at(trajectory: Trajectory, time: float) -> Point:
    """Return x and y at `time` (s), to the centimeter."""
    x, y, *_ = trajectory.held(time).tolist()
    return round(x, 2), round(y, 2)


def locate(movement: Movement, host: int, time: float) -> Point | None:
    """Answer for the ideal location service: return a host's position, unless it is absent or unknown."""
    if movement.links is not None or not 0 <= host < len(movement):  # a contact trace has no positions
        return None
    trajectory = movement.trajectories[host]
    return point_at(trajectory, time) if trajectory.present(time) else None


class PositionSource:
    """Updates the position until `end` (s). `node()` returns the host's node, or None while the host is down."""

    def __init__(self, clock: Scheduler, trajectory: Trajectory, end: float, node: Callable[[], Any]) -> None:
        self._clock = clock
        self._trajectory = trajectory
        self._end = end
        self._node = node
        clock.call_at(0.0, self._step)

    def update(self, node: Any) -> None:
        """Tell the node its exact position, unless it knows."""
        if (point := point_at(self._trajectory, self._clock.now())) != node.clients.locator.point:
            node.set_position(Position(*point))

    def _step(self) -> None:
        if (node := self._node()) is not None:
            self.update(node)
        now = self._clock.now()
        times = self._trajectory.times
        points = self._trajectory.points
        following = int(times.searchsorted(now, "right"))  # the next waypoint
        if following == len(times):
            return
        steps = math.dist(self._trajectory.held(now), points[following]) / STEP
        due = float(times[following] if steps <= 1 else now + (times[following] - now) / steps)
        if (due := max(due, now + MIN_INTERVAL)) < self._end:
            self._clock.call_at(due, self._step)
