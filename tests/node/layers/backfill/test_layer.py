"""Backfill: events published while the tree was broken arrive over the new link. See also test_transient.py."""

import pytest

from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.core.base.event_cache import EventCache
from roamcast.node.core.base.interfaces import Broadcaster, Neighborhood
from roamcast.node.core.link.channel_load import ChannelLoad
from roamcast.node.core.link.congestion import CongestionMonitor
from roamcast.node.core.link.recovery_budget import RecoveryBudget
from roamcast.node.core.routing.propagation import REPAIR_WINDOW
from roamcast.node.filters import parse
from roamcast.node.layers.backfill.offer import MAX_OFFERED_EVENTS
from roamcast.node.layers.backfill.recent import RecentEvents
from roamcast.node.layers.backfill.sender import OFFER_TIMEOUT
from roamcast.node.types import LinkId, Peer
from roamcast.node.wire.events import size_of
from tests.node.support.client_world import event_store
from tests.node.support.radio_world import RadioWorld
from tests.node.support.reconcile.tree_world import RECONCILERS, Env, TreeWorld
from tests.node.support.recovery.budget_nodes import BudgetHost, Charges
from tests.node.support.recovery.lone_backfill import lone_backfill

LINK = LinkId(0, 1, 9)
OTHER = LinkId(0, 2, 9)
ALL = parse("*")


def event(number, size=0, **attributes):
    return wire.Event(7, 1, number, 0.0, 0, attributes or {"kind": "a"}, bytes(size))


def partition_and_merge(apart, publish_after=0.0, subscribe_late=False, **config):
    """Separate two hosts for `apart` seconds while host 0 publishes. Return the world and host 1's deliveries."""
    world = RadioWorld(2, **config)
    received = []
    world.link(0, 1)
    world.brokers[0].attach("p", lambda event: None)
    world.brokers[1].attach(
        "s",
        lambda event: received.append((event.sequence, False)),
        lambda event: received.append((event.sequence, True)),
    )
    if not subscribe_late:
        world.brokers[1].subscribe("s", 'kind = "a"')
    world.run(12.0)
    world.brokers[0].publish("p", {"kind": "a"})
    world.run(1.0)
    world.unlink(0, 1)
    world.run(publish_after)
    world.brokers[0].publish("p", {"kind": "a"})
    world.brokers[0].publish("p", {"kind": "b"})
    world.run(apart - publish_after)
    if subscribe_late:
        world.brokers[1].subscribe("s", 'kind = "a"')
    world.link(0, 1)
    world.run(10.0)
    return world, received


@pytest.mark.parametrize("protocol", RECONCILERS)
@pytest.mark.parametrize(("apart", "publish_after"), [(0.4, 0.0), (1.5, 0.0), (4.0, 2.0)])
def test_a_missed_event_is_delivered_once_and_flagged(apart, publish_after, protocol):
    world, received = partition_and_merge(apart, publish_after, reconcile=protocol)
    assert received in ([(1, False), (2, True)], [(1, False), (2, False)])
    assert (2, True) in received or apart < 1, "a link that was back before its loss was noticed sends again by itself"
    (record,) = world.of_kind("backfilled") or [None]
    assert record is None or record["skipped"] == 0


def test_events_older_than_the_window_are_not_sent():
    _, received = partition_and_merge(8.0, 0.0, backfill_window=4)
    assert received == [(1, False)]
    world, received = partition_and_merge(4.0, 2.0, backfill_window=0)
    assert received == [(1, False)]
    assert not world.of_kind("backfilled")


def test_a_new_subscriber_gets_no_earlier_events():
    _, received = partition_and_merge(4.0, 2.0, subscribe_late=True)
    assert received == []
    world = TreeWorld(3, edges=[(0, 1), (1, 2)], backfill_window=60)
    for core in world.cores:
        core.attach("c")
    world.cores[0].clients.publish("c", {"kind": "a"})
    world.settle()
    world.cores[2].clients.subscribe("c", 'kind = "a"')
    world.settle()
    assert not world.cores[2].delivered
    assert not any(
        type(message) is wire.Late or getattr(message, "since", None) is not None
        for core in world.cores
        for _, message in core.sent
    )


def test_clock_offsets_do_not_matter():
    for shift in (-3600.0, 0.0, 3600.0, 1e9):
        assert partition_and_merge(4.0, 2.0, shift=shift)[1] == [(1, False), (2, True)]
        assert partition_and_merge(4.0, 2.0, subscribe_late=True, shift=shift)[1] == []


def test_forwarded_requests_are_limited_to_the_window():
    world = TreeWorld(3, edges=[(0, 1), (1, 2)], backfill_window=5)
    for core in world.cores:
        core.attach("c")
    link = world.links[frozenset((0, 1))]
    world.cores[1].env.time = 1000.0
    world.cores[1].receive(link, wire.Sub((parse('kind = "a"'),), 60000))
    assert [message.since for _, _, message in world.cores[1].take_sent()] == [500]
    world = TreeWorld(3, edges=[(0, 1), (1, 2)], backfill_window=0)
    world.cores[1].receive(world.links[frozenset((0, 1))], wire.Sub((parse('kind = "a"'),), 60000))
    assert [message.since for _, _, message in world.cores[1].take_sent()] == [None]


def test_a_request_stops_at_a_broker_that_has_the_events():
    world = TreeWorld(5, edges=[(0, 1), (1, 2), (2, 3), (3, 4)], backfill_window=60, reconciler=RECONCILERS["timed"])
    for core in world.cores:
        core.attach("c")
    world.cores[0].clients.subscribe("c", 'kind = "a"')
    world.settle()
    for core in world.cores:
        core.env.time += 1000.0
        core.take_sent()
    world.replace(world.cut(0, 1), (0, 0), (1, 1))
    world.settle()
    assert not world.cores[3].take_sent()
    assert not world.cores[4].take_sent()


def test_a_repair_requests_less_backfill_than_a_merge():
    world = TreeWorld(3, edges=[(0, 1)], backfill_window=60)
    routing = world.cores[0].routing
    routing.note_repair(LINK)
    world.cores[0].env.time = 1000.0
    routing.add_link(LINK)
    routing.add_link(OTHER)
    assert (routing.links[LINK].missed_since, routing.links[OTHER].missed_since) == (1000.0 - REPAIR_WINDOW, 940.0)


def repaired_tree(count, size=0, **config):
    """Publish `count` events while two brokers are disconnected. Return the world and the new link."""
    world = TreeWorld(2, edges=[(0, 1)], **{"backfill_window": 10, **config})
    for core in world.cores:
        core.attach("c")
    world.cores[1].clients.subscribe("c", ALL)
    world.settle()
    lost = world.cut(0, 1)
    world.settle()
    for _ in range(count):
        world.cores[0].clients.publish("c", {"kind": "a"}, bytes(size))
    world.cores[0].take_sent()
    link = world.replace(lost, (0, 0), (1, 1))
    return world, link


def until(world, condition):
    """Run all steps except timers until the condition holds."""
    while steps := [step for step in world.steps() if step[0] != "timer"]:
        if condition(world):
            return
        world.happen(*steps[0])


def sent_sequences(core):
    return [
        message.event.sequence
        for _, _, message in core.take_sent()
        if type(message) is wire.Late or type(message) is wire.Event
    ]


def batches(core):
    return [(len(record["events"]), record["skipped"]) for record in core.env.of_kind("backfilled")]


def test_each_batch_waits_for_the_answer_to_its_offer():
    world, link = repaired_tree(200)
    core = world.cores[0]
    until(world, lambda world: batches(core))
    assert batches(core) == [(MAX_OFFERED_EVENTS, 0)]
    assert core.routing.is_backfilling(link)
    until(world, lambda world: False)
    sent = sent_sequences(core)
    assert sent == list(range(1, 201))
    assert not core.routing.is_backfilling(link)
    assert batches(core) == [(64, 0)] * 3 + [(8, 0)]
    assert sorted(event.sequence for _, event in world.cores[1].delivered) == sent


def test_only_the_ids_of_events_that_the_peer_has_seen_are_sent():
    world, _ = repaired_tree(40)
    until(world, lambda world: False)
    lost = world.cut(0, 1)
    until(world, lambda world: False)
    world.cores[0].clients.publish("c", {"kind": "a"})
    world.cores[0].take_sent()
    world.replace(lost, (0, 0), (1, 1))
    until(world, lambda world: False)
    assert sent_sequences(world.cores[0]) == [41]


def test_batches_have_a_byte_limit_but_hold_at_least_one_event():
    world, link = repaired_tree(20, size=30000)
    until(world, lambda world: world.cores[0].env.of_kind("backfilled"))
    assert [len(record["events"]) for record in world.cores[0].env.of_kind("backfilled")] == [1]
    world, link = repaired_tree(20, size=5000)
    until(world, lambda world: world.cores[0].env.of_kind("backfilled"))
    assert [len(record["events"]) for record in world.cores[0].env.of_kind("backfilled")] == [3]


def test_events_evicted_while_waiting_are_recorded():
    world, link = repaired_tree(200)
    core = world.cores[0]
    until(world, lambda world: core.env.of_kind("backfilled"))
    core.env.time += 60.0
    until(world, lambda world: False)
    assert batches(core) == [(64, 0), (64, 0), (0, 72)], "the second batch had been offered"


@pytest.mark.parametrize(("delay", "offers"), [(11.0, 1), (OFFER_TIMEOUT + 1, 2)])
def test_an_open_offer_blocks_the_next_until_it_times_out(delay, offers):
    env = Env([])
    sent = []
    node = Broadcaster(Peer(0, 1), NodeConfig(backfill_window=10.0), env)
    budget = RecoveryBudget(node, ChannelLoad(node, Neighborhood(), CongestionMonitor(node.config.data_rate)))
    sender = lone_backfill(node, event_store(env), budget, lambda _, offer: sent.append(offer))
    for number, env.time in enumerate([0.0, delay]):  # the first event leaves the cache
        sender.forwarding(event(number), None, None, [])
        sender.link_missed(LINK, [ALL], 0.0)
    assert len(sent) == offers


def test_a_closed_links_events_are_recorded_and_use_the_next_link():
    world, link = repaired_tree(100)
    core = world.cores[0]
    until(world, lambda world: core.env.of_kind("backfilled"))
    lost = world.cut(0, 1)
    until(world, lambda world: False)
    assert batches(core) == [(64, 0), (0, 36)]
    world.replace(lost, (0, 0), (1, 1))
    world.settle()
    assert sorted(event.sequence for _, event in world.cores[1].delivered) == list(range(1, 101))


def test_hundreds_of_events_arrive_over_radio_after_a_long_outage():
    world = RadioWorld(2)
    received = []
    world.link(0, 1)
    world.brokers[0].attach("p", lambda event: None)
    world.brokers[1].attach("s", lambda event: received.append(event.sequence))
    world.brokers[1].subscribe("s", 'kind = "a"')
    world.run(12.0)
    world.unlink(0, 1)
    world.run(3.0)
    for _ in range(300):
        world.brokers[0].publish("p", {"kind": "a"}, bytes(200))
        world.run(0.01)
    world.link(0, 1)
    world.run(10.0)
    assert received == list(range(1, 301))
    assert sum(record["skipped"] for record in world.of_kind("backfilled")) == 0


def test_the_cache_has_a_byte_limit():
    cache = RecentEvents(100.0, event_store(Env([]), cache_bytes=262144))
    for number in range(20):
        cache.add(event(number, size=30000), 0.0, 0.0, None, ())
    missed = list(cache.missed(LINK, [ALL], 0.0))
    assert len(missed) == 262144 // missed[0].size
    assert missed[-1].event.sequence == 19
    assert len(cache.missed(OTHER, [ALL], 0.0)) == len(missed)


@pytest.mark.parametrize("filters", [['kind = "b"'], []])
def test_only_matching_events_that_have_not_crossed_the_link_are_sent(filters):
    cache = RecentEvents(100.0, event_store(Env([])))
    cache.add(event(1), 0.0, 0.0, LINK, ())
    cache.add(event(2), 0.0, 0.0, OTHER, [LINK])
    cache.add(event(3), 0.0, 0.0, None, [OTHER])
    assert cache.missed(LINK, [parse(text) for text in filters], 0.0) == {}
    assert [one.event.sequence for one in cache.missed(LINK, [ALL], 0.0)] == [3]


def test_the_cache_has_an_age_limit():
    cache = RecentEvents(10.0, event_store(env := Env([])))
    cache.add(event(1), 0.0, 0.0, None, ())
    env.time = 11.0
    cache.add(event(2), 11.0, 11.0, None, ())
    assert [one.event.sequence for one in cache.missed(LINK, [ALL], 0.0)] == [2]


def test_an_offer_waits_for_the_recovery_budget_and_the_link_stays_pending():
    host = BudgetHost()
    sent = []
    sender = lone_backfill(host, EventCache(host), host.budget, lambda _, offer: sent.append(offer))
    sender.forwarding(event(1), None, None, [])
    host.budget.charge(1.5)
    sender.link_missed(LINK, [ALL], 0.0)
    host.wait(0.9)
    assert (sent, sender.has_backlog(LINK)) == ([], True)
    host.wait(0.6)
    assert len(sent) == 1


def lone_sender():
    """Return a host, its sender with one stored event, and the links and messages of its offers."""
    host = BudgetHost()
    offers = []
    sender = lone_backfill(
        host,
        EventCache(host),
        host.budget,
        lambda links, offer: offers.append((*links, offer)),
        lambda *forwarded: None,
    )
    sender.forwarding(event(1, size=1000), None, None, [])
    return host, sender, offers


def test_links_get_their_offers_in_the_order_of_asking_unless_they_close_before():
    host, sender, offers = lone_sender()
    closed = LinkId(0, 3, 9)
    host.budget.charge(1.0)
    for link in (OTHER, closed, LINK):
        sender.link_missed(link, [ALL], 0.0)
    sender.link_removed(closed)
    host.wait(2)
    assert [link for link, _ in offers] == [OTHER, LINK]
    assert [sender.has_backlog(link) for link in (OTHER, closed, LINK)] == [True, False, True]


@pytest.mark.parametrize("is_wanted", [False, True])
def test_the_budget_pays_for_an_offer_and_for_the_events_that_the_peer_wants(is_wanted):
    host, sender, offers = lone_sender()
    charges = Charges(host.budget)
    sender.link_missed(LINK, [ALL], 0.0)
    sender.link_handlers[wire.EventRequest](LINK, wire.EventRequest(int(is_wanted)))
    [(_, offer)] = offers
    sizes = [len(wire.encode_message(offer))] + [size_of(event(1, size=1000))] * is_wanted
    assert charges.recovery == pytest.approx(sum(map(host.load.unicast_airtime, sizes)))
    assert not sender.has_backlog(LINK)
