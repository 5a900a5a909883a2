"""The physical bound, by hand and against Dijkstra's algorithm."""

import random

import numpy as np
import pandas as pd
import pytest

from roamcast.analysis.network.reachability import ContactGraph
from tests.analysis.support.intervals import earliest


@pytest.mark.parametrize("seed", range(8))
def test_random_contacts(seed):
    rng = random.Random(seed)
    hosts = rng.randint(2, 9)
    contacts = []
    for _ in range(rng.randint(0, 40)):
        i, j = rng.sample(range(hosts), 2)
        up = round(rng.uniform(0, 50), 1)
        contacts.append((i, j, up, up + rng.choice([0.0, 0.1, 2.0, 20.0])))
        if rng.random() < 0.6:  # the others are one-way links
            contacts.append((j, i, *contacts[-1][2:]))
    columns = np.array(contacts, dtype=float).reshape(-1, 4).T
    graph = ContactGraph(*columns, hosts)
    for _ in range(30):
        source = rng.randrange(hosts)
        start = round(rng.uniform(0, 50), 1)
        assert graph.earliest_arrivals(source, start, start + 10).time.tolist() == earliest(
            contacts, hosts, source, start, start + 10
        )


def test_a_carrier_bridges_two_hosts_that_never_meet():
    links = [[0, 1, 0.0, 2.0], [1, 2, 5.0, 6.0]]
    graph = ContactGraph(*np.array([*links, *([j, i, up, down] for i, j, up, down in links)]).T, 3)
    assert graph.earliest_arrivals(0, 1.0, 11.0).time.tolist() == [1.0, 1.0, 5.0]
    assert graph.earliest_arrivals(0, 1.0, 4.9).time.tolist() == [1.0, 1.0, float("inf")]
    # no path leads back in time
    assert graph.earliest_arrivals(2, 3.0, 13.0).time.tolist() == [float("inf"), 5.0, 3.0]


def test_a_one_way_link_leads_one_way():
    graph = ContactGraph(*np.array([[0, 1, 0.0, 9.0]]).T, 2)
    assert graph.earliest_arrivals(0, 1.0, 5.0).time.tolist() == [1.0, 1.0]
    assert graph.earliest_arrivals(1, 1.0, 5.0).time.tolist() == [float("inf"), 1.0]


def test_an_event_passes_into_the_next_slot_but_not_into_the_one_before():
    links = [[0, 1, 0.0, 20.0], [1, 2, 20.0, 40.0]]
    graph = ContactGraph(*np.array([*links, *([j, i, up, down] for i, j, up, down in links)]).T, 3)
    assert graph.earliest_arrivals(0, 15.0, 25.0).time.tolist() == [15.0, 15.0, 20.0]
    assert graph.earliest_arrivals(2, 15.0, 25.0).time.tolist() == [np.inf, 20.0, 15.0]
    assert graph.earliest_arrivals(0, 20.0, 30.0).time.tolist() == [20.0, np.inf, np.inf]


def test_a_host_sends_at_its_last_instant_but_receives_no_more():
    links = pd.DataFrame({"tail": [0, 1], "head": [1, 0], "up": 0.0, "down": 29.0})
    graph = ContactGraph.from_intervals(links, pd.DataFrame({"node": [0, 1], "down": [29.0, 99.0]}), 2)
    assert [graph.earliest_arrivals(source, 29.0, 39.0).time.tolist() for source in (0, 1)] == [
        [29.0, 29.0],
        [np.inf, 29.0],
    ]


def test_hops_ignore_a_shortcut_that_appears_later():
    graph = ContactGraph(*np.array([[0, 1, 0, 9], [1, 2, 0, 9], [2, 3, 0, 9], [0, 3, 2, 9]]).T, 4)
    assert graph.earliest_arrivals(0, 1.0, 5.0).hops.tolist() == [0, 1, 2, 3]
    assert graph.earliest_arrivals(0, 2.0, 5.0).hops.tolist() == [0, 1, 2, 1]


@pytest.mark.parametrize("targets", [[0], [1], [2, 1], [3], [1, 4]])
def test_a_search_for_some_hosts_gives_their_full_results(targets):
    graph = ContactGraph(*np.array([[0, 1, 0, 9], [1, 2, 0, 9], [2, 3, 0, 9], [0, 3, 2, 9], [3, 4, 4, 9]]).T, 5)
    full = graph.earliest_arrivals(0, 1.0, 5.0)
    early = graph.earliest_arrivals(0, 1.0, 5.0, targets=targets)
    assert early.time[targets].tolist() == full.time[targets].tolist()
    assert early.hops[targets].tolist() == full.hops[targets].tolist()
