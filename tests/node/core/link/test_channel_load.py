"""A node's own load, its neighbors' reports, and what the broker concludes from them. Times are in seconds."""

import math

import pytest

from roamcast.node import wire
from roamcast.node.core.link.airtime import broadcast_cost, transfer_cost
from roamcast.node.core.link.discovery.neighbors import MAX_NEIGHBORS
from roamcast.node.types import Peer
from tests.node.support.recovery.budget_nodes import BudgetHost, report
from tests.node.support.strategies.mesh_world import MeshWorld

A = "kind = 'a'"


def test_the_own_load_is_an_average_over_two_seconds():
    host = BudgetHost()
    host.run(2, broadcasts=0.1, unicasts=0.2)
    assert host.load.own == pytest.approx((0.3 * (1 - 1 / math.e), 0))
    host.run(2)
    assert host.load.own == pytest.approx((0.3 * (1 - 1 / math.e) / math.e, 0))


def test_retries_and_slow_rates_add_to_the_load_and_the_price_of_unicasts_only():
    host = BudgetHost()
    for _ in range(30):
        host.monitor.sample_unicast(1.0, math.inf, host.now())
        host.run(0.5, broadcasts=0.1, unicasts=0.05)
    assert host.load.own.fresh == pytest.approx(0.1 + 8 * 0.05, rel=0.01)
    assert host.load.unicast_airtime(5000) == pytest.approx(8 * transfer_cost(5000, 6e6, 24e6), rel=0.01)
    assert host.load.broadcast_airtime(500) == broadcast_cost(wire.overhead() + 500, 6e6)


def test_many_retries_count_only_while_they_last():
    host = BudgetHost()
    for has_retries in (False, True, False, True):
        for _ in range(40):
            host.monitor.sample_unicast(0.01, math.inf if has_retries else 0.01, host.now())
            host.run(0.5)
        assert host.load.has_many_retries() == has_retries


def test_messages_that_count_as_recovery_are_not_fresh():
    host = BudgetHost()
    for _ in range(30):
        airtime = host.load.count_broadcast(1000) + host.load.count_unicast(20_000)
        host.run(0.5, broadcasts=0.1 + airtime / 0.5)
    assert host.load.own == pytest.approx((0.1, airtime / 0.5), rel=0.01)


def test_recovery_includes_the_replies_that_a_node_asks_for_and_counts_its_request_once():
    host = BudgetHost()
    for _ in range(30):
        request = host.load.count_broadcast(1000)
        host.budget.charge(request + 0.01)
        host.run(0.5, broadcasts=request / 0.5)
    assert host.load.own == pytest.approx((0, (request + 0.01) / 0.5), abs=1e-4)


def test_the_latest_reports_of_the_neighbors_add_to_the_own_load():
    host = BudgetHost()
    host.run(15, broadcasts=0.1)
    host.receive(2, report(0.6, 0.6))
    host.receive(3, report(0.2, 0.05))
    host.receive(2, report(0.3, 0.1))
    assert host.load.neighborhood() == pytest.approx((0.6, 0.15), rel=0.01)


def test_each_report_expires_after_eight_seconds():
    host = BudgetHost()
    for node, fresh in [(2, 0.1), (3, 0.2), (2, 0.4)]:
        host.receive(node, report(fresh))
        host.wait(1)
    loads = []
    host.wait(5.5)
    for _ in range(3):
        loads.append(host.load.neighborhood().fresh)
        host.wait(1)
    assert loads == pytest.approx([0.6, 0.4, 0])


def test_the_number_of_reports_is_bounded():
    host = BudgetHost()
    for node in range(2 * MAX_NEIGHBORS):
        host.handlers[wire.Load](Peer(node, 1), report(0.01))
    assert host.load.neighborhood().fresh == pytest.approx(0.01 * MAX_NEIGHBORS)


def test_a_light_load_is_not_reported_whatever_the_neighbors_report():
    host = BudgetHost()
    host.add_neighbors(1, report(0.5, 0.1))
    host.run(15, broadcasts=0.002)
    assert not host.reports


def test_reports_follow_the_load_and_end_with_a_single_zero():
    host = BudgetHost()
    host.run(15, broadcasts=0.101)
    assert host.reports[-1] == report(0.1)
    host.run(30)
    assert host.reports[-2:] == [report(0.0025), report(0.0)]


def test_a_report_is_capped_at_its_field():
    host = BudgetHost()
    host.budget.charge(100.0)
    host.run(0.5, broadcasts=100.0)
    assert host.reports == [wire.Load(0xFF, 0xFF)]


def test_a_routed_network_has_no_load_and_no_reports():
    host = BudgetHost()
    host.monitor.routed = True
    host.add_neighbors(3, report(0.5, 0.1))
    host.run(10, unicasts=0.9)
    assert (host.load.neighborhood(), host.load.senders(), host.load.is_heavy_sender()) == ((0, 0), (1, 1), False)
    assert not host.reports
    assert not host.recorded("channel_saturated")


def test_a_neighbor_counts_as_a_sender_by_its_recovery_and_as_one_whole_sender_while_it_is_silent():
    host = BudgetHost()
    host.add_neighbors(2)
    host.add_neighbors(1, report(recovery=0.3))
    (light,) = host.add_neighbors(1, report(recovery=0.005))
    host.run(1)
    assert host.load.senders() == (2.5, 5)
    del host.beacons[light]
    host.run(0.5)
    assert host.load.senders() == (2.5, 5)
    host.run(0.5)
    assert host.load.senders() == (3, 5)


def test_the_congestion_monitor_learns_the_whole_load_with_each_beacon():
    host = BudgetHost()
    host.add_neighbors(2, report(0.1, 0.05))
    host.run(0.5)
    assert host.monitor.reported_load == pytest.approx(0.3)


@pytest.mark.parametrize(
    ("own", "reported", "is_heavy"),
    [(0.4, report(0.4), True), (0.3, report(0.5), False), (0.4, report(0.3), False), (0.4, report(0.1, 0.6), False)],
)
def test_a_heavy_sender_has_at_least_its_part_of_a_channel_that_fresh_traffic_fills(own, reported, is_heavy):
    host = BudgetHost()
    host.add_neighbors(1, reported)
    host.run(20, broadcasts=own + 0.01)
    assert host.load.is_heavy_sender() == is_heavy


def test_a_saturation_by_fresh_traffic_is_recorded_for_every_five_seconds_without_a_break():
    host = BudgetHost()
    for seconds, fresh in [(4.5, 0.4), (0.5, 0.35), (11, 0.4), (10, 0.35)]:
        host.beacons = dict.fromkeys((2, 3), (report(fresh, 0.1),))
        host.run(seconds)
    assert host.recorded("channel_saturated") == [
        {"t": pytest.approx(at), "kind": "channel_saturated", "seconds": 5.0, "fresh": 0.8, "recovery": 0.2}
        for at in (10.5, 15.5)
    ]


def test_an_idle_network_sends_no_reports():
    world = MeshWorld(3, range(3), subscribers={2: A})
    world.run(10)
    assert world.sent(wire.Distances)
    assert not world.sent(wire.Load)


def test_a_broker_learns_the_load_of_its_neighbors_but_not_of_hosts_further_away():
    world = MeshWorld(4, range(4), subscribers={1: A}, base_rate=1e6, data_rate=2e6)
    for _ in range(60):
        world.publish(0, size=1000, wait=0.1)
    publisher, subscriber, _, distant = (broker.load for broker in world.brokers.values())
    assert publisher.own == pytest.approx((0.05, 0), abs=0.01)
    assert subscriber.neighborhood().fresh - subscriber.own.fresh == pytest.approx(publisher.own.fresh, abs=0.01)
    assert distant.neighborhood().fresh < 0.01


@pytest.mark.parametrize(("strategy", "size", "count"), [("shortest_path", 20_000, 12), ("mpl", 1000, 120)])
def test_a_backlog_of_routed_or_flooded_events_makes_a_broker_congested_until_it_has_left(strategy, size, count):
    world = MeshWorld(2, (0, 1), subscribers={1: A}, strategy=strategy)
    broker = world.brokers[0]
    world.publish(0, size=size)
    assert not broker.is_congested()
    for _ in range(count):
        world.publish(0, size=size, wait=0.0)
    states = []
    for _ in range(100):
        states.append(broker.is_congested())
        assert not broker.load.is_heavy_sender()
        world.run(0.02)
    assert (any(states), states[-1], len(world.delivered[1])) == (True, False, 1 + count)


@pytest.mark.extended
def test_only_the_heavy_sender_on_a_full_channel_is_congested_and_only_until_the_reports_expire():
    world = MeshWorld(2, (0, 1), subscribers={1: A}, base_rate=1e6, data_rate=1e6)
    for step in range(400):
        if step == 300:
            world.brokers[1].neighbors.beacon_additions.remove(world.brokers[1].load.for_beacon)
            world.brokers[1].endpoint.broadcast(report(fresh=0.36))
        world.publish(0, size=1000, wait=0.02)
    assert [broker.is_congested() for broker in world.brokers.values()] == [True, False]
    for _ in range(400):
        world.publish(0, size=1000, wait=0.02)
    assert not world.brokers[0].is_congested()


@pytest.mark.parametrize(
    ("reports", "is_saturated"),
    [
        ([report(0.3, 0.1), report(0.3, 0.04)], False),
        ([report(0.3, 0.1), report(0.3, 0.06)], True),
        ([report(), wire.Load(0xFE, 0)], False),
        ([report(), wire.Load(0xFF, 0)], True),
        ([wire.Load(0, 0xFF)], False),
    ],
)
def test_three_quarters_of_the_time_or_a_report_at_its_limit_mean_saturation(reports, is_saturated):
    host = BudgetHost()
    for node, message in enumerate(reports, 2):
        host.receive(node, message)
    assert host.load.is_saturated() == is_saturated
    host.wait(9)
    assert not host.load.is_saturated()
