"""DSR's messages and routes, against RFC 4728. Host N subscribes to `to = N`."""

import random

import pytest

from roamcast.extensions.rivals.protocols.dsr import LinkCache, RouteError, RouteReply, RouteRequest
from tests.node.support.strategies.baseline_world import BaselineWorld


def network(hosts, *chains, **config):
    subscribers = {host: f"to = {host}" for host in range(hosts)}
    return BaselineWorld("dsr", hosts, *chains, subscribers=subscribers, **config)


def own_requests(world, host):
    return [request for _, request in world.control(RouteRequest) if request.route == (host,)]


def test_the_packets_on_a_still_chain_equal_a_count_by_hand():
    world = network(5, range(5))
    for _ in range(40):
        world.send(0, to=4)
    world.send(4, to=1)  # the destination has learned the way back
    assert (world.delivered[4], world.delivered[1]) == (list(range(40)), [40])
    assert world.traffic() == {
        "STRATEGY_CONTROL:RouteRequest": 1 + 4,  # to the neighbors, and then a flood that the target does not repeat
        "STRATEGY_CONTROL:RouteReply": 4,
        "STRATEGY_EVENT": 40 * 4 + 3,
        "RELAY_ACK": 40 * 4 + 3 + 4,  # this radio reports no failures, so events and replies are acknowledged
    }


def test_a_search_for_an_absent_host_backs_off_and_ends_with_its_packets():
    world = network(3, (0, 1))
    for _ in range(2):
        world.forget()
        world.send(0, wait=60, to=2)
        assert [request.ttl for request in own_requests(world, 0)] == [1] + 7 * [255]  # until 25.5 s
    world.send(0, wait=20, to=2)
    world.send(0, wait=12, to=2)
    world.link(1, 2)
    world.run(10)
    assert world.delivered[2] == [3]


def test_a_neighbor_replies_from_its_cache_so_that_no_flood_is_needed():
    world = network(5, range(4), (1, 4))
    world.send(0, to=3)
    world.forget()
    world.send(4, to=3)
    assert [sender for sender, _ in world.control(RouteRequest)] == [4]
    assert world.control(RouteReply) == [(1, RouteReply((4, 1, 2, 3)))]
    assert world.delivered[3] == [0, 1]


def test_a_route_error_reaches_the_source_and_its_next_request_spreads_it():
    world = network(5, range(4))
    world.send(0, to=3)
    world.forget()
    world.unlink(2, 3)
    world.link(2, 4, 3)
    for _ in range(2):
        world.send(0, wait=2, to=3)
    assert world.control(RouteError) == [(sender, RouteError((0, 1, 2), 3)) for sender in (2, 1)]
    assert [request.broken for request in own_requests(world, 0)] == [(2, 3), (2, 3)]
    assert world.delivered[3] == [0, 2]
    assert [record["node"] for record in world.of_kind("counted") if record["name"] == "link_breaks"] == [2]
    world.forget()
    world.send(0, wait=2, to=9)  # The break is old news by now, and the link may be back.
    assert {request.broken for request in own_requests(world, 0)} == {None}


def test_a_relay_salvages_a_packet_by_another_route_even_back_through_the_source():
    world = network(5, (0, 1, 2), (0, 3, 4, 2))
    world.send(0, to=2)
    world.brokers[1].routing.cache.add((1, 0, 3, 4, 2))
    world.unlink(1, 2)
    world.forget()
    world.send(0, wait=2, to=2)
    assert world.hops() == [(0, 1), (1, 2), (1, 0), (0, 3), (3, 4), (4, 2)]
    assert world.delivered[2] == [0, 1]


def test_the_source_takes_the_spare_route_that_the_target_has_sent():
    world = network(5, (0, 1, 2), (0, 3, 4, 2))
    world.send(0, to=2)
    world.unlink(0, 1)
    world.forget()
    world.send(0, wait=2, to=2)
    assert (own_requests(world, 0), world.delivered[2]) == ([], [0, 1])


@pytest.mark.parametrize(("pause", "searches"), [(3.9, 1), (4.1, 3)])
def test_an_unused_route_expires(pause, searches):
    world = network(2, (0, 1), dsr_cache_timeout=4.0)
    for _ in range(3):
        world.send(0, pause, to=1)
    assert len(own_requests(world, 0)) == searches


def test_the_requests_of_a_restarted_source_are_no_duplicates():
    world = network(3, range(3), dsr_cache_timeout=1.0)
    for _ in range(2):
        world.send(0, wait=0.4, to=2)
        world.crash(0)
        world.run(2)
        world.boot(0)
    assert world.delivered[2] == [0, 1]


@pytest.mark.seeds(10)
def test_the_cache_finds_the_shortest_route_and_of_those_the_one_that_lasts_longest(seed):
    draw = random.Random(seed)
    time = 0.0
    cache = LinkCache(0, 10.0, lambda: time)
    links = {}

    def routes(start, target):
        if start[-1] == target:
            yield start
        for node in set(range(7)) - set(start):
            if links.get(frozenset((start[-1], node)), 0) > time:
                yield from routes((*start, node), target)

    def cost(route):
        return route and (len(route), -min(links[frozenset(link)] for link in zip(route, route[1:])))

    for _ in range(30):
        time += draw.random()
        link = tuple(draw.sample(range(7), 2))
        if draw.random() < 0.8:
            cache.add(link)
            links[frozenset(link)] = time + 10
        else:
            cache.remove(*link)
            links.pop(frozenset(link), None)
        for target in (1, 2):
            every = list(routes((0,), target))
            assert cost(cache.search(target, avoid=(3,))) == min(
                (cost(one) for one in every if 3 not in one), default=None
            )
            shortest = [one for one in every if len(one) == min(map(len, every))]
            assert cache.route_to(target) in (shortest or [None])
