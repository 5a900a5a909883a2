"""The checks of the links of node 0 to its parent 1 and its child 2, every 0.5 s."""

import pytest

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.exchange.make_before_break import MakeBeforeBreak
from roamcast.extensions.papers.exchange.spare_search import Scope
from roamcast.node.core.base.interfaces import TreeStatus
from roamcast.node.core.link.quality import Quality
from roamcast.node.types import LinkId
from tests.node.support.roaming_peers import IdealChannels

UPLINK, DOWNLINK = LinkId(0, 1, 71), LinkId(0, 2, 72)
GOOD = Quality(0.5, "signal")


class Monitor(IdealChannels):
    """Stands in for the tree, the source router, the estimator and the search."""

    def __init__(self):
        super().__init__(make_before_break="on")
        self.links = {1: UPLINK, 2: DOWNLINK}
        self.qualities = {UPLINK: GOOD, DOWNLINK: GOOD}
        self.of_link = self.qualities.get
        self.send = self.unicast
        self.is_idle = True
        self.searches = []
        self.monitor = MakeBeforeBreak(self, self, self, self, self)
        self.monitor.start()

    def status(self):
        return TreeStatus(9, 2, 1, False)

    def replace_link(self, *arguments):
        self.searches.append(arguments)

    def checks_with_a_search(self, checks):
        found = []
        for check in range(checks):
            self.searches.clear()
            self.run(0.5)
            found += [check] * len(self.searches)
        return found


def test_the_pauses_between_searches_double_up_to_a_limit_and_start_anew_only_after_a_good_spell():
    node = Monitor()
    node.qualities[UPLINK] = weak = Quality(-0.1, "signal")
    assert node.checks_with_a_search(48) == [0, 1, 3, 7, 15, 31, 47]
    for value, checks, expected in [(0.29, 40, [0]), (0.3, 20, [0]), (0.3, 40, [0, 1, 3])]:
        node.qualities[UPLINK] = Quality(value, "signal")
        assert node.checks_with_a_search(checks) == []
        node.qualities[UPLINK] = weak
        assert node.checks_with_a_search(4) == expected


@pytest.mark.parametrize(("value", "needed"), [(-0.123, 0.177), (-0.9, -0.3)])
def test_a_search_asks_for_a_clearly_better_link_first_nearby_and_its_result_is_recorded(value, needed):
    node = Monitor()
    node.qualities[UPLINK] = Quality(value, "beacons")
    node.run(0.5)
    ((link, min_quality, scopes, done),) = node.searches
    assert (link, min_quality, scopes) == (UPLINK, pytest.approx(needed), [Scope(0, 0.02), Scope(3, 0.08)])
    done((2, 0, 1, 5))
    done(None)
    assert node.recorded("link_fading", "link", "quality", "cause", "cycle") == [
        (str(UPLINK), round(value, 2), "beacons", cycle) for cycle in ([2, 0, 1, 5], None)
    ]


@pytest.mark.parametrize(
    ("value", "cause", "reports"), [(-0.2, "beacons", 3), (-0.2, "signal", 0), (0.0, "beacons", 0)]
)
def test_a_parent_reports_only_the_loss_that_its_child_cannot_detect(value, cause, reports):
    node = Monitor()
    node.qualities[DOWNLINK] = Quality(value, cause)
    node.run(3)
    assert (node.sent, node.searches) == ([((0, 2), wire.Fading(72, 120))] * reports, [])


def test_only_the_report_of_the_parent_starts_a_search_and_only_at_an_idle_node():
    node = Monitor()
    node.run(0.5)
    fading_received = node.monitor.routed_handlers[wire.Fading]
    for node.is_idle, link in [(True, DOWNLINK), (False, UPLINK)]:
        fading_received((link.high, 0), wire.Fading(link.link_token, 120))
    assert not node.searches
    node.is_idle = True
    fading_received((1, 0), wire.Fading(71, 120))
    assert [search[:2] for search in node.searches] == [(UPLINK, pytest.approx(0.1))]
