"""The overlay with link delays, in which the node's routing and planned exchange run."""

import numpy as np
from pytest import approx

from roamcast.extensions.papers.experiments.overlay.events import CLIENT, Text, pattern
from roamcast.extensions.papers.experiments.thesis.world import World
from roamcast.node import wire
from roamcast.node.config import NodeConfig

DELAYS = np.array([[0, 0.01, 0.005], [0.01, 0, 0.02], [0.005, 0.02, 0]])


def line():
    """Brokers 0, 1 and 2 in a line, with a subscriber at 2; and the list of (time, broker, sequence) delivered."""
    world = World(NodeConfig(order="fifo", digest=False, backfill_window=0), DELAYS, [(0, 1), (1, 2)], seed=1)
    got = []
    world.on_delivered = lambda node, event: got.append((approx(world.clock.time), node, event.sequence))
    world.brokers[2].routing.subscribe(CLIENT, pattern(0))
    world.clock.run(1)
    return world, got


def publish(world, sequence):
    world.brokers[0].routing.publish(wire.Event(0, 1, sequence, 0.0, 0, Text(0.0, 0, [0]), b""))


def test_an_event_takes_the_delays_of_its_links_before_and_after_an_exchange():
    world, got = line()
    outcomes = []
    sent = []
    world.on_sent = lambda message, *ends: sent.append((message.name, *ends))
    publish(world, 1)
    world.brokers[0].exchange.exchange((0, 1, 2), 1, outcomes.append)
    world.clock.run(2)
    publish(world, 2)
    world.clock.run(3)
    assert outcomes == ["done"]
    assert got == [(1.03, 2, 1), (2.005, 2, 2)]
    assert sent[:3] == [("LOCK", 0, 1), ("LOCK", 1, 2), ("LOCK", 2, 0)]
    assert world.messages == 2 + 3 + len(sent)
    assert [sorted(link[:2] for link in one.routing.links) for one in world.brokers] == [
        [(0, 1), (0, 2)],
        [(0, 1)],
        [(0, 2)],
    ]


def test_a_cut_link_loses_its_messages_in_flight():
    world, got = line()
    publish(world, 1)
    world.clock.run(1.02)
    world.tree.cut(world.tree.neighbors[1][2])
    world.tree.join(0, 2)
    world.clock.run(2)
    publish(world, 2)
    world.clock.run(3)
    assert got == [(2.005, 2, 2)]


def test_duplicates_are_not_suppressed():
    world, got = line()
    publish(world, 1)
    publish(world, 1)
    world.clock.run(2)
    assert got == [(1.03, 2, 1)] * 2
