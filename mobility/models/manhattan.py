"""Manhattan grid: hosts follow streets, turn at crossings, and now and then pause or change speed.

ETSI TR 101 112 (UMTS 30.03, 1998), with BonnMotion's minimum speed and pauses. Hosts start exactly in the steady
state, because route and timing are independent and both have a known distribution. An inner street is fed by the hosts
that turn off the border from two directions, so it carries 2 * turnProb times the border's traffic. The timing is a
sequence of stretches (`updateDist` meters, then perhaps a pause), and a random instant falls into a stretch with a
probability proportional to its duration.
"""

from collections.abc import Iterator
from random import Random
from typing import Literal

from pydantic import Field

from roamcast.diagnostics import Diagnostic
from roamcast.mobility.models.model import (
    MIN_SPEED,
    Length,
    Model,
    ParameterError,
    Probability,
    Seconds,
    Speed,
    check_work,
)
from roamcast.mobility.models.paths import Pair, Waypoint, collect, random_streams
from roamcast.mobility.trajectory import Trajectory


class ManhattanGrid(Model):
    """BonnMotion's ManhattanGrid."""

    model: Literal["manhattan_grid"] = Field("manhattan_grid", description="follow a grid of streets")
    xblocks: int = Field(10, ge=1, le=100_000, description="number of blocks along x")
    yblocks: int = Field(10, ge=1, le=100_000, description="number of blocks along y")
    turnProb: Probability = Field(0.5, description="probability of turning at a crossing")
    updateDist: Length = Field(
        5.0, description="m: distance between updates, at which a host may change speed or pause"
    )
    speedChangeProb: Probability = Field(0.2, description="probability of a new speed at an update")
    meanSpeed: Speed = Field(1.0, description="m/s: mean of the normal distribution of new speeds")
    speedStdDev: Speed = Field(0.2, description="m/s: standard deviation of new speeds")
    minSpeed: float = Field(0.5, ge=MIN_SPEED, le=1e6, description="m/s: lower speeds are raised to this one")
    pauseProb: Probability = Field(0.0, description="probability of a pause, followed by a new speed, at an update")
    maxPause: Seconds = Field(120.0, description="s: longest pause; uniform from 0")

    def check(self, count: int, duration: float) -> None:
        if self.meanSpeed < self.minSpeed:
            raise ParameterError("meanSpeed", f"{self.meanSpeed:g}", f"expected minSpeed ({self.minSpeed:g}) or more")
        if self.pauseProb + self.speedChangeProb > 1:
            found = f"{self.pauseProb:g} with speedChangeProb = {self.speedChangeProb:g}"
            raise ParameterError("pauseProb", found, "expected a sum of 1 or less")
        fast = self.meanSpeed + self.speedStdDev
        block = min(self.size[0] / self.xblocks, self.size[1] / self.yblocks)
        check_work(count * duration * fast / self.updateDist, "updateDist", "a longer distance, lower speeds")
        check_work(count * duration * fast / block, "area", "larger blocks, lower speeds")
        tries = self._max_stretch_time() / (self.updateDist / fast + self.pauseProb * self.maxPause / 2)
        check_work(count * tries, "minSpeed", "a higher minSpeed, a shorter maxPause")

    def warnings(self, table: str = "mobility") -> Iterator[Diagnostic]:
        if not self.pauseProb and self.maxPause not in (0, ManhattanGrid.model_fields["maxPause"].default):
            yield Diagnostic("unused-key", f"{table}.maxPause", "has no effect with pauseProb = 0", "raise pauseProb")

    def speeds(self) -> tuple[str, Pair]:
        return "meanSpeed", (self.meanSpeed, self.meanSpeed + 2 * self.speedStdDev)

    def _trajectories(self, count: int, duration: float, seed: int) -> Iterator[Trajectory]:
        return (collect(self._path(stream, duration), duration) for stream in random_streams(count, seed))

    def _path(self, stream: Random, duration: float) -> Iterator[Waypoint]:
        route = _Route(self, stream)
        t = 0.0
        (left, speed, pause) = self._first_stretch(stream)
        yield t, *route.position()
        while t < duration:
            distance = min(left, route.ahead)
            t = t + distance / speed
            left = left - distance
            if route.go(distance):
                yield t, *route.position()
            if left > 0:
                continue
            if pause is not None:
                yield t, *route.position()
                if pause:
                    t += pause
                    yield t, *route.position()
                speed = self._speed(stream)
            left = self.updateDist
            pause = self._update(stream)
        yield t, *route.position()

    def _speed(self, stream: Random) -> float:
        return max(self.minSpeed, stream.gauss(self.meanSpeed, self.speedStdDev))

    def _update(self, stream: Random) -> float | None:
        """Return the pause (s, possibly 0) before a new speed, or None if the host carries on."""
        chance = stream.random()
        if chance < self.pauseProb:
            return stream.uniform(0.0, self.maxPause)
        return 0.0 if chance < self.pauseProb + self.speedChangeProb else None

    def _max_stretch_time(self) -> float:
        return self.updateDist / self.minSpeed + (self.maxPause if self.pauseProb else 0.0)

    def _first_stretch(self, stream: Random) -> tuple[float, float, float | None]:
        """Draw the remaining distance, speed and remaining pause at a random instant, by rejection sampling."""
        while True:
            speed = self._speed(stream) if self.speedChangeProb or self.pauseProb else self.meanSpeed
            pause = self._update(stream)
            elapsed = stream.uniform(0.0, self._max_stretch_time())
            moving = self.updateDist / speed - elapsed
            if moving > 0:
                return moving * speed, speed, pause
            if pause and pause + moving > 0:
                return 0.0, speed, pause + moving


class _Route:
    """A host's place on the streets: `ahead` meters before its next crossing."""

    def __init__(self, grid: ManhattanGrid, stream: Random) -> None:
        self._grid = grid
        self._stream = stream
        self._blocks = blocks = grid.xblocks, grid.yblocks
        # the traffic of all streets along an axis, counted in border streets
        traffic = [2 + 2 * grid.turnProb * (blocks[1 - axis] - 1) for axis in (0, 1)]
        self._axis = axis = stream.choices((0, 1), [grid.size[axis] * traffic[axis] for axis in (0, 1)])[0]
        self._sign = stream.choice((-1, 1))
        on_border = stream.random() * traffic[axis] < 2
        street = stream.choice((0, blocks[1 - axis])) if on_border else stream.randrange(1, blocks[1 - axis])
        along = stream.randrange(blocks[axis]) + (self._sign > 0)
        self._crossing = [street, along] if axis else [along, street]
        self.ahead = stream.random() * self._block()

    def position(self) -> Pair:
        crossing: list[float] = list(self._crossing)
        crossing[self._axis] -= self._sign * self.ahead / self._block()
        return crossing[0] / self._blocks[0] * self._grid.size[0], crossing[1] / self._blocks[1] * self._grid.size[1]

    def go(self, distance: float) -> bool:
        """Move on by at most `ahead` meters, and return whether the host then turns."""
        self.ahead -= distance
        if self.ahead > 0:
            return False
        turns = not self._is_open(self._sign) or self._stream.random() < self._grid.turnProb
        if turns:
            self._axis = 1 - self._axis
            self._sign = self._stream.choice([sign for sign in (-1, 1) if self._is_open(sign)])
        self._crossing[self._axis] += self._sign
        self.ahead = self._block()
        return turns

    def _is_open(self, sign: int) -> bool:
        return 0 <= self._crossing[self._axis] + sign <= self._blocks[self._axis]

    def _block(self) -> float:
        return self._grid.size[self._axis] / self._blocks[self._axis]
