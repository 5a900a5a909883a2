"""The turns that a stopping broker gives its children, and a child's searches, on a channel that is twice as slow."""

from types import SimpleNamespace

import pytest

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.exchange.drain_links import MAX_FAILURES, LinkDrain, drains_links
from roamcast.extensions.papers.exchange.spare_search import MAX_REACH, MIN_QUALITY, Scope
from roamcast.node.config import NodeConfig
from roamcast.node.types import LinkId
from tests.node.support.roaming_peers import IdealChannels

UPLINK, FIRST, SECOND = (LinkId(0, neighbor, 1) for neighbor in (1, 2, 3))


class Drainer(IdealChannels):
    """Node 0. It stands in for the search and the exchanger."""

    def __init__(self, parent=1, children=(FIRST, SECOND)):
        super().__init__()
        self.busy = False
        self.is_idle = self.offers_spares = True
        self.searches = []
        links = [*children, *([UPLINK] if parent else [])]
        parents = SimpleNamespace(alternatives=lambda: [7, 6])
        tree = SimpleNamespace(local=0, parent=parent, links=links, children=lambda: children, parents=parents)
        self.drain = LinkDrain(self, self, SimpleNamespace(slowdown=lambda: 2.0), tree, self, self)

    def replace_link(self, *arguments):
        self.searches.append(arguments)

    def receive(self, link, message):
        self.drain.link_handlers[type(message)](link, message)

    def asked_after(self, seconds):
        self.run(seconds)
        assert not self.drain.hand_over_links()
        return [(to, message.attempt) for to, message in self.take(wire.Reparent)]


def test_children_take_turns_with_ever_wider_searches_until_each_has_failed_too_often():
    node = Drainer()
    node.drain.begin_stop()
    assert not node.offers_spares
    for failure in range(MAX_FAILURES):
        for link in (FIRST, SECOND):
            assert node.asked_after(0) == [(link.high, min(failure, 3))]
            node.receive(link, wire.NoSpare(True))
    assert node.drain.hand_over_links()


def test_a_turn_ends_after_its_time_or_soon_after_the_answer_of_a_busy_child_but_not_during_an_exchange():
    node = Drainer()
    assert [node.asked_after(seconds) for seconds in (0, 1.19, 0.02)] == [[(2, 0)], [], [(3, 0)]]
    node.receive(FIRST, wire.NoSpare(True))
    assert (node.asked_after(0.1), node.drops) == ([], ["late"])
    node.receive(SECOND, wire.NoSpare(False))
    assert [node.asked_after(seconds) for seconds in (0.04, 0.02)] == [[], [(2, 1)]]
    node.busy = True
    assert node.asked_after(5) == []


@pytest.mark.parametrize(
    ("parent", "children", "is_done"), [(1, (), True), (None, (FIRST,), True), (1, (FIRST,), False)]
)
def test_a_broker_with_one_link_has_nothing_to_drain(parent, children, is_done):
    assert Drainer(parent, children).drain.hand_over_links() == is_done


def test_a_child_asks_its_likely_parents_first_and_reports_only_a_fruitless_search():
    node = Drainer()
    for attempt in (0, 1, 2, 9):
        node.receive(UPLINK, wire.Reparent(attempt))
    scopes = [Scope(0, 0.04, (7, 6)), Scope(0, 0.08), Scope(3, 0.16), Scope(MAX_REACH, 0.48)]
    assert [search[:3] for search in node.searches] == [(UPLINK, MIN_QUALITY, [scope]) for scope in scopes]
    done = node.searches[0][3]
    done((0, 1, 7))
    done(None)
    assert node.sent == [(1, wire.NoSpare(True))]


@pytest.mark.parametrize(("link", "is_idle"), [(FIRST, True), (UPLINK, False)])
def test_only_an_idle_child_searches_and_only_for_its_parent(link, is_idle):
    node = Drainer()
    node.is_idle = is_idle
    node.receive(link, wire.Reparent(0))
    assert (node.sent, node.searches) == ([(link.high, wire.NoSpare(False))], [])


def test_links_are_drained_only_with_reliable_channels_and_without_location_tables():
    settings = [{}, {"location_tables": True}, {"retransmission": False}]
    assert [drains_links(NodeConfig(strategy="subscription", **one)) for one in settings] == [True, False, False]
