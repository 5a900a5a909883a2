"""The numbers that a workload's tables predict, and the filters of an area."""

import math

import pytest

from roamcast.topologies.scenario.schema.workload import Flows, Publish, Subscribe, Workload, snap_time


def publish(**keys):
    return Publish(event={"a": 1}, **keys)


@pytest.mark.parametrize(
    ("table", "events"),
    [
        (publish(at=59, burst=3), 15),
        (publish(at=60), 0),
        (publish(at=10, until=45, every=10), 17.5),
        (publish(at=10, until=45, every=10, spread=0), 20),
        (publish(at=10, until=45, every=10, hosts=[2]), 4),
        (publish(at=10, until=45, every=10, hosts=[2], process="poisson"), 3.5),
        (publish(at=10, until=45, every=10, hosts=[2], jitter=0.1), 3.5),
        (publish(until=10, every=1, hosts=[2], day=40), 10 - 20 / math.pi),  # the integral of 1 - cos
        (publish(until=10, every=1, hosts=[2], day=40, noon=0, night=0.6), 10 + 5 / math.pi),
        (Flows(every=6, count=7), 70),
        (Flows(every=6, pairs=[[0, 1], [2, 1]]), 20),
    ],
)
def test_the_expected_events_of_a_table_among_five_hosts_in_a_minute(table, events):
    assert table.expected_events(5, 60) == pytest.approx(events)


def test_the_peak_rate_is_that_of_noon_with_its_bursts():
    assert publish(every=4, burst=6, day=40, night=0.6).peak_rate() == pytest.approx(1.5 * 1.25)
    assert publish(burst=6).peak_rate() == 0


def test_the_generator_adds_its_events_to_those_of_the_tables():
    keys = {"kinds": 3, "subscriptions": 1, "publish_interval": 4, "start": 10, "publish": [publish()]}
    assert Workload(**keys).expected_events(5, 50) == 5 + 50
    assert Workload(**keys, hosts=[0, 3], until=30).expected_events(5, 50) == 5 + 10
    assert Workload(**keys | {"kinds": 0}).expected_events(5, 50) == 5


def test_each_period_of_a_subscription_changes_each_picked_filter_twice():
    table = Subscribe(filters=["a", "b", "c"], pick=2, at=10, until=50, on=3, off=5)
    assert [table.expected_changes(duration) for duration in (26, 90)] == [2 * 2 * 3, 2 * 2 * 6]


def test_an_area_restricts_each_filter():
    bounds = '"@x" >= 1.0 and "@y" >= 2.0 and "@x" <= 30.0 and "@y" <= 40.0'
    assert Subscribe(filters=["a > 1", "*"], area=[1, 2, 30, 40]).all_filters == (f"a > 1 and {bounds}", bounds)


@pytest.mark.parametrize(
    "keys",
    [
        {"positions": True},
        {"radius": 5},
        {"publish": [publish(), publish(radius=5)]},
        {"publish": [publish(area=[0, 0, 1, 1])]},
        {"subscribe": [Subscribe(filter="*", area=[0, 0, 1, 1])]},
    ],
)
def test_any_area_or_radius_needs_positions(keys):
    assert Workload(kinds=0, subscriptions=0, **keys).has_positions
    assert not Workload(kinds=0, subscriptions=0, publish=[publish()]).has_positions


def test_only_floating_point_noise_is_removed_from_a_time():
    assert (snap_time(3 * 0.7), snap_time(2.1000001)) == (2.1, 2.1000001)
