"""How far back a neighbor's summary reaches, by this node's clock."""

import pytest

from roamcast.node import wire
from roamcast.node.strategies.mesh.mpl.header import Header
from tests.node.support.strategies.mesh_node import MeshNode


@pytest.mark.parametrize(("span", "ages"), [(10_000, []), (25_000, [21]), (40_000, [21, 31])])
def test_a_neighbor_is_offered_only_the_events_within_its_span_and_with_their_ages(span, ages):
    node = MeshNode("mpl", neighbors=[1, 2])
    node.run(1000)
    for number, age in [(1, 10_000), (2, 0)]:
        node.receive_event(1, number, Header(False), age)
    node.run(20.2)
    node.receive(2, wire.MplSummary(span, b"", b""))
    node.run(0.7)
    offers = [message for _, message in node.sent if type(message) is wire.MplSummary and not message.span]
    assert sorted(age for offer in offers for age in offer.ages) == ages
