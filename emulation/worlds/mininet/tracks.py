"""Recording the movement of the stations, where the user's script moves them."""

import math
from array import array
from collections.abc import Sequence

import numpy as np

from roamcast import mobility
from roamcast.emulation.worlds.mininet.updates import MIN_STEP

MAX_WAYPOINTS = 2_000_000  # of all stations together
type Positions = Sequence[Sequence[float] | None]  # [x, y, z] in m by host


class Tracks:
    """Builds a movement from sampled positions."""

    def __init__(self, hosts: int) -> None:
        self.error: str | None = None  # why there is no movement
        self._tracks = [array("d") for _ in range(hosts)]  # t, x, y, z, t, ...
        self._last_sample = -math.inf

    def add(self, t: float, places: Positions) -> None:
        """Add the positions at `t` seconds. The first sample is backdated to 0."""
        if None in places:
            self.error = "some stations have no position"
        elif sum(map(len, self._tracks)) > 4 * MAX_WAYPOINTS:
            self.error = f"the movement has more than {MAX_WAYPOINTS:,} waypoints"
        if self.error or t <= self._last_sample:
            return
        for track, position in zip(self._tracks, places, strict=True):
            assert position is not None
            if not track:
                track.extend((0.0, *position))
            elif math.dist(track[-3:], position) > MIN_STEP:
                if track[-4] < self._last_sample:  # stationary until the previous sample
                    track.extend((self._last_sample, *track[-3:]))
                track.extend((t, *position))
        self._last_sample = t

    def movement(self, duration: float) -> mobility.Movement | None:
        """Return the recorded movement, or None if it is incomplete."""
        if self.error or not all(self._tracks):
            return None
        tracks = [np.array(track).reshape(-1, 4) for track in self._tracks]
        trajectories = [mobility.Trajectory(track[:, 0], track[:, 1:]) for track in tracks]
        return mobility.Movement(list(map(str, range(len(tracks)))), trajectories, duration)
