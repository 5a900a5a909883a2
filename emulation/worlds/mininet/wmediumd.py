"""wmediumd's own path loss model, for networks whose stations the user can move. Others get an SNR per link (snr.py).

Positions are interpolated from the trace at the time of each update, so a run that falls behind does not drift.
"""

import math
from itertools import count, product

import numpy as np

from roamcast.emulation.realtime.probe import places
from roamcast.mobility import Movement
from roamcast.node.schema.ieee80211 import DSSS, OFDM

MIN_STEP = 0.01  # m; smaller movements are not sent
GRID = 0.1  # m; Mininet-WiFi rounds initial positions to this
# wmediumd's loss at d meters is REFERENCE_LOSS + 10 exponent log10(d), truncated to whole dB.
# Its configuration file keeps one decimal of the exponent.
REFERENCE_LOSS = 20.0 * math.log10(4.0 * math.pi * 2.412e9 / 299_792_458.0)
EXPONENTS = [k / 10 for k in range(20, 51)]
TX_POWER, GAIN = 14, 5  # dBm, dB at both ends: Mininet-WiFi's defaults
NOISE = -91  # dBm: wmediumd reports the SNR plus this as the signal, whatever noise it was given
RANGE_TOLERANCE = 0.01
MIN_SNR = 1  # dB
RATES = sorted(rate / 1e6 for rate in (*DSSS, *OFDM))  # Mbit/s, of 802.11g


class PositionUpdates:
    """Turns a movement into incremental position updates."""

    def __init__(self, movement: Movement) -> None:
        self._movement = movement
        self.positions = np.full((len(movement), 3), np.inf)
        self._cells: dict[int, tuple[int, ...]] = {}  # host -> where it was put, in GRID
        self._occupied: set[tuple[int, ...]] = set()

    def moved(self, t: float) -> list[tuple[int, float, float, float]]:
        """Return (host, x, y, z) in meters at `t` seconds, for each host that moved since its last update."""
        now = np.zeros_like(self.positions)
        at = places(self._movement, t)
        now[:, : at.shape[1]] = at
        changed = np.abs(now - self.positions).max(axis=1) > MIN_STEP
        self.positions[changed] = now[changed]
        return [(host, *self._free_position(host, now[host]).tolist()) for host in np.flatnonzero(changed).tolist()]

    def _free_position(self, host: int, position: np.ndarray) -> np.ndarray:
        """Return this position or a free one nearby, because wmediumd finds no link at distance 0."""
        self._occupied.discard(self._cells.get(host, ()))
        steps = (step for size in count(1) for step in product(range(size), repeat=3))
        for candidate in (position + GRID * np.array(step) for step in steps):
            if (cell := tuple(round(round(axis, 1) / GRID) for axis in candidate.tolist())) not in self._occupied:
                self._cells[host] = cell
                self._occupied.add(cell)
                return np.asarray(candidate)
        raise AssertionError("the steps have no end")


def path_loss(reach: float) -> tuple[float, int]:
    """Return the (exponent, noise in dBm) for which wmediumd's range is about `reach` meters.

    Low exponents are preferred, because high ones give nearby stations signals above 0 dBm.
    """
    candidates = []
    for exponent in EXPONENTS:
        for last in (math.floor(loss(exponent, reach)), math.ceil(loss(exponent, reach))):
            noise = TX_POWER + 2 * GAIN - MIN_SNR - (last - 1)  # whole dB: a loss below `last` counts as last - 1
            candidates.append((max(abs(edge(exponent, noise) / reach - 1), RANGE_TOLERANCE), exponent, noise))
    _, exponent, noise = min(candidates)
    return exponent, noise


def loss(exponent: float, distance: float) -> float:
    """Return the path loss in dB at `distance` meters."""
    return REFERENCE_LOSS + 10.0 * exponent * math.log10(distance)


def edge(exponent: float, noise: int) -> float:
    """Return the distance in meters at which wmediumd stops delivering."""
    last = TX_POWER + 2 * GAIN - MIN_SNR - noise + 1
    return math.pow(10.0, (last - REFERENCE_LOSS) / (10.0 * exponent))


def supported_rate(rate: float) -> float:
    """Return the fastest 802.11g rate up to `rate` bit/s, or else the slowest, in Mbit/s."""
    return max((known for known in RATES if known * 1e6 <= rate), default=RATES[0])
