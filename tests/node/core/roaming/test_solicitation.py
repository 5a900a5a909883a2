"""A device finds its next broker without waiting for beacons, and a crowd of devices causes no storm."""

from itertools import accumulate, combinations

import pytest

from roamcast.node.core.roaming.solicitation import ENOUGH_ANSWERS, PAUSES_IN_NEW_CELL
from roamcast.node.util.ratelimit import LIMITS
from tests.node.support.roaming_world import APP, DEVICE, World, broker_of, published, sent_by, world_with_device

KEY = {"secret": "only for these tests"}
with_and_without_a_key = pytest.mark.parametrize("config", [{}, KEY], ids=["open", "keyed"])


def sent_by_all(world: World, kind: str) -> int:
    return sum(sent_by(world, host, kind) for host in (*world.brokers, *world.devices))


def join_cell(world: World, brokers: list[int]) -> None:
    world.hear(DEVICE, brokers)
    world.sim.brokers[DEVICE].link_up()


def room(brokers: int, devices: int, **config) -> World:
    """Return a network on one shared channel, in which all hosts hear each other and all devices are attached."""
    world = World(brokers, devices, delay=0.0, carrier_sense=True, **config)
    for link in combinations(range(brokers + devices), 2):
        world.restore(link)
    world.run(10.0)
    assert None not in [broker_of(world, device) for device in world.devices]
    return world


def crowd_at_one_broker(brokers: int, **config) -> World:
    """Return a room with 30 devices, which are all attached to broker 0."""
    world = World(brokers, 30, delay=0.0, carrier_sense=True, **config)
    for link in combinations(range(brokers + 30), 2):
        is_spare_to_device = 0 < link[0] < brokers <= link[1]
        if not is_spare_to_device:
            world.restore(link)
    world.run(10.0)
    for device in world.devices:
        world.hear(device, world.brokers)
    world.run(5.0)
    assert {broker_of(world, device) for device in world.devices} == {0}
    return world


# ---- one device
@with_and_without_a_key
def test_a_device_that_joins_another_cell_attaches_there_at_once(config):
    world = world_with_device(delay=0.001, **config)
    events = []
    for broker in (2, 1, 2):
        join_cell(world, [broker])
        world.run(0.04)
        assert broker_of(world) == broker
        events += published(world, 10)
    assert world.got(DEVICE) == events


@pytest.mark.extended_after(4)
@with_and_without_a_key
@pytest.mark.parametrize("absence", [0.3, 1.0, 4.0, 40.0])
def test_a_device_attaches_at_once_after_a_scan(config, absence):
    """The scan ends while the device probes, tries the other broker of its old cell, or has given up on both."""
    world = world_with_device(hears=(0, 1), delay=0.001, **config)
    world.hear(DEVICE, [])
    world.run(absence)
    join_cell(world, [3])
    world.run(0.15)
    assert broker_of(world) == 3


@pytest.mark.extended_after(1)
@pytest.mark.parametrize("phase", [0.0, 0.25, 0.5, 0.75])
def test_a_device_uses_a_brief_contact_with_a_broker_whose_beacons_have_backed_off(phase):
    world = world_with_device(delay=0.001)
    for _ in range(2):
        world.hear(DEVICE, [])
        world.run(50.0 + phase)
        brokers = {host: world.sim.brokers[host] for host in world.brokers}
        leaves = [host for host, broker in brokers.items() if broker.tree_neighbors() == [broker.tree.parent]]
        world.hear(DEVICE, leaves[:1])
        world.run(0.55)
        assert broker_of(world) == leaves[0]


def test_a_device_stays_if_its_broker_answers_in_the_new_cell():
    world = world_with_device(delay=0.001)
    before = sent_by(world, DEVICE, "SOLICIT")
    join_cell(world, [0, 1, 2])
    world.run(2.0)
    assert not world.kinds("device_detached")
    assert sent_by(world, DEVICE, "SOLICIT") == before + 1


def test_a_device_that_has_moved_out_does_not_solicit():
    world = world_with_device(delay=0.001)
    before = sent_by(world, DEVICE, "SOLICIT")
    world.sim.brokers[DEVICE].move_out()
    join_cell(world, [2])
    world.run(2.0)
    assert broker_of(world) is None
    assert sent_by(world, DEVICE, "SOLICIT") == before


@pytest.mark.parametrize("phase", [0.0, 0.17, 0.34])
def test_one_missing_beacon_suffices_to_move_to_an_unknown_broker(phase):
    world = world_with_device(delay=0.001)
    world.run(10.0 + phase)
    world.hear(DEVICE, [2])
    world.run(0.8)
    assert broker_of(world) == 2
    world.hear(DEVICE, [1, 2])
    world.run(10.0)
    assert len(world.kinds("device_detached")) == 1


def test_unanswered_data_reveals_the_loss_long_before_a_beacon():
    world = world_with_device(delay=0.001, hello_interval=5.0)
    world.run(120.0)
    device = world.sim.brokers[DEVICE]
    while device._selector.heard_at(0) < world.clock.time - 0.1:
        world.run(0.1)
    world.hear(DEVICE, [2])
    world.publish(DEVICE, kind="b")
    world.run(1.0)
    assert broker_of(world) == 2


def test_a_full_broker_does_not_answer():
    world = world_with_device(delay=0.001, max_devices=1, greetings=False)
    other = DEVICE + 1
    earlier = sent_by(world, other, "SOLICIT")
    answers = sent_by(world, 0, "AVAILABLE")
    world.hear(other, [0])
    world.sim.brokers[other].link_up()
    world.run(0.9)
    turns = sum(at < 0.9 for at in accumulate(PAUSES_IN_NEW_CELL, initial=0.0))
    assert sent_by(world, other, "SOLICIT") - earlier == turns
    assert sent_by(world, 0, "AVAILABLE") == answers


@pytest.mark.parametrize("seconds", [1.0, 3.0])
def test_a_device_finds_a_cell_that_passes_frames_only_a_while_after_the_carrier(seconds):
    world = World(2, delay=0.001, hello_interval=3600.0)
    (device,) = world.devices
    for broker in (0, 1, 0):
        world.hear(device, [])
        world.sim.brokers[device].link_up()
        world.run(seconds)
        world.hear(device, [broker])
        world.run(10.0)
        assert broker_of(world, device) == broker


@pytest.mark.extended
def test_a_flapping_carrier_is_rate_limited():
    world = world_with_device(delay=0.001)
    earlier = sent_by(world, DEVICE, "SOLICIT")
    world.every(0.02, world.sim.brokers[DEVICE].link_up, world.clock.time + 10.0)
    world.run(10.0)
    rate = LIMITS["solicitations"].total
    assert sent_by(world, DEVICE, "SOLICIT") - earlier <= rate.burst + 10 * rate.per_second
    assert not world.kinds("device_detached")


# ---- crowds
@pytest.mark.extended
@with_and_without_a_key
def test_a_crowd_whose_broker_crashes_shares_a_few_solicitations(config):
    world = crowd_at_one_broker(4, **config)
    solicitations = sent_by_all(world, "SOLICIT")
    answers = sent_by_all(world, "AVAILABLE")
    world.crash(0)
    world.run(3.0)
    assert {broker_of(world, device) for device in world.devices} <= {1, 2, 3}
    assert 1 <= sent_by_all(world, "SOLICIT") - solicitations <= 15
    assert 1 <= sent_by_all(world, "AVAILABLE") - answers <= 30


@pytest.mark.extended
@with_and_without_a_key
def test_a_crowd_without_any_broker_soon_asks_hardly_more_often_than_one_device(config):
    world = crowd_at_one_broker(1, **config)
    solicitations = sent_by_all(world, "SOLICIT")
    world.crash(0)
    world.run(0.1)
    challenges = sent_by_all(world, "CHALLENGE")
    world.run(5.0)
    asked = sent_by_all(world, "SOLICIT")
    assert 1 <= asked - solicitations <= 30
    assert sent_by_all(world, "CHALLENGE") == challenges, "devices do not verify each other"
    world.run(120.0)
    assert 2 * 120 <= sent_by_all(world, "SOLICIT") - asked <= 3 * 120
    world.start(0)
    world.run(5.0)
    assert {broker_of(world, device) for device in world.devices} == {0}


@pytest.mark.extended
def test_only_a_few_of_many_brokers_answer():
    world = room(24, 1)
    [device] = world.devices
    answers = sent_by_all(world, "AVAILABLE")
    for _ in range(5):
        world.sim.brokers[device].link_up()
        world.run(1.0)
    assert ENOUGH_ANSWERS <= sent_by_all(world, "AVAILABLE") - answers <= 5 * 2 * ENOUGH_ANSWERS


@pytest.mark.extended
def test_devices_neither_solicit_nor_move_on_a_saturated_channel():
    """The broker is masked again and again for a moment, as by hidden terminals."""
    world = crowd_at_one_broker(3)
    for device in world.devices:
        world.subscribe(device, 'kind = "a"')
    world.run(1.0)

    def publish() -> None:
        world.sim.brokers[1].publish(APP, {"kind": "a"}, bytes(1000))

    world.every(0.05, publish, world.clock.time + 8.0)
    world.run(2.0)
    assert world.sim.brokers[world.devices[0]]._keepalive._load.is_saturated()
    solicitations = sent_by_all(world, "SOLICIT")
    for _ in range(4):
        for brokers, seconds in (([1, 2], 0.3), ([0, 1, 2], 1.2)):
            for device in world.devices:
                world.hear(device, brokers)
            world.run(seconds)
    assert sent_by_all(world, "SOLICIT") == solicitations
    assert not world.kinds("device_detached")
