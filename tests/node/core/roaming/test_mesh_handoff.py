"""Roaming clients in networks without a tree."""

import pytest

from roamcast.node import wire
from tests.node.support.roaming_world import DEVICE, World, broker_of, last_record, published, world_with_device


@pytest.mark.expensive_after(8)
@pytest.mark.extended_after(1)
@pytest.mark.parametrize(
    "strategy", ["flood", "structureless", "semi_probabilistic", "mpl", "shortest_path", "mpr_flood"]
)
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


def test_a_device_waits_for_its_crashed_broker_only_as_long_as_a_search_takes():
    world = world_with_device(strategy="shortest_path", delay=0.002)
    for previous, new in [(0, 1), (1, 2)]:
        world.crash(previous)
        world.hear(DEVICE, [new])
        world.run(8)
        admitted = last_record(world, "device_admitted")
        assert (admitted["broker"], admitted["seconds"]) == (new, pytest.approx(0.3, abs=0.02))


def test_buffered_events_wait_for_the_recovery_budget_of_the_previous_broker():
    world = world_with_device(strategy="shortest_path", delay=0.002, backfill_window=0)  # or the publisher steps in
    events = []
    for previous, new in [(0, 2), (2, 0)]:
        world.hear(DEVICE, [])
        events += published(world, 3)
        world.run(2)  # or the publisher would send such recent events to the new broker itself
        world.sim.brokers[previous].budget.charge(8.0)
        world.hear(DEVICE, [new])
        world.run(6)
        assert broker_of(world) == new
        assert events[-1] not in world.got(DEVICE)
        world.run(40)
        assert sorted(world.got(DEVICE)) == events


@pytest.mark.parametrize(("new", "searches"), [(3, 1), (5, 2)])
def test_the_first_stop_travels_only_three_hops(new, searches):
    world = World(9, strategy="mpl", delay=0.002)
    [device] = world.devices
    world.subscribe(device, "n exists")
    world.run(8)
    floods = []
    for host in world.brokers:
        handlers = world.sim.brokers[host].hop_handlers

        def count(sender, message, handle=handlers[wire.StopFlood]):
            floods.append((sender.node, message.message.request))
            handle(sender, message)

        handlers[wire.StopFlood] = count
    for broker in (0, new):
        floods.clear()
        world.hear(device, [broker])
        world.run(12)
    requests = list(dict.fromkeys(request for _, request in floods))
    assert len(requests) == searches
    assert {host for host, request in floods if request == requests[0]} == {new - 1, new, new + 1} | (
        {1} if new == 3 else set()
    )
    assert last_record(world, "handed_over")["to"] == new


def test_each_of_more_handoffs_than_a_broker_has_buffers_brings_the_missed_events(monkeypatch):
    monkeypatch.setattr("roamcast.node.core.roaming.handoff.MIN_BUFFERS", 1)
    world = world_with_device(strategy="shortest_path", delay=0.002, max_devices=1)
    events = []
    for new in [2, 0] * 3:
        world.hear(DEVICE, [])
        events += published(world, 20)
        world.run(2)  # or the publisher would send such recent events to the new broker itself
        world.hear(DEVICE, [new])
        world.run(8)
        assert sorted(world.got(DEVICE)) == events
