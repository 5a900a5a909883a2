"""The search for a spare link at node 0, whose path to the root is 0, 1, 9. Times are in seconds."""

from types import SimpleNamespace

import pytest

from roamcast.node import wire
from roamcast.node.base.interfaces import TreeStatus
from roamcast.node.link.quality import Quality
from roamcast.node.overlay.exchange.spare_search import Scope, SpareSearch, decode_quality, encode_quality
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

    def exchange(self, cycle, old):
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
