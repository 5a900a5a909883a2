"""An orphan's search for a parent. Broker 5 has lost its parent 3 at depth 2."""

import pytest

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.fixed_tree.repair import local_candidates
from roamcast.node.tree.join import MAX_WALK
from roamcast.node.types import LinkId
from tests.node.support.overlay.fixed_world import LoneBroker, contacts

LOST = LinkId(3, 5, 7)


def orphan(ancestors=(2, 1), cached=()):
    world = LoneBroker(3, leader_interval=60)
    world.neighbors.cache.learn(contacts(*cached))
    if ancestors is not None:
        world.on_link(3, wire.Relatives(contacts(*ancestors), contacts(5)))
    world.tree.close_link(LOST, "silent")
    return world


def answer(world, text, *referrals, path=()):
    """Answer the latest request, and return its recipient and its depth."""
    node, request = world.take(wire.AdoptRequest)[-1]
    world.receive(node, wire.AdoptReply(request.request, text, contacts(*referrals), path))
    return node, request.depth


def outcome(world):
    (started,) = world.of_kind("repair_started")
    (ended,) = world.of_kind("repair_ended")
    assert (
        started["reconfiguration_id"]
        == ended["reconfiguration_id"]
        == (str(LOST) if ended["cause"] == "repair" else None)
    )
    assert ended["seconds"] == pytest.approx(ended["t"] - started["t"], abs=1e-5)
    return ended["outcome"], ended["attempts"]


@pytest.mark.parametrize(("node", "order"), [(10, [1]), (12, [10, 1, 11]), (13, [11, 1, 10, 12])])
def test_an_orphan_asks_its_parent_in_the_heap_of_siblings_then_ancestors_then_lower_siblings(node, order):
    candidates = local_candidates(node, wire.Relatives(contacts(1), contacts(13, 12, 11, 10)))
    assert tuple(candidate.contact for candidate in candidates) == contacts(*order)


@pytest.mark.parametrize(
    ("ancestors", "cached", "depths"),
    [((2,), range(10, 20), [None, 2, 2, 2, 2]), ((2,), (), [None]), (None, [2], [2]), ((), [10], [])],
)
def test_four_cached_brokers_are_asked_last_unless_the_root_was_lost(ancestors, cached, depths):
    world = orphan(ancestors, cached)
    assert [answer(world, "reject")[1] for _ in depths] == depths
    assert outcome(world) == ("elected", len(depths))
    assert world.tree.has_leader


def test_a_failed_repair_abandons_the_lost_link():
    world = orphan([2])
    abandoned = []
    world.broker.core.abandoned = abandoned.append
    assert [request.lost for _, request in world.take(wire.AdoptRequest)] == [3]
    world.run(1)
    assert abandoned == [LOST]


def test_a_refused_merge_leaves_the_leader_as_it_was():
    world = LoneBroker()
    world.receive(6, wire.Ping(1, 0))
    answer(world, "reject")
    assert outcome(world) == ("refused", 1)


def test_a_busy_candidate_is_retried_five_times_with_backoff():
    world = orphan()
    for delay in (0.04, 0.08, 0.16, 0.32, 0.64):
        answer(world, "busy")
        world.run(delay - 0.001)
        assert not world.take(wire.AdoptRequest)
        world.run(0.002)
    assert [answer(world, "busy")[0] for _ in range(2)] == [2, 1]


def test_a_referral_keeps_the_depth_bound_only_upwards_and_never_leads_to_the_orphan():
    world = orphan(None, [10])
    assert [answer(world, *reply) for reply in [("up", 11), ("down", 12), ("down", 5)]] == [
        (10, 2),
        (11, 2),
        (12, None),
    ]
    assert outcome(world) == ("elected", 3)


@pytest.mark.parametrize(("delay", "requests"), [(0, MAX_WALK + 1), (0.5, 31)])
def test_endless_referrals_end_by_their_number_or_after_fifteen_seconds(delay, requests):
    world = orphan([2])
    for _ in range(requests):
        world.run(delay)
        answer(world, "down", 2)
    assert outcome(world) == ("elected", requests)


@pytest.mark.parametrize(("result", "asked_next"), [("joined", []), ("met", [1]), ("far", [1]), ("timeout", [9])])
def test_a_failed_join_is_retried_unless_it_would_close_a_loop_or_go_too_deep(result, asked_next):
    world = orphan()
    joins = []
    world.tree.join.start = lambda *arguments: joins.append(arguments)
    answer(world, "down", 9)
    answer(world, "accept", path=(9, 2))
    ((route, lost, _, hops, done),) = joins
    assert (route, lost, hops) == ((5, 9), LOST, 3)
    done(result)
    world.run(0.045)
    assert [node for node, _ in world.take(wire.AdoptRequest)] == asked_next
    if result == "joined":
        assert outcome(world) == ("joined", 2)
        assert [(record["parent"], record["referrals"]) for record in world.of_kind("adopted")] == [(9, 1)]


def test_an_accepted_orphan_joins_along_the_path_to_its_former_parent():
    world = orphan()
    joins = []
    world.tree.join.start = lambda *arguments: joins.append(arguments[:4])
    answer(world, "down", 9)
    answer(world, "accept", path=(9, 8, 2))
    assert joins == [((5, 9), LOST, (5, 9, 8, 2, 3), 4)]
