"""Each event is charged once, in its own bin, at the prices of its time."""

from types import SimpleNamespace

import numpy as np

from roamcast.extensions.papers.experiments.thesis.costs import Costs, Tree
from roamcast.extensions.papers.experiments.thesis.meter import Meter


def test_a_change_of_the_tree_or_of_a_job_prices_only_the_later_events():
    workload = SimpleNamespace(
        scenario=SimpleNamespace(ticks=3000, brokers=3),
        groups=np.array([[0, 2], [0, 1]]),
        costs=Costs(np.zeros(3), np.array([[0, 1, 10], [1, 0, 100], [10, 100, 0]], float)),
        links=[(0, 1), (1, 2)],
        event_times=np.array([100.0, 200, 1100, 1600, 2100, 2600, 3100]),
        event_jobs=np.array([0, 1, 0, 0, 0, 0, 0]),
    )
    meter = Meter(workload)
    meter.set_tree(1500, Tree(3, [(0, 1), (0, 2)]))
    meter.reassign(SimpleNamespace(at=2500, job=0, group=[1, 2]))
    meter.settle(4000)
    assert meter.sums["events"] == [2, 2, 2]
    assert meter.sums["forwarding"] == [101 + 1, 101 + 10, 10 + 11]
    assert meter.sums["static forwarding"] == [101 + 1, 101 + 101, 101 + 100]
    assert meter.sums["bound"] == [10 + 1, 10 + 10, 10 + 100]
    assert workload.groups[0].tolist() == [0, 2]
