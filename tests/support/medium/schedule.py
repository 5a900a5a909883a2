"""A medium whose back-offs are scripted, so that a test can work out each frame's start on paper. Times are in µs."""

from roamcast.emulation.radio import keyed_random
from tests.support.medium.air import Air, line, standing

SEED = 1
STEADY = {"model": "log_distance", "shadowing": 0, "fading": 0, "range": 150, "adaptive_rate": False}
CHANNELS = {"disk": {"range": 150}, "sinr": STEADY, "threshold": STEADY | {"carrier_sense_range": 150}}
CELL = line(4, 10)  # everyone hears everyone
CHAIN = line(3, 100)  # 0 and 2 are hidden from each other
NOBODY_ANSWERS = standing((0, 0), (10, 0), (5000, 0))  # host 2 is out of reach
HIGHEST = 1 - 1e-9  # the random number that picks the last slot of any window


def slots(count: int, window: int = 15) -> float:
    """Return the random number that picks `count` slots from 0 to `window`."""
    return (count + 0.5) / (window + 1)


class Schedule:
    """A medium whose back-offs take the given random numbers. Each play begins at the next whole second."""

    def __init__(self, monkeypatch, channel: str) -> None:
        self.channel = channel
        self._draws = {}
        self._sent = []
        self._origin = 1.0  # s
        uniform = keyed_random.uniform

        def draw(stream, counter):
            return self._draws[stream].pop(0) if stream in self._draws else uniform(stream, counter)

        monkeypatch.setattr(keyed_random, "uniform", draw)

    def among(self, hosts, **radio):
        self._hosts = range(len(hosts))
        self.air = Air(hosts, SEED, end=20, tried=self._tried, **CHANNELS[self.channel] | radio)
        return self

    def at(self, time, action, *arguments):
        self.air.clock.call_at(self._origin + time / 1e6, lambda: action(*arguments))

    def queue(self, time, sender, to=None, size=100):
        self.at(time, self.air.medium.transmit, sender, to, bytes(size))

    def play(self, draws):
        """Return the (start, sender) of each attempt. Every host must use up exactly its own `draws`."""
        self._draws = {keyed_random.key(SEED, "radio", host): [*draws.get(host, ())] for host in self._hosts}
        self._sent.clear()
        self.collisions = []  # the `collided` of each attempt that reached nobody
        self.air.got.clear()
        self.air.run(self._origin + 0.5)
        assert not any(self._draws.values())
        self.arrivals = [(self._microseconds(time), sender, host) for time, host, sender, _ in self.air.got]
        self._origin += 1
        return sorted(self._sent)

    def _tried(self, transmission, reached):
        self._sent.append((self._microseconds(transmission.start), transmission.frame.sender))
        if not reached:
            self.collisions.append(dict(transmission.collided or {}))

    def _microseconds(self, time):
        return round((time - self._origin) * 1e6, 2)
