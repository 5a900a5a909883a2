"""Which changes of an announcement are broadcast, and when. Times are in seconds."""

import pytest

from roamcast.node import wire
from roamcast.node.core.link.airtime import broadcast_cost
from tests.node.support.strategies.announcing_node import AnnouncingNode, announcement


def overhear(node, sender, after, version):
    node.flood.overheard(sender, wire.HostFilters(5, 0, after, version, 0, b""))


@pytest.mark.parametrize(
    ("copies", "sent"),
    [
        pytest.param([(9, 1, 4)], [], id="reaches both"),
        pytest.param([(2, 0, 4)], [(5, 1, 4)], id="reaches one"),
        pytest.param([(2, 0, 4), (3, 0, 4)], [], id="each reaches one"),
        pytest.param([(9, 0, 3)], [(5, 3, 4)], id="a part reaches both"),
        pytest.param([(2, 0, 3), (3, 0, 4)], [(5, 1, 4)], id="only a part reaches one"),
        pytest.param([(9, 2, 4)], [(5, 1, 4)], id="leaves a gap"),
    ],
)
def test_a_flood_leaves_out_the_changes_that_overheard_copies_have_brought_to_all_who_lacked_them(copies, sent):
    node = AnnouncingNode()
    node.reach[9] = [2, 3]
    node.flood.spread(announcement(5, 4), 1, frozenset([2, 3]))
    for copy in copies:
        overhear(node, *copy)
    assert node.take() == sent


def test_any_copy_cancels_a_repair_unless_a_flood_waits_too():
    node = AnnouncingNode()
    changes = announcement(5, 4)
    node.flood.repair(changes, 4)
    assert node.take() == []
    node.flood.repair(changes, 1)
    overhear(node, 9, 0, 4)
    assert node.take() == []
    node.flood.spread(changes, 3, frozenset([2]))
    node.flood.repair(changes, 1)
    node.flood.spread(changes, 2, frozenset([3]))
    overhear(node, 3, 0, 4)
    assert node.take() == [(5, 1, 4)]


def test_hosts_share_a_datagram_and_the_next_leaves_its_airtime_to_each_nearby_host():
    node = AnnouncingNode(base_rate=1e6)
    node.nearby = frozenset(range(40))
    for host in (5, 6):
        node.flood.repair(announcement(host, 2), 0)
    node.run(0.05)
    node.flood.repair(announcement(7, 2), 0)
    node.run(1)
    (first_at, *first), (second_at, second) = node.broadcasts
    pause = 40 * broadcast_cost(sum(len(message.changes) for message in first), 1e6)
    assert [message.host for message in (*first, second)] == [5, 6, 7]
    assert (first_at, second_at) == pytest.approx((0.05, 0.1 + pause), abs=1e-4)
