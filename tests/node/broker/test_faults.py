"""Faults that an experiment injects into host 1 of two. Times are in seconds."""

from roamcast.node.broker.faults import Injection, save_table
from tests.node.support.client_world import ClientWorld


def linked():
    world = ClientWorld(2, (0, 1), strategy="subscription", digest=False)
    world.run(4)
    return world


def test_a_fault_of_messages_spares_events_and_ends_after_its_duration_by_the_hosts_clock():
    world = linked()
    world.subscribe(1)
    world.run(0.5)
    world.brokers[1].inject(Injection("messages", fault=3, share=1.0, duration=2.0))
    for number in range(4):
        world.subscribe(0, text=f"m = {number}")
        world.publish(0, number)
        world.run(0.8)
    assert world.numbers(1) == [0, 1, 2, 3]
    assert [(row["fault"], row["changes"]) for row in world.of_kind("corrupted")] == [(3, 0), (3, 1), (3, 1), (3, 1)]


def test_a_restart_with_a_saved_table_restores_a_clients_entries_at_once_and_a_neighbors_with_its_link():
    world = linked()
    world.subscribe(0, text="m = 0")
    world.subscribe(1, text="m = 1")
    world.run(0.5)
    saved = save_table(world.brokers[1].routing, 1)
    assert saved == {"neighbor 0": ["m = 0"], "client c": ["m = 1"]}
    world.crash(1)
    world.brokers[0].unsubscribe("c", "m = 0")
    world.boot(1)
    world.brokers[1].inject(Injection("restart", saved=saved))
    assert save_table(world.brokers[1].routing, 1) == {"client c": ["m = 1"]}
    world.run(4)
    assert save_table(world.brokers[1].routing, 1) == saved
    assert [row["changes"] for row in world.of_kind("corrupted")] == [1, 1]
