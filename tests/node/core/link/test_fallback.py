"""Links over which only broadcasts arrive."""

import pytest

from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.core.link import fallback
from roamcast.node.core.link.airtime import broadcast_cost
from roamcast.node.wire import Data
from tests.node.support.lossy_air import Air, Host, LoneHost, event
from tests.node.support.radio_world import tree_of


@pytest.mark.parametrize("secret", ["", "emulated"])
def test_a_link_survives_in_a_gray_zone(secret):
    world = tree_of((0, 1), (1, 2), secret=secret)
    received = []
    world.brokers[0].attach("p", lambda event: None)
    world.brokers[2].attach("s", lambda event: received.append(event.sequence))
    world.brokers[2].subscribe("s", "*")
    world.run(1.0)
    world.tries = 0
    for _ in range(10):
        world.brokers[0].publish("p", {"kind": "a"})
        world.run(0.6)
    assert received == list(range(1, 11))
    assert not world.of_kind("link_lost")


def test_copies_are_limited_in_airtime_and_duration():
    air = Air()
    messages = (Data(((2, 7, 0),), event(0, bytes(1000))),)
    rates = fallback.RateFallback(NodeConfig(), Host(air, 1))
    rates.timed_out(2)
    assert rates.marker(3, messages) is None
    copies = sum(rates.marker(2, messages) is not None for _ in range(100))
    assert 0 < copies * broadcast_cost(1000, 6e6) <= fallback.AIRTIME.burst
    air.run(fallback.MAX_DURATION)
    assert rates.marker(2, messages) is None


ACK = (wire.RelayAck(1),)


def lone_fallback(**config):
    host = LoneHost(**config)
    host.wait(10)
    return host, fallback.RateFallback(host.config, host)


def test_the_fallback_lasts_four_times_longer_each_time_until_unicasts_work_again():
    host, rates = lone_fallback()
    for pause, duration in [(0, 0.1), (0, 0.4), (6, 1.6), (0, 6.4), (0, 6.4), (6.5, 0.1)]:
        host.wait(pause)
        end = host.now() + duration
        rates.timed_out(2)
        host.air.run(end - 0.01)
        rates.timed_out(2)  # does not prolong the period
        assert rates.marker(2, ACK) == wire.Addressed(2, True)
        host.air.run(end)
        assert rates.marker(2, ACK) is None


def test_a_peer_with_timeouts_gets_copies_until_its_ack_is_sent():
    host, rates = lone_fallback(ack_delay=0.1)
    rates.asked(2)
    host.wait(0.149)
    assert rates.marker(2, ACK) == wire.Addressed(2, False)
    host.wait(0.002)
    assert rates.marker(2, ACK) is None


@pytest.mark.parametrize(("config", "size"), [({"multicast": False}, 0), ({"data_rate": 6e6}, 0), ({}, 700)])
def test_no_copy_is_sent_without_slower_broadcasts_or_room_for_the_marker(config, size):
    _, rates = lone_fallback(**config)
    rates.timed_out(2)
    assert rates.marker(2, (Data(((2, 7, 0),), event(0, bytes(size))),) * 2) is None


def test_copies_take_three_percent_of_the_airtime():
    host, rates = lone_fallback()
    for expected in (0.03, 0.015):
        rates.asked(2)
        copies = sum(rates.marker(2, ACK) is not None for _ in range(200))
        assert copies * broadcast_cost(8, 6e6) == pytest.approx(expected, rel=0.05)
        host.wait(0.5)


def test_the_copies_of_neighbors_count_towards_the_limit():
    _, rates = lone_fallback()
    for _ in range(200):
        rates.overheard(1)
    rates.timed_out(2)
    assert rates.marker(2, ACK) is None


@pytest.mark.parametrize("departed", [False, True])
def test_only_a_neighbor_whose_beacons_arrive_gets_copies(departed):
    world = tree_of((0, 1))
    if departed:
        world.brokers[1].neighbors.stop()
    world.run(0.7)
    world.brokers[0].relay._on_lost_unicast(1)
    assert (world.brokers[0].endpoint.fallback.marker(1, ACK) is None) == departed
