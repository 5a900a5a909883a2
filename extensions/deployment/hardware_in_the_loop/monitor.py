"""Compares a device's clock with this machine's throughout a run. These requests also keep the device's lease."""

import threading
import time
from collections.abc import Callable
from itertools import groupby
from typing import NamedTuple

import numpy as np

from roamcast.emulation.clocks.alignment import Clock
from roamcast.emulation.clocks.bounds import OffsetRange
from roamcast.emulation.clocks.drift import MINUTE, estimate
from roamcast.extensions.deployment.fleet import FleetError
from roamcast.extensions.deployment.fleet.ssh import Connection

INTERVAL = 3.0  # Seconds between comparisons, which must be well below `agent.LEASE_TIMEOUT`.
ERROR_STEP = 0.5  # Seconds between the times at which a clock's error is evaluated.
METHOD = "ssh"  # The manifest gives this as the way in which a device's clock was aligned.


class Sample(NamedTuple):
    """One comparison of the two monotonic clocks, in seconds."""

    at: float  # on this machine's clock
    offset: float  # the device's clock minus this machine's
    error: float


class Monitor:
    """Polls one device in a thread until `close`. `on_loss` is called in that thread if the connection fails."""

    def __init__(self, connection: Connection, on_loss: Callable[[], None]) -> None:
        self._connection = connection
        self._on_loss = on_loss
        self._closed = threading.Event()
        self.samples = [self._sample()]
        threading.Thread(target=self._poll, daemon=True).start()

    def close(self) -> None:
        self._closed.set()

    def _sample(self) -> Sample:
        offset, error = self._connection.clock_offset(time.monotonic)
        return Sample(time.monotonic(), offset, error)

    def _poll(self) -> None:
        try:
            while not self._closed.wait(INTERVAL):
                self.samples.append(self._sample())
        except FleetError:
            if not self._closed.is_set():
                self._on_loss()


def best_samples(samples: list[Sample]) -> list[Sample]:
    """Return the most accurate sample of each minute, so that the offset follows the clocks' drift."""
    minutes = groupby(samples, key=lambda sample: (sample.at - samples[0].at) // MINUTE)
    return [min(minute, key=lambda sample: sample.error) for _, minute in minutes]


def node_clock(samples: list[Sample], node_start: float, began: float) -> Clock:
    """Return the map from a node's local time to run time.

    `node_start` is the node's time 0 on the device's monotonic clock, and `began` the run's on this machine's.
    """
    upper = [(sample.at, sample.offset + sample.error) for sample in samples]
    lower = [(sample.at, sample.offset - sample.error) for sample in samples]
    fitted = estimate(upper, lower)

    # The node may have run for one more interval after the last comparison.
    times = np.arange(samples[0].at, samples[-1].at + INTERVAL + ERROR_STEP, ERROR_STEP)
    fitted_offsets = np.interp(times, fitted.at, fitted.offsets)
    feasible = OffsetRange(upper, lower)
    too_low = feasible.above.at(times) - fitted_offsets
    too_high = feasible.below.at(times) + fitted_offsets
    error = float(np.maximum(too_low, too_high).max())

    at = tuple(t + offset - node_start for t, offset in zip(fitted.at, fitted.offsets, strict=True))
    offsets = tuple(node_start - offset - began for offset in fitted.offsets)
    return Clock(at, offsets, METHOD, error)
