"""The scenario of jaeger-self-managing-thesis, sections 5.6.1 to 5.6.5: costs, loads, jobs and their events.

A job is one publisher and its subscribers, all on different brokers. Everything is drawn before the run and from the
seed alone, so all heuristics meet the same work. Times are in ticks.
"""

from __future__ import annotations

from functools import lru_cache
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from roamcast.emulation.radio import keyed_random
from roamcast.emulation.reproduction.thesis import underlay
from roamcast.emulation.reproduction.thesis.costs import Costs, Floats, Groups

PUBLICATION_INTERVAL = 5  # of a job, on average
REASSIGNMENT_INTERVAL = 2500  # likewise
GAMMA = 20  # the highest processing cost plus the highest communication cost
LONGEST_DELAY = 10  # of a link, as in section 4.4.3 and in the thesis's rule for updateInterval
ABRUPT = (25_000, 50_000)  # experiment 5: when everything changes
SLOW = range(25_000, 55_001, 1000)  # experiment 6: the first step changes nothing, the last completes the change
FIXED_UNDERLAYS = (0, 1, 2)  # the seeds of T0, T1 and T2


class Scenario(NamedTuple):
    """The defaults are table 5.1, with clients placed non-uniformly."""

    seed: int
    ticks: int = 30_000
    brokers: int = 100
    jobs: int = 50
    subscribers: int = 9
    least_load: float = 0.1  # the highest is 1, so 1 places clients uniformly
    reassigned: bool = True
    alpha: float = 0.5  # the share of GAMMA that is processing
    locality: float = 0.0
    change: str = "none"  # or "abrupt" or "slow"
    grown: bool = False  # whether the initial tree only ever gained leaves, which makes its paths much shorter


class Conditions(NamedTuple):
    """The conditions between two changes."""

    delays: Floats  # (brokers, brokers)
    costs: Costs
    loads: Floats  # (brokers,)


class Reassignment(NamedTuple):
    at: float
    job: int
    group: Groups  # one row


@lru_cache(maxsize=64)
def _delays(seed: int, brokers: int) -> Floats:
    return underlay.between_brokers(seed, brokers, LONGEST_DELAY)


class Workload:
    """The jobs, events and changes of one run."""

    def __init__(self, scenario: Scenario) -> None:
        self.scenario = scenario
        self.conditions = self._conditions()  # by the time from which they hold, in order
        self.links = self._initial_tree()
        draw = self._stream("clients")
        self.groups = np.array([self.place(self.conditions[0], draw) for _ in range(scenario.jobs)])
        self.reassignments = [
            Reassignment(at, job, self.place(self._at(at), draw))
            for at, job in zip(*(one.tolist() for one in self._poisson("reassignments", REASSIGNMENT_INTERVAL)))
            if scenario.reassigned
        ]
        self.event_times, self.event_jobs = self._poisson("events", PUBLICATION_INTERVAL)  # (events,), in order

    def place(self, now: Conditions, draw: np.random.Generator) -> Groups:
        """The brokers of a job, by (5.15) and (5.16).

        As printed, (5.16) gives no locality at 1 and does not sum to 1. We follow the text and normalize the loads.
        """
        by_load = now.loads / now.loads.sum()
        locality = self.scenario.locality
        publisher = draw.choice(len(by_load), p=by_load)
        others = np.delete(np.arange(len(by_load)), publisher)
        near = now.delays[publisher, others] ** -2.0  # link costs are proportional to delays
        odds = (1 - locality) * by_load[others] + locality * near / near.sum()
        chosen = draw.choice(others, self.scenario.subscribers, replace=False, p=odds / odds.sum())
        return np.array([publisher, *chosen])

    def event_groups(self) -> NDArray[np.int16]:
        """(events, 1 + subscribers): the brokers of each event's job when it is published."""
        current = self.groups.astype(np.int16)
        found = []
        first = 0
        for change in self.reassignments:
            end = int(self.event_times.searchsorted(change.at))
            found.append(current[self.event_jobs[first:end]])
            current[change.job] = change.group
            first = end
        return np.concatenate([*found, current[self.event_jobs[first:]]])

    def _initial_tree(self) -> list[tuple[int, int]]:
        """Section 5.8 speaks of a tree that arises "by adding and removing brokers as leafs". In the long run that
        makes all trees about equally likely, as are those of a random walk's first visits (Aldous, Broder)."""
        draw = self._stream("tree")
        brokers = self.scenario.brokers
        if self.scenario.grown:
            order = draw.permutation(brokers).tolist()
            return [(order[draw.integers(k)], order[k]) for k in range(1, brokers)]
        here = 0
        came_from = {0: 0}
        while len(came_from) < brokers:
            here, before = int(draw.integers(brokers)), here
            came_from.setdefault(here, before)
        return list(came_from.items())[1:]

    def _stream(self, purpose: str, *ids: int) -> np.random.Generator:
        return np.random.default_rng(keyed_random.key(self.scenario.seed, purpose, *ids))

    def _poisson(self, purpose: str, interval: float) -> tuple[Floats, Groups]:
        """The times and jobs of something that happens to each job at exponential intervals with this mean."""
        draw = self._stream(purpose)
        given = self.scenario
        count = draw.poisson(given.jobs * given.ticks / interval)
        return np.sort(draw.uniform(0, given.ticks, count)), draw.integers(given.jobs, size=count, dtype=np.intp)

    def _at(self, time: float) -> Conditions:
        return self.conditions[max(since for since in self.conditions if since <= time)]

    def _conditions(self) -> dict[int, Conditions]:
        if self.scenario.change == "none":
            return {0: self._drawn(0, self.scenario.seed)}
        first, second, last = (self._drawn(number, seed) for number, seed in enumerate(FIXED_UNDERLAYS))
        if self.scenario.change == "abrupt":
            return {0: first, ABRUPT[0]: second, ABRUPT[1]: last}
        return {0: first} | {at: _between(first, last, SLOW.index(at) / (len(SLOW) - 1)) for at in SLOW[1:]}

    def _drawn(self, number: int, underlay_seed: int) -> Conditions:
        draw = self._stream("conditions", number)
        given = self.scenario
        delays = _delays(underlay_seed, given.brokers)
        processing = draw.random(given.brokers) * given.alpha * GAMMA
        links = delays / LONGEST_DELAY * (1 - given.alpha) * GAMMA
        return Conditions(delays, Costs(processing, links), draw.uniform(given.least_load, 1, given.brokers))


def _between(first: Conditions, last: Conditions, share: float) -> Conditions:
    def mixed(one: Floats, other: Floats) -> Floats:
        return (1 - share) * one + share * other

    costs = Costs(*map(mixed, first.costs, last.costs))
    return Conditions(mixed(first.delays, last.delays), costs, mixed(first.loads, last.loads))
