"""A device with more filters than its channel or broker can hold."""

import pytest

from tests.node.support.roaming_world import APP, World

DEVICE = 1
LONG = [" and ".join(f'x{number}_{part} = "{"y" * 1000}"' for part in range(3)) for number in range(130)]
MANY = [f"x = {number}" for number in range(2100)]


@pytest.mark.parametrize("attached", [False, True], ids=["before it attaches", "while it is attached"])
@pytest.mark.parametrize(
    ("filters", "queue"), [(LONG, 262144), (LONG[:40], 4096), (MANY, 262144)], ids=["long", "short queue", "many"]
)
@pytest.mark.extended_after(1)
def test_each_filter_is_admitted_or_denied_without_detaching(filters, queue, attached):
    world = World(1, delay=0.002, channel_queue=queue)
    broker = world.sim.brokers[0]
    device = world.sim.brokers[DEVICE]
    denied = []
    device.on_denied = lambda client, wanted: denied.append(wanted.hash)
    world.subscribe(DEVICE, 'kind = "alarm"')
    world.hear(DEVICE, [0])
    world.run(3.0 * attached)
    for client in "abc":
        device.attach(client, print)
    wanted = {device.subscribe("abc"[number % 3], text).hash for number, text in enumerate(filters)}
    world.run(4.0)
    broker.publish(APP, {"kind": "alarm"})
    device.publish(APP, {"kind": "other"})
    world.run(0.5)
    assert len(world.got(DEVICE)) == 1
    assert not device.unsent
    assert not world.kinds("device_detached")
    assert sorted(denied) == sorted(wanted - broker.sessions.by_client[DEVICE].filters.keys())
    assert bool(denied) == (len(filters) > 40)  # a short event queue does not limit filters
    assert (DEVICE in [host for _, host, _, _ in world.kinds("limit_reached")]) == bool(denied)
