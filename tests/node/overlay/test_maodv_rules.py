"""Rules of the tree one by one, each by the very message that it is about: histories reach some of them too seldom."""

from __future__ import annotations

import pytest

from roamcast.node import wire
from roamcast.node.overlay.maodv.join import PROMPT_HOPS, WALK
from roamcast.node.overlay.maodv.merge import DEEP, FORWARDS, OFFERS, REPEAT, TRIES, Heard, Offer
from roamcast.node.overlay.maodv.repair import Candidate
from roamcast.node.types import Peer
from tests.node.overlay.test_maodv import LINE, quiet

RING = [(0, 1), (1, 2), (2, 3), (3, 4), (4, 0)]


def relayed(core):
    """From now on what the node relays is noted, not sent."""
    sent = []
    core.relay.send = lambda to, message, failed=None, force=False: sent.append((to, message))
    return sent


def receives(core, sender, message):
    core.tree.relay_handlers[type(message)](Peer(sender, 1), message)


def beside():
    """A node of a ring, and its neighbor that is none of the tree's."""
    world = quiet(RING)
    return next(
        (core, other)
        for core in world.nodes.values()
        for other in world.adjacent[core.local.node]
        if other not in core.tree.links
    )


def request(hops, **fields):
    return wire.Rreq(
        **{
            "reconfiguration_id": None,
            "request": 7,
            "attempt": 1,
            "depth": 0,
            "former": hops[:1],
            "route": hops,
            "crossing": None,
            **fields,
        }
    )


def test_a_grant_of_a_join_that_timed_out_commits_nothing():
    """Premise of join.py: also where the next JOIN goes the same way."""
    world = quiet([(0, 1), (1, 2)])
    core, outcomes = world.nodes[0], []
    sent = relayed(core)
    core.tree.join.start((0, 1, 9), None, None, 3, outcomes.append)
    core.tree.join.cancel()
    core.tree.join.start((0, 1, 9), None, None, 3, outcomes.append)
    first, second = (message.request for _, message in sent)
    receives(core, 1, wire.Grant(first, (0, 1, 9), (9,), 77))
    assert not outcomes and core.tree.parent is None and core.drops["late"] == 1
    receives(core, 1, wire.Grant(second, (0, 1, 9), (9,), 77))
    assert outcomes == ["joined"] and core.tree.parent == 1


def test_activate_turns_a_pointer_only_over_the_very_link():
    core = quiet(LINE).nodes[1]
    link = core.tree.links[0]
    sent = relayed(core)
    receives(core, 0, wire.Activate(None, (), (0, 1, 2, 3), 77, link.link_token ^ 1))
    assert core.tree.parent == 0 and core.drops["not_parent"] == 1 and type(sent[0][1]) is wire.Leave
    receives(core, 0, wire.Activate(None, (), (0, 1, 2, 3), 77, link.link_token))
    assert core.tree.parent == 2


def test_a_join_is_granted_once():
    core = quiet(LINE).nodes[1]
    sent = relayed(core)
    receives(core, 9, wire.Join(5, None, (), (9, 1), ()))
    for _ in range(2):
        receives(core, 0, wire.Grant(5, (9, 1), (1, 0), 0))
    assert [type(message) for _, message in sent] == [wire.Join, wire.Grant] and core.drops["unasked"] == 1


def test_a_walk_has_an_end():
    core = quiet(LINE).nodes[1]
    sent = relayed(core)
    walk = (*range(100, 100 + WALK - 2), 2)
    receives(core, 2, wire.Join(5, None, (), (99, 100), walk))
    assert isinstance(sent[-1][1], wire.Refuse) and sent[-1][1].reason == "far"


@pytest.mark.parametrize(
    ("sender", "route", "walk", "reason"),
    [
        (1, (99, 1), (1,), "gone"),  # a walk comes from a child; 1 is the parent
        (3, (99, 100), (100, 2, 3), "met"),
        (9, (99, 9, 2, 3), (), "gone"),
    ],
)  # on the seeker's side a JOIN goes down the tree; 9 is not the parent
def test_a_join_that_cannot_have_come_so_is_refused(sender, route, walk, reason):
    core = quiet(LINE).nodes[2]
    sent = relayed(core)
    receives(core, sender, wire.Join(5, None, (), route, walk))
    assert [(to, type(message), message.reason) for to, message in sent] == [(sender, wire.Refuse, reason)]


@pytest.mark.parametrize(("attempt", "deeper", "answer"), [(1, 0, wire.Rrep), (1, 1, wire.Rreq), (2, 1, wire.Rrep)])
def test_the_depth_rule_holds_for_the_first_attempt(attempt, deeper, answer):
    """cugola-murphy-picco-mobile-environment, 5.1.1: who is deeper than the seeker passes the request up."""
    core, other = beside()
    sent = relayed(core)
    core.tree.search.request_heard(Peer(other, 1), request((other,), attempt=attempt, depth=core.tree.depth - deeper))
    assert [(type(message), to) for to, message in sent] == [
        (answer, other if answer is wire.Rrep else core.tree.parent)
    ]


def test_whoever_is_below_the_seeker_does_not_reply():
    core, other = beside()
    sent = relayed(core)
    core.tree.search.request_heard(Peer(other, 1), request((core.tree.parent, other), depth=9))
    assert not sent


def test_a_request_alone_tells_the_far_end_of_the_loss():
    core = quiet(LINE).nodes[1]
    link = core.tree.links[2]
    relayed(core)
    core.tree.search.request_heard(
        Peer(2, 1), request((2,), reconfiguration_id=link._replace(link_token=link.link_token ^ 1))
    )
    assert link in core.open
    core.tree.search.request_heard(Peer(2, 1), request((2,), reconfiguration_id=link))
    assert link not in core.open


def test_an_orphan_asks_a_new_neighbor_at_once():
    core = quiet(LINE).nodes[2]
    core.tree.link_failed(core.tree.links[1], "channel")
    said = []
    core.broadcast = lambda *messages: said.extend(messages)
    core.tree.neighbor_up(Peer(9, 1))
    assert [type(message) for message in said] == [wire.Rreq]


# ---- the search
def seeking(**options):
    """A node whose parent is lost, and its requests so far and from now on, with their times; nobody hears them."""
    world = quiet(LINE, **options)
    core, said = world.nodes[2], []
    relayed(core)
    broadcast = core.broadcast

    def heard(*messages):
        said.extend((world.now, message) for message in messages if type(message) is wire.Rreq)
        if not any(type(message) is wire.Rreq for message in messages):
            broadcast(*messages)

    core.broadcast = heard
    core.tree.link_failed(core.tree.links[1], "channel")
    return world, core, said


def test_an_orphan_asks_so_often_each_time_longer_and_then_leads():
    world, core, said = seeking(request_attempts=3, request_wait=0.2)
    world.run(world.now + 3.0)
    assert [message.attempt for _, message in said] == [1, 2, 3]
    waits = [after - before for (before, _), (after, _) in zip(said, said[1:])]
    assert all(0.2 * 2**k <= wait <= 0.2 * 2**k * 1.2 for k, wait in enumerate(waits))
    assert ("abandoned", said[0][1].reconfiguration_id) in core.listener


def test_a_reply_to_an_earlier_repair_is_late():
    _, core, said = seeking()
    request = said[0][1].request
    for number in (request - 1, request):
        receives(core, 9, wire.Rrep(number, (2, 9), 1, 1, (9,), False))
    assert core.drops["late"] == 1 and len(core.tree.search._candidates) == 1


def test_of_unknown_paths_the_shallow_one_is_the_nearest():
    _, core, _ = seeking()
    shallow, deep = (Candidate((2, 9), (9, 50), depth, False) for depth in (1, 3))
    assert core.tree.search._distance(shallow) < core.tree.search._distance(deep)


def test_a_request_goes_so_far_and_no_farther():
    world = quiet(LINE, request_hops=2)
    core, said = world.nodes[1], []
    core.broadcast = lambda *messages: said.extend(messages)
    for hops in ((101, 0), (100, 101, 0)):
        core.tree.search.request_heard(Peer(0, 1), request(hops))
    world.run(world.now + 0.01)
    assert [message.route for message in said if type(message) is wire.Rreq] == [(101, 0, 1)]


# ---- beacons and merges
def test_whoever_gives_a_link_up_tells_its_far_end():
    core = quiet(LINE).nodes[2]
    sent = relayed(core)
    link = core.tree.links[3]
    core.tree.link_failed(link, "channel")
    assert sent == [(3, wire.Leave(link.link_token))]


def test_what_tells_nothing_new_of_the_leader_keeps_nobody_waiting():
    """Else a beacon that goes round in a cycle would keep it alive."""
    world = quiet(LINE)
    tree = world.nodes[2].tree
    heard, leader = tree._news_at, wire.Leader(tree.leader, tree.leader_epoch, tree.sequence, 2, False, (1, 9, 0))
    world.run(world.now + 0.1)
    for more, news in ((0, False), (1, True)):
        tree.link_handlers[wire.Leader](tree.links[1], leader._replace(sequence=leader.sequence + more))
        assert tree.root_path == (2, 1, 9, 0) and (tree._news_at > heard) == news


def test_a_new_child_is_told_the_place_of_its_parent_unless_that_knows_none():
    for known in (True, False):
        core, told = quiet(LINE).nodes[1], []
        if not known:
            core.tree.set_parent(0)
        core.send = lambda links, message: told.append(type(message))
        core.tree.gain(9, 77, parent=False)
        assert told == [wire.Leader] * known


def offers(core):
    """From now on what this node offers is noted, not passed up."""
    found = []
    core.tree.merge._rise = found.append
    return found


def test_one_of_two_trees_gives_in_and_to_none_that_seeks():
    core, other = beside()
    found = offers(core)
    later = core.tree.leader + 1
    for heard in (Heard(later, 1, False), Heard(later, DEEP, True)):
        core.tree.merge.hello_received(other, heard)
    assert not found
    core.tree.merge.hello_received(other, Heard(later, DEEP, False))
    assert [message.leader for message in found] == [later]


def test_who_has_another_leader_compares_its_neighbors_anew():
    core, other = beside()
    found = offers(core)
    core.tree.merge._heard[other] = Heard(core.tree.leader + 1, DEEP, False)
    core.tree.merge.changed()
    assert not found
    core.tree.merge._leader = None  # as when it had none
    core.tree.merge.changed()
    assert len(found) == 1


def test_offers_come_from_children_and_so_many_are_passed_up():
    world = quiet(LINE)
    core = world.nodes[1]
    found = offers(core)
    receives(core, 0, wire.Offer(7, 1, 9, (0,)))
    assert not found and core.drops["bad_route"] == 1
    for far in range(10, 12 + FORWARDS):
        receives(core, 2, wire.Offer(7, 1, far, (2,)))
    assert len(found) == FORWARDS
    world.run(world.now + REPEAT + 0.01)
    receives(core, 2, wire.Offer(7, 1, 9, (2,)))
    assert len(found) == FORWARDS + 1


def test_a_leader_keeps_so_many_offers_takes_the_nearest_and_asks_again_who_was_busy():
    world = quiet(LINE)
    core, asked = world.nodes[0], []
    core.tree.join.start = lambda route, reconfiguration_id, path, hops, answered: asked.append((route, answered))
    for number in range(OFFERS + 1):
        core.tree.merge._gather(Offer(7, 50 - number, (0, 100 + number)))
    assert len(core.tree.merge._offers) == OFFERS and core.drops["many_offers"] == 1
    world.run(world.now + 3.0)
    asked[0][1]("busy")
    world.run(world.now + 3.0)
    assert [route for route, _ in asked] == [(0, 100 + OFFERS - 1)] * 2


def test_a_merge_ends_after_so_many_failed_joins():
    world = quiet(LINE)
    core, tried = world.nodes[0], []
    core.tree.join.start = lambda route, reconfiguration_id, path, hops, answered: (
        tried.append(route),
        answered("timeout"),
    )
    for number in range(TRIES + 2):
        core.tree.merge._gather(Offer(7, number, (0, 100 + number)))
    world.run(world.now + 3.0)
    assert tried == [(0, 100 + number) for number in range(TRIES)]


@pytest.mark.parametrize(("hops", "factor"), [(3, 1), (4 * PROMPT_HOPS, 4)])
def test_the_timeout_of_a_join_grows_with_a_long_route(hops, factor):
    world = quiet([(0, 1), (1, 2)])
    core, started, ended = world.nodes[0], world.now, []
    relayed(core)
    core.tree.join.start((0, 1, 9), None, None, hops, lambda outcome: ended.append((outcome, world.now - started)))
    world.run(started + 5 * core.config.join_wait)
    assert ended == [("timeout", pytest.approx(factor * core.config.join_wait))]
