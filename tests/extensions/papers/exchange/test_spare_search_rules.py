"""The search for a spare link at node 0, whose path to the root is 0, 1, 9. Times are in seconds."""

from types import SimpleNamespace

import pytest

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.exchange.spare_search import Scope, SpareSearch, decode_quality, encode_quality
from roamcast.node.core.base.interfaces import TreeStatus
from roamcast.node.core.link.quality import Quality
from roamcast.node.types import LinkId, Peer
from tests.node.support.roaming_peers import IdealChannels

UPLINK, DOWNLINK = LinkId(0, 1, 1), LinkId(0, 2, 1)
CYCLE = (0, 1, 9, 5)
SCOUT = wire.Scout(1, (5, 9), 0, 0, encode_quality(0.0))  # of a neighbor in another branch


class Searcher(IdealChannels):
    """Stands in for the tree, the neighbor table and the exchanger."""

    def __init__(self, **config):
        super().__init__(**config)
        self.two_way = dict.fromkeys(range(1, 9))
        self.root_path = (0, 1, 9)
        self.links = {1: UPLINK, 2: DOWNLINK}
        self.repairing = self.busy = False
        self.exchanges = []
        self.results = []
        router = SimpleNamespace(send=self.unicast)
        qualities = SimpleNamespace(of_neighbor=lambda node: Quality(0.5, "beacons"))
        self.search = SpareSearch(self, self, router, self, qualities, self)

    def status(self):
        return TreeStatus(9, 2, 1, self.repairing)

    def exchange(self, cycle, old, done=None):
        self.exchanges.append((cycle, old))

    def start(self):
        """Begin a search, and return its number."""
        self.search.replace_link(UPLINK, 0.0, [Scope(0, 0.1), Scope(3, 0.1)], self.results.append)
        return self.broadcasts[-1][1].request

    def offer(self, request, cycle=CYCLE, quality=0.5):
        self.search.routed_handlers[wire.Spare]((cycle[-1], 0), wire.Spare(request, cycle, encode_quality(quality), 1))


def test_a_reply_to_the_previous_search_does_not_count_for_the_next():
    node = Searcher()
    first = node.start()
    node.run(1)
    second = node.start()
    node.offer(first, (0, 1, 9, 6), quality=1.0)
    node.offer(second)
    node.run(1)
    assert (node.results, node.exchanges, node.drops) == ([None, CYCLE], [(CYCLE, 0)], ["late"])


@pytest.mark.parametrize("has_offer", [False, True])
def test_a_search_ends_without_an_exchange_if_its_link_was_replaced_meanwhile(has_offer):
    node = Searcher()
    request = node.start()
    if has_offer:
        node.offer(request)
    node.links[1] = LinkId(0, 1, 2)
    node.run(1)
    assert (node.results, node.exchanges, len(node.broadcasts)) == ([None], [], 1)


def test_a_search_waits_for_another_search_an_exchange_and_a_repair():
    node = Searcher()
    node.start()
    assert not node.search.is_idle
    node.run(1)
    for node.busy, node.repairing in [(True, False), (False, True), (False, False)]:
        assert node.search.is_idle == (not node.busy and not node.repairing)


@pytest.mark.parametrize("obstacle", [None, "repair", "stop", "full", "weak"])
def test_a_node_offers_a_spare_link_only_if_it_could_take_it(obstacle):
    node = Searcher(max_links=2 if obstacle == "full" else 3)
    node.repairing = obstacle == "repair"
    node.search.offers_spares = obstacle != "stop"
    scout = SCOUT._replace(flaw=encode_quality(0.6)) if obstacle == "weak" else SCOUT
    node.search.hop_handlers[wire.Scout](Peer(5, 1), scout)
    node.run(1)
    assert node.sent == ([] if obstacle else [((0, 5), wire.Spare(1, (5, 9, 1, 0), 50, 2))])


def test_a_quality_keeps_its_hundredths_within_the_range_of_a_byte():
    decoded = [decode_quality(encode_quality(quality)) for quality in (2.0, 0.25, -0.3, -9.0)]
    assert decoded == pytest.approx([1.0, 0.25, -0.3, -1.55])


def test_a_scope_with_neighbors_asks_only_them_and_a_leaf_tries_no_further_scope():
    node = Searcher()
    del node.links[2]
    node.search.replace_link(UPLINK, 0.25, [Scope(2, 0.1, (6, 5)), Scope(3, 0.1)], node.results.append)
    node.run(1)
    scout = wire.Scout(1, (0, 1, 9), 0, 2, 75)
    assert (node.sent, node.broadcasts, node.results) == ([(6, scout), (5, scout)], [], [None])


@pytest.mark.parametrize(("quality_below", "is_taken"), [(0.75, True), (0.65, False)])
def test_a_spare_link_further_down_must_make_up_for_its_hops_and_is_taken_by_its_own_end(quality_below, is_taken):
    node = Searcher()
    request = node.start()
    node.offer(request, quality=0.5)
    cycle = (3, 2, 0, 1, 9, 6)
    node.search.routed_handlers[wire.Spare]((6, 3, 2, 0), wire.Spare(request, cycle, encode_quality(quality_below), 1))
    node.run(1)
    assert node.sent == [((0, 2, 3), wire.TakeSpare(request, cycle))] * is_taken
    assert node.exchanges == [(CYCLE, 0)] * (not is_taken)


def test_a_descendant_repeats_each_scout_once_within_its_reach_and_takes_one_spare_link_for_it():
    node = Searcher()
    for request, reach in [(7, 1), (7, 1), (8, 0)]:
        node.search.hop_handlers[wire.Scout](Peer(1, 1), wire.Scout(request, (1, 9), 0, reach, 80))
    node.run(1)
    assert node.broadcasts == [(0.002, wire.Scout(7, (0, 1, 9), 1, 1, 80))]
    for request in (7, 7, 8):
        node.search.routed_handlers[wire.TakeSpare]((1, 0), wire.TakeSpare(request, CYCLE))
    assert (node.exchanges, node.drops) == ([(CYCLE, 1)], ["unsolicited"] * 2)


@pytest.mark.parametrize(("path", "route"), [((5, 6, 7, 9), (0, 5, 6)), ((5, 6, 1, 9), (0, 5, 6)), ((5, 1, 9), None)])
def test_a_spare_link_for_a_descendant_goes_back_to_the_searcher_unless_it_is_in_its_subtree(path, route):
    node = Searcher()
    node.search.hop_handlers[wire.Scout](Peer(5, 1), SCOUT._replace(path=path, below=1, reach=3))
    node.run(1)
    assert [to for to, _ in node.sent] == ([route] if route else [])
