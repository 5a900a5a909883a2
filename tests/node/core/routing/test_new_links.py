"""Held and assumed filters and backfill requests on new links: cases that random histories rarely reach."""

import pytest

from roamcast.node import wire
from roamcast.node.core.base import capacity
from roamcast.node.core.routing.announcements.announced import AnnouncedFilters
from roamcast.node.core.routing.overrides import Overrides
from roamcast.node.core.routing.propagation import SINCE_UNIT
from roamcast.node.core.routing.table import SubscriptionTable, digest_of
from roamcast.node.filters import parse
from roamcast.node.types import LinkId
from tests.node.support.reconcile.tree_world import TreeWorld

A, B = parse('kind = "a"'), parse('kind = "b"')
NEW = LinkId(0, 2, 9)
RECONFIGURATION = LinkId(0, 3, 4)
OTHER = LinkId(0, 4, 4)


def core_of_two(**options):
    """Return one of two linked brokers, with a client, and the link."""
    world = TreeWorld(2, edges=[(0, 1)], backfill_window=60, **options)
    core = world.cores[0]
    core.env.time = 100.0
    core.attach("c")
    return core, next(iter(core.routing.links))


def sent(core, kind):
    return [message for _, message in core.sent if type(message) is kind]


def test_resubscribing_releases_a_held_filter():
    core, link = core_of_two()
    core.routing.handle_sub(link, [A], None)
    core.routing.add_link(NEW, [A.hash])
    assert A.hash not in core.routing.links[NEW].filters
    core.routing.remove_entries(link, [A.hash])
    core.routing.handle_sub(link, [A], None)
    assert A.hash in core.routing.links[NEW].filters


def test_a_local_subscription_releases_a_held_filter():
    core, link = core_of_two()
    core.routing.handle_sub(link, [A], None)
    core.routing.add_link(NEW, [A.hash])
    core.clients.subscribe("c", A)
    assert A.hash in core.routing.links[NEW].filters


def test_a_confirmation_leaves_other_reconfigurations_alone():
    overrides = Overrides(SubscriptionTable().quota)
    overrides.assume(NEW, [A.hash], RECONFIGURATION)
    overrides.assume(NEW, [B.hash], OTHER)
    overrides.confirm(NEW, RECONFIGURATION)
    assert overrides.assumed_of(NEW) == {B.hash}


def test_a_digest_that_crosses_rec_requests_no_snapshot():
    core, link = core_of_two()
    core.routing.assume_subscribed(link, [B], RECONFIGURATION)
    beacon = [(0, link.link_token, core.received_position(link), digest_of(()))]
    core.routing.digests_received(1, beacon)
    assert not sent(core, wire.Resync)
    core.routing.confirm_assumed(link, RECONFIGURATION)
    core.routing.digests_received(1, beacon)
    assert sent(core, wire.Resync)


def test_backfill_does_not_reach_before_the_start():
    core, _ = core_of_two()
    core.routing.start()
    core.env.time += 10.0
    core.routing.add_link(NEW)
    assert core.routing.links[NEW].missed_since == 100.0


def test_a_forwarded_request_keeps_its_start_time():
    core, link = core_of_two()
    core.routing.add_link(NEW)
    core.routing.handle_sub(link, [A], 500)
    (sub,) = sent(core, wire.Sub)
    assert 500 <= sub.since <= 501


@pytest.mark.parametrize("forwarding", ["identity", "merging"])
def test_a_request_is_passed_on_for_a_filter_that_is_already_announced(forwarding):
    core, link = core_of_two(forwarding=forwarding)
    core.routing.add_link(NEW)
    core.env.time += 100.0
    core.routing.handle_sub(link, [A], None)
    core.sent.clear()
    core.routing.handle_sub(link, [A], 500)
    (sub,) = sent(core, wire.Sub)
    assert 500 <= sub.since <= 501


def test_backfill_is_also_requested_on_the_first_subscribers_link():
    core, link = core_of_two()
    core.routing.add_link(NEW)
    core.routing.handle_sub(NEW, [A], None)
    core.sent.clear()
    core.routing.handle_sub(link, [A], 500)
    (sub,) = sent(core, wire.Sub)
    assert 500 <= sub.since <= 501


def test_a_repeated_sub_and_a_snapshot_trigger_backfill():
    for ask in (
        lambda routing, link: (routing.handle_sub(link, [A], None), routing.handle_sub(link, [A], 500)),
        lambda routing, link: routing.replace_entries(link, [A]),
    ):
        core, link = core_of_two()
        core.clients.publish("c", {"kind": "a"})
        ask(core.routing, link)
        core.receive(link, wire.EventRequest(1))
        assert len(core.env.of_kind("backfilled")) == 1
        assert len(sent(core, wire.Late)) == 1


def test_a_late_event_keeps_aging_in_the_cache():
    core, link = core_of_two()
    event = wire.Event(7, 1, 1, 0.0, 0, {"kind": "a"}, b"")
    core.routing._late_received(link, wire.Late(4000, event))
    core.env.time += 1.0
    core.routing.add_link(NEW)
    core.routing.handle_sub(NEW, [A], round(5 / SINCE_UNIT))
    core.link_handlers[wire.EventRequest](NEW, wire.EventRequest(1))
    (late,) = sent(core, wire.Late)
    assert late.age >= 5000


def test_a_cancelled_withdrawal_requests_backfill_from_the_earliest_time():
    announced = AnnouncedFilters()
    announced.announce(A, 10.0, None)
    announced.take_subscriptions()
    announced.withdraw(A.hash)
    announced.announce(A, 20.0, 5.0)
    announced.announce(B, 20.0, 3.0)
    assert announced.take_subscriptions() == ({A.hash: A, B.hash: B}, 3.0)


def test_a_filter_announced_alongside_held_ones_requests_backfill():
    core, link = core_of_two()
    core.routing.handle_sub(link, [A], None)
    core.routing.add_link(NEW, [A.hash])
    core.sent.clear()
    core.routing.handle_sub(link, [parse("kind exists")], None)
    (sub,) = sent(core, wire.Sub)
    assert sub.since


def test_a_restarted_broker_asks_as_far_back_as_a_neighbor_has_asked_it():
    core, link = core_of_two()
    core.routing.start()
    for ago in (3000, 1000):
        core.routing.handle_sub(link, [A], ago)
    core.routing.add_link(NEW)
    assert core.routing.links[NEW].missed_since == 70.0


def test_a_planned_link_requests_no_backfill_and_a_reset_link_requests_it_again():
    core, link = core_of_two()
    core.routing.handle_sub(link, [A], None)
    core.routing.add_planned_link(NEW)
    for _ in range(2):
        core.routing.handle_sub(link, [A], 500)
    core.routing.reset_backfill(NEW)
    core.routing.handle_sub(link, [A], 400)
    assert [sub.since for sub in sent(core, wire.Sub)] == [None, 500, 400]


def test_a_filter_that_does_not_fit_the_table_still_gets_its_backfill(monkeypatch):
    monkeypatch.setattr(capacity, "TABLE_ENTRIES", 0)
    core, link = core_of_two()
    core.clients.publish("c", {"kind": "a"})
    core.routing.handle_sub(link, [A], 500)
    assert sent(core, wire.BackfillOffer) == [wire.BackfillOffer(((0, 1, 1, 100.0),), ((parse("*").hash, 1),))]
