"""Charges the events of a workload to the tree that carried them, by (5.2), without forwarding them.

Between two changes of the tree or of a job's brokers, all events of a job cost the same. So the meter counts
them at each change. It charges the same events to the initial tree and to the lower bound.
"""

from collections import defaultdict

import numpy as np

from roamcast.extensions.papers.experiments.thesis.costs import Floats, Tree, lower_bound
from roamcast.extensions.papers.experiments.thesis.jobs import Reassignment, Workload

BIN = 1000  # ticks between measurements


class Meter:
    """Times are in ticks and never go back. `sums` has a value per bin for each name."""

    def __init__(self, workload: Workload) -> None:
        self._workload = workload
        self._bins = workload.scenario.ticks // BIN
        self.sums: dict[str, list[float]] = defaultdict(lambda: [0.0] * self._bins)
        self.groups = workload.groups.copy()
        self.costs = workload.costs
        self.tree = self._static = Tree(workload.scenario.brokers, workload.links)
        self._charged = 0  # events
        self._prices: dict[str, Floats] = {}  # of one event of each job
        self._price_references()
        self._price_tree()

    def add(self, name: str, now: float, amount: float) -> None:
        """Add to the bin of this time, if the run has one."""
        if (number := int(now // BIN)) < self._bins:
            self.sums[name][number] += amount

    def settle(self, now: float) -> None:
        """Charge the events published before `now`."""
        times = self._workload.event_times
        jobs = self._workload.event_jobs
        while self._charged < len(times) and (first := times[self._charged]) < now:
            end = int(times.searchsorted(min(now, (first // BIN + 1) * BIN)))
            counts = np.bincount(jobs[self._charged : end], minlength=len(self.groups))
            self.add("events", first, end - self._charged)
            for name, prices in self._prices.items():
                self.add(name, first, float(counts @ prices))
            self._charged = end

    def set_tree(self, now: float, tree: Tree) -> None:
        self.settle(now)
        self.tree = tree
        self._price_tree()

    def reassign(self, change: Reassignment) -> None:
        self.settle(change.at)
        self.groups[change.job] = change.group
        self._price_references()
        self._price_tree()

    def _price_tree(self) -> None:
        self._prices.update(zip(("forwarding", "messages", "hops"), self.tree.deliveries(self.groups, self.costs)))

    def _price_references(self) -> None:
        static = self._static.deliveries(self.groups, self.costs)
        self._prices.update(zip(("static forwarding", "static messages", "static hops"), static))
        self._prices["bound"] = lower_bound(self.groups, self.costs)
