"""The leases of covered patterns at one broker, which has links to the nodes 1 and 2. Times are in seconds."""

from types import SimpleNamespace

import pytest

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.gossip.covered import LEASE, CoveredPatterns
from roamcast.extensions.papers.gossip.push import Push
from roamcast.node.core.routing.table import digest_of
from roamcast.node.filters import parse
from roamcast.node.filters.cover_index import CoverIndex
from tests.node.support.recovery.recovery_harness import RecoveryHarness, link

NARROW, WIDE, OTHER = parse("x > 5"), parse("x > 3"), parse("y > 0")


class Node(RecoveryHarness):
    """`changes` has the time and the hash of each pattern that was added or has expired."""

    def __init__(self):
        super().__init__(Push, gossip_interval=10.0)
        self.table.cover = CoverIndex()
        self.changes = []
        ctx = SimpleNamespace(endpoint=self, channels=self, table=self.table, tree_links=lambda: [link(1), link(2)])
        self.covered = CoveredPatterns(ctx, self._changed, lambda pattern: self._changed(pattern.hash))
        self.covered.start()
        assert self.take_sent() == [((1, 2), wire.PatternDigest(digest_of(())))]

    def _changed(self, key):
        self.changes.append((self.time, key))

    def add(self, hop, subscription):
        self.table.add(hop, subscription)
        self.covered.entry_added(subscription.hash)

    def receive(self, neighbor, message):
        self.covered.link_handlers[type(message)](link(neighbor), message)

    def take(self, wait):
        self.run(wait)
        return self.take_sent()


@pytest.mark.parametrize("order", [1, -1], ids=["local first", "cover first"])
def test_a_covered_local_filter_is_flooded_and_renewed_until_its_client_leaves_and_then_expires(order):
    node = Node()
    for hop, subscription in [("c", NARROW), ("c", OTHER), (link(2), WIDE), (link(1), parse("x > 9"))][::order]:
        node.add(hop, subscription)
    flood = [((neighbor,), wire.Patterns((NARROW,), (LEASE - 1,))) for neighbor in (1, 2)]
    assert [node.take(wait) for wait in (1, 98, 2)] == [flood, [], flood]
    assert (node.covered.links_for(NARROW.hash), node.covered.covered_by(WIDE.hash)) == ([link(2)], [NARROW.hash])
    node.table.remove("c", NARROW.hash)
    assert node.take(LEASE) == []
    assert node.changes == [(0, NARROW.hash), (100 + LEASE, NARROW.hash)]
    assert (node.covered.matching({"x": 9}), node.covered.covered_by(WIDE.hash)) == (set(), [])


def test_a_neighbors_patterns_go_on_once_with_their_remaining_leases_and_again_after_a_renewal():
    node = Node()
    message = wire.Patterns((NARROW, OTHER), (120, 9000))
    node.receive(1, message)
    node.receive(2, message)
    assert node.take(45) == [((2,), wire.Patterns((NARROW, OTHER), (119, LEASE - 1)))]
    node.receive(2, wire.Patterns((NARROW, OTHER), (130, LEASE)))
    assert node.take(1) == [((1,), wire.Patterns((NARROW,), (129,)))]
    node.receive(1, wire.PatternDigest(digest_of([NARROW.hash, OTHER.hash])))
    node.receive(2, wire.PatternDigest(digest_of([NARROW.hash])))
    assert node.take(1) == [((2,), wire.Patterns((NARROW, OTHER), (128, LEASE - 47)))]
