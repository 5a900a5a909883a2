"""Propagation models: the probability that a frame is received.

Two models: the unit disk of the papers' evaluations, and log-distance path loss with log-normal
shadowing (Rappaport, "Wireless communications", section 4.9), whose shadowing drifts slowly and
whose reception probability falls smoothly with the distance. A model gives the probability that
a broadcast is received on a quiet channel. Obstacles add to the log-distance path loss.
"""

import math
from bisect import bisect_right
from collections.abc import Sequence
from itertools import chain
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from roamcast.emulation.radio import keyed_random
from roamcast.mobility import Trajectory
from roamcast.topologies.scenario.schema.radio import TAIL, LogDistanceRadio

if TYPE_CHECKING:
    from roamcast.mobility.obstacles.attenuation import WallIndex

TRUTH_INTERVAL: Final = 0.5  # s between two samples of links whose quality varies
POWER_STEPS: Final = 8  # in a TRUTH_INTERVAL; computing them together costs little more than computing one
POWER_INTERVAL: Final = TRUTH_INTERVAL / POWER_STEPS  # s for which `LogDistance.powers` stays constant
NEGLIGIBLE: Final = 7.0  # dB below the noise, as ns-3's RxSensitivity
GROUND_SLOPE: Final = 40.0  # dB of two-ray path loss for ten times the distance
RESIDUAL_LOSS: Final = 1e-4  # share of frames that fading may take from a link with a delivery ratio of its own
NOMINAL: Final = -50.0  # dBm: the signal that mac80211_hwsim reports for any frame

type Point = tuple[float, float, float]  # m


class Locator:
    """Fast position lookups for mostly increasing times, with a cursor per host."""

    def __init__(self, trajectories: Sequence[Trajectory]) -> None:
        self._times: list[list[float]] = []
        self._points: list[list[Point]] = []
        self._cursor: list[int] = []
        self.follow(trajectories)

    def follow(self, trajectories: Sequence[Trajectory]) -> None:
        """Replace all trajectories."""
        self._times = [trajectory.times.tolist() for trajectory in trajectories]
        self._points = []
        for trajectory in trajectories:
            rows = trajectory.points.tolist()
            self._points.append([(row[0], row[1], row[2] if len(row) > 2 else 0.0) for row in rows])
        self._cursor = [0] * len(self._times)

    def position(self, host: int, time: float) -> Point:
        """Return (x, y, z) in m. A host stands still before its first waypoint and after its last."""
        times = self._times[host]
        points = self._points[host]
        k = self._cursor[host]
        if not (times[k] <= time and (k + 1 == len(times) or time < times[k + 1])):
            k = self._cursor[host] = max(0, bisect_right(times, time) - 1)
        if k + 1 == len(times) or time <= times[k]:
            return points[k]
        fraction = (time - times[k]) / (times[k + 1] - times[k])
        (x, y, z) = points[k]
        (to_x, to_y, to_z) = points[k + 1]
        return x + (to_x - x) * fraction, y + (to_y - y) * fraction, z + (to_z - z) * fraction

    def positions(self, time: float) -> np.ndarray:
        """Return all positions as (hosts, 3), in m."""
        return np.array([self.position(host, time) for host in range(len(self._times))])

    def distance(self, a: int, b: int, time: float) -> float:
        return math.dist(self.position(a, time), self.position(b, time))


class Obstruction(NamedTuple):
    loss: float  # dB
    blocked: bool  # the loss puts the receiver out of the sender's reach


class ObstacleLoss:
    """The attenuation by obstacles between two hosts, which is the same in both directions.

    Walls make and break links abruptly. The loss therefore changes only when the links are recorded, every
    TRUTH_INTERVAL, so that no frame slips through a gap between buildings that the records do not show.
    """

    def __init__(self, locator: Locator, wall_index: WallIndex, reach: Sequence[float], slope: float) -> None:
        """reach: m in the open, by sender. slope: dB of path loss for ten times the distance."""
        self._locator = locator
        self._wall_index = wall_index
        self._reach = np.array(reach)
        self._slope = slope
        self._steps: dict[int, tuple[np.ndarray, dict[tuple[int, int], Obstruction]]] = {}

    def between(self, sender: int, receiver: int, time: float) -> Obstruction:
        """Return the effect of obstacles on a frame sent at `time` (s)."""
        step = int(time / TRUTH_INTERVAL)
        if step not in self._steps:
            self._start_step(step)
        positions, cache = self._steps[step]
        if (sender, receiver) not in cache:  # the host's other neighbors are needed next, and cost less together
            a, b = sorted((sender, receiver))
            distance = np.linalg.norm(positions - positions[a], axis=1)
            near = np.flatnonzero(distance <= np.maximum(self._reach, self._reach[a])).tolist()
            others = list({b, *(other for other in near if other > a and (a, other) not in cache)})
            loss = self._wall_index.losses(positions[a, :2], positions[others, :2])
            scale = 10.0 ** (-loss / self._slope)
            outward, inward = ((loss > 0) & (distance[others] > self._reach[k] * scale) for k in ([a], others))
            for other, decibels, out, back in zip(others, loss.tolist(), outward.tolist(), inward.tolist()):
                cache[a, other] = Obstruction(decibels, out)
                cache[other, a] = Obstruction(decibels, back)
        return cache[sender, receiver]

    def _start_step(self, step: int) -> None:
        at = self._locator.positions(step * TRUTH_INTERVAL)
        self._steps = {k: kept for k, kept in self._steps.items() if abs(k - step) == 1}  # a frame may span two steps
        self._steps[step] = next((kept for kept in self._steps.values() if np.array_equal(kept[0], at)), (at, {}))


class UnitDisk:
    """A frame is received within its sender's reach, and not beyond."""

    def __init__(self, reach: Sequence[float]) -> None:
        self.reach = reach  # m, by sender

    def set_link(self, sender: int, receiver: int, ratio: float, path_loss: float) -> bool:
        """Apply a row of a link table, and return whether it puts the receiver in reach."""
        return ratio > 0.0

    def probability(self, sender: int, receiver: int, time: float) -> float:
        """Return the reception probability for a receiver within the sender's reach."""
        return 1.0

    def power(self, sender: int, receiver: int, time: float) -> float:
        """Return a nominal received power (dBm), since the model has no path loss."""
        return NOMINAL


class _Row:
    """The cached powers of one sender during one TRUTH_INTERVAL."""

    def __init__(self, receivers: tuple[int, ...], indices: np.ndarray, powers: np.ndarray) -> None:
        self.receivers = receivers
        self.indices = indices  # the receivers
        self.powers = powers  # (POWER_STEPS, receivers), in mW
        self.reach_mask: int | None = None  # computed on first use


class LogDistance:
    """Received power = tx_power - loss(d0) - 10 n log10(d/d0) + X(pair, time) - obstacles, in dBm.

    X is normal with `sigma` dB, the same in both directions, and drifts: it has an independent
    value every `coherence` seconds, and blends them in between. `fading` models the variation from frame to frame.
    The two-ray model adds a second, steeper slope, which takes over where the two lines cross.
    """

    def __init__(
        self,
        locator: Locator,
        seed: int,
        radio: LogDistanceRadio,
        tx_power: Sequence[float],
        wall_index: WallIndex | None = None,
    ) -> None:
        self._locator = locator
        self._seed = seed
        self._tx_power = np.array(tx_power)  # dBm, by sender
        self._budget = [power - radio.reference_loss for power in tx_power]  # dBm at the reference distance
        self._d0 = radio.reference_distance
        self._slope = 10.0 * radio.exponent
        self._gain_at_one_meter = self._slope * math.log10(self._d0) - radio.reference_loss  # dB, extrapolated
        self._ground_gain = radio.ground_gain
        self._sigma = radio.shadowing
        self._coherence = radio.coherence
        self.fading = radio.fading_model
        self._sensitivity = radio.broadcast_sensitivity
        self._draws: dict[tuple[int, int], tuple[int, dict[int, float]]] = {}  # by pair: its key, and draws by knot
        self._interval = -1  # the TRUTH_INTERVAL for which the following attributes hold
        self._positions = np.empty(0)  # (3, POWER_STEPS, hosts), in m
        self._current_knots: list[int] = []
        self._weights = np.empty(0)  # (POWER_STEPS, current knots), in dB
        self._current_draws = np.empty(0)  # (current knots, hosts, hosts), NaN until needed
        self._rows: dict[int, _Row] = {}
        spread = math.hypot(self._sigma, self.fading.deviation)
        weakest = min(self._sensitivity - TAIL * spread, radio.noise_floor - NEGLIGIBLE)
        if radio.carrier_sense_threshold is not None:
            weakest = min(weakest, radio.carrier_sense_threshold - TAIL * spread)
        self._weakest = weakest  # dBm
        self._reliable = max(self._sensitivity, radio.unicast_sensitivity) - self.fading.quantile(RESIDUAL_LOSS) + 1.0
        self._limits: dict[tuple[int, int], tuple[float, float]] = {}  # the link table's lowest and highest dBm
        # m, by sender: the distance beyond which neither reception nor interference is considered
        self.reach = [radio.distance_at(power - weakest) for power in tx_power]
        steepest = self._slope if self._ground_gain is None else GROUND_SLOPE
        self.obstacles = None if wall_index is None else ObstacleLoss(locator, wall_index, self.reach, steepest)

    def set_link(self, sender: int, receiver: int, ratio: float, path_loss: float) -> bool:
        """Apply a row of a link table, and return whether it puts the receiver in reach.

        A path loss (dB) replaces distance, shadowing and obstacles. Otherwise the signal is raised until it no longer
        limits reception, so that the ratio alone decides.
        """
        if math.isnan(path_loss):
            lowest, highest = self._reliable if ratio > 0.0 else -math.inf, math.inf
        else:
            lowest = highest = float(self._tx_power[sender]) - path_loss
        self._limits[sender, receiver] = lowest, highest
        self._rows.pop(sender, None)
        return lowest >= self._weakest

    def follow(self, trajectories: Sequence[Trajectory]) -> None:
        """Replace the hosts' trajectories from now on."""
        self._locator.follow(trajectories)
        self._interval = -1

    def mean_power(self, sender: int, distance: float) -> float:
        """Return the received power (dBm) at `distance` (m), without shadowing and fading."""
        distance = max(distance, self._d0)
        power = self._budget[sender] - self._slope * math.log10(distance / self._d0)
        if self._ground_gain is None:
            return power
        return min(power, float(self._tx_power[sender]) + self._ground_gain - GROUND_SLOPE * math.log10(distance))

    def shadowing(self, a: int, b: int, time: float) -> float:
        """Return the shadowing gain (dB) between two hosts at `time` (s)."""
        if self._sigma == 0.0:
            return 0.0
        knot, before, after = self._blend(time)
        return self._sigma * (self._draw(a, b, knot) * before + self._draw(a, b, knot + 1) * after)

    def _blend(self, time: float) -> tuple[int, float, float]:
        """Return the latest knot, and weights for it and the next one that keep the variance constant."""
        knot = int(time / self._coherence)
        angle = (time / self._coherence - knot) * (math.pi / 2)
        return knot, math.cos(angle), math.sin(angle)

    def _draw(self, a: int, b: int, knot: int) -> float:
        pair = (a, b) if a < b else (b, a)
        entry = self._draws.get(pair)
        if entry is None:
            entry = self._draws[pair] = keyed_random.key(self._seed, "shadowing", *pair), {}
        key, draws = entry
        if knot not in draws:
            if len(draws) > 2:
                del draws[min(draws)]
            draws[knot] = keyed_random.normal(key, knot)
        return draws[knot]

    def probability(self, sender: int, receiver: int, time: float) -> float:
        """Return the reception probability of a broadcast sent at `time` (s)."""
        if self.obstacles is not None and self.obstacles.between(sender, receiver, time).blocked:
            if (sender, receiver) not in self._limits:
                return 0.0
        margin = self.power(sender, receiver, time) - self._sensitivity
        return self.fading.reception(margin)

    def power(self, sender: int, receiver: int, time: float) -> float:
        """Return the received power (dBm) at `time` (s), without fading."""
        power = self.mean_power(sender, self._locator.distance(sender, receiver, time))
        if self.obstacles is not None:
            power -= self.obstacles.between(sender, receiver, time).loss
        power += self.shadowing(sender, receiver, time)
        limits = self._limits.get((sender, receiver))
        return power if limits is None else min(max(power, limits[0]), limits[1])

    def powers(self, sender: int, receivers: tuple[int, ...], time: float) -> list[float]:
        """Return `power` in mW for each of `receivers`."""
        step = self._advance(time)
        powers: list[float] = self._row(sender, receivers).powers[step].tolist()
        return powers

    def reach_mask(self, sender: int, receivers: tuple[int, ...], time: float) -> int:
        """Return a bitmap of those `receivers` that get any power."""
        self._advance(time)
        row = self._row(sender, receivers)
        if row.reach_mask is None:
            powers: list[float] = row.powers[0].tolist()
            row.reach_mask = sum([1 << host for host, power in zip(receivers, powers) if power > 0.0])
        return row.reach_mask

    def linked(self, receivers: Sequence[tuple[int, ...]], time: float, minimum: float) -> list[set[int]]:
        """Return for each sender those of its `receivers` whose `probability` is at least `minimum`."""
        threshold = 10.0 ** ((self._sensitivity - self.fading.quantile(1.0 - minimum)) / 10)  # mW
        step = self._advance(time)
        self._compute_rows(dict(enumerate(receivers)))
        rows = [self._rows[sender] for sender in range(len(receivers))]
        return [set(row.indices[row.powers[step] >= threshold].tolist()) for row in rows]

    def _row(self, sender: int, receivers: tuple[int, ...]) -> _Row:
        if sender not in self._rows or self._rows[sender].receivers is not receivers:
            self._compute_rows({sender: receivers})
        return self._rows[sender]

    def _advance(self, time: float) -> int:
        """Move to the TRUTH_INTERVAL that contains `time` (s), and return the step within that interval."""
        interval, step = divmod(int(time / POWER_INTERVAL), POWER_STEPS)
        if interval != self._interval:
            self._start_interval(interval)
        return step

    def _start_interval(self, interval: int) -> None:
        self._interval = interval
        self._rows.clear()
        times = [interval * TRUTH_INTERVAL + step * POWER_INTERVAL for step in range(POWER_STEPS)]
        self._positions = np.stack([self._locator.positions(time).T for time in times], axis=1).copy()
        blends = [self._blend(time) for time in times]
        knots = sorted({blend[0] + later for blend in blends for later in (0, 1)})
        if knots != self._current_knots:
            self._current_knots = knots
            self._current_draws = np.full((len(knots), len(self.reach), len(self.reach)), math.nan)
        self._weights = np.zeros((POWER_STEPS, len(knots)))
        for step, (knot, before, after) in enumerate(blends):
            self._weights[step, knots.index(knot)] = self._sigma * before
            self._weights[step, knots.index(knot + 1)] = self._sigma * after

    def _compute_rows(self, receivers_by_sender: dict[int, tuple[int, ...]]) -> None:
        senders = np.array(list(receivers_by_sender)).repeat([len(hosts) for hosts in receivers_by_sender.values()])
        receivers = np.fromiter(chain.from_iterable(receivers_by_sender.values()), dtype=int)
        powers = self._link_powers(senders, receivers)
        start = 0
        for sender, hosts in receivers_by_sender.items():
            end = start + len(hosts)
            self._rows[sender] = _Row(hosts, receivers[start:end], powers[:, start:end])
            start = end

    def _link_powers(self, senders: np.ndarray, receivers: np.ndarray) -> np.ndarray:
        """Return `power` in mW during the current interval, as (POWER_STEPS, links)."""
        offsets = self._positions.take(receivers, axis=2) - self._positions.take(senders, axis=2)
        decades = np.log10(np.maximum(np.square(offsets).sum(axis=0), self._d0**2)) / 2  # of the distance
        gain = self._gain_at_one_meter - self._slope * decades
        if self._ground_gain is not None:
            gain = np.minimum(gain, self._ground_gain - GROUND_SLOPE * decades)
        if self._sigma:
            gain += np.einsum("sk,kl->sl", self._weights, self._link_draws(senders, receivers))
        if self.obstacles is not None:
            time = self._interval * TRUTH_INTERVAL
            obstructions = [self.obstacles.between(a, b, time) for a, b in zip(senders.tolist(), receivers.tolist())]
            gain -= [math.inf if blocked else loss for loss, blocked in obstructions]
        levels = self._tx_power[senders] + gain  # dBm
        if self._limits and len(senders):
            links = zip(senders.tolist(), receivers.tolist())
            limits = np.array([self._limits.get(link, (-math.inf, math.inf)) for link in links])
            levels = levels.clip(limits[:, 0], limits[:, 1])
        powers: np.ndarray = 10.0 ** (levels / 10)
        return powers

    def _link_draws(self, senders: np.ndarray, receivers: np.ndarray) -> np.ndarray:
        """Return the standard normal draws of the shadowing, as (current knots, links)."""
        missing = np.isnan(self._current_draws[0, senders, receivers])
        for a, b in zip(senders[missing].tolist(), receivers[missing].tolist()):
            self._current_draws[:, a, b] = [self._draw(a, b, knot) for knot in self._current_knots]
        draws: np.ndarray = self._current_draws[:, senders, receivers]
        return draws
