"""Digests detect tables that disagree, and snapshots repair them."""

import pytest

from roamcast.node import wire
from roamcast.node.core.base import capacity
from roamcast.node.core.routing import resync
from roamcast.node.core.routing.table import digest_of
from roamcast.node.filters import parse
from roamcast.node.reconcile.timed import Timed
from tests.node.support.reconcile.lone_broker import LoneBroker
from tests.node.support.reconcile.tree_world import TreeWorld

GRAY = parse('kind = "gray"')


def damaged_pair():
    """Return two nodes whose tables disagree: node 1 has one extra filter and lacks another."""
    world = TreeWorld(2, edges=[(0, 1)])
    world.cores[0].attach("c")
    for i in range(100):
        world.cores[0].clients.subscribe("c", parse(f"x = {i}"))
    world.settle()
    link = world.links[frozenset((0, 1))]
    routing = world.cores[1].routing
    routing.remove_entry(link, parse("x = 7").hash)
    routing.add_entry(link, parse("y = 1"))
    return world, link


def hello(world, sender, receiver):
    world.cores[receiver].routing.digests_received(sender, world.cores[sender].routing.digests())


def test_a_digest_mismatch_is_repaired_by_a_snapshot():
    world, link = damaged_pair()
    hello(world, 0, 1)
    world.settle()
    held = world.cores[1].routing.table.filters_of(link)
    assert sorted(map(str, held.values())) == sorted(f"x = {i}" for i in range(100))
    assert world.cores[1].env.of_kind("table_resynced") == [{"link": str(link), "added": 1, "removed": 1}]
    kinds = [name for _, name, _ in world.cores[0].take_sent()]
    assert kinds.count("Snapshot") > 1
    hello(world, 0, 1)
    world.settle()
    assert world.cores[0].take_sent() == []


def test_equal_digests_request_no_snapshot():
    world = TreeWorld(2, edges=[(0, 1)])
    hello(world, 0, 1)
    hello(world, 1, 0)
    assert not any(core.sent for core in world.cores)


def test_a_digest_for_another_channel_position_is_not_compared():
    world, _ = damaged_pair()
    world.cores[0].clients.subscribe("c", parse("z = 1"))  # still on its way
    hello(world, 0, 1)
    assert not world.cores[1].take_sent()
    late = world.cores[0].routing.digests()
    world.settle()
    world.cores[0].clients.subscribe("c", parse("z = 2"))
    world.settle()
    world.cores[1].routing.digests_received(0, late)
    assert not world.cores[1].take_sent()
    hello(world, 0, 1)
    assert [name for _, name, _ in world.cores[1].take_sent()] == ["Resync"]


def test_requests_and_answers_are_rate_limited():
    world, link = damaged_pair()
    asked = []
    began = world.cores[1].env.time
    for _ in range(200):
        hello(world, 0, 1)  # never answered
        asked += [round(world.cores[1].env.time - began, 6) for _ in world.cores[1].take_sent()]
        world.cores[1].env.time += 1.0
    assert asked == [0.0, 5.0, *range(15, 200, 20)]
    core = world.cores[0]
    core.sent.clear()

    def ask():
        core.receive(link, wire.Resync(core.routing.links[link].position))
        return [message for _, _, message in core.take_sent()]

    snapshots = ask() + ask() + ask()
    assert [message.index for message in snapshots] == list(range(len(snapshots)))
    world.settle()
    assert not ask()
    core.env.time += resync.MIN_SNAPSHOT_INTERVAL
    assert len(ask()) == len(snapshots)


def test_a_closed_link_leaves_no_state():
    world, link = damaged_pair()
    routing = world.cores[1].routing
    routing.assume_subscribed(link, [GRAY], link)
    routing.remove_link(link)
    routing.confirm_assumed(link, link)
    assert link not in routing._resync._links
    assert not routing.has_unconfirmed(link)


def test_an_outdated_request_is_ignored():
    world, link = damaged_pair()
    core = world.cores[0]
    stale = core.routing.links[link].position
    core.clients.subscribe("c", parse("z = 3"))
    core.sent.clear()
    core.receive(link, wire.Resync(stale))
    assert not core.sent
    core.receive(link, wire.Resync(core.routing.links[link].position))
    assert {name for _, name, _ in core.take_sent()} == {"Snapshot"}


@pytest.mark.parametrize("sequence", [[1, 2], [0, 2], [0, 1, 1]])
def test_a_snapshot_with_a_gap_removes_nothing(sequence):
    world, link = damaged_pair()
    core = world.cores[1]
    before = dict(core.routing.table.filters_of(link))
    for part in sequence:
        core.receive(link, wire.Snapshot(part, part == 2, (GRAY,)))
    core.receive(link, wire.Snapshot(2, True, ()))
    assert core.routing.table.filters_of(link) == before | ({} if sequence[0] else {GRAY.hash: GRAY})


def test_a_sub_invalidates_a_partial_snapshot():
    world, link = damaged_pair()
    core = world.cores[1]
    core.receive(link, wire.Snapshot(0, False, ()))
    core.receive(link, wire.Sub((GRAY,), None))
    core.receive(link, wire.Snapshot(1, True, ()))
    assert GRAY.hash in core.routing.table.filters_of(link)


def test_an_empty_table_has_a_snapshot_too():
    world = TreeWorld(2, edges=[(0, 1)])
    link = world.links[frozenset((0, 1))]
    world.cores[1].routing.add_entry(link, GRAY)
    hello(world, 0, 1)
    world.settle()
    assert not world.cores[1].routing.table.filters_of(link)


def test_digests_rotate_when_they_exceed_a_beacon():
    world = TreeWorld(40, edges=[(0, node) for node in range(1, 40)])
    beacons = [world.cores[0].routing.digests() for _ in range(3)]
    assert all(len(digests) == 16 for digests in beacons)
    assert len({entry[0] for digests in beacons for entry in digests}) == 39


def linked_broker(*filters, **config):
    """Return a broker at 1,000 s, and a new link on which node 1 has subscribed to these filters."""
    broker = LoneBroker(Timed, **config)
    broker.wait(1000)
    link = broker.add_link(1, *filters)
    broker.forget_output()
    return broker, link


def answer_to_digest(broker, link, position, *filters, after=0.0, neighbor=0):
    broker.wait(after)
    digest = digest_of(subscription.hash for subscription in filters)
    broker.core.routing.digests_received(1, [(neighbor, link.link_token, position, digest)])
    return [message for _, _, message in broker.core.take_sent()]


@pytest.mark.parametrize("position", [0, 9], ids=["behind the last change", "ahead of the channel"])
def test_a_beacon_whose_position_never_agrees_is_compared_after_five_seconds(position):
    broker, link = linked_broker(GRAY)
    answers = [answer_to_digest(broker, link, position, after=wait) for wait in (20, 4.9, 0.2)]
    assert answers == [[], [], [wire.Resync(position)]]


def test_only_the_first_request_after_an_agreement_names_a_position():
    broker, link = linked_broker(GRAY)
    for _ in range(2):
        assert answer_to_digest(broker, link, 1, GRAY, after=30) == []
        assert answer_to_digest(broker, link, 1, neighbor=5) == []
        answers = [answer_to_digest(broker, link, 1, after=wait) for wait in (0, 5)]
        assert answers == [[wire.Resync(1)], [wire.Resync(resync.ANY_POSITION)]]


@pytest.mark.parametrize(("hello_interval", "limit"), [(0.25, 20), (2.0, 80)])
def test_a_link_without_an_agreeing_digest_for_forty_beacons_requests_a_snapshot(hello_interval, limit):
    broker, link = linked_broker(GRAY, hello_interval=hello_interval)
    answer_to_digest(broker, link, 1, GRAY, after=15)
    for wait, requests in [(limit - 1, 0), (2, 1)] * 2:
        broker.wait(wait)
        assert broker.core.routing.digests() == [(1, link.link_token, 0, digest_of(()))]
        assert broker.core.take_sent() == [(1, "Resync", wire.Resync(resync.ANY_POSITION))] * requests


def test_no_second_snapshot_leaves_while_the_first_is_unacknowledged():
    broker, link = linked_broker()
    for acknowledged, snapshots in [(0, 1), (0, 0), (1, 1)]:
        broker.core.interceptor.acknowledged_position = lambda link, position=acknowledged: position
        broker.wait(10)
        broker.core.receive(link, wire.Resync(resync.ANY_POSITION))
        assert broker.core.take_sent() == [(1, "Snapshot", wire.Snapshot(0, True, ()))] * snapshots
    assert broker.core.routing.digests() == [(1, link.link_token, 2, digest_of(()))]


def test_the_record_counts_the_changes_of_all_parts_and_an_equal_snapshot_leaves_none():
    filters = tuple(parse(f"x = {number}") for number in range(7))
    broker, link = linked_broker(*filters[:3])
    for _ in range(2):
        for index, part in enumerate([filters[2:5], filters[5:6], filters[6:]]):
            broker.core.receive(link, wire.Snapshot(index, index == 2, part))
    assert broker.core.env.of_kind("table_resynced") == [{"link": str(link), "added": 4, "removed": 2}]


def test_the_wildcard_for_an_early_part_that_did_not_fit_outlasts_the_last_part(monkeypatch):
    monkeypatch.setattr(capacity, "TABLE_ENTRIES", 1)
    broker, link = linked_broker(GRAY)
    broker.core.receive(link, wire.Snapshot(0, False, (parse("x = 1"),)))
    broker.core.receive(link, wire.Snapshot(1, True, ()))
    assert broker.core.routing.table.distinct() == [parse("*")]
