"""AODV's messages and routes, against RFC 3561. Host N subscribes to `to = N`."""

import pytest

from roamcast.extensions.rivals.protocols.aodv import RouteError, RouteReply, RouteRequest
from roamcast.node.strategies.strategy import SendFailure
from tests.node.support.strategies.baseline_world import BaselineWorld


def network(hosts, *chains, **config):
    subscribers = {host: f"to = {host}" for host in range(hosts)}
    return BaselineWorld("aodv", hosts, *chains, subscribers=subscribers, **config)


def own_requests(world, host):
    return [request for sender, request in world.control(RouteRequest) if sender == request.originator == host]


def test_the_packets_on_a_still_chain_equal_a_count_by_hand():
    world = network(5, range(5))
    for _ in range(20):
        world.send(0, to=4)
    world.run(30)
    assert world.delivered[4] == list(range(20))
    assert world.traffic() == {
        "STRATEGY_CONTROL:RouteRequest": 1 + 3 + 4,  # rings of 1, 3 and 5 hops; the destination does not forward
        "STRATEGY_CONTROL:RouteReply": 4,
        "STRATEGY_EVENT": 20 * 4,
        "RELAY_ACK": 20 * 4 + 4,  # this radio reports no failures, so events and replies are acknowledged
    }


def test_a_search_for_an_absent_host_widens_backs_off_and_drops_its_events():
    world = network(3, (0, 1))
    world.send(0, wait=1.92 + 2.8 + 5.6 - 0.05, to=2)
    assert [request.ttl for request in own_requests(world, 0)] == [1, 3, 5, 7, 35, 35]
    world.run(30)
    assert [request.ttl for request in own_requests(world, 0)] == [1, 3, 5, 7, 35, 35, 35]
    world.link(1, 2)
    world.send(0, to=2)
    assert world.delivered[2] == [1]


@pytest.mark.parametrize(("first", "rings"), [(5, [5, 7, 35, 35, 35]), (35, [35, 35, 35])])
def test_the_first_ring_is_a_setting(first, rings):
    world = network(3, (0, 1), aodv_ttl_start=first)
    for _ in range(2):
        world.send(0, wait=30, to=2)
    assert [request.ttl for request in own_requests(world, 0)] == 2 * rings


def test_a_node_with_a_fresh_route_replies_for_the_destination():
    world = network(5, range(4), (1, 4))
    world.send(0, to=3)
    world.forget()
    world.send(4, to=3)
    assert [sender for sender, _ in world.control(RouteRequest)] == [4]
    assert [(sender, reply.hop_count) for sender, reply in world.control(RouteReply)] == [(1, 2)]
    assert world.delivered[3] == [0, 1]


def test_a_route_error_reaches_the_source_which_asks_for_a_fresher_route():
    world = network(6, range(5))
    world.send(0, wait=1, to=4)
    world.forget()
    world.unlink(3, 4)
    world.link(3, 5, 4)
    world.send(0, to=4)
    assert [(sender, dict(error.unreachable)) for sender, error in world.control(RouteError)] == [
        (sender, {4: 1}) for sender in (3, 2, 1)
    ]
    world.send(0, to=4)
    assert [(request.ttl, request.destination_sequence) for request in own_requests(world, 0)] == [(4 + 2, 1)]
    assert world.delivered[4] == [0, 2]


def test_a_route_that_is_older_than_the_request_gives_no_reply():
    world = network(4, (0, 1, 2), (3, 2))
    world.send(3, to=2)
    world.send(0, to=2)
    world.unlink(0, 1)
    world.link(0, 3)
    world.send(0, to=2)
    world.forget()
    world.send(0, to=2)
    assert [sender for sender, _ in world.control(RouteReply)] == [2, 3]
    assert world.delivered[2] == [0, 1, 3]


def test_a_restarted_relay_reports_its_missing_route():
    world = network(3, range(3))
    world.send(0, to=2)
    world.crash(1)
    world.boot(1)
    for _ in range(2):
        world.send(0, to=2)
    assert [sender for sender, _ in world.control(RouteError)] == [1]
    assert world.delivered[2] == [0, 2]


def test_the_requests_of_a_restarted_source_are_answered_despite_their_low_sequence_number():
    world = network(4, range(3))
    world.send(0, wait=3, to=3)  # each ring of this search raises the number
    world.crash(0)
    world.run(8)
    world.boot(0)
    world.send(0, to=2)
    assert world.delivered[2] == [1]


def test_a_restarted_destination_catches_up_with_its_sequence_number():
    world = network(3, range(3))
    world.send(2, to=0)
    world.crash(2)
    world.run(10)
    world.boot(2)
    world.send(0, to=2)
    assert world.delivered[2] == [1]


@pytest.mark.parametrize(("pause", "searches"), [(2.9, 1), (3.1, 2)])
def test_an_unused_route_expires(pause, searches):
    world = network(2, (0, 1))
    for wait in (2.9, 2.9, pause, 1):  # the first reply is valid for twice the timeout
        world.send(0, wait, to=1)
    assert len(own_requests(world, 0)) == searches
    assert world.delivered[1] == [0, 1, 2, 3]


def test_a_node_originates_ten_requests_per_second():
    world = network(2, (0, 1))
    for destination in range(10, 40):
        world.send(0, wait=0, to=destination)
    world.run(0.99)
    assert len(own_requests(world, 0)) == 10
    world.run(1)
    assert len(own_requests(world, 0)) == 20


@pytest.mark.parametrize(("first", "seconds"), [(1, 16.8), (5, 11.2), (35, 5.6)])
def test_the_blacklist_lasts_for_all_rings_of_a_discovery(first, seconds):
    world = network(2, (0, 1), aodv_ttl_start=first)
    strategy = world.brokers[1].core.routing
    strategy.reply_failed(0, SendFailure.NO_ACK)
    for request_id, (wait, is_ignored) in enumerate(((seconds - 0.1, True), (0.2, False))):
        world.run(wait)
        strategy.on_message(0, RouteRequest(1, 0, request_id, 1, -1, 0, 1))
        assert (strategy.active_route(0) is None) == is_ignored
