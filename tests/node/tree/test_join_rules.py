"""The joins that pass through one node, each of them more than once."""

import pytest

from roamcast.node import wire
from roamcast.node.tree import join
from roamcast.node.tree.state import MAX_PATH
from roamcast.node.types import LinkId
from tests.node.support.overlay.lone_tree import CHILD, HIGH, LEADER, LOCAL, PARENT, LoneTree


def granted_link(node, near_end, request=1, lost=None, path=(), route=None):
    """Let the node grant a join whose new link ends at it, and return that link."""
    node.receive(near_end, wire.Join(request, lost, path, route or (near_end, LOCAL), (), 0))
    ((to, grant),) = node.take(wire.Grant)
    assert to == near_end
    return LinkId.between(near_end, LOCAL, grant.link_token)


def activate(node, link):
    near_end = link.other_end(LOCAL)
    node.receive(near_end, wire.Activate(None, (), (near_end, LOCAL), link.link_token, link.link_token, 0))


def test_a_grant_opens_its_link_once():
    node = LoneTree()
    for request in range(2):
        link = granted_link(node, 9, request)
        activate(node, link)
        activate(node, link)
        assert node.listener == [("gained", link)]
        assert not node.take(wire.Leave)
        node.receive(9, wire.Leave(link.link_token))
        activate(node, link)
        assert node.listener == [("gained", link), ("lost", link)]
        assert node.take(wire.Leave) == [(9, wire.Leave(link.link_token))]
        assert node.drops == {"unsolicited": 1}
        node.forget_output()


def test_each_grant_expires_after_the_longest_possible_join():
    node = LoneTree()
    lifetime = node.config.join_wait * (MAX_PATH + join.MAX_WALK) / join.HOPS_PER_TIMEOUT
    for request in range(2):
        link = granted_link(node, 9, request)
        node.run(lifetime - 0.01)
        assert node.tree.link_pending(link)
        node.run(0.02)
        assert not node.tree.link_pending(link)


def test_the_latest_grants_stay_valid_after_many_times_more_than_the_node_remembers():
    node = LoneTree()
    links = [granted_link(node, 9, request) for request in range(3 * join.MAX_INCOMING)]
    assert list(filter(node.tree.link_pending, links)) == links[-join.MAX_INCOMING :]
    links = [granted_link(node, near_end) for near_end in range(100, 100 + 3 * join.MAX_NEAR_ENDS)]
    assert list(filter(node.tree.link_pending, links)) == links[-join.MAX_NEAR_ENDS :]


def test_walks_pass_again_after_each_exchange_but_not_those_from_before_it():
    node = LoneTree()
    node.attach()
    route = (9, CHILD)
    for request in (10, 20):
        node.receive(CHILD, wire.Join(request, None, (), route, (CHILD,), HIGH * request))
        node.tree.join.block_walks()
        node.receive(CHILD, wire.Join(request + 1, None, (), route, (CHILD,), HIGH * request))
        node.tree.join.unblock_walks()
        node.receive(CHILD, wire.Join(request + 2, None, (), route, (CHILD,), HIGH * request))
        assert [message.request for _, message in node.take(wire.Join)] == [request, request + 2]
        for number in (request, request + 2):
            node.receive(PARENT, wire.Grant(number, route, (CHILD, LOCAL, PARENT), 0, HIGH * request))
        refused = [(to, message.request, message.reason) for to, message in node.take(wire.Refuse)]
        assert refused == [(CHILD, request + 1, "busy"), (CHILD, request, "busy")]
        assert [(to, message.request) for to, message in node.take(wire.Grant)] == [(CHILD, request + 2)]


@pytest.mark.parametrize("ending", ["joined", "timeout", "gone", "met"])
def test_each_join_ends_once_and_frees_the_root_for_the_joins_of_others(ending):
    node = LoneTree()
    for _ in range(2):
        node.lead()
        outcomes = []
        node.tree.join.start((LOCAL, 2), None, None, 1, outcomes.append)
        message, _ = node.wait_for(wire.Join)
        node.receive(9, wire.Join(1, None, (), (9, LOCAL), (), node.tree.height.value + 1))
        assert [refusal.reason for _, refusal in node.take(wire.Refuse)] == ["busy"]
        if ending == "joined":
            node.grant(message)
        elif ending == "gone":
            node.give_up[wire.Join]()
        elif ending == "met":
            node.refuse(message, "met")
        node.run(1)
        node.give_up[wire.Join]()
        assert outcomes == [ending]
        assert node.tree.join.pending is None


def test_a_leader_gives_up_only_a_slow_join_of_its_own_for_that_of_another_root():
    node = LoneTree()
    for _ in range(2):
        node.lead()
        outcomes = []
        node.tree.join.start((LOCAL, 2), None, None, 100, outcomes.append)
        for request, answer in enumerate((wire.Refuse, wire.Grant)):
            node.run(0.3)
            node.receive(9, wire.Join(request, None, (), (9, LOCAL), (), node.tree.height.value + 1))
            assert node.take(answer)
        assert outcomes == ["timeout"]


@pytest.mark.parametrize("direction", ["down", "up"])
def test_a_join_that_the_next_hop_does_not_acknowledge_is_refused(direction):
    node = LoneTree()
    for _ in range(2):
        node.attach()
        if direction == "down":
            sender, message = PARENT, wire.Join(1, None, (), (PARENT, LOCAL, CHILD, 9), (), HIGH)
        else:
            sender, message = CHILD, wire.Join(1, None, (), (9, CHILD), (CHILD,), HIGH)
        node.receive(sender, message)
        node.give_up[wire.Join]()
        assert [(to, refusal.reason) for to, refusal in node.take(wire.Refuse)] == [(sender, "gone")]
        assert (PARENT in node.tree.links) == (direction == "down")


@pytest.mark.parametrize("way", ["far_end", "replaced"])
def test_the_far_old_end_closes_each_lost_link_before_it_reports_the_replacement(way):
    node = LoneTree()
    for request in range(2):
        node.attach()
        lost = node.tree.links[CHILD]
        if way == "far_end":
            path = (CHILD, 9, LOCAL)
            new = granted_link(node, 9, request, lost, path, route=path)
            activate(node, new)
            expected = [("replaced", lost, new, path, role) for role in ("new_far", "old_far")] + [("gained", new)]
        else:
            path = (CHILD, LEADER, PARENT, LOCAL)
            new = LinkId(LEADER, CHILD, 77)
            node.receive(PARENT, wire.Replaced(lost, new, path))
            expected = [("replaced", lost, new, path, "old_far")]
        assert node.listener == [("lost", lost), *expected]
        assert not node.take(wire.Replaced)


def test_a_node_on_the_path_reports_and_forwards_each_replacement():
    node = LoneTree()
    node.attach()
    for token in (77, 78):
        message = wire.Replaced(LinkId(PARENT, 9, token), LinkId(CHILD, 9, token), (9, CHILD, LOCAL, PARENT))
        node.receive(CHILD, message)
        assert node.listener == [("replaced", *message, "on_path")]
        assert node.take(wire.Replaced) == [(PARENT, message)]
        node.forget_output()


def test_a_join_without_a_first_hop_fails_at_once_unless_it_is_cancelled():
    node = LoneTree()
    outcomes = []
    for is_cancelled in (False, True, False):
        node.tree.join.start((LOCAL, 20), None, None, 1, outcomes.append)
        if is_cancelled:
            node.tree.join.cancel()
        node.run(0)
    assert outcomes == ["gone"] * 2


def test_a_root_rises_just_enough_for_each_join_that_it_grants():
    node = LoneTree()
    node.lead()
    for height in (HIGH, 2 * HIGH):
        node.receive(CHILD, wire.Join(1, None, (), (8, 9, 20), (20, CHILD), height))
        assert node.take(wire.Grant) == [(CHILD, wire.Grant(1, (8, 9, 20), (20, CHILD, LOCAL), 0, height))]
        assert node.tree.height.value == height + 4


def test_each_activation_passes_down_the_route_and_reverses_the_parent_pointer():
    node = LoneTree()
    for height in (HIGH, 2 * HIGH):
        uplink = node.attach()
        route = (PARENT, LOCAL, CHILD, 9)
        refusal = wire.Refuse(1, route, (9,), "met")
        node.receive(CHILD, refusal)
        assert node.take(wire.Refuse) == [(PARENT, refusal)]
        message = wire.Activate(LinkId(LEADER, PARENT, 1), (), route, 77, uplink.link_token, height)
        node.receive(PARENT, message)
        downlink = node.tree.links[CHILD]
        assert node.take(wire.Activate) == [(CHILD, message._replace(over=downlink.link_token))]
        assert (node.tree.parent, node.tree.height.value) == (CHILD, height + 1)
        assert node.listener == [("replaced", message.reconfiguration_id, LinkId(CHILD, 9, 77), None, "on_path")]
        node.give_up[wire.Activate]()
        assert downlink not in node.open


@pytest.mark.parametrize(("max_links", "keeps_uplink"), [(2, False), (3, True)])
def test_a_reversal_that_cannot_continue_starts_a_repair_and_frees_the_link_for_a_parent(max_links, keeps_uplink):
    node = LoneTree(max_links=max_links)
    for _ in range(2):
        uplink = node.attach(children=(CHILD, 8))
        node.receive(PARENT, wire.Activate(None, (), (PARENT, LOCAL, 20), 77, uplink.link_token, 0))
        assert node.take(wire.Rreq)
        assert (uplink in node.open) == keeps_uplink


def test_a_full_node_grants_a_join_only_to_a_neighbor_whose_link_it_replaces():
    node = LoneTree(max_links=2)
    node.attach()
    granted_link(node, CHILD)
    node.receive(9, wire.Join(1, None, (), (9, LOCAL), (), 0))
    assert [(to, refusal.reason) for to, refusal in node.take(wire.Refuse)] == [(9, "gone")]


def test_a_walk_whose_next_node_is_on_its_route_is_refused():
    node = LoneTree()
    node.attach()
    node.receive(CHILD, wire.Join(1, None, (), (PARENT, CHILD), (CHILD,), HIGH))
    assert [(to, refusal.reason) for to, refusal in node.take(wire.Refuse)] == [(CHILD, "met")]


@pytest.mark.parametrize(
    "message",
    [
        wire.Join(1, None, (), (LOCAL,), (), 0),
        wire.Join(1, None, (), (9, LOCAL), (), 0),
        wire.Join(1, None, (), (CHILD, LOCAL, CHILD), (), 0),
        wire.Join(1, None, (), (9, 8), (CHILD,), 0),
        wire.Grant(1, (9, CHILD), (CHILD,), 77, 0),
        wire.Grant(1, (CHILD, LOCAL), (LOCAL,), 77, 0),
        wire.Grant(1, (PARENT, LOCAL, 9), (9,), 77, 0),
        wire.Refuse(1, (LOCAL,), (), "met"),
        wire.Refuse(1, (PARENT, LOCAL, CHILD), (9,), "met"),
        wire.Activate(None, (), (9, LOCAL), 77, 77, 0),
        wire.Replaced(LinkId(LOCAL, 9, 1), LinkId(LOCAL, 9, 2), (9, LOCAL)),
        wire.Replaced(LinkId(LOCAL, 9, 1), LinkId(LOCAL, 9, 2), (CHILD, LOCAL)),
        wire.Rrep(1, (LOCAL, 9), 1, 1, (9,), False, 1),
        wire.Rrep(1, (LOCAL, CHILD), 0, 1, (CHILD,), False, 1),
        wire.Rrep(1, (LOCAL, CHILD), 2, 1, (CHILD,), False, 1),
        wire.Rrep(1, (LOCAL, CHILD), 1, 1, (9,), False, 1),
        wire.Rreq(None, 1, 1, 0, (9,), (9, CHILD), None),
        wire.Rreq(None, 1, 1, 0, (9,), (9, CHILD), 2),
        wire.Rreq(None, 1, 1, 0, (9,), (*range(20, 37), CHILD), 1),
        wire.Offer(9, 1, LOCAL, (CHILD,), 1),
        wire.Offer(9, 1, CHILD, (CHILD,), 1),
    ],
    ids=lambda message: message.name,
)
def test_a_message_whose_route_contradicts_its_way_is_dropped(message):
    node = LoneTree()
    node.attach()
    node.receive(CHILD, message)
    assert (node.drops, node.sent, node.listener) == ({"bad_route": 1}, [], [])
