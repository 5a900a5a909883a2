"""A child of the leader, who offers it merges that never end."""

from __future__ import annotations

from roamcast.node import wire
from tests.node.intruder import Intruder
from tests.node.radio_world import RadioWorld


def test_a_leader_that_waits_for_a_distant_tree_still_grants_repairs():
    """The depth that an offer claims sets the wait. The intruder is on no event's way, and leaves at once."""
    world, got = RadioWorld(4), []
    world.link(0, 1, 2, 3)
    world.brokers[3].attach("c", got.append)
    world.brokers[3].subscribe("c", "x exists")
    world.brokers[0].attach("c", lambda event: None)
    world.run(8)
    world.link(0, 2)
    world.run(3)
    intruder = Intruder(world, 0)
    intruder.meet(9)
    intruder.join(9)
    intruder.relay(9, wire.Offer(77, 255, 50, (9, *range(100, 160))[::-1]))
    world.run(world.config.merge_wait)
    for number in list(world.brokers[0].relay._flights):
        intruder.say(9, wire.RelayAck(number))
    world.unlink(1, 2)
    assert world.brokers[0].tree.join.pending
    for x in range(50):
        world.brokers[0].publish("c", {"x": x})
        world.run(0.5)
    assert sorted(event.attributes["x"] for event in got) == list(range(50))
