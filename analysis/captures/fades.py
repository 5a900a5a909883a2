"""Captured signals against the radio model: how far each frame was above or below the path loss for its distance.

The world records its path loss in the manifest, so the analysis needs no radio model of its own.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

import numpy as np

from roamcast import mobility
from roamcast.analysis.io.run import Run

LARGEST = 1e6  # of a number in the manifest's path_loss


class Model(NamedTuple):
    """Where the hosts were, and the mean signal that the world gives a distance."""

    ways: Sequence[mobility.Trajectory]
    signal: float  # dBm at `distance` or closer
    distance: float  # m
    exponent: float
    gains: Mapping[int, float] = {}  # dB above radio.tx_power, for senders with their own power

    def distances(self, receiver: int, senders: np.ndarray, times: np.ndarray) -> np.ndarray:
        """Meters from each frame's sender at its time (s), all of shape (frames,); NaN for hosts not in the trace."""
        found = np.full(len(times), np.nan)
        for sender in np.unique(senders).tolist():
            if max(sender, receiver) < len(self.ways):
                own = senders == sender
                found[own] = np.linalg.norm(self._at(sender, times[own]) - self._at(receiver, times[own]), axis=0)
        return found

    def expected(self, distances: np.ndarray) -> np.ndarray:
        """The mean signal (dBm) at each distance (m)."""
        return np.asarray(self.signal - 10.0 * self.exponent * np.log10(np.maximum(distances / self.distance, 1.0)))

    def _at(self, host: int, times: np.ndarray) -> np.ndarray:
        way = self.ways[host]
        return np.array([np.interp(times, way.times, axis) for axis in way.points.T])


def model(run: Run) -> tuple[Model | None, list[str]]:
    """The run's model, or None if its world recorded none; and a note if it cannot be read."""
    if (given := run.manifest.get("path_loss")) is None or run.began is None:
        return None, []
    try:
        signal, distance, exponent = numbers = [float(given[key]) for key in ("signal", "distance", "exponent")]
        if not all(abs(number) < LARGEST for number in numbers) or distance < 1 / LARGEST:
            raise ValueError
    except (KeyError, TypeError, ValueError, OverflowError):
        return None, ["fades are unknown: path_loss in manifest.json needs a signal, a distance and an exponent"]
    try:
        ways = mobility.read(run.path / "trace.movements.gz", "bonnmotion").trajectories
    except (OSError, mobility.TraceError) as error:
        return None, [f"fades are unknown, because the movement cannot be read: {error}"]
    gains = {host: power - run.scenario["radio"]["tx_power"] for host, power in run.per_host("tx_power").items()}
    return Model(ways, signal, distance, exponent, gains), []
