"""The base of the test worlds that run in virtual time, on the simulator's scheduler."""

import math

from roamcast.emulation.scheduler import Clock


class ClockedWorld:
    """Times are in seconds. Unlike `Clock.run`, the methods here also run the actions that are due at the end."""

    alive = True  # as the owner of timers

    def __init__(self):
        self.clock = Clock()

    @property
    def time(self):
        return self.clock.time

    def at(self, time, action):
        self.clock.call_at(time, action)

    def call_later(self, delay, action):
        return self.clock.timer(self, delay, action)

    def run_until(self, time):
        self.clock.run(math.nextafter(time, math.inf))
        self.clock.time = time

    def advance(self, limit=math.inf):
        """Run the actions of the next instant. Return False if none is due by `limit`."""
        due = self.clock.due()
        if due is None or due > limit:
            return False
        self.run_until(due)
        return True
