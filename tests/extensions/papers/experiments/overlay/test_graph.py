"""Trees of dispatchers, and the links that replace broken ones."""

import random
from collections import Counter

import pytest

from roamcast.extensions.papers.experiments.overlay import graph


def test_a_balanced_tree_gives_its_root_one_more_child_than_other_nodes():
    assert [parent for parent, _ in graph.balanced(9, 3, random.Random(1))] == [0, 0, 0, 1, 1, 2, 2, 3]


@pytest.mark.parametrize("grow", [graph.scattered, graph.labelled])
def test_a_random_tree_connects_all_nodes_within_the_degree(grow):
    edges = grow(60, 3, random.Random(1))
    assert len(edges) == 59
    assert -1 not in graph.Graph(60, 3, edges).distances(0)
    assert max(Counter(end for edge in edges for end in edge).values()) == 3


def test_a_replacement_keeps_one_old_end_and_takes_a_new_one_that_has_room():
    chain = graph.Graph(6, 2, [(node, node + 1) for node in range(5)])
    chain.remove(3, 2)
    assert chain.distances(1) == [1, 0, 1, -1, -1, -1]
    rng = random.Random(1)
    assert {chain.replacement((2, 3), rng) for _ in range(20)} == {(2, 1, 0, 3), (2, 5, 4, 3)}
    assert graph.Graph(2, 2, []).replacement((0, 1), rng) == (0, 1)
