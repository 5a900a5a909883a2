"""Retained events."""

import random

import pytest

from roamcast.node.core.routing.local_clients import MAX_PAYLOAD, RequestError
from roamcast.node.filters.nested import flatten
from roamcast.node.wire.options import EventOptions, default_key
from tests.node.support.client_world import ClientWorld
from tests.node.support.radio_world import chain
from tests.node.support.roaming_world import APP, DEVICE, world_with_device


def settled_chain(nodes=4, **config):
    return chain(nodes, ClientWorld, settle=6, **config)


@pytest.mark.extended_after(2)
@pytest.mark.parametrize(
    "config",
    [
        *({}, {"recovery": "combined"}, {"carry": "spray_and_wait"}, {"strategy": "wrapped"}),
        *({"strategy": name, "tree": "none"} for name in ("flood", "semi_probabilistic", "mpl")),
        {"secret": "emulated", "signatures": True},
    ],
    ids=str,
)
def test_a_late_subscriber_gets_the_last_value_of_each_key_once(config):
    world = settled_chain(**config)
    world.subscribe(1)
    for n, key in enumerate("aab"):
        world.run(1.0)
        world.publish(0, n, retain=key)
    world.run(3.0)
    world.crash(0)
    for text in ("n >= 0", "*"):
        world.subscribe(3, text=text)
        world.run(3.0)
    assert world.numbers(1) == [0, 1, 2]
    assert world.numbers(3) == [1, 2]


def test_a_host_that_starts_much_later_gets_the_value():
    world = settled_chain(2)
    world.crash(1)
    world.publish(0, 1, retain=True)
    world.publish(0, 2, retain="brief", lifetime=100)
    world.run(200.0)
    world.boot(1)
    world.subscribe(1)
    world.run(5.0)
    assert world.numbers(1) == [1]


def test_a_returning_host_does_not_revive_a_cleared_value():
    world = settled_chain()
    world.subscribe(1)
    world.publish(3, 1, retain="a")
    world.run(2.0)
    world.unlink(2, 3)
    world.publish(0, 2, retain="a", clear=True)
    world.run(20.0)
    world.meet(0, 3)
    world.subscribe(0, 2, 3)
    world.run(1.0)
    assert [world.numbers(node) for node in range(4)] == [[], [1, 2], [], []]


def test_a_restarted_publisher_replaces_its_value():
    world = settled_chain(2)
    for n in range(3):
        world.publish(0, n, retain=True)
    world.run(2.0)
    world.crash(0)
    world.boot(0)
    world.publish(0, 3, retain=True)
    world.run(8.0)
    world.subscribe(0, 1)
    world.run(1.0)
    assert world.numbers(0) == world.numbers(1) == [3]


@pytest.mark.extended_after(2)
@pytest.mark.parametrize("seed", range(5))
def test_concurrent_publishers_converge(seed):
    world = settled_chain(seed=seed)
    rng = random.Random(seed)
    world.subscribe(*range(4))
    for n in range(20):
        world.publish(rng.randrange(4), n, retain="a")
        world.run(rng.choice([0, 0, 0.01, 0.5]))
    world.run(5.0)
    assert len({world.numbers(node)[-1] for node in range(4)}) == 1
    assert all(len(set(world.numbers(node))) == len(world.numbers(node)) for node in range(4))


def test_the_largest_payload_is_retained():
    world = settled_chain(3)
    payload = random.Random(1).randbytes(MAX_PAYLOAD)
    world.publish(0, 1, payload, retain=True)
    world.run(1.0)
    world.subscribe(2)
    world.run(6.0)
    assert [event.payload for event in world.received[2]] == [payload]


@pytest.mark.parametrize("options", [{"lifetime": 0}, {"lifetime": float("nan")}, {"retain": ""}, {"clear": 1}])
def test_invalid_options_are_refused(options):
    with pytest.raises(RequestError, match=f"{next(iter(options))}: found"):
        ClientWorld(1).publish(0, 1, **options)


def test_a_reading_keeps_its_key_when_a_list_grows_or_a_value_is_null():
    readings = [{"co2": None, "alarms": []}, {"co2": 900, "alarms": ["high"]}]
    assert {default_key(3, flatten(reading)) for reading in readings} == {"3:alarms,co2"}


def test_a_roaming_device_gets_more_values_than_its_buffer_holds():
    world = world_with_device(client_buffer=4096)
    events = [
        world.sim.brokers[0].publish(APP, {"topic": str(number)}, bytes(500), EventOptions(retain=True))
        for number in range(30)
    ]
    world.subscribe(DEVICE, "topic exists")
    world.run(8.0)
    assert world.got(DEVICE) == events


def test_a_value_larger_than_the_store_is_recorded_as_dropped():
    world = ClientWorld(1, cache_bytes=4096)
    world.publish(0, 1, bytes(5000), retain="a")
    assert [record["key"] for record in world.of_kind("event_evicted")] == ["a"]
