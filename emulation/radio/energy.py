"""The energy that each radio uses, and batteries that run out, as in ns-3's BasicEnergySource.

A battery drains linearly, only through its radio, and never recharges.
"""

from collections.abc import Callable
from functools import partial

from roamcast.emulation.radio.medium import Medium
from roamcast.emulation.scheduler import Scheduler
from roamcast.node.types import BatteryStatus
from roamcast.topologies import Scenario

RESOLUTION = 1e-3  # s by which a radio may outlast its battery


class EnergyMeter:
    """Writes the records `radio_time` and `battery_empty`, and calls `on_empty(host)` once per empty battery."""

    def __init__(
        self,
        scenario: Scenario,
        scheduler: Scheduler,
        medium: Medium,
        record: Callable[..., None],
        on_empty: Callable[[int], None],
    ) -> None:
        radio = scenario.radio
        self._powers = radio.tx_consumption, radio.rx_consumption, radio.idle_consumption  # W
        self._batteries = scenario.batteries
        self._hosts = len(scenario.names)
        self._scheduler = scheduler
        self._medium = medium
        self._record = record
        self._on_empty = on_empty
        self._recorded_at = 0.0  # s
        for edge in (scenario.run.window[0], scenario.run.last_measured):
            scheduler.call_at(edge, self.record_times)
        if any(self._powers):
            for host in sorted(self._batteries):
                self._check_battery(host)

    def record_times(self) -> None:
        """Record the time of each radio in each state. Call this at the end of the run."""
        if self._scheduler.now() == self._recorded_at:
            return
        self._recorded_at = self._scheduler.now()
        for host in range(self._hosts):
            transmit, receive, idle = [round(seconds, 6) for seconds in self._medium.radio_time(host)]
            battery = self._batteries.get(host)
            self._record("radio_time", host=host, transmit=transmit, receive=receive, idle=idle, battery=battery)

    def battery(self, host: int) -> BatteryStatus | None:
        """Return the present state of a host's battery, or None if it has none."""
        if host not in self._batteries:
            return None
        left = self._left(host)
        return BatteryStatus(left, left / self._batteries[host])

    def _left(self, host: int) -> float:
        used = sum([power * seconds for power, seconds in zip(self._powers, self._medium.radio_time(host))])
        return max(self._batteries[host] - used, 0.0)

    def _check_battery(self, host: int) -> None:
        left = self._left(host)
        if left > 0:  # it lasts at least as long as at the highest power
            delay = max(left / max(self._powers), RESOLUTION)
            self._scheduler.call_at(self._scheduler.now() + delay, partial(self._check_battery, host))
        else:
            self._record("battery_empty", host=host)
            self._on_empty(host)
