"""Recording the radio links and positions of a user's network, which the run does not control."""

import math
from array import array
from collections.abc import Callable, Mapping, Sequence
from typing import Any

import numpy as np

from roamcast import mobility
from roamcast.emulation.realtime.plan import Plan
from roamcast.emulation.worlds.mininet.links import Links
from roamcast.emulation.worlds.mininet.wmediumd import MIN_STEP, PositionUpdates
from roamcast.mobility.io.trace import MOVEMENTS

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


class ObservedNetwork:
    """The `RadioState` of a user's network. A host that goes down keeps its radio on."""

    def __init__(self, plan: Plan, now: Callable[[], float], record: Callable[..., None]) -> None:
        assert plan.scenario.mininet is not None
        self.neighborhood = Links(plan.scenario.names, now, record, plan.churn.late)
        self.receptions = 0
        self._plan = plan
        self._now = now
        self._moves = PositionUpdates(plan.movement)
        self._moves.moved(0.0)  # the stations already have their initial positions
        self._tracks = Tracks(plan.hosts) if plan.scenario.mininet.attached else None
        self._hosts = {bytes.fromhex(plan.interface(host).mac): host for host in range(plan.hosts)}
        self._notes: list[str] = []
        if self._tracks is not None:  # it has only the starting positions, which would mislead if the run is killed
            for file in list(plan.path.glob("trace.*")):
                file.unlink()

    def host_up(self, host: int) -> None:
        self.neighborhood.up(host)

    def host_leaves(self, host: int) -> None:
        self.neighborhood.down(host)

    def host_down(self, host: int) -> None:
        self.neighborhood.down(host)

    def update(self, time: float) -> dict[str, Any]:
        """Return the request that moves the stations to their positions at `time` (s)."""
        return {"at": self._moves.moved(time)}

    def follow(self, survey: Mapping[str, Any]) -> None:
        """Process the `driver.survey` that answers an update."""
        self.neighborhood.follow(survey)
        if self._tracks is not None:
            self._tracks.add(self._now(), survey["places"])
        elif not self._notes and not np.allclose(survey["places"], self._moves.positions, rtol=0, atol=MIN_STEP):
            self._notes.append(
                f"the script or the prompt moved a station at {self._now():.1f} s; the radio links follow such moves, "
                "but the map and the trace show only the scenario's movement"
            )

    def on_frame(self, host: int, frame: bytes) -> None:
        """Process an Ethernet frame that a host sent or received."""
        sender = self._hosts.get(frame[6:12])
        if sender == host and frame[0] & 1:
            self.neighborhood.sent(host)
        elif sender is not None and sender != host:
            self.neighborhood.heard(sender, host)

    def end(self) -> None:
        """Write the movement that was seen in an attached run."""
        if self._tracks is None:
            return
        if (movement := self._tracks.movement(self._plan.scenario.run.duration)) is None:
            self._notes.append(f"the run has no trace and no map: {self._tracks.error or 'it ended at once'}")
            return
        try:
            mobility.write(movement, self._plan.path / MOVEMENTS)
        except mobility.TraceError as error:
            self._notes.append(f"the run has no trace and no map: {error}")

    def manifest_entries(self) -> dict[str, object]:
        """Return entries for the manifest's fidelity table."""
        unknown = self.neighborhood.unknown
        return {"links": {"known": unknown is None, "reason": unknown}, "notes": self._notes}
