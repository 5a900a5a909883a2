"""Keeping Mininet-WiFi's stations at the scenario's positions, ten times a second. Each update yields a survey.

Positions are interpolated from the trace at the time of each update, so a run that falls behind does not drift.
"""

import select
from collections.abc import Mapping
from typing import Any

import numpy as np

from roamcast.emulation.linux import kernel
from roamcast.emulation.realtime.clock import RealTimeScheduler
from roamcast.emulation.realtime.plan import Plan
from roamcast.emulation.realtime.probe import places
from roamcast.mobility import Movement

STEP = 0.1  # s between updates
MIN_STEP = 0.01  # m; smaller movements are not sent


class NetworkEnded(kernel.Unsupported):
    """Mininet-WiFi, or the wmediumd of a user's script, went away during a run."""


class PositionUpdates:
    """Turns a movement into incremental position updates."""

    def __init__(self, movement: Movement) -> None:
        self._movement = movement
        self.positions = np.full((len(movement), 3), np.inf)  # m, as last sent

    def moved(self, t: float) -> list[tuple[int, float, float, float]]:
        """Return (host, x, y, z) in meters at `t` seconds, for each host that moved since its last update."""
        now = np.zeros_like(self.positions)
        at = places(self._movement, t)
        now[:, : at.shape[1]] = at
        changed = np.abs(now - self.positions).max(axis=1) > MIN_STEP
        self.positions[changed] = now[changed]
        return [(host, *now[host].tolist()) for host in np.flatnonzero(changed).tolist()]


class Updates:
    """Sends updates to the driver, and measures their lateness. One is in flight, and later ones are coalesced."""

    def __init__(self, plan: Plan, scheduler: RealTimeScheduler) -> None:
        """Registers `descriptor` with `plan.poll`."""
        assert plan.network is not None  # made by network.begin
        self._channel = plan.network.channel
        self.descriptor = self._channel.fileno()
        self.notes: list[str] = []  # for the manifest
        self._scheduler = scheduler
        self._stats = plan.positions
        self._moves = PositionUpdates(plan.movement)
        self._moves.moved(0.0)  # the stations already have their initial positions
        self._started: list[int] = []  # the hosts that have come up since the last update
        self._pending: list[float] = []  # due times of the update in flight, in s
        self._deferred: list[float] = []  # due times of the updates that wait for it
        plan.poll.register(self.descriptor, select.EPOLLIN)

    def step(self) -> None:
        """Send an update now, and again after every STEP."""
        self._deferred.append(self._scheduler.now())
        self._send()
        self._scheduler.call_at(self._scheduler.now() + STEP, self.step)

    def started(self, host: int) -> None:
        """Have a station that was off rejoin its access point."""
        self._started.append(host)

    def receive(self) -> dict[str, Any]:
        """Return the survey that answers the update in flight. Raises NetworkEnded."""
        reply = self._channel.receive()
        if reply is None or "failed" in reply:
            raise NetworkEnded((reply or {}).get("failed", "Mininet-WiFi's process was killed"))
        self._record_lateness(self._pending)
        self._pending = []
        if self._deferred:
            self._scheduler.call_at(self._scheduler.now(), self._send)
        return dict(reply["survey"])

    def moved_by_hand(self, survey: Mapping[str, Any]) -> dict[int, list[float]]:
        """Return the positions (m) of the stations that are not where the scenario has put them, and note the first."""
        offsets = np.abs(np.array(survey["places"]) - self._moves.positions).max(axis=1)
        moved = {host: survey["places"][host] for host in np.flatnonzero(offsets > MIN_STEP).tolist()}
        if moved and not self.notes:
            self.notes.append(
                f"the script or the prompt moved a station at {self._scheduler.now():.1f} s; the radio links follow "
                "such moves, but the map and the trace show only the scenario's movement"
            )
        return moved

    def end(self) -> None:
        """Record the lateness of unfinished updates."""
        self._record_lateness([*self._pending, *self._deferred])

    def _send(self) -> None:
        if self._deferred and not self._pending:
            self._pending = self._deferred
            self._deferred = []
            self._channel.send({"at": self._moves.moved(self._scheduler.elapsed()), "started": self._started})
            self._started = []

    def _record_lateness(self, due: list[float]) -> None:
        for at in due:
            self._stats.late(self._scheduler.elapsed() - at, at)
