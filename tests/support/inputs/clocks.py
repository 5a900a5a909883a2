"""Synthetic clock observations with known true times."""

import math
import random
from itertools import combinations

from roamcast.emulation.clocks.alignment import REFERENCE, Observations

WALL_CLOCK = 1_700_000_000.0  # Unix time at which the synthetic experiments start


class Field:
    """Nodes whose clocks show (time - start) * rate; `talk` lets them hear each other's datagrams."""

    def __init__(self, clocks: dict[tuple[int, int], tuple[float, float]], until: float, seed: int = 1) -> None:
        self.clocks = clocks
        self.until = until
        self.rng = random.Random(seed)
        self.incarnations = {
            name: Observations(first=0.0, last=(until - start) * rate) for name, (start, rate) in clocks.items()
        }

    def local_time(self, name, time: float) -> float:
        start, rate = self.clocks[name]
        return (time - start) * rate

    def talk(self, a, b, every: float = 10.0, delay: float = 0.002, jitter: float = 0.02, span=(0, math.inf)) -> None:
        """Let `b` receive the datagrams that `a` sends during `span`, with a latency of at least `delay`."""
        sender, receiver = self.incarnations[a], self.incarnations[b]
        time = max(self.clocks[a][0], self.clocks[b][0], span[0])
        while time < min(self.until, span[1]):
            counter = len(sender.sent) + 1
            sender.sent[counter] = self.local_time(a, time)
            receiver.heard[a].append((counter, self.local_time(b, time + delay + self.rng.expovariate(1 / jitter))))
            time += self.rng.uniform(0.5, 1.5) * every

    def errors(self, clocks) -> dict:
        """Return each aligned clock's maximum error against the reference, over its uptime."""
        reference = next(name for name, clock in clocks.items() if clock.method == REFERENCE)
        result = {}
        for name, clock in clocks.items():
            times = [self.clocks[name][0] + (self.until - self.clocks[name][0]) * k / 50 for k in range(51)]
            result[name] = max(
                abs(
                    clock.run_time(self.local_time(name, t)) - clocks[reference].run_time(self.local_time(reference, t))
                )
                for t in times
                if t >= self.clocks[reference][0]
            )
        return result


def random_walk(seed: int) -> tuple[dict, list]:
    """Simulate incarnations with random contacts, datagram loss, relayed events and thermal clock drift.

    Also returns the events as (publisher, subscriber, local publication time, local arrival time, true delay).
    """
    rng = random.Random(seed)
    until = 1800
    names = [(node, 1) for node in range(rng.randint(2, 6))]
    crystals = {name: (rng.uniform(0, 60), rng.uniform(-4e-5, 4e-5), rng.uniform(-1e-6, 1e-6)) for name in names}

    def local_time(name, t: float) -> float:
        start, rate, warming = crystals[name]
        return start + t * (1 + rate) + warming * t * t / until

    incarnations = {name: Observations(first=local_time(name, 0), last=local_time(name, until)) for name in names}
    starts = {pair: [rng.uniform(-200, until) for _ in range(rng.randint(1, 3))] for pair in combinations(names, 2)}
    meetings = {pair: [(t, t + rng.uniform(20, 500)) for t in times] for pair, times in starts.items()}
    least = {name: rng.uniform(1e-4, 2e-3) for name in names}
    loss = rng.uniform(0, 0.5)
    events = []

    def near(a, t: float) -> list:
        return [b for b in names if any(up <= t <= down for up, down in meetings.get((min(a, b), max(a, b)), ()))]

    for a in names:
        for counter, t in enumerate(range(rng.randrange(32), until, 32)):
            incarnations[a].sent[counter] = local_time(a, t)
            for b in near(a, t):
                if rng.random() > loss:
                    incarnations[b].heard[a].append((counter, local_time(b, t + least[a] + rng.expovariate(2000))))
    for t in sorted(rng.uniform(0, until) for _ in range(rng.choice((20, 200)))):
        way = [rng.choice(names)]
        delay = 0.0
        while onward := [b for b in near(way[-1], t) if b not in way]:
            delay += least[way[-1]] + rng.expovariate(500)
            way.append(rng.choice(onward))
            events.append((way[0], way[-1], local_time(way[0], t), local_time(way[-1], t + delay), delay))
            incarnations[way[-1]].deliveries[way[0]].append(events[-1][2:4])
    return incarnations, events


A, B, C = (0, 1), (1, 1), (2, 1)


def field_of(*names) -> Field:
    return Field({name: (5.0 * k, 1.0) for k, name in enumerate(names)}, until=900)


def meet(field: Field, a, b, span=(0, math.inf)) -> None:
    field.talk(a, b, span=span)
    field.talk(b, a, span=span)
