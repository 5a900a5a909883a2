"""The cache for known events gives the answers of the node's own."""

import numpy as np
import pytest

from roamcast.extensions.papers.experiments.thesis import jobs
from roamcast.extensions.papers.experiments.thesis.caches import caches, event_id
from roamcast.extensions.papers.optimize.bloom import Cache


@pytest.mark.parametrize("capacity", [70, 5000])
def test_each_broker_finds_as_many_of_its_events_in_each_filter_as_with_the_nodes_cache(monkeypatch, capacity):
    monkeypatch.setattr(jobs, "_delays", lambda seed, brokers: np.ones((brokers, brokers)))
    monkeypatch.setattr(jobs, "REASSIGNMENT_INTERVAL", 100)
    workload = jobs.Workload(jobs.Scenario(seed=1, ticks=500, brokers=4, jobs=3, subscribers=1))
    now = 0
    bulk = caches(workload, capacity, 3, 64, lambda: now)
    own = [Cache(capacity, 3, 64) for _ in range(4)]
    found = []
    for now in range(100, 600, 100):
        for number in np.flatnonzero((now - 100 <= workload.event_times) & (workload.event_times < now)).tolist():
            job = workload.event_jobs[number]
            moves = [one for one in workload.reassignments if one.job == job and one.at <= workload.event_times[number]]
            for broker in moves[-1].group if moves else workload.groups[job]:
                own[broker].add(event_id(number))
        ours, nodes = (
            [sample.found_in(bloom).bit_count() for _, sample in ends for bloom, _ in ends]
            for ends in ([cache.end_period() for cache in kind] for kind in (bulk, own))
        )
        assert ours == nodes
        found += ours
    assert len(set(found)) > 5
