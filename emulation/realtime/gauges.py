"""Each host's battery and radio queue, which the medium's process shares with the nodes' parts."""

import math
import mmap

from roamcast.node.types import BatteryStatus

INTERVAL = 0.02  # s between two readings
_JOULES, _SHARE, _FRAMES = range(3)
_FIELDS = 3


class Gauges:
    """The latest readings, in memory shared with future child processes. NaN stands for no reading."""

    def __init__(self, hosts: int) -> None:
        self._values = memoryview(mmap.mmap(-1, max(hosts, 1) * _FIELDS * 8)).cast("d")
        for index in range(len(self._values)):
            self._values[index] = math.nan

    def update(self, host: int, battery: BatteryStatus | None, frames: int) -> None:
        start = host * _FIELDS
        self._values[start + _FRAMES] = frames
        if battery is not None:
            self._values[start + _SHARE] = battery.share
            self._values[start + _JOULES] = battery.joules

    def battery(self, host: int) -> BatteryStatus | None:
        joules = self._values[host * _FIELDS + _JOULES]
        return None if math.isnan(joules) else BatteryStatus(joules, self._values[host * _FIELDS + _SHARE])

    def queued_frames(self, host: int) -> int | None:
        frames = self._values[host * _FIELDS + _FRAMES]
        return None if math.isnan(frames) else int(frames)
