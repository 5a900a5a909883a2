"""Paths through the tree at one instant, including half-open links."""

import pandas as pd

from roamcast.analysis.network.forest import Forest, Hop, TreeStates
from tests.analysis.support.memory_tables import frame

END = 100.0


def forest(*ends: tuple[str, int, int, float, float]) -> Forest:
    """Build a forest from (link, near, far, up, down) of each end."""
    held = pd.DataFrame(ends, columns=["link", "near", "far", "up", "down"])
    there = held[held["near"] < held["far"]].rename(columns={"near": "i", "far": "j"})
    back = held[held["near"] > held["far"]][["link", "up", "down"]]
    both = there.merge(back, on="link", suffixes=("", "2"))
    both = both.assign(up=both[["up", "up2"]].max(axis=1), down=both[["down", "down2"]].min(axis=1))
    return Forest(both[["link", "i", "j", "up", "down"]], held)


def ends(
    link: str, i: int, j: int, up: float = 0.0, down: float = END, later: float = 0.0
) -> list[tuple[str, int, int, float, float]]:
    """Return both ends of a link that `i` closes at `down`, and `j` after `later` more seconds."""
    return [(link, i, j, up, down), (link, j, i, up, down + later)]


def test_a_half_open_link_works_in_one_direction():
    tree = forest(*ends("a", 0, 1), *ends("b", 2, 1, down=10.0, later=1.0), *ends("c", 2, 3))
    assert tree.path(0, 3, 10.5) == [Hop(0, 1, "a"), Hop(1, 2, "b"), Hop(2, 3, "c")]
    assert tree.path(3, 1, 10.5) is None  # 2 has closed it
    assert tree.path(0, 2, 11.0) is None


def test_fully_open_links_are_preferred():
    tree = forest(*ends("old", 0, 1, down=20.0, later=-10.0), *ends("a", 0, 2), *ends("b", 2, 1))
    assert tree.path(0, 1, 15.0) == [Hop(0, 2, "a"), Hop(2, 1, "b")]


def test_queries_may_go_back_in_time():
    tree = forest(*ends("a", 0, 1), *ends("b", 1, 2, down=4.0), *ends("c", 0, 2, up=5.0))
    assert tree.path(0, 2, 5.0) == [Hop(0, 2, "c")]
    assert tree.path(0, 2, 4.0) is None
    assert tree.path(0, 2, 1.0) == [Hop(0, 1, "a"), Hop(1, 2, "b")]


def test_a_half_open_link_joins_no_fragments_and_concerns_both_its_ends():
    tree = forest(*ends("a", 0, 1), *ends("b", 2, 1, down=10.0, later=1.0), *ends("c", 2, 3), *ends("d", 4, 5))
    assert (tree.fragments(0, 4, 9.0), tree.fragments(0, 4, 10.0)) == ({0, 1, 2, 3, 4, 5}, {0, 1, 4, 5})
    assert [tree.neighbors({host}, 10.0) for host in (1, 2)] == [{0, 2}, {3}]
    found = [[host for host in range(6) if tree.has_half_open_link({host}, at)] for at in (9.0, 10.0, 11.0)]
    assert found == [[], [1, 2], []]


def test_a_node_seeks_a_parent_from_one_record_until_the_next():
    records = [(20.0, 3, 1, False), (10.0, 2, 1, True), (10.0, 1, 1, False), (30.0, 4, 1, True), (5.0, 0, 2, True)]
    states = TreeStates(frame("t line node repairing", *records))
    assert [at for at in (9, 10, 19, 20, 30) if states.seeking(1, at)] == [10, 19, 30]
