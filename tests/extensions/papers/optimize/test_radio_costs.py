"""The costs of links over radio."""

from types import SimpleNamespace

import pytest

from roamcast.extensions.papers.optimize.radio_costs import RadioCosts
from roamcast.node.config import NodeConfig
from roamcast.node.core.link.quality import Quality

LOSSES = {1: 0.1, 2: 0.3, 3: 0.5, 4: 1.0}


def costs(**config):
    """Return the costs at a node whose link to neighbor 2 is weak."""
    neighbors = SimpleNamespace(two_way=LOSSES, loss=LOSSES.get)
    qualities = SimpleNamespace(of_neighbor=lambda node: Quality(-0.1 if node == 2 else 0.0, "signal"))
    return RadioCosts(SimpleNamespace(config=NodeConfig(**config)), neighbors, qualities)


@pytest.mark.parametrize(("make_before_break", "weak_cost"), [("off", 2.0), ("on", None)])
def test_a_link_costs_its_rounded_etx_unless_make_before_break_would_remove_it(make_before_break, weak_cost):
    link_cost = costs(make_before_break=make_before_break).link_cost
    assert [link_cost(node) for node in (1, 2, 3, 4, 5)] == [1.0, weak_cost, 4.0, 100.0, None]


def test_processing_weighs_more_on_a_faster_radio():
    config = NodeConfig()
    assert 0 < costs().processing_cost() < costs(data_rate=2 * config.data_rate).processing_cost() < 1
