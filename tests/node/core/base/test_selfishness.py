"""The setting `selfish`."""

import pytest

from roamcast.node import wire
from roamcast.node.core.base.selfishness import withholds
from tests.node.support.lone_node import LoneNode


@pytest.mark.parametrize(("selfish", "hops", "is_withheld"), [(True, 1, True), (True, 0, False), (False, 1, False)])
def test_a_selfish_node_withholds_and_records_only_the_events_of_others(selfish, hops, is_withheld):
    node = LoneNode(selfish=selfish)
    assert withholds(node, wire.Event(7, 2, 3, 0.0, hops, {}, b"")) == is_withheld
    assert [(record["kind"], record["event"]) for record in node.records] == [("event_withheld", "7.2.3")] * is_withheld
