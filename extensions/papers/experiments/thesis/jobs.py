"""The scenario of jaeger-self-managing-thesis, sections 5.6.1 to 5.6.3: costs, loads, jobs and their events.

A job is one publisher and its subscribers, all on different brokers. Everything is drawn before the run and from the
seed alone, so all heuristics meet the same work. Times are in ticks.
"""

from functools import lru_cache
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from roamcast.emulation.radio import keyed_random
from roamcast.extensions.papers.experiments.thesis import underlay
from roamcast.extensions.papers.experiments.thesis.costs import Costs, Floats, Groups

PUBLICATION_INTERVAL = 5  # of a job, on average
REASSIGNMENT_INTERVAL = 2500  # likewise
HIGHEST_COST = 10  # of processing, and of communication
LONGEST_DELAY = 10  # of a link, as in section 4.4.3 and in the thesis's rule for updateInterval


class Scenario(NamedTuple):
    """The defaults are table 5.1, with clients placed non-uniformly."""

    seed: int
    ticks: int = 30_000
    brokers: int = 100
    jobs: int = 50
    subscribers: int = 9
    least_load: float = 0.1  # the highest is 1, so 1 places clients uniformly
    reassigned: bool = True


class Reassignment(NamedTuple):
    at: float
    job: int
    group: Groups  # one row


@lru_cache(maxsize=64)
def _delays(seed: int, brokers: int) -> Floats:
    return underlay.between_brokers(seed, brokers, LONGEST_DELAY)


class Workload:
    """The costs, jobs and events of one run."""

    def __init__(self, scenario: Scenario) -> None:
        self.scenario = scenario
        self.delays = _delays(scenario.seed, scenario.brokers)  # (brokers, brokers)
        draw = self._stream("conditions", 0)
        self.costs = Costs(draw.random(scenario.brokers) * HIGHEST_COST, self.delays / LONGEST_DELAY * HIGHEST_COST)
        self.loads = draw.uniform(scenario.least_load, 1, scenario.brokers)
        self.links = self._initial_tree()
        draw = self._stream("clients")
        self.groups = np.array([self.place(draw) for _ in range(scenario.jobs)])
        self.reassignments = [
            Reassignment(at, job, self.place(draw))
            for at, job in zip(*(one.tolist() for one in self._poisson("reassignments", REASSIGNMENT_INTERVAL)))
            if scenario.reassigned
        ]
        self.event_times, self.event_jobs = self._poisson("events", PUBLICATION_INTERVAL)  # (events,), in order

    def place(self, draw: np.random.Generator) -> Groups:
        """Return the brokers of a job, publisher first. Each is drawn in proportion to its load."""
        by_load = self.loads / self.loads.sum()
        publisher = draw.choice(len(by_load), p=by_load)
        others = np.delete(np.arange(len(by_load)), publisher)
        odds = by_load[others]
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
