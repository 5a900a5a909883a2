"""Whether a frame that was sent is received: models of the path between two hosts.

Two models: the unit disk of the papers' evaluations, and log-distance path loss with log-normal
shadowing (Rappaport, "Wireless communications", section 4.9), whose shadowing drifts slowly and
whose reception probability falls smoothly with the distance. A model gives the probability that
one frame is received; the medium draws. Obstacles add to the log-distance path loss.
"""

from __future__ import annotations

import math
from bisect import bisect_right
from collections.abc import Sequence
from typing import TYPE_CHECKING, NamedTuple

import numpy as np

from roamcast.emulation.radio import keyed_random
from roamcast.mobility import Trajectory
from roamcast.topologies.schema.radio import TAIL

if TYPE_CHECKING:
    from roamcast.mobility.obstacles.attenuation import Shadows

TRUTH_INTERVAL = 0.5  # s between two looks at links whose quality varies
NOMINAL = -50.0  # dBm: what mac80211_hwsim itself shows of any frame


class Locator:
    """Where hosts are, for times that mostly grow: a cursor per host, no search, no arrays."""

    def __init__(self, trajectories: Sequence[Trajectory]) -> None:
        self._times = [trajectory.times.tolist() for trajectory in trajectories]
        self._points = [[(*point, 0.0)[:3] for point in trajectory.points.tolist()] for trajectory in trajectories]
        self._at = [0] * len(self._times)

    def position(self, host: int, time: float) -> tuple[float, ...]:
        """(x, y, z) in meters; before the first waypoint the first, after the last the last."""
        times, points, k = self._times[host], self._points[host], self._at[host]
        if not (times[k] <= time and (k + 1 == len(times) or time < times[k + 1])):
            k = self._at[host] = max(0, bisect_right(times, time) - 1)
        if k + 1 == len(times) or time <= times[k]:
            return points[k]
        part = (time - times[k]) / (times[k + 1] - times[k])
        (x, y, z), (to_x, to_y, to_z) = points[k], points[k + 1]
        return x + (to_x - x) * part, y + (to_y - y) * part, z + (to_z - z) * part

    def positions(self, time: float) -> np.ndarray:
        """(hosts, 3) in meters."""
        return np.array([self.position(host, time) for host in range(len(self._times))])

    def distance(self, a: int, b: int, time: float) -> float:
        return math.dist(self.position(a, time), self.position(b, time))


class Shade(NamedTuple):
    loss: float  # dB
    blocked: bool  # the loss puts the hosts out of each other's reach


class ObstacleLoss:
    """What obstacles take from the signal between two hosts, the same in both directions.

    Walls make and break links abruptly. The loss therefore changes only when the links are recorded, every
    TRUTH_INTERVAL, so that no frame slips through a gap between buildings that the records do not show.
    """

    def __init__(self, locator: Locator, shadows: Shadows, reach: Sequence[float], slope: float) -> None:
        """reach: m in the open, by sender. slope: dB of path loss for ten times the distance."""
        self._locator = locator
        self._shadows = shadows
        self._reach = np.array(reach)
        self._slope = slope
        self._steps: dict[int, tuple[np.ndarray, dict[tuple[int, int], Shade]]] = {}

    def between(self, sender: int, receiver: int, time: float) -> Shade:
        """Return the effect of obstacles on a frame sent at `time` (s)."""
        step = int(time / TRUTH_INTERVAL)
        if step not in self._steps:
            self._begin(step)
        positions, cache = self._steps[step]
        if (sender, receiver) not in cache:  # the host's other neighbors are needed next, and cost less together
            a, b = sorted((sender, receiver))
            distance = np.linalg.norm(positions - positions[a], axis=1)
            near = np.flatnonzero(distance <= np.maximum(self._reach, self._reach[a])).tolist()
            others = list({b, *(other for other in near if other > a and (a, other) not in cache)})
            loss = self._shadows.losses(positions[a, :2], positions[others, :2])
            scale = 10.0 ** (-loss / self._slope)
            outward, inward = ((loss > 0) & (distance[others] > self._reach[k] * scale) for k in ([a], others))
            for other, decibels, out, back in zip(others, loss.tolist(), outward.tolist(), inward.tolist()):
                cache[a, other], cache[other, a] = Shade(decibels, out), Shade(decibels, back)
        return cache[sender, receiver]

    def _begin(self, step: int) -> None:
        at = self._locator.positions(step * TRUTH_INTERVAL)
        self._steps = {k: kept for k, kept in self._steps.items() if abs(k - step) == 1}  # a frame may span two steps
        self._steps[step] = next((kept for kept in self._steps.values() if np.array_equal(kept[0], at)), (at, {}))


class UnitDisk:
    """Everything within `reach` meters is received, nothing beyond."""

    varies = False  # the probability is constant while two hosts are in reach

    def __init__(self, reach: Sequence[float]) -> None:
        self.reach = reach  # m, by sender

    def probability(self, sender: int, receiver: int, time: float, base_rate: bool) -> float:
        """Of one frame, for hosts within reach of each other."""
        return 1.0

    def power(self, sender: int, receiver: int, time: float) -> float:
        """dBm that a receiver shows; the model knows none, and everything that is received is strong."""
        return NOMINAL


class LogDistance:
    """Received power = tx_power - loss(d0) - 10 n log10(d/d0) + X(pair, time) - obstacles, in dBm.

    X is normal with `sigma` dB, the same in both directions, and drifts: it has an independent
    value every `coherence` seconds, and blends them in between. A frame is received with probability
    Phi((power - sensitivity) / fading): `fading` dB stands for what changes from frame to frame.
    """

    varies = True

    def __init__(
        self,
        locator: Locator,
        seed: int,
        *,
        tx_power: Sequence[float],
        reference_loss: float,
        reference_distance: float,
        exponent: float,
        sigma: float,
        coherence: float,
        fading: float,
        sensitivity: float,
        data_sensitivity: float,
        shadows: Shadows | None = None,
    ) -> None:
        self._locator = locator
        self._seed = seed
        self._budget = [power - reference_loss for power in tx_power]  # dBm at the reference distance, by sender
        self._d0 = reference_distance
        self._slope = 10.0 * exponent
        self._sigma = sigma
        self._coherence = coherence
        self.fading = fading
        self._sensitivity = {True: sensitivity, False: data_sensitivity}
        self._knots: dict[tuple[int, int], tuple[int, float, float]] = {}
        weakest, tail = min(sensitivity, data_sensitivity), TAIL * math.hypot(sigma, fading)
        # m, by sender: the distance beyond which reception is too unlikely to consider
        self.reach = [self._d0 * 10.0 ** (max(budget - weakest + tail, 0.0) / self._slope) for budget in self._budget]
        self.obstacles = None if shadows is None else ObstacleLoss(locator, shadows, self.reach, self._slope)

    def mean_power(self, sender: int, distance: float) -> float:
        """dBm at `distance` meters, shadowing and fading averaged out."""
        return self._budget[sender] - self._slope * math.log10(max(distance, self._d0) / self._d0)

    def shadowing(self, a: int, b: int, time: float) -> float:
        """dB that the path between two hosts is better than the mean, at this time."""
        if self._sigma == 0.0:
            return 0.0
        pair = (a, b) if a < b else (b, a)
        knot = int(time / self._coherence)
        known = self._knots.get(pair)
        if known is None or known[0] != knot:
            key = keyed_random.key(self._seed, "shadowing", *pair)
            known = self._knots[pair] = knot, keyed_random.normal(key, knot), keyed_random.normal(key, knot + 1)
        angle = (time / self._coherence - knot) * (math.pi / 2)  # keeps the variance at all times
        return self._sigma * (known[1] * math.cos(angle) + known[2] * math.sin(angle))

    def probability(self, sender: int, receiver: int, time: float, base_rate: bool) -> float:
        """Of one frame received, the path's state at `time` (s) given."""
        if self.obstacles is not None and self.obstacles.between(sender, receiver, time).blocked:
            return 0.0
        margin = self.power(sender, receiver, time) - self._sensitivity[base_rate]
        return _normal_cdf(margin, self.fading)

    def power(self, sender: int, receiver: int, time: float) -> float:
        """dBm received at `time` (s), fading from frame to frame averaged out."""
        power = self.mean_power(sender, self._locator.distance(sender, receiver, time))
        if self.obstacles is not None:
            power -= self.obstacles.between(sender, receiver, time).loss
        return power + self.shadowing(sender, receiver, time)


def _normal_cdf(margin: float, deviation: float) -> float:
    if deviation == 0.0:
        return 1.0 if margin >= 0.0 else 0.0
    return 0.5 * math.erfc(-margin / (deviation * math.sqrt(2.0)))
