"""The notices of a roaming client for retained values that its broker has dropped."""

import pytest

from roamcast.node.layers.durable.program import Gap
from roamcast.node.wire.options import EventOptions
from tests.node.support.roaming_world import APP, World

DEVICE = 2


@pytest.mark.parametrize("moment", ["before it attaches", "before it subscribes", "while it is served"])
def test_a_durable_subscriber_gets_one_notice_for_each_wanted_value_also_across_a_handoff(moment):
    world = World(2, cache_bytes=4000)
    device = world.sim.brokers[DEVICE]
    updates = []
    device.resume(APP, updates.append)
    device.grant(APP, 1000)

    def overflow():
        for key, kind in enumerate("abab"):
            world.sim.brokers[0].publish(APP, {"kind": kind}, bytes(1500), EventOptions(retain=str(key)))
            world.run(1)

    steps = [lambda: world.hear(DEVICE, [0]), lambda: world.subscribe(DEVICE, 'kind = "a"')]
    if moment == "before it attaches":
        steps.reverse()
    steps.insert(2 if moment == "while it is served" else 1, overflow)
    for step in [*steps, lambda: world.hear(DEVICE, [1]), lambda: world.hear(DEVICE, [0])]:
        step()
        world.run(6)
    epoch = world.sim.brokers[0].local.epoch
    notices = [update.gap for update in updates if update.gap]
    assert [gap for gap in notices if gap.reason == "evicted"] == [Gap(0, f"0.{epoch}.0", f"0.{epoch}.2", "evicted")]
