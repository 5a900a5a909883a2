"""A clock for the tests of both sides of a fleet."""

UNIX_OFFSET = 1_800_000_000.0  # s that the laptop's wall clock is ahead of its monotonic one


class LaptopTime:
    """Replaces the module `time`. It advances only in `sleep`."""

    def __init__(self):
        self.now = 5000.0

    def monotonic(self):
        return self.now

    def time(self):
        return self.now + UNIX_OFFSET

    def time_ns(self):
        return round(self.time()) * 10**9

    def sleep(self, seconds):
        self.now += seconds
