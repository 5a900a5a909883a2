"""Faults that an experiment injects into host 1 of two. Times are in seconds."""

from roamcast.node import wire
from roamcast.node.filters import parse
from roamcast.node.layers.faults import REJOIN_WINDOW, Injection, Injector, save_table
from roamcast.node.types import LinkId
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


def test_a_watched_table_records_each_change_by_its_hop_at_the_next_tenth_of_a_second():
    world = ClientWorld(1, strategy="subscription")
    broker = world.brokers[0]
    link = LinkId(0, 1, 7)
    first, second = parse("m = 1"), parse("m = 2")
    broker.core.gained(link)
    world.run(0.125)
    broker.inject(Injection("watch"))
    broker.link_message(link, wire.Sub((first,), None))
    world.run(0.1)
    broker.link_message(link, wire.Unsub((first.hash,)))
    world.run(0.1)
    broker.subscribe("c", second)
    broker.inject(Injection("restart", fault=4, saved={"client c": ["m = 1", "m = 2"]}))
    world.run(0.1)
    changes = [
        (one["t"], one["link"], one["client"], one["added"], one["removed"], one["injected"], one["advertised"])
        for one in world.of_kind("table_changed")
    ]
    entry = {one: [{"hash": one.hash.hex(), "constraints": one.as_record()}] for one in (first, second)}
    assert changes == [
        (0.2, str(link), None, entry[first], [], False, False),
        (0.3, str(link), None, [], [first.hash.hex()], False, False),
        (0.325, None, "c", entry[second], [], False, False),
        (0.325, None, "c", entry[first], [], True, False),
    ]
    assert [(one["fault"], one["what"], one["changes"]) for one in world.of_kind("corrupted")] == [(4, "restart", 1)]


def test_a_watched_broker_records_its_advertisements_and_their_sources():
    world = ClientWorld(1, strategy="subscription", advertisements="on")
    broker = world.brokers[0]
    broker.inject(Injection("watch"))
    key = broker.advertise("c", "m = 1").hash.hex()
    world.run(0.1)
    assert [(one["advertised"], one["present"], one["hash"]) for one in world.of_kind("source_changed")] == [
        (True, True, key)
    ]
    assert [(one["advertised"], one["added"][0]["hash"]) for one in world.of_kind("table_changed")] == [(True, key)]


def test_only_a_neighbor_that_returns_soon_after_the_restart_inherits_its_entries():
    world = ClientWorld(1, strategy="subscription")
    broker = world.brokers[0]
    broker.inject(Injection("restart", fault=4, saved={"neighbor 1": ["m = 1", "m = 3"], "neighbor 2": ["m = 2"]}))
    for neighbor, pause in [(1, REJOIN_WINDOW - 0.1), (2, 0.2)]:
        world.run(pause)
        broker.core.gained(LinkId(0, neighbor, 7))
    assert save_table(broker.routing, 0) == {"neighbor 1": ["m = 1", "m = 3"]}
    assert [(one["fault"], one["changes"]) for one in world.of_kind("corrupted")] == [(4, 0), (4, 2)]


def test_a_control_message_that_is_hit_is_dropped_repeated_or_garbled():
    broker = ClientWorld(1, strategy="subscription").brokers[0]
    message = wire.Snapshot(3, True, (parse("m = 1"),))
    handled = []
    injector = Injector(broker.endpoint, broker.routing, {wire.Snapshot: lambda link, copy: handled.append(copy)})
    injector.inject(Injection("messages", share=1.0, duration=1.0))
    outcomes = set()
    for _ in range(30):
        handled.clear()
        assert injector.intercept(LinkId(0, 1, 7), message)
        outcomes.add(tuple((*copy.astuple()[:2], str(copy.filters[0]).split()[0]) for copy in handled))
    assert outcomes == {(), ((3, True, "m"),) * 2, ((3, False, "corrupt"),)}
