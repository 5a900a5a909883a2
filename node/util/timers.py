"""Periodic timers that do not drift."""

from collections.abc import Callable

from roamcast.node.environment import Runtime, Timer


class DriftFreeSchedule:
    """Computes the delays (s) of a repeated action from its due times.

    Real timers fire slightly late. If that added up, real hosts would send fewer beacons than simulated ones.
    """

    __slots__ = ("_due", "_env")

    def __init__(self, env: Runtime) -> None:
        self._env = env
        self._due = 0.0

    def first_delay(self, delay: float) -> float:
        """Start the schedule, and return `delay`."""
        self._due = self._env.now() + delay
        return delay

    def next_delay(self, interval: float) -> float:
        """Return the delay until `interval` after the previous due time. Missed runs are skipped."""
        now = self._env.now()
        late = now - self._due
        delay = interval - late if 0.0 < late < interval else interval
        self._due = now + delay
        return delay


class PeriodicTimer:
    """Runs `action` every `period` seconds once set. This is the modulo clock of jaeger-self-managing-thesis."""

    def __init__(self, env: Runtime, period: float, action: Callable[[], object]) -> None:
        self._env = env
        self._period = period
        self._action = action
        self._schedule = DriftFreeSchedule(env)
        self._timer: Timer | None = None

    def set(self, elapsed: float) -> None:
        """Restart with this fraction of the period elapsed. For any value, the timer fires within one period."""
        if self._timer is not None:
            self._timer.cancel()
        self._timer = self._env.call_later(self._schedule.first_delay((1 - elapsed % 1) * self._period), self._fire)

    def _fire(self) -> None:
        self._timer = self._env.call_later(self._schedule.next_delay(self._period), self._fire)
        self._action()
