"""The route discovery of one node. Each test repeats its repair, and expects the same of the second one."""

import pytest

from roamcast.node import wire
from roamcast.node.repair import Candidate, maodv
from roamcast.node.repair.etx import BUSY_BACKOFF, EtxRepair
from roamcast.node.tree import discovery
from roamcast.node.tree.state import TreeState
from roamcast.node.types import Peer
from tests.node.support.overlay.lone_tree import CHILD, HIGH, LEADER, LOCAL, PARENT, LoneTree

FIRST_WAIT = 0.165  # s for the replies to the first broadcast; each further attempt waits twice as long
REPLY_WINDOW = EtxRepair.reply_window
UNANSWERED = ("elected", 3, 1.155)


def reply(node, request, far_end, depth=1, seeking=False, cost=1):
    path = (far_end,) if seeking else (far_end, LEADER)
    node.receive(far_end, wire.Rrep(request.request, (LOCAL, far_end), 1, depth, path, seeking, cost))


def start_repair(node):
    """Attach the node, let it lose its parent, and return its route request."""
    node.attach()
    node.lose_parent()
    request, _ = node.wait_for(wire.Rreq)
    return request


def request_of(orphan, number=1, route=None):
    return wire.Rreq(None, number, 1, 9, (orphan, PARENT, LEADER), route or (orphan,), None)


@pytest.mark.parametrize("selection", ["etx", "nearest"])
def test_each_repair_joins_its_own_best_candidate_and_names_its_own_lost_link(selection):
    node = LoneTree(parent_selection=selection)
    for best, other in ((2, 3), (4, 6)):
        lost = node.attach()
        node.lose_parent()
        request, _ = node.wait_for(wire.Rreq)
        assert (request.reconfiguration_id, request.attempt, request.former) == (lost, 1, (LOCAL, PARENT, LEADER))
        assert selection == "etx" or request.depth == 2
        reply(node, request, other, depth=2)
        node.run(0.01)
        reply(node, request, best)
        join, waited = node.wait_for(wire.Join)
        assert waited == pytest.approx(node.tree.repair.reply_window - 0.01)
        assert (join.route, join.reconfiguration_id) == ((LOCAL, best), lost)
        assert join.path == (LOCAL, best, LEADER, PARENT)
        new = node.grant(join)
        assert node.tree.links[node.tree.parent] == new
        node.run(2)
        assert node.recorded("repair_started") == [{"reconfiguration_id": str(lost), "cause": "repair"}]
        assert node.endings() == [("joined", 1, node.tree.repair.reply_window)]
        assert not node.take(wire.Join) + node.take(wire.Rreq)


def test_each_unanswered_repair_makes_all_attempts_with_new_request_numbers():
    node = LoneTree()
    numbers = set()
    for _ in range(2):
        lost = node.attach()
        node.lose_parent()
        node.run(30)
        requests = [request for _, request in node.take(wire.Rreq)]
        numbers |= {request.request for request in requests}
        assert [request.attempt for request in requests] == [1, 1, 2, 3]
        assert node.endings() == [UNANSWERED]
        assert node.listener == [("lost", lost), ("abandoned", lost)]
        assert node.tree.state is TreeState.LEADER
    assert len(numbers) == 8


def test_a_reply_to_the_previous_repair_is_late_but_one_to_the_previous_attempt_is_not():
    node = LoneTree()
    previous = start_repair(node)
    for _ in range(2):
        first = start_repair(node)
        reply(node, previous, 2)
        assert node.drops == {"late": 1}
        previous, _ = node.wait_for(wire.Rreq)
        reply(node, first, 3)
        join, _ = node.wait_for(wire.Join)
        assert join.route == (LOCAL, 3)


def test_each_repair_asks_the_likely_parents_first_and_selects_once_all_have_replied():
    node = LoneTree()
    for likely in ([2, 3], [4], [3, 6], [2], [4], [6]):  # more repairs than one attempt has joins
        node.attach()
        for neighbor in likely:
            node.hear_hello(neighbor)
        node.lose_parent()
        asked = node.take(wire.Rreq)
        assert [(to, request.attempt) for to, request in asked] == [(neighbor, 0) for neighbor in likely]
        for neighbor, request in asked:
            node.run(0.001)
            assert not node.take(wire.Join)
            reply(node, request, neighbor)
        join, waited = node.wait_for(wire.Join)
        assert (join.route, waited) == ((LOCAL, likely[0]), 0)
        node.grant(join)
        node.run(1)


@pytest.mark.parametrize(
    ("status", "age", "etx", "is_asked"),
    [
        ({"depth": 3}, 0.625, 2.75, True),
        ({"depth": 4}, 0, 1, False),
        ({"seeking": True}, 0, 1, False),
        ({}, 0.7, 1, False),
        ({}, 0, 3, False),
    ],
)
def test_a_likely_parent_is_shallow_has_a_leader_and_was_heard_lately_over_a_fair_link(status, age, etx, is_asked):
    node = LoneTree()
    node.attach()
    node.lossy[2] = etx
    for neighbor in (2, PARENT, CHILD, LEADER):
        node.hear_hello(neighbor, **status)
    node.run(age)
    assert node.tree.parents.alternatives() == ([LEADER, 2] if is_asked else [LEADER] * (etx == 3))


def test_silent_likely_parents_are_followed_by_a_broadcast_whose_first_reply_shortens_the_wait():
    node = LoneTree()
    for _ in range(2):
        node.attach()
        node.hear_hello(2)
        node.lose_parent()
        node.take(wire.Rreq)
        request, waited = node.wait_for(wire.Rreq)
        assert (request.attempt, waited) == (1, node.config.request_wait / 2)
        reply(node, request, 3)
        assert node.wait_for(wire.Join)[1] == REPLY_WINDOW


def test_each_attempt_has_its_own_candidates_and_its_own_share_of_joins():
    node = LoneTree()
    for _ in range(2):
        request = start_repair(node)
        for far_ends in ([2, 3, 4, 6, 8], [3, 4, 6, 8, 9], [4, 6, 8, 9, 20]):
            for far_end in far_ends:
                reply(node, request, far_end)
            for number, far_end in enumerate(far_ends[: maodv.JOINS_PER_ATTEMPT]):
                join, waited = node.wait_for(wire.Join)
                assert (join.route[1], waited) == (far_end, 0 if number else REPLY_WINDOW)
                node.refuse(join, "met")
            if request.attempt < 3:
                request, _ = node.wait_for(wire.Rreq, within=0)
        assert node.endings() == [("elected", 3, pytest.approx(3 * REPLY_WINDOW))]


def test_each_attempt_has_room_for_as_many_candidates_as_the_first():
    node = LoneTree()
    for _ in range(3):
        request = start_repair(node)
        for far_end in range(20, 21 + discovery.MAX_CANDIDATES):
            reply(node, request, far_end)
        assert node.drops == {"many_replies": 1}


@pytest.mark.parametrize("sign", ["request", "join"])
def test_only_the_repair_that_has_met_a_higher_orphan_ends_early(sign):
    node = LoneTree()
    for _ in range(2):
        start_repair(node)
        if sign == "request":
            node.overhear(9, request_of(9))
        else:
            node.receive(9, wire.Join(1, None, (), (9, LOCAL), (), HIGH))
        node.run(6)
        assert node.endings() == [("elected", 1, FIRST_WAIT)]
        start_repair(node)
        node.run(6)
        assert node.endings() == [UNANSWERED]


def test_an_orphan_that_has_met_a_higher_one_goes_on_while_it_finds_a_leader():
    node = LoneTree()
    request = start_repair(node)
    node.overhear(9, request_of(9))
    reply(node, request, 2)
    join, _ = node.wait_for(wire.Join)
    node.refuse(join, "gone")
    node.run(2)
    assert node.endings() == [("elected", 2, REPLY_WINDOW + 2 * FIRST_WAIT)]


def test_a_candidate_without_a_leader_comes_last_and_does_not_shorten_the_wait():
    node = LoneTree()
    for _ in range(2):
        request = start_repair(node)
        reply(node, request, 2, depth=0, seeking=True)
        node.run(0.1)
        reply(node, request, 3, depth=5)
        join, waited = node.wait_for(wire.Join)
        assert (join.route, waited) == ((LOCAL, 3), REPLY_WINDOW)
        node.refuse(join, "busy")
        join, waited = node.wait_for(wire.Join)
        assert (join.route, waited) == ((LOCAL, 2), BUSY_BACKOFF)


def test_slow_joins_end_each_repair_at_its_deadline():
    node = LoneTree()
    for _ in range(2):
        request = start_repair(node)
        for far_end in (2, 3):
            reply(node, request, far_end, depth=100)
        node.run(10)
        assert node.endings() == [("elected", 1, 1.26 + 6)]


@pytest.mark.parametrize("ending", ["adopted", "suspended"])
def test_a_repair_that_ends_from_outside_ignores_the_grant_of_its_join(ending):
    node = LoneTree()
    for _ in range(2):
        node.tree.suspended = False
        request = start_repair(node)
        reply(node, request, 2)
        join, _ = node.wait_for(wire.Join)
        if ending == "adopted":
            node.tree.set_parent(CHILD)
        else:
            node.tree.suspend()
        node.grant(join)
        node.run(2)
        assert node.drops == {"late": 1}
        assert node.endings() == [("joined" if ending == "adopted" else "elected", 1, REPLY_WINDOW)]
        assert ("abandoned", request.reconfiguration_id) in node.listener


def test_a_new_neighbor_is_asked_only_while_the_orphan_has_no_candidate():
    node = LoneTree()
    for _ in range(2):
        request = start_repair(node)
        node.parts.neighbor_up(Peer(9, 1))
        assert len(node.take(wire.Rreq)) == 1
        reply(node, request, 2)
        node.parts.neighbor_up(Peer(9, 1))
        assert not node.take(wire.Rreq)


def test_each_request_is_answered_once_even_after_more_requests_than_the_node_remembers():
    node = LoneTree()
    node.lead()
    node.lossy[9] = 1.5
    for number in range(3 * discovery.MAX_SEEN_REQUESTS):
        for _ in range(2):
            node.overhear(9, request_of(9, number))
        assert node.take(wire.Rrep) == [(9, wire.Rrep(number, (9, LOCAL), 1, 0, (LOCAL,), False, 3))]
        node.run(0.125)


def test_a_descendant_forwards_the_first_replies_to_each_request_and_then_only_better_ones():
    node = LoneTree()
    node.attach()
    for number in range(3 * discovery.MAX_SEEN_REQUESTS):
        for depth, cost in ((4, 1), (5, 1), (4, 1), (3, 2), (3, 1), (3, 1)):
            node.receive(2, wire.Rrep(number, (PARENT, LOCAL, 2), 2, depth, (2,), False, cost))
        forwarded = [(to, message.depth, message.cost) for to, message in node.take(wire.Rrep)]
        assert forwarded == [(PARENT, 4, 1), (PARENT, 5, 1), (PARENT, 3, 1)]


@pytest.mark.parametrize(("neighbors", "backoff"), [(32, 0), (33, 0.495), (200, 1.5)])
def test_an_orphan_in_a_dense_cell_backs_off_after_each_unanswered_join(neighbors, backoff):
    node = LoneTree()
    node.neighbors = dict.fromkeys(range(20, 20 + neighbors))
    request = start_repair(node)
    for far_end in (20, 21, 22):
        reply(node, request, far_end)
    node.wait_for(wire.Join)
    for _ in range(2):
        node.give_up[wire.Join]()
        assert node.wait_for(wire.Join)[1] == backoff


@pytest.mark.parametrize(
    ("selection", "order"), [("etx", [20, 21, 22, 23, 24, 25]), ("nearest", [22, 21, 23, 20, 24, 25])]
)
def test_candidates_are_tried_in_the_order_of_the_parent_selection(selection, order, monkeypatch):
    monkeypatch.setattr(maodv, "JOINS_PER_ATTEMPT", 6)
    node = LoneTree(parent_selection=selection)
    request = start_repair(node)
    for route, depth, path, seeking in [
        ((25,), 1, (25, 40), True),
        ((24,), 0, (24,), True),
        ((23, 30, 31), 1, (31, LEADER), False),  # the replier is two hops above the far end
        ((22,), 2, (22, PARENT), False),
        ((21,), 1, (21, LEADER), False),
        ((20,), 0, (20,), False),  # in another tree
    ]:
        node.receive(CHILD, wire.Rrep(request.request, (LOCAL, CHILD, *route), 2, depth, path, seeking, 1))
    for far_end in order:
        join, _ = node.wait_for(wire.Join)
        assert join.route == (LOCAL, CHILD, far_end)
        node.refuse(join, "met")


@pytest.mark.parametrize(
    ("route", "crossing", "is_forwarded"),
    [
        ((9, 20, CHILD), 1, True),
        ((9, 20, 21, CHILD), 1, False),
        ((*range(20, 35), CHILD), 15, True),
        ((*range(20, 36), CHILD), 16, False),
    ],
)
def test_a_request_climbs_a_limited_number_of_hops(route, crossing, is_forwarded):
    node = LoneTree(request_hops=3)
    node.attach()
    request = wire.Rreq(None, 1, 1, 1, route[:1], route, crossing)
    node.receive(CHILD, request)
    assert node.sent == [(PARENT, request._replace(route=(*route, LOCAL)))] * is_forwarded


def enter(node, state):
    """Bring the node into a state. Its root is LOCAL or 4."""
    node.attach(leader=4)
    match state:
        case TreeState.LEADER:
            node.lead()
        case TreeState.ORPHAN:
            node.lose_parent()
        case TreeState.ATTACHING:
            node.tree.set_parent(CHILD)
        case TreeState.DETACHED:
            node.hear_beacon(leader=4, seeking=True)
    assert node.tree.state is state
    node.forget_output()


RESPONSES = {  # to a lower orphan, a higher one, and a higher one that was nearer to the leader than this node
    TreeState.LEADER: ["reply", "reply", "reply"],
    TreeState.MEMBER: ["reply", "reply", "forward"],
    TreeState.ORPHAN: [None, "seeking", "seeking"],
    TreeState.DETACHED: [None, "seeking", "seeking"],
    TreeState.ATTACHING: [None, None, None],
}


@pytest.mark.parametrize("state", TreeState)
def test_the_response_to_a_request_in_each_state(state):
    node = LoneTree()
    for first in (0, 10):
        enter(node, state)
        responses = []
        for number, (orphan, depth) in enumerate([(2, 9), (9, 9), (9, 1)], first):
            node.overhear(orphan, request_of(orphan, number)._replace(depth=depth))
            replies = ["seeking" if message.seeking else "reply" for _, message in node.take(wire.Rrep)]
            forwarded = ["forward" for _ in node.take(wire.Rreq)]
            responses += replies + forwarded or [None]
        assert responses == RESPONSES[state]


@pytest.mark.parametrize(("depth", "answer", "burst"), [(9, wire.Rrep, 16), (1, wire.Rreq, 5)])
def test_each_burst_of_requests_gets_as_many_responses_as_the_first(depth, answer, burst):
    node = LoneTree()
    for first in (0, 100):
        node.attach()
        for number in range(first, first + 70):
            node.overhear(9, request_of(9, number)._replace(depth=depth))
        assert len(node.take(answer)) == burst  # each costs three tokens, because nine neighbors may respond
        assert node.drops == {"many_requests": 70 - burst}
        node.run(10)


@pytest.mark.parametrize(
    ("etx", "other_etx", "conditions", "switches"),
    [
        (2.25, 1.25, "", True),
        (2.25, 1.5, "", False),
        (2, 1, "", False),
        (2, 1, "fading", True),
        (2, 1.25, "fading", False),
        (2, 1, "fading loaded", False),
        (3.75, 1, "loaded", False),
        (4, 1, "loaded", True),
        (4, 1, "loaded busy", False),
        (4, 1, "detached", False),
    ],
)
def test_a_poor_parent_link_is_given_up_for_a_much_better_one(etx, other_etx, conditions, switches):
    node = LoneTree()
    node.attach()
    node.hear_hello(2)
    node.hear_beacon(seeking="detached" in conditions)
    node.lossy = {PARENT: etx, 2: other_etx}
    node.is_fading = lambda neighbor: "fading" in conditions
    node.relay.was_quiet = lambda: "loaded" not in conditions
    node.relay.is_busy = lambda: "busy" in conditions
    node.tree.repair.on_parent_check()
    assert [lost["reason"] for lost in node.recorded("link_lost")] == ["lossy"] * switches


def test_without_repair_an_orphan_becomes_a_leader_at_once():
    node = LoneTree(repair=False)
    lost = node.attach()
    node.hear_hello(2)
    node.lose_parent()
    assert (node.take(wire.Rreq), node.endings()) == ([], [("elected", 0, 0)])
    assert (node.tree.state, node.listener) == (TreeState.LEADER, [("lost", lost), ("abandoned", lost)])


def test_the_two_likely_parents_are_those_with_the_lowest_sum_of_depth_and_cost():
    node = LoneTree()
    node.attach()
    node.lossy = {2: 2.0, 3: 1.5, 6: 1.25}
    for neighbor, depth in [(2, 0), (3, 1), (4, 3), (6, 1), (8, 1)]:
        node.hear_hello(neighbor, depth=depth)
    assert node.tree.parents.alternatives() == [8, 6]


def test_a_leaderless_likely_parent_does_not_forestall_the_broadcast():
    node = LoneTree()
    node.attach()
    node.hear_hello(2)
    node.lose_parent()
    ((_, request),) = node.take(wire.Rreq)
    reply(node, request, 2, seeking=True)
    assert node.wait_for(wire.Rreq)[0].attempt == 1
    assert not node.take(wire.Join)


def test_congestion_stretches_the_waits_of_a_repair():
    node = LoneTree(request_wait=0.2)
    node.relay.slowdown = lambda: 3.0
    node.attach()
    node.hear_hello(2)
    node.lose_parent()
    node.take(wire.Rreq)
    assert [node.wait_for(wire.Rreq)[1] for _ in range(4)] == [0.3, 0.075, 0.585, 0.66]


def test_a_descendant_repeats_a_request_later_under_congestion():
    node = LoneTree()
    node.attach()
    for number, (slowdown, jitter) in enumerate([(1.0, 0.002), (3.0, 0.018)]):
        node.relay.slowdown = lambda slowdown=slowdown: slowdown
        node.overhear(PARENT, request_of(PARENT, number))
        assert node.wait_for(wire.Rreq) == (request_of(PARENT, number, route=(PARENT, LOCAL)), jitter)


def test_a_reply_names_the_repliers_depth_and_its_path_up_to_the_orphans_former_ancestors():
    node = LoneTree()
    node.attach()
    node.lossy[CHILD] = 2.0  # which is not the new link
    node.receive(CHILD, wire.Rreq(None, 33, 1, 4, (9, 8, PARENT, LEADER), (9, 20, CHILD), 1))
    assert node.sent == [(CHILD, wire.Rrep(33, (9, 20, CHILD, LOCAL), 1, 2, (LOCAL, PARENT), False, 1))]


def test_a_candidate_is_as_deep_as_its_far_end_and_not_as_the_replier():
    offered = discovery.candidate_of(wire.Rrep(1, (LOCAL, CHILD, 20, 21, 22), 2, 6, (22, 23), False, 3))
    assert offered == Candidate((LOCAL, CHILD, 20), (20, 21, 22, 23), 8, False, 3)
