"""What a run records of a user's network, which it observes but does not control: radio links and positions."""

from __future__ import annotations

import math
from array import array
from collections.abc import Callable, Mapping, Sequence
from typing import Any

import numpy as np

from roamcast import mobility
from roamcast.emulation.realtime.plan import Plan
from roamcast.emulation.worlds.mininet.links import Links
from roamcast.emulation.worlds.mininet.wmediumd import MOVED
from roamcast.mobility.io.trace import MOVEMENTS

MOST_WAYPOINTS = 2_000_000  # of all stations together
Places = Sequence[Sequence[float] | None]  # [x, y, z] in m by host


class Tracks:
    """The movement of stations, from repeated looks at their positions."""

    def __init__(self, hosts: int) -> None:
        self.lacking: str | None = None  # why there is no movement
        self._ways = [array("d") for _ in range(hosts)]  # t, x, y, z, t, ...
        self._looked = -math.inf

    def add(self, t: float, places: Places) -> None:
        """Where the stations are at `t` s. The first look counts from 0."""
        if None in places:
            self.lacking = "some stations have no position"
        elif sum(map(len, self._ways)) > 4 * MOST_WAYPOINTS:
            self.lacking = f"the movement has more than {MOST_WAYPOINTS:,} waypoints"
        if self.lacking or t <= self._looked:
            return
        for way, place in zip(self._ways, places, strict=True):
            assert place is not None
            if not way:
                way.extend((0.0, *place))
            elif math.dist(way[-3:], place) > MOVED:
                if way[-4] < self._looked:  # it stood still until the previous look
                    way.extend((self._looked, *way[-3:]))
                way.extend((t, *place))
        self._looked = t

    def movement(self, duration: float) -> mobility.Movement | None:
        """What was seen; None if it is incomplete."""
        if self.lacking or not all(self._ways):
            return None
        ways = [np.array(way).reshape(-1, 4) for way in self._ways]
        trajectories = [mobility.Trajectory(way[:, 0], way[:, 1:]) for way in ways]
        return mobility.Movement(list(map(str, range(len(ways)))), trajectories, duration)


class Observed:
    """emulation.realtime.plan.Air for a user's network. A host that goes down keeps its radio on."""

    def __init__(self, plan: Plan, now: Callable[[], float], record: Callable[..., None]) -> None:
        assert plan.scenario.mininet is not None
        self.neighborhood = Links(plan.scenario.names, now, record, plan.late())
        self.receptions = 0
        self._plan, self._now = plan, now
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

    def record_traffic(self) -> None:
        """wmediumd does not report what it carries."""

    def follow(self, survey: Mapping[str, Any], planned: np.ndarray) -> None:
        """Take a `driver.survey`. `planned`: (hosts, 3) in m, where the run has put the stations."""
        self.neighborhood.follow(survey)
        if self._tracks is not None:
            self._tracks.add(self._now(), survey["places"])
        elif not self._notes and not np.allclose(survey["places"], planned, rtol=0, atol=MOVED):
            self._notes.append(
                f"the script or the prompt moved a station at {self._now():.1f} s; the radio links follow such moves, "
                "but the map and the trace show only the scenario's movement"
            )

    def saw(self, host: int, frame: bytes) -> None:
        """A host's interface has sent or received this Ethernet frame."""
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
            self._notes.append(f"the run has no trace and no map: {self._tracks.lacking or 'it ended at once'}")
            return
        try:
            mobility.write(movement, self._plan.path / MOVEMENTS)
        except mobility.TraceError as error:
            self._notes.append(f"the run has no trace and no map: {error}")

    def told(self) -> dict[str, object]:
        """For the manifest's fidelity."""
        unknown = self.neighborhood.unknown
        return {"links": {"known": unknown is None, "reason": unknown}, "notes": self._notes}
