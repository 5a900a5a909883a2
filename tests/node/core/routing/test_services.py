"""The timers, counters and messages that a plug-in uses, on the baselines that are built like one."""

import math

import pytest

from roamcast.extensions.rivals.protocols.aodv import RouteError
from roamcast.node import wire
from roamcast.node.core.parts import message_codec
from roamcast.node.types import Peer
from tests.node.support.strategies.mesh_node import MeshNode


def test_a_periodic_action_starts_at_a_random_phase_and_a_negative_delay_counts_as_none():
    node = MeshNode("flood")
    node.run(100)
    times = []
    node.strategy.call_every(4.0, lambda: times.append(node.strategy.now()))
    node.strategy.call_later(-5.0, lambda: times.append(node.strategy.now()))
    node.run(11)
    assert times == pytest.approx([100, 102, 106, 110])
    with pytest.raises(ValueError, match="expected a positive one"):
        node.strategy.call_every(0, print)


def test_each_counter_starts_at_zero_and_takes_only_finite_amounts():
    node = MeshNode("aodv")
    node.strategy.count("link_breaks", 2.5)
    for name, amount in [("link_breaks", math.inf), ("other", 1)]:
        with pytest.raises(ValueError, match=name):
            node.strategy.count(name, amount)
    counted = [(record["name"], record["amount"]) for record in node.of_kind("counted")]
    names = ["route_discoveries", "link_breaks", "central_retries", "central_given_up"]
    assert counted == [*((name, 0) for name in names), ("link_breaks", 2.5)]


def test_a_message_reaches_the_strategy_with_its_origin_unless_it_is_unknown_or_malformed():
    node = MeshNode("aodv")
    received = []
    node.strategy.on_message = lambda *arguments: received.append(arguments)
    error = RouteError({9: 4})
    envelope = wire.StrategyControl("RouteError", message_codec.encode(error))
    for message in (envelope, envelope._replace(kind="Other"), *[envelope._replace(kind="RouteReply")] * 2):
        node.receive(2, message)
    node.broker.routed_message((5, 3, 0), envelope)
    assert (received, node.drops()) == ([(2, error), (5, error)], {"misplaced": 1, "field": 2})
    with pytest.raises(ValueError, match="tuple is not in Aodv.messages"):
        node.strategy.broadcast((1, 2))


def test_a_strategy_learns_its_neighbors_in_order_and_each_change_by_id():
    node = MeshNode("semi_probabilistic", [7, 2, 5])
    changes = []
    node.strategy.on_neighbor_up = lambda neighbor: changes.append(("up", neighbor))
    node.strategy.on_neighbor_down = lambda neighbor: changes.append(("down", neighbor))
    node.broker.parts.neighbor_up(Peer(7, 3))
    node.broker.parts.neighbor_down(Peer(4, 9), "silent")
    assert (node.strategy.neighbors, changes) == ([2, 5, 7], [("up", 7), ("down", 4)])
