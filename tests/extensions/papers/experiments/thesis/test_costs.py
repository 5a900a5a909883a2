"""The cost of events on a tree of five brokers, by hand."""

import numpy as np
import pytest

from roamcast.extensions.papers.experiments.thesis.costs import Costs, Tree, lower_bound

# A link costs the square of the difference of its ends.
COSTS = Costs(np.array([100.0, 200, 400, 800, 1600]), np.subtract.outer(np.arange(5.0), np.arange(5.0)) ** 2)
GROUPS = np.array([[3, 4, 1], [3, 2, 4], [2, 3, 4]])


def test_an_event_pays_for_each_broker_and_link_between_its_group():
    deliveries = Tree(5, [(1, 0), (0, 2), (1, 3), (4, 1)]).deliveries(GROUPS, COSTS)
    assert deliveries.cost.tolist() == [2600 + 4 + 9, 3100 + 1 + 4 + 4 + 9, 3100 + 1 + 4 + 4 + 9]
    assert deliveries.messages.tolist() == [2, 4, 4]
    assert deliveries.hops.tolist() == [1.5, 2.5, 3]


def test_the_bound_is_the_groups_own_minimum_spanning_tree():
    assert lower_bound(GROUPS, COSTS).tolist() == [2600 + 1 + 4, 2800 + 1 + 1, 2800 + 1 + 1]


@pytest.mark.parametrize("links", [[(0, 1), (1, 2), (2, 0)], [(0, 1), (1, 2), (2, 3), (3, 0)]])
def test_links_with_a_cycle_are_no_tree(links):
    with pytest.raises(ValueError, match="no tree"):
        Tree(4, links)
