"""Where stations are, for wmediumd, and how its radio is given the scenario's range.

Positions are those of the trace at a time of the run, between its waypoints too, whenever they are asked for: nothing
adds up, so that a run that falls behind is late and does not drift.
"""

from __future__ import annotations

import math
from itertools import count, product

import numpy as np

from roamcast.emulation.realtime.probe import places
from roamcast.mobility import Movement
from roamcast.node.schema.air import DSSS, OFDM

MOVED = 0.01  # m from what was told last; a smaller step is not told
GRID = 0.1  # m to which Mininet-WiFi rounds the first places
# wmediumd's log-distance loss in dB at d meters: FIRST + 10 exponent log10(d), whole dB; its file has one decimal of
# the exponent
FIRST = 20.0 * math.log10(4.0 * math.pi * 2.412e9 / 299_792_458.0)
EXPONENTS = [k / 10 for k in range(20, 51)]
TX_POWER, GAIN = 14, 5  # dBm, dB at both ends: Mininet-WiFi's defaults
LEAST = 1  # dB above the noise with which wmediumd delivers
RATES = sorted(rate / 1e6 for rate in (*DSSS, *OFDM))  # Mbit/s, of 802.11g


class Moves:
    """The movement of a run, told in steps: what has moved since it was told last."""

    def __init__(self, movement: Movement) -> None:
        self._movement = movement
        self.positions = np.full((len(movement), 3), np.inf)
        self._cells: dict[int, tuple[int, ...]] = {}  # host -> where it was put, in GRID
        self._taken: set[tuple[int, ...]] = set()  # these cells

    def moved(self, t: float) -> list[tuple[int, float, float, float]]:
        """(host, x, y, z) in m at `t` s, of each host that is not where it was told to be."""
        now = np.zeros_like(self.positions)
        at = places(self._movement, t)
        now[:, : at.shape[1]] = at
        far = np.abs(now - self.positions).max(axis=1) > MOVED
        self.positions[far] = now[far]
        return [(host, *self._apart(host, now[host]).tolist()) for host in np.flatnonzero(far).tolist()]

    def _apart(self, host: int, place: np.ndarray) -> np.ndarray:
        """The place, or a free one beside it: wmediumd takes the logarithm of a distance of 0, and finds no link."""
        self._taken.discard(self._cells.get(host, ()))
        steps = (step for most in count(1) for step in product(range(most), repeat=3))
        for beside in (place + GRID * np.array(step) for step in steps):
            if (cell := tuple(round(round(axis, 1) / GRID) for axis in beside.tolist())) not in self._taken:
                self._cells[host] = cell
                self._taken.add(cell)
                return np.asarray(beside)
        raise AssertionError("the steps have no end")


def path_loss(reach: float) -> tuple[float, int]:
    """(exponent, noise in dBm) with which wmediumd delivers up to `reach` m and not beyond, as nearly as it can."""
    found = []
    for exponent in EXPONENTS:
        for last in (math.floor(loss(exponent, reach)), math.ceil(loss(exponent, reach))):
            noise = TX_POWER + 2 * GAIN - LEAST - (last - 1)  # whole dB: a loss below `last` counts as last - 1
            found.append((abs(edge(exponent, noise) - reach), -exponent, noise))
    _, exponent, noise = min(found)
    return -exponent, noise


def loss(exponent: float, distance: float) -> float:
    return FIRST + 10.0 * exponent * math.log10(distance)


def edge(exponent: float, noise: int) -> float:
    """The distance, in m, at which wmediumd ceases to deliver."""
    last = TX_POWER + 2 * GAIN - LEAST - noise + 1
    return math.pow(10.0, (last - FIRST) / (10.0 * exponent))


def broadcast_rate(rate: float) -> float:
    """Mbit/s: the fastest of 802.11g that is no faster than `rate` bit/s, else the slowest."""
    return max((known for known in RATES if known * 1e6 <= rate), default=RATES[0])
