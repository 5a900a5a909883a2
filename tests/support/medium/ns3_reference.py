"""Small 802.11a experiments on our medium, with the results of ns-3.37. docs/results/validation.md has the set-up."""

import random
from collections.abc import Callable
from functools import partial
from statistics import mean
from typing import NamedTuple

from roamcast.emulation.radio.frame import Frame
from tests.support.medium.air import Air, standing

START = 0.5  # s
RELAY_DELAY = 30e-6  # s
PAYLOAD = bytes(1000)


class Network(Air):
    """Stationary hosts on the unit disk, or with `shadowing` (dB) on the log-distance radio."""

    def __init__(self, points, seed, received, done=None, shadowing=None, mbit=6, rts=None) -> None:
        self._received = received
        log = {"model": "log_distance", "shadowing": shadowing, "coherence": 1e6, "adaptive_rate": False}
        radio = {"data_rate": mbit * 1e6, "rts_threshold": rts} | ({} if shadowing is None else log)
        super().__init__(standing(*points), seed, done=done, **radio)

    def _deliver(self, receiver: int, frame: Frame) -> None:
        self._received(receiver, frame)


def throughput(points, next_hop: dict[int, int], seconds: float, seed: int, **radio) -> float:
    """Return the frames per second that reach the ends of the routes. The first host of each route is saturated."""
    sources = next_hop.keys() - next_hop.values()
    arrivals = []

    def received(host: int, frame: Frame) -> None:
        if host in next_hop:
            air.at(air.clock.now() + RELAY_DELAY, host, next_hop[host], PAYLOAD)
        else:
            arrivals.append(air.clock.now())

    def refill(frame: Frame) -> None:
        if frame.sender in sources:
            air.medium.transmit(frame.sender, frame.destination, PAYLOAD)

    air = Network(points, seed, received, refill, **radio)
    for host in sorted(sources) * 2:
        air.at(0.0, host, next_hop[host], PAYLOAD)
    air.run(START + seconds)
    return sum(time >= START for time in arrivals) / seconds


# These experiments take another simulator's `throughput` too.
def cell(senders: int, simulate=throughput, **common) -> float:
    return simulate([(0, 0)] * (senders + 1), dict.fromkeys(range(senders), senders), **common)


def chain(hops: int, distance: float, simulate=throughput, **common) -> float:
    return simulate([(k * distance, 0) for k in range(hops + 1)], {k: k + 1 for k in range(hops)}, **common)


def pairs(distance: float, simulate=throughput, **common) -> float:
    return simulate([(0, 0), (distance, 0), (0, 20), (distance, 20)], {0: 2, 1: 3}, **common)


def hidden_senders(distance: float, simulate=throughput, **common) -> float:
    return simulate([(-distance, 0), (distance, 0), (0, 0)], {0: 2, 1: 2}, **common)


def hidden(sender: float, interferer: float, rate: float, seconds: float, seed: int, **radio) -> float:
    """Return the percentage of the sender's broadcasts that a host between it and the interferer receives."""
    heard = []
    sent = []
    rng = random.Random(seed)
    points = [(-sender, 0), (0, 0), (interferer, 0)]
    air = Network(points, seed, lambda host, frame: heard.append((frame.sender, host)), **radio)
    for host in (0, 2):
        time = START
        while (time := time + rng.expovariate(rate)) < START + seconds:
            air.at(time, host, None, PAYLOAD)
            sent.append(host)
    air.run(START + seconds + 5)
    return 100 * heard.count((0, 1)) / sent.count(0)


def flood(side: int, distance: float, size: int, rate: float, seconds: float, seed: int, jitter=0.01, **radio) -> float:
    """Return the percentage of the other hosts of a grid that a flood reaches."""
    seen = set()
    rng = random.Random(seed)
    floods = round(rate * seconds)

    def received(host: int, frame: Frame) -> None:
        if (host, frame.payload) not in seen:
            seen.add((host, frame.payload))
            air.at(air.clock.now() + rng.uniform(0, jitter), host, None, frame.payload)

    air = Network([(x * distance, y * distance) for x in range(side) for y in range(side)], seed, received, **radio)
    for number in range(floods):
        source = rng.randrange(side**2)
        payload = number.to_bytes(size, "big")
        seen.add((source, payload))
        air.at(START + number / rate, source, None, payload)
    air.run(START + seconds + 5)
    return 100 * (len(seen) - floods) / (floods * (side**2 - 1))


RELATIVE_TOLERANCE = {cell: 0.05, pairs: 0.05, hidden_senders: 0.05, chain: 0.15}
POINTS_TOLERANCE = {hidden: 4.0, flood: 8.0}


class Row(NamedTuple):
    ns3: float
    experiment: partial[float]

    @property
    def label(self) -> str:
        options = (f"{key}={value:g}" for key, value in self.experiment.keywords.items() if key != "seconds")
        return " ".join((self.experiment.func.__name__, *options))

    @property
    def model(self) -> str:
        return "log_distance" if "shadowing" in self.experiment.keywords else "unit_disk"

    @property
    def unit(self) -> str:
        return "%" if self.experiment.func in POINTS_TOLERANCE else "/s"

    @property
    def tolerance(self) -> float:
        """The allowed difference, in `unit`."""
        return POINTS_TOLERANCE.get(self.experiment.func) or self.ns3 * RELATIVE_TOLERANCE[self.experiment.func]

    def measure(self, seeds: int = 3) -> float:
        return mean(self.experiment(seed=seed) for seed in range(1, seeds + 1))


def _row(ns3: float, experiment: Callable[..., float], **options: float) -> Row:
    return Row(ns3, partial(experiment, **options))


ROWS = [
    _row(597, cell, senders=2, seconds=4),
    _row(552, cell, senders=5, seconds=4),
    _row(503, cell, senders=10, seconds=4),
    _row(471, cell, senders=20, seconds=3),
    _row(405, cell, senders=50, seconds=3),
    _row(85.0, hidden, sender=120, interferer=120, rate=50, seconds=40),
    _row(52.5, hidden, sender=120, interferer=120, rate=200, seconds=10),
    _row(622, chain, hops=1, distance=120, seconds=3),
    _row(317, chain, hops=2, distance=120, seconds=4),
    _row(196, chain, hops=3, distance=120, seconds=4),
    _row(119, chain, hops=7, distance=120, seconds=5),
    _row(100.0, flood, side=6, distance=60, size=100, rate=10, seconds=4),
    _row(99.2, flood, side=6, distance=60, size=100, rate=10, jitter=0.0001, seconds=4),
    _row(80.9, flood, side=5, distance=100, size=900, rate=100, seconds=1.5),
    _row(51.1, hidden, sender=150, interferer=150, rate=200, shadowing=0, seconds=10),
    _row(99.9, hidden, sender=40, interferer=320, rate=200, shadowing=0, seconds=10),
    _row(99, chain, hops=7, distance=120, shadowing=0, seconds=5),
    _row(676, pairs, distance=100, shadowing=0, seconds=2),
    _row(1240, pairs, distance=300, shadowing=0, seconds=2),
    _row(1246, pairs, distance=600, shadowing=4, seconds=2),
    _row(8, chain, hops=1, distance=150, mbit=24, shadowing=0, seconds=20),  # ns-3 ran for 2 s, which is 16 frames
    _row(94.8, flood, side=5, distance=120, size=900, rate=50, shadowing=4, seconds=2),
    # These are from `bench_ns3.py --rerun`.
    _row(582, cell, senders=2, rts=0, seconds=2),
    _row(583, cell, senders=10, rts=0, seconds=2),
    _row(575, cell, senders=50, rts=0, seconds=1),
    _row(568, hidden_senders, distance=120, rts=0, seconds=4),
    _row(88, chain, hops=7, distance=120, rts=0, seconds=4),
    _row(459, hidden_senders, distance=150, rts=0, shadowing=0, seconds=4),
    _row(82, chain, hops=7, distance=120, rts=0, shadowing=0, seconds=4),
]
