"""Requests to any broker, and keepalives between connected ones."""

import pytest

from roamcast.extensions.papers import wire
from tests.node.support.overlay.fixed_world import LoneBroker, address


def pinging():
    world = LoneBroker(leader_interval=60)
    results = []
    world.neighbors.request(
        address(6), wire.Ping(0, 5), lambda node, _: results.append(node), lambda: results.append(world.time)
    )
    return world, results


def test_a_request_fails_after_four_tries():
    world, results = pinging()
    world.run(1)
    assert [time for time, _, _ in world.sent] + results == pytest.approx([0, 0.05, 0.15, 0.3, 0.6])


def test_only_the_first_matching_reply_counts_and_its_round_trip_delays_later_retries():
    world, results = pinging()
    world.run(0.13)
    (_, ping), _ = world.take(wire.Ping)
    world.receive(7, wire.AdoptReply(ping.request, "busy", (), ()))
    for node in (6, 8):
        world.receive(node, wire.Pong(ping.request, None, ()))
    world.neighbors.request(address(6), ping, None)
    world.run(0.1)
    assert results == [6]
    assert [time for time, _, _ in world.sent] == pytest.approx([0.13, 0.13 + 0.05 + 0.08 / 8])


def test_a_neighbor_without_a_tree_link_is_dropped_after_three_seconds():
    world = LoneBroker(children=[6], channel_give_up=60)
    world.run(0.25)
    world.receive(7)
    world.neighbors.connect(7)
    for sequence in range(1, 10):
        for node in (6, 7, 8):
            world.receive(node, wire.Hello(sequence, 500, (), 0, 5, 1, False, ()))
        world.run(0.5)
    assert [(r["t"], r["neighbor"], r["reason"]) for r in world.of_kind("neighbor_down")] == [(3.75, 7, "idle")]
    assert list(world.neighbors.two_way) == [6]
    assert world.neighbors.loss(6) == pytest.approx(0.05 * 2 / 11)


def test_a_new_neighbor_is_probed_after_one_missed_beacon():
    world = LoneBroker(children=[6])
    world.run(0.65)
    assert [time for time, _, message in world.sent if type(message) is wire.Probe] == [0.625]
