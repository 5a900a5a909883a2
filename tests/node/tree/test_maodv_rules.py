"""Individual MAODV rules, driven by single messages. Random histories rarely reach some of them."""

import pytest

from roamcast.node import wire
from roamcast.node.core.link.congestion import MAX_SLOWDOWN
from roamcast.node.repair import Candidate
from roamcast.node.tree.join import HOPS_PER_TIMEOUT, MAX_WALK
from roamcast.node.tree.merge import (
    DEPTH_LIMIT,
    MAX_BUSY_RETRIES,
    MAX_FAILURES,
    MAX_OFFERS,
    OFFER_WINDOW,
    OFFERS_PER_WINDOW,
    Offer,
)
from roamcast.node.types import LinkId, Peer
from tests.node.support.overlay.maodv_world import LINE, converged

HIGH = 2**40  # above every node
RING = [(0, 1), (1, 2), (2, 3), (3, 4), (4, 0)]


def relayed(core):
    """Intercept the node's relayed messages, and return the list that collects them."""
    sent = []
    core.relay.send = lambda to, message, failed=None, force=False: sent.append((to, message))
    return sent


def receives(core, sender, message):
    core.tree.relay_handlers[type(message)](Peer(sender, 1), message)


def non_tree_neighbors():
    """Return a node of a ring and its non-tree neighbor."""
    world = converged(RING)
    return next(
        (core, other)
        for core in world.nodes.values()
        for other in world.adjacent[core.local.node]
        if other not in core.tree.links and core.tree.parent is not None
    )


def request(route, **fields):
    return wire.Rreq(None, 7, 1, 0, route[:1], route, None)._replace(**fields)


def test_a_grant_for_an_expired_join_commits_nothing():
    """join.py relies on this, even if the next JOIN takes the same route."""
    world = converged([(0, 1), (1, 2)])
    core = world.nodes[0]
    outcomes = []
    sent = relayed(core)
    core.tree.join.start((0, 1, 9), None, None, 3, outcomes.append)
    core.tree.join.cancel()
    core.tree.join.start((0, 1, 9), None, None, 3, outcomes.append)
    first, second = (message.request for _, message in sent)
    receives(core, 1, wire.Grant(first, (0, 1, 9), (9,), 77, 0))
    assert not outcomes
    assert core.tree.parent is None
    assert core.drops["late"] == 1
    receives(core, 1, wire.Grant(second, (0, 1, 9), (9,), 77, 0))
    assert outcomes == ["joined"]
    assert core.tree.parent == 1


def test_activate_is_accepted_only_over_the_parent_link():
    core = converged(LINE).nodes[1]
    link = core.tree.links[0]
    sent = relayed(core)
    receives(core, 0, wire.Activate(None, (), (0, 1, 2, 3), 77, link.link_token ^ 1, HIGH))
    assert core.tree.parent == 0
    assert core.drops["not_parent"] == 1
    assert type(sent[0][1]) is wire.Leave
    receives(core, 0, wire.Activate(None, (), (0, 1, 2, 3), 77, link.link_token, HIGH))
    assert core.tree.parent == 2


def test_a_node_that_has_risen_above_its_place_stops_the_reversal():
    core = converged(LINE).nodes[1]
    core.tree.height.raise_to(HIGH + 2)
    receives(core, 0, wire.Activate(None, (), (0, 1, 2, 3), 77, core.tree.links[0].link_token, HIGH))
    assert core.tree.parent is None


@pytest.mark.parametrize(("sender", "reply"), [(0, wire.Grant), (8, wire.Refuse)])
def test_only_the_grant_of_the_parent_raises_a_node(sender, reply):
    core = converged(LINE).nodes[1]
    sent = relayed(core)
    receives(core, sender, wire.Grant(5, (9, 2), (2, 1, sender), 0, HIGH))
    assert [type(message) for _, message in sent] == [reply]
    assert (core.tree.height.value == HIGH + 2) == (reply is wire.Grant)


def test_a_join_is_granted_once():
    core = converged(LINE).nodes[1]
    sent = relayed(core)
    receives(core, 9, wire.Join(5, None, (), (9, 1), (), HIGH))
    for _ in range(2):
        receives(core, 0, wire.Grant(5, (9, 1), (1, 0), 0, HIGH))
    assert [type(message) for _, message in sent] == [wire.Join, wire.Grant]
    assert core.drops["unsolicited"] == 1


def test_a_walk_has_a_maximum_length():
    core = converged(LINE).nodes[1]
    sent = relayed(core)
    walk = (*range(100, 100 + MAX_WALK - 2), 2)
    receives(core, 2, wire.Join(5, None, (), (99, 100), walk, HIGH))
    assert isinstance(sent[-1][1], wire.Refuse)
    assert sent[-1][1].reason == "far"


@pytest.mark.parametrize(
    ("sender", "route", "walk", "reason"),
    [
        (1, (99, 1), (1,), "gone"),  # a walk comes from a child; 1 is the parent
        (3, (99, 100), (100, 2, 3), "met"),
        (9, (99, 9, 2, 3), (), "gone"),
    ],
)  # on the orphan's side a JOIN goes down the tree; 9 is not the parent
def test_a_join_that_contradicts_the_tree_is_refused(sender, route, walk, reason):
    core = converged(LINE).nodes[2]
    sent = relayed(core)
    receives(core, sender, wire.Join(5, None, (), route, walk, 0))
    assert [(to, type(message), message.reason) for to, message in sent] == [(sender, wire.Refuse, reason)]


@pytest.mark.parametrize(("attempt", "deeper", "answer"), [(1, 0, wire.Rrep), (1, 1, wire.Rreq), (2, 1, wire.Rrep)])
def test_the_depth_rule_holds_for_the_first_attempt(attempt, deeper, answer):
    """cugola-murphy-picco-mobile-environment, 5.1.1: a node deeper than the orphan passes the request up."""
    core, other = non_tree_neighbors()
    sent = relayed(core)
    core.tree.discovery.on_broadcast_rreq(
        Peer(other, 1), request((other,), attempt=attempt, depth=core.tree.depth - deeper)
    )
    assert [(type(message), to) for to, message in sent] == [
        (answer, other if answer is wire.Rrep else core.tree.parent)
    ]


def test_descendants_of_the_orphan_do_not_reply():
    core, other = non_tree_neighbors()
    sent = relayed(core)
    core.tree.discovery.on_broadcast_rreq(Peer(other, 1), request((core.tree.parent, other), depth=9))
    assert not sent


def test_a_request_closes_the_lost_link_at_the_former_parent():
    core = converged(LINE).nodes[1]
    link = core.tree.links[2]
    relayed(core)
    core.tree.discovery.on_broadcast_rreq(
        Peer(2, 1), request((2,), reconfiguration_id=link._replace(link_token=link.link_token ^ 1))
    )
    assert link in core.open
    core.tree.discovery.on_broadcast_rreq(Peer(2, 1), request((2,), reconfiguration_id=link))
    assert link not in core.open


def test_an_orphan_asks_a_new_neighbor_at_once():
    core = converged(LINE).nodes[2]
    core.tree.link_failed(core.tree.links[1], "channel")
    broadcasts = []
    core.broadcast = lambda *messages: broadcasts.extend(messages)
    core.parts.neighbor_up(Peer(9, 1))
    assert [type(message) for message in broadcasts] == [wire.Rreq]


# ---- the search
def seeking(**options):
    """Return a world, an orphan, and the list of its intercepted route requests with their times."""
    world = converged(LINE, **options)
    core = world.nodes[2]
    broadcasts = []
    relayed(core)
    broadcast = core.broadcast

    def heard(*messages):
        broadcasts.extend((world.time, message) for message in messages if type(message) is wire.Rreq)
        if not any(type(message) is wire.Rreq for message in messages):
            broadcast(*messages)

    core.broadcast = heard
    core.tree.link_failed(core.tree.links[1], "channel")
    return world, core, broadcasts


def test_an_orphan_retries_with_backoff_and_then_elects_itself():
    world, core, broadcasts = seeking(request_attempts=3, request_wait=0.2, delay=(0.001, 0.002))
    world.run(world.time + 3.0)
    assert [message.attempt for _, message in broadcasts] == [1, 1, 2, 3]
    del broadcasts[1]  # the repetition within the first attempt
    waits = [after - before for (before, _), (after, _) in zip(broadcasts, broadcasts[1:])]
    assert all(0.2 * 2**k <= wait <= 0.2 * 2**k * 1.2 for k, wait in enumerate(waits))
    assert ("abandoned", broadcasts[0][1].reconfiguration_id) in core.listener


def test_a_reply_to_an_earlier_repair_is_late():
    _, core, broadcasts = seeking()
    request = broadcasts[0][1].request
    for number in (request - 1, request):
        receives(core, 9, wire.Rrep(number, (2, 9), 1, 1, (9,), False, 1))
    assert core.drops["late"] == 1
    assert len(core.tree.repair.search.candidates) == 1


@pytest.mark.parametrize("parent_selection", ["etx", "nearest"])
def test_in_another_tree_the_shallowest_candidate_wins(parent_selection):
    _, core, _ = seeking(parent_selection=parent_selection)
    shallow, deep = (Candidate((2, 9), (9, 50), depth, False, 1) for depth in (1, 3))
    repair = core.tree.repair
    assert repair.rank(repair.search, shallow) < repair.rank(repair.search, deep)


def test_requests_have_a_hop_limit():
    world = converged(LINE, request_hops=2)
    core = world.nodes[1]
    broadcasts = []
    core.broadcast = lambda *messages: broadcasts.extend(messages)
    for hops in ((101, 0), (100, 101, 0)):
        core.tree.discovery.on_broadcast_rreq(Peer(0, 1), request(hops))
    world.run(world.time + 0.1)
    assert [message.route for message in broadcasts if type(message) is wire.Rreq] == [(101, 0, 1)]


# ---- beacons and merges
def test_a_failed_link_is_closed_with_leave():
    core = converged(LINE).nodes[2]
    sent = relayed(core)
    link = core.tree.links[3]
    core.tree.link_failed(link, "channel")
    assert sent == [(3, wire.Leave(link.link_token))]


def test_only_a_fresh_beacon_resets_the_leader_timeout():
    """Otherwise a beacon that loops in a cycle would keep the cycle alive."""
    world = converged(LINE)
    tree = world.nodes[2].tree
    heard = tree._leader_heard_at
    leader = wire.Leader(tree.leader, tree.leader_epoch, tree.sequence, 2, False, (1, 9, 0), HIGH)
    world.run(world.time + 0.1)
    for more, fresh in ((0, False), (1, True)):
        tree.link_handlers[wire.Leader](tree.links[1], leader._replace(sequence=leader.sequence + more))
        assert tree.root_path == (2, 1, 9, 0)
        assert (tree._leader_heard_at > heard) == fresh


def test_a_new_child_gets_a_beacon_unless_the_parent_is_attaching():
    for known in (True, False):
        core = converged(LINE).nodes[1]
        sent = []
        if not known:
            core.tree.set_parent(0)
        core.send = lambda links, message: sent.append(type(message))
        core.tree.open_link(LinkId(1, 9, 77), parent=False)
        assert sent == [wire.Leader] * known


def offers(core):
    """Intercept the node's offers, and return the list that collects them."""
    found = []
    core.tree.merge._forward = found.append
    return found


def hello(leader, depth, seeking):
    return wire.Hello(1, 500, (), 0, leader, depth, seeking, ())


def test_a_higher_leader_is_joined_only_beyond_the_depth_limit():
    core, other = non_tree_neighbors()
    found = offers(core)
    later = core.tree.leader + 1
    for heard in (hello(later, 1, False), hello(later, DEPTH_LIMIT, True)):
        core.tree.merge.hello_received(other, heard)
    assert not found
    core.tree.merge.hello_received(other, hello(later, DEPTH_LIMIT, False))
    assert [message.leader for message in found] == [later]


def test_a_leader_change_rechecks_the_neighbors():
    core, other = non_tree_neighbors()
    found = offers(core)
    core.tree.merge._statuses[other] = hello(core.tree.leader + 1, DEPTH_LIMIT, False)
    core.tree.merge.tree_changed()
    assert not found
    core.tree.merge._leader = None  # as if it had no leader
    core.tree.merge.tree_changed()
    assert len(found) == 1


def test_offers_must_come_from_children_and_are_rate_limited():
    world = converged(LINE)
    core = world.nodes[1]
    found = offers(core)
    receives(core, 0, wire.Offer(7, 1, 9, (0,), 1))
    assert not found
    assert core.drops["bad_route"] == 1
    for far in range(10, 12 + OFFERS_PER_WINDOW):
        receives(core, 2, wire.Offer(7, 1, far, (2,), 1))
    assert len(found) == OFFERS_PER_WINDOW
    world.run(world.time + OFFER_WINDOW * MAX_SLOWDOWN)
    receives(core, 2, wire.Offer(7, 1, 9, (2,), 1))
    assert len(found) == OFFERS_PER_WINDOW + 1


def test_a_leader_limits_offers_selects_the_nearest_and_retries_if_busy():
    world = converged(LINE)
    core = world.nodes[0]
    asked = []
    core.tree.join.start = lambda route, reconfiguration_id, path, hops, answered: asked.append((route, answered))
    for number in range(MAX_OFFERS + 1):
        core.tree.merge._collect(Offer(False, 7, 50 - number, (0, 100 + number)))
    assert len(core.tree.merge._offers) == MAX_OFFERS
    assert core.drops["many_offers"] == 1
    world.run(world.time + 3.0)
    asked[0][1]("busy")
    world.run(world.time + 3.0)
    assert [route for route, _ in asked] == [(0, 100 + MAX_OFFERS - 1)] * 2


def test_a_merge_ends_after_max_failures():
    world = converged(LINE)
    core = world.nodes[0]
    tried = []
    core.tree.join.start = lambda route, reconfiguration_id, path, hops, answered: (
        tried.append(route),
        answered("timeout"),
    )
    for number in range(MAX_FAILURES + 2):
        core.tree.merge._collect(Offer(False, 7, number, (0, 100 + number)))
    world.run(world.time + 3.0)
    assert tried == [(0, 100 + number) for number in range(MAX_FAILURES)]


@pytest.mark.parametrize(("hops", "factor"), [(3, 1), (4 * HOPS_PER_TIMEOUT, 4)])
def test_the_timeout_of_a_join_grows_with_a_long_route(hops, factor):
    world = converged([(0, 1), (1, 2)])
    core = world.nodes[0]
    started = world.time
    ended = []
    relayed(core)
    core.tree.join.start((0, 1, 9), None, None, hops, lambda outcome: ended.append((outcome, world.time - started)))
    world.run(started + 5 * core.config.join_wait)
    assert ended == [("timeout", pytest.approx(factor * core.config.join_wait))]


def test_a_merge_ends_after_max_busy_retries():
    world = converged(LINE)
    tree = world.nodes[0].tree
    tried = []
    tree.join.start = lambda route, lost, path, hops, done: (tried.append(route), done("busy"))
    tree.merge._collect(Offer(False, 7, 1, (0, 100)))
    world.run(world.time + 10)
    assert len(tried) == 1 + MAX_BUSY_RETRIES


@pytest.mark.parametrize(("originator", "reply"), [(0, wire.Refuse), (9, wire.Grant)])
def test_an_orphan_grants_only_to_higher_ids(originator, reply):
    _, core, _ = seeking()
    sent = relayed(core)
    receives(core, originator, wire.Join(5, None, (), (originator, 2), (), HIGH))
    assert [type(message) for _, message in sent] == [reply]


@pytest.mark.parametrize("had_link", [True, False])
def test_the_far_end_closes_the_lost_link_and_acts_as_old_end_only_if_the_link_was_open(had_link):
    core = converged(LINE).nodes[0]
    sent = relayed(core)
    lost = core.tree.links[1] if had_link else LinkId(0, 1, 77)
    receives(core, 2, wire.Join(5, lost, (), (1, 2, 0), (), 0))
    core.tree.confirm_pending_link(LinkId(0, 2, sent[0][1].link_token))
    assert lost not in core.open
    assert [call[-1] for call in core.listener if call[0] == "replaced"] == ["new_far"] + ["old_far"] * had_link


def test_a_former_leader_continues_its_own_beacon_sequence():
    tree = converged(LINE).nodes[2].tree
    own = tree._own_sequence = 50
    tree.link_handlers[wire.Leader](tree.links[1], wire.Leader(9, 1, 0, 1, False, (1, 9), 0))
    tree.link_failed(tree.links[1], "channel")
    assert tree.sequence > own
