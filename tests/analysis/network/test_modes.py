"""The times during which nodes broadcast, and their effect on the tree's statistics."""

import pandas as pd

from roamcast.analysis.definitions.facts import Modes
from roamcast.analysis.network import modes, tree

UPTIME = pd.DataFrame([(0, 0.0, 10.0), (1, 0.0, 4.0), (1, 5.0, 10.0)], columns=["node", "up", "down"])
TABLES = {"mode_changed": pd.DataFrame([(1.0, 0), (3.0, 1)], columns=["t", "node"]).assign(mode="broadcast")}


def test_a_node_stays_off_the_tree_until_it_stops():
    assert modes.mode_facts(TABLES, UPTIME, (2.0, 10.0)) == Modes(broadcast=9, uptime=15, suspensions=1)


def test_a_restarted_node_is_on_the_tree_until_it_leaves_again():
    tables = {"mode_changed": pd.DataFrame([(3.0, 1), (6.0, 1)], columns=["t", "node"]).assign(mode="broadcast")}
    assert modes.suspensions(tables, UPTIME).to_numpy().tolist() == [[1, 3.0, 4.0], [1, 6.0, 10.0]]


def test_a_node_of_an_earlier_release_returns_to_the_tree():
    changes = [(1.0, 0, "dual"), (2.0, 0, "broadcast"), (3.0, 0, "dual"), (4.0, 0, "tree"), (8.0, 0, "broadcast")]
    tables = {"mode_changed": pd.DataFrame(changes, columns=["t", "node", "mode"])}
    assert modes.suspensions(tables, UPTIME).to_numpy().tolist() == [[0, 2.0, 3.0], [0, 8.0, 10.0]]


def test_a_broadcasting_host_is_no_fragment():
    contacts = pd.DataFrame([(0, 1, 0.0, 4.0)], columns=["i", "j", "up", "down"])
    shape = tree.sample_shape(
        UPTIME, contacts, contacts[:0], tree.sample_times(4.0), 2, modes.suspensions(TABLES, UPTIME)
    )
    assert shape["fragments"].tolist() == [2, 1, 1, 0]
    assert shape["radio_pairs"].tolist() == [1, 0, 0, 0]
    assert shape["partitions"].tolist() == [1] * 4


def test_a_node_broadcasts_during_any_time_that_touches_its_own_suspension():
    times = modes.BroadcastTimes(modes.suspensions(TABLES, UPTIME))
    spans = [(1, 2.9), (1, 3), (4, 9), (4.1, 9)]
    assert [times.overlap(1, *span) for span in spans] == [False, True, True, False]
