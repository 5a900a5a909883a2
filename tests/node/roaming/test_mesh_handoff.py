"""Roaming clients in networks without a tree."""

import pytest

from tests.node.support.roaming_world import DEVICE, broker_of, last_record, published, world_with_device


@pytest.mark.extended_after(1)
@pytest.mark.parametrize("strategy", ["flood", "structureless", "semi_probabilistic", "mpl", "mpr_flood"])
@pytest.mark.parametrize(("missed", "config"), [(3, {}), (100, {"secret": "emulated", "signatures": True})])
def test_a_device_gets_each_event_once_across_a_move(strategy, missed, config):
    world = world_with_device(strategy=strategy, delay=0.002, **config)
    world.subscribe(1, 'kind = "b"')
    events = published(world, 3)
    world.hear(DEVICE, [])
    events += published(world, missed)
    own = world.publish(DEVICE, kind="b")
    world.hear(DEVICE, [2])
    events += published(world, 30, 0.2)
    world.run(3)
    assert broker_of(world) == 2
    assert sorted(world.got(DEVICE)) == events
    assert world.got(1) == [own]
    assert last_record(world, "handoff", outcome="fetched", late=False)["events"] >= missed
    assert last_record(world, "handed_over")["to"] == 2
    assert not world.sim.brokers[0].routing.table
