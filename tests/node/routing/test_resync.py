"""Digests detect tables that disagree, and snapshots repair them."""

from __future__ import annotations

import pytest

from roamcast.node import wire
from roamcast.node.filters import parse
from roamcast.node.routing import resync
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
