"""The savings that `check` estimates, against runs in `sim` and counts by hand."""

from __future__ import annotations

import pytest
from pytest import approx

from roamcast import topologies
from roamcast.emulation.studies.backends import tables_of
from roamcast.emulation.studies.savings import describe, estimate
from tests.bench.protocols.bench_savings import simulated

FORK = {  # the radio links form a tree: 0 - 1 - 2 - 3, and 1 - 4
    "run.duration": 65,
    "run.window": [20, 60],
    "hosts.count": 5,
    "mobility": {"model": "static", "positions": [[0, 0], [100, 0], [200, 0], [300, 0], [100, 100]]},
    "radio.range": 110,
}
OVERLAPPING = {
    "workload.subscribe": [{"hosts": [3], "filters": ["v > 5", "v > 7"]}, {"hosts": [4], "filter": "v > 7"}],
    "workload.publish": [{"every": 2, "event": {"v": {"uniform": [0, 9]}}}],
}
WALK = {"model": "random_waypoint", "area": [10, 10], "speed": [5, 9], "pause": [0, 0]}


def scenario(changes):
    return topologies.build(tables_of(FORK | changes))


@pytest.mark.extended_after(2)
@pytest.mark.parametrize(
    "node",
    [{}, {"strategy": "hierarchical"}, {"strategy": "leased"}, {"strategy": "leased", "hierarchical": True}],
    ids=str,
)
def test_on_a_fixed_tree_the_estimate_matches_a_run(node):
    fork = scenario(OVERLAPPING | {"node": node})
    found = estimate(fork)
    (events, control) = simulated(fork)
    assert found.unfiltered == approx(5 / 2 * 4)
    assert found.events == approx(events, rel=0.02)
    assert found.control == approx(control, rel=0.1)


def test_a_subscription_that_comes_and_goes():
    rows = {
        "workload.subscribe": [{"hosts": [3], "filter": "v = 1", "at": 1, "on": 2, "off": 6}],
        "workload.publish": [{"hosts": [0], "every": 0.01, "event": {"v": 1}}],  # enough to be sampled
    }
    assert estimate(scenario(rows)) == approx((100 * 4, 100 * 3 * 2 / 8, 4 * 2 / 8), rel=1e-3)


def test_each_connected_part_has_its_own_tree():
    apart = {"model": "static", "positions": [[0, 0], [900, 0], [100, 0], [1000, 0], [5000, 0]]}
    assert estimate(scenario(OVERLAPPING | {"mobility": apart})).unfiltered == approx(4 / 2)


def test_renewals_can_cost_more_than_filtering_saves():
    everything = {"workload": {"kinds": 5, "subscriptions": 5, "publish_jitter": 0}, "node.strategy": "leased"}
    assert "about 100 % more messages" in describe(scenario(everything))


@pytest.mark.parametrize(
    ("changes", "reason"),
    [
        ({"node.strategy": "event"}, 'node.strategy = "event"'),
        ({"node.strategy": "leased", "node.forwarding": "flooding"}, 'node.forwarding = "flooding"'),
        ({"workload.roam": [4]}, "a broker on every host"),
        ({"workload.publish_interval": 0}, "publishes nothing"),
        ({"radio.range": 10}, "no publisher has a neighbor"),
        ({"workload.publish_interval": 0.001}, "200,000 publications"),
        ({"workload.kinds": 5000, "workload.subscriptions": 500}, "1,000 filters"),
        ({"workload.subscribe": [{"filter": "v = 1", "on": 0.005, "off": 0.005}]}, "40,000 subscriptions"),
        ({"hosts.count": 501, "mobility": WALK}, "500 hosts"),
        ({"run.duration": 100_000, "mobility": WALK}, "generating the movement"),
    ],
)
def test_without_an_estimate_the_reason_is_given(changes, reason):
    line = describe(scenario(changes))
    assert "not estimated" in line
    assert reason in line


def test_without_subscriptions_everything_is_saved():
    assert estimate(scenario({"workload.subscriptions": 0})).saved == 100
