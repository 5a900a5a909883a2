"""DSDV's tables and updates. Host N subscribes to `to = N`."""

import random

import pytest

from roamcast.extensions.rivals.protocols.dsdv import INFINITY, Update
from tests.node.support.strategies.baseline_node import BaselineNode
from tests.node.support.strategies.baseline_world import BaselineWorld

DESTINATION = 9


def network(hosts, *chains, **config):
    subscribers = {host: f"to = {host}" for host in range(hosts)}
    return BaselineWorld("dsdv", hosts, *chains, subscribers=subscribers, **{"settle": 8} | config)


@pytest.fixture
def node():
    """Has advertised DESTINATION at three hops over neighbor 1, under the number 10. No dump is due for long."""
    node = BaselineNode("dsdv", dsdv_update_interval=1000.0)
    node.take(5)
    assert hear(node, 1, 10, 2) == [(10, 3)]
    return node


def advertised(node, wait, destination=DESTINATION):
    """Return the sequence numbers and hop counts that the node advertises for a destination."""
    rows = (row for _, update in node.take(wait) if type(update) is Update for row in zip(*update))
    return [(sequence, hops) for to, sequence, hops in rows if to == destination]


def hear(node, sender, sequence, hop_count, wait=1.1, destination=DESTINATION):
    node.tell(sender, Update((destination,), (sequence,), (hop_count,)))
    return advertised(node, wait, destination)


def next_hop(node):
    node.publish(to=DESTINATION)
    return next((recipient for recipient, sent in node.take(0) if type(sent) is int), None)


@pytest.mark.seeds(2, extended=5, expensive=40)
def test_next_hops_never_form_a_loop_and_lead_everywhere_once_the_links_stay(seed):
    draw = random.Random(seed)
    hosts = range(6)
    world = network(len(hosts), hosts, seed=seed, dsdv_update_interval=3.0)

    def way(source, destination):
        visited = [source]
        while (route := world.brokers[visited[-1]].routing.routes.get(destination)) and route.hop_count < INFINITY:
            assert route.next_hop not in visited
            visited.append(route.next_hop)
        return visited

    for _ in range(25):
        one, other = draw.sample(hosts, 2)
        draw.choice([world.link, world.unlink])(one, other)
        world.send(one, wait=draw.choice([0.1, 1.5]), to=draw.choice(hosts))
        for source in hosts:
            for destination in hosts:
                way(source, destination)
    world.link(*hosts)
    world.run(40)
    assert all(way(source, destination)[-1] == destination for source in hosts for destination in hosts)


@pytest.mark.parametrize(("sequence", "hop_count", "chosen"), [(12, 9, 2), (10, 1, 2), (10, 2, 1), (8, 0, 1)])
def test_a_route_yields_only_to_a_fresher_or_a_shorter_one(node, sequence, hop_count, chosen):
    hear(node, 2, sequence, hop_count)
    assert next_hop(node) == chosen


def test_a_changed_distance_is_advertised_after_twice_the_settling_time(node):
    for sequence, hop_count, settling_time in ((12, 5, 6 * 7 / 8), (14, 7, 6 * (7 / 8) ** 2)):
        assert hear(node, 2, sequence, hop_count, wait=2 * settling_time - 0.01) == []
        assert advertised(node, 0.03) == [(sequence, hop_count + 1)]


def test_a_detour_that_the_best_route_follows_in_time_is_never_advertised(node):
    assert hear(node, 2, 12, 5, wait=8) == []
    assert hear(node, 1, 12, 2, wait=60) == []
    settling_time = 6 * (7 / 8) ** 2 + 8 / 8
    assert hear(node, 2, 14, 5, wait=2 * settling_time - 0.01) == []
    assert advertised(node, 0.03) == [(14, 6)]


def test_a_broken_and_a_restored_route_are_advertised_at_once_and_the_latest_packets_wait(node):
    for sequence in (10, 12):
        assert next_hop(node) == 1
        node.fail(1)
        assert advertised(node, 1.1) == [(sequence + 1, INFINITY)]
        assert [next_hop(node) for _ in range(6)] == 6 * [None]
        node.tell(1, Update((DESTINATION,), (sequence + 2,), (2,)))
        assert [recipient for recipient, _ in node.take(0)] == 5 * [1]
        assert advertised(node, 1.1) == [(sequence + 2, 3)]
    assert node.counted("link_breaks") == 2


def test_a_break_does_not_wait_for_a_new_distance_to_settle(node):
    assert hear(node, 2, 12, 5) == []
    assert next_hop(node) == 2
    node.fail(2)
    assert advertised(node, 1.1) == [(13, INFINITY)]


def test_changes_within_a_second_share_an_update(node):
    assert hear(node, 1, 11, INFINITY, wait=0.1) == [(11, INFINITY)]
    assert hear(node, 1, 12, 4, wait=0.1) == hear(node, 2, 12, 2, wait=0.7) == []
    assert advertised(node, 0.2) == [(12, 3)]


@pytest.mark.parametrize("hop_count", [0, INFINITY])
def test_a_rebooted_destination_and_a_neighbor_with_stale_bad_news_are_corrected(node, hop_count):
    for _ in range(2):
        assert hear(node, 2, 9, hop_count) == [(10, 3)]
    assert hear(node, 2, 8, 1) == []


@pytest.mark.parametrize(("heard", "issued"), [(3, 4), (40, 42)])
def test_a_node_outbids_a_higher_number_of_its_own(node, heard, issued):
    assert hear(node, 1, heard, INFINITY, destination=0) == [(issued, 0)]
    assert hear(node, 1, issued, 1, destination=0) == []


def test_a_large_table_is_sent_in_several_messages(node):
    node.tell(1, Update(tuple(range(100, 200)), 100 * (2,), 100 * (1,)))
    assert [len(update.destinations) for _, update in node.take(0.1)] == [80, 21]


@pytest.mark.parametrize(("link_reports", "delivered"), [(True, [0, 1]), (False, [1])])
def test_a_break_is_found_by_a_report_or_after_three_silent_intervals(link_reports, delivered):
    world = network(4, (0, 1, 2), dsdv_link_reports=link_reports, dsdv_update_interval=10.0)
    world.unlink(1, 2)
    world.send(0, wait=31, to=2)
    assert world.brokers[0].routing.routes[2].hop_count == INFINITY
    world.send(0, to=2)
    world.link(1, 3, 2)
    world.run(15)
    assert sorted(world.delivered[2]) == delivered


def test_a_restarted_destination_is_reached_again():
    world = network(3, range(3), settle=60)
    for number in range(2):
        world.crash(2)
        world.send(0, wait=5, to=2)
        world.boot(2)
        world.run(6)
        world.send(0, to=2)
        assert world.delivered[2][-1] == 2 * number + 1
