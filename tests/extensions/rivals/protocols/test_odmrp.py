"""ODMRP's forwarding group and its replies. Host 0 is the source."""

import pytest

from roamcast.extensions.rivals.protocols.odmrp import JoinReply
from tests.node.support.strategies.baseline_world import BaselineWorld

MEMBER = "kind = 'a'"


def network(hosts, *chains, subscribers, **config):
    return BaselineWorld("odmrp", hosts, *chains, subscribers=subscribers, **config)


def test_the_packets_on_a_still_chain_equal_a_count_by_hand():
    world = network(5, range(5), subscribers={2: MEMBER, 3: MEMBER})
    for _ in range(20):  # the events at 0, 3.2 and 6.4 s are queries
        world.send(0, wait=0.4, kind="a")
    world.run(30)
    assert world.delivered[2] == world.delivered[3] == list(range(20))
    assert sum(record["amount"] for record in world.of_kind("counted")) == 3 * 5
    assert world.traffic() == {
        "STRATEGY_CONTROL:JoinReply": 3 * 3,  # from hosts 3, 2 and 1
        "STRATEGY_EVENT": 3 * 5 + 17 * 3,  # all hosts repeat a query, and hosts 1 and 2 the other events
    }


def test_a_node_leaves_the_forwarding_group_after_three_intervals():
    world = network(3, range(3), subscribers={2: MEMBER}, odmrp_refresh=1.0)
    world.send(0, kind="a")
    world.brokers[2].unsubscribe("app", MEMBER)
    world.run(1.9)
    world.send(0, wait=0.4, kind="a")
    for senders in ([0, 1], [0]):  # at 2.8 and 3.2 s
        world.forget()
        world.send(0, wait=0.4, kind="a")
        assert world.broadcasters() == senders


def test_the_next_query_finds_a_new_path():
    world = network(4, range(3), subscribers={2: MEMBER}, odmrp_refresh=1.0)
    world.send(0, wait=0.6, kind="a")
    world.unlink(1, 2)
    world.link(0, 3, 2)
    for _ in range(3):
        world.send(0, wait=0.6, kind="a")
    assert world.delivered[2] == [0, 2, 3]


@pytest.mark.parametrize(("outage", "replies", "delivered"), [(0.06, 2, [0, 1]), (0.5, 4, [0])])
def test_a_reply_is_repeated_until_the_next_hop_replies(outage, replies, delivered):
    world = network(4, range(3), (2, 3), subscribers={2: MEMBER})
    world.hears[2].remove(1)
    world.send(0, wait=outage, kind="a")
    world.link(1, 2)
    world.run(1)
    world.send(0, kind="a")
    assert [sender for sender, _ in world.control(JoinReply)].count(2) == replies
    assert world.delivered[2] == delivered


def test_groups_have_their_own_meshes_and_other_conditions_apply_on_delivery():
    world = network(5, (2, 1, 0, 3, 4), subscribers={2: "kind = 'a' and n > 0", 4: "to = 4"})
    world.send(0, kind="a")
    world.send(0, to=4)
    world.forget()
    world.send(0, kind="a")
    world.send(0, to=4)
    assert world.broadcasters() == [0, 1, 0, 3]
    assert (world.delivered[2], world.delivered[4]) == ([2], [1, 3])
