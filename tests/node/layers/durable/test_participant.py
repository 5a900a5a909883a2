"""Durable subscriptions on whole brokers and devices."""

import pytest

from roamcast.node.core.base import capacity
from roamcast.node.core.routing.local_clients import RequestError
from roamcast.node.host.control.status import mode_of
from roamcast.node.layers.durable.cursor import LogPosition
from roamcast.node.layers.durable.participant import HEARTBEAT_INTERVAL
from roamcast.node.layers.durable.program import Gap
from roamcast.node.layers.durable.scheduler import FetchScheduler
from roamcast.node.layers.durable.stream import MAX_WAIT
from tests.node.support.recovery.durable_world import (
    READER,
    WRITER,
    DurableWorld,
    chain,
    publish_unrouted,
    subscribed_chain,
)
from tests.node.support.strategies.adaptive_world import leave_tree

OTHER_CONFIGS = [
    {"secret": "emulated", "signatures": True},
    {"strategy": "mpl", "secret": "emulated"},
    {"strategy": "shortest_path", "secret": "emulated", "signatures": True},
    {"strategy": "subscription", "forwarding": "covering", "recovery": "combined"},
    {"strategy": "subscription", "advertisements": "on"},
    {"strategy": "hierarchical"},
    {"strategy": "leased"},
    {"strategy": "flood", "carry": "epidemic"},
    {"preset": "published"},
]


def meet(world, a, b):
    world.link(a, b)
    world.run(6)
    world.unlink(a, b)
    world.run(8)


@pytest.mark.parametrize("restarted", ["client", "host"])
@pytest.mark.parametrize(
    "config", [{}, {"strategy": "mpl"}, *(pytest.param(c, marks=pytest.mark.extended) for c in OTHER_CONFIGS)], ids=str
)
def test_a_subscriber_gets_exactly_the_events_that_it_missed(config, restarted):
    world = chain(3, **config)
    world.publish()  # before the subscription
    world.publish(lifetime=0.1)
    world.run(0.5)
    program = world.subscribe(2)
    world.run(2)
    expected = [world.publish()]
    world.run(1)
    assert program.ids == expected
    world.crash(2) if restarted == "host" else program.kill()
    for _ in range(3):
        expected.append(world.publish())
        world.publish(n=0)
        world.publish(lifetime=2)
        world.run(5)
    world.boot(2) if restarted == "host" else program.start()
    newcomer = []
    world.brokers[2].attach("newcomer", newcomer.append)
    world.brokers[2].subscribe("newcomer", "n > 0")
    world.run(6)
    assert program.ids == expected
    assert [gap.reason for gap in program.gaps] == ["expired"] * 3
    assert not newcomer


@pytest.mark.extended
@pytest.mark.parametrize("mode", ["tree", "broadcast"])
def test_the_default_node_catches_up_in_every_mode(mode):
    world = chain(7, secret="emulated")
    host = 6
    program = world.subscribe(host)
    if mode == "broadcast":
        leave_tree(world.brokers[0])
    world.run(6)
    world.crash(host)
    expected = [world.publish()]
    world.run(15)
    world.boot(host)
    world.run(8)
    assert mode_of(world.brokers[host].routing) == mode
    assert program.ids == expected


@pytest.mark.parametrize("strategy", ["adaptive", "mpl"])
def test_a_publisher_that_was_never_heard_of_delivers_after_all_have_restarted(strategy):
    world = DurableWorld(3, strategy=strategy, secret="emulated")
    world.publish()
    world.run(1)
    program = world.subscribe(2)
    expected = []
    for _ in range(3):
        world.run(5)
        expected.append(world.publish())
        world.run(1)
        world.publish()  # never committed
        for host in range(3):
            world.crash(host)
            world.boot(host)
    world.link(0, 1, 2)
    world.run(10)
    assert program.ids == expected
    assert not program.gaps
    assert not any(event.late for event in program.events)


def test_hidden_events_cost_no_request_and_no_delay():
    world, program = subscribed_chain()
    before = world.sent()
    for _ in range(3):
        world.publish(n=0)
        world.run(HEARTBEAT_INTERVAL + 3)
        world.publish(n=0)
        event = world.publish()
        world.run(0.1)
        assert program.ids[-1] == event
    assert "LOG_REQUEST" not in world.sent() - before


@pytest.mark.parametrize("restarts", [False, True])
def test_an_announced_subscription_needs_no_request(monkeypatch, restarts):
    monkeypatch.setattr(FetchScheduler, "_await_turn", lambda self: None)
    world = chain(3)
    world.publish()
    world.run(5)
    program = world.subscribe(2)
    world.run(5)
    world.publish(n=0)
    expected = [world.publish()]
    world.run(0.1)
    if restarts:
        world.crash(0)
        world.boot(0)
        world.run(2 * HEARTBEAT_INTERVAL)
    world.publish(n=0)
    expected.append(world.publish())
    world.run(0.1)
    assert program.ids == expected


def test_a_publisher_of_only_hidden_events_gets_no_probe():
    world = chain(3)
    world.publish(n=0)
    program = world.subscribe(2)
    for _ in range(3):
        world.run(HEARTBEAT_INTERVAL)
        world.publish(n=0)
    assert "LOG_REQUEST" not in world.sent()
    event = world.publish()
    world.run(0.1)
    assert program.ids == [event]


def test_a_program_keeps_its_events_when_another_at_its_node_replaces_the_same_filters():
    world, program = subscribed_chain()
    node = world.brokers[2]
    node.attach("other", print)
    node.resume("other", lambda update: None)
    for text in program.checkpoint.subscriptions:
        node.subscribe("other", text)
    node.grant("other", 1 << 20)
    expected = [publish_unrouted(world)]
    world.run(HEARTBEAT_INTERVAL + 3)
    node.subscribe("other", "n = 0")
    for _ in range(2):
        expected.append(publish_unrouted(world))
        world.run(HEARTBEAT_INTERVAL + 3)
    assert (program.ids, program.gaps) == (expected, [])


def test_an_event_that_precedes_the_announcement_is_not_skipped(monkeypatch):
    monkeypatch.setattr(FetchScheduler, "heartbeat_received", lambda self, stream: None)
    world = chain(3)
    program = world.subscribe(2)
    world.run(0.1)
    expected = [publish_unrouted(world)]
    world.run(5)
    expected.append(world.publish())
    world.run(2)
    assert program.ids == expected


def test_ordinary_subscriptions_cost_no_heartbeats():
    world = chain(2)
    world.publish()
    world.run(2 * HEARTBEAT_INTERVAL)
    assert "HEARTBEAT" not in world.sent()


def test_a_heartbeat_reveals_a_lost_final_event():
    world, program = subscribed_chain()
    lost = publish_unrouted(world)
    world.publish(n=0)
    world.run(HEARTBEAT_INTERVAL + 3)
    assert program.ids == [lost]


def test_a_subscriber_whose_chain_was_evicted_loses_nothing(monkeypatch):
    monkeypatch.setattr(capacity, "DURABLE_SUBSCRIBERS", 1)
    world, program = subscribed_chain()
    world.subscribe(1, "n = 9")
    world.run(3)
    lost = publish_unrouted(world)
    world.run(HEARTBEAT_INTERVAL + 3)
    assert program.ids == [lost]


def test_a_hole_is_reported_after_a_bounded_wait_and_filled_late():
    world, program = subscribed_chain()
    lost = publish_unrouted(world)
    held = world.publish()
    world.run(0.1)
    world.crash(0)
    other = world.publish(1)
    world.run(MAX_WAIT - 5)
    assert (program.ids, program.gaps) == ([other], [])
    world.run(6)
    assert program.gaps == [Gap(0, program.first, held, "timeout")]
    world.crash(2)
    world.boot(2)
    world.boot(0)
    fresh = world.publish()
    world.run(10)
    assert program.ids == [other, held, lost, fresh]
    assert [event.id for event in program.events if event.late] == [lost]


def test_a_full_log_keeps_the_latest_events_and_reports_the_others():
    world, program = subscribed_chain(log_bytes=4096, backfill_window=0.0)
    program.kill()
    sent = []
    for _ in range(40):
        sent.append(world.publish(payload=bytes(350)))
        world.run(0.1)
    program.start()
    world.run(3)
    assert program.ids == sent[-10:]
    assert program.gaps == [Gap(0, program.first, sent[-10], "overflow")]
    assert len(world.disks[0].tables["log"]) == 10


def test_a_publisher_with_a_new_disk_causes_a_notice():
    world, program = subscribed_chain()
    world.crash(0)
    del world.disks[0]
    world.boot(0)
    event = world.publish()
    world.run(10)
    assert (program.ids, program.gaps) == ([event], [Gap(0, program.first, event, "log_lost")])


def test_a_program_that_stalls_leaves_its_backlog_in_the_log():
    world, program = subscribed_chain(2, cache_bytes=0)
    program.is_paused = True
    payloads = [bytes([number]) * 100_000 for number in range(14)]
    for payload in payloads:
        world.publish(payload=payload)
        world.run(1)
    world.run(MAX_WAIT)
    assert len(world.of_kind("delivered")) == 1 + 6
    program.is_paused = False
    program.read()
    world.run(20)
    assert [event.payload for event in program.events] == payloads
    assert not program.gaps


def test_devices_catch_up_with_each_other_at_new_brokers():
    world = DurableWorld(4, [2, 3], client_buffer=4096)
    world.link(2, 0, 1, 3)
    program = world.subscribe(3)
    world.run(6)
    world.unlink(2, 0)
    world.unlink(3, 1)
    expected = [world.publish(2) for _ in range(300)]
    world.run(1)
    for device, broker in ((2, 1), (3, 0)):
        world.crash(device)
        world.boot(device)
        world.link(device, broker)
    world.run(10)
    assert program.ids == expected


@pytest.mark.parametrize("carry", ["epidemic", "spray_and_wait"])
def test_a_carrier_that_restarts_brings_the_events_of_a_publisher_that_stays_away(carry):
    world = DurableWorld(3, carry=carry)
    program = world.subscribe(2)
    world.run(1)
    expected = [world.publish() for _ in range(5)]
    meet(world, 0, 1)
    world.crash(1)
    world.boot(1)
    meet(world, 1, 2)
    world.run(MAX_WAIT)
    assert program.ids == expected
    meet(world, 0, 2)
    assert program.ids == expected


def test_retained_events_arrive_in_order_and_each_start_brings_the_current_value():
    world, program = subscribed_chain()
    program.kill()
    values = [world.publish(retain="valve") for _ in range(3)]
    world.run(2)
    program.start()
    world.run(3)
    assert (program.ids, program.stored) == (values, [])
    world.crash(0)
    world.crash(1)
    world.crash(2)
    world.boot(2)
    world.run(1)
    assert (program.ids, program.stored) == (values, values[-1:])


def test_a_backlog_does_not_undo_a_newer_retained_value():
    world, program = subscribed_chain()
    world.unlink(0, 1)
    world.publish(0, retain="valve")
    world.run(10)
    newer = world.publish(1, retain="valve")
    world.run(2)
    world.link(0, 1)
    world.run(HEARTBEAT_INTERVAL + 3)
    assert program.ids == [newer]
    assert [gap.reason for gap in program.gaps] == ["replaced"]


def test_a_retained_value_that_a_full_store_drops_causes_a_notice_now_and_for_later_subscribers_until_it_is_replaced():
    world, program = subscribed_chain(cache_bytes=5000)
    values = []
    for key in "abc":
        values.append(world.publish(n=5, payload=bytes(1800), retain=key))
        world.run(2)
    assert program.ids == values
    assert [world.reasons(program, value) for value in values] == [{"evicted"}, set(), set()]
    later = world.subscribe(1, "n = 5")
    other = world.subscribe(0, "n = 6")
    world.run(1)
    assert (later.stored, world.reasons(later, values[0]), other.gaps) == (values[1:], {"evicted"}, [])
    later.kill()
    later.gaps.clear()
    world.publish(n=5, retain="a")
    world.run(2)
    later.start()
    world.run(1)
    assert not later.gaps


def test_a_retained_value_that_makes_room_for_its_successor_causes_no_notice():
    world, program = subscribed_chain(cache_bytes=3000)
    for _ in range(3):
        world.publish(payload=bytes(1800), retain="a")
        world.run(2)
    assert (len(program.ids), program.gaps) == (3, [])


@pytest.mark.parametrize("is_same_epoch", [True, False])
def test_a_cursor_that_a_forgery_has_moved_recovers_within_a_minute(is_same_epoch):
    world, program = subscribed_chain()
    forged = LogPosition(world.brokers[0].local.epoch, 10**6) if is_same_epoch else LogPosition(77, 5)
    world.brokers[2].durable.subscriber(READER).stream(0).cursor.advance(forged)
    world.run(60)
    event = world.publish()
    world.run(0.1)
    assert program.ids == [event]


def test_requests_in_the_wrong_order_and_foreign_cursors_are_refused():
    broker = DurableWorld(1).brokers[0]
    broker.attach("late", print)
    with pytest.raises(RequestError, match="send resume first"):
        broker.subscribe("late", "n > 0", 5.0)
    broker.subscribe("late", "n > 0")
    with pytest.raises(RequestError, match="as the first request"):
        broker.resume("late", print)
    broker.attach(READER, print)
    broker.resume(READER, print)
    for cursor in ("", "7", "[1,[0,0],null,[],[]]"):
        with pytest.raises(RequestError, match="as a node has sent it"):
            broker.seek(READER, cursor)


def test_a_request_follows_the_shortest_path_without_a_route_of_its_own():
    world, program = subscribed_chain(4, strategy="shortest_path")
    router = world.brokers[3]._durable_router
    router._learn = lambda node, route: None
    router._routes.clear()
    before = world.sent()["PUBLISHER_SEARCH"]
    events = [publish_unrouted(world), world.publish()]
    world.run(3)
    assert (program.ids, world.sent()["PUBLISHER_SEARCH"]) == (events, before)


def test_a_retry_discovers_a_route_if_the_shortest_path_ends_at_a_relay():
    world, program = subscribed_chain(4, strategy="shortest_path")
    world.brokers[2]._durable_router._next_hop = lambda host: None
    events = [publish_unrouted(world), world.publish()]
    world.run(MAX_WAIT - 5)
    assert program.ids == events


def test_a_fetch_waits_for_the_recovery_budget():
    world, program = subscribed_chain()
    world.brokers[2].budget.charge(4.0)
    events = [publish_unrouted(world), world.publish()]
    world.run(3)
    assert not program.ids
    world.run(10)
    assert program.ids == events


def test_a_best_effort_event_enters_no_log_and_leaves_no_hole():
    world, program = subscribed_chain()
    publisher = world.brokers[0]
    logged = publisher.durable.log.bytes
    before = world.sent()
    arrived = str(publisher.publish(WRITER, {"n": 2, "best_effort": True}))
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(publisher.routing, "publish", lambda event: None)
        publisher.publish(WRITER, {"n": 2, "best_effort": True})
    assert publisher.durable.log.bytes == logged
    world.run(HEARTBEAT_INTERVAL + 1)
    following = world.publish()
    world.run(0.5)
    assert (program.stored, program.ids, program.gaps) == ([arrived], [following], [])
    assert "LOG_REQUEST" not in world.sent() - before
